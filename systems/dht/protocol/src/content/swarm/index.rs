//! A torrent's block index, which a peer builds from the Merkle tree before it downloads data.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

use super::BLOCKS_MAX;
use crate::content::{Block, DATA_MAX, Expected, Kind, Refused};
use crate::ring::Id;

/// A block index under construction: the data blocks found so far, and the interior blocks still to be read.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Index {
    /// The missing interior blocks, each with a flag that says whether it has been requested.
    #[serde(skip)]
    missing: BTreeMap<Id, (Expected, bool)>,
    /// The missing interior blocks that have not been looked up on disk yet.
    #[serde(skip)]
    fresh: Vec<Id>,
    /// The interior blocks already read, each with the content length of its subtree.
    #[serde(skip)]
    read: BTreeMap<Id, u64>,
    #[serde(skip)]
    full: BTreeSet<Id>,
    kind: Kind,
    /// The last data block, if it is not full.
    #[serde(skip)]
    tail: Option<Expected>,
    length: u64,
}

/// The distinct data blocks of a multi-block torrent, numbered in hash order.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Catalog {
    #[serde(skip)]
    hashes: Vec<Id>,
    kind: Kind,
    #[serde(skip)]
    tail: Option<Expected>,
    length: u64,
}

/// The result of adding a block to the index.
pub(super) enum Found {
    /// Further interior blocks are still missing.
    More,
    /// The content fits in a single data block, the root.
    Whole(Kind, u64),
    /// The index is complete.
    All(Catalog),
}

impl Index {
    pub(super) fn new(root: Id) -> Self {
        let missing = BTreeMap::from([(root, (root.into(), false))]);
        let (read, full) = (BTreeMap::new(), BTreeSet::new());
        Self { missing, fresh: vec![root], read, full, kind: Kind::File, tail: None, length: 0 }
    }

    /// Returns the next missing interior block to look up on disk. Each is returned only once.
    pub(super) fn fresh(&mut self) -> Option<Id> {
        self.fresh.pop()
    }

    /// Returns a missing interior block that has not been requested, and marks it as requested.
    pub(super) fn ask(&mut self) -> Option<Id> {
        let (hash, (_, asked)) = self.missing.iter_mut().find(|(_, (_, asked))| !asked)?;
        *asked = true;
        Some(*hash)
    }

    /// Marks an interior block as not requested, so that it can be requested again.
    pub(super) fn cancel_request(&mut self, hash: Id) {
        if let Some((_, asked)) = self.missing.get_mut(&hash) {
            *asked = false;
        }
    }

    /// Verifies a block and adds it to the index. Returns `None` if the index does not need it.
    ///
    /// # Errors
    /// If the bytes do not match `hash`, or no valid content has this root.
    pub(super) fn take(&mut self, hash: Id, bytes: &[u8]) -> Result<Option<Found>, Refused> {
        let Some(&(expected, _)) = self.missing.get(&hash) else { return Ok(None) };
        let block = expected.open(bytes)?;
        self.missing.remove(&hash);
        let branch = match block {
            // Only the root can be a data block here, because `add` queues only branches.
            Block::Data(kind, data) => return Ok(Some(Found::Whole(kind, data.len() as u64))),
            Block::Branch(branch) => branch,
        };
        (self.kind, self.length) = (branch.kind(), self.length.max(branch.length()));
        self.read.insert(hash, branch.length());
        for child in branch.children() {
            self.add(child)?;
        }
        if self.full.len() + self.missing.len() > BLOCKS_MAX {
            return Err(Refused::Malformed);
        }
        Ok(Some(if self.missing.is_empty() { Found::All(self.close()?) } else { Found::More }))
    }

    /// Records a child of an interior block. A hash that occurs repeatedly must have the same length each time.
    fn add(&mut self, child: Expected) -> Result<(), Refused> {
        let should = child.length.unwrap_or_default();
        if should == DATA_MAX as u64 {
            self.full.insert(child.hash);
        } else if should < DATA_MAX as u64 {
            self.tail = Some(child);
        } else {
            let known = self.read.get(&child.hash).copied();
            let is = known.or(self.missing.get(&child.hash).and_then(|(child, _)| child.length)).unwrap_or_else(|| {
                self.missing.insert(child.hash, (child, false));
                self.fresh.push(child.hash);
                should
            });
            if is != should {
                return Err(Refused::Length { is, should });
            }
        }
        Ok(())
    }

    fn close(&mut self) -> Result<Catalog, Refused> {
        let mut full = std::mem::take(&mut self.full);
        if let Some(tail) = self.tail
            && !full.insert(tail.hash)
        {
            return Err(Refused::Length { is: tail.length.unwrap_or_default(), should: DATA_MAX as u64 });
        }
        Ok(Catalog { hashes: full.into_iter().collect(), kind: self.kind, tail: self.tail, length: self.length })
    }
}

impl Catalog {
    pub(super) const fn kind(&self) -> Kind {
        self.kind
    }

    /// Returns the number of distinct blocks.
    pub(super) const fn count(&self) -> usize {
        self.hashes.len()
    }

    pub(super) const fn length(&self) -> u64 {
        self.length
    }

    pub(super) fn hash(&self, number: u32) -> Id {
        self.hashes[number as usize]
    }

    pub(super) fn number(&self, hash: Id) -> Option<u32> {
        self.hashes.binary_search(&hash).ok().map(|number| number as u32)
    }

    /// Verifies `bytes` against the expected hash, kind and length of block `number`.
    pub(super) fn check(&self, number: u32, bytes: &[u8]) -> Result<(), Refused> {
        let hash = self.hash(number);
        let full = Expected { hash, kind: Some(self.kind), length: Some(DATA_MAX as u64) };
        self.tail.filter(|tail| tail.hash == hash).unwrap_or(full).open(bytes).map(drop)
    }
}
