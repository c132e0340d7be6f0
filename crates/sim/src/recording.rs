//! Trace recording. The recorder is a type parameter of the engine, so an unrecorded run executes no recording code.

use std::borrow::Cow;
use std::fmt::{self, Debug, Write};

use rumormill_core::trace::{Event, EventId, Kind};
use rumormill_core::{Instant, PeerId};

use crate::limits::TRACE_TEXT;

/// The event buffer is reused across windows unless its capacity exceeds this.
const REUSED_MAX: usize = 1 << 16;

/// A set of [kinds](Kind) of trace events.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Kinds(u32);

impl Kinds {
    /// The empty set.
    pub const NONE: Self = Self(0);
    const ALL: Self = Self(u32::MAX);

    pub(crate) fn matching(is_included: impl Fn(Kind) -> bool) -> Self {
        Self(Kind::ALL.into_iter().filter(|&kind| is_included(kind)).fold(0, |bits, kind| bits | 1 << kind as u32))
    }

    #[inline]
    pub(crate) fn has(self, kind: Kind) -> bool {
        self.0 >> kind as u32 & 1 == 1
    }
}

/// A shard's trace recorder.
pub trait Recording: Clone + Send + 'static {
    /// Whether the recorder can record at all. If not, the engine is compiled without tracing.
    const ON: bool;

    /// A queued event's reference to the trace event that caused it.
    type Cause: Copy + Default + Send + 'static;

    /// Creates a recorder for `peers` peers starting at `first`. `community` is the default for their events.
    fn new(first: u32, peers: u32, community: &'static str) -> Self;

    /// Records an event at a peer, or a run-wide event for peer 0. `fill` sets its remaining fields.
    fn write(
        &mut self,
        time: u64,
        peer: u32,
        kind: Kind,
        cause: Self::Cause,
        fill: impl FnOnce(&mut Event),
    ) -> Self::Cause;

    /// Returns the id of the causing event, if there is one.
    fn id(cause: Self::Cause) -> Option<EventId>;

    /// Returns the latest event that has been recorded and not taken.
    fn last_mut(&mut self) -> Option<&mut Event> {
        None
    }

    /// Takes the events recorded since the last call.
    fn take(&mut self) -> Vec<Event>;

    /// Reserves capacity for this many events, to avoid repeated reallocation.
    fn reserve(&mut self, events: usize) {
        let _ = events;
    }

    /// Accepts an emptied event buffer, so that its allocation can be reused.
    fn reuse(&mut self, empty: Vec<Event>) {
        let _ = empty;
    }

    /// From now on, records only events of these kinds and the target event of a seek. Others are only counted.
    fn build_only(&mut self, kinds: Kinds) {
        let _ = kinds;
    }

    /// The event kinds that may be recorded rather than only counted.
    fn kinds(&self) -> Kinds {
        Kinds::NONE
    }

    /// Enables seeking, and sets the event to stop at. Takes effect only in count-only mode.
    fn seek(&mut self, event: Option<EventId>) {
        let _ = event;
    }

    /// Returns the target event of the current seek, once it has occurred.
    fn found(&self) -> Option<&Event> {
        None
    }

    /// Returns a peer's event count. Peer 0 stands for run-wide events.
    fn count(&self, peer: u32) -> u64 {
        let _ = peer;
        0
    }
}

/// A recorder that records nothing.
#[derive(Clone)]
pub(crate) struct Silent;

impl Recording for Silent {
    const ON: bool = false;
    type Cause = ();

    fn new(_: u32, _: u32, _: &'static str) -> Self {
        Self
    }

    #[inline]
    fn write(&mut self, _: u64, _: u32, _: Kind, (): (), _: impl FnOnce(&mut Event)) {}

    fn id((): ()) -> Option<EventId> {
        None
    }

    fn take(&mut self) -> Vec<Event> {
        Vec::new()
    }
}

/// A recorder that counts all events and builds those of the selected kinds. There is no separate count-only recorder,
/// because instantiating the engine once more for each protocol would take minutes to compile.
#[derive(Clone)]
pub struct Tracing {
    counts: Counts,
    community: &'static str,
    kinds: Kinds,
    /// Whether seeking is enabled. If so, effects keep their trace text, because a later seek may target an effect that
    /// is still waiting for a disk write.
    is_seekable: bool,
    sought: Option<EventId>,
    events: Vec<Event>,
}

/// Trace event counters, per peer and for the run as a whole.
#[derive(Clone)]
struct Counts {
    first: u32,
    peers: Vec<u64>,
    /// The number of events that belong to the whole run.
    run: u64,
}

impl Counts {
    fn new(first: u32, peers: u32) -> Self {
        Self { first, peers: vec![0; peers as usize], run: 0 }
    }

    fn of(&self, peer: u32) -> u64 {
        self.index(peer).and_then(|index| self.peers.get(index)).copied().unwrap_or(self.run)
    }

    /// Allocates a peer's next event id. Peer 0 stands for run-wide events.
    fn next(&mut self, peer: u32) -> EventId {
        let count = match self.index(peer) {
            Some(index) => &mut self.peers[index],
            None => &mut self.run,
        };
        *count += 1;
        EventId::new(peer, *count)
    }

    fn index(&self, peer: u32) -> Option<usize> {
        peer.checked_sub(self.first).filter(|_| peer > 0).map(|index| index as usize)
    }

    /// Returns whether this shard emits the event. Every shard counts run-wide events, but only the first emits them.
    fn emits(&self, peer: u32) -> bool {
        peer > 0 || self.first == 1
    }
}

/// Creates an event with only its common fields set.
fn blank(id: EventId, time: u64, peer: u32, kind: Kind, cause: Caused, community: &'static str) -> Event {
    let mut event = Event::new(id, Instant::from_nanos(time), PeerId(u64::from(peer)), kind);
    event.community = Cow::Borrowed(community);
    event.cause = cause.id();
    event
}

/// The sentinel for an event without a cause. It is not a valid id, because sequence numbers start at 1.
pub(crate) const NO_CAUSE: EventId = EventId(0);

impl Recording for Tracing {
    const ON: bool = true;
    type Cause = Caused;

    fn new(first: u32, peers: u32, community: &'static str) -> Self {
        Self {
            counts: Counts::new(first, peers),
            community,
            kinds: Kinds::ALL,
            is_seekable: false,
            sought: None,
            events: Vec::new(),
        }
    }

    #[inline]
    fn write(&mut self, time: u64, peer: u32, kind: Kind, cause: Caused, fill: impl FnOnce(&mut Event)) -> Caused {
        let id = self.counts.next(peer);
        if self.kinds.has(kind) && self.counts.emits(peer) || self.sought == Some(id) {
            let mut event = blank(id, time, peer, kind, cause, self.community);
            fill(&mut event);
            self.events.push(event);
        }
        Caused(id)
    }

    fn id(cause: Caused) -> Option<EventId> {
        cause.id()
    }

    fn last_mut(&mut self) -> Option<&mut Event> {
        self.events.last_mut()
    }

    fn take(&mut self) -> Vec<Event> {
        std::mem::take(&mut self.events)
    }

    fn reserve(&mut self, events: usize) {
        if self.kinds == Kinds::ALL {
            self.events.reserve(events);
        }
    }

    fn reuse(&mut self, empty: Vec<Event>) {
        if self.events.is_empty() && empty.capacity() <= REUSED_MAX {
            self.events = empty;
        }
    }

    fn build_only(&mut self, kinds: Kinds) {
        self.kinds = kinds;
        self.events.clear();
    }

    fn kinds(&self) -> Kinds {
        if self.is_seekable { Kinds::ALL } else { self.kinds }
    }

    fn seek(&mut self, event: Option<EventId>) {
        if self.kinds == Kinds::NONE {
            (self.is_seekable, self.sought) = (true, event);
            self.events.clear();
        }
    }

    fn found(&self) -> Option<&Event> {
        self.sought.and(self.events.first())
    }

    fn count(&self, peer: u32) -> u64 {
        self.counts.of(peer)
    }
}

/// An optional event id without the size overhead of `Option`.
#[derive(Clone, Copy)]
pub struct Caused(pub EventId);

impl Caused {
    fn id(self) -> Option<EventId> {
        (self.0 != NO_CAUSE).then_some(self.0)
    }
}

impl Default for Caused {
    fn default() -> Self {
        Self(NO_CAUSE)
    }
}

/// Formats `value` with `Debug`, truncated to the trace's text limit.
pub fn text_of(value: &(impl Debug + ?Sized)) -> String {
    text_within(&value, TRACE_TEXT)
}

/// Formats `value` with `Debug`, truncated to `limit` characters.
pub fn text_within(value: &dyn Debug, limit: usize) -> String {
    let mut text = Truncating { text: String::with_capacity(64), left: limit };
    // A write error only means that the text was truncated at the limit.
    let _ = write!(text, "{value:?}");
    text.text
}

/// Formats `arguments`, truncated to the trace's text limit.
pub(crate) fn text_of_arguments(arguments: fmt::Arguments<'_>) -> String {
    let mut text = Truncating { text: String::new(), left: TRACE_TEXT };
    let _ = text.write_fmt(arguments);
    text.text
}

/// Returns the first word of a value's `Debug` text, which for an enum is the variant's name.
pub(crate) fn name_of(text: &str) -> String {
    text[..text.find(|letter: char| !letter.is_alphanumeric() && letter != '_').unwrap_or(text.len())].into()
}

/// A writer that stops after a number of characters, which bounds the cost of formatting a long message.
struct Truncating {
    text: String,
    left: usize,
}

impl Write for Truncating {
    fn write_str(&mut self, more: &str) -> fmt::Result {
        if more.len() <= self.left && more.is_ascii() {
            self.left -= more.len();
            self.text.push_str(more);
            return Ok(());
        }
        for letter in more.chars() {
            if self.left == 0 {
                self.text.push('…');
                return Err(fmt::Error);
            }
            self.left -= 1;
            self.text.push(letter);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_text_is_truncated() {
        assert_eq!(text_of("né"), "\"né\"");
        let long = text_of(&"é".repeat(1_000));
        assert_eq!(long.chars().count(), TRACE_TEXT + 1);
        assert!(long.ends_with('…'));
        assert_eq!(name_of(&text_of(&Some(3))), "Some");
    }
}
