//! The ranges of the key ring that each peer claims to own.

use std::collections::BTreeMap;
use std::sync::Arc;

use rumormill_core::trace::RANGES_MAX;

/// Ranges of the ring as (start, end), each a fraction from 0 to 1, clockwise from the top.
pub type Parts = Arc<[(f32, f32)]>;

/// Each peer's owned ranges, with the sequence number of their last change.
#[derive(Clone, Debug, Default)]
pub struct Ranges {
    of: BTreeMap<u32, (Parts, u64)>,
    changes: u64,
}

impl Ranges {
    /// Replaces a peer's ranges with those in `text`: space-separated (start, end) pairs. Invalid numbers are skipped.
    pub fn set(&mut self, peerid: u32, text: &str) {
        let numbers = text.split(' ').take(2 * RANGES_MAX).filter_map(|number| number.parse::<f32>().ok());
        let shares: Vec<f32> = numbers.filter(|share| (0.0..=1.0).contains(share)).collect();
        let parts: Parts = shares.as_chunks().0.iter().map(|&[from, to]| (from, to)).collect();
        if self.of.get(&peerid).is_some_and(|(known, _)| *known == parts) {
            return;
        }
        self.changes += 1;
        self.of.insert(peerid, (parts, self.changes));
    }

    /// Clears a peer's ranges.
    pub fn forget(&mut self, peerid: u32) {
        if self.of.get(&peerid).is_some_and(|(parts, _)| !parts.is_empty()) {
            self.set(peerid, "");
        }
    }

    /// Returns the number of changes so far.
    #[must_use]
    pub const fn changes(&self) -> u64 {
        self.changes
    }

    /// Returns the changes after sequence number `changes`, oldest first, as (sequence number, peer, all its ranges).
    #[must_use]
    pub fn since(&self, changes: u64) -> Vec<(u64, u32, Parts)> {
        let changed = self.of.iter().filter(|(_, (_, number))| *number > changes);
        let mut changed: Vec<_> =
            changed.map(|(&peerid, (parts, number))| (*number, peerid, Arc::clone(parts))).collect();
        changed.sort_unstable_by_key(|&(number, ..)| number);
        changed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn setting_key_ranges_replaces_the_previous_ones() {
        let mut ranges = Ranges::default();
        ranges.set(3, "0.25 0.5 0.9 0.1");
        ranges.set(1, "2 0 x 0.5 1");
        ranges.set(3, "0.25 0.5 0.9 0.1");
        let rows =
            |since| ranges.since(since).iter().map(|(_, peer, parts)| (*peer, parts.to_vec())).collect::<Vec<_>>();
        assert_eq!(rows(0), [(3, vec![(0.25, 0.5), (0.9, 0.1)]), (1, vec![(0.0, 0.5)])]);
        assert_eq!(rows(1).len(), 1);
        ranges.forget(3);
        ranges.forget(2);
        ranges.forget(3);
        assert_eq!(ranges.since(2), [(3, 3, Parts::default())]);
    }
}
