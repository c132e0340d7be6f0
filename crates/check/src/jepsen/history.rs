//! A history: invocations paired with their completions.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};

use super::events::Source;
use super::{Datum, EventCounts};

/// The outcome of an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Outcome {
    /// The operation took effect.
    Ok,
    /// The operation did not take effect.
    Fail,
    /// Indeterminate: the operation may have taken effect, or may do so later.
    Info,
}

impl Outcome {
    /// Returns the name of the completion's type.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Ok => "ok",
            Self::Fail => "fail",
            Self::Info => "info",
        }
    }
}

/// An invocation and its completion.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Operation {
    /// The ID shown in explanations as `#ID`: the invocation's `index` field in a file, the call ID in a simulation, or
    /// otherwise `invoked`.
    pub id: u64,
    /// The client process. Each process has at most one operation in flight.
    pub process: i64,
    /// The function, such as `read`.
    pub f: String,
    /// The event's `key` field, if it has one.
    pub key: Option<Datum>,
    /// The invocation's value.
    pub argument: Datum,
    /// The completion's value.
    pub result: Datum,
    /// The completion's type, or `Info` if the operation never completed.
    pub outcome: Outcome,
    /// The index of the invocation among all events.
    pub invoked: usize,
    /// The index of the completion, if there is one.
    pub completed: Option<usize>,
    /// The invocation and completion times in nanoseconds, or 0 if unknown.
    pub times: [u64; 2],
    /// The line number of the invocation in the history file, or 0 if unknown.
    pub line: usize,
    /// Whether the operation is marked `final?`.
    #[serde(skip)]
    pub(super) is_final: bool,
}

impl Operation {
    pub(super) fn is_read(&self) -> bool {
        matches!(&*self.f, "read" | "get" | "dequeue" | "drain")
    }

    /// Returns the completion's event index if the operation succeeded.
    #[must_use]
    pub fn acknowledged(&self) -> Option<usize> {
        self.completed.filter(|_| self.outcome == Outcome::Ok)
    }

    /// Formats the operation's function and value, as in `read 5`.
    #[must_use]
    pub fn label(&self) -> String {
        let is_filled_in = self.outcome == Outcome::Ok && self.result != Datum::Nil;
        let value = if is_filled_in { &self.result } else { &self.argument };
        let key = self.key.as_ref().map(|key| key.brief() + " ").unwrap_or_default();
        format!("{} {key}{}", self.f.escape_debug(), value.brief())
    }
}

impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let line = if self.line > 0 { format!("line {}, ", self.line) } else { String::new() };
        write!(f, "#{} ({line}process {}): {} {}", self.id, self.process, self.outcome.name(), self.label())
    }
}

/// Why a history cannot be checked.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}{text}", if *.line > 0 { format!("line {}: ", .line) } else { String::new() })]
pub struct BadInput {
    pub(super) line: usize,
    pub(super) text: String,
}

/// A Jepsen-style history: arbitrary client operations, ordered by event index.
///
/// For sessions, replicas and causal consistency, see [`crate::history::SessionHistory`].
#[derive(Clone, Debug, Default)]
pub struct History {
    /// The operations in the order of their invocations.
    pub operations: Vec<Operation>,
    /// The number of events, including those of the nemesis.
    pub(super) events: usize,
    /// The index of each process's in-flight operation.
    pub(super) pending: BTreeMap<i64, usize>,
    /// Whether the file had completions only, so that the real-time order is unknown.
    pub(super) is_unordered: bool,
    pub(super) source: Source,
}

/// Histories are equal if their events are. File metadata is ignored.
impl PartialEq for History {
    fn eq(&self, other: &Self) -> bool {
        (&self.operations, self.events, self.is_unordered) == (&other.operations, other.events, other.is_unordered)
    }
}

impl Eq for History {}

impl History {
    /// Returns how many events in the source file were read, used and ignored.
    #[must_use]
    pub fn event_counts(&self) -> EventCounts {
        self.source.counts
    }

    /// Appends an invocation. If the process already has an operation in flight, that one remains indeterminate.
    pub fn invoke(&mut self, process: i64, f: &str, argument: Datum, time: u64) -> &mut Operation {
        let index = self.operations.len();
        self.pending.insert(process, index);
        self.operations.push(Operation {
            id: self.events as u64,
            process,
            f: f.into(),
            key: None,
            argument,
            result: Datum::Nil,
            outcome: Outcome::Info,
            invoked: self.events,
            completed: None,
            times: [time; 2],
            line: 0,
            is_final: false,
        });
        self.events += 1;
        &mut self.operations[index]
    }

    /// Returns the operation that a process has in flight.
    #[must_use]
    pub fn in_flight(&self, process: i64) -> Option<&Operation> {
        self.pending.get(&process).map(|&index| &self.operations[index])
    }

    /// Appends the completion of the operation that the process has in flight, if there is one.
    pub fn complete(&mut self, process: i64, outcome: Outcome, result: Datum, time: u64) {
        if let Some(index) = self.pending.remove(&process) {
            let operation = &mut self.operations[index];
            (operation.outcome, operation.result, operation.times[1]) = (outcome, result, time);
            operation.completed = Some(self.events);
            self.events += 1;
        }
    }

    /// Formats the history as EDN, one event on each line.
    #[must_use]
    pub fn to_edn(&self) -> String {
        let mut lines = BTreeMap::new();
        for Operation { process, f, key, argument, result, outcome, invoked, completed, times, .. } in &self.operations
        {
            let key = key.as_ref().map(|key| format!(", :key {key}")).unwrap_or_default();
            let completion = completed.map(|index| (index, outcome.name(), result, times[1]));
            for (index, kind, value, time) in [(*invoked, "invoke", argument, times[0])].into_iter().chain(completion) {
                let head = format!(":index {index}, :time {time}, :process {process}");
                lines.insert(index, format!("{{{head}, :type :{kind}, :f :{f}{key}, :value {value}}}\n"));
            }
        }
        lines.into_values().collect()
    }
}
