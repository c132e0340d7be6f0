//! Verifies blocks and reassembles them into a byte stream.

use super::block::{Block, Expected, Kind, Refused};
use crate::ring::Id;

/// Reads content in order from blocks that the caller fetches: it names the next block, verifies it and returns its
/// data. It tracks at most 1,023 upcoming blocks for each level of the tree.
///
/// The root block declares the length, which is untrusted: a few blocks can describe 2^64 equal bytes. Check
/// [`Reader::length`] before allocating.
#[derive(Clone, Debug)]
pub struct Reader {
    /// Stack of upcoming blocks.
    ahead: Vec<Expected>,
    /// Bytes still to be skipped.
    skip: u64,
    kind: Option<Kind>,
    length: Option<u64>,
}

impl Reader {
    /// Creates a reader for the content with this root.
    #[must_use]
    pub fn new(root: impl Into<Expected>) -> Self {
        let root = root.into();
        Self { ahead: vec![root], skip: 0, kind: root.kind, length: root.length }
    }

    /// Skips the first `bytes` bytes, without fetching blocks that lie entirely in them. Call this before reading.
    #[must_use]
    pub const fn skip(mut self, bytes: u64) -> Self {
        self.skip = bytes;
        self
    }

    /// Returns the hash of the next block, or `None` at the end of the content.
    #[must_use]
    pub fn next_hash(&self) -> Option<Id> {
        self.ahead.last().map(|block| block.hash)
    }

    /// Returns the hashes of the known upcoming blocks in order, for prefetching.
    pub fn wanted(&self) -> impl Iterator<Item = Id> {
        self.ahead.iter().rev().map(|block| block.hash)
    }

    /// Returns whether the whole content has been read.
    #[must_use]
    pub fn is_done(&self) -> bool {
        self.ahead.is_empty()
    }

    /// Returns whether the content is a file or a directory, or `None` until the first block has been read.
    #[must_use]
    pub const fn kind(&self) -> Option<Kind> {
        self.kind
    }

    /// Returns the total length of the content in bytes, or `None` until the first block has been read.
    #[must_use]
    pub const fn length(&self) -> Option<u64> {
        self.length
    }

    /// Verifies the next block and returns its data. A branch (interior) block has no data.
    ///
    /// # Errors
    /// If this is not the expected block. The reader is then unchanged, so the caller can retry with the right one.
    /// If a block with the right hash is rejected, no valid content has this root.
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
                    let skipped = child.length.filter(|&length| length <= self.skip);
                    self.skip -= skipped.unwrap_or(0);
                    skipped.is_some()
                }));
                self.ahead[first..].reverse();
                Ok(&[])
            }
        }
    }
}
