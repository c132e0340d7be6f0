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

/// Parts that a range is split into.
const PARTS: usize = 16;

/// Keys in a range that are named rather than split, when one of the two has no more.
const FEW: usize = 16;

/// Keys named in one message, at most.
pub const NAMED_MAX: usize = 256;

/// A digest of the versions that a node stores in a range.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RangeDigest {
    /// Of the prints of all keys, modulo 2^128. Who wants two ranges to look equal that are not can find such keys; whoever
    /// may write may also delete, so nothing is won by it.
    total: u128,
    /// How many keys.
    keys: u32,
}

/// How much of a range two nodes have in common.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Compared {
    /// All of it.
    Same,
    /// These are the sums of its parts, each from the end of the one before.
    Parts(Vec<(Id, RangeDigest)>),
    /// These are the keys of its beginning, up to and with a place.
    Keys {
        /// Up to where.
        upto: Id,
        /// Each with its print.
        keys: Vec<(Id, u128)>,
    },
}

/// What differs when two nodes hold different things.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Difference {
    /// Ranges in which something does.
    pub ranges: Vec<Range>,
    /// Keys that the other has otherwise than this node, or alone.
    pub theirs: Vec<Id>,
    /// Keys that this node has otherwise than the other, or alone.
    pub mine: Vec<Id>,
}

/// The fingerprint of a key's versions. It excludes timestamps, and also values, since a dot identifies its value.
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
    fn add(self, print: u128) -> Self {
        Self { total: self.total.wrapping_add(print), keys: self.keys + 1 }
    }
}

impl KeyStore {
    /// The digest of all versions stored in a range.
    #[must_use]
    pub fn digest(&self, range: Range) -> RangeDigest {
        self.fingerprints(range).fold(RangeDigest::default(), |sum, (_, print)| sum.add(print))
    }

    /// Answers a node that holds this much of a range.
    pub(super) fn compare(&self, range: Range, theirs: RangeDigest) -> Compared {
        let mine = self.digest(range);
        if mine == theirs {
            return Compared::Same;
        }
        if (mine.keys.min(theirs.keys) as usize) <= FEW {
            let keys: Vec<(Id, u128)> = self.fingerprints(range).take(NAMED_MAX).collect();
            let last = keys.last().filter(|_| keys.len() == NAMED_MAX);
            return Compared::Keys { upto: last.map_or(range.upto, |(key, _)| *key), keys };
        }
        let mut parts = Vec::with_capacity(PARTS);
        let (mut sum, mut before) = (RangeDigest::default(), 0);
        let each = (mine.keys as usize).div_ceil(PARTS);
        for (key, print) in self.fingerprints(range) {
            sum = sum.add(print);
            before += 1;
            if before % each == 0 && parts.len() + 1 < PARTS {
                parts.push((key, std::mem::take(&mut sum)));
            }
        }
        // The last part goes to the end of the range, where the other may have keys, too.
        match parts.last_mut() {
            Some((upto, _)) if *upto == range.upto => {}
            _ => parts.push((range.upto, sum)),
        }
        Compared::Parts(parts)
    }

    /// What differs in a range, by what another node answered. None when that cannot be an answer.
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
                // In the order in which a range is walked.
                let order = |place: Id| range.after.distance(before(place));
                let is_sorted = keys.is_sorted_by(|(one, _), (next, _)| order(*one) < order(*next));
                if keys.len() > NAMED_MAX || !range.has(upto) || !is_sorted {
                    return None;
                }
                let named = Range { upto, ..range };
                if !keys.iter().all(|(key, _)| named.has(*key)) {
                    return None;
                }
                difference.ranges.extend(range.rest(upto));
                let mut mine = self.fingerprints(named).peekable();
                for (key, print) in keys {
                    while let Some((alone, _)) = mine.next_if(|(other, _)| order(*other) < order(key)) {
                        difference.mine.push(alone);
                    }
                    match mine.next_if(|(other, _)| *other == key) {
                        Some((_, same)) if same == print => {}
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
