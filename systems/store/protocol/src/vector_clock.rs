//! Vector clocks (the paper's multipart timestamps): sets of updates, represented by one count per update stream.
//!
//! Ladin, Liskov, Shrira and Ghemawat, "Providing High Availability Using Lazy Replication" (TOCS 10(4), 1992), section
//! 2. The updates of one incarnation of a replica form a stream, numbered from 1, and a timestamp gives the length of a
//! prefix of each stream. Timestamps form a lattice: they are compared and merged entry by entry.

use std::cmp::Ordering;
use std::fmt;

use rumormill_core::PeerId;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize};
use smallvec::SmallVec;

/// Maximum number of entries in a timestamp. Retired streams do not count once all members have executed them.
pub const MAX_SLOTS: usize = 128;

/// Number of entries stored without allocation: one per replica of a typical store.
const USUAL_PARTS: usize = 3;

/// The key of a vector-clock entry. It identifies an incarnation's update stream or the stream of forced updates.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Slot {
    /// The replica that numbers the stream's updates.
    pub replica: PeerId,
    /// The replica's incarnation. Every restart begins a new one, so that no update number is reused.
    pub incarnation: u32,
}

impl Slot {
    /// The stream of the totally ordered forced updates. No peer has this id.
    pub const FORCED: Self = Self { replica: PeerId(0), incarnation: 0 };

    /// The vector-clock entry that counts retired incarnations, in the order that the consensus group agreed on. A
    /// count of n stands for all updates of the first n incarnations to retire. When an operation skips a permanently
    /// lost dependency, this entry records the skip for the operations that depend on it.
    pub const RETIRED: Self = Self { replica: PeerId(0), incarnation: 1 };
}

impl fmt::Debug for Slot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            &Self::FORCED => f.write_str("F"),
            &Self::RETIRED => f.write_str("E"),
            Self { replica, incarnation: 0 } => write!(f, "{replica}"),
            Self { replica, incarnation } => write!(f, "{replica}.{incarnation:x}"),
        }
    }
}

/// A vector clock. Entries are sorted by slot, and zero entries are omitted.
#[derive(Default, PartialEq, Eq, Hash, Serialize)]
#[serde(transparent)]
pub struct Timestamp(SmallVec<(Slot, u64), USUAL_PARTS>);

/// Copies the entries in bulk, which `derive` would not do. This matters because every call clones a label or two.
impl Clone for Timestamp {
    #[inline]
    fn clone(&self) -> Self {
        Self(SmallVec::from(&self.0[..]))
    }
}

impl Timestamp {
    /// Returns the empty timestamp.
    #[must_use]
    #[inline]
    pub fn new() -> Self {
        Self(SmallVec::new())
    }

    /// Returns whether the timestamp covers no updates.
    #[must_use]
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the number of nonzero entries.
    #[must_use]
    #[inline]
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Returns the number of updates of this stream that the timestamp covers.
    #[must_use]
    #[inline]
    pub fn get(&self, slot: Slot) -> u64 {
        let parts = self.0.as_slice();
        self.place(slot).map_or(0, |place| parts[place].1)
    }

    /// Sets one entry. Zero removes it.
    pub fn set(&mut self, slot: Slot, count: u64) {
        match (self.place(slot), count) {
            (Ok(place), 0) => drop(self.0.remove(place)),
            (Ok(place), count) => self.0[place].1 = count,
            (Err(_), 0) => {}
            (Err(place), count) => self.0.insert(place, (slot, count)),
        }
    }

    /// Raises one entry to at least `count`.
    #[inline]
    pub fn raise(&mut self, slot: Slot, count: u64) {
        match self.place(slot) {
            Ok(place) => {
                let part = &mut self.0.as_mut_slice()[place];
                part.1 = part.1.max(count);
            }
            Err(place) if count > 0 => self.0.insert(place, (slot, count)),
            Err(_) => {}
        }
    }

    /// Merges `other` into this timestamp by taking the entrywise maximum (the least upper bound).
    #[inline]
    pub fn merge(&mut self, other: &Self) {
        if self.is_empty() {
            *self = other.clone();
            return;
        }
        for (slot, count) in other.parts() {
            self.raise(slot, count);
        }
    }

    /// Returns the entrywise minimum of both timestamps, their greatest lower bound.
    #[must_use]
    pub fn meet(&self, other: &Self) -> Self {
        let both = self.parts().map(|(slot, count)| (slot, count.min(other.get(slot))));
        Self(both.filter(|&(_, count)| count > 0).collect())
    }

    /// Returns whether this timestamp covers every update that `other` does.
    #[must_use]
    #[inline]
    pub fn covers(&self, other: &Self) -> bool {
        // Both are sorted, so one pass suffices.
        let mut mine = self.0.iter();
        other.0.iter().all(|&(slot, count)| {
            mine.by_ref().find(|(own, _)| *own >= slot).is_some_and(|&(own, have)| own == slot && have >= count)
        })
    }

    /// Returns the nonzero entries, sorted by slot.
    #[inline]
    pub fn parts(&self) -> impl Iterator<Item = (Slot, u64)> + '_ {
        self.0.iter().copied()
    }

    #[inline]
    fn place(&self, slot: Slot) -> Result<usize, usize> {
        self.0.as_slice().binary_search_by(|(own, _)| own.cmp(&slot))
    }
}

/// The lattice order: the greater timestamp covers the smaller one, and concurrent ones are incomparable.
impl PartialOrd for Timestamp {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        match (self.covers(other), other.covers(self)) {
            (true, true) => Some(Ordering::Equal),
            (true, false) => Some(Ordering::Greater),
            (false, true) => Some(Ordering::Less),
            (false, false) => None,
        }
    }
}

impl FromIterator<(Slot, u64)> for Timestamp {
    fn from_iter<I: IntoIterator<Item = (Slot, u64)>>(parts: I) -> Self {
        let mut timestamp = Self::new();
        for (slot, count) in parts {
            timestamp.raise(slot, count);
        }
        timestamp
    }
}

impl fmt::Debug for Timestamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("⟨")?;
        for (place, (slot, count)) in self.parts().enumerate() {
            write!(f, "{}{slot:?}:{count}", if place == 0 { "" } else { " " })?;
        }
        f.write_str("⟩")
    }
}

/// Rejects input that is not in canonical form.
impl<'de> Deserialize<'de> for Timestamp {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let parts = SmallVec::<(Slot, u64), USUAL_PARTS>::deserialize(deserializer)?;
        if parts.len() > MAX_SLOTS {
            return Err(D::Error::custom(format!(
                "a vector timestamp with {} entries; the limit is {MAX_SLOTS}",
                parts.len()
            )));
        }
        let in_order = parts.windows(2).all(|pair| pair[0].0 < pair[1].0);
        if !in_order || parts.iter().any(|&(_, count)| count == 0) {
            return Err(D::Error::custom("a vector timestamp with unsorted or zero entries"));
        }
        Ok(Self(parts))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn slot(number: u64) -> Slot {
        Slot { replica: PeerId(number), incarnation: 0 }
    }

    fn timestamps() -> impl Strategy<Value = Timestamp> {
        prop::collection::vec((0..6_u64, 0..4_u64), 0..8)
            .prop_map(|parts| parts.into_iter().map(|(number, count)| (slot(number), count)).collect())
    }

    proptest! {
        #[test]
        fn merge_computes_least_upper_bound(a in timestamps(), b in timestamps(), c in timestamps()) {
            let merged = |left: &Timestamp, right: &Timestamp| { let mut all = left.clone(); all.merge(right); all };
            let both = merged(&a, &b);
            prop_assert!(both.covers(&a) && both.covers(&b));
            prop_assert_eq!(&both, &merged(&b, &a));
            prop_assert_eq!(merged(&both, &c), merged(&a, &merged(&b, &c)));
            prop_assert_eq!(&merged(&both, &both), &both);
            // A timestamp covers the merge of `a` and `b` exactly if it covers both.
            prop_assert_eq!(c.covers(&both), c.covers(&a) && c.covers(&b));
            let meet = a.meet(&b);
            prop_assert_eq!(meet.covers(&c), a.covers(&c) && b.covers(&c));
            prop_assert_eq!(&meet, &b.meet(&a));
        }

        #[test]
        fn timestamps_are_compared_entry_by_entry(a in timestamps(), b in timestamps()) {
            let parts = (0..6).map(slot).all(|slot| b.get(slot) <= a.get(slot));
            prop_assert_eq!(a.covers(&b), parts);
            prop_assert_eq!(a == b, a.partial_cmp(&b) == Some(Ordering::Equal));
        }

        #[test]
        fn timestamp_round_trips_through_postcard(a in timestamps()) {
            let bytes = postcard::to_vec(&a).unwrap();
            prop_assert_eq!(postcard::from_bytes::<Timestamp>(&bytes).unwrap(), a);
        }

        #[test]
        fn non_canonical_encodings_are_rejected(parts in prop::collection::vec((0..4_u64, 0..3_u64), 0..5)) {
            let parts: Vec<(Slot, u64)> = parts.into_iter().map(|(number, count)| (slot(number), count)).collect();
            let bytes = postcard::to_vec(&parts).unwrap();
            match postcard::from_bytes::<Timestamp>(&bytes) {
                Ok(timestamp) => prop_assert_eq!(timestamp.parts().collect::<Vec<_>>(), parts),
                Err(_) => prop_assert!(
                    parts.iter().any(|&(_, count)| count == 0) || parts.windows(2).any(|pair| pair[0].0 >= pair[1].0)
                ),
            }
        }
    }
}
