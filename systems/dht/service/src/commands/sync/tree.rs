//! Content-defined Merkle trees, in which the boundaries of chunks and interior nodes depend only on nearby bytes.
//!
//! An insertion therefore changes only a few chunks and one interior node per level. Chunking uses FastCDC (Xia et al.,
//! 2020). An interior node (a listing) is stored as a directory, so garbage collection follows its entries.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Read};

use fastcdc::v2020::{Normalization, StreamCDC};
use rumormill_dht_protocol::content::{self, Builder, Built, DATA_MAX, Entry, EntryKind, Kind, Listing};
use rumormill_dht_protocol::sync::Content;
use serde::{Deserialize, Serialize};

use crate::ring::Id;

/// The minimum and mean chunk length. The maximum is one block, and a file that fits in one block is not split.
pub(super) const CHUNK_MIN: usize = 8 << 10;
pub(super) const CHUNK_MEAN: usize = 16 << 10;
/// The mean and maximum number of children of an interior node (listing), which must fit in one block.
const FANOUT_MEAN: u8 = 64;
const FANOUT_MAX: usize = 512;

/// A reference to a tree node: a data chunk, or an interior node (listing).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Node {
    pub hash: Id,
    /// The length of the block's data.
    pub length: u32,
    pub is_listing: bool,
}

impl From<Content> for Node {
    fn from(content: Content) -> Self {
        Self { hash: content.hash, length: content.root_length, is_listing: content.size > DATA_MAX as u64 }
    }
}

impl Node {
    /// Builds a single block from `data`, which must fit in it.
    pub fn block(is_listing: bool, data: &[u8]) -> (Self, Built) {
        let mut builder = Builder::new(if is_listing { Kind::Directory } else { Kind::File });
        let full = builder.push(data);
        let (hash, last) = builder.finish();
        let block = full.into_iter().chain(last).next().unwrap_or(Built { hash, bytes: Vec::new() });
        (Self { hash, length: data.len() as u32, is_listing }, block)
    }
}

/// Encodes an interior node as a directory listing, in which each child is named after its position.
pub(super) fn encode(children: &[Node]) -> Vec<u8> {
    let entry = |(position, child): (usize, &Node)| Entry {
        name: format!("{position:03x}").into(),
        kind: if child.is_listing { EntryKind::Directory } else { EntryKind::File },
        length: child.length.into(),
        root: child.hash,
    };
    content::list(children.iter().enumerate().map(entry).collect()).unwrap_or_default()
}

pub(super) fn decode(bytes: &[u8]) -> Option<Vec<Node>> {
    let node = |entry: Entry| {
        let length = u32::try_from(entry.length).ok().filter(|length| *length as usize <= DATA_MAX)?;
        Some(Node { hash: entry.root, length, is_listing: entry.kind == EntryKind::Directory })
    };
    Listing::default().push(bytes).ok()?.into_iter().map(node).collect()
}

/// A file's Merkle tree, without the chunks' data.
pub(super) struct Tree {
    pub root: Node,
    pub size: u64,
    pub listings: BTreeMap<Id, Vec<Node>>,
    /// The offset of each chunk.
    pub offsets: BTreeMap<Id, u64>,
}

impl Tree {
    /// Splits and hashes a stream.
    pub fn read(mut input: impl Read) -> io::Result<Self> {
        let mut head = Vec::with_capacity(DATA_MAX + 1);
        input.by_ref().take(DATA_MAX as u64 + 1).read_to_end(&mut head)?;
        let (mut chunks, mut offsets, mut size) = (Vec::new(), BTreeMap::new(), 0);
        let mut add = |data: &[u8]| {
            let (chunk, _) = Node::block(false, data);
            offsets.insert(chunk.hash, size);
            size += data.len() as u64;
            chunks.push(chunk);
        };
        if head.len() <= DATA_MAX {
            add(&head);
        } else {
            for chunk in
                StreamCDC::with_level(head.chain(input), CHUNK_MIN, CHUNK_MEAN, DATA_MAX, Normalization::Level2)
            {
                add(&chunk?.data);
            }
        }
        Ok(Self { size, offsets, ..Self::over(chunks) })
    }

    /// Builds a tree bottom-up from these nodes, grouping each level into listing blocks until a single root remains.
    pub fn over(mut level: Vec<Node>) -> Self {
        let mut listings = BTreeMap::new();
        while level.len() != 1 {
            let (mut parents, mut rest) = (Vec::new(), &level[..]);
            while !rest.is_empty() || parents.is_empty() {
                let is_last = |node: &Node| node.hash.to_bytes()[31].is_multiple_of(FANOUT_MEAN);
                let count = rest.iter().take(FANOUT_MAX).skip(1).position(is_last).map_or(FANOUT_MAX, |last| last + 2);
                let children;
                (children, rest) = rest.split_at(count.min(rest.len()));
                let (parent, _) = Node::block(true, &encode(children));
                listings.insert(parent.hash, children.to_vec());
                parents.push(parent);
            }
            level = parents;
        }
        Self { root: level[0], size: 0, listings, offsets: BTreeMap::new() }
    }

    /// Returns this tree's listing blocks and chunks, excluding the roots of other trees that it references.
    pub fn nodes(&self) -> impl Iterator<Item = Node> {
        let all = self.listings.values().flatten().copied().chain([self.root]);
        all.filter(|node| self.listings.contains_key(&node.hash) || self.offsets.contains_key(&node.hash))
    }

    /// The total size of the tree's distinct blocks, skipping the subtrees whose roots are in `stored`.
    pub fn bytes_without(&self, stored: &BTreeSet<Id>) -> u64 {
        let (mut pending, mut seen, mut bytes) = (vec![self.root], BTreeSet::new(), 0);
        while let Some(node) = pending.pop() {
            if !stored.contains(&node.hash) && seen.insert(node.hash) {
                bytes += u64::from(node.length);
                pending.extend(self.listings.get(&node.hash).into_iter().flatten());
            }
        }
        bytes
    }

    pub const fn content(&self) -> Content {
        Content { hash: self.root.hash, size: self.size, root_length: self.root.length }
    }
}

#[cfg(test)]
mod tests {
    use rumormill_core::Rng;

    use super::*;

    fn bytes(count: usize) -> Vec<u8> {
        let mut rng = Rng::new(1);
        (0..count / 8).flat_map(|_| rng.next_u64().to_le_bytes()).collect()
    }

    #[test]
    fn an_inserted_byte_changes_few_blocks() {
        let mut data = bytes(6 << 20);
        let before = Tree::read(&data[..]).unwrap();
        data.insert(1 << 20, 7);
        let after = Tree::read(&data[..]).unwrap();
        let chunks = after.offsets.keys().filter(|hash| !before.offsets.contains_key(hash)).count();
        let listings = after.listings.keys().filter(|hash| !before.listings.contains_key(hash)).count();
        assert!(before.offsets.len() > 300 && before.listings.len() > 3);
        assert!((1..=3).contains(&chunks) && (1..=4).contains(&listings), "{chunks} chunks, {listings} listings");
    }

    #[test]
    fn tree_nodes_round_trip_for_files_of_various_sizes() {
        for size in [0, 8, DATA_MAX, DATA_MAX + 8, 10 * DATA_MAX] {
            for data in [bytes(size), vec![0; size]] {
                let tree = Tree::read(&data[..]).unwrap();
                assert_eq!((Node::from(tree.content()), tree.size), (tree.root, size as u64));
                assert!(tree.listings.values().all(|children| decode(&encode(children)).as_ref() == Some(children)));
            }
        }
    }
}
