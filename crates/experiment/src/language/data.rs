//! The plain data of an experiment file, wrapped as Starlark values.

use std::cell::RefCell;

use rumormill_core::plan::{Churn, Conditions, Disk, Fault, Latency, Messages, Peers, Timed, Trigger};
use rumormill_core::{Duration, Topology};
use starlark::typing::Ty;
use starlark::values::structs::{AllocStruct, StructRef};
use starlark::values::type_repr::StarlarkTypeRepr;
use starlark::values::{AllocValue, Heap, Value};

use crate::Parameter;
use crate::matrix::Unit;

/// The result of a built-in function.
#[derive(Clone, Debug)]
pub(crate) enum Datum {
    Parameter(Parameter),
    Network(Parts),
    Topology(Topology),
    Peers(Peers),
    Groups(Vec<Peers>),
    Messages(Messages),
    Trigger(Trigger),
    /// Most functions give one entry of a plan.
    Fault(Vec<Fault>),
    Timed(Vec<Timed>),
    Churn(Churn),
    Disk(Disk),
    Stop(Stop),
    Program(crate::Program),
}

/// A run's stop condition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stop {
    /// Stop when every target is met and every peer is done, or at this time limit.
    TargetsMet(Duration),
    /// Stop at this time limit.
    TimeLimit(Duration),
}

/// Network settings that an experiment combines with `+`. Omitted settings default to a fault-free network.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Parts {
    pub(crate) latency: Option<LatencyPart>,
    pub(crate) loss: Option<f64>,
    pub(crate) duplication: Option<f64>,
    pub(crate) reordering: Option<(f64, Duration)>,
    pub(crate) delay: Option<Duration>,
    pub(crate) bandwidth: Option<u64>,
    pub(crate) upload: Option<u64>,
}

/// A latency model, or the name of a matrix file that has yet to be read.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum LatencyPart {
    Given(Latency),
    /// The name of a matrix file in the experiment's directory, and the unit of its numbers.
    File(String, Option<Unit>),
}

impl Parts {
    /// Merges two sets of network settings.
    ///
    /// # Errors
    /// Returns the name of a part that both sets specify.
    pub(crate) fn and(self, other: Self) -> Result<Self, &'static str> {
        fn one<T>(name: &'static str, left: Option<T>, right: Option<T>) -> Result<Option<T>, &'static str> {
            if left.is_some() && right.is_some() { Err(name) } else { Ok(left.or(right)) }
        }
        Ok(Self {
            latency: one("latency", self.latency, other.latency)?,
            loss: one("loss", self.loss, other.loss)?,
            duplication: one("duplicate", self.duplication, other.duplication)?,
            reordering: one("reorder", self.reordering, other.reordering)?,
            delay: one("delay", self.delay, other.delay)?,
            bandwidth: one("bandwidth", self.bandwidth, other.bandwidth)?,
            upload: one("upload", self.upload, other.upload)?,
        })
    }

    /// Returns the link conditions: all settings except the latency.
    pub(crate) fn conditions(&self) -> Conditions {
        let (reordering, reordering_by) = self.reordering.unwrap_or_default();
        Conditions {
            loss: self.loss.unwrap_or(0.0),
            duplication: self.duplication.unwrap_or(0.0),
            reordering,
            reordering_by,
            delay: self.delay.unwrap_or_default(),
            bandwidth: self.bandwidth,
            upload: self.upload,
        }
    }
}

impl Datum {
    /// Describes the datum's type for error messages.
    pub(crate) const fn describe(&self) -> &'static str {
        match self {
            Self::Parameter(_) => "a parameter",
            Self::Network(_) => "a part of the network",
            Self::Topology(_) => "a topology",
            Self::Peers(_) => "a selection of peers",
            Self::Groups(_) => "groups of peers",
            Self::Messages(_) => "a selection of messages",
            Self::Trigger(_) => "a moment",
            Self::Fault(_) => "a fault without a time",
            Self::Timed(_) => "a fault with its time",
            Self::Churn(_) => "churn",
            Self::Disk(_) => "a disk",
            Self::Stop(_) => "a stop rule",
            Self::Program(_) => "a program",
        }
    }
}

/// A [`Datum`] as a Starlark value: a struct that holds an index into a thread-local table, because a custom value
/// type would need unsafe code. Each file is evaluated on its own thread.
#[derive(Clone, Debug)]
pub(crate) struct Data(pub(crate) Datum);

/// The name of the Starlark struct field that holds the index into `TABLE`.
const NUMBER: &str = "_number";

thread_local! {
    /// The values created by the file being evaluated on this thread.
    static TABLE: RefCell<Vec<Datum>> = const { RefCell::new(Vec::new()) };
}

impl Data {
    /// Returns the datum that a value refers to, if any.
    pub(crate) fn from_value(value: Value<'_>) -> Option<Self> {
        let fields = StructRef::from_value(value)?;
        let (_, number) = fields.iter().find(|(name, _)| name.as_str() == NUMBER)?;
        let number = usize::try_from(number.unpack_i32()?).ok()?;
        TABLE.with_borrow(|table| table.get(number).cloned()).map(Self)
    }
}

impl StarlarkTypeRepr for Data {
    type Canonical = Self;

    fn starlark_type_repr() -> Ty {
        Ty::any()
    }
}

impl<'v> AllocValue<'v> for Data {
    fn alloc_value(self, heap: Heap<'v>) -> Value<'v> {
        let number = TABLE.with_borrow_mut(|table| {
            table.push(self.0);
            table.len() - 1
        });
        heap.alloc(AllocStruct([(NUMBER, number as i64)]))
    }
}

/// Returns `left + right` if both are network settings, and `None` otherwise.
pub(crate) fn sum<'v>(left: Value<'v>, right: Value<'v>, heap: Heap<'v>) -> Option<anyhow::Result<Value<'v>>> {
    let (Datum::Network(left), Datum::Network(right)) = (Data::from_value(left)?.0, Data::from_value(right)?.0) else {
        return None;
    };
    let both = left.and(right).map_err(|name| anyhow::anyhow!("{name} is given twice"));
    Some(both.map(|both| heap.alloc(Data(Datum::Network(both)))))
}
