//! Linearizability: whether a single copy of the store could have produced the history, with each operation taking
//! effect atomically between its invocation and its response (Herlihy and Wing, "Linearizability: A Correctness
//! Condition for Concurrent Objects", TOPLAS 12(3), 1990).
//!
//! The search is that of Wing and Gong ("Testing and Verifying Concurrent Objects", JPDC 17, 1993) with Lowe's
//! memoization ("Testing for Linearizability", CCPE 29(4), 2017), applied to each key separately (Horn and Kroening,
//! "Faster Linearizability Checking via P-Compositionality", FORTE 2015). A [`Model`] is the sequential specification.
//! Keys to which no value is written twice need no search (Gibbons and Korach, "Testing Shared Memories", SIAM J.
//! Comput. 26(4), 1997). An operation that never returned may have taken effect at any time after its invocation, or
//! not at all. If one operation returns at the instant at which another is invoked, they are concurrent unless they
//! belong to the same session.
//!
//! The general problem is NP-complete, so the search may exceed its memory limit ([`REMEMBERED_MAX`]). The verdict is
//! then undecided.

mod keys;
mod memo;
mod model;
mod search;
mod witness;
mod zones;

use std::collections::{BTreeMap, BTreeSet};

use rumormill_core::Instant;

pub use self::keys::{Cell, Keys};
pub use self::model::Model;
pub use self::search::REMEMBERED_MAX;
pub(crate) use self::search::{Found, search};
use super::{Kind, Operation, OperationId, Order, SessionHistory, Value, Verdict};

/// An operation on a model, with its invocation and response times.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Timed<O> {
    /// The operation's id. The operations of a session are sequential.
    pub id: OperationId,
    /// The invocation and its result.
    pub operation: O,
    /// The invocation time.
    pub invoked: Instant,
    /// The response time, or `None` if the operation never returned.
    pub returned: Option<Instant>,
}

/// Checks the linearizability of operations on any [`Model`].
pub fn linearizability_of<M: Model>(model: &M, operations: &[Timed<M::Operation>]) -> Verdict {
    let mut parts: BTreeMap<Option<&str>, Vec<Timed<&M::Operation>>> = BTreeMap::new();
    for timed in operations {
        let Timed { id, operation, invoked, returned } = timed;
        let timed = Timed { id: *id, operation, invoked: *invoked, returned: *returned };
        parts.entry(model.part(operation)).or_default().push(timed);
    }
    let mut undecided = None;
    for (name, part) in parts {
        match search(model, &part, REMEMBERED_MAX) {
            Found::Order(_) => {}
            Found::NoOrder => return witness::explain(model, &part),
            Found::LimitExceeded => undecided = undecided.or(Some((name, part.len()))),
        }
    }
    match undecided {
        None => Verdict::Holds { checked: operations.len() },
        Some((name, count)) => {
            let of = name.map_or_else(String::new, |name| format!(" of {name}"));
            let why = format!(
                "the {count} operations{of} have too many possible orders to search; check fewer operations, or \
                 reduce their concurrency"
            );
            Verdict::Undecided { why }
        }
    }
}

/// Checks the linearizability of a whole history, separately for each register, counter and set.
#[must_use]
pub fn linearizability(history: &SessionHistory) -> Verdict {
    match history.sorted() {
        Ok(operations) => of_keys(&operations),
        Err(malformed) => malformed.into(),
    }
}

/// Checks the linearizability of immediate operations, skipping keys that also have causal or forced updates.
#[must_use]
pub fn immediate_linearizability(history: &SessionHistory) -> Verdict {
    let operations = match history.sorted() {
        Ok(operations) => operations,
        Err(malformed) => return malformed.into(),
    };
    let mixed = operations.iter().filter(|operation| operation.is_update() && operation.order != Order::Immediate);
    let mixed: BTreeSet<&str> = mixed.map(|operation| operation.key()).collect();
    let immediate = operations.iter().filter(|operation| operation.order == Order::Immediate);
    let checked: Vec<&Operation> = immediate.filter(|operation| !mixed.contains(operation.key())).copied().collect();
    of_keys(&checked)
}

fn of_keys(operations: &[&Operation]) -> Verdict {
    let read: BTreeSet<(&str, Option<&Value>)> = operations
        .iter()
        .filter_map(|operation| match &operation.kind {
            Kind::Read { key, value, .. } if operation.is_answered() => Some((key.as_str(), value.as_ref())),
            _ => None,
        })
        .collect();
    // A write that never returned and was never read can be assumed not to have taken effect.
    let counts = |operation: &&&Operation| match &operation.kind {
        _ if operation.is_answered() => true,
        Kind::Write { key, value } => read.contains(&(key.as_str(), value.as_ref())),
        _ => operation.is_update(),
    };
    let mut keys: BTreeMap<&str, Vec<&Operation>> = BTreeMap::new();
    for operation in operations.iter().filter(counts) {
        keys.entry(operation.key()).or_default().push(operation);
    }
    let (mut checked, mut hard) = (0, Vec::new());
    for (_, part) in keys {
        match zones::check(&part) {
            Some(Ok(())) => checked += part.len(),
            Some(Err(violated)) => return violated,
            None => hard.extend(part.into_iter().map(timed)),
        }
    }
    match linearizability_of(&Keys, &hard) {
        Verdict::Holds { checked: searched } => Verdict::Holds { checked: checked + searched },
        other => other,
    }
}

fn timed(operation: &Operation) -> Timed<Operation> {
    let Operation { id, invoked, returned, .. } = *operation;
    Timed { id, operation: operation.clone(), invoked, returned }
}
