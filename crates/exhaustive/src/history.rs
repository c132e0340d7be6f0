//! The clients' history as a part of the global state.

use std::collections::BTreeSet;

use rumormill_core::facts::ClientCall;
use rumormill_core::plan::Fault;
use rumormill_core::trace::{COMPLETED, Event, EventId, Kind};
use rumormill_core::view::INVOKED;
use rumormill_core::{Instant, PeerId};
use rumormill_sim::steering::one;
use serde::Serialize;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub(crate) enum Phase {
    /// A client has called a peer.
    Requested,
    /// A peer has begun an operation as a client.
    Published,
    Completed,
}

/// An invocation or a completion.
#[derive(Clone, Serialize)]
pub(crate) struct Entry {
    pub phase: Phase,
    pub id: u64,
    pub peer: u32,
    pub text: String,
}

/// Returns the id of a call such as `#7 "read"`.
pub(crate) fn id_of(request: &str) -> Option<u64> {
    ClientCall::parse(request).map(|call| call.id)
}

/// Returns bytes that are equal for two histories with the same operations, if the same ones have completed before each
/// invocation, and before each completion at its peer.
pub(crate) fn key(history: &[Entry]) -> Vec<u8> {
    let mut entries = Vec::from_iter(history.iter().enumerate().map(|(index, entry)| {
        let peer = if entry.phase == Phase::Completed { Some(entry.peer) } else { None };
        let earlier = history[..index]
            .iter()
            .filter(|earlier| earlier.phase == Phase::Completed && peer.is_none_or(|peer| earlier.peer == peer));
        (entry.phase, entry.id, peer, &entry.text, BTreeSet::from_iter(earlier.map(|earlier| earlier.id)))
    }));
    entries.sort();
    postcard::serialize_with_flavor(&entries, vec![b'h']).unwrap_or_default()
}

/// Returns the trace events of a history, a millisecond apart.
pub(crate) fn events(history: &[Entry]) -> impl Iterator<Item = Event> {
    (1..).zip(history).map(|(number, Entry { phase, id, peer, text })| {
        let time = Instant::from_nanos(number * 1_000_000);
        let note = Event::new(EventId::new(*peer, number), time, PeerId((*peer).into()), Kind::Note);
        match phase {
            Phase::Requested => {
                let fault = Fault::Request { peers: one(*peer), text: text.clone() };
                Event { kind: Kind::Fault, peer: PeerId(0), name: fault.name().into(), text: fault.to_string(), ..note }
            }
            Phase::Published => Event { name: INVOKED.into(), value: *id, text: text.clone(), ..note },
            Phase::Completed => Event { name: COMPLETED.into(), value: *id, text: text.clone(), ..note },
        }
    })
}
