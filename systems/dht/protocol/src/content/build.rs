//! Splits a byte stream into the blocks of a Merkle tree.

use super::block::{self, DATA_MAX, Kind};
use crate::ring::Id;

/// Cuts content into blocks as its bytes come. It holds less than one block of data, and the hashes of one unfinished
/// branch for each level of the tree: at most 200 KB.
#[derive(Clone, Debug)]
pub struct Builder {
    kind: Kind,
    length: u64,
    data: Vec<u8>,
    /// Hashes that are in no branch yet, those of data first; each level leads to the one before it.
    levels: Vec<Level>,
}

/// What waits for its branch, and the data below it.
#[derive(Clone, Debug, Default)]
struct Level {
    children: Vec<Id>,
    length: u64,
}

/// A finished block.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Built {
    /// Its hash.
    pub hash: Id,
    /// The block itself, of at most [`BLOCK_MAX`](super::BLOCK_MAX) bytes.
    pub bytes: Vec<u8>,
}

impl Builder {
    /// For content of this kind.
    #[must_use]
    pub fn new(kind: Kind) -> Self {
        Self { kind, length: 0, data: block::empty_data(kind), levels: Vec::new() }
    }

    /// How many bytes there were so far.
    #[must_use]
    pub const fn length(&self) -> u64 {
        self.length
    }

    /// Goes on with these bytes, and returns the blocks that are finished now: to be stored, in any order.
    #[must_use]
    pub fn push(&mut self, mut bytes: &[u8]) -> Vec<Built> {
        let mut done = Vec::new();
        while !bytes.is_empty() {
            // A full block waits for what comes after it: so a file that ends here has a last block.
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

    /// Ends the content: its root, and the last blocks to be stored.
    #[must_use]
    pub fn finish(mut self) -> (Id, Vec<Built>) {
        let mut done = Vec::new();
        let data = std::mem::take(&mut self.data);
        let mut length = data.len() as u64 - 1;
        let mut top = keep(data, &mut done);
        for Level { mut children, length: before } in self.levels {
            // What would be an only child takes the place of its branch.
            if !children.is_empty() {
                children.push(top);
                length += before;
                top = keep(block::branch(self.kind, length, &children), &mut done);
            }
        }
        (top, done)
    }

    fn close_data(&mut self, done: &mut Vec<Built>) {
        let data = std::mem::replace(&mut self.data, block::empty_data(self.kind));
        let length = data.len() as u64 - 1;
        let hash = keep(data, done);
        self.add(hash, length, done);
    }

    /// Adds a full child to the lowest level, and what becomes full by that to the next ones.
    fn add(&mut self, mut child: Id, mut length: u64, done: &mut Vec<Built>) {
        for place in 0.. {
            if place == self.levels.len() {
                self.levels.push(Level::default());
            }
            let level = &mut self.levels[place];
            level.children.push(child);
            level.length += length;
            if !block::is_full(level.children.len()) {
                return;
            }
            let full = std::mem::take(level);
            length = full.length;
            child = keep(block::branch(self.kind, length, &full.children), done);
        }
    }
}

fn keep(bytes: Vec<u8>, done: &mut Vec<Built>) -> Id {
    let hash = Id::of(&bytes);
    done.push(Built { hash, bytes });
    hash
}

/// The root of a file with these bytes.
#[must_use]
pub fn root_of(bytes: &[u8]) -> Id {
    let mut builder = Builder::new(Kind::File);
    // Hashing needs the blocks one at a time.
    for part in bytes.chunks(DATA_MAX) {
        drop(builder.push(part));
    }
    builder.finish().0
}
