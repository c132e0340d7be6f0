//! An ordered map that finds most keys through a hash index.
//!
//! A search in a tree of 100,000 keys misses the CPU cache a dozen times. A hash table would not, but it has no order,
//! and its hash function must be the same in every run, so an attacker could choose colliding keys. The tree therefore
//! holds all keys, and a [`HashIndex`] lets most searches skip it. Colliding keys cost only a tree search.

use std::collections::BTreeMap;
use std::ops::RangeBounds;

use super::hash_index::HashIndex;

/// Number of rows per chunk. A table grows one chunk at a time, so it never moves all its rows.
const CHUNK: usize = 1 << 10;

/// The key of a [`Table`].
pub(super) trait Key: Ord + Clone {
    /// Returns a hash that is the same in every run.
    fn tag(&self) -> u32;
}

/// An ordered map. It takes only one word when empty, because most Redis keys have no fields or members.
#[derive(Clone, Debug)]
pub(super) struct Table<K, V>(Option<Box<Rows<K, V>>>);

/// Keys with their values, in consecutively numbered rows.
#[derive(Clone, Debug)]
struct Rows<K, V> {
    chunks: Vec<Vec<(K, V)>>,
    numbers: BTreeMap<K, u32>,
    index: HashIndex,
}

impl<K, V> Default for Table<K, V> {
    fn default() -> Self {
        Self(None)
    }
}

impl<K: Key, V: Default> Table<K, V> {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    pub(super) fn get(&self, key: &K) -> Option<&V> {
        let rows = self.0.as_ref()?;
        let tag = key.tag();
        let number = match rows.indexed_row(tag, key) {
            Some(number) => number,
            None if rows.index.has_all_of(tag) => return None,
            None => *rows.numbers.get(key)?,
        };
        Some(&rows.at(number).1)
    }

    /// Returns the value of a key, inserting the default if there is none.
    pub(super) fn or_default(&mut self, key: &K) -> &mut V {
        let empty = || Box::new(Rows { chunks: Vec::new(), numbers: BTreeMap::new(), index: HashIndex::default() });
        let (rows, tag) = (self.0.get_or_insert_with(empty), key.tag());
        let number = rows.indexed_row(tag, key).unwrap_or_else(|| rows.find_or_insert(tag, key));
        &mut rows.at_mut(number).1
    }

    pub(super) fn remove(&mut self, key: &K) {
        self.0.take_if(|rows| {
            rows.remove(key);
            rows.numbers.is_empty()
        });
    }

    /// Retains the values for which `keeps` returns true. The predicate may modify them.
    pub(super) fn retain(&mut self, mut keeps: impl FnMut(&mut V) -> bool) {
        let all = self.0.iter_mut().flat_map(|rows| rows.chunks.iter_mut().flatten());
        let gone: Vec<K> = all.filter_map(|(key, value)| (!keeps(value)).then(|| key.clone())).collect();
        gone.iter().for_each(|key| self.remove(key));
    }

    /// Iterates over this range of keys, in order.
    pub(super) fn range<R: RangeBounds<K>>(&self, keys: R) -> impl Iterator<Item = (&K, &V)> + use<'_, K, V, R> {
        let rows = self.0.as_ref();
        rows.map(|rows| rows.numbers.range(keys).map(|(key, &number)| (key, &rows.at(number).1))).into_iter().flatten()
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&K, &V)> {
        self.range(..)
    }
}

impl<K: Key, V: Default> Rows<K, V> {
    fn at(&self, number: u32) -> &(K, V) {
        &self.chunks[number as usize / CHUNK][number as usize % CHUNK]
    }

    fn at_mut(&mut self, number: u32) -> &mut (K, V) {
        &mut self.chunks[number as usize / CHUNK][number as usize % CHUNK]
    }

    fn indexed_row(&self, tag: u32, key: &K) -> Option<u32> {
        self.index.of(tag).find(|&number| self.at(number).0 == *key)
    }

    /// Finds or creates the row of a key that is not in the hash index, and indexes it.
    fn find_or_insert(&mut self, tag: u32, key: &K) -> u32 {
        assert!(self.numbers.len() < u32::MAX as usize, "a table has fewer than 2³² keys");
        let next = self.numbers.len() as u32;
        let number = *self.numbers.entry(key.clone()).or_insert(next);
        self.index.add(tag, number);
        if number == next {
            let row = (key.clone(), V::default());
            match self.chunks.last_mut().filter(|chunk| chunk.len() < CHUNK) {
                Some(chunk) => chunk.push(row),
                None => self.chunks.push(vec![row]),
            }
            self.fit_index();
        }
        number
    }

    /// Removes a row by moving the last one into its place.
    fn remove(&mut self, key: &K) {
        let Some(number) = self.numbers.remove(key) else { return };
        let last = self.numbers.len() as u32;
        self.index.remove(key.tag(), number);
        let moved = self.chunks.last_mut().and_then(Vec::pop).filter(|_| number != last);
        self.chunks.pop_if(|chunk| chunk.is_empty());
        if let Some((key, value)) = moved {
            self.index.remove(key.tag(), last);
            self.index.add(key.tag(), number);
            self.numbers.insert(key.clone(), number);
            *self.at_mut(number) = (key, value);
        }
        self.fit_index();
    }

    fn fit_index(&mut self) {
        self.index.fit(self.numbers.len(), self.chunks.iter().flatten().map(|(key, _)| key.tag()));
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use rumormill_core::Rng;
    use rumormill_core::rng::mix;

    use super::*;

    /// A test key, as (value, number of distinct hashes). Few distinct hashes force collisions.
    impl Key for (u64, u64) {
        fn tag(&self) -> u32 {
            (mix(self.0) % self.1) as u32
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(48))]
        #[test]
        fn a_table_behaves_like_an_ordered_map_despite_hash_collisions(
            seed: u64,
            keys in prop::sample::select(vec![3, 40, 3 * CHUNK as u64]),
            hashes in prop::sample::select(vec![1, 7, u64::MAX]),
        ) {
            let (mut table, mut model, mut rng) = (Table::<_, u64>::default(), BTreeMap::new(), Rng::new(seed));
            for removals in [0.1, 1.0, 0.5] {
                for step in 0..4 * keys {
                    let key = (rng.below(keys), hashes);
                    prop_assert_eq!(table.get(&key), model.get(&key));
                    if rng.chance(removals) {
                        table.remove(&key);
                        model.remove(&key);
                    } else {
                        *table.or_default(&key) += step;
                        *model.entry(key).or_default() += step;
                    }
                    prop_assert_eq!(table.is_empty(), model.is_empty());
                }
                prop_assert!(table.iter().eq(&model));
                table.retain(|value| *value % 5 != 0);
                model.retain(|_, value| *value % 5 != 0);
                prop_assert!(table.range((keys / 2, 0)..).eq(model.range((keys / 2, 0)..)));
            }
        }
    }

    #[test]
    fn the_hash_index_covers_nearly_all_keys() {
        let mut table = Table::<_, ()>::default();
        (0..30_000).for_each(|number| *table.or_default(&(number, u64::MAX)));
        (0..10_000).for_each(|number| table.remove(&(number, u64::MAX)));
        let rows = table.0.unwrap();
        let without = rows.numbers.keys().filter(|key| rows.indexed_row(key.tag(), key).is_none()).count();
        assert!(without < 600, "{without} of 20,000");
    }
}
