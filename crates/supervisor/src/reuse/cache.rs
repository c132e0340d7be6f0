//! Keeps results by a hash of all that led to them, within a budget of memory.

use std::hash::Hash;

use lru::LruCache;
use xxhash_rust::xxh3::Xxh3Default;

/// About what an entry takes besides the data of its value.
const ENTRY_BYTES: usize = 192;

/// Stands for a sequence of inputs. A collision would give a wrong result, so it has 128 bits.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Key(u128);

impl Key {
    /// Returns the key of this sequence with one more input.
    pub fn then(self, input: &impl Hash) -> Self {
        let mut hasher = Xxh3Default::new();
        (self, input).hash(&mut hasher);
        Self(hasher.digest128())
    }
}

impl From<Key> for u128 {
    fn from(key: Key) -> Self {
        key.0
    }
}

pub(crate) struct Cache<Value> {
    /// Each value with its size.
    entries: LruCache<Key, (Value, usize)>,
    bytes: usize,
}

impl<Value> Default for Cache<Value> {
    fn default() -> Self {
        Self { entries: LruCache::unbounded(), bytes: 0 }
    }
}

impl<Value> Cache<Value> {
    pub const fn bytes(&self) -> usize {
        self.bytes
    }

    pub fn get(&mut self, key: Key) -> Option<&Value> {
        self.entries.get(&key).map(|(value, _)| value)
    }

    pub fn remove(&mut self, key: Key) {
        self.bytes -= self.entries.pop(&key).map_or(0, |(_, bytes)| bytes);
    }

    /// Adds a value unless it alone exceeds the budget, and evicts those that were used least recently.
    pub fn insert(&mut self, key: Key, value: Value, bytes: usize, budget: usize) {
        let bytes = ENTRY_BYTES + bytes;
        if bytes <= budget {
            self.remove(key);
            self.entries.put(key, (value, bytes));
            self.bytes += bytes;
        }
        self.shrink_to(budget);
    }

    pub fn shrink_to(&mut self, budget: usize) {
        while self.bytes > budget
            && let Some((_, (_, bytes))) = self.entries.pop_lru()
        {
            self.bytes -= bytes;
        }
    }
}

#[test]
fn the_least_recently_used_values_make_room() {
    let mut cache = Cache::default();
    let key = |name: char| Key::default().then(&name);
    for (name, bytes) in [('a', 4_000), ('b', 4_000), ('c', 4_000), ('c', 4_000), ('d', 20_000)] {
        cache.insert(key(name), name, bytes, 10_000);
        cache.get(key('a'));
    }
    assert_eq!("abcd".chars().filter_map(|name| cache.get(key(name)).copied()).collect::<String>(), "ac");
}
