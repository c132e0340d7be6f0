//! Ranges of identifiers on the ring.

use serde::{Deserialize, Serialize};

use crate::ring::Id;

/// The interval `(after, upto]` on the ring. Equal bounds denote the whole ring.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Range {
    /// The exclusive start.
    pub after: Id,
    /// The inclusive end.
    pub upto: Id,
}

impl Range {
    /// Returns whether the range contains an identifier.
    #[must_use]
    pub fn has(self, place: Id) -> bool {
        place == self.upto || place.is_between(self.after, self.upto)
    }

    /// Returns whether `other` is a subrange.
    #[must_use]
    pub fn contains(self, other: Self) -> bool {
        let is_all = self.after == self.upto;
        let (first, last) = (self.after.distance(other.after), self.after.distance(other.upto));
        is_all || (other.after != other.upto && self.has(other.upto) && first < last)
    }

    /// Returns the rest of the range beyond `after`, or `None` if nothing remains. `after` must be in the range.
    #[must_use]
    pub fn rest(self, after: Id) -> Option<Self> {
        (after != self.upto).then_some(Self { after, ..self })
    }

    /// Splits the range into one or two intervals that do not wrap around, in ring order.
    pub(super) fn intervals(self) -> impl Iterator<Item = (std::ops::Bound<Id>, std::ops::Bound<Id>)> {
        use std::ops::Bound::{Excluded, Included, Unbounded};
        let (after, upto) = (Excluded(self.after), Included(self.upto));
        let (first, second) =
            if self.after < self.upto { ((after, upto), None) } else { ((after, Unbounded), Some((Unbounded, upto))) };
        std::iter::once(first).chain(second)
    }
}

/// Returns the preceding identifier.
pub(super) fn before(place: Id) -> Id {
    Id::default().plus_power(0).distance(place)
}

/// Returns the following identifier.
pub(super) fn next(place: Id) -> Id {
    before(Id::default()).distance(place)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;

    /// Maps a small number to an identifier, preserving the order.
    fn place(number: u8) -> Id {
        let mut bytes = [0; 32];
        bytes[0] = number;
        Id::from_bytes(bytes)
    }

    proptest! {
        #[test]
        fn range_operations_match_a_set_model(after in 0..9_u8, upto in 0..9_u8, from in 0..9_u8, to in 0..9_u8) {
            let positions = |after: u8, upto: u8| -> BTreeSet<u8> {
                let mut met = BTreeSet::new();
                let mut at = after;
                loop {
                    at = (at + 1) % 9;
                    met.insert(at);
                    if at == upto { return met; }
                }
            };
            let (range, other) =
                (Range { after: place(after), upto: place(upto) }, Range { after: place(from), upto: place(to) });
            let (mine, theirs) = (positions(after, upto), positions(from, to));
            let circle: BTreeSet<Id> = (0..9).map(place).collect();
            prop_assert!((0..9).all(|at| range.has(place(at)) == mine.contains(&at)));
            let intervals = range.intervals().flat_map(|interval| circle.range(interval).copied());
            let held: BTreeSet<Id> = intervals.collect();
            prop_assert_eq!(held, mine.iter().map(|&at| place(at)).collect::<BTreeSet<Id>>());
            if after != upto && from != to {
                prop_assert_eq!(range.contains(other), theirs.is_subset(&mine));
            }
        }
    }

    #[test]
    fn identifiers_wrap_around_at_zero() {
        assert_eq!(before(Id::default()).to_bytes(), [255; 32]);
        assert_eq!((next(before(place(1))), next(Id::default())), (place(1), Id::default().plus_power(0)));
    }
}
