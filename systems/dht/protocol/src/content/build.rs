//! Splits a byte stream into the blocks of a Merkle tree.

use super::block::{self, DATA_MAX, Kind};
use crate::ring::Id;

/// Splits content into blocks incrementally. It buffers at most one data block, and the hashes of one unfinished
/// branch for each level of the tree: at most 200 KB.
#[derive(Clone, Debug)]
pub struct Builder {
    kind: Kind,
    length: u64,
    data: Vec<u8>,
    /// The incomplete branch block at each level of the tree, starting with the parent of the data blocks.
    levels: Vec<Level>,
}

/// An incomplete branch block: its children's hashes and their total content length.
#[derive(Clone, Debug, Default)]
struct Level {
    children: Vec<Id>,
    length: u64,
}

/// A finished block.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Built {
    /// The block's hash.
    pub hash: Id,
    /// The encoded block, of at most [`BLOCK_MAX`](super::BLOCK_MAX) bytes.
    pub bytes: Vec<u8>,
}

impl Builder {
    /// Creates a builder for content of this kind.
    #[must_use]
    pub fn new(kind: Kind) -> Self {
        Self { kind, length: 0, data: block::empty_data(kind), levels: Vec::new() }
    }

    /// Returns the number of bytes pushed.
    #[must_use]
    pub const fn length(&self) -> u64 {
        self.length
    }

    /// Appends `bytes` and returns the blocks that they complete, which can be stored in any order.
    #[must_use]
    pub fn push(&mut self, mut bytes: &[u8]) -> Vec<Built> {
        let mut done = Vec::new();
        while !bytes.is_empty() {
            // Emit a full data block only when more data follows, so that `finish` always has a last block to emit.
            if self.data.len() > DATA_MAX {
                self.close_data(&mut done);
            }
            let (now, later) = bytes.split_at(bytes.len().min(1 + DATA_MAX - self.data.len()));
            self.data.extend_from_slice(now);
            self.length += now.len() as u64;
            bytes = later;
        }
        done
    }

    /// Finishes the tree, and returns its root hash and the blocks that were not yet emitted.
    #[must_use]
    pub fn finish(mut self) -> (Id, Vec<Built>) {
        let mut done = Vec::new();
        let data = std::mem::take(&mut self.data);
        let mut length = data.len() as u64 - 1;
        let mut top = emit(data, &mut done);
        for Level { mut children, length: before } in self.levels {
            // Skip a level that would have only one child: that child takes the place of the branch.
            if !children.is_empty() {
                children.push(top);
                length += before;
                top = emit(block::branch(self.kind, length, &children), &mut done);
            }
        }
        (top, done)
    }

    fn close_data(&mut self, done: &mut Vec<Built>) {
        let data = std::mem::replace(&mut self.data, block::empty_data(self.kind));
        let length = data.len() as u64 - 1;
        let hash = emit(data, done);
        self.add(hash, length, done);
    }

    /// Adds a full data block to the lowest branch. A branch that becomes full is emitted and added to its parent.
    fn add(&mut self, mut child: Id, mut length: u64, done: &mut Vec<Built>) {
        for depth in 0.. {
            if depth == self.levels.len() {
                self.levels.push(Level::default());
            }
            let level = &mut self.levels[depth];
            level.children.push(child);
            level.length += length;
            if !block::is_full(level.children.len()) {
                return;
            }
            let full = std::mem::take(level);
            length = full.length;
            child = emit(block::branch(self.kind, length, &full.children), done);
        }
    }
}

fn emit(bytes: Vec<u8>, done: &mut Vec<Built>) -> Id {
    let hash = Id::of(&bytes);
    done.push(Built { hash, bytes });
    hash
}

/// Returns the Merkle root hash of a file with these bytes.
#[must_use]
pub fn root_of(bytes: &[u8]) -> Id {
    let mut builder = Builder::new(Kind::File);
    // Pushing in chunks keeps only one block in memory at a time.
    for part in bytes.chunks(DATA_MAX) {
        drop(builder.push(part));
    }
    builder.finish().0
}
