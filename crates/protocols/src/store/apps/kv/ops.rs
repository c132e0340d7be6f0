//! The writes of one cell, in the order of their stamps.
//!
//! Most cells have one or a few, each newer than the one before: those lie in a short list. A counter may have millions,
//! and get as many in between when a partition heals: those are in a tree.

use std::collections::BTreeMap;

use smallvec::SmallVec;

use super::cell::Action;
use crate::store::Stamp;

/// The most writes in the list.
const FEW: usize = 64;

/// Writes by their stamps.
#[derive(Clone, Debug, Default)]
pub(super) struct Ops {
    older: BTreeMap<Stamp, Action>,
    /// In order, and after all of `older`.
    newer: SmallVec<[(Stamp, Action); 1]>,
}

impl Ops {
    pub(super) fn is_empty(&self) -> bool {
        self.newer.is_empty() && self.older.is_empty()
    }

    /// Keeps a write, in place of one with the same stamp.
    pub(super) fn insert(&mut self, stamp: Stamp, action: Action) {
        if self.newer.len() == FEW {
            self.older.extend(self.newer.drain(..));
        }
        if self.newer.last().is_some_and(|(last, _)| *last < stamp) {
            self.newer.push((stamp, action));
        } else if self.older.last_key_value().is_some_and(|(last, _)| stamp <= *last) {
            self.older.insert(stamp, action);
        } else {
            match self.find(stamp) {
                Ok(place) => self.newer[place].1 = action,
                Err(place) => self.newer.insert(place, (stamp, action)),
            }
        }
    }

    pub(super) fn contains(&self, stamp: Stamp) -> bool {
        self.find(stamp).is_ok() || self.older.contains_key(&stamp)
    }

    pub(super) fn remove(&mut self, stamp: Stamp) {
        match self.find(stamp) {
            Ok(place) => drop(self.newer.remove(place)),
            Err(_) => drop(self.older.remove(&stamp)),
        }
    }

    /// Removes this one and all before it.
    pub(super) fn remove_upto(&mut self, upto: Stamp) {
        self.older = self.older.split_off(&upto);
        self.older.remove(&upto);
        self.newer.retain(|(stamp, _)| *stamp > upto);
    }

    /// Takes the oldest one, if it is of before this time.
    pub(super) fn pop_before(&mut self, time: u64) -> Option<(Stamp, Action)> {
        self.oldest().filter(|oldest| oldest.time < time)?;
        self.older.pop_first().or_else(|| Some(self.newer.remove(0)))
    }

    pub(super) fn oldest(&self) -> Option<Stamp> {
        self.iter().next().map(|(stamp, _)| stamp)
    }

    pub(super) fn iter(&self) -> impl DoubleEndedIterator<Item = (Stamp, Action)> {
        self.older.iter().map(|(&stamp, &action)| (stamp, action)).chain(self.newer.iter().copied())
    }

    /// This one, if it is there, and all after it.
    pub(super) fn since(&self, first: Stamp) -> impl Iterator<Item = (Stamp, Action)> {
        // From the end: most often the newest is asked for, and the others need not be fetched.
        let start = self.newer.iter().rposition(|(stamp, _)| *stamp < first).map_or(0, |before| before + 1);
        let older = self.older.range(first..).map(|(&stamp, &action)| (stamp, action));
        older.chain(self.newer[start..].iter().copied())
    }

    fn find(&self, stamp: Stamp) -> Result<usize, usize> {
        self.newer.binary_search_by_key(&stamp, |(stamp, _)| *stamp)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::super::cell::beginning;
    use super::*;

    proptest! {
        #[test]
        fn they_are_in_order_however_they_come_and_go(
            steps in prop::collection::vec((0..100_i64, prop_oneof![0..3_u64, 0..300_u64]), 0..6 * FEW),
        ) {
            let (mut ops, mut model) = (Ops::default(), BTreeMap::<Stamp, Action>::new());
            for (now, (what, ago)) in (300..).zip(steps) {
                let stamp = beginning(now - ago);
                prop_assert_eq!(ops.contains(stamp), model.contains_key(&stamp));
                match what {
                    0 => {
                        ops.remove_upto(stamp);
                        model.retain(|other, _| *other > stamp);
                    }
                    1..8 => {
                        ops.remove(stamp);
                        model.remove(&stamp);
                    }
                    8..15 => {
                        let first = model.first_entry().filter(|first| *first.key() < stamp);
                        prop_assert_eq!(ops.pop_before(stamp.time), first.map(|first| first.remove_entry()));
                    }
                    by => {
                        ops.insert(stamp, Action::Add(by));
                        model.insert(stamp, Action::Add(by));
                    }
                }
                prop_assert!(ops.since(stamp).eq(model.range(stamp..).map(|(&stamp, &action)| (stamp, action))));
                prop_assert_eq!(ops.is_empty(), model.is_empty());
            }
            prop_assert!(ops.iter().eq(model));
        }
    }
}
