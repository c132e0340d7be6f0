//! Selects the relevant messages of external programs by timestamp, because their traces do not record message causes.

use std::collections::BTreeSet;

use rumormill_core::Instant;
use rumormill_core::trace::{Event, EventId, Kind};

use super::{Evidence, Recent};
use crate::{Operation, Run};

impl Evidence {
    /// Adds the requests and replies of the witness operations, and the serving nodes' last messages up to `end`,
    /// excluding traffic with other clients. Without a witness, adds the last messages of the node that failed.
    pub(super) fn follow_clients(&mut self, run: &Run, end: Instant) {
        let last = self.operations.iter().map(|it| it.last_event().1).fold(end, Instant::max);
        let start = self.operations.first().map_or(Instant::ZERO, |first| first.invoked.1);
        let mut nodes: BTreeSet<u64> = self.focus.iter().map(|focus| focus.peer.0).collect();
        let (mut invocation, mut recent, mut ends) = (None::<EventId>, Recent::default(), Vec::<Event>::new());
        for event in run.events().flatten().take_while(|event| event.time <= last) {
            let pair = [event.peer.0, event.other.unwrap_or_default().0];
            match event.kind {
                Kind::Note if event.name == rumormill_core::view::INVOKED => invocation = Some(event.id),
                Kind::Sent => {
                    if event.cause.is_some() && event.cause == invocation && !self.operations.is_empty() {
                        self.servers.insert(pair[0], pair[1]);
                    }
                    let is_open = |it: &Operation| {
                        it.invoked.1 <= event.time && it.completed.is_none_or(|(_, time)| event.time <= time)
                    };
                    if let Some(owner) = self.operations.iter().position(|it| pair.contains(&it.peer) && is_open(it)) {
                        nodes.extend(pair);
                        self.add_message(&event, Some(owner));
                    } else if event.time >= start
                        && pair.iter().any(|peer| nodes.contains(peer))
                        && !pair.iter().any(|peer| self.servers.contains_key(peer))
                    {
                        recent.push(event);
                        ends.retain(|end| recent.has_cause_of(end));
                    }
                }
                Kind::Delivered | Kind::Dropped if recent.has_cause_of(&event) => ends.push(event),
                _ => self.add_message(&event, None),
            }
        }
        self.add_messages(recent.last.iter().chain(&ends));
    }
}

impl Recent {
    fn has_cause_of(&self, event: &Event) -> bool {
        self.last.iter().any(|sent| Some(sent.id) == event.cause)
    }
}
