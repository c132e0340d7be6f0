//! Verifies blocks and reassembles them into a byte stream.

use super::block::{Block, Expected, Kind, Refused};
use crate::ring::Id;

/// Reads content in order, from blocks that somebody else brings: it says which it needs, checks each, and hands out the
/// data. It holds what it knows of blocks to come, at most 1,023 for each level of the tree.
///
/// The length stands in the first block. Whoever offers a root may claim any length, and a few blocks can stand for
/// 2^64 bytes of which all are equal: look at [`Reader::length`] before making room.
#[derive(Clone, Debug)]
pub struct Reader {
    /// Blocks to come, the next one last.
    ahead: Vec<Expected>,
    /// Bytes still to be left out.
    skip: u64,
    kind: Option<Kind>,
    length: Option<u64>,
}

impl Reader {
    /// For the content with this root.
    #[must_use]
    pub fn new(root: impl Into<Expected>) -> Self {
        let root = root.into();
        Self { ahead: vec![root], skip: 0, kind: root.kind, length: root.length }
    }

    /// Leaves out this many bytes at the beginning, and the blocks that have no others. To be said before the first
    /// block is given.
    #[must_use]
    pub const fn skip(mut self, bytes: u64) -> Self {
        self.skip = bytes;
        self
    }

    /// The hash of the block to give next; none when everything was read.
    #[must_use]
    pub fn next_hash(&self) -> Option<Id> {
        self.ahead.last().map(|block| block.hash)
    }

    /// The hashes of the blocks to come, as far as they are known, the next one first: they can be fetched ahead.
    pub fn wanted(&self) -> impl Iterator<Item = Id> {
        self.ahead.iter().rev().map(|block| block.hash)
    }

    /// Was everything read?
    #[must_use]
    pub fn is_done(&self) -> bool {
        self.ahead.is_empty()
    }

    /// Is it a file or a directory? Known after the first block.
    #[must_use]
    pub const fn kind(&self) -> Option<Kind> {
        self.kind
    }

    /// The length of the whole content in bytes. Known after the first block.
    #[must_use]
    pub const fn length(&self) -> Option<u64> {
        self.length
    }

    /// Takes the next block, and returns the data that it adds, which may be none.
    ///
    /// # Errors
    /// When it is not the next one. Nothing changes then, and the right one can still be given. A block that has the
    /// right hash and is refused nevertheless means that there is no content with this root.
    pub fn give<'a>(&mut self, block: &'a [u8]) -> Result<&'a [u8], Refused> {
        let Some(&next) = self.ahead.last() else { return Err(Refused::Hash) };
        let block = next.open(block)?;
        self.ahead.pop();
        self.kind.get_or_insert(block.kind());
        self.length.get_or_insert(block.length());
        match block {
            Block::Data(_, data) => {
                let skip = self.skip.min(data.len() as u64);
                self.skip = 0;
                Ok(&data[skip as usize..])
            }
            Block::Branch(branch) => {
                let first = self.ahead.len();
                self.ahead.extend(branch.children().skip_while(|child| {
                    let left_out = child.length.filter(|&length| length <= self.skip);
                    self.skip -= left_out.unwrap_or(0);
                    left_out.is_some()
                }));
                self.ahead[first..].reverse();
                Ok(&[])
            }
        }
    }
}
