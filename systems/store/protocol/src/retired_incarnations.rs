//! Retired incarnations, and the pruning of their entries from vector clocks.
//!
//! A replica that loses its state begins a new incarnation with its own update stream, so a long-lived store
//! accumulates many. Once the consensus group has fixed the length of a dead incarnation's stream, every member
//! executes all of it, in the order of retirement. From then on "the first n retired incarnations" ([`Slot::RETIRED`]:
//! n) says as much as their individual vector-clock entries, which are dropped. One set of updates can therefore have
//! several representations: code that compares the vector clocks of different peers must know the retired incarnations.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use smallvec::SmallVec;

use super::{Slot, Timestamp};

/// Maximum number of retired incarnations to remember. A label that names an older one is rejected as unknown.
const MAX_RETIRED: usize = 1 << 12;

/// An incarnation whose update stream has a final length.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RetiredIncarnation {
    /// The incarnation's vector-clock entry.
    pub slot: Slot,
    /// The final length of its update stream. Any later update of that stream is permanently lost.
    pub last: u64,
    /// 1-based position in the order of retired incarnations, on which all members agree.
    pub nth: u64,
}

/// The retired incarnations that one peer knows of.
#[derive(Clone, Debug, Default, Serialize)]
pub(super) struct RetiredIncarnations {
    #[serde(rename = "lines")]
    retirements: BTreeMap<Slot, RetiredIncarnation>,
    order: BTreeMap<u64, Slot>,
}

impl RetiredIncarnations {
    #[inline]
    pub(super) fn is_empty(&self) -> bool {
        self.retirements.is_empty()
    }

    /// Returns the number of retired incarnations, including those that are no longer remembered.
    pub(super) fn count(&self) -> u64 {
        self.order.last_key_value().map_or(0, |(&nth, _)| nth)
    }

    #[inline]
    pub(super) fn get(&self, slot: Slot) -> Option<RetiredIncarnation> {
        self.retirements.get(&slot).copied()
    }

    /// Returns the `nth` incarnation to retire, counting from 1.
    pub(super) fn nth(&self, nth: u64) -> Option<RetiredIncarnation> {
        self.get(*self.order.get(&nth)?)
    }

    /// Returns the retired incarnations in order, skipping the first `passed` of them.
    pub(super) fn after(&self, passed: u64) -> impl Iterator<Item = Slot> {
        self.order.range(passed.saturating_add(1)..).map(|(_, &slot)| slot)
    }

    /// Iterates in the order of retirement.
    pub(super) fn iter(&self) -> impl Iterator<Item = RetiredIncarnation> {
        self.order.values().filter_map(|&slot| self.get(slot))
    }

    /// Records a retirement. All members agree on retirements, so a later conflicting report is ignored.
    pub(super) fn learn(&mut self, ended: RetiredIncarnation) {
        if self.retirements.contains_key(&ended.slot) || self.order.contains_key(&ended.nth) {
            return;
        }
        self.retirements.insert(ended.slot, ended);
        self.order.insert(ended.nth, ended.slot);
        debug_assert_eq!(self.retirements.len(), self.order.len(), "each retired incarnation has one position");
        if self.order.len() > MAX_RETIRED
            && let Some((_, slot)) = self.order.pop_first()
        {
            self.retirements.remove(&slot);
        }
    }

    /// Returns whether `timestamp` covers the first `count` updates of a stream, ignoring any that are lost.
    pub(super) fn covers_entry(&self, timestamp: &Timestamp, slot: Slot, count: u64) -> bool {
        let named = timestamp.get(slot);
        named >= count
            || self.get(slot).is_some_and(|ended| named >= ended.last || timestamp.get(Slot::RETIRED) >= ended.nth)
    }

    /// Returns whether `have` covers `need`, ignoring permanently lost updates. Either timestamp may be pruned.
    pub(super) fn covers(&self, have: &Timestamp, need: &Timestamp) -> bool {
        have.covers(need) || !self.is_empty() && need.parts().all(|(slot, count)| self.covers_entry(have, slot, count))
    }

    /// Reverses pruning: restores the vector-clock entries for those `slots` that the `Slot::RETIRED` count implies.
    pub(super) fn expand(&self, timestamp: &mut Timestamp, slots: impl IntoIterator<Item = Slot>) {
        let passed = timestamp.get(Slot::RETIRED);
        for ended in slots.into_iter().filter_map(|slot| self.get(slot)).filter(|ended| ended.nth <= passed) {
            timestamp.raise(ended.slot, ended.last);
        }
    }

    /// Prunes `timestamp`: removes the entries that its `Slot::RETIRED` count already covers.
    pub(super) fn shorten(&self, timestamp: &mut Timestamp) {
        let passed = timestamp.get(Slot::RETIRED);
        self.remove(timestamp, |ended, count| ended.nth <= passed && count <= ended.last);
    }

    /// Replaces the entries in `need` for the first `passed` retired incarnations with a `Slot::RETIRED` count. `need`
    /// may then cover more updates than before, which is harmless because all of them are available.
    pub(super) fn shorten_dependency(&self, need: &mut Timestamp, passed: u64) {
        if self.is_empty() {
            return;
        }
        let removed = self.remove(need, |ended, count| ended.nth <= passed && count <= ended.last);
        need.raise(Slot::RETIRED, removed);
    }

    /// Removes permanently lost updates from `timestamp`, and raises `Slot::RETIRED` to cover their incarnations.
    pub(super) fn without_lost(&self, timestamp: &mut Timestamp) {
        if self.is_empty() {
            return;
        }
        let is_lost = |(slot, count)| self.get(slot).filter(|ended| count > ended.last);
        let lost: SmallVec<RetiredIncarnation, 4> = timestamp.parts().filter_map(is_lost).collect();
        for RetiredIncarnation { slot, last, nth } in lost {
            timestamp.set(slot, last);
            timestamp.raise(Slot::RETIRED, nth);
        }
    }

    /// Removes from `timestamp` the entries of the retired incarnations that satisfy `which`. Returns the position
    /// (`nth`) of the last of them to retire.
    fn remove(&self, timestamp: &mut Timestamp, which: impl Fn(RetiredIncarnation, u64) -> bool) -> u64 {
        if self.is_empty() {
            return 0;
        }
        let of = |(slot, count)| self.get(slot).filter(|&ended| which(ended, count));
        let gone: SmallVec<RetiredIncarnation, 4> = timestamp.parts().filter_map(of).collect();
        gone.iter().for_each(|ended| timestamp.set(ended.slot, 0));
        gone.iter().map(|ended| ended.nth).max().unwrap_or(0)
    }
}

impl FromIterator<RetiredIncarnation> for RetiredIncarnations {
    fn from_iter<I: IntoIterator<Item = RetiredIncarnation>>(ended: I) -> Self {
        let mut retirements = Self::default();
        ended.into_iter().for_each(|ended| retirements.learn(ended));
        retirements
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use rumormill_core::PeerId;

    use super::*;

    fn slot(number: u64) -> Slot {
        Slot { replica: PeerId(number), incarnation: 1 }
    }

    /// Streams 1 to 3 are retired, in this order, with 2 updates each. Stream 4 is not.
    fn retirements() -> RetiredIncarnations {
        (1..=3).map(|nth| RetiredIncarnation { slot: slot(nth), last: 2, nth }).collect()
    }

    /// Generates timestamps that cover no permanently lost updates.
    fn timestamps() -> impl Strategy<Value = Timestamp> {
        let parts = prop::collection::vec((1..5_u64, 0..=2_u64), 0..6);
        (parts, 0..=3_u64).prop_map(|(parts, passed)| {
            let parts = parts.into_iter().map(|(number, count)| (slot(number), count));
            parts.chain([(Slot::RETIRED, passed)]).collect()
        })
    }

    /// Returns the number of updates of each stream that a timestamp covers.
    fn meaning(timestamp: &Timestamp) -> Vec<u64> {
        let passed = timestamp.get(Slot::RETIRED);
        (1..5).map(|number| if number <= passed { 2 } else { timestamp.get(slot(number)) }).collect()
    }

    fn all() -> Vec<Slot> {
        (1..5).map(slot).collect()
    }

    proptest! {
        #[test]
        fn covers_treats_pruned_and_explicit_entries_alike(have in timestamps(), need in timestamps()) {
            let names_all = meaning(&have).iter().zip(meaning(&need)).all(|(have, need)| *have >= need);
            let passed = have.get(Slot::RETIRED) >= need.get(Slot::RETIRED);
            prop_assert_eq!(retirements().covers(&have, &need), names_all && passed);
        }

        #[test]
        fn expanding_and_pruning_preserve_the_set_of_updates(timestamp in timestamps()) {
            let (mut long, mut short) = (timestamp.clone(), timestamp.clone());
            retirements().expand(&mut long, all());
            retirements().shorten(&mut short);
            prop_assert_eq!(meaning(&long), meaning(&timestamp));
            prop_assert_eq!(meaning(&short), meaning(&timestamp));
            let passed = timestamp.get(Slot::RETIRED);
            prop_assert!((1..=passed).all(|number| long.get(slot(number)) == 2 && short.get(slot(number)) == 0));
        }

        #[test]
        fn pruning_a_dependency_never_weakens_it(need in timestamps(), passed in 0..=3_u64) {
            let mut short = need.clone();
            retirements().shorten_dependency(&mut short, passed);
            prop_assert!(retirements().covers(&short, &need));
            prop_assert!(short.get(Slot::RETIRED) <= passed.max(need.get(Slot::RETIRED)));
            prop_assert!((1..=passed).all(|number| short.get(slot(number)) == 0));
        }
    }

    #[test]
    fn pruning_keeps_dependencies_on_lost_updates() {
        let mut need: Timestamp = [(slot(1), 3)].into_iter().collect();
        retirements().shorten_dependency(&mut need, 3);
        assert_eq!(need.get(slot(1)), 3);
    }

    #[test]
    fn conflicting_retirements_are_ignored() {
        let mut known = retirements();
        known.learn(RetiredIncarnation { slot: slot(3), last: 9, nth: 1 });
        known.learn(RetiredIncarnation { slot: slot(3), last: 9, nth: 7 });
        known.learn(RetiredIncarnation { slot: slot(7), last: 9, nth: 3 });
        assert!(known.iter().eq(retirements().iter()));
        assert!((1..9).all(|nth| known.nth(nth).is_none_or(|ended| ended.nth == nth)), "positions and entries agree");
    }

    #[test]
    fn only_the_latest_retirements_are_remembered() {
        let many = MAX_RETIRED as u64 + 10;
        let retirements: RetiredIncarnations =
            (1..=many).map(|nth| RetiredIncarnation { slot: slot(nth), last: 1, nth }).collect();
        assert_eq!((retirements.iter().count(), retirements.count()), (MAX_RETIRED, many));
        assert_eq!((retirements.get(slot(10)), retirements.nth(11).map(|ended| ended.slot)), (None, Some(slot(11))));
    }
}
