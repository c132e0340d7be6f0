//! Collects from a whole run's trace what its story needs, also where the journal keeps no steps.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use rumormill_check::workload::success_of;
use rumormill_core::explanation::Names;
use rumormill_core::facts::{Author, ClientCall, Symptom};
use rumormill_core::trace::{COMPLETED, Event, GAVE_UP, Kind, LABEL};
use rumormill_core::view::{FAILED, INVOKED, RETURNED};

use super::commands::Commands;
use super::output::Output;
use crate::calls;

/// An operation that the violation cites, or a write that one of those may have read.
pub(super) struct Operation {
    pub id: u64,
    pub text: String,
    pub invoked: u64,
    pub reply: Option<Reply>,
    /// The peer that has begun it, unless it is a client's call. Each peer numbers its own operations.
    pub owner: Option<u32>,
}

pub(super) struct Reply {
    pub time: u64,
    pub peer: u32,
    pub text: String,
    pub is_success: bool,
}

impl Operation {
    /// Returns the times from the call to the reply, or only that of the call if there is no reply.
    pub fn span(&self) -> RangeInclusive<u64> {
        self.invoked..=self.reply.as_ref().map_or(self.invoked, |reply| reply.time)
    }
}

/// Returns the last word of a call or a reply. That is the value in `write 7`, `{"f":"cas","value":[3,7]}` and `{"Ok":7}`.
fn value_in(text: &str) -> Option<&str> {
    text.rsplit(|letter: char| !letter.is_alphanumeric()).find(|word| !word.is_empty())
}

fn is_write(operation: &str) -> bool {
    ["write", "put", "cas", "append"].contains(&&*calls::verb_of(operation))
}

#[derive(Default)]
pub(super) struct Facts {
    pub names: Names,
    pub operations: BTreeMap<u64, Operation>,
    pub output: Output,
    pub commands: Commands,
    /// Each call of a client, by its id: the client, the time of the call, and that of its reply.
    pub calls: BTreeMap<u64, (u32, u64, Option<u64>)>,
    cited: BTreeSet<u64>,
    /// The clients' calls that are not cited.
    pub other_calls: BTreeMap<u64, Operation>,
}

impl Facts {
    /// Prepares for a run that fails in this way.
    pub fn new(symptom: &Symptom) -> Self {
        Self { cited: symptom.cited(), commands: Commands::new(symptom), ..Self::default() }
    }

    pub fn add(&mut self, event: &Event) {
        let time = event.time.as_nanos();
        let peer = event.peer.0 as u32;
        let text = event.text.as_str();
        self.commands.add(event);
        match (event.kind, &*event.name) {
            (Kind::Note, LABEL) => self.names.insert(peer, text),
            (Kind::Note, "" | GAVE_UP) => self.output.add(time, peer, Author::of(&event.name, event.value), text),
            (Kind::Note, INVOKED) => self.invoke(event.value, text, time, Some(peer)),
            (Kind::Note, name @ (COMPLETED | RETURNED | FAILED)) => {
                if let Some((.., replied)) = self.calls.get_mut(&event.value).filter(|_| name == COMPLETED) {
                    replied.get_or_insert(time);
                }
                if let Some(operation) =
                    self.operations.get_mut(&event.value).or(self.other_calls.get_mut(&event.value))
                    && operation.owner.map_or(name == COMPLETED, |owner| owner == peer)
                {
                    let is_success = name != FAILED && success_of(text) == Some(true);
                    operation.reply.get_or_insert_with(|| Reply { time, peer, text: text.into(), is_success });
                }
            }
            (Kind::Fault, _) => {
                if let Some((call, client)) = ClientCall::in_event(event) {
                    self.calls.extend(client.map(|client| (call.id, (client, time, None))));
                    self.invoke(call.id, call.operation, time, None);
                }
            }
            _ => {}
        }
    }

    fn invoke(&mut self, id: u64, text: &str, invoked: u64, owner: Option<u32>) {
        // A client's call takes precedence over a peer's own operation with the same id.
        let is_new = self.operations.get(&id).is_none_or(|known| known.owner.is_some() && owner.is_none());
        let text = text.split('\t').next().unwrap_or_default();
        let operation = || Operation { id, text: text.into(), invoked, reply: None, owner };
        if is_new && self.cited.contains(&id) {
            self.operations.insert(id, operation());
        } else if is_new && !self.cited.is_empty() && owner.is_none() {
            self.other_calls.insert(id, operation());
        }
    }

    /// Returns the latest write of the value that a read has returned, unless it is cited. Two reads can contradict
    /// each other, but only their writes show which one is stale.
    pub fn source_of(&self, read: &Operation) -> Option<&Operation> {
        let reply = read.reply.as_ref().filter(|reply| reply.is_success && calls::is_read(&read.text))?;
        let has_failed =
            |write: &Operation| write.reply.as_ref().is_some_and(|reply| success_of(&reply.text) == Some(false));
        let writes = self.operations.values().chain(self.other_calls.values()).filter(|it| is_write(&it.text));
        let of_value = writes.filter(|write| value_in(&write.text) == value_in(&reply.text));
        let possible = of_value.filter(|write| write.invoked <= reply.time && !has_failed(write));
        possible.max_by_key(|write| write.invoked).filter(|write| !self.cited.contains(&write.id))
    }
}

#[test]
fn the_source_of_a_read_is_the_latest_write_of_its_value_that_may_have_happened() {
    let source = |violation| {
        let mut facts = Facts::new(&Symptom::parse(violation));
        let history = [
            ("write 7", "null"),
            (r#"{"f":"cas","value":[3,7]}"#, r#"{"type":"info"}"#),
            ("write 7", r#"{"type":"fail"}"#),
            ("write 17", "null"),
            ("read", r#"{"type":"ok","value":7}"#),
            ("write 7", "null"),
        ];
        for (id, (call, reply)) in (1..).zip(history) {
            facts.invoke(id, call, id, None);
            let time = rumormill_core::Instant::from_nanos(id);
            let mut event = Event::new(Default::default(), time, rumormill_core::PeerId(1), Kind::Note);
            event.name = COMPLETED.into();
            event.value = id;
            event.text = reply.into();
            facts.add(&event);
        }
        facts.source_of(&facts.operations[&5]).map(|write| write.id)
    };
    assert_eq!([source("#4, #5"), source("#2, #5")], [Some(2), None]);
}
