//! A reorder buffer that merges the events of several processes into timestamp order.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::time::Duration;

use rumormill_core::Instant;
use rumormill_core::trace::Event;

/// How long an event is buffered in case earlier ones arrive. A process sends its trace about every 20 ms.
pub const REORDER_WINDOW: Duration = Duration::from_millis(200);

/// The buffer's capacity. Beyond it, the earliest event is released at once.
const EVENTS_MAX: usize = 100_000;

/// Buffers events and releases them in timestamp order. An event that arrives more than [`REORDER_WINDOW`] after its
/// timestamp is released out of order.
#[derive(Default)]
pub struct ReorderBuffer {
    waiting: BinaryHeap<Reverse<Waiting>>,
    count: u64,
}

/// An event with its arrival number, which breaks ties between equal timestamps.
struct Waiting {
    event: Event,
    number: u64,
}

impl Waiting {
    fn key(&self) -> (Instant, u64) {
        (self.event.time, self.number)
    }
}

impl PartialEq for Waiting {
    fn eq(&self, other: &Self) -> bool {
        self.key() == other.key()
    }
}

impl Eq for Waiting {}

impl PartialOrd for Waiting {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Waiting {
    fn cmp(&self, other: &Self) -> std::cmp::Ordering {
        self.key().cmp(&other.key())
    }
}

impl ReorderBuffer {
    /// Adds an event to the buffer.
    pub fn push(&mut self, event: Event) {
        self.waiting.push(Reverse(Waiting { event, number: self.count }));
        self.count += 1;
    }

    /// Removes the earliest event if its time is at most `until`, or if the buffer is over capacity.
    pub fn next(&mut self, until: Instant) -> Option<Event> {
        let Reverse(first) = self.waiting.peek()?;
        let is_due = first.event.time <= until || self.waiting.len() > EVENTS_MAX;
        if !is_due {
            return None;
        }
        let Reverse(first) = self.waiting.pop()?;
        Some(first.event)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rumormill_core::PeerId;
    use rumormill_core::trace::{EventId, Kind};

    fn event(time: u64, id: u64) -> Event {
        Event::new(EventId(id), Instant::from_nanos(time), PeerId(1), Kind::Note)
    }

    #[test]
    fn events_are_released_by_timestamp_then_arrival_order() {
        let mut waiting = ReorderBuffer::default();
        for (id, time) in [30, 10, 20, 10, 40].into_iter().enumerate() {
            waiting.push(event(time, id as u64));
        }
        let mut until = |time| {
            let ids = std::iter::from_fn(|| waiting.next(Instant::from_nanos(time)).map(|event| event.id.0));
            ids.collect::<Vec<_>>()
        };
        assert!(until(9).is_empty());
        assert_eq!(until(20), [1, 3, 2]);
        assert_eq!(until(100), [0, 4]);
    }

    #[test]
    fn a_full_buffer_releases_events_early() {
        let mut waiting = ReorderBuffer::default();
        for id in 0..EVENTS_MAX as u64 + 2 {
            waiting.push(event(1_000 + id, id));
        }
        let gone = std::iter::from_fn(|| waiting.next(Instant::ZERO)).count();
        assert_eq!((gone, waiting.waiting.len()), (2, EVENTS_MAX));
    }
}
