//! The configuration that all peers of a store share, its synthetic load, and injected bugs.

use std::ops::Range;
use std::time::Duration;

use rumormill_core::Instant;

use super::{Ack, Change};
use rumormill_raft_protocol as raft;

/// The configuration that all peers of a store share.
///
/// A struct literal also needs `flaw: None`. That hidden field injects a bug in experiments.
#[derive(Clone, Debug)]
pub struct Config {
    /// Number of initial replicas, which are the peers numbered from 1.
    pub replicas: u32,
    /// Number of front ends, which are numbered after the replicas.
    pub front_ends: u32,
    /// Number of replicas that are not members yet, which are numbered after the front ends.
    pub spares: u32,
    /// Bootstrap deadline, in local time. A replica that starts with an empty disk before the deadline bootstraps the
    /// store. After the deadline, an empty disk is treated as lost.
    pub bootstrap_until: Instant,
    /// Mean interval between gossip rounds. Each interval is drawn from 0.5 to 1.5 times this.
    pub gossip_every: Duration,
    /// Number of new updates that triggers gossip before the next round.
    pub gossip_after: usize,
    /// Size of the log, in bytes, that triggers a checkpoint. If the state is larger, its size is used instead.
    pub checkpoint_after: u64,
    /// Deduplication window δ: older calls are refused, so that replicas can forget executed calls.
    pub delta: Duration,
    /// Acknowledgement level: how durable an update must be before it is acknowledged.
    pub ack: Ack,
    /// Consensus group that orders forced and immediate calls and changes the membership.
    pub consensus: raft::Config,
    /// Lease duration: a replica that has not heard from the primary for this long accepts no updates, so it can be
    /// evicted safely. With `None` it always accepts them, and the operator must make sure that an evicted one is dead.
    pub lease: Option<Duration>,
    /// Time that a front end waits for a reply before it tries another replica.
    pub retry_after: Duration,
    /// Fraction of calls that a replica refuses as overloaded, from 0 to 1.
    pub overload: f64,
    /// Synthetic load of the front ends; `None` outside experiments.
    pub load: Option<Load>,
    /// Injected bug, to show that the checkers find it.
    #[doc(hidden)]
    pub flaw: Option<InjectedBug>,
}

/// The synthetic load of an experiment.
#[derive(Clone, Debug, PartialEq)]
pub struct Load {
    /// Number of clients per front end. Each has its own session and makes one call at a time.
    pub clients: u32,
    /// Number of calls per client.
    pub calls: u32,
    /// Fraction of calls that are updates.
    pub updates: f64,
    /// Fraction of updates that are forced.
    pub forced: f64,
    /// Fraction of all calls that are immediate.
    pub immediate: f64,
    /// Number of keys. Immediate calls use a quarter as many separate keys, so that their history can be checked.
    pub keys: u32,
    /// Mean pause between two calls of a client.
    pub think: Duration,
    /// A client migrates to another front end, with its session token, after this many calls. 0 means never.
    pub roam_after: u32,
    /// Membership changes to make during the run, one at a time.
    pub changes: Vec<Change>,
}

impl Load {
    /// Returns the keys that immediate calls use.
    #[must_use]
    pub fn immediate_keys(&self) -> Range<u32> {
        self.keys..self.keys + self.keys.div_ceil(4)
    }
}

/// Known bugs in implementations of lazy replication, injected to show that a checker finds each one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum InjectedBug {
    /// Updates and queries do not wait for their dependencies.
    NoPrev,
    /// There is no call table, so duplicates are executed again.
    NoCallTable,
    /// The reply to a retry whose record was truncated carries the replica timestamp instead of the value timestamp.
    AnswersReplicaTimestamp,
    /// The timestamp of a duplicate record is not merged into the value timestamp.
    DuplicateNotMerged,
    /// Executed calls are dropped from the call table while duplicates may still arrive, and late calls are accepted.
    DeltaTooShort,
    /// A replica that restarts, even with a lost or older disk, continues its old incarnation.
    ReusedIncarnation,
    /// Forced updates keep their callers' timestamps, so an update may overwrite one that is later in the total order.
    CallersTime,
}

impl InjectedBug {
    /// Every bug, with its name in experiments.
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
