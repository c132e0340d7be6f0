//! The configuration that all peers of a store share, its synthetic load, and injected bugs.

use std::ops::Range;
use std::time::Duration;

use rumormill_core::Instant;

use super::{Ack, Change};
use rumormill_raft_protocol as raft;

/// What all peers of a store share.
#[derive(Clone, Debug)]
pub struct Config {
    /// Founding replicas: the peers with the numbers 1 to this.
    pub replicas: u32,
    /// Front ends: the next numbers.
    pub front_ends: u32,
    /// Replicas that are not members yet: the numbers after.
    pub spares: u32,
    /// Bootstrap deadline, on the replica's clock: a replica that boots with an empty disk before it bootstraps the
    /// store. A later one has lost its disk.
    #[doc(alias = "bootstrap")]
    pub founding: Instant,
    /// How often a replica gossips with the others, on average; drawn anew each time, between half and one and
    /// a half of it.
    pub gossip_every: Duration,
    /// The most updates that may come before gossip is sent without waiting for its time.
    pub gossip_after: usize,
    /// The state is written to disk after so many bytes of updates, or as many as it has itself, if that is more.
    pub checkpoint_after: u64,
    /// δ: copies of a call that are older are refused, so that calls may be forgotten.
    pub delta: Duration,
    /// When updates are answered.
    pub ack: Ack,
    /// Consensus group that orders forced and immediate calls and changes the membership.
    #[doc(alias = "consensus")]
    pub council: raft::Config,
    /// A replica that has not heard from the primary for so long takes no updates, so that it may be evicted.
    /// `None`: it always takes them, and whoever evicts a replica vouches that it is dead.
    pub lease: Option<Duration>,
    /// How long a front end waits for an answer before it asks another replica.
    pub retry_after: Duration,
    /// The share of calls that a replica refuses as overloaded, 0 to 1.
    pub overload: f64,
    /// Synthetic load of the front ends; `None` outside experiments.
    pub load: Option<Load>,
    /// Injected bug, to show that the checkers find it.
    #[doc(alias = "injected_bug")]
    pub flaw: Option<InjectedBug>,
}

/// The synthetic load of an experiment.
#[derive(Clone, Debug, PartialEq)]
pub struct Load {
    /// Clients at each front end, each with a session of its own and one call at a time.
    pub clients: u32,
    /// Calls of each client.
    pub calls: u32,
    /// The share of updates among the calls.
    pub updates: f64,
    /// The share of forced ones among the updates.
    pub forced: f64,
    /// The share of immediate ones among all calls.
    pub immediate: f64,
    /// Keys that the clients use; immediate calls use a quarter as many of their own, so that they can be judged.
    pub keys: u32,
    /// Pause between two calls of a client, on average.
    pub think: Duration,
    /// A client moves to another front end, with its token, after so many calls; 0: never.
    pub roam_after: u32,
    /// Members that come and go meanwhile, one after the other.
    pub changes: Vec<Change>,
}

impl Load {
    /// The keys of immediate calls.
    #[must_use]
    pub fn immediate_keys(&self) -> Range<u32> {
        self.keys..self.keys + self.keys.div_ceil(4)
    }
}

/// Known bugs in implementations of lazy replication, injected to show that a checker finds each one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum InjectedBug {
    /// Updates and queries do not wait for what they depend on.
    NoPrev,
    /// Calls are not remembered: copies are executed again.
    NoCallTable,
    /// A copy of a forgotten call is answered with the replica timestamp.
    AnswersReplicaTimestamp,
    /// The timestamp of a duplicate record is not merged into the value timestamp.
    DuplicateNotMerged,
    /// Calls are forgotten sooner than their copies have died out, and late ones are taken.
    DeltaTooShort,
    /// A replica that restarts, even with a lost or older disk, continues its old incarnation.
    ReusedIncarnation,
    /// Forced updates keep the times that their callers gave them: an earlier one may win over a later one.
    CallersTime,
}

impl InjectedBug {
    /// All of them, with the names that experiments use.
    pub const ALL: [(Self, &'static str); 7] = [
        (Self::NoPrev, "no-prev"),
        (Self::NoCallTable, "no-call-table"),
        (Self::AnswersReplicaTimestamp, "answers-replica-timestamp"),
        (Self::DuplicateNotMerged, "duplicate-not-merged"),
        (Self::DeltaTooShort, "delta-too-short"),
        (Self::ReusedIncarnation, "reused-incarnation"),
        (Self::CallersTime, "callers-time"),
    ];
}
