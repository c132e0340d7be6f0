//! Client histories of a replicated store, and checkers that decide whether a history satisfies a consistency model.
//!
//! A [`SessionHistory`] consists of operations in sessions and is independent of the store's implementation. It may
//! also include the calls that each replica executed and the replicas' final states, which have their own checkers. A
//! checker returns a [`Verdict`]: holds, violated (with a witness), or undecided (with the reason). An inconclusive
//! check is never reported as a pass.
//!
//! Checkers are pure functions of a history. They can be called from a protocol's properties on the peers' state, at
//! the end of a simulation, or by a command that reads a history from a file.
//!
//! An atomic read of several keys is recorded as consecutive reads of one session.

mod builder;
pub mod causal;
mod convergence;
mod delivery;
mod exactly_once;
mod guarantee;
mod index;
pub mod linear;
mod operation;
pub mod session;
mod sets;
#[cfg(test)]
mod tests;
mod total_order;
mod verdict;

pub use builder::{Builder, Session};
pub use convergence::convergence;
pub use delivery::causal_delivery;
pub use exactly_once::{exactly_once, nothing_lost};
pub use guarantee::{NoSuchPromise, Promise};
pub use operation::{Key, Kind, Label, Operation, OperationId, Order, Value, Version};
pub use total_order::one_order;
pub(crate) use verdict::replace_numbers;
pub use verdict::{Verdict, Witness};

use std::collections::BTreeSet;

use rumormill_core::Instant;
use serde::{Deserialize, Serialize};
use thiserror::Error;

/// The operations of client sessions, and optional information about the replicas that served them.
///
/// All times are on the run's clock. For transactions and failed operations, see [`crate::jepsen::History`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SessionHistory {
    /// The operations, in any order. Their ids define the order within a session.
    pub operations: Vec<Operation>,
    /// Each replica's executed calls and final state. Empty if they were not recorded.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub replicas: Vec<Replica>,
    /// The start of quiescence, if known: from then on every live replica had all earlier updates and nothing was in
    /// flight. Later reads show the store's final state.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub quiet: Option<Instant>,
}

/// Information about one replica.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Replica {
    /// The peer number shown in diagnostics. A replica that restarts without its disk counts as a new replica.
    pub replica: u64,
    /// The executions and state transfers that produced the replica's state, excluding any lost in a crash.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub steps: Vec<Step>,
    /// A digest of the replica's final state at quiescence, or `None` if the replica was down.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub digest: Option<String>,
}

/// A change of a replica's state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Step {
    /// The replica executed this update.
    Executed(OperationId),
    /// State transfer: the replica installed another replica's state. Holds the calls in that state, in any order.
    Received(Vec<OperationId>),
}

/// The reason why a history cannot be checked.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum Malformed {
    /// Two operations have the same id.
    #[error("two operations have the id {0}: number the operations of a session 0, 1, 2 and so on")]
    Repeated(OperationId),
    /// An operation returned before it was invoked.
    #[error("operation {0} returned before it was invoked: record both times on one clock")]
    Backwards(OperationId),
    /// An operation was invoked before the previous operation of its session returned.
    #[error("operation {0} was invoked before {1} of the same session returned: give each its own session")]
    Overlapping(OperationId, OperationId),
    /// The first operation depends, through a session token, on the second, which is missing or never returned.
    #[error("{0} depends on {1} of another session, which never completed")]
    After(OperationId, OperationId),
    /// A read's recorded source did not write the returned value.
    #[error("the read {0} names {1} as its source, but that operation did not write this value to this key")]
    Source(OperationId, OperationId),
}

impl SessionHistory {
    /// Returns a builder for writing a history manually, mainly in tests.
    #[must_use]
    pub fn build() -> Builder {
        Builder::default()
    }

    /// Returns the history restricted to the operations with the ordering guarantee `order`.
    #[must_use]
    pub fn only(&self, order: Order) -> Self {
        let operations = self.operations.iter().filter(|operation| operation.order == order).cloned();
        let operations: Vec<Operation> = operations.collect();
        let ids: BTreeSet<OperationId> = operations.iter().map(|operation| operation.id).collect();
        let replicas = self.replicas.iter().map(|replica| replica.only(&ids)).collect();
        Self { operations, replicas, quiet: self.quiet }
    }

    /// Returns the number of sessions.
    #[must_use]
    pub fn sessions(&self) -> usize {
        self.operations.iter().map(|operation| operation.id.session).collect::<BTreeSet<_>>().len()
    }

    /// Returns the operations sorted by session, then by number.
    ///
    /// # Errors
    /// When the history is malformed.
    pub(crate) fn sorted(&self) -> Result<Vec<&Operation>, Malformed> {
        let mut sorted: Vec<&Operation> = self.operations.iter().collect();
        sorted.sort_by_key(|operation| operation.id);
        for operation in &sorted {
            if operation.returned.is_some_and(|returned| returned < operation.invoked) {
                return Err(Malformed::Backwards(operation.id));
            }
        }
        for pair in sorted.windows(2) {
            let (first, second) = (pair[0], pair[1]);
            if first.id == second.id {
                return Err(Malformed::Repeated(first.id));
            }
            let same = first.id.session == second.id.session;
            if same && first.returned.is_some_and(|returned| returned > second.invoked) {
                return Err(Malformed::Overlapping(second.id, first.id));
            }
        }
        Ok(sorted)
    }
}

impl Replica {
    /// Creates a replica that executed these calls in this order.
    #[must_use]
    pub fn executed(replica: u64, calls: impl IntoIterator<Item = OperationId>) -> Self {
        Self { replica, steps: calls.into_iter().map(Step::Executed).collect(), digest: None }
    }

    /// Returns a copy restricted to these calls.
    fn only(&self, ids: &BTreeSet<OperationId>) -> Self {
        let steps = self.steps.iter().filter_map(|step| match step {
            Step::Executed(call) => ids.contains(call).then_some(Step::Executed(*call)),
            Step::Received(calls) => {
                Some(Step::Received(calls.iter().filter(|call| ids.contains(call)).copied().collect()))
            }
        });
        Self { replica: self.replica, steps: steps.collect(), digest: self.digest.clone() }
    }
}
