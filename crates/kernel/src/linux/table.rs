//! A map whose keys the kernel hands out itself.

use std::collections::BTreeMap;
use std::ops::{Deref, DerefMut, Index, IndexMut};

/// Indexing is for keys that must exist, such as the process of a thread. A key that a program has given needs `get`.
#[derive(Clone)]
pub struct Table<K, V>(BTreeMap<K, V>);

impl<K, V> Default for Table<K, V> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}

impl<K: Copy, V> Table<K, V> {
    /// Returns the keys of the values that pass a test, so that the caller can change the table while it visits them.
    pub fn keys_where(&self, test: impl Fn(&V) -> bool) -> Vec<K> {
        self.0.iter().filter(|(_, value)| test(value)).map(|(key, _)| *key).collect()
    }
}

impl<K, V> Deref for Table<K, V> {
    type Target = BTreeMap<K, V>;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl<K, V> DerefMut for Table<K, V> {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.0
    }
}

impl<K: Ord, V> Index<K> for Table<K, V> {
    type Output = V;

    #[track_caller]
    fn index(&self, key: K) -> &V {
        self.0.get(&key).expect("the kernel holds only live keys")
    }
}

impl<K: Ord, V> IndexMut<K> for Table<K, V> {
    #[track_caller]
    fn index_mut(&mut self, key: K) -> &mut V {
        self.0.get_mut(&key).expect("the kernel holds only live keys")
    }
}
