//! Configuration shared by all peers of a swarm.

use std::num::NonZeroU64;
use std::time::Duration;

use rumormill_core::{ParameterError, Parameters, Seat};
use serde::Serialize;

use super::synthetic_file::Example;
use rumormill_core::parameters::{count, declared_name, span};

/// Configuration shared by all peers of a swarm. The defaults are BitTorrent's (Cohen, 2003).
#[derive(Clone, Debug)]
pub struct Config {
    /// Unchoke upload_slots: how many neighbors a peer uploads to at a time, per torrent. At least 1.
    pub upload_slots: u32,
    /// Rechoke interval: how often a peer reselects the neighbors that it uploads to.
    pub rechoke_every: Duration,
    /// Optimistic unchoke interval.
    pub optimistic_unchoke_every: Duration,
    /// A peer's upload limit in bytes per second, across all torrents.
    pub upload_limit: Option<NonZeroU64>,
    /// A bug to inject, to verify that the property checks detect it.
    #[doc(hidden)]
    pub flaw: Option<InjectedBug>,
    /// In experiments, the synthetic file that the seeders have and the other peers download.
    pub(super) example: Option<Example>,
}

/// A known swarm bug, injected to verify that the property checks detect it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum InjectedBug {
    /// Peers accept blocks without verifying their hashes. A single peer that sends corrupt blocks exposes this bug.
    TrustsBlocks,
}

impl Default for Config {
    fn default() -> Self {
        let (round, chance) = (Duration::from_secs(10), Duration::from_secs(30));
        Self {
            upload_slots: 4,
            rechoke_every: round,
            optimistic_unchoke_every: chance,
            upload_limit: None,
            flaw: None,
            example: None,
        }
    }
}

/// A peer's behavior in an experiment.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub(super) enum Behavior {
    /// Follows the protocol.
    #[default]
    Fair,
    /// A free rider: downloads, but never uploads.
    Selfish,
    /// Sends corrupt blocks.
    Lying,
}

impl Config {
    /// Builds the configuration from `peers` and these optional parameters: `kib`, `seeders`, `free_riders`, `liars`,
    /// `slots`, `rechoke_every`, `optimistic_unchoke_every`, `upload_limit` (0: none) and `bug`.
    pub(super) fn from_parameters(parameters: &Parameters) -> Result<Self, ParameterError> {
        let (peers, usual) = (u64::from(parameters.peers()?), Self::default());
        let holders = count(parameters, "seeders", 1, 1..=peers)?;
        let selfish = count(parameters, "free_riders", 0, 0..=peers - holders)?;
        let liars = count(parameters, "liars", 0, 0..=peers - holders - selfish)?;
        let kib = count(parameters, "kib", 16 << 10, 0..=16 << 20)?;
        Ok(Self {
            upload_slots: count(parameters, "slots", usual.upload_slots.into(), 1..=1_000)? as u32,
            rechoke_every: span(parameters, "rechoke_every", usual.rechoke_every)?,
            optimistic_unchoke_every: span(parameters, "optimistic_unchoke_every", usual.optimistic_unchoke_every)?,
            upload_limit: NonZeroU64::new(count(parameters, "upload_limit", 0, 0..=u64::MAX)?),
            flaw: injected_bug(parameters)?,
            example: Some(Example::new(kib << 10, [holders, selfish, liars].map(|count| count as u32))),
        })
    }

    /// Returns a peer's behavior. The highest-numbered peers send corrupt blocks, and those just below are free riders.
    pub(super) fn behavior(&self, seat: Option<Seat>) -> Behavior {
        match (&self.example, seat) {
            (Some(example), Some(seat)) => example.behavior(seat),
            _ => Behavior::Fair,
        }
    }
}

fn injected_bug(parameters: &Parameters) -> Result<Option<InjectedBug>, ParameterError> {
    let name = declared_name(parameters, "bug");
    match if parameters.0.contains_key(name) { parameters.text(name)? } else { "none" } {
        "none" => Ok(None),
        "trusts-blocks" => Ok(Some(InjectedBug::TrustsBlocks)),
        other => Err(ParameterError::Range {
            name: name.into(),
            why: format!("\"{other}\" is not one of: none, trusts-blocks"),
        }),
    }
}
