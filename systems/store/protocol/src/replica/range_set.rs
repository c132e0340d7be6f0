//! A set of numbers that has few gaps, stored as ranges.

use serde::{Deserialize, Serialize};
use smallvec::SmallVec;

/// Maximum number of disjoint ranges. A session whose call numbers need more has its updates refused.
const MAX_RANGES: usize = 1024;

/// A set of numbers, stored as sorted disjoint ranges.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub(super) struct RangeSet(SmallVec<(u64, u64), 1>);

impl RangeSet {
    #[inline]
    pub(super) fn contains(&self, number: u64) -> bool {
        let index = self.0.partition_point(|&(_, last)| last < number);
        self.0.get(index).is_some_and(|&(first, _)| first <= number)
    }

    /// Inserts a number and returns whether it was new.
    #[inline]
    pub(super) fn insert(&mut self, number: u64) -> bool {
        if let Some((_, last)) = self.0.last_mut()
            && last.checked_add(1) == Some(number)
        {
            *last = number;
            return true;
        }
        let index = self.0.partition_point(|&(_, last)| last < number);
        if self.0.get(index).is_some_and(|&(first, _)| first <= number) {
            return false;
        }
        let joins_left = index > 0 && self.0[index - 1].1 + 1 == number;
        let joins_right = self.0.get(index).is_some_and(|&(first, _)| number + 1 == first);
        match (joins_left, joins_right) {
            (true, true) => {
                self.0[index - 1].1 = self.0[index].1;
                self.0.remove(index);
            }
            (true, false) => self.0[index - 1].1 = number,
            (false, true) => self.0[index].0 = number,
            (false, false) => self.0.insert(index, (number, number)),
        }
        true
    }

    /// Inserts all numbers from 1 to `number`.
    pub(super) fn fill(&mut self, number: u64) {
        if number == 0 {
            return;
        }
        let covered = self.0.partition_point(|&(first, _)| first <= number.saturating_add(1));
        let last = self.0[..covered].last().map_or(number, |&(_, last)| last.max(number));
        self.0.drain(..covered);
        self.0.insert(0, (1, last));
    }

    pub(super) fn last(&self) -> u64 {
        self.0.last().map_or(0, |&(_, last)| last)
    }

    pub(super) fn has_gaps(&self) -> bool {
        self.0.len() > 1
    }

    #[inline]
    pub(super) fn is_full(&self) -> bool {
        self.0.len() >= MAX_RANGES
    }

    /// Returns whether the ranges are sorted, disjoint and not adjacent, which a deserialized set may violate.
    pub(super) fn is_sound(&self) -> bool {
        let ordered = self.0.windows(2).all(|pair| pair[0].1 < pair[1].0.saturating_sub(1));
        ordered && self.0.iter().all(|&(first, last)| first <= last && last < u64::MAX)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_range_set_behaves_like_a_set(steps in prop::collection::vec((0..8_u8, 0..60_u64), 0..120)) {
            let (mut numbers, mut model) = (RangeSet::default(), BTreeSet::new());
            for (kind, number) in steps {
                if kind == 0 {
                    numbers.fill(number);
                    model.extend(1..=number);
                } else if number > 0 {
                    prop_assert_eq!(numbers.insert(number), model.insert(number));
                }
                prop_assert!(numbers.is_sound(), "{:?}", numbers);
                prop_assert_eq!(numbers.last(), model.last().copied().unwrap_or(0));
                (1..62).for_each(|n| assert_eq!(numbers.contains(n), model.contains(&n)));
            }
        }
    }
}
