//! Builds the trace for external programs that run in real time rather than in the simulator.

use std::borrow::Cow;

use rumormill_core::plan::Fault;
use rumormill_core::trace::{Event, EventId, Kind, LABEL, Sink};
use rumormill_core::{Instant, PeerId};

/// Assigns IDs and timestamps to events, and forwards them to a sink.
pub(crate) struct Emitter<'a> {
    sink: &'a mut dyn Sink,
    community: Cow<'static, str>,
    began: std::time::Instant,
    /// The time at the last [`Emitter::tick`].
    pub(crate) now: Instant,
    /// The number of events emitted so far for each peer.
    counts: Vec<u64>,
}

impl<'a> Emitter<'a> {
    pub(crate) fn new(sink: &'a mut dyn Sink, community: Cow<'static, str>) -> Self {
        Self { sink, community, began: std::time::Instant::now(), now: Instant::ZERO, counts: Vec::new() }
    }

    /// Updates `now` from the wall clock, and returns it.
    pub(crate) fn tick(&mut self) -> Instant {
        self.now = Instant::ZERO + self.began.elapsed();
        self.now
    }

    pub(crate) fn emit(&mut self, peer: u32, kind: Kind, fill: impl FnOnce(&mut Event)) -> EventId {
        self.counts.resize(self.counts.len().max(peer as usize + 1), 0);
        self.counts[peer as usize] += 1;
        // Events are sorted by time and id. Give each a distinct timestamp, so that a delivery sorts after its send.
        self.now = Instant::from_nanos(self.now.as_nanos() + 1);
        let id = EventId::new(peer, self.counts[peer as usize]);
        let mut event = Event::new(id, self.now, PeerId(peer.into()), kind);
        event.community.clone_from(&self.community);
        fill(&mut event);
        self.sink.event(&event);
        id
    }

    pub(crate) fn note(&mut self, peer: u32, kind: Kind, text: impl Into<String>) {
        self.emit(peer, kind, |event| event.text = text.into());
    }

    pub(crate) fn label(&mut self, peer: u32, label: impl Into<String>) {
        self.emit(peer, Kind::Note, |event| (event.name, event.text) = (LABEL.into(), label.into()));
    }

    pub(crate) fn fault(&mut self, fault: &Fault, peers: u32) {
        self.emit(0, Kind::Fault, |event| (event.name, event.text) = (fault.name().into(), fault.describe(peers)));
    }
}
