//! The number of events received from each peer, used to locate an event by its id.

use std::collections::BTreeMap;

use rumormill_core::trace::EventId;

use super::chunks::Chunks;

/// The number of events received from each peer, by peer number. Index 0 counts network-wide events.
#[derive(Clone, Debug)]
pub(super) struct EventCounts {
    /// The per-peer counts. [`OVERFLOW`] means that the count is stored in the overflow map instead.
    counts: Chunks<u32>,
    overflow: BTreeMap<u32, u64>,
}

/// The sentinel for a count that does not fit in 32 bits.
const OVERFLOW: u32 = u32::MAX;

impl EventCounts {
    pub fn new(peers: u32) -> Self {
        Self { counts: Chunks::new(peers as usize + 1), overflow: BTreeMap::new() }
    }

    pub fn grow(&mut self, peers: u32) {
        self.counts.grow(peers as usize + 1);
    }

    /// Records the receipt of event `id` from the peer.
    pub fn record(&mut self, peerid: u32, id: EventId) {
        let Some(count) = self.counts.get_mut(peerid as usize) else { return };
        let new = count_of(id) + 1;
        match u32::try_from(new) {
            Ok(new) if new < OVERFLOW => *count = (*count).max(new),
            _ => {
                *count = OVERFLOW;
                let known = self.overflow.entry(peerid).or_default();
                *known = (*known).max(new);
            }
        }
    }

    /// Whether this event, or a later one from the same peer, was received.
    pub fn has(&self, id: EventId) -> bool {
        match self.counts.get(id.peerid() as usize) {
            Some(OVERFLOW) => self.overflow.get(&id.peerid()).is_some_and(|&count| count > count_of(id)),
            count => count.is_some_and(|count| u64::from(count) > count_of(id)),
        }
    }

    /// Marks the data as copy-on-write, so that later clones share it.
    pub fn share(&mut self) {
        self.counts.share();
    }

    /// Returns the approximate memory use, excluding memory shared with `other`.
    pub fn bytes(&self, other: Option<&Self>) -> usize {
        self.counts.bytes(other.map(|other| &other.counts)) + self.overflow.len() * 24
    }
}

/// Returns the event's sequence number among the events of its peer.
const fn count_of(id: EventId) -> u64 {
    id.0 & ((1 << EventId::COUNT_BITS) - 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counts_beyond_32_bits_are_preserved() {
        let mut counts = EventCounts::new(3);
        assert!(!counts.has(EventId::new(2, 0)) && !counts.has(EventId::new(9, 0)));
        for count in [3, 7, u64::from(OVERFLOW) - 2, u64::from(OVERFLOW) - 1, u64::from(OVERFLOW), 1 << 39] {
            counts.record(2, EventId::new(2, count));
            counts.record(2, EventId::new(2, 3));
            assert!(counts.has(EventId::new(2, count)), "{count}");
            assert!(!counts.has(EventId::new(2, count + 1)) && !counts.has(EventId::new(1, 0)), "{count}");
        }
        counts.record(4, EventId::new(4, 0));
        assert!(!counts.has(EventId::new(4, 0)), "no such peer");
        counts.grow(4);
        counts.record(4, EventId::new(4, 0));
        assert!(counts.has(EventId::new(4, 0)) && counts.has(EventId::new(2, 1 << 39)));
    }
}
