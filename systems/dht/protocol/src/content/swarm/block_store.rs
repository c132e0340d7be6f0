//! The on-disk block store: blocks keyed by hash, and a progress record for each root.

use std::collections::{BTreeMap, BTreeSet};

use rumormill_core::{Context, PeerId};

use super::Swarm;
use crate::content::{Block, DATA_MAX, Expected, Kind};
use crate::ring::Id;

/// The persisted download state of one file or directory listing.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Record {
    /// The content's kind and length, once it is complete.
    pub(super) complete: Option<(Kind, u64)>,
    /// For a pending download, the source peers that were given in the fetch request.
    pub(super) wanted: Option<Vec<PeerId>>,
}

fn key(kind: u8, id: Id) -> Vec<u8> {
    [&[kind][..], &id.to_bytes()].concat()
}

pub(super) fn block(cx: &Context<'_, Swarm>, hash: Id) -> Option<Vec<u8>> {
    cx.stored(&key(b'b', hash))
}

pub(super) fn write_block(cx: &mut Context<'_, Swarm>, hash: Id, bytes: Vec<u8>) {
    cx.write(key(b'b', hash), Some(bytes));
}

/// Returns whether the whole content is durable.
pub(super) fn is_complete(cx: &Context<'_, Swarm>, root: Id) -> bool {
    cx.stored(&key(b'c', root)).is_some()
}

/// Marks `root` as complete. Its blocks must already have been written.
pub(super) fn mark_complete(cx: &mut Context<'_, Swarm>, root: Id, kind: Kind, length: u64) {
    // `ok()` hides no error here: Postcard serialization fails only for types of unknown length.
    cx.write(key(b'c', root), postcard::to_vec(&(kind, length)).ok());
}

/// Records a pending download with its source peers; `None` removes the record.
pub(super) fn set_wanted(cx: &mut Context<'_, Swarm>, root: Id, holders: Option<&[PeerId]>) {
    cx.write(key(b'w', root), holders.and_then(|holders| postcard::to_vec(holders).ok()));
}

/// Returns the records of all stored roots.
pub(super) fn records(cx: &Context<'_, Swarm>) -> BTreeMap<Id, Record> {
    let mut records: BTreeMap<Id, Record> = BTreeMap::new();
    let root = |key: &[u8]| key[1..].try_into().ok().map(Id::from_bytes);
    cx.scan(b"c", |key, value| {
        if let Some(root) = root(key) {
            records.entry(root).or_default().complete = postcard::from_bytes(value).ok();
        }
    });
    cx.scan(b"w", |key, value| {
        if let Some(root) = root(key) {
            records.entry(root).or_default().wanted = postcard::from_bytes(value).ok();
        }
    });
    records
}

/// Returns the hashes of all blocks in the Merkle tree of `root` that are reachable through stored interior blocks.
fn blocks(cx: &Context<'_, Swarm>, root: Id) -> BTreeSet<Id> {
    let (mut known, mut ahead) = (BTreeSet::new(), vec![Expected::from(root)]);
    while let Some(next) = ahead.pop() {
        let may_be_branch = next.length.is_none_or(|length| length > DATA_MAX as u64);
        if known.insert(next.hash)
            && may_be_branch
            && let Some(bytes) = block(cx, next.hash)
            && let Ok(Block::Branch(branch)) = next.open(&bytes)
        {
            ahead.extend(branch.children());
        }
    }
    known
}

/// Deletes the Merkle trees of `roots`, except for blocks that they share with the trees of `others`.
pub(super) fn forget(cx: &mut Context<'_, Swarm>, roots: &[Id], others: impl Iterator<Item = Id>) {
    let mut own: BTreeSet<Id> = roots.iter().flat_map(|&root| blocks(cx, root)).collect();
    for other in others {
        for block in blocks(cx, other) {
            own.remove(&block);
        }
    }
    for &root in roots {
        cx.forget(&key(b'c', root));
        cx.forget(&key(b'w', root));
    }
    own.into_iter().for_each(|block| cx.forget(&key(b'b', block)));
}
