//! The on-disk block store: blocks keyed by hash, and a progress record for each content.

use std::collections::{BTreeMap, BTreeSet};

use rumormill_core::{Context, PeerId};

use super::Swarm;
use crate::content::{Block, DATA_MAX, Expected, Kind};
use crate::ring::Id;

/// What the disk knows of a content.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Record {
    /// What it is and how long, once all of it is here.
    pub(super) complete: Option<(Kind, u64)>,
    /// Who has it, as the layer above said that waits for it.
    pub(super) wanted: Option<Vec<PeerId>>,
}

fn key(kind: u8, id: Id) -> Vec<u8> {
    [&[kind][..], &id.to_bytes()].concat()
}

/// The block with this hash.
pub(super) fn block(cx: &Context<'_, Swarm>, hash: Id) -> Option<Vec<u8>> {
    cx.stored(&key(b'b', hash))
}

pub(super) fn keep_block(cx: &mut Context<'_, Swarm>, hash: Id, bytes: Vec<u8>) {
    cx.write(key(b'b', hash), Some(bytes));
}

/// Is all of a content durable?
pub(super) fn is_complete(cx: &Context<'_, Swarm>, root: Id) -> bool {
    cx.stored(&key(b'c', root)).is_some()
}

/// Writes down that all of a content is here. Its blocks must have been written before.
pub(super) fn keep_complete(cx: &mut Context<'_, Swarm>, root: Id, kind: Kind, length: u64) {
    // Postcard fails only for types of unknown length.
    cx.write(key(b'c', root), postcard::to_stdvec(&(kind, length)).ok());
}

/// Writes down that somebody waits for a content, and who has it; or that nobody waits any more.
pub(super) fn keep_wanted(cx: &mut Context<'_, Swarm>, root: Id, holders: Option<&[PeerId]>) {
    cx.write(key(b'w', root), holders.and_then(|holders| postcard::to_stdvec(holders).ok()));
}

/// The contents that the disk knows.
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

/// The blocks of a content, as far as they are known.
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

/// Removes contents, but not the blocks that one of the others has too.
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
