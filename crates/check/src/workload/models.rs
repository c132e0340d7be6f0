//! The standard workloads. Half of their operations are reads.

use std::collections::{BTreeMap, BTreeSet};

use rumormill_core::Rng;
use serde::{Deserialize, Serialize};

use super::Workload;
use crate::history::{Kind, Value};

/// The number of keys that [`KeyValue`] uses.
const KEYS: u64 = 3;

/// A read/write register.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Register(Option<u64>);

/// An operation on a [`Register`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RegisterOp {
    /// Reads the value, which is `None` before the first write.
    Read,
    /// Writes a value. The reply is ignored.
    Write(u64),
}

impl Workload for Register {
    type Operation = RegisterOp;
    type Reply = Option<u64>;

    fn draw(rng: &mut Rng, id: u64) -> RegisterOp {
        if rng.chance(0.5) { RegisterOp::Read } else { RegisterOp::Write(id) }
    }

    fn apply(&mut self, operation: &RegisterOp) -> Option<u64> {
        if let RegisterOp::Write(value) = operation {
            self.0 = Some(*value);
        }
        self.0
    }

    fn kind(operation: &RegisterOp, reply: Option<&Option<u64>>) -> Option<Kind> {
        Some(access("x".into(), *operation, reply))
    }
}

fn access(key: String, operation: RegisterOp, reply: Option<&Option<u64>>) -> Kind {
    match operation {
        RegisterOp::Read => Kind::Read { key, value: reply.copied().flatten().map(Value::from), from: None },
        RegisterOp::Write(value) => Kind::Write { key, value: Some(value.into()) },
    }
}

/// A map from keys to registers.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct KeyValue(BTreeMap<u64, Register>);

/// An operation on one key of a [`KeyValue`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyValueOp {
    /// The key.
    pub key: u64,
    /// The read or the write.
    pub access: RegisterOp,
}

impl Workload for KeyValue {
    type Operation = KeyValueOp;
    type Reply = Option<u64>;

    fn draw(rng: &mut Rng, id: u64) -> KeyValueOp {
        KeyValueOp { key: rng.below(KEYS), access: Register::draw(rng, id) }
    }

    fn apply(&mut self, operation: &KeyValueOp) -> Option<u64> {
        self.0.entry(operation.key).or_default().apply(&operation.access)
    }

    fn kind(operation: &KeyValueOp, reply: Option<&Option<u64>>) -> Option<Kind> {
        Some(access(format!("k{}", operation.key), operation.access, reply))
    }
}

/// A grow-only set.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Set(BTreeSet<u64>);

/// An operation on a [`Set`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SetOp {
    /// Reads all members.
    Read,
    /// Inserts a member. The reply is ignored.
    Insert(u64),
}

impl Workload for Set {
    type Operation = SetOp;
    type Reply = BTreeSet<u64>;

    fn draw(rng: &mut Rng, id: u64) -> SetOp {
        if rng.chance(0.5) { SetOp::Read } else { SetOp::Insert(id) }
    }

    fn apply(&mut self, operation: &SetOp) -> BTreeSet<u64> {
        if let SetOp::Insert(member) = operation {
            self.0.insert(*member);
        }
        self.0.clone()
    }

    fn kind(operation: &SetOp, reply: Option<&BTreeSet<u64>>) -> Option<Kind> {
        let key = "s".into();
        Some(match *operation {
            SetOp::Read => Kind::Members { key, members: reply.into_iter().flatten().map(|&it| it.into()).collect() },
            SetOp::Insert(member) => Kind::Insert { key, member: member.into() },
        })
    }
}

/// A counter.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Counter(i64);

/// An operation on a [`Counter`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CounterOp {
    /// Reads the total.
    Read,
    /// Adds to the total. The reply is ignored.
    Add(i64),
}

impl Workload for Counter {
    type Operation = CounterOp;
    type Reply = i64;

    fn draw(rng: &mut Rng, _: u64) -> CounterOp {
        if rng.chance(0.5) { CounterOp::Read } else { CounterOp::Add(1 + rng.below(5) as i64) }
    }

    fn apply(&mut self, operation: &CounterOp) -> i64 {
        if let CounterOp::Add(by) = operation {
            self.0 = self.0.wrapping_add(*by);
        }
        self.0
    }

    fn kind(operation: &CounterOp, reply: Option<&i64>) -> Option<Kind> {
        Some(match *operation {
            CounterOp::Read => Kind::Total { key: "c".into(), total: reply.copied().unwrap_or_default() },
            CounterOp::Add(by) => Kind::Add { key: "c".into(), by },
        })
    }
}
