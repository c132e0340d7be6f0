//! The consistency guarantees, by name.

use std::fmt;
use std::str::FromStr;

use super::{SessionHistory, Verdict, causal, linear, session};
use super::{causal_delivery, convergence, exactly_once, nothing_lost, one_order};

/// A consistency guarantee that a history can be checked against.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Promise {
    /// [`session::read_your_writes`].
    ReadYourWrites,
    /// [`session::monotonic_reads`].
    MonotonicReads,
    /// [`session::monotonic_writes`].
    MonotonicWrites,
    /// [`session::writes_follow_reads`].
    WritesFollowReads,
    /// [`causal::consistency`].
    CausalConsistency,
    /// [`causal::convergence`].
    CausalConvergence,
    /// [`causal::memory`].
    CausalMemory,
    /// [`causal_delivery`].
    CausalDelivery,
    /// [`one_order`].
    OneOrder,
    /// [`linear::linearizability`].
    Linearizability,
    /// [`linear::immediate_linearizability`].
    ImmediateLinearizability,
    /// [`exactly_once`](fn@exactly_once).
    ExactlyOnce,
    /// [`nothing_lost`].
    NothingLost,
    /// [`convergence`](fn@convergence).
    Convergence,
}

/// No guarantee has this name.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("unknown guarantee {0:?}; choose one of: {names}", names = Promise::ALL.map(Promise::name).join(", "))]
pub struct NoSuchPromise(pub String);

impl Promise {
    /// All guarantees.
    pub const ALL: [Self; 14] = [
        Self::ReadYourWrites,
        Self::MonotonicReads,
        Self::MonotonicWrites,
        Self::WritesFollowReads,
        Self::CausalConsistency,
        Self::CausalConvergence,
        Self::CausalMemory,
        Self::CausalDelivery,
        Self::OneOrder,
        Self::Linearizability,
        Self::ImmediateLinearizability,
        Self::ExactlyOnce,
        Self::NothingLost,
        Self::Convergence,
    ];

    /// Returns the name used for the CLI and for the property, such as `read_your_writes`.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::ReadYourWrites => "read_your_writes",
            Self::MonotonicReads => "monotonic_reads",
            Self::MonotonicWrites => "monotonic_writes",
            Self::WritesFollowReads => "writes_follow_reads",
            Self::CausalConsistency => "causal_consistency",
            Self::CausalConvergence => "causal_convergence",
            Self::CausalMemory => "causal_memory",
            Self::CausalDelivery => "causal_delivery",
            Self::OneOrder => "one_order",
            Self::Linearizability => "linearizability",
            Self::ImmediateLinearizability => "immediate_linearizability",
            Self::ExactlyOnce => "exactly_once",
            Self::NothingLost => "nothing_lost",
            Self::Convergence => "convergence",
        }
    }

    /// Returns a one-sentence description.
    #[must_use]
    pub fn about(self) -> &'static str {
        match self {
            Self::ReadYourWrites => "A session's reads reflect its earlier writes.",
            Self::MonotonicReads => "A session's reads reflect everything that it read earlier.",
            Self::MonotonicWrites => "A write is visible only after its session's earlier writes.",
            Self::WritesFollowReads => "A write is visible only after the writes that its session had read.",
            Self::CausalConsistency => "A write is visible only after its causal dependencies.",
            Self::CausalConvergence => {
                "Causal consistency, and all replicas resolve concurrent writes in the same way."
            }
            Self::CausalMemory => "Causal consistency, and each session observes concurrent writes in one order.",
            Self::CausalDelivery => "No replica executes an update before its dependencies.",
            Self::OneOrder => "All replicas execute forced updates in one order that respects causality.",
            Self::Linearizability => {
                "Every operation appears to take effect at one instant between its call and its reply."
            }
            Self::ImmediateLinearizability => "Immediate operations are linearizable.",
            Self::ExactlyOnce => "No update is executed twice, however often it is retried.",
            Self::NothingLost => "No acknowledged update is missing at the end.",
            Self::Convergence => "After quiescence, all replicas have the same state.",
        }
    }

    /// Checks whether the history satisfies this guarantee.
    #[must_use]
    pub fn check(self, history: &SessionHistory) -> Verdict {
        match self {
            Self::ReadYourWrites => session::read_your_writes(history),
            Self::MonotonicReads => session::monotonic_reads(history),
            Self::MonotonicWrites => session::monotonic_writes(history),
            Self::WritesFollowReads => session::writes_follow_reads(history),
            Self::CausalConsistency => causal::consistency(history),
            Self::CausalConvergence => causal::convergence(history),
            Self::CausalMemory => causal::memory(history),
            Self::CausalDelivery => causal_delivery(history),
            Self::OneOrder => one_order(history),
            Self::Linearizability => linear::linearizability(history),
            Self::ImmediateLinearizability => linear::immediate_linearizability(history),
            Self::ExactlyOnce => exactly_once(history),
            Self::NothingLost => nothing_lost(history),
            Self::Convergence => convergence(history),
        }
    }
}

impl fmt::Display for Promise {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl FromStr for Promise {
    type Err = NoSuchPromise;

    fn from_str(name: &str) -> Result<Self, NoSuchPromise> {
        let promise = Self::ALL.into_iter().find(|promise| promise.name() == name);
        promise.ok_or_else(|| NoSuchPromise(name.into()))
    }
}
