//! Range digests: finds the differences between two nodes' keys in a range without transferring the data.
//!
//! Range-based set reconciliation (Meyer, "Range-Based Set Reconciliation", SRDS 2023), in effect a Merkle tree whose
//! shape is chosen per query. One node sends the digest of a range. If the other's digest differs, it splits the range
//! at its own keys and returns the digests of the parts, or lists the keys once few remain. One difference among n keys
//! is found with about 16·log16(n) digests. No tree is stored or maintained.

use serde::{Deserialize, Serialize};

use super::range::{Range, before};
use super::{KeyStore, Versions};
use crate::ring::Id;

/// Number of parts into which a differing range is split.
const PARTS: usize = 16;

/// If either node has at most this many keys in a range, the keys are listed instead of splitting the range.
const LIST_THRESHOLD: usize = 16;

/// Maximum number of keys listed in one message.
pub const LISTED_KEYS_MAX: usize = 256;

/// A digest of the versions that a node stores in a range.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RangeDigest {
    /// The sum of all key fingerprints, modulo 2^128. An attacker could construct a collision, but would gain nothing,
    /// because any node that can write a key can also delete it.
    total: u128,
    keys: u32,
}

/// The result of comparing a range's digests.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Compared {
    /// The digests are equal.
    Same,
    /// The end and digest of each subrange. Each subrange begins where the previous one ends.
    Parts(Vec<(Id, RangeDigest)>),
    /// The responder's keys from the start of the range up to `upto`, listed individually.
    Keys {
        /// The inclusive end of the listed part of the range.
        upto: Id,
        /// Each key with its fingerprint.
        keys: Vec<(Id, u128)>,
    },
}

/// The differences between two nodes in a range.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Difference {
    /// The subranges that need a further comparison.
    pub ranges: Vec<Range>,
    /// Keys on the peer that are missing or different on this node.
    pub theirs: Vec<Id>,
    /// Keys on this node that are missing or different on the peer.
    pub mine: Vec<Id>,
}

/// Hashes a key's versions. Timestamps are excluded, and so are values, because a dot uniquely identifies its value.
pub(super) fn fingerprint(key: Id, versions: &Versions) -> u128 {
    let mut hasher = blake3::Hasher::new();
    hasher.update(&key.to_bytes());
    for dot in versions.seen().dots().chain(versions.dots()) {
        hasher.update(&dot.actor.0.to_le_bytes());
        hasher.update(&dot.count.to_le_bytes());
    }
    let mut first = [0; 16];
    hasher.finalize_xof().fill(&mut first);
    u128::from_le_bytes(first)
}

impl RangeDigest {
    fn add(self, key_digest: u128) -> Self {
        Self { total: self.total.wrapping_add(key_digest), keys: self.keys + 1 }
    }
}

impl KeyStore {
    /// The digest of all versions stored in a range.
    #[must_use]
    pub fn digest(&self, range: Range) -> RangeDigest {
        self.fingerprints(range).fold(RangeDigest::default(), |sum, (_, key_digest)| sum.add(key_digest))
    }

    /// Compares a peer's digest of a range with this node's.
    pub(super) fn compare(&self, range: Range, theirs: RangeDigest) -> Compared {
        let mine = self.digest(range);
        if mine == theirs {
            return Compared::Same;
        }
        if (mine.keys.min(theirs.keys) as usize) <= LIST_THRESHOLD {
            let keys: Vec<(Id, u128)> = self.fingerprints(range).take(LISTED_KEYS_MAX).collect();
            let last = keys.last().filter(|_| keys.len() == LISTED_KEYS_MAX);
            return Compared::Keys { upto: last.map_or(range.upto, |(key, _)| *key), keys };
        }
        let mut parts = Vec::with_capacity(PARTS);
        let (mut sum, mut before) = (RangeDigest::default(), 0);
        let each = (mine.keys as usize).div_ceil(PARTS);
        for (key, key_digest) in self.fingerprints(range) {
            sum = sum.add(key_digest);
            before += 1;
            if before % each == 0 && parts.len() + 1 < PARTS {
                parts.push((key, std::mem::take(&mut sum)));
            }
        }
        // The last part extends to the end of the range, where the peer may have keys too.
        match parts.last_mut() {
            Some((upto, _)) if *upto == range.upto => {}
            _ => parts.push((range.upto, sum)),
        }
        Compared::Parts(parts)
    }

    /// Computes the differences in a range from a peer's response. Returns `None` if the response is invalid.
    pub(super) fn differ(&self, range: Range, answer: Compared) -> Option<Difference> {
        let mut difference = Difference::default();
        match answer {
            Compared::Same => {}
            Compared::Parts(parts) => {
                if parts.len() > PARTS || parts.last().is_none_or(|(upto, _)| *upto != range.upto) {
                    return None;
                }
                let mut rest = Some(range);
                for (upto, sum) in parts {
                    let part = rest.filter(|rest| rest.has(upto)).map(|rest| Range { upto, ..rest })?;
                    rest = range.rest(upto).map(|rest| Range { after: upto, ..rest });
                    if self.digest(part) != sum {
                        difference.ranges.push(part);
                    }
                }
            }
            Compared::Keys { upto, keys } => {
                // The keys must be sorted clockwise from the start of the range.
                let order = |place: Id| range.after.distance(before(place));
                let is_sorted = keys.is_sorted_by(|(one, _), (next, _)| order(*one) < order(*next));
                if keys.len() > LISTED_KEYS_MAX || !range.has(upto) || !is_sorted {
                    return None;
                }
                let named = Range { upto, ..range };
                if !keys.iter().all(|(key, _)| named.has(*key)) {
                    return None;
                }
                difference.ranges.extend(range.rest(upto));
                let mut mine = self.fingerprints(named).peekable();
                for (key, key_digest) in keys {
                    while let Some((alone, _)) = mine.next_if(|(other, _)| order(*other) < order(key)) {
                        difference.mine.push(alone);
                    }
                    match mine.next_if(|(other, _)| *other == key) {
                        Some((_, same)) if same == key_digest => {}
                        Some(_) => {
                            difference.theirs.push(key);
                            difference.mine.push(key);
                        }
                        None => difference.theirs.push(key),
                    }
                }
                difference.mine.extend(mine.map(|(alone, _)| alone));
            }
        }
        Some(difference)
    }
}
