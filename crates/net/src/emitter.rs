//! The trace emitter, which buffers a process's trace events and progress for its supervisor. It never blocks: events
//! that do not fit are dropped and counted.

use std::borrow::Cow;
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::fmt::{self, Write as _};
use std::rc::Rc;
use std::sync::Arc;

use rumormill_core::trace::{Event, EventId, Kind};
use rumormill_core::{Instant, PeerId};

use crate::control::{Counts, PeerStatus};
use crate::members::Members;

/// Maximum number of unsent events in one process. Further ones are dropped and counted.
pub(crate) const MAX_WAITING_EVENTS: usize = 65_536;

/// Maximum size of an event's text, in bytes. Recordings have the same limit.
const MAX_TEXT_BYTES: usize = 8 << 10;

/// The target size of a batch of events, in bytes. It is well below the size limit of a control message.
const BATCH_BYTES: usize = 2 << 20;

/// Width of the per-incarnation counter in an event's sequence number. The upper ten bits hold the incarnation.
const INCARNATION_BITS: u32 = 30;

/// Maximum size of the `Debug` form of a message or an indication in the trace, in bytes.
const MAX_TEXT: usize = 160;

/// Returns the id for an event that the supervisor records on behalf of a peer's incarnation, such as its crash. This
/// is the last id in that incarnation's range, so the peer itself never uses it.
pub(crate) fn closing_event(peerid: u32, incarnation: u32) -> EventId {
    EventId::new(peerid, (u64::from(incarnation + 1) << INCARNATION_BITS) - 1)
}

/// The unsent events and statuses of all peers of a process.
#[derive(Debug, Default)]
pub(crate) struct Outbox {
    recording: bool,
    /// The protocol's name, which is the default value of each event's `community` field.
    community: &'static str,
    events: Vec<Event>,
    dropped: u64,
    statuses: BTreeMap<u32, Rc<RefCell<PeerStatus>>>,
    changed: Rc<Cell<bool>>,
}

impl Outbox {
    pub fn new(recording: bool, protocol: &str) -> Self {
        // Leaked once per process, so that events can borrow the name instead of copying it.
        Self { recording, community: Box::leak(protocol.into()), ..Self::default() }
    }

    /// Takes up to `max_events` events that fit in one control message, plus the drop count since the last call.
    pub fn take_events(&mut self, max_events: usize) -> Option<(Vec<Event>, u64)> {
        if self.events.is_empty() && self.dropped == 0 {
            return None;
        }
        let mut bytes = 0;
        let fits = self.events.iter().take(max_events).take_while(|event| {
            let is_room = bytes < BATCH_BYTES;
            bytes += encoded_size(event);
            is_room
        });
        let rest = self.events.split_off(fits.count());
        let events = std::mem::replace(&mut self.events, rest);
        Some((events, std::mem::take(&mut self.dropped)))
    }

    /// Returns the status of all peers, if any has changed since the last call.
    pub fn take_statuses(&mut self) -> Option<Vec<PeerStatus>> {
        self.changed.take().then(|| self.statuses.values().map(|status| status.borrow().clone()).collect())
    }
}

/// Emits the events and status of one incarnation of a peer.
#[derive(Clone, Debug)]
pub(crate) struct TraceEmitter {
    outbox: Rc<RefCell<Outbox>>,
    recording: bool,
    status: Rc<RefCell<PeerStatus>>,
    changed: Rc<Cell<bool>>,
    members: Arc<Members>,
    next: Rc<Cell<u64>>,
    peerid: u32,
}

impl TraceEmitter {
    pub fn new(outbox: Rc<RefCell<Outbox>>, members: Arc<Members>, peerid: u32, incarnation: u32) -> Self {
        let status = Rc::new(RefCell::new(PeerStatus { peerid, incarnation, ..PeerStatus::default() }));
        let (recording, changed) = {
            let mut outbox = outbox.borrow_mut();
            outbox.statuses.insert(peerid, Rc::clone(&status));
            outbox.changed.set(true);
            (outbox.recording, Rc::clone(&outbox.changed))
        };
        let first = u64::from(incarnation) << INCARNATION_BITS;
        Self { outbox, recording, status, changed, members, next: Rc::new(Cell::new(first)), peerid }
    }

    /// Converts a peer's ID to the peer number used in the trace.
    pub fn number(&self, peer: PeerId) -> Option<PeerId> {
        self.members.number(peer).map(|number| PeerId(number.into()))
    }

    pub fn recording(&self) -> bool {
        self.recording
    }

    /// Emits an event if the run is recorded. `fill` sets the kind-specific fields.
    pub fn event(&self, time: Instant, kind: Kind, fill: impl FnOnce(&mut Event)) -> Option<EventId> {
        if !self.recording {
            return None;
        }
        let mut fill = Some(fill);
        self.write(time, kind, &mut |event| {
            if let Some(fill) = fill.take() {
                fill(event);
            }
        })
    }

    /// The non-generic part of [`TraceEmitter::event`], split off so that it is not instantiated at every call site.
    fn write(&self, time: Instant, kind: Kind, fill: &mut dyn FnMut(&mut Event)) -> Option<EventId> {
        let mut outbox = self.outbox.borrow_mut();
        let id = EventId::new(self.peerid, self.next.replace(self.next.get() + 1));
        if outbox.events.len() >= MAX_WAITING_EVENTS {
            outbox.dropped += 1;
            return Some(id);
        }
        let mut event = Event::new(id, time, PeerId(self.peerid.into()), kind);
        event.community = Cow::Borrowed(outbox.community);
        fill(&mut event);
        event.text.truncate(event.text.floor_char_boundary(MAX_TEXT_BYTES));
        outbox.events.push(event);
        Some(id)
    }

    pub fn count(&self, count: impl FnOnce(&mut Counts)) {
        self.status(|status| count(&mut status.counts));
    }

    pub fn counts(&self) -> Counts {
        self.status.borrow().counts
    }

    /// Marks the peer as done. Returns `false` if it already was.
    pub fn done(&self) -> bool {
        let mut is_change = false;
        self.status(|status| is_change = !std::mem::replace(&mut status.done, true));
        is_change
    }

    /// Records progress towards a target. Returns whether the progress changed.
    pub fn target(&self, name: &str, current: u64, goal: u64) -> bool {
        let mut is_change = true;
        self.status(|status| match status.targets.iter_mut().find(|target| target.0 == name) {
            Some(target) => {
                is_change = (target.1, target.2) != (current, goal);
                (target.1, target.2) = (current, goal);
            }
            None => status.targets.push((name.to_string(), current, goal)),
        });
        is_change
    }

    fn status(&self, change: impl FnOnce(&mut PeerStatus)) {
        self.changed.set(true);
        change(&mut self.status.borrow_mut());
    }
}

/// Estimates the encoded size of an event, in bytes.
fn encoded_size(event: &Event) -> usize {
    64 + event.community.len() + event.name.len() + event.text.len() + event.body.len()
}

/// Returns the `Debug` form of a value, truncated to [`MAX_TEXT`] bytes without formatting the rest.
pub(crate) fn brief(value: &impl fmt::Debug) -> String {
    struct Short(String);
    impl fmt::Write for Short {
        fn write_str(&mut self, text: &str) -> fmt::Result {
            let room = MAX_TEXT.saturating_sub(self.0.len());
            if text.len() <= room {
                self.0.push_str(text);
                return Ok(());
            }
            self.0.push_str(&text[..text.floor_char_boundary(room)]);
            self.0.push('…');
            Err(fmt::Error)
        }
    }
    let mut short = Short(String::new());
    let _ = write!(short, "{value:?}");
    short.0
}

/// Returns the name at the start of a `Debug` form, such as `Sync` for `Sync { epoch: 3 }`.
pub(crate) fn name_of(brief: &str) -> Cow<'static, str> {
    let end = brief.find(|letter: char| !letter.is_alphanumeric() && letter != '_').unwrap_or(brief.len());
    Cow::Owned(brief[..end].to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn emitter(outbox: &Rc<RefCell<Outbox>>, peerid: u32, incarnation: u32) -> TraceEmitter {
        TraceEmitter::new(Rc::clone(outbox), Arc::new(Members::new(Vec::new())), peerid, incarnation)
    }

    #[test]
    fn new_trace_events_are_dropped_and_counted_when_the_outbox_is_full() {
        let outbox = Rc::new(RefCell::new(Outbox::new(true, "flood")));
        let emitter = emitter(&outbox, 3, 0);
        for _ in 0..MAX_WAITING_EVENTS + 5 {
            emitter.event(Instant::ZERO, Kind::Note, |_| {});
        }
        let (events, dropped) = outbox.borrow_mut().take_events(1_000).unwrap();
        assert_eq!((events.len(), dropped), (1_000, 5));
        assert_eq!(events[999].id, EventId::new(3, 999));
        // Batches also have a byte limit, so draining the outbox takes several calls.
        let mut rest = 0;
        while let Some((events, dropped)) = outbox.borrow_mut().take_events(usize::MAX) {
            rest += events.len();
            assert_eq!(dropped, 0);
        }
        assert_eq!(rest, MAX_WAITING_EVENTS - 1_000);
    }

    #[test]
    fn each_event_batch_fits_in_a_control_message() {
        let outbox = Rc::new(RefCell::new(Outbox::new(true, "flood")));
        let emitter = emitter(&outbox, 3, 0);
        for _ in 0..1_000 {
            emitter.event(Instant::ZERO, Kind::Note, |event| event.text = "é".repeat(10_000));
        }
        let mut taken = 0;
        while let Some((events, dropped)) = outbox.borrow_mut().take_events(usize::MAX) {
            let document = postcard::to_vec(&crate::control::Up::Trace { events: events.clone(), dropped }).unwrap();
            assert!(document.len() <= crate::control::MAX_DOCUMENT_BYTES);
            taken += events.len();
        }
        assert_eq!(taken, 1_000);
    }

    #[test]
    fn incarnations_of_a_peer_never_share_an_event_id() {
        let outbox = Rc::new(RefCell::new(Outbox::new(true, "flood")));
        let first = emitter(&outbox, 3, 0).event(Instant::ZERO, Kind::Started, |_| {}).unwrap();
        let second = emitter(&outbox, 3, 1).event(Instant::ZERO, Kind::Restarted, |_| {}).unwrap();
        assert!(first < closing_event(3, 0) && closing_event(3, 0) < second);
    }

    #[test]
    fn unchanged_status_is_not_reported_again() {
        let outbox = Rc::new(RefCell::new(Outbox::new(false, "flood")));
        let emitter = emitter(&outbox, 1, 0);
        assert!(
            emitter.target("messages", 1, 2) && !emitter.target("messages", 1, 2) && emitter.target("messages", 2, 2)
        );
        assert!(emitter.done() && !emitter.done());
        let statuses = outbox.borrow_mut().take_statuses().unwrap();
        assert!(statuses[0].done && statuses[0].targets == [("messages".to_string(), 2, 2)]);
        assert!(outbox.borrow_mut().take_statuses().is_none());
    }

    #[test]
    fn long_texts_are_truncated_at_a_character_boundary() {
        let text = brief(&"ü".repeat(500));
        assert!(text.ends_with('…') && text.len() <= MAX_TEXT + '…'.len_utf8());
        assert_eq!(brief(&Some(3)), "Some(3)");
        assert_eq!(name_of("Misbehaved { peer: #1 }"), "Misbehaved");
    }
}
