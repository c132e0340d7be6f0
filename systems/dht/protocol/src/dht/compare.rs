//! Comparing what two nodes hold of a part of the circle, without sending it.
//!
//! Range-based set reconciliation (Meyer, "Range-Based Set Reconciliation", SRDS 2023): a Merkle tree whose shape follows
//! from the question. One node says a sum over all it has in a range. When the other's is different, it splits the range
//! where its own keys are, and says the sums of the parts; where few keys are left, it names them. So one difference among
//! n keys is found with about 16·log16(n) sums. Nothing is stored for it, and nothing needs to be kept up to date.

use serde::{Deserialize, Serialize};

use super::range::{Range, before};
use super::{Shelf, Versions};
use crate::ring::Id;

/// Parts that a range is split into.
const PARTS: usize = 16;

/// Keys in a range that are named rather than split, when one of the two has no more.
const FEW: usize = 16;

/// Keys named in one message, at most.
pub const NAMED_MAX: usize = 256;

/// A sum over what a node holds in a range.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sum {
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
    Parts(Vec<(Id, Sum)>),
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

/// A print of what is held of a key. Times are not in it, nor are values: a dot names its value.
pub(super) fn print(key: Id, versions: &Versions) -> u128 {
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

impl Sum {
    fn add(self, print: u128) -> Self {
        Self { total: self.total.wrapping_add(print), keys: self.keys + 1 }
    }
}

impl Shelf {
    /// The sum over all that is held in a range.
    #[must_use]
    pub fn sum(&self, range: Range) -> Sum {
        self.prints(range).fold(Sum::default(), |sum, (_, print)| sum.add(print))
    }

    /// Answers a node that holds this much of a range.
    pub(super) fn compare(&self, range: Range, theirs: Sum) -> Compared {
        let mine = self.sum(range);
        if mine == theirs {
            return Compared::Same;
        }
        if (mine.keys.min(theirs.keys) as usize) <= FEW {
            let keys: Vec<(Id, u128)> = self.prints(range).take(NAMED_MAX).collect();
            let last = keys.last().filter(|_| keys.len() == NAMED_MAX);
            return Compared::Keys { upto: last.map_or(range.upto, |(key, _)| *key), keys };
        }
        let mut parts = Vec::with_capacity(PARTS);
        let (mut sum, mut before) = (Sum::default(), 0);
        let each = (mine.keys as usize).div_ceil(PARTS);
        for (key, print) in self.prints(range) {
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
                    if self.sum(part) != sum {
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
                let mut mine = self.prints(named).peekable();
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
