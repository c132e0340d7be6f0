//! Pairs the invocations and completions in a trace into operations.

use std::collections::VecDeque;
use std::sync::Arc;

use rumormill_core::Instant;
use rumormill_core::facts::ClientCall;
use rumormill_core::trace::{COMPLETED, Event, EventId, Kind};
use rumormill_core::view::{FAILED, INVOKED, RETURNED};
use serde_json::Value;

/// The maximum number of characters of a description or a result.
const TEXT_MAX: usize = 200;

/// An operation that a protocol [began](rumormill_core::Context::begin_operation), or a client's call.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Operation {
    /// The peer that performs the operation.
    pub peer: u64,
    /// The id that identifies the operation at `peer`.
    pub id: u64,
    /// A description of the request.
    pub text: String,
    /// The position of the operation's key on the hash ring, from 0 to 1.
    pub key: Option<f32>,
    /// The id and time of the invocation event.
    pub invoked: (EventId, Instant),
    /// The event from which all of the operation's messages causally descend.
    pub root: EventId,
    /// The id and time of the completion event, if any.
    pub completed: Option<(EventId, Instant)>,
    /// The result, or why it failed.
    pub result: String,
    /// Whether the operation is known to have failed.
    pub has_failed: bool,
}

impl Operation {
    /// Splits a description such as `key 3: write 7` into `key 3` and the rest. With no key, the first part is empty.
    pub(crate) fn split_key(&self) -> (&str, &str) {
        self.text.split_once(": ").filter(|(key, _)| key.starts_with("key ")).unwrap_or(("", &self.text))
    }

    /// Returns the id and time of the completion event or, if there is none, of the invocation.
    pub(crate) fn last_event(&self) -> (EventId, Instant) {
        self.completed.unwrap_or(self.invoked)
    }

    /// Whether the operation may still take effect: it has no reply, or Jepsen's outcome `info`.
    pub(crate) fn is_indeterminate(&self) -> bool {
        self.completed.is_none() || self.result.split(' ').next() == Some("info")
    }
}

/// The most recent operations of a trace.
#[derive(Clone, Debug)]
pub struct Operations {
    /// The operations in invocation order, each with the sequence number of its last change.
    recent: VecDeque<(u64, Arc<Operation>)>,
    limit: usize,
    invoked: u64,
    changes: u64,
}

impl Operations {
    /// Creates a collection that keeps the last `limit` operations.
    #[must_use]
    pub const fn new(limit: usize) -> Self {
        Self { recent: VecDeque::new(), limit, invoked: 0, changes: 0 }
    }

    /// Returns the id of the operation that an event invokes or completes.
    #[must_use]
    pub fn id_of(event: &Event) -> Option<u64> {
        match event.kind {
            Kind::Note => [INVOKED, RETURNED, FAILED, COMPLETED].contains(&&*event.name).then_some(event.value),
            Kind::Fault => ClientCall::in_event(event).map(|(call, _)| call.id),
            _ => None,
        }
    }

    /// Processes the next event. Events that neither invoke nor complete an operation are ignored.
    pub fn add(&mut self, event: &Event) {
        let Some(id) = Self::id_of(event) else { return };
        if let Some((ClientCall { operation: text, .. }, peer)) = ClientCall::in_event(event) {
            let peer = peer.map_or(0, u64::from);
            self.invoke(event, (peer, id), format_json(text), None, event.id);
        } else if event.name == INVOKED {
            let (text, key) = event.text.split_once('\t').unwrap_or((&event.text, ""));
            let key = key.parse().ok().filter(|key| (0.0..=1.0).contains(key));
            self.invoke(event, (event.peer.0, id), text.into(), key, event.cause.unwrap_or(event.id));
        } else {
            self.complete(event, id);
        }
    }

    fn invoke(&mut self, event: &Event, (peer, id): (u64, u64), text: String, key: Option<f32>, root: EventId) {
        let (text, invoked, result) = (shorten(text), (event.id, event.time), String::new());
        let operation = Operation { peer, id, text, key, invoked, root, completed: None, result, has_failed: false };
        (self.invoked, self.changes) = (self.invoked + 1, self.changes + 1);
        self.recent.push_back((self.changes, Arc::new(operation)));
        if self.recent.len() > self.limit {
            self.recent.pop_front();
        }
    }

    fn complete(&mut self, event: &Event, id: u64) {
        // Match a client's call regardless of the peer, because any peer may complete it.
        let is_call = event.name == COMPLETED;
        let is_it =
            |it: &Operation| it.id == id && if is_call { it.invoked.0.peerid() == 0 } else { it.peer == event.peer.0 };
        let found = self.recent.iter_mut().rev().find(|(_, operation)| is_it(operation));
        let Some((change, operation)) = found.filter(|(_, operation)| operation.completed.is_none()) else { return };
        self.changes += 1;
        *change = self.changes;
        let operation = Arc::make_mut(operation);
        operation.completed = Some((event.id, event.time));
        operation.result = shorten(if is_call { format_json(&event.text) } else { event.text.clone() });
        operation.has_failed = event.name == FAILED || is_call && operation.result == "fail";
    }

    /// Returns the number of operations so far, including those that are no longer kept.
    #[must_use]
    pub const fn invoked(&self) -> u64 {
        self.invoked
    }

    /// Returns the number of invocations and completions so far.
    #[must_use]
    pub const fn changes(&self) -> u64 {
        self.changes
    }

    /// Iterates over the retained operations in invocation order, as (index among all operations, sequence number of
    /// the last change, operation).
    pub fn iter(&self) -> impl Iterator<Item = (u64, u64, &Operation)> {
        let first = self.invoked - self.recent.len() as u64;
        (first..).zip(&self.recent).map(|(position, (change, operation))| (position, *change, &**operation))
    }
}

/// Formats the JSON of a call or a reply in a short form, such as `write 7`.
fn format_json(json: &str) -> String {
    let plain = |value: &Value| value.as_str().map_or_else(|| value.to_string(), String::from);
    match serde_json::from_str(json) {
        Ok(Value::Object(fields))
            if fields.len() == 2 && fields.contains_key("key") && fields.contains_key("access") =>
        {
            format!("key {}: {}", fields["key"], format_json(&fields["access"].to_string()))
        }
        Ok(Value::Object(fields)) => match (fields.get("f").or(fields.get("type")), fields.get("value")) {
            (Some(name), None | Some(Value::Null)) => plain(name),
            (Some(name), Some(value)) => format!("{} {value}", plain(name)),
            _ => fields.iter().map(|(name, value)| format!("{name} {value}")).collect::<Vec<_>>().join(", "),
        },
        Ok(Value::Null) => "none".into(),
        Ok(value) => plain(&value),
        Err(_) => json.into(),
    }
}

fn shorten(text: String) -> String {
    text.char_indices().nth(TEXT_MAX).map_or_else(|| text.clone(), |(end, _)| format!("{}…", &text[..end]))
}

#[cfg(test)]
mod tests {
    use rumormill_core::plan::words::REQUEST;

    use rumormill_core::PeerId;

    use super::*;

    fn add(operations: &mut Operations, peer: u32, name: &'static str, value: u64, text: &str) {
        let kind = if peer == 0 { Kind::Fault } else { Kind::Note };
        let event = Event::new(EventId::new(peer, operations.changes()), Instant::ZERO, PeerId(peer.into()), kind);
        operations.add(&Event { name: name.into(), value, text: text.into(), ..event });
    }

    #[test]
    fn completions_are_paired_with_their_invocations() {
        let mut all = Operations::new(3);
        add(&mut all, 1, INVOKED, 1, "evicted");
        add(&mut all, 1, INVOKED, 7, "get a\t0.25");
        add(&mut all, 2, INVOKED, 7, "get b");
        add(&mut all, 0, "request", 0, &format!(r#"peer 3 is{REQUEST}#7 {{"f":"write","value":5}}"#));
        add(&mut all, 0, "request", 0, &format!("peer 3 is{REQUEST}campaign"));
        add(&mut all, 1, FAILED, 7, "timeout");
        add(&mut all, 2, COMPLETED, 7, r#"{"type":"ok","value":null}"#);
        add(&mut all, 2, COMPLETED, 7, "\"again\"");
        add(&mut all, 1, RETURNED, 1, "too late");
        let seen = all.iter().map(|(at, _, it)| (at, it.peer, &*it.text, it.key, &*it.result, it.has_failed));
        let expected = [
            (1, 1, "get a", Some(0.25), "timeout", true),
            (2, 2, "get b", None, "", false),
            (3, 3, "write 5", None, "ok", false),
        ];
        assert_eq!(seen.collect::<Vec<_>>(), expected);
        assert_eq!((all.invoked(), all.changes()), (4, 6));
    }
}
