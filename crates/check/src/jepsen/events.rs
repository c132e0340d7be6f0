//! Pairs a file's events into operations, and reports any input that is ignored.
//!
//! `f` defaults to `txn`. If no event has a `process`, operations must not overlap. Transactions may consist of
//! completions alone, but then have no real-time order.
//!
//! A successful operation has the value of its completion. An update keeps the value of its invocation if the
//! completion only acknowledges it with nil, `true` or `ok`. A read without a `value` has read nil, unless its
//! completion has an unknown field instead.

use serde::Serialize;

use super::order::{self, Order};
use super::{BadInput, Datum, History, Operation, Outcome};

/// The maximum number of distinct unknown fields that are tracked by name.
const FIELDS_MAX: usize = 31;

/// How many events of a file were read, used and ignored.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct EventCounts {
    /// All events.
    pub read: usize,
    /// Client events.
    pub used: usize,
    /// Nemesis events.
    pub ignored: usize,
    /// The number of non-empty log lines that are not events.
    pub other_lines: usize,
}

/// Metadata collected while parsing a history file.
#[derive(Clone, Debug, Default)]
pub(super) struct Source {
    pub(super) counts: EventCounts,
    /// Notes on ignored input and assumptions.
    pub(super) notes: Vec<String>,
    /// The error to report if the model needs values and an event lacks one.
    pub(super) missing_value: Option<BadInput>,
    pub(super) lacks_processes: bool,
    /// The event order according to the `time` field, if it differs from the history's order.
    pub(super) by_time: Option<order::ByTime>,
}

/// The value of an event's `type` field.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Type {
    Invocation,
    Completion(Outcome),
}

impl Type {
    pub(super) fn named(name: &str) -> Option<Self> {
        Some(match name.trim_start_matches(':') {
            "invoke" => Self::Invocation,
            "ok" => Self::Completion(Outcome::Ok),
            "fail" => Self::Completion(Outcome::Fail),
            "info" => Self::Completion(Outcome::Info),
            _ => return None,
        })
    }
}

/// An invocation, a completion or a nemesis event.
#[derive(Default)]
pub(super) struct Event {
    pub(super) line: usize,
    pub(super) process: Option<i64>,
    pub(super) is_nemesis: bool,
    pub(super) kind: Option<Type>,
    pub(super) index: Datum,
    pub(super) time: Datum,
    f: Datum,
    key: Datum,
    value: Datum,
    is_final: bool,
    /// A bit set of the standard fields that the event has. `unknown` does the same for unrecognized fields.
    known: u8,
    unknown: u32,
}

/// The field names in the bit order of [`Event::known`]. `VALUE` is the first bit.
const KNOWN: [&str; 8] = ["value", "type", "f", "process", "time", "index", "key", "final?"];
const VALUE: u8 = 1;

impl Event {
    pub(super) fn new(line: usize) -> Self {
        Self { line, ..Self::default() }
    }

    pub(super) fn refuse(&self, text: impl Into<String>) -> BadInput {
        BadInput { line: self.line, text: text.into() }
    }
}

/// The number of times that an irregularity occurs in a file, and the line of its first occurrence.
#[derive(Default)]
pub(super) struct Tally {
    count: usize,
    first: usize,
}

impl Tally {
    pub(super) fn add(&mut self, line: usize) {
        self.first = if self.count == 0 { line } else { self.first };
        self.count += 1;
    }

    pub(super) fn note(&self, what: &str) -> Option<String> {
        (self.count > 0).then(|| format!("{what}: {}, first on line {}", self.count, self.first))
    }
}

/// The parsed events, in file order.
#[derive(Default)]
pub(super) struct Events {
    events: Vec<Event>,
    /// The names of the unknown fields, indexed by bit position.
    unknown: Vec<String>,
    pub(super) other_lines: usize,
    /// The log lines with text after the value.
    pub(super) trailing: Tally,
}

impl Events {
    pub(super) fn set(&mut self, event: &mut Event, name: &str, value: Datum) -> Result<(), String> {
        if let Some(place) = KNOWN.iter().position(|known| *known == name) {
            if event.known >> place & 1 == 1 {
                return Err(format!("an event has the field `{name}` twice"));
            }
            event.known |= 1 << place;
        }
        match name {
            "value" => event.value = value,
            "f" => event.f = value,
            "key" => event.key = value,
            "index" => event.index = value,
            "time" => event.time = value,
            "final?" => event.is_final = value == Datum::Bool(true),
            "type" => event.kind = value.text().and_then(Type::named),
            "process" => {
                event.process = value.int().or_else(|| value.text()?.parse().ok());
                event.is_nemesis = value.text().is_some_and(|name| name.contains("nemesis"));
                if event.process.is_none() && !event.is_nemesis && value != Datum::Nil {
                    return Err(format!("a process is an integer or nemesis, not {}", value.brief()));
                }
            }
            "error" | "exception" => {}
            _ => {
                let place = self.unknown.iter().position(|known| known == name).unwrap_or(self.unknown.len());
                self.unknown.extend((place == self.unknown.len() && place < FIELDS_MAX).then(|| name.into()));
                event.unknown |= 1 << place;
            }
        }
        Ok(())
    }

    pub(super) fn push(&mut self, mut event: Event) -> Result<(), BadInput> {
        if event.is_nemesis {
            event.value = Datum::Nil;
        } else if event.kind.is_none() {
            return Err(event.refuse("an event needs a type, which is invoke, ok, fail or info"));
        } else if !matches!(event.f, Datum::Nil | Datum::Text(_)) {
            return Err(event.refuse(format!("f is the name of a function, not {}", event.f.brief())));
        }
        self.events.push(event);
        Ok(())
    }

    /// Orders the events, and pairs invocations with their completions.
    pub(super) fn into_history(self, order: Option<Order>) -> Result<History, BadInput> {
        let Self { mut events, unknown, other_lines, trailing } = self;
        let mut source = Source::default();
        let time_order = order::sort_events(&mut events, order, &mut source.notes)?;
        let clients = || events.iter().filter(|event| !event.is_nemesis);
        let Some(first) = clients().next() else {
            let text = "there is no client operation; expected events such as \
                        {:process 0, :type :invoke, :f :read, :value nil} in EDN or JSON, or Jepsen's log lines";
            return Err(BadInput { line: 0, text: text.into() });
        };
        source.lacks_processes = first.process.is_none();
        if let Some(other) = clients().find(|event| event.process.is_none() != source.lacks_processes) {
            let lacking = if source.lacks_processes { first } else { other };
            return Err(lacking.refuse("an event needs a process if others have one"));
        }
        let is_unordered = first.kind != Some(Type::Invocation);
        if is_unordered && clients().any(|event| event.kind == Some(Type::Invocation)) {
            let hint = if time_order.is_some() { ", or is the file out of order (--order time)" } else { "" };
            return Err(first.refuse(format!("this completion has no invocation; is the start missing{hint}?")));
        }
        let (read, used) = (events.len(), clients().count());
        source.counts = EventCounts { read, used, ignored: read - used, other_lines };
        let (known, ignored) = clients().fold((0, 0), |all, event| (all.0 | event.known, all.1 | event.unknown));
        let mut pairing =
            Pairing { history: History::default(), unknown, fields: Vec::new(), nil_reads: Tally::default() };
        if known & VALUE == 0 {
            let text = format!("no event has the field `value`{}", pairing.rename(ignored));
            source.missing_value = Some(BadInput { line: 0, text });
        }
        source.notes.extend((ignored != 0).then(|| format!("ignored fields: {}", pairing.names(ignored))));
        source.notes.extend(trailing.note("invocations and successes with ignored text after their value"));
        if source.lacks_processes {
            source.notes.push("no event has the field `process`, so each operation has a process of its own".into());
        }
        (pairing.history.source, pairing.history.is_unordered) = (source, is_unordered);
        pairing.history.operations.reserve(if is_unordered { used } else { used.div_ceil(2) });
        for event in events {
            pairing.add(event).map_err(|BadInput { line, text }| {
                let hint = if time_order.is_some() { "; if the file is out of order, use --order time" } else { "" };
                BadInput { line, text: text + hint }
            })?;
        }
        let mut history = pairing.finish();
        history.source.by_time = time_order.filter(|_| !is_unordered);
        Ok(history)
    }
}

struct Pairing {
    history: History,
    unknown: Vec<String>,
    /// For each operation: whether it has a value, and a bit set of its unknown fields.
    fields: Vec<(bool, u32)>,
    /// The successful reads without a value.
    nil_reads: Tally,
}

impl Pairing {
    fn add(&mut self, mut event: Event) -> Result<(), BadInput> {
        let history = &mut self.history;
        let Some(kind) = event.kind.filter(|_| !event.is_nemesis) else {
            history.events += 1;
            return Ok(());
        };
        let is_new = kind == Type::Invocation || history.is_unordered;
        let count = history.operations.len() as i64;
        let process = event.process.unwrap_or(count - i64::from(!is_new));
        let time = event.time.int().and_then(|time| time.try_into().ok()).unwrap_or(0);
        let f = event.f.text().map(|f| f.trim_start_matches(':'));
        let has_value = event.known & VALUE != 0;
        match history.in_flight(event.process.unwrap_or(count - 1)) {
            Some(_) if is_new && event.process.is_none() => {
                return Err(event.refuse("operations overlap, so each event needs a process"));
            }
            Some(Operation { f: open, line, .. }) if is_new || f.is_some_and(|f| f != open) => {
                let open = open.escape_debug();
                return Err(event.refuse(format!("process {process} must first complete its {open} of line {line}")));
            }
            None if !is_new => return Err(event.refuse(format!("process {process} completes without an invocation"))),
            _ => {}
        }
        if is_new {
            let value = if history.is_unordered { event.value.clone() } else { std::mem::take(&mut event.value) };
            let operation = history.invoke(process, f.unwrap_or("txn"), value, time);
            operation.line = event.line;
            operation.id = event.index.int().and_then(|index| index.try_into().ok()).unwrap_or(operation.id);
            self.fields.push((false, if history.is_unordered { 0 } else { event.unknown }));
        }
        let index = history.pending[&process];
        let operation = &mut history.operations[index];
        operation.is_final |= event.is_final;
        if event.key != Datum::Nil {
            if let Some(key) = operation.key.as_ref().filter(|key| **key != event.key) {
                return Err(
                    event.refuse(format!("this completion's key differs from its invocation's, {}", key.brief()))
                );
            }
            operation.key = Some(std::mem::take(&mut event.key));
        }
        self.fields[index].0 |= has_value;
        if let Type::Completion(outcome) = kind {
            let is_nil_read = outcome == Outcome::Ok && !has_value && operation.is_read();
            history.complete(process, outcome, event.value, time);
            // A missing `value` usually means null, because JSON writers often omit nulls. But if the completion has an
            // unknown field that the invocation lacks, that field may be a misnamed `value`.
            let added = event.unknown & !self.fields[index].1;
            self.fields[index].1 |= event.unknown;
            if is_nil_read && added != 0 {
                self.lacks_value(event.line, "this successful read", added);
            } else if is_nil_read {
                self.nil_reads.add(event.line);
            }
        }
        Ok(())
    }

    fn finish(mut self) -> History {
        let lacks_value = |(operation, (has_value, _)): &(&Operation, &(bool, u32))| {
            !has_value && !operation.is_read() && operation.outcome != Outcome::Fail
        };
        if let Some((operation, &(_, unknown))) = self.history.operations.iter().zip(&self.fields).find(lacks_value) {
            self.lacks_value(operation.line, "this operation", unknown);
        }
        let mut pending = Tally::default();
        let incomplete = self.history.operations.iter().filter(|operation| operation.completed.is_none());
        incomplete.for_each(|operation| pending.add(operation.line));
        let notes = &mut self.history.source.notes;
        notes.extend(self.nil_reads.note("successful reads without the field `value`, taken as reads of nil"));
        notes.extend(pending.note("invocations without a completion, whose outcome is unknown"));
        self.history
    }

    fn lacks_value(&mut self, line: usize, subject: &str, unknown: u32) {
        if self.history.source.missing_value.is_none() {
            let text = format!("{subject} has no field `value`{}", self.rename(unknown));
            self.history.source.missing_value = Some(BadInput { line, text });
        }
    }

    fn rename(&self, unknown: u32) -> String {
        if unknown == 0 { String::new() } else { format!("; if it is called {}, rename it", self.names(unknown)) }
    }

    fn names(&self, unknown: u32) -> String {
        let name = |bit: usize| {
            self.unknown.get(bit).map_or("…".into(), |name| format!("`{:.40}`", name.escape_debug().to_string()))
        };
        (0..=FIELDS_MAX).filter(|bit| unknown >> bit & 1 == 1).map(name).collect::<Vec<_>>().join(", ")
    }
}
