//! A fast hasher for peer and event ids; a long run performs a billion lookups.

use std::collections::{HashMap, HashSet};
use std::hash::{BuildHasher, Hasher, RandomState};

/// A map keyed by peer or event ids. They come from untrusted files, so the hash is randomly keyed to prevent HashDoS.
pub(crate) type FastMap<K, V> = HashMap<K, V, Keyed>;

/// A set with the hash of [`FastMap`].
pub(crate) type FastSet<K> = HashSet<K, Keyed>;

/// Builds hashers with one random key.
#[derive(Clone, Debug)]
pub(crate) struct Keyed(u64);

impl Default for Keyed {
    fn default() -> Self {
        Self(RandomState::new().hash_one(0_u64) | 1)
    }
}

impl BuildHasher for Keyed {
    type Hasher = Folding;

    fn build_hasher(&self) -> Folding {
        Folding { key: self.0, hash: 0 }
    }
}

/// A keyed folded-multiply hash, in which each input bit affects each output bit.
#[derive(Debug)]
pub(crate) struct Folding {
    key: u64,
    hash: u64,
}

impl Folding {
    fn fold(one: u64, other: u64) -> u64 {
        let product = u128::from(one) * u128::from(other);
        product as u64 ^ (product >> 64) as u64
    }
}

impl Hasher for Folding {
    fn finish(&self) -> u64 {
        self.hash
    }

    fn write(&mut self, bytes: &[u8]) {
        bytes.iter().for_each(|&byte| self.write_u64(byte.into()));
    }

    fn write_u64(&mut self, number: u64) {
        let mixed = Self::fold(self.hash ^ number ^ self.key, 0x9e37_79b9_7f4a_7c15);
        self.hash = Self::fold(mixed, self.key);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hashes_of_consecutive_ids_rarely_collide() {
        let keyed = Keyed::default();
        let ids = (1..100_u64).flat_map(|peer| (0..100).map(move |count| peer << 40 | count));
        let hashes: HashSet<u64> = ids.map(|id| keyed.hash_one(id) >> 48 << 8 | keyed.hash_one(id) & 0xff).collect();
        assert!(hashes.len() > 9_800, "{}", hashes.len());
        assert_ne!(Keyed::default().hash_one(1_u64), keyed.hash_one(1_u64), "each map has its own key");
    }
}
