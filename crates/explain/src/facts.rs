//! Collects from a whole run's trace what its story needs, also where the journal keeps no steps.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use rumormill_check::workload::success_of;
use rumormill_core::explanation::Names;
use rumormill_core::facts::{Author, ClientCall, Symptom};
use rumormill_core::trace::{COMPLETED, Event, GAVE_UP, Kind, LABEL};
use rumormill_core::view::{FAILED, INVOKED, RETURNED};
use rumormill_sim::calls;

use super::commands::Commands;
use super::output::Output;

/// A client's call, or an operation that a peer has begun by itself.
pub(super) struct Operation {
    pub id: u64,
    pub text: String,
    /// The time at which it began.
    pub invoked: u64,
    pub reply: Option<Reply>,
    /// The peer that has begun it, unless it is a client's call. Each peer numbers its own operations.
    pub owner: Option<u32>,
}

pub(super) struct Reply {
    pub time: u64,
    /// The peer at which the operation has ended.
    pub peer: u32,
    pub text: String,
    pub is_success: bool,
}

impl Operation {
    /// Returns the time of the reply, or that of the call if there is no reply.
    pub fn end(&self) -> u64 {
        self.reply.as_ref().map_or(self.invoked, |reply| reply.time)
    }

    /// Returns the times from the call to the [end](Self::end).
    pub fn span(&self) -> RangeInclusive<u64> {
        self.invoked..=self.end()
    }

    pub fn has_succeeded(&self) -> bool {
        self.reply.as_ref().is_some_and(|reply| reply.is_success)
    }

    /// Whether the reply says that the operation has had no effect.
    fn has_failed(&self) -> bool {
        self.reply.as_ref().is_some_and(|reply| success_of(&reply.text) == Some(false))
    }

    fn is_write(&self) -> bool {
        ["write", "put", "cas", "append"].contains(&&*calls::verb_of(&self.text))
    }
}

/// Who has made a call, and when.
#[derive(Clone, Copy)]
pub(super) struct Call {
    pub client: u32,
    pub invoked: u64,
    pub replied: Option<u64>,
}

/// Returns the last word of a call or a reply. That is the value in `write 7`, `{"f":"cas","value":[3,7]}` and
/// `{"Ok":7}`.
fn value_in(text: &str) -> Option<&str> {
    text.rsplit(|letter: char| !letter.is_alphanumeric()).find(|word| !word.is_empty())
}

/// What a story needs from the trace of a run. Operations and calls are keyed by their ids.
#[derive(Default)]
pub(super) struct Facts {
    pub names: Names,
    /// The operations that the violation cites.
    pub operations: BTreeMap<u64, Operation>,
    /// The clients' other calls, if the violation cites any operation.
    pub other_calls: BTreeMap<u64, Operation>,
    /// All calls of clients.
    pub calls: BTreeMap<u64, Call>,
    pub output: Output,
    pub commands: Commands,
    /// The ids that the violation cites.
    cited: BTreeSet<u64>,
}

impl Facts {
    /// Prepares for a run that fails in this way.
    pub fn new(symptom: &Symptom) -> Self {
        Self { cited: symptom.cited(), commands: Commands::new(symptom), ..Self::default() }
    }

    /// Takes in the next event of the trace.
    pub fn add(&mut self, event: &Event) {
        let time = event.time.as_nanos();
        let peer = event.peer.0 as u32;
        let text = event.text.as_str();
        self.commands.add(event);
        match (event.kind, &*event.name) {
            (Kind::Note, LABEL) => self.names.insert(peer, text),
            (Kind::Note, "" | GAVE_UP) => self.output.add(time, peer, Author::of(&event.name, event.value), text),
            (Kind::Note, INVOKED) => self.invoke(event.value, text, time, Some(peer)),
            (Kind::Note, COMPLETED | RETURNED | FAILED) => self.complete(event),
            (Kind::Fault, _) => {
                let Some((call, client)) = ClientCall::in_event(event) else { return };
                if let Some(client) = client {
                    self.calls.insert(call.id, Call { client, invoked: time, replied: None });
                }
                self.invoke(call.id, call.operation, time, None);
            }
            _ => {}
        }
    }

    /// Records the beginning of an operation, if the story may need it.
    fn invoke(&mut self, id: u64, text: &str, invoked: u64, owner: Option<u32>) {
        // A client's call takes precedence over a peer's own operation with the same id.
        let is_new = self.operations.get(&id).is_none_or(|known| known.owner.is_some() && owner.is_none());
        if !is_new {
            return;
        }
        let operations = if self.cited.contains(&id) {
            &mut self.operations
        } else if !self.cited.is_empty() && owner.is_none() {
            &mut self.other_calls
        } else {
            return;
        };
        let text = text.split('\t').next().unwrap_or_default();
        operations.insert(id, Operation { id, text: text.into(), invoked, reply: None, owner });
    }

    /// Records the first reply to an operation, from the note that reports its end.
    fn complete(&mut self, note: &Event) {
        let id = note.value;
        let time = note.time.as_nanos();
        let peer = note.peer.0 as u32;
        let completes_call = &*note.name == COMPLETED;
        if completes_call && let Some(call) = self.calls.get_mut(&id) {
            call.replied.get_or_insert(time);
        }

        let Some(operation) = self.operations.get_mut(&id).or(self.other_calls.get_mut(&id)) else { return };
        let is_its_reply = match operation.owner {
            Some(owner) => owner == peer,
            None => completes_call,
        };
        if is_its_reply && operation.reply.is_none() {
            let is_success = &*note.name != FAILED && success_of(&note.text) == Some(true);
            operation.reply = Some(Reply { time, peer, text: note.text.clone(), is_success });
        }
    }

    /// Returns the peers that have made calls.
    pub fn clients(&self) -> BTreeSet<u32> {
        self.calls.values().map(|call| call.client).collect()
    }

    /// Returns the client that has made the call with this operation's id.
    pub fn client_of(&self, operation: &Operation) -> Option<u32> {
        self.calls.get(&operation.id).map(|call| call.client)
    }

    /// Returns the latest write of the value that a read has returned, unless it is cited. Two reads can contradict
    /// each other, but only their writes show which one is stale.
    pub fn source_of(&self, read: &Operation) -> Option<&Operation> {
        let reply = read.reply.as_ref()?;
        if !reply.is_success || !calls::is_read(&read.text) {
            return None;
        }
        let value = value_in(&reply.text);
        let possible = self.operations.values().chain(self.other_calls.values()).filter(|write| {
            write.is_write() && value_in(&write.text) == value && write.invoked <= reply.time && !write.has_failed()
        });
        let latest = possible.max_by_key(|write| write.invoked)?;
        if self.cited.contains(&latest.id) { None } else { Some(latest) }
    }
}

#[test]
fn the_source_of_a_read_is_the_latest_write_of_its_value_that_may_have_happened() {
    fn source_of_fifth_call(cited: [u64; 2]) -> Option<u64> {
        let cited = rumormill_core::facts::Citations(cited.into());
        let mut facts = Facts::new(&Symptom::Anomaly { kind: String::new(), cited });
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
    }
    assert_eq!(source_of_fifth_call([4, 5]), Some(2));
    assert_eq!(source_of_fifth_call([2, 5]), None);
}
