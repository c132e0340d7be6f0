//! Optional messages of the lock-step protocol. The host sends one only to a child that has opted in to it.

use std::collections::BTreeMap;

use rumormill_search::lock_step::wire::{Check, Handle};
use serde::{Deserialize, Serialize};

use super::debugger::Input;
use super::watch::{Watch, Watched};

/// The fields of a child's greeting that enable optional commands.
#[derive(Default, PartialEq, Deserialize)]
#[serde(default)]
pub(super) struct Extensions {
    /// The indices of the properties that may be part of a [`Watch`].
    pub(super) watches: Vec<usize>,
    pub(super) coverage: Vec<CoverageInfo>,
    /// Whether the child accepts all client calls, so that the host can skip validating each one.
    pub(super) accepts_calls: bool,
    /// Whether its peers are meant to say that they are done, as opposed to running for ever.
    pub(super) finishes: bool,
    /// Whether the child can hold several runs at once, and accepts further commands before it has replied to a query.
    pub(super) interleaves: bool,
    /// Whether each peer is a process on a simulated machine. Without `hosted`, the child asks to be started confined.
    pub(super) machines: bool,
    /// Whether the child answers [`ExtraCommand::Key`].
    pub(super) keys: bool,
    /// The program of the peers, if each is a [process of its own](super::hosted).
    pub(super) hosted: Option<HostedProgram>,
}

/// What the process of a Python host needs to import the user's file.
#[derive(PartialEq, Deserialize)]
pub(super) struct HostedProgram {
    pub(super) interpreter: String,
    pub(super) target: String,
    pub(super) variables: BTreeMap<String, String>,
    pub(super) greeting: String,
    /// Why the search ends if a host misses a variable of this name. The empty name stands for a listing of all.
    pub(super) withheld: BTreeMap<String, String>,
}

/// The reply to [`ExtraCommand::Key`].
#[derive(Deserialize)]
pub(super) struct Keyed {
    pub(super) key: String,
    /// What the peer's last handler has used.
    #[serde(default)]
    pub(super) random: bool,
    #[serde(default)]
    pub(super) clock: bool,
    /// Its random choices, each as the number of alternatives and the index of the chosen one, if they are known.
    pub(super) draws: Option<Vec<(u64, u64)>>,
    /// The bodies of the timers that are still pending.
    pub(super) timers: Option<Vec<serde_json::Value>>,
}

/// A coverage item: see [`Coverage`](rumormill_core::coverage::Coverage).
#[derive(PartialEq, Deserialize)]
pub(super) struct CoverageInfo {
    pub(super) name: String,
    pub(super) kind: CoverageKind,
    #[serde(default)]
    pub(super) after_changes: bool,
}

#[derive(Clone, Copy, PartialEq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum CoverageKind {
    Reachable,
    Sometimes,
    States,
}

/// A host command that belongs to an optional protocol extension.
#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum ExtraCommand<'a> {
    Watch(&'a Watch),
    Cover(Check),
    Input(Input),
    Key(Handle),
}

/// An extension message that the child may send before a reply.
#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum ExtraLine {
    Watched(Watched),
    Prompt(Option<String>),
    FaultPoint(String),
    ClockSteps,
    Situation,
}
