//! Deprecated models, superseded by `Keys`.

#![allow(deprecated)]

use super::{Model, Value};

/// A read/write register.
#[deprecated(note = "use `Keys`, with `Kind::Write` and `Kind::Read`")]
#[derive(Clone, Copy, Debug, Default)]
pub struct Register;

/// An operation on a [`Register`].
#[deprecated(note = "use `Kind::Write` and `Kind::Read`")]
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
#[deprecated(note = "use `Keys`, with `Kind::Add` and `Kind::Total`")]
#[derive(Clone, Copy, Debug, Default)]
pub struct Counter;

/// An operation on a [`Counter`].
#[deprecated(note = "use `Kind::Add` and `Kind::Total`")]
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
