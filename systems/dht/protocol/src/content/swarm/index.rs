//! The index of a content's blocks, which a peer builds from the Merkle tree before it downloads data.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

use super::BLOCKS_MAX;
use crate::content::{Block, DATA_MAX, Expected, Kind, Refused};
use crate::ring::Id;

/// The blocks found so far, and the branches still to be read.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Index {
    /// Branches to come, and whether they were asked for.
    #[serde(skip)]
    ahead: BTreeMap<Id, (Expected, bool)>,
    /// Those of them that may be here already.
    #[serde(skip)]
    fresh: Vec<Id>,
    /// Branches that were read, and how many bytes each stands for.
    #[serde(skip)]
    read: BTreeMap<Id, u64>,
    #[serde(skip)]
    full: BTreeSet<Id>,
    kind: Kind,
    /// The last block, when it is shorter than the others.
    #[serde(skip)]
    tail: Option<Expected>,
    length: u64,
}

/// All blocks with data of a content that has more than one. They are numbered in the order of their hashes; equal ones
/// are one.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Catalog {
    #[serde(skip)]
    hashes: Vec<Id>,
    kind: Kind,
    #[serde(skip)]
    tail: Option<Expected>,
    length: u64,
}

/// What a block changed.
pub(super) enum Found {
    /// Branches are still to come.
    More,
    /// It was the only block.
    Whole(Kind, u64),
    /// It was the last branch.
    All(Catalog),
}

impl Index {
    /// Of the content with this root.
    pub(super) fn new(root: Id) -> Self {
        let ahead = BTreeMap::from([(root, (root.into(), false))]);
        let (read, full) = (BTreeMap::new(), BTreeSet::new());
        Self { ahead, fresh: vec![root], read, full, kind: Kind::File, tail: None, length: 0 }
    }

    /// A branch that is still to come, and that the disk may have: each once.
    pub(super) fn fresh(&mut self) -> Option<Id> {
        self.fresh.pop()
    }

    /// A branch that is still to come and was not asked for; from now on it was.
    pub(super) fn ask(&mut self) -> Option<Id> {
        let (hash, (_, asked)) = self.ahead.iter_mut().find(|(_, (_, asked))| !asked)?;
        *asked = true;
        Some(*hash)
    }

    /// It has to be asked for again.
    pub(super) fn give_back(&mut self, hash: Id) {
        if let Some((_, asked)) = self.ahead.get_mut(&hash) {
            *asked = false;
        }
    }

    /// Takes a block that should have this hash. None when nobody waits for it.
    ///
    /// # Errors
    /// When it has another hash, or when there is no content with this root.
    pub(super) fn take(&mut self, hash: Id, bytes: &[u8]) -> Result<Option<Found>, Refused> {
        let Some(&(expected, _)) = self.ahead.get(&hash) else { return Ok(None) };
        let block = expected.open(bytes)?;
        self.ahead.remove(&hash);
        let branch = match block {
            // Data below branches never stands here: only a root can be data.
            Block::Data(kind, data) => return Ok(Some(Found::Whole(kind, data.len() as u64))),
            Block::Branch(branch) => branch,
        };
        (self.kind, self.length) = (branch.kind(), self.length.max(branch.length()));
        self.read.insert(hash, branch.length());
        for child in branch.children() {
            self.add(child)?;
        }
        if self.full.len() + self.ahead.len() > BLOCKS_MAX {
            return Err(Refused::Malformed);
        }
        Ok(Some(if self.ahead.is_empty() { Found::All(self.close()?) } else { Found::More }))
    }

    /// Notes a child of a branch. One that is there twice must be the same each time.
    fn add(&mut self, child: Expected) -> Result<(), Refused> {
        let should = child.length.unwrap_or_default();
        if should == DATA_MAX as u64 {
            self.full.insert(child.hash);
        } else if should < DATA_MAX as u64 {
            self.tail = Some(child);
        } else {
            let known = self.read.get(&child.hash).copied();
            let is = known.or(self.ahead.get(&child.hash).and_then(|(child, _)| child.length)).unwrap_or_else(|| {
                self.ahead.insert(child.hash, (child, false));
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
    /// Is it a file or a directory?
    pub(super) const fn kind(&self) -> Kind {
        self.kind
    }

    /// How many different blocks there are.
    pub(super) const fn count(&self) -> usize {
        self.hashes.len()
    }

    /// The length of the content in bytes.
    pub(super) const fn length(&self) -> u64 {
        self.length
    }

    /// The hash of a block.
    pub(super) fn hash(&self, number: u32) -> Id {
        self.hashes[number as usize]
    }

    /// The number of the block with this hash.
    pub(super) fn number(&self, hash: Id) -> Option<u32> {
        self.hashes.binary_search(&hash).ok().map(|number| number as u32)
    }

    /// Are these bytes that block?
    ///
    /// # Errors
    /// When they are not.
    pub(super) fn check(&self, number: u32, bytes: &[u8]) -> Result<(), Refused> {
        let hash = self.hash(number);
        let full = Expected { hash, kind: Some(self.kind), length: Some(DATA_MAX as u64) };
        self.tail.filter(|tail| tail.hash == hash).unwrap_or(full).open(bytes).map(drop)
    }
}
