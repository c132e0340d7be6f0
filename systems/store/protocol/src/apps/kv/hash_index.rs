//! The hash index of a [`Table`](super::table::Table): a set-associative cache from a key's hash to candidate rows.

/// The associativity, chosen so that a set fills one cache line. A key whose set is full is not indexed.
const WAYS: usize = 8;

/// A key's hash and the index of its row in the table.
type IndexEntry = (u32, u32);

/// No row has this number.
const NO_ROW: u32 = u32::MAX;

/// Marks an unused entry of a set that has never been full, and so has all of its keys.
const FREE: IndexEntry = (0, NO_ROW);

/// Marks an unused entry of any other set.
const VACATED: IndexEntry = (1, NO_ROW);

#[derive(Clone, Copy, Debug)]
#[repr(align(64))]
struct Set([IndexEntry; WAYS]);

/// An index from key hashes to table rows. It is lossy: a few keys may be missing.
#[derive(Clone, Debug)]
pub(super) struct HashIndex {
    /// The cache sets. Their number is a power of two.
    sets: Vec<Set>,
}

impl Default for HashIndex {
    fn default() -> Self {
        Self::with_sets(1)
    }
}

impl HashIndex {
    fn with_sets(count: usize) -> Self {
        Self { sets: vec![Set([FREE; WAYS]); count] }
    }

    /// Returns the indexed rows whose keys have this hash.
    #[inline]
    pub(super) fn of(&self, tag: u32) -> impl Iterator<Item = u32> {
        let Set(index) = &self.sets[self.set(tag)];
        index.iter().filter(move |entry| entry.0 == tag && entry.1 != NO_ROW).map(|&(_, row)| row)
    }

    /// Whether all rows whose keys have this hash are indexed.
    #[inline]
    pub(super) fn has_all_of(&self, tag: u32) -> bool {
        self.sets[self.set(tag)].0.contains(&FREE)
    }

    /// Indexes a row that is not indexed yet, if its set has room.
    pub(super) fn add(&mut self, tag: u32, row: u32) {
        self.replace(tag, self.unused(tag), (tag, row));
    }

    pub(super) fn remove(&mut self, tag: u32, row: u32) {
        self.replace(tag, (tag, row), self.unused(tag));
    }

    /// Resizes the index for `keys` keys, whose hashes are `tags`, by row. Sets are at most half full on average, so
    /// about 1 % of the keys do not fit.
    pub(super) fn fit(&mut self, keys: usize, tags: impl Iterator<Item = u32>) {
        let needed = keys.div_ceil(WAYS / 2).next_power_of_two();
        if (needed..=4 * needed).contains(&self.sets.len()) {
            return;
        }
        *self = Self::with_sets(needed);
        for (row, tag) in (0..).zip(tags) {
            self.add(tag, row);
        }
    }

    /// Returns the mark of the unused entries in a hash's set.
    fn unused(&self, tag: u32) -> IndexEntry {
        if self.has_all_of(tag) { FREE } else { VACATED }
    }

    fn set(&self, tag: u32) -> usize {
        tag as usize & (self.sets.len() - 1)
    }

    fn replace(&mut self, tag: u32, old: IndexEntry, new: IndexEntry) {
        let set = self.set(tag);
        if let Some(entry) = self.sets[set].0.iter_mut().find(|entry| **entry == old) {
            *entry = new;
        }
    }
}
