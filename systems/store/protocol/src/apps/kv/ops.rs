//! The writes of one cell, in HLC timestamp order.
//!
//! Most cells have one or a few writes that arrive in order, and keep them in a short list. A counter may have
//! millions, and receive as many out of order when a partition heals, so a full list is moved unchanged into a tree.

use std::collections::BTreeMap;

use smallvec::SmallVec;

use super::cell::Action;
use crate::HlcTimestamp;

/// Maximum number of writes in one list.
const MAX_LIST_LEN: usize = 64;

/// A sorted list of writes.
type List<A> = SmallVec<(HlcTimestamp, A), 1>;

/// An ordered map from HLC timestamps to writes.
#[derive(Clone, Debug)]
pub(super) struct Ops<A = Action> {
    /// The older writes, in nonempty lists that cover adjacent timestamp ranges. The key is the upper bound.
    older: BTreeMap<HlcTimestamp, List<A>>,
    /// The writes that are newer than all ranges in `older`.
    newer: List<A>,
}

impl<A> Default for Ops<A> {
    fn default() -> Self {
        Self { older: BTreeMap::new(), newer: List::new() }
    }
}

impl<A: Copy> Ops<A> {
    pub(super) fn is_empty(&self) -> bool {
        self.newer.is_empty() && self.older.is_empty()
    }

    /// Inserts a write, replacing one with the same timestamp.
    pub(super) fn insert(&mut self, hlc: HlcTimestamp, action: A) {
        if let Some(&(last, _)) = self.newer.last()
            && last < hlc
        {
            if self.newer.len() == MAX_LIST_LEN {
                self.older.insert(last, std::mem::replace(&mut self.newer, List::with_capacity(MAX_LIST_LEN)));
            }
            return self.newer.push((hlc, action));
        }
        let list = self.list_mut(hlc);
        match find(list, hlc) {
            Ok(place) => list[place].1 = action,
            Err(place) if list.len() < MAX_LIST_LEN => list.insert(place, (hlc, action)),
            Err(_) => {
                let half: List<A> = list.drain(..MAX_LIST_LEN / 2).collect();
                self.older.insert(half[MAX_LIST_LEN / 2 - 1].0, half);
                self.insert(hlc, action);
            }
        }
    }

    pub(super) fn contains(&self, hlc: HlcTimestamp) -> bool {
        self.since(hlc).next().is_some_and(|(next, _)| next == hlc)
    }

    pub(super) fn remove(&mut self, hlc: HlcTimestamp) {
        self.retain_around(hlc, |other| other != hlc);
    }

    /// Removes all writes up to and including `upto`.
    pub(super) fn remove_upto(&mut self, upto: HlcTimestamp) {
        self.older = self.older.split_off(&upto);
        self.retain_around(upto, |other| other > upto);
    }

    /// Removes and returns the oldest write if it is older than `time`.
    pub(super) fn pop_before(&mut self, time: u64) -> Option<(HlcTimestamp, A)> {
        self.oldest().filter(|oldest| oldest.time < time)?;
        Some(match self.older.first_entry() {
            Some(list) if list.get().len() == 1 => list.remove()[0],
            Some(list) => list.into_mut().remove(0),
            None => self.newer.remove(0),
        })
    }

    pub(super) fn oldest(&self) -> Option<HlcTimestamp> {
        self.iter().next().map(|(hlc, _)| hlc)
    }

    pub(super) fn iter(&self) -> impl DoubleEndedIterator<Item = (HlcTimestamp, A)> {
        self.older.values().flatten().chain(&self.newer).copied()
    }

    /// Returns the writes from `first` on, inclusive.
    pub(super) fn since(&self, first: HlcTimestamp) -> impl Iterator<Item = (HlcTimestamp, A)> {
        // Search from the end: most lookups are for the newest write, and need not touch the others.
        let start = self.newer.iter().rposition(|(hlc, _)| *hlc < first).map_or(0, |before| before + 1);
        let lists = if start == 0 { self.older.range(first..) } else { Default::default() };
        let older = lists.flat_map(|(_, list)| list).skip_while(move |(hlc, _)| *hlc < first);
        older.chain(&self.newer[start..]).copied()
    }

    /// Returns the list in which this timestamp belongs.
    fn list_mut(&mut self, hlc: HlcTimestamp) -> &mut List<A> {
        self.older.range_mut(hlc..).next().map_or(&mut self.newer, |(_, list)| list)
    }

    /// Filters the list whose range contains `hlc` with the predicate `stays`, and drops the list if it becomes empty.
    fn retain_around(&mut self, hlc: HlcTimestamp, stays: impl Fn(HlcTimestamp) -> bool) {
        self.list_mut(hlc).retain(|(other, _)| stays(*other));
        if let Some((&bound, _)) = self.older.range(hlc..).next().filter(|(_, list)| list.is_empty()) {
            self.older.remove(&bound);
        }
    }
}

fn find<A>(list: &List<A>, hlc: HlcTimestamp) -> Result<usize, usize> {
    list.binary_search_by_key(&hlc, |(hlc, _)| *hlc)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::super::cell::first_timestamp_at;
    use super::*;

    proptest! {
        #[test]
        fn writes_stay_sorted_under_any_insertions_and_removals(
            steps in prop::collection::vec((0..100_i64, prop_oneof![0..3_u64, 0..300_u64]), 0..6 * MAX_LIST_LEN),
        ) {
            let (mut ops, mut model) = (Ops::default(), BTreeMap::<HlcTimestamp, Action>::new());
            for (now, (what, ago)) in (300..).zip(steps) {
                let hlc = first_timestamp_at(now - ago);
                prop_assert_eq!(ops.contains(hlc), model.contains_key(&hlc));
                match what {
                    0 => {
                        ops.remove_upto(hlc);
                        model.retain(|other, _| *other > hlc);
                    }
                    1..8 => {
                        ops.remove(hlc);
                        model.remove(&hlc);
                    }
                    8..15 => {
                        let first = model.first_entry().filter(|first| *first.key() < hlc);
                        prop_assert_eq!(ops.pop_before(hlc.time), first.map(|first| first.remove_entry()));
                    }
                    by => {
                        ops.insert(hlc, Action::Add(by));
                        model.insert(hlc, Action::Add(by));
                    }
                }
                prop_assert!(ops.since(hlc).eq(model.range(hlc..).map(|(&hlc, &action)| (hlc, action))));
                prop_assert_eq!(ops.is_empty(), model.is_empty());
                prop_assert!(ops.older.values().all(|list| (1..=MAX_LIST_LEN).contains(&list.len())));
            }
            prop_assert!(ops.iter().eq(model.clone()));
            prop_assert!(std::iter::from_fn(|| ops.pop_before(u64::MAX)).eq(model));
            prop_assert!(ops.is_empty());
        }
    }

    #[test]
    fn removing_all_writes_leaves_no_empty_lists() {
        let (mut ops, stamps) = (Ops::default(), (0..3 * MAX_LIST_LEN as u64).map(first_timestamp_at));
        stamps.clone().for_each(|hlc| ops.insert(hlc, Action::Add(1)));
        stamps.for_each(|hlc| ops.remove(hlc));
        assert!(ops.is_empty());
    }

    #[test]
    fn in_order_writes_waste_no_capacity() {
        let mut ops = Ops::default();
        (0..100 * MAX_LIST_LEN as u64).for_each(|time| ops.insert(first_timestamp_at(time), Action::Add(1)));
        assert_eq!(ops.older.values().chain([&ops.newer]).map(List::capacity).sum::<usize>(), 100 * MAX_LIST_LEN);
    }
}
