//! Sequential specifications for the linearizability checker.

use super::super::Value;

/// A sequential specification: a state machine and the results that it allows.
pub trait Model {
    /// An invocation and its result.
    type Operation;
    /// The state of the machine.
    type State: Clone + Ord;

    /// Returns the initial state.
    fn start(&self) -> Self::State;

    /// Returns the state after an operation, or `None` if the specification does not allow its result. An operation
    /// that never returned is always allowed, and its result is ignored.
    fn step(&self, state: &Self::State, operation: &Self::Operation, answered: bool) -> Option<Self::State>;

    /// Returns the name of the partition of the state that the operation accesses. Operations on different partitions
    /// must be independent, because each partition is checked separately.
    fn part<'o>(&self, operation: &'o Self::Operation) -> Option<&'o str> {
        let _ = operation;
        None
    }

    /// Returns whether the operation never changes the state. If unsure, return false, which only costs time.
    fn is_read(&self, operation: &Self::Operation) -> bool {
        let _ = operation;
        false
    }

    /// Returns whether two operations have the same effect on every state and the same result, so that they are
    /// interchangeable. If unsure, return false, which only costs time.
    fn is_alike(&self, one: &Self::Operation, other: &Self::Operation) -> bool {
        let _ = (one, other);
        false
    }

    /// Describes the operation as a verb phrase: `read x = 5`.
    fn deed(&self, operation: &Self::Operation) -> String;
}

/// A read/write register.
#[derive(Clone, Copy, Debug, Default)]
pub struct Register;

/// An operation on a [`Register`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RegisterOperation {
    /// Wrote this value; `None` clears the register.
    Write(Option<Value>),
    /// Read this value; `None` if the register was empty.
    Read(Option<Value>),
}

impl Model for Register {
    type Operation = RegisterOperation;
    type State = Option<Value>;

    fn start(&self) -> Self::State {
        None
    }

    fn step(&self, state: &Self::State, operation: &Self::Operation, answered: bool) -> Option<Self::State> {
        match operation {
            RegisterOperation::Write(value) => Some(value.clone()),
            RegisterOperation::Read(value) => (!answered || state == value).then(|| state.clone()),
        }
    }

    fn is_read(&self, operation: &Self::Operation) -> bool {
        matches!(operation, RegisterOperation::Read(_))
    }

    fn is_alike(&self, one: &Self::Operation, other: &Self::Operation) -> bool {
        one == other
    }

    fn deed(&self, operation: &Self::Operation) -> String {
        match operation {
            RegisterOperation::Write(Some(value)) => format!("wrote {value}"),
            RegisterOperation::Write(None) => "emptied it".into(),
            RegisterOperation::Read(Some(value)) => format!("read {value}"),
            RegisterOperation::Read(None) => "found it empty".into(),
        }
    }
}

/// A counter that can be added to and read. It wraps on overflow.
#[derive(Clone, Copy, Debug, Default)]
pub struct Counter;

/// An operation on a [`Counter`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CounterOperation {
    /// Added this amount.
    Add(i64),
    /// Read this total.
    Total(i64),
}

impl Model for Counter {
    type Operation = CounterOperation;
    type State = i64;

    fn start(&self) -> Self::State {
        0
    }

    fn step(&self, state: &Self::State, operation: &Self::Operation, answered: bool) -> Option<Self::State> {
        match *operation {
            CounterOperation::Add(by) => Some(state.wrapping_add(by)),
            CounterOperation::Total(total) => (!answered || *state == total).then_some(*state),
        }
    }

    fn is_read(&self, operation: &Self::Operation) -> bool {
        matches!(operation, CounterOperation::Total(_))
    }

    fn is_alike(&self, one: &Self::Operation, other: &Self::Operation) -> bool {
        one == other
    }

    fn deed(&self, operation: &Self::Operation) -> String {
        match operation {
            CounterOperation::Add(by) => format!("added {by}"),
            CounterOperation::Total(total) => format!("read {total} in total"),
        }
    }
}
