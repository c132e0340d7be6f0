//! The configuration that the members of a community share.

use std::time::Duration;

use rumormill_core::{ParameterError, Parameters, PeerId, parameters};

use crate::policy::{self, MessageType};
use crate::{CommunityId, MemberKey};

/// The configuration of a community.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Config {
    pub(crate) types: &'static [MessageType],
    /// The member that holds every permission.
    pub master: Master,
    /// Distinguishes communities that share a master, and labels the community's graph in the web UI. Usually empty.
    pub name: &'static str,
    /// The peers to contact when no other peer is known. A [`Master::Peer`] is used as a bootstrap peer too.
    pub bootstrap: Vec<PeerId>,
    /// The interval between steps of the random walk; all other durations scale with it. Dispersy uses 5 s.
    pub step: Duration,
    /// How records are synchronized.
    pub sync: SyncMethod,
    /// Whether to use NAT puncturing (hole punching) when introducing peers.
    pub has_puncturing: bool,
    /// Whether the disk may be an earlier copy that shows no sign of it. A real node sets this at every restart.
    pub may_be_restored: bool,
    /// The injected bug, if any, for a fault search to find.
    #[doc(hidden)]
    pub bug: Option<InjectedBug>,
    /// The run's parameters, from which the application can read its own settings.
    pub parameters: Parameters,
}

/// The master member of a community.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Master {
    /// The member with this key.
    Key(MemberKey),
    /// The peer with this number, in a simulated or launched run.
    Peer(u32),
    /// No master, as in IPv8: the community is identified by this ID alone. Only public types can be used.
    None(CommunityId),
}

/// A method of [synchronization](crate::sync).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SyncMethod {
    /// Range-based set reconciliation.
    Ranges,
    /// Dispersy's Bloom filters.
    Bloom,
}

/// A bug that can be injected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InjectedBug {
    /// A revocation does not undo records with a later global time if they arrived before it.
    NoReevaluation,
    /// When a grant and a revocation have the same global time, the last to arrive wins.
    NoTieBreak,
}

impl InjectedBug {
    /// All injectable bugs, with the names by which experiments select them.
    pub const ALL: [(Self, &'static str); 2] =
        [(Self::NoReevaluation, "no-reevaluation"), (Self::NoTieBreak, "no-tie-break")];
}

impl Config {
    /// Creates the default configuration: one walk step per second, range-based synchronization and NAT hole punching.
    ///
    /// # Errors
    /// When two types have the same id, or a type has incompatible policies.
    pub fn new(types: &'static [MessageType], master: Master) -> Result<Self, ParameterError> {
        policy::validate(types).map_err(|why| ParameterError::Range { name: "types".into(), why })?;
        Ok(Self {
            types,
            master,
            name: "",
            bootstrap: Vec::new(),
            step: Duration::from_secs(1),
            sync: SyncMethod::Ranges,
            has_puncturing: true,
            may_be_restored: false,
            bug: None,
            parameters: Parameters::default(),
        })
    }

    /// Reads the optional run parameters `step`, `sync`, `puncturing` and `bug`. Peer 1 is the master.
    ///
    /// # Errors
    /// As [`Config::new`], and when a parameter is invalid.
    pub fn from_parameters(types: &'static [MessageType], given: &Parameters) -> Result<Self, ParameterError> {
        let default = Self::new(types, Master::Peer(1))?;
        let methods = [(SyncMethod::Ranges, "ranges"), (SyncMethod::Bloom, "bloom")];
        Ok(Self {
            step: parameters::span(given, "step", default.step)?,
            sync: parameters::choice(given, "sync", &methods)?.unwrap_or(default.sync),
            has_puncturing: !given.0.contains_key("puncturing") || given.flag("puncturing")?,
            bug: parameters::choice(given, "bug", &InjectedBug::ALL)?,
            parameters: given.clone(),
            ..default
        })
    }
}
