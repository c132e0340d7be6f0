//! Version vectors, siblings and tombstones: the causal history of one key.
//!
//! Dotted version vector sets: Preguiça, Baquero, Almeida, Fonte and Gonçalves, "Brief Announcement: Efficient
//! Causality Tracking in Distributed Storage Systems With Dotted Version Vectors" (PODC 2012). Each write has a dot,
//! and a replica records the dots that it has seen. A value whose dot a replica has seen but does not store was
//! overwritten. A write thus replaces the values in its causal context and becomes a sibling of the others, and there
//! are never more siblings than concurrent writes.

use rumormill_core::{Duration, Instant};
use serde::{Deserialize, Deserializer, Serialize};
use smallvec::SmallVec;

use super::signed::Signed;
use crate::content::BLOCK_MAX;
use crate::ring::Id;
use rumormill_core::Bytes;

/// Values beside each other, at most: further writes that know none of them are refused.
pub const SIBLINGS_MAX: usize = 8;

/// Values beside each other when copies meet that were separated, at most, and a block. Beyond that, those of the least
/// dots go.
const MERGED_MAX: usize = 33;

/// Actors in a [`VersionVector`], at most: one for each time that another holder began to take writes of the key. Beyond that, the
/// one with the fewest writes is forgotten.
const ACTORS_MAX: usize = 64;

/// Who counts writes of one key: a holder, from when it began to hold the key until it lets go of it. One that comes back
/// without what it knew counts under another name, so that no dot is given twice.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Actor(pub u64);

/// The name of one write.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Dot {
    /// Who counted it.
    pub actor: Actor,
    /// Its number, from 1.
    pub count: u64,
}

/// The causal context of a key: for each actor, the number up to which its writes were seen. A reader receives it with
/// the values and passes it to its next write, which then replaces those values.
#[derive(Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct VersionVector(#[serde(deserialize_with = "list")] SmallVec<[Dot; 1]>);

impl std::fmt::Debug for Dot {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{:x}:{}", self.actor.0, self.count)
    }
}

impl std::fmt::Debug for VersionVector {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_set().entries(&self.0).finish()
    }
}

/// A list from outside. Room is made for what is there, and not for what it says that there is.
fn list<'de, D, T>(deserializer: D) -> Result<SmallVec<[T; 1]>, D::Error>
where
    D: Deserializer<'de>,
    T: Deserialize<'de>,
{
    Vec::deserialize(deserializer).map(SmallVec::from_vec)
}

impl VersionVector {
    /// Was this write seen?
    #[must_use]
    pub fn has(&self, dot: Dot) -> bool {
        self.count(dot.actor) >= dot.count
    }

    /// Was everything seen that the other saw?
    #[must_use]
    pub fn covers(&self, other: &Self) -> bool {
        other.0.iter().all(|&dot| self.has(dot))
    }

    /// Was nothing seen?
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Sees what the other saw, too.
    pub fn join(&mut self, other: &Self) {
        other.0.iter().for_each(|&dot| self.see(dot));
    }

    /// The last write of each actor that was seen.
    pub(super) fn dots(&self) -> impl Iterator<Item = Dot> {
        self.0.iter().copied()
    }

    /// As bytes, for whoever keeps it elsewhere.
    #[must_use]
    pub fn to_bytes(&self) -> Vec<u8> {
        postcard::to_stdvec(self).unwrap_or_default()
    }

    /// What [`VersionVector::to_bytes`] wrote; none when it is something else.
    #[must_use]
    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let (seen, rest) = postcard::take_from_bytes::<Self>(bytes).ok()?;
        (rest.is_empty() && seen.is_sound()).then_some(seen)
    }

    fn count(&self, actor: Actor) -> u64 {
        self.0.binary_search_by_key(&actor, |dot| dot.actor).map_or(0, |place| self.0[place].count)
    }

    fn see(&mut self, dot: Dot) {
        match self.0.binary_search_by_key(&dot.actor, |known| known.actor) {
            Ok(place) => self.0[place].count = self.0[place].count.max(dot.count),
            Err(place) => self.0.insert(place, dot),
        }
    }

    /// Forgets the actors with the fewest writes while there are too many, but none of these.
    fn trim(&mut self, but: impl Fn(Actor) -> bool) {
        while self.0.len() > ACTORS_MAX
            && let Some(least) = self.0.iter().filter(|dot| !but(dot.actor)).min_by_key(|dot| (dot.count, dot.actor))
        {
            let least = least.actor;
            self.0.retain(|dot| dot.actor != least);
        }
    }

    /// Could a correct peer have sent it?
    #[must_use]
    pub fn is_sound(&self) -> bool {
        let counts = |dot: &Dot| (1..u64::MAX).contains(&dot.count);
        let is_known = |dot: &Dot| !dot.actor.is_apart() && counts(dot);
        self.0.len() <= ACTORS_MAX && self.0.iter().all(is_known) && self.0.is_sorted_by(|a, b| a.actor < b.actor)
    }
}

/// Calls remembered for which several holders were asked to write, at most.
const AGAIN_MAX: usize = 8;

/// Counts blocks: they are under their own hashes, so there is one of each, and no write replaces it.
const BLOCKS: Actor = Actor(0);

/// Counts what a key's author has signed, by the author's own numbers: no write replaces it, but the author's next one.
const AUTHOR: Actor = Actor(u64::MAX);

/// Bytes of a value with its author and signature, at most.
const SIGNED_MAX: usize = super::VALUE_MAX + 256;

impl Actor {
    /// A holder that counts writes, by a random number.
    pub(super) fn holder(number: u64) -> Self {
        Self(number.clamp(BLOCKS.0 + 1, AUTHOR.0 - 1))
    }

    /// Is it none of the holders, whose counts are compared with what was seen?
    const fn is_apart(self) -> bool {
        self.0 == BLOCKS.0 || self.0 == AUTHOR.0
    }
}

/// What was written.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Value {
    /// These bytes, at most [`VALUE_MAX`](super::VALUE_MAX).
    Bytes(Bytes),
    /// More than that: blocks, each under its hash, that begin with this one (see [`content`](crate::content)).
    Content {
        /// The hash of the first block.
        root: Id,
        /// How many bytes there are.
        length: u64,
    },
}

impl Value {
    /// Bytes that are kept under the key itself.
    #[must_use]
    pub fn len(&self) -> usize {
        match self {
            Self::Bytes(bytes) => bytes.len(),
            Self::Content { .. } => 0,
        }
    }

    /// Are there none?
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }
}

impl From<&str> for Value {
    fn from(text: &str) -> Self {
        Self::Bytes(text.into())
    }
}

/// Which call a write was for. When a holder is slow, another one is asked to write, and then both have: under different
/// dots, and it is one write all the same.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct CallId(pub u64);

/// One of the values that a key has.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sibling {
    /// Which write it is.
    pub dot: Dot,
    /// Which call it was for.
    pub call: CallId,
    /// What was written.
    pub value: Value,
    /// When it ceases to be, on the clock of whoever holds it.
    pub until: Option<Instant>,
}

/// What a holder has of a key: its values, and which writes it has seen. A key of which writes were seen and that has no
/// values is deleted.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Versions {
    seen: VersionVector,
    #[serde(deserialize_with = "list")]
    siblings: SmallVec<[Sibling; 1]>,
    /// The last calls for which several holders were asked to write.
    #[serde(deserialize_with = "list")]
    again: SmallVec<[CallId; 1]>,
    /// When the last value went, on the clock of whoever holds this.
    deleted: Option<Instant>,
}

/// What a holder is asked to write.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Write {
    /// For which call.
    pub call: CallId,
    /// Was another holder asked before?
    pub again: bool,
    /// What the writer has seen.
    pub seen: VersionVector,
    /// The value, and how long it stays; none deletes.
    pub value: Option<(Value, Option<Duration>)>,
}

/// There are [`SIBLINGS_MAX`] values that a write did not know.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Crowded;

impl Versions {
    /// The writes seen.
    #[must_use]
    pub const fn seen(&self) -> &VersionVector {
        &self.seen
    }

    /// The values, by dot.
    pub fn siblings(&self) -> impl Iterator<Item = &Sibling> {
        self.siblings.iter().filter(|sibling| !sibling.dot.actor.is_apart())
    }

    /// What a reader gets: the last value of the key's author, or else all values.
    #[must_use]
    pub fn values(&self, now: Instant) -> Vec<Value> {
        match self.signed() {
            Some((_, signed)) if !self.is_due(now) => signed.into_value().into_iter().collect(),
            Some(_) => Vec::new(),
            None => self.living(now).map(|sibling| sibling.value.clone()).collect(),
        }
    }

    /// The values whose time is not over.
    pub fn living(&self, now: Instant) -> impl Iterator<Item = &Sibling> {
        self.siblings().filter(move |sibling| sibling.until.is_none_or(|until| now < until))
    }

    /// A block, and until when it is kept.
    #[must_use]
    pub fn of_block(block: Bytes, until: Option<Instant>) -> Self {
        Self::apart(Dot { actor: BLOCKS, count: 1 }, block, until)
    }

    /// What an author has signed as its `number`th value, and until when it is kept.
    pub(super) fn of_signed(number: u64, signed: &Signed, until: Option<Instant>) -> Self {
        let bytes = postcard::to_stdvec(signed).unwrap_or_default();
        Self::apart(Dot { actor: AUTHOR, count: number }, bytes.into(), until)
    }

    fn apart(dot: Dot, bytes: Bytes, until: Option<Instant>) -> Self {
        let sibling = Sibling { dot, call: CallId(0), value: Value::Bytes(bytes), until };
        Self { siblings: std::iter::once(sibling).collect(), ..Self::default() }
    }

    /// What the key's author has signed last, and its number.
    pub(super) fn signed(&self) -> Option<(u64, Signed)> {
        let last = self.siblings.last().filter(|sibling| sibling.dot.actor == AUTHOR)?;
        let Value::Bytes(bytes) = &last.value else { return None };
        Some((last.dot.count, postcard::from_bytes(bytes).ok()?))
    }

    /// The block that has the key as its hash, if it is there.
    #[must_use]
    pub fn block(&self) -> Option<&Bytes> {
        self.siblings.iter().filter(|sibling| sibling.dot.actor == BLOCKS).find_map(|sibling| match &sibling.value {
            Value::Bytes(bytes) => Some(bytes),
            Value::Content { .. } => None,
        })
    }

    /// Is nothing there, and nothing remembered?
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.seen.is_empty() && self.siblings.is_empty()
    }

    /// When the last value went; none while there is one, and of a key that was never written.
    #[must_use]
    pub const fn deleted(&self) -> Option<Instant> {
        self.deleted
    }

    /// Writes a value that replaces those that the writer has seen; without one, they are deleted.
    ///
    /// # Errors
    /// When there are too many values that it has not seen.
    pub fn write(&mut self, actor: Actor, write: Write, now: Instant) -> Result<(), Crowded> {
        let Write { call, again, seen, value } = write;
        if again {
            self.remember(&[call]);
        }
        let unseen = self.siblings().filter(|sibling| !seen.has(sibling.dot) && sibling.call != call).count();
        if value.is_some() && unseen >= SIBLINGS_MAX {
            return Err(Crowded);
        }
        // A repeated write keeps the sibling that it already has. Merging prefers the lowest dot, so if a new dot replaced
        // it here, three copies of one write could each replace another and none would remain.
        let is_repeat = value.is_some() && self.again.contains(&call);
        self.siblings.retain(|sibling| !seen.has(sibling.dot) && (is_repeat || sibling.call != call));
        self.seen.join(&seen);
        if let Some((value, keep_for)) = value.filter(|_| self.siblings.iter().all(|sibling| sibling.call != call)) {
            let until = keep_for.map(|span| now + span);
            let dot = Dot { actor, count: self.seen.count(actor) + 1 };
            self.seen.see(dot);
            self.siblings.push(Sibling { dot, call, value, until });
            self.siblings.sort_unstable_by_key(|sibling| sibling.dot);
        }
        self.date(now);
        Ok(())
    }

    /// Takes over what another copy has. True when that was news.
    pub fn merge(&mut self, other: &Self, now: Instant) -> bool {
        let (dots, seen) = (self.dots().collect::<SmallVec<[Dot; 8]>>(), self.seen.clone());
        // Whoever saw a later write of a call that was written twice knows that the other one is old, too.
        let is_old = |sibling: &Sibling, there: &Self| {
            there.again.contains(&sibling.call) && there.siblings.iter().all(|other| other.call != sibling.call)
        };
        let news: SmallVec<[Sibling; 1]> =
            other.siblings.iter().filter(|theirs| !seen.has(theirs.dot) && !is_old(theirs, self)).cloned().collect();
        self.siblings.retain(|mine| {
            !is_old(mine, other) && (!other.seen.has(mine.dot) || other.dots().any(|dot| dot == mine.dot))
        });
        self.remember(&other.again);
        for theirs in news {
            // Blocks, which nobody has seen, may be there already: for as long as anybody wanted.
            match self.siblings.iter_mut().find(|mine| mine.dot == theirs.dot) {
                Some(mine) => mine.until = mine.until.zip(theirs.until).map(|(mine, theirs)| mine.max(theirs)),
                None => self.siblings.push(theirs),
            }
        }
        self.siblings.sort_unstable_by_key(|sibling| sibling.dot);
        for last in (1..self.siblings.len()).rev() {
            let call = self.siblings[last].call;
            if self.again.contains(&call) && self.siblings[..last].iter().any(|one| one.call == call) {
                self.siblings.remove(last);
            }
        }
        while self.siblings.len() > MERGED_MAX {
            self.siblings.remove(1);
        }
        // Of an author's values, the last one holds.
        while let [.., older, newer] = &self.siblings[..]
            && older.dot.actor == AUTHOR
            && newer.dot.actor == AUTHOR
        {
            self.siblings.remove(self.siblings.len() - 2);
        }
        self.seen.join(&other.seen);
        self.deleted = self.deleted.or(other.deleted);
        self.date(now);
        seen != self.seen || !self.dots().eq(dots)
    }

    /// Is the time of a value over?
    pub(super) fn is_due(&self, now: Instant) -> bool {
        self.siblings.iter().any(|sibling| sibling.until.is_some_and(|until| until <= now))
    }

    /// When the first value expires.
    pub(super) fn expires(&self) -> Option<Instant> {
        self.siblings.iter().filter_map(|sibling| sibling.until).min()
    }

    /// Removes the block, and returns whether there was one.
    pub(super) fn remove_block(&mut self) -> bool {
        let had_one = self.block().is_some();
        self.siblings.retain(|sibling| sibling.dot.actor != BLOCKS);
        had_one
    }

    /// Lets go of values whose time is over. True when there were any.
    pub fn expire(&mut self, now: Instant) -> bool {
        let before = self.siblings.len();
        self.siblings.retain(|sibling| sibling.until.is_none_or(|until| now < until));
        self.date(now);
        self.siblings.len() < before
    }

    /// Bytes of all that is there.
    pub(super) fn bytes(&self) -> u64 {
        self.siblings.iter().map(|sibling| sibling.value.len() as u64).sum()
    }

    /// Bytes that it takes in a message, about.
    pub(super) fn size(&self) -> usize {
        let values = self.siblings.iter().map(|sibling| sibling.value.len() + 32).sum::<usize>();
        values + (self.seen.0.len() + self.again.len()) * 16 + 48
    }

    /// Is this the same as what another copy has? Times do not count.
    #[must_use]
    pub fn agrees(&self, other: &Self) -> bool {
        self.seen == other.seen && self.dots().eq(other.dots())
    }

    /// The writes whose values are there.
    pub fn dots(&self) -> impl Iterator<Item = Dot> {
        self.siblings.iter().map(|sibling| sibling.dot)
    }

    /// The same for a holder whose clock shows `there` when the sender's shows `here`.
    #[must_use]
    pub fn moved(mut self, here: Instant, there: Instant) -> Self {
        let shift = |time: Instant| match time.since(here) {
            Duration::ZERO => Instant::from_nanos(there.as_nanos().saturating_sub((here - time).as_nanos() as u64)),
            later => there + later,
        };
        self.siblings.iter_mut().for_each(|sibling| sibling.until = sibling.until.map(shift));
        self.deleted = self.deleted.map(shift);
        self
    }

    /// Could a correct peer have sent it? Whether a block has the right hash is not looked at.
    #[must_use]
    pub fn is_sound(&self) -> bool {
        let may_be = |sibling: &Sibling| match sibling.dot {
            Dot { actor: BLOCKS, count } => count == 1 && (1..=BLOCK_MAX).contains(&sibling.value.len()),
            Dot { actor: AUTHOR, .. } => {
                self.siblings.len() == 1 && sibling.value.len() <= SIGNED_MAX && self.signed().is_some()
            }
            dot => dot.count > 0 && self.seen.has(dot) && sibling.value.len() <= super::VALUE_MAX,
        };
        self.seen.is_sound()
            && self.again.len() <= AGAIN_MAX
            && self.siblings.len() <= MERGED_MAX
            && self.siblings.is_sorted_by(|one, next| one.dot < next.dot)
            && self.siblings.iter().all(may_be)
    }

    fn remember(&mut self, calls: &[CallId]) {
        for &call in calls {
            if !self.again.contains(&call) {
                self.again.push(call);
            }
        }
        let many = self.again.len().saturating_sub(AGAIN_MAX);
        self.again.drain(..many);
    }

    /// After each change.
    fn date(&mut self, now: Instant) {
        let Self { seen, siblings, .. } = self;
        seen.trim(|actor| siblings.iter().any(|sibling| sibling.dot.actor == actor));
        let is_deleted = self.siblings().next().is_none() && !self.seen.is_empty();
        self.deleted = is_deleted.then(|| self.deleted.unwrap_or(now));
    }
}

#[cfg(test)]
mod tests;
