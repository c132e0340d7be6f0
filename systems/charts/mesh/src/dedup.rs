//! Deduplicates the messages that a chart receives. Duplicates arise because unconfirmed messages are published again
//! after a broker fails, and because one broker may be known by two addresses.

use std::collections::{HashSet, VecDeque};
use std::hash::{BuildHasher as _, RandomState};

use crate::{Stamp, WAITING_MAX};

/// Number of message IDs remembered: enough for 16 publishers to resend their full queues after a broker recovers.
const KNOWN_MAX: usize = 16 * WAITING_MAX;

/// The most recently received messages, identified by sender and time.
#[derive(Debug, Default)]
pub(crate) struct Deduplicator {
    hasher: RandomState,
    all: HashSet<(u64, u64)>,
    /// The keys of the remembered messages, oldest first, for eviction.
    order: VecDeque<(u64, u64)>,
}

impl Deduplicator {
    /// Records a message, and returns `false` if it is a duplicate.
    pub(crate) fn is_new(&mut self, stamp: &Stamp) -> bool {
        let message = (self.hasher.hash_one(&stamp.by), stamp.time);
        let is_new = self.all.insert(message);
        if is_new {
            self.order.push_back(message);
        }
        if self.order.len() > KNOWN_MAX
            && let Some(first) = self.order.pop_front()
        {
            self.all.remove(&first);
        }
        is_new
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn duplicates_are_detected_within_a_bounded_window() {
        let mut known = Deduplicator::default();
        let mut hear = |by: &str, time| known.is_new(&Stamp { by: by.into(), time, cause: None, chart: None });
        assert_eq!([hear("east", 1), hear("north", 1), hear("east", 2), hear("east", 1)], [true, true, true, false]);
        assert!((3..KNOWN_MAX as u64 + 9).all(|time| hear("east", time)));
        assert!(hear("north", 1) && !hear("east", 900));
        assert_eq!((known.all.len(), known.order.len()), (KNOWN_MAX, KNOWN_MAX));
    }
}
