//! A node's part in mark-and-sweep garbage collection of blocks, which runs while the ring takes writes.
//!
//! A collection has an id, and each step must be complete on all nodes before the next begins:
//!
//! 1. [`Dht::begin_collection`]. From now on the node records the blocks that are written to it, and hands off no keys,
//!    so that a new block stays on a node that will protect it from the sweep.
//! 2. [`Dht::roots`], once all earlier uploads have ended. If the nodes' ranges cover the circle, no root is missing,
//!    and every block reachable from the roots is marked.
//! 3. [`Dht::sweep_blocks`] of the unmarked blocks. It keeps the new ones, and anti-entropy does not restore the
//!    others.
//! 4. [`Dht::end_collection`].

use std::collections::BTreeSet;
use std::time::Duration;

use rumormill_core::{Context, Instant};
use serde::{Deserialize, Serialize};

use super::{Dht, PreferenceList, Range, Versions};
use crate::ring::Id;

/// A collection that runs for longer than this is abandoned.
const TIMEOUT: Duration = Duration::from_secs(60 * 60);

/// A collection in progress. A restart abandons it.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Collection {
    id: u64,
    since: Instant,
    written: BTreeSet<Id>,
    swept: BTreeSet<Id>,
}

/// One node's garbage collection roots: the Merkle roots of the content that its values refer to.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Roots {
    /// The owned ranges for which the node has every key.
    pub ranges: Vec<Range>,
    /// `(key, content root)` pairs for all stored keys, including those outside `ranges`.
    pub keys: Vec<(Id, Id)>,
}

impl Roots {
    /// Adds another node's roots.
    pub fn extend(&mut self, other: Self) {
        self.ranges.extend(other.ranges);
        self.keys.extend(other.keys);
    }

    /// Whether the ranges cover the whole ring, so that no root is missing.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        let ends: BTreeSet<Id> = self.ranges.iter().map(|range| range.upto).collect();
        !ends.is_empty() && self.ranges.iter().all(|range| ends.contains(&range.after))
    }
}

impl Dht {
    /// Starts taking part in garbage collection `id`, abandoning any other collection in progress.
    pub fn begin_collection(&mut self, now: Instant, id: u64) {
        if !self.is_collecting(id) {
            self.collection = Some(Collection { id, since: now, written: BTreeSet::new(), swept: BTreeSet::new() });
        }
    }

    /// Returns this node's garbage collection roots, or `None` if it is not taking part in collection `id`.
    #[must_use]
    pub fn roots(&self, cx: &Context<'_, Self>, id: u64) -> Option<Roots> {
        let is_complete =
            |range: &Range| self.has_complete_data(cx, range.upto) && self.covered_part(cx, *range) == Some(*range);
        let owned = PreferenceList::all(&self.ring).map(|own| own.range).filter(|_| !self.is_isolated());
        let ranges = owned.filter(is_complete).collect();
        self.is_collecting(id).then(|| Roots { ranges, keys: self.key_store.roots().collect() })
    }

    /// Removes `blocks`, except those written during this collection. Returns the number and total size of the removed
    /// blocks, or `None` if the node is not taking part in collection `id`.
    pub fn sweep_blocks(&mut self, cx: &mut Context<'_, Self>, id: u64, blocks: &[Id]) -> Option<(u64, u64)> {
        let collection = self.collection.as_mut().filter(|collection| collection.id == id)?;
        let (mut count, before) = (0, self.key_store.bytes());
        for &hash in blocks {
            if !collection.written.contains(&hash) && self.key_store.remove_block(cx, hash) {
                collection.swept.insert(hash);
                count += 1;
            }
        }
        Some((count, before - self.key_store.bytes()))
    }

    /// Stops taking part in garbage collection `id`.
    pub fn end_collection(&mut self, id: u64) {
        self.collection.take_if(|collection| collection.id == id);
    }

    /// Whether this node is taking part in a collection.
    #[must_use]
    pub const fn is_in_collection(&self) -> bool {
        self.collection.is_some()
    }

    fn is_collecting(&self, id: u64) -> bool {
        self.collection.as_ref().is_some_and(|collection| collection.id == id)
    }

    pub(super) fn expire_collection(&mut self, now: Instant) {
        self.collection.take_if(|collection| now.since(collection.since) > TIMEOUT);
    }

    /// Protects a newly written block from the sweep.
    pub(super) fn protect(&mut self, key: Id, versions: &Versions) {
        if let Some(collection) = self.collection.as_mut().filter(|_| versions.block().is_some()) {
            collection.written.insert(key);
        }
    }

    /// Merges versions from anti-entropy, ignoring a block that was just swept. Returns whether the record changed.
    pub(super) fn repair(&mut self, cx: &mut Context<'_, Self>, key: Id, mut versions: Versions) -> bool {
        if self.collection.as_ref().is_some_and(|collection| collection.swept.contains(&key)) {
            versions.remove_block();
        }
        self.key_store.merge(cx, key, &versions)
    }
}
