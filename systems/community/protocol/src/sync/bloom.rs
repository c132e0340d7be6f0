//! Dispersy's synchronization: a Bloom filter of one range of records, chosen at random with a bias towards new ones.

use rumormill_core::rng::mix;
use rumormill_core::{Bytes, Rng};
use serde::{Deserialize, Serialize};

use super::{Have, Index, Key, Query};

/// The filter's size and number of hash functions, chosen for a false-positive rate of 1 % at full capacity.
const BYTES: usize = 1264;
const HASHES: u64 = 7;
pub(super) const CAPACITY: usize = 1055;

/// A Bloom filter of keys. Each round uses a new salt, so that false positives do not repeat.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BloomFilter {
    salt: u8,
    bits: Bytes,
}

impl std::fmt::Debug for BloomFilter {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} bytes", self.bits.len())
    }
}

fn bits(key: Key, salt: u8, bytes: usize) -> impl Iterator<Item = (usize, u8)> {
    let seed = mix(key.halves()[0] as u64 ^ u64::from(salt));
    (0..HASHES).map(move |round| {
        let hash = mix(seed.wrapping_add(round));
        (((hash >> 3) % bytes as u64) as usize, 1 << (hash & 7))
    })
}

impl BloomFilter {
    pub(super) fn contains(&self, key: Key) -> bool {
        !self.bits.is_empty() && bits(key, self.salt, self.bits.len()).all(|(byte, bit)| self.bits[byte] & bit != 0)
    }
}

impl Query {
    /// Returns the Bloom filter query for one sync round. `now` is the member's global time.
    pub fn bloom(index: &Index, now: u64, rng: &mut Rng) -> Self {
        let count = index.count();
        // Pick a pivot time. Its age is exponentially distributed, with a mean of half the current global time.
        let age = (-libm::log(1.0 - rng.unit()) * now as f64 / 2.0) as u64;
        let pivot = if age < now { now - age } else { rng.below(now.max(1)) };
        let position = index.position(Key::at(pivot));
        let starts = [position.saturating_sub(CAPACITY), position.min(count.saturating_sub(CAPACITY))];
        let bound = |position: usize, otherwise| {
            let previous = position.checked_sub(1).and_then(|previous| index.key(previous));
            index.key(position).zip(previous).map_or(otherwise, |(key, previous)| key.bound_after(previous))
        };
        // Pick the side of the pivot that spans more time, since the sparser range is likelier to be missing records.
        let [left, right] = starts.map(|start| [bound(start, Key::MIN), bound(start + CAPACITY, Key::MAX)]);
        let width = |[lower, upper]: [Key; 2]| upper.time.min(now).saturating_sub(lower.time);
        let range = if width(left) > width(right) { left } else { right };
        let (salt, mut filter) = (rng.next_u64() as u8, vec![0; BYTES]);
        index
            .keys(index.positions(range))
            .flat_map(|key| bits(key, salt, BYTES))
            .for_each(|(byte, bit)| filter[byte] |= bit);
        Self { range, have: Have::Bloom(BloomFilter { salt, bits: filter.into() }) }
    }
}
