//! Counts the handler calls, operations and faults in one run of a search.

use std::collections::BTreeMap;
use std::time::Duration;

use rumormill_core::plan::Fault;
use rumormill_core::trace::COMPLETED;
use rumormill_core::view::{FAILED, INVOKED, RETURNED};
use serde_json::Value;

use super::Shard;
use super::buffer::Observed;
use crate::digest::Entry;
use crate::event::{Input, Layout};
use crate::machine::Simulable;
use crate::search::{Activity, Handlers};

/// The maximum number of characters in the name of an operation kind.
const KIND_CHARS_MAX: usize = 40;

#[derive(Default)]
pub(crate) struct ActivityRecorder {
    handlers: Handlers,
    calls: Table,
    /// The operations that peers initiated themselves, as opposed to client calls.
    begun: Table,
}

/// Operation counts by kind, and each in-flight operation's kind by (peer, id). Client calls use peer 0.
#[derive(Default)]
struct Table {
    activity: Activity,
    in_flight: BTreeMap<(u32, u64), String>,
}

impl Table {
    fn invoke(&mut self, key: (u32, u64), text: &str) {
        let kind = kind_of(text);
        self.activity.operations_of(&kind).invoked += 1;
        self.in_flight.insert(key, kind);
    }

    fn complete(&mut self, key: (u32, u64), has_succeeded: bool) {
        let Some(kind) = self.in_flight.remove(&key) else { return };
        let counts = self.activity.operations_of(&kind);
        *if has_succeeded { &mut counts.succeeded } else { &mut counts.failed } += 1;
    }
}

impl ActivityRecorder {
    /// Counts a handler call. The digest's `entry` and `content` values identify the handler.
    #[inline]
    pub(super) fn activated(&mut self, entry: Entry, content: u64) {
        let Handlers { start, message, timer, request, stop, link } = &mut self.handlers;
        *match entry {
            Entry::Boot => start,
            Entry::Message => message,
            Entry::Timer => timer,
            Entry::Link => link,
            _ if content == 0 => request,
            _ => stop,
        } += 1;
    }

    /// Counts a request as a client call if it has an `id` or its text begins with `#ID`.
    pub(super) fn requested(&mut self, id: Option<u64>, text: &str) {
        let named = text.trim_start().strip_prefix('#').and_then(|rest| rest.split_once(' '));
        let named = named.and_then(|(id, operation)| Some((id.parse().ok()?, operation)));
        let call = match id {
            Some(id) => Some((id, named.map_or(text, |(_, operation)| operation))),
            None => named.filter(|(id, _)| !self.calls.in_flight.contains_key(&(0, *id))),
        };
        call.into_iter().for_each(|(id, operation)| self.calls.invoke((0, id), operation));
    }

    /// Counts a note if it invokes or completes an operation.
    pub(super) fn noted(&mut self, peer: u32, note: &Observed) {
        match note.name.as_str() {
            COMPLETED => {
                success_of(&note.text).into_iter().for_each(|success| self.calls.complete((0, note.value), success));
            }
            INVOKED => self.begun.invoke((peer, note.value), &note.text),
            name @ (RETURNED | FAILED) => self.begun.complete((peer, note.value), name == RETURNED),
            _ => {}
        }
    }
}

impl<P: Simulable, F: Layout<P>> Shard<P, F> {
    /// Takes the activity statistics of a run that ended at time `end`.
    pub(crate) fn take_activity(&mut self, end: Duration) -> Activity {
        let ActivityRecorder { handlers, calls, begun } = *self.activity.take().unwrap_or_default();
        // Prefer client calls if there are any, because peer-initiated operations are then only parts of those calls.
        let table = if calls.activity.operations.is_empty() { begun } else { calls };
        let mut activity = Activity { virtual_time: end, handlers, ..table.activity };
        for (scheduled, _) in self.timeline.iter().zip(&self.happened).filter(|(_, happened)| **happened) {
            if !matches!(scheduled.fault, Fault::Wait | Fault::Request { .. } | Fault::Sessions { .. }) {
                *activity.faults.entry(scheduled.fault.name().into()).or_default() += 1;
            }
        }
        if end.is_zero() {
            let mut pending = self.calendar.entries().into_iter();
            let is_cut_short = pending.any(|(_, event)| matches!(event.input, Input::Timer(_) | Input::Message(_)));
            activity.ended_at_zero = is_cut_short.into();
        }
        activity
    }
}

/// The kind of an operation: `write` for `write 7`, `{"write":7}` and `{"f":"write","value":7}`.
fn kind_of(text: &str) -> String {
    fn tag(value: &Value) -> Option<&str> {
        match value {
            Value::String(name) => Some(name),
            Value::Array(items) => items.first()?.as_str(),
            Value::Object(fields) if fields.len() == 1 && !fields.contains_key("f") => {
                fields.keys().next().map(|it| &**it)
            }
            Value::Object(fields) => {
                let named = ["f", "type", "op"].into_iter().filter_map(|name| fields.get(name));
                named.chain(fields.values()).find_map(tag)
            }
            _ => None,
        }
    }
    let json = text.starts_with(['{', '[', '"']).then(|| serde_json::from_str::<Value>(text).ok()).flatten();
    let name = json.as_ref().map_or(text, |json| tag(json).unwrap_or_default());
    let word = name.chars().take_while(|letter| letter.is_alphabetic() || "-_".contains(*letter));
    Some(word.take(KIND_CHARS_MAX).collect::<String>()).filter(|word| !word.is_empty()).unwrap_or("other".into())
}

/// Returns whether a call succeeded: false for Jepsen's `fail` or a serialized `Err`, and `None` for `info`.
fn success_of(result: &str) -> Option<bool> {
    let may_differ =
        result.starts_with('{') && ["\"fail\"", "\"info\"", "\"Err\""].iter().any(|it| result.contains(it));
    let json = may_differ.then(|| serde_json::from_str::<Value>(result).ok()).flatten().unwrap_or_default();
    (json["type"] != "info").then(|| json["type"] != "fail" && json.get("Err").is_none())
}

#[cfg(test)]
mod tests {
    use super::{kind_of, success_of};

    #[test]
    fn the_operation_kind_is_parsed_from_text_and_json() {
        let forms = [
            "write 7",
            "Write(7)",
            r#""write""#,
            r#"{"write":7}"#,
            r#"["write",7]"#,
            r#"{"a":"x","f":"write"}"#,
            r#"{"key":1,"access":{"write":7}}"#,
        ];
        for text in forms {
            assert_eq!(kind_of(text).to_lowercase(), "write", "{text}");
        }
        assert_eq!(["", "7", "{", "{}"].map(kind_of), ["other"; 4]);
    }

    #[test]
    fn operation_outcome_is_parsed_from_json_result() {
        let results = ["null", r#"{"type":"ok","value":"fail"}"#, r#"{"type": "fail"}"#, r#"{"Err":"busy"}"#];
        assert_eq!(results.map(success_of), [Some(true), Some(true), Some(false), Some(false)]);
        assert_eq!(success_of(r#"{"type":"info"}"#), None);
    }
}
