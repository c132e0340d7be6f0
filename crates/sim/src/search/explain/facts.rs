//! Collects from a whole run's trace what its story needs, also where the journal keeps no steps.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use rumormill_check::workload::success_of;
use rumormill_core::explanation::{Names, named_operations};
use rumormill_core::plan::words::REQUEST;
use rumormill_core::trace::{COMPLETED, Event, GAVE_UP, Kind, LABEL};
use rumormill_core::view::{FAILED, INVOKED, RETURNED};

use super::commands::Commands;
use super::output::Output;
use crate::calls;

/// An operation that the violation cites.
pub(super) struct Operation {
    pub id: u64,
    pub text: String,
    pub invoked: u64,
    pub reply: Option<Reply>,
    /// The peer that has begun it, unless it is a client's call. Each peer numbers its own operations.
    owner: Option<u32>,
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

#[derive(Default)]
pub(super) struct Facts {
    pub names: Names,
    pub operations: BTreeMap<u64, Operation>,
    pub output: Output,
    pub commands: Commands,
    cited: BTreeSet<u64>,
}

impl Facts {
    /// Prepares for a run with this violation. Only its first line cites operations: in a stack, `#1` is a frame.
    pub fn new(violation: &str) -> Self {
        let first_line = violation.lines().next().unwrap_or_default();
        Self { cited: named_operations(first_line), commands: Commands::new(first_line), ..Self::default() }
    }

    pub fn add(&mut self, event: &Event) {
        let (time, peer, text) = (event.time.as_nanos(), event.peer.0 as u32, event.text.as_str());
        self.commands.add(event);
        match (event.kind, &*event.name) {
            (Kind::Note, LABEL) => self.names.insert(peer, text),
            (Kind::Note, "" | GAVE_UP) => self.output.add(time, peer, text),
            (Kind::Note, INVOKED) => self.invoke(event.value, text, time, Some(peer)),
            (Kind::Note, name @ (COMPLETED | RETURNED | FAILED)) => {
                if let Some(operation) = self.operations.get_mut(&event.value)
                    && operation.owner.map_or(name == COMPLETED, |owner| owner == peer)
                {
                    let is_success = name != FAILED && success_of(text) == Some(true);
                    operation.reply.get_or_insert_with(|| Reply { time, peer, text: text.into(), is_success });
                }
            }
            (Kind::Fault, _) => {
                if let Some((id, call)) = text.split_once(REQUEST).and_then(|(_, call)| calls::split(call)) {
                    self.invoke(id, call, time, None);
                }
            }
            _ => {}
        }
    }

    fn invoke(&mut self, id: u64, text: &str, invoked: u64, owner: Option<u32>) {
        // A client's call takes precedence over a peer's own operation with the same id.
        let is_new = self.operations.get(&id).is_none_or(|known| known.owner.is_some() && owner.is_none());
        if is_new && self.cited.contains(&id) {
            let text = text.split('\t').next().unwrap_or_default().into();
            self.operations.insert(id, Operation { id, text, invoked, reply: None, owner });
        }
    }
}
