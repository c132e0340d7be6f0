//! Dependency tracking: waiting records and calls, indexed by their first missing update.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use serde::Serialize;
use smallvec::SmallVec;

use crate::{HlcTimestamp, Slot, Timestamp};

/// Records and calls that wait for the value timestamp to cover a label. Each is indexed by one vector-clock entry that
/// is not yet covered, and is rechecked only when that entry is covered.
#[derive(Clone, Debug, Default, Serialize)]
pub(super) struct Waiting {
    lacking: BTreeMap<(Slot, u64), SmallVec<Waiter, 2>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(super) enum Waiter {
    /// A log record that waits to be executed.
    Record { slot: Slot, number: u64 },
    /// A parked chain of calls that waits for its dependencies to be executed.
    Chain(u64),
}

/// Waiters that have been woken and must be rechecked.
///
/// A waiter must be processed after the records that it depends on, even if they become ready together. Records are
/// therefore processed in HLC timestamp order, and calls only when no records remain.
#[derive(Clone, Debug, Default, Serialize)]
pub(super) struct Ready {
    /// The woken records, as (HLC timestamp, update stream, position in the stream).
    pub(super) records: BTreeSet<(HlcTimestamp, Slot, u64)>,
    /// Numbers of parked chains.
    pub(super) chains: VecDeque<u64>,
}

impl Waiting {
    /// Registers a waiter to be woken once the first `number` updates of stream `slot` are executed.
    pub(super) fn wait(&mut self, (slot, number): (Slot, u64), waiter: Waiter) {
        self.lacking.entry((slot, number)).or_default().push(waiter);
    }

    /// Removes and returns the waiters that need at most the first `number` updates of stream `slot`.
    pub(super) fn take_ready(&mut self, slot: Slot, number: u64) -> SmallVec<Waiter, 2> {
        let mut woken = SmallVec::new();
        while let Some((&key, _)) = self.lacking.range((slot, 0)..=(slot, number)).next() {
            woken.extend(self.lacking.remove(&key).unwrap_or_default());
        }
        woken
    }

    /// Returns each awaited stream with the highest update number awaited in it.
    pub(super) fn lacks(&self) -> SmallVec<(Slot, u64), 4> {
        let mut lacks = SmallVec::new();
        let mut last = self.lacking.last_key_value();
        while let Some((&(slot, number), _)) = last {
            lacks.push((slot, number));
            last = self.lacking.range(..(slot, 0)).next_back();
        }
        lacks
    }

    pub(super) fn is_empty(&self) -> bool {
        self.lacking.is_empty()
    }

    /// Removes and returns all waiters.
    pub(super) fn take(&mut self) -> Vec<Waiter> {
        std::mem::take(&mut self.lacking).into_values().flatten().collect()
    }
}

/// Returns the first vector-clock entry of `label` that `value` does not cover.
#[inline]
pub(super) fn shortfall(label: &Timestamp, value: &Timestamp) -> Option<(Slot, u64)> {
    if value.covers(label) {
        return None;
    }
    label.parts().find(|&(slot, count)| value.get(slot) < count)
}

#[cfg(test)]
mod tests {
    use rumormill_core::PeerId;

    use super::*;

    fn slot(replica: u64) -> Slot {
        Slot { replica: PeerId(replica), incarnation: 0 }
    }

    #[test]
    fn waiters_wake_when_their_dependency_is_satisfied() {
        let mut waiting = Waiting::default();
        waiting.wait((slot(1), 5), Waiter::Chain(1));
        waiting.wait((slot(1), 5), Waiter::Chain(2));
        waiting.wait((slot(1), 7), Waiter::Chain(3));
        waiting.wait((slot(2), 1), Waiter::Chain(4));
        let woken = |waiting: &mut Waiting, replica, number| waiting.take_ready(slot(replica), number).into_vec();
        assert_eq!(waiting.lacks().as_slice(), [(slot(2), 1), (slot(1), 7)]);
        assert_eq!(woken(&mut waiting, 1, 4), []);
        assert_eq!(woken(&mut waiting, 1, 6), [Waiter::Chain(1), Waiter::Chain(2)]);
        assert_eq!(woken(&mut waiting, 1, 7), [Waiter::Chain(3)]);
        assert_eq!(waiting.lacks().as_slice(), [(slot(2), 1)]);
        assert_eq!((waiting.take(), waiting.is_empty()), (vec![Waiter::Chain(4)], true));
    }

    #[test]
    fn shortfall_returns_the_first_unmet_dependency() {
        let label: Timestamp = [(slot(1), 3), (slot(2), 2)].into_iter().collect();
        let value: Timestamp = [(slot(1), 3), (slot(3), 9)].into_iter().collect();
        assert_eq!(shortfall(&label, &value), Some((slot(2), 2)));
        assert_eq!(shortfall(&label, &label), None);
    }
}
