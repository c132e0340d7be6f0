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

use super::signed_values::Signed;
use crate::content::BLOCK_MAX;
use crate::ring::Id;
use rumormill_core::Bytes;

/// Maximum number of siblings. A write is refused if this many stored values lie outside its causal context.
pub const SIBLINGS_MAX: usize = 8;

/// Maximum number of siblings, including a block, after merging diverged replicas. Excess siblings are dropped starting
/// from the lowest dot, except that the first sibling is always kept because it may be the block.
const MERGED_MAX: usize = 33;

/// Maximum number of actors in a [`VersionVector`]. Each replica that coordinates a write to the key adds one. Beyond
/// the limit, the actor with the oldest last write is pruned.
const ACTORS_MAX: usize = 64;

/// The ID of a version vector entry, under which a replica numbers its writes to one key. A replica that loses its
/// record of the key picks a new ID, so that no dot is assigned twice.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Actor(pub u64);

/// The unique identifier of a write.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Dot {
    /// The actor that assigned this dot.
    pub actor: Actor,
    /// The actor's counter. It is at least 1, and at least the actor's clock reading in nanoseconds.
    pub count: u64,
}

/// The causal context of a key: the highest counter seen from each actor. A reader receives it with the values and
/// passes it to its next write, which then replaces those values.
#[derive(Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct VersionVector(#[serde(deserialize_with = "list")] SmallVec<Dot, 1>);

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

/// Deserializes an untrusted list without preallocating memory for the length that it claims.
fn list<'de, D, T>(deserializer: D) -> Result<SmallVec<T, 1>, D::Error>
where
    D: Deserializer<'de>,
    T: Deserialize<'de>,
{
    Vec::deserialize(deserializer).map(SmallVec::from_vec)
}

impl VersionVector {
    /// Returns whether the vector includes this write.
    #[must_use]
    pub fn has(&self, dot: Dot) -> bool {
        self.count(dot.actor) >= dot.count
    }

    /// Returns whether the vector includes every write in `other`.
    #[must_use]
    pub fn covers(&self, other: &Self) -> bool {
        other.0.iter().all(|&dot| self.has(dot))
    }

    /// Returns whether the vector includes no writes.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Merges `other` into this vector, by the pointwise maximum.
    pub fn join(&mut self, other: &Self) {
        other.0.iter().for_each(|&dot| self.see(dot));
    }

    /// Returns the latest dot of each actor.
    pub(super) fn dots(&self) -> impl Iterator<Item = Dot> {
        self.0.iter().copied()
    }

    /// Encodes the vector as an opaque token for clients.
    #[must_use]
    pub fn to_bytes(&self) -> Vec<u8> {
        postcard::to_vec(self).unwrap_or_default()
    }

    /// Decodes the output of [`VersionVector::to_bytes`]. Returns `None` if the bytes are invalid.
    #[must_use]
    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let (seen, rest) = postcard::take_from_bytes::<Self>(bytes).ok()?;
        (rest.is_empty() && seen.is_sound()).then_some(seen)
    }

    fn count(&self, actor: Actor) -> u64 {
        self.0.binary_search_by_key(&actor, |dot| dot.actor).map_or(0, |index| self.0[index].count)
    }

    fn see(&mut self, dot: Dot) {
        match self.0.binary_search_by_key(&dot.actor, |known| known.actor) {
            Ok(index) => self.0[index].count = self.0[index].count.max(dot.count),
            Err(index) => self.0.insert(index, dot),
        }
    }

    /// Enforces the size limit by pruning the actors with the oldest last writes. Actors matching `except` are kept.
    fn trim(&mut self, except: impl Fn(Actor) -> bool) {
        while self.0.len() > ACTORS_MAX
            && let Some(least) = self.0.iter().filter(|dot| !except(dot.actor)).min_by_key(|dot| (dot.count, dot.actor))
        {
            let least = least.actor;
            self.0.retain(|dot| dot.actor != least);
        }
    }

    /// Returns whether the vector is well-formed: sorted, within the size limit, and without reserved actors.
    #[must_use]
    pub fn is_sound(&self) -> bool {
        let counts = |dot: &Dot| (1..u64::MAX).contains(&dot.count);
        let is_known = |dot: &Dot| !dot.actor.is_reserved() && counts(dot);
        self.0.len() <= ACTORS_MAX && self.0.iter().all(is_known) && self.0.is_sorted_by(|a, b| a.actor < b.actor)
    }
}

/// Maximum number of retried write IDs that a key remembers for deduplication.
const RETRIED_CALLS_MAX: usize = 8;

/// The actor ID reserved for blocks. A key has at most one block, whose hash is the key, and no write replaces it.
const BLOCKS: Actor = Actor(0);

/// The actor ID reserved for signed values. Its counter is the author's sequence number, and the highest wins.
const AUTHOR: Actor = Actor(u64::MAX);

/// Maximum size of a value with its author and signature.
const SIGNED_MAX: usize = super::VALUE_MAX + 256;

impl Actor {
    /// Maps a random number to an actor ID for a replica, avoiding the reserved IDs.
    pub(super) fn for_replica(number: u64) -> Self {
        Self(number.clamp(BLOCKS.0 + 1, AUTHOR.0 - 1))
    }

    /// Whether this is a reserved actor, whose dots are not tracked in version vectors.
    const fn is_reserved(self) -> bool {
        self.0 == BLOCKS.0 || self.0 == AUTHOR.0
    }
}

/// A stored value.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Value {
    /// Inline bytes, at most [`VALUE_MAX`](super::VALUE_MAX).
    Bytes(Bytes),
    /// A reference to larger content, whose blocks are stored under their hashes (see [`content`](crate::content)).
    Content {
        /// The hash of the root block.
        root: Id,
        /// The content's length in bytes.
        length: u64,
    },
}

impl Value {
    /// Returns the length of an inline value in bytes, or 0 for a content reference.
    #[must_use]
    pub fn len(&self) -> usize {
        match self {
            Self::Bytes(bytes) => bytes.len(),
            Self::Content { .. } => 0,
        }
    }

    /// Returns `true` for an empty inline value and for a content reference.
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

/// Identifies the client operation that issued a write. A write that is retried at another replica can be applied
/// twice, with different dots, so this ID is used to deduplicate it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct CallId(pub u64);

/// One of a key's concurrent values.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sibling {
    /// The dot of the write that created this value.
    pub dot: Dot,
    /// The client operation that issued the write.
    pub call: CallId,
    /// The value.
    pub value: Value,
    /// The expiry time, on the clock of the replica that stores it.
    pub until: Option<Instant>,
}

/// A replica's state for one key: its siblings and their causal context. A context without siblings is a tombstone.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Versions {
    seen: VersionVector,
    #[serde(deserialize_with = "list")]
    siblings: SmallVec<Sibling, 1>,
    /// The IDs of the most recent writes that were retried at another replica.
    #[serde(deserialize_with = "list")]
    again: SmallVec<CallId, 1>,
    /// When the key became a tombstone, on this replica's clock.
    deleted: Option<Instant>,
}

/// A write, as sent to a replica.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Write {
    /// The client operation that issued the write.
    pub call: CallId,
    /// Whether this is a retry of a write that was sent to another replica.
    pub again: bool,
    /// Causal context: the writes that this one replaces.
    pub seen: VersionVector,
    /// The value and its time to live; `None` deletes.
    pub value: Option<(Value, Option<Duration>)>,
}

/// The error for a write to a key that already has [`SIBLINGS_MAX`] values outside the write's causal context.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Crowded;

impl Versions {
    /// Returns the causal context.
    #[must_use]
    pub const fn seen(&self) -> &VersionVector {
        &self.seen
    }

    /// Returns the siblings in dot order, excluding a block or signed value.
    pub fn siblings(&self) -> impl Iterator<Item = &Sibling> {
        self.siblings.iter().filter(|sibling| !sibling.dot.actor.is_reserved())
    }

    /// Returns the result of a read: the signed value if there is one, or else all unexpired values.
    #[must_use]
    pub fn values(&self, now: Instant) -> Vec<Value> {
        match self.signed() {
            Some((_, signed)) if !self.is_due(now) => signed.into_value().into_iter().collect(),
            Some(_) => Vec::new(),
            None => self.living(now).map(|sibling| sibling.value.clone()).collect(),
        }
    }

    /// Returns the unexpired siblings.
    pub fn living(&self, now: Instant) -> impl Iterator<Item = &Sibling> {
        self.siblings().filter(move |sibling| sibling.until.is_none_or(|until| now < until))
    }

    /// Creates a key's state that holds only `block`, which expires at `until`.
    #[must_use]
    pub fn of_block(block: Bytes, until: Option<Instant>) -> Self {
        Self::with_reserved_actor(Dot { actor: BLOCKS, count: 1 }, block, until)
    }

    /// Creates a key's state that holds only a signed value, with the sequence number `number` and expiry time `until`.
    pub(super) fn of_signed(number: u64, signed: &Signed, until: Option<Instant>) -> Self {
        let bytes = postcard::to_vec(signed).unwrap_or_default();
        Self::with_reserved_actor(Dot { actor: AUTHOR, count: number }, bytes.into(), until)
    }

    fn with_reserved_actor(dot: Dot, bytes: Bytes, until: Option<Instant>) -> Self {
        let sibling = Sibling { dot, call: CallId(0), value: Value::Bytes(bytes), until };
        Self { siblings: std::iter::once(sibling).collect(), ..Self::default() }
    }

    /// Returns the latest signed value with its sequence number.
    pub(super) fn signed(&self) -> Option<(u64, Signed)> {
        let last = self.siblings.last().filter(|sibling| sibling.dot.actor == AUTHOR)?;
        let Value::Bytes(bytes) = &last.value else { return None };
        Some((last.dot.count, postcard::from_bytes(bytes).ok()?))
    }

    /// Returns the block whose hash is this key, if it is stored.
    #[must_use]
    pub fn block(&self) -> Option<&Bytes> {
        self.siblings.iter().filter(|sibling| sibling.dot.actor == BLOCKS).find_map(|sibling| match &sibling.value {
            Value::Bytes(bytes) => Some(bytes),
            Value::Content { .. } => None,
        })
    }

    /// Returns whether there is neither a value nor a tombstone.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.seen.is_empty() && self.siblings.is_empty()
    }

    /// Returns when the key became a tombstone, or `None` if it has a value or was never written.
    #[must_use]
    pub const fn deleted(&self) -> Option<Instant> {
        self.deleted
    }

    /// Applies a write, which replaces the values in its causal context. A write without a value deletes them.
    ///
    /// # Errors
    /// If too many values lie outside its causal context.
    pub fn write(&mut self, actor: Actor, write: Write, now: Instant) -> Result<(), Crowded> {
        let Write { call, again, seen, value } = write;
        if again {
            self.remember(&[call]);
        }
        let unseen = self.siblings().filter(|sibling| !seen.has(sibling.dot) && sibling.call != call).count();
        if value.is_some() && unseen >= SIBLINGS_MAX {
            return Err(Crowded);
        }
        // A retried write keeps its existing sibling and dot. Merging prefers the lowest dot, so if a retry got a new
        // dot, three copies of one write could supersede each other in a cycle and all be lost.
        let is_repeat = value.is_some() && self.again.contains(&call);
        self.siblings.retain(|sibling| !seen.has(sibling.dot) && (is_repeat || sibling.call != call));
        self.seen.join(&seen);
        if let Some((value, keep_for)) = value.filter(|_| self.siblings.iter().all(|sibling| sibling.call != call)) {
            let until = keep_for.map(|span| now + span);
            // The counter follows the clock, so that a replica whose disk was rolled back unnoticed reuses no dot.
            let dot = Dot { actor, count: (self.seen.count(actor) + 1).max(now.as_nanos()) };
            self.seen.see(dot);
            self.siblings.push(Sibling { dot, call, value, until });
            self.siblings.sort_unstable_by_key(|sibling| sibling.dot);
        }
        self.finish_change(now);
        Ok(())
    }

    /// Merges another replica's versions. Returns whether the siblings or the causal context changed.
    pub fn merge(&mut self, other: &Self, now: Instant) -> bool {
        let (dots, seen) = (self.dots().collect::<SmallVec<Dot, 8>>(), self.seen.clone());
        // A retried write is obsolete if the other replica remembers its ID but no longer stores its value.
        let is_old = |sibling: &Sibling, there: &Self| {
            there.again.contains(&sibling.call) && there.siblings.iter().all(|other| other.call != sibling.call)
        };
        let unseen: SmallVec<Sibling, 1> =
            other.siblings.iter().filter(|theirs| !seen.has(theirs.dot) && !is_old(theirs, self)).cloned().collect();
        self.siblings.retain(|mine| {
            !is_old(mine, other) && (!other.seen.has(mine.dot) || other.dots().any(|dot| dot == mine.dot))
        });
        self.remember(&other.again);
        for theirs in unseen {
            // Causal contexts do not track blocks, so the block may already be stored. If so, keep the later expiry.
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
        // Among signed values, only the highest sequence number remains.
        while let [.., older, newer] = &self.siblings[..]
            && older.dot.actor == AUTHOR
            && newer.dot.actor == AUTHOR
        {
            self.siblings.remove(self.siblings.len() - 2);
        }
        self.seen.join(&other.seen);
        self.deleted = self.deleted.or(other.deleted);
        self.finish_change(now);
        seen != self.seen || !self.dots().eq(dots)
    }

    /// Returns whether any value has expired.
    pub(super) fn is_due(&self, now: Instant) -> bool {
        self.siblings.iter().any(|sibling| sibling.until.is_some_and(|until| until <= now))
    }

    /// The earliest expiry time of any value.
    pub(super) fn expires(&self) -> Option<Instant> {
        self.siblings.iter().filter_map(|sibling| sibling.until).min()
    }

    /// Removes the block, and returns whether there was one.
    pub(super) fn remove_block(&mut self) -> bool {
        let had_one = self.block().is_some();
        self.siblings.retain(|sibling| sibling.dot.actor != BLOCKS);
        had_one
    }

    /// Removes the expired values, and returns whether there were any.
    pub fn expire(&mut self, now: Instant) -> bool {
        let before = self.siblings.len();
        self.siblings.retain(|sibling| sibling.until.is_none_or(|until| now < until));
        self.finish_change(now);
        self.siblings.len() < before
    }

    /// Returns the total size of the values in bytes.
    pub(super) fn bytes(&self) -> u64 {
        self.siblings.iter().map(|sibling| sibling.value.len() as u64).sum()
    }

    /// Returns the approximate encoded size.
    pub(super) fn size(&self) -> usize {
        let values = self.siblings.iter().map(|sibling| sibling.value.len() + 32).sum::<usize>();
        values + (self.seen.0.len() + self.again.len()) * 16 + 48
    }

    /// Returns whether two replicas have the same versions, ignoring timestamps.
    #[must_use]
    pub fn agrees(&self, other: &Self) -> bool {
        self.seen == other.seen && self.dots().eq(other.dots())
    }

    /// Returns the dots of the stored values.
    pub fn dots(&self) -> impl Iterator<Item = Dot> {
        self.siblings.iter().map(|sibling| sibling.dot)
    }

    /// Converts timestamps from the sender's clock to the receiver's. `here` is a reading of the sender's clock, and
    /// `there` is the receiver's reading at the same moment.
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

    /// Returns whether these versions are well-formed and within the size limits. A block's hash is not verified.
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
            && self.again.len() <= RETRIED_CALLS_MAX
            && self.siblings.len() <= MERGED_MAX
            && self.siblings.is_sorted_by(|one, next| one.dot < next.dot)
            && self.siblings.iter().all(may_be)
    }

    /// Whether actors and siblings are in order, and the causal context includes the dot of every written value.
    /// Otherwise a merge would keep overwritten values, and a write could reuse a dot.
    pub(super) fn is_consistent(&self) -> bool {
        self.seen.0.is_sorted_by(|one, next| one.actor < next.actor)
            && self.siblings.is_sorted_by(|one, next| one.dot < next.dot)
            && self.siblings().all(|sibling| self.seen.has(sibling.dot))
    }

    /// Whether this causal context dominates that of `earlier`. Also true at the size limit, where actors get pruned.
    pub(super) fn descends_from(&self, earlier: &Self) -> bool {
        self.seen.0.len() >= ACTORS_MAX || self.seen.covers(&earlier.seen)
    }

    fn remember(&mut self, calls: &[CallId]) {
        for &call in calls {
            if !self.again.contains(&call) {
                self.again.push(call);
            }
        }
        let many = self.again.len().saturating_sub(RETRIED_CALLS_MAX);
        self.again.drain(..many);
    }

    /// Prunes the causal context and updates the tombstone time. Called after each change.
    fn finish_change(&mut self, now: Instant) {
        let Self { seen, siblings, .. } = self;
        seen.trim(|actor| siblings.iter().any(|sibling| sibling.dot.actor == actor));
        let is_deleted = self.siblings().next().is_none() && !self.seen.is_empty();
        self.deleted = is_deleted.then(|| self.deleted.unwrap_or(now));
    }
}

#[cfg(test)]
mod tests;
