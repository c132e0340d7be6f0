//! A map keyed by session. Every call looks up a session, so lookups are hashed; iteration, for the disk or for
//! display, is in key order.

use std::collections::BTreeSet;
use std::ops::Bound;

use hashbrown::HashTable;
use hashbrown::hash_table::Entry;
use rumormill_core::rng::mix;
use serde::ser::{Serialize, SerializeMap as _, Serializer};

use super::SessionId;

#[derive(Clone, Debug)]
pub(super) struct BySession<T> {
    entries: HashTable<(SessionId, T)>,
    order: BTreeSet<SessionId>,
}

/// Hashes deterministically. Session ids are random, so an attacker cannot choose colliding ones.
#[inline]
fn hash(id: SessionId) -> u64 {
    mix(id.0 as u64 ^ (id.0 >> 64) as u64)
}

impl<T> Default for BySession<T> {
    fn default() -> Self {
        Self { entries: HashTable::new(), order: BTreeSet::new() }
    }
}

impl<T> BySession<T> {
    pub(super) fn len(&self) -> usize {
        self.entries.len()
    }

    #[inline]
    pub(super) fn get(&self, id: SessionId) -> Option<&T> {
        self.entries.find(hash(id), |(other, _)| *other == id).map(|(_, value)| value)
    }

    #[inline]
    pub(super) fn get_mut(&mut self, id: SessionId) -> Option<&mut T> {
        self.entries.find_mut(hash(id), |(other, _)| *other == id).map(|(_, value)| value)
    }

    pub(super) fn get_or_insert_with(&mut self, id: SessionId, make: impl FnOnce() -> T) -> &mut T {
        let order = &mut self.order;
        let entry = self.entries.entry(hash(id), |(other, _)| *other == id, |(other, _)| hash(*other));
        let made = entry.or_insert_with(|| {
            order.insert(id);
            (id, make())
        });
        &mut made.into_mut().1
    }

    pub(super) fn insert(&mut self, id: SessionId, value: T) {
        match self.entries.entry(hash(id), |(other, _)| *other == id, |(other, _)| hash(*other)) {
            Entry::Occupied(mut before) => before.get_mut().1 = value,
            Entry::Vacant(place) => {
                self.order.insert(id);
                place.insert((id, value));
            }
        }
    }

    pub(super) fn remove(&mut self, id: SessionId) -> Option<T> {
        let found = self.entries.find_entry(hash(id), |(other, _)| *other == id).ok()?;
        self.order.remove(&id);
        Some(found.remove().0.1)
    }

    /// Iterates in key order, starting after `last` if it is given.
    pub(super) fn after(&self, last: Option<SessionId>) -> impl Iterator<Item = (SessionId, &T)> {
        let from = last.map_or(Bound::Unbounded, Bound::Excluded);
        self.order.range((from, Bound::Unbounded)).filter_map(|&id| Some((id, self.get(id)?)))
    }
}

/// Serializes as a map, in key order.
impl<T: Serialize> Serialize for BySession<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(Some(self.len()))?;
        self.after(None).try_for_each(|(id, value)| map.serialize_entry(&id, value))?;
        map.end()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_session_map_behaves_like_an_ordered_map(steps in prop::collection::vec((0..20_u128, prop::option::of(0..9_u8)), 0..200)) {
            let (mut entries, mut model) = (BySession::default(), BTreeMap::new());
            for (number, value) in steps {
                // Ids whose halves have the same XOR have the same hash.
                let id = SessionId(number << 64 | number);
                match value {
                    Some(value) => {
                        entries.insert(id, value);
                        model.insert(id, value);
                    }
                    None => prop_assert_eq!(entries.remove(id), model.remove(&id)),
                }
                prop_assert_eq!((entries.get(id), entries.len()), (model.get(&id), model.len()));
            }
            prop_assert!(entries.after(None).eq(model.iter().map(|(&id, value)| (id, value))));
            let middle = SessionId(10 << 64 | 10);
            let after = model.iter().filter(|(id, _)| **id > middle).map(|(&id, value)| (id, value));
            prop_assert!(entries.after(Some(middle)).eq(after));
            prop_assert_eq!(postcard::to_vec(&entries).unwrap(), postcard::to_vec(&model).unwrap());
        }
    }
}
