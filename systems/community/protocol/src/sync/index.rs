//! An ordered set of keys with efficient range fingerprints.

use std::ops::Range;

use rumormill_core::Bytes;
use serde::{Deserialize, Serialize};

/// Maximum number of keys per chunk. A lookup scans the per-chunk totals, then the keys of a single chunk.
const CHUNK: usize = 1024;

/// A record's position in the total order: by global time, then rank, then hash.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(from = "(u64, u8, Bytes)", into = "(u64, u8, Bytes)")]
pub struct Key {
    /// The global time.
    pub time: u64,
    /// Orders records with the same global time: grants sort first and settings records last.
    pub rank: u8,
    /// The BLAKE3 hash of the signed bytes.
    pub hash: [u8; 32],
}

impl Key {
    /// A key that sorts before every record.
    pub const MIN: Self = Self { time: 0, rank: 0, hash: [0; 32] };
    /// A key that sorts after every record.
    pub const MAX: Self = Self { time: u64::MAX, ..Self::MIN };
    pub(crate) const RANK: u8 = 1;

    /// Returns a key that sorts after the grant records with global time `time`, and before its other records.
    pub(crate) const fn at(time: u64) -> Self {
        Self { time, rank: Self::RANK, ..Self::MIN }
    }

    /// Returns the key in `(previous, self]` that has the shortest encoding, for use as a range boundary.
    pub(super) fn bound_after(mut self, previous: Self) -> Self {
        let common = self.hash.iter().zip(previous.hash).take_while(|(one, other)| *one == other).count();
        let kept = if (self.time, self.rank) == (previous.time, previous.rank) { common + 1 } else { 0 };
        self.hash[kept.min(32)..].fill(0);
        self
    }

    pub(super) fn halves(&self) -> [u128; 2] {
        let halves = self.hash.as_chunks().0;
        [u128::from_le_bytes(halves[0]), u128::from_le_bytes(halves[1])]
    }
}

/// The wire encoding omits a hash's trailing zeros.
impl From<Key> for (u64, u8, Bytes) {
    fn from(key: Key) -> Self {
        let length = key.hash.iter().rposition(|&byte| byte != 0).map_or(0, |last| last + 1);
        (key.time, key.rank, key.hash[..length].into())
    }
}

impl From<(u64, u8, Bytes)> for Key {
    fn from((time, rank, hash): (u64, u8, Bytes)) -> Self {
        Self { time, rank, hash: std::array::from_fn(|index| hash.get(index).copied().unwrap_or(0)) }
    }
}

impl std::fmt::Debug for Key {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}.{:02x}{:02x}", self.time, self.hash[0], self.hash[1])
    }
}

/// The fingerprint of a set of keys: a hash of their count and the sum of their hashes.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fingerprint(pub [u8; 16]);

impl std::fmt::Debug for Fingerprint {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.0[..4].iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

/// An ordered set of keys.
#[derive(Clone, Default)]
pub struct Index {
    /// The keys in ascending order, split into non-empty chunks.
    chunks: Vec<Chunk>,
}

#[derive(Clone, Default)]
struct Chunk {
    keys: Vec<Key>,
    sum: [u128; 2],
}

fn add(sum: [u128; 2], other: [u128; 2]) -> [u128; 2] {
    [sum[0].wrapping_add(other[0]), sum[1].wrapping_add(other[1])]
}

fn sum(keys: &[Key]) -> [u128; 2] {
    keys.iter().map(Key::halves).fold([0; 2], add)
}

impl Index {
    /// Returns the number of keys.
    #[must_use]
    pub fn count(&self) -> usize {
        self.chunks.iter().map(|chunk| chunk.keys.len()).sum()
    }

    /// Returns the index of the chunk that contains this key, or into which it would be inserted.
    fn chunk(&self, key: Key) -> usize {
        self.chunks.partition_point(|chunk| chunk.keys[0] <= key).saturating_sub(1)
    }

    /// Adds a key, if it is new.
    pub fn insert(&mut self, key: Key) {
        let chunk_index = self.chunk(key);
        if self.chunks.is_empty() {
            self.chunks.push(Chunk::default());
        }
        let chunk = &mut self.chunks[chunk_index];
        let Err(index) = chunk.keys.binary_search(&key) else { return };
        chunk.keys.insert(index, key);
        chunk.sum = add(chunk.sum, key.halves());
        if chunk.keys.len() >= CHUNK {
            let keys = chunk.keys.split_off(CHUNK / 2);
            chunk.sum = sum(&chunk.keys);
            self.chunks.insert(chunk_index + 1, Chunk { sum: sum(&keys), keys });
        }
    }

    /// Removes a key, if present.
    pub fn remove(&mut self, key: Key) {
        let chunk_index = self.chunk(key);
        let Some(chunk) = self.chunks.get_mut(chunk_index) else { return };
        let Ok(index) = chunk.keys.binary_search(&key) else { return };
        chunk.keys.remove(index);
        chunk.sum = add(chunk.sum, key.halves().map(u128::wrapping_neg));
        if chunk.keys.is_empty() {
            self.chunks.remove(chunk_index);
        }
    }

    /// Returns the number of keys less than `key`.
    pub(super) fn position(&self, key: Key) -> usize {
        let (before, rest) = self.chunks.split_at(self.chunk(key));
        let within = rest.first().map_or(0, |chunk| chunk.keys.partition_point(|other| *other < key));
        before.iter().map(|chunk| chunk.keys.len()).sum::<usize>() + within
    }

    /// The positions of the keys in a range.
    pub(super) fn positions(&self, [lower, upper]: [Key; 2]) -> Range<usize> {
        self.position(lower)..self.position(upper.max(lower))
    }

    /// Returns each chunk that overlaps `positions`, along with those of its keys that lie in that range.
    fn slices(&self, positions: Range<usize>) -> impl Iterator<Item = (&Chunk, &[Key])> {
        let starts =
            self.chunks.iter().scan(0, |end, chunk| Some((std::mem::replace(end, *end + chunk.keys.len()), chunk)));
        starts
            .skip_while(move |(start, chunk)| start + chunk.keys.len() <= positions.start)
            .take_while(move |(start, _)| *start < positions.end)
            .map(move |(start, chunk)| {
                let within = positions.start.saturating_sub(start)..chunk.keys.len().min(positions.end - start);
                (chunk, &chunk.keys[within])
            })
    }

    pub(super) fn keys(&self, positions: Range<usize>) -> impl Iterator<Item = Key> {
        self.slices(positions).flat_map(|(_, keys)| keys).copied()
    }

    pub(super) fn key(&self, position: usize) -> Option<Key> {
        self.keys(position..position + 1).next()
    }

    /// Returns the fingerprint of all keys.
    #[must_use]
    pub fn fingerprint(&self) -> Fingerprint {
        self.fingerprint_of(0..self.count())
    }

    pub(super) fn fingerprint_of(&self, positions: Range<usize>) -> Fingerprint {
        let count = positions.len() as u128;
        let sums = self
            .slices(positions)
            .map(|(chunk, keys)| if keys.len() == chunk.keys.len() { chunk.sum } else { sum(keys) });
        let [low, high] = sums.fold([0; 2], add);
        let hash = blake3::hash([low, high, count].map(u128::to_le_bytes).as_flattened());
        Fingerprint(hash.as_bytes().as_chunks().0[0])
    }
}
