//! A queue of items ordered by their deadline on the run's clock.

use std::cmp::{Ordering, Reverse};
use std::collections::BinaryHeap;

use rumormill_core::Instant;

/// Maximum number of items in one queue.
pub(crate) const MAX_WAITING: usize = 1 << 18;

/// A queue ordered by deadline. Items with the same deadline are FIFO.
#[derive(Debug)]
pub(crate) struct DeadlineQueue<T> {
    heap: BinaryHeap<Reverse<Entry<T>>>,
    next: u64,
}

#[derive(Debug)]
struct Entry<T> {
    at: (Instant, u64),
    item: T,
}

impl<T> Default for DeadlineQueue<T> {
    fn default() -> Self {
        Self { heap: BinaryHeap::new(), next: 0 }
    }
}

impl<T> DeadlineQueue<T> {
    /// Schedules `item` for `at`, or returns it if the queue is full.
    pub fn push(&mut self, at: Instant, item: T) -> Option<T> {
        if self.heap.len() >= MAX_WAITING {
            return Some(item);
        }
        self.heap.push(Reverse(Entry { at: (at, self.next), item }));
        self.next += 1;
        None
    }

    /// Returns the earliest deadline.
    pub fn next(&self) -> Option<Instant> {
        self.heap.peek().map(|Reverse(entry)| entry.at.0)
    }

    /// Iterates over all items, in arbitrary order.
    pub fn iter(&self) -> impl Iterator<Item = &T> {
        self.heap.iter().map(|Reverse(entry)| &entry.item)
    }

    /// Removes the first item if it is due at `now`.
    pub fn due(&mut self, now: Instant) -> Option<T> {
        if self.next()? > now {
            return None;
        }
        self.heap.pop().map(|Reverse(entry)| entry.item)
    }
}

impl<T> PartialEq for Entry<T> {
    fn eq(&self, other: &Self) -> bool {
        self.at == other.at
    }
}

impl<T> Eq for Entry<T> {}

impl<T> PartialOrd for Entry<T> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl<T> Ord for Entry<T> {
    fn cmp(&self, other: &Self) -> Ordering {
        self.at.cmp(&other.at)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn items_are_ordered_by_deadline_and_then_by_insertion() {
        let mut waiting = DeadlineQueue::default();
        for (at, item) in [(20, 'c'), (10, 'a'), (20, 'd'), (10, 'b'), (30, 'e')] {
            assert!(waiting.push(Instant::from_nanos(at), item).is_none());
        }
        assert_eq!(waiting.due(Instant::from_nanos(9)), None);
        let due: String = std::iter::from_fn(|| waiting.due(Instant::from_nanos(20))).collect();
        assert_eq!(due, "abcd");
        assert_eq!(waiting.next(), Some(Instant::from_nanos(30)));
    }

    #[test]
    fn a_full_queue_rejects_items() {
        let mut waiting = DeadlineQueue::default();
        for _ in 0..MAX_WAITING {
            assert!(waiting.push(Instant::ZERO, ()).is_none());
        }
        assert!(waiting.push(Instant::ZERO, ()).is_some());
    }
}
