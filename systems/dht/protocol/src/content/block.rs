//! The block format: a block holds either data or the hashes of its children in the Merkle tree.
//!
//! A block is a tag and a body. A data block's body is the raw data. A branch's body is the total length of the data
//! below it (8 bytes, little-endian) and its children's hashes (32 bytes each). The length determines the tree's shape:
//! up to [`DATA_MAX`] bytes form one block, and longer content is split into as few children as possible, all but the
//! last of the same length, a power of 1024 times [`DATA_MAX`]. Each child is itself a content root.

use serde::{Deserialize, Serialize};

use crate::ring::Id;

/// The most bytes of data in one block.
pub const DATA_MAX: usize = 1 << 15;

/// The most children of a branch.
const CHILDREN_MAX: usize = 1 << 10;

/// Bytes before the hashes of a branch: its tag and its length.
const BRANCH_HEAD: usize = 9;

/// The most bytes of a block.
pub const BLOCK_MAX: usize = BRANCH_HEAD + 32 * CHILDREN_MAX;

/// What the bytes of a content are.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Kind {
    /// Any bytes.
    File,
    /// A list of entries: see [`Listing`](super::Listing).
    Directory,
}

impl Kind {
    const fn data_tag(self) -> u8 {
        match self {
            Self::File => 0,
            Self::Directory => 2,
        }
    }

    const fn branch_tag(self) -> u8 {
        self.data_tag() + 1
    }
}

/// Why a block or an entry is not taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Refused {
    /// These are other bytes than those that were asked for.
    #[error("the block does not match its hash")]
    Hash,
    /// The bytes have the right hash, and are no block all the same.
    #[error("malformed block: unknown tag, or the wrong number of hashes for its length")]
    Malformed,
    /// The block is in a place where a block of another length belongs.
    #[error("the block covers {is} bytes; expected {should}")]
    Length {
        /// What the block says.
        is: u64,
        /// What what leads to it says.
        should: u64,
    },
    /// A directory where a file belongs, or a file where a directory does.
    #[error("a file where a directory is expected, or the reverse")]
    Kind,
    /// A directory has an entry that no directory can have.
    #[error("the directory has a name that is empty, escapes the directory, or is unsorted")]
    Name,
    /// A directory ends within an entry.
    #[error("the directory has a truncated entry")]
    Cut,
}

/// What is known of a block before it is there.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Expected {
    /// Its hash, and its place on the ring.
    pub hash: Id,
    /// Whether it belongs to a file or to a directory; unknown of a root.
    pub kind: Option<Kind>,
    /// How many bytes of data it stands for; unknown of a root.
    pub length: Option<u64>,
}

/// A block that was verified.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Block<'a> {
    /// Some of the content.
    Data(Kind, &'a [u8]),
    /// What leads to more of it.
    Branch(Branch<'a>),
}

/// A block that leads to others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Branch<'a> {
    kind: Kind,
    length: u64,
    hashes: &'a [u8],
}

/// A root, of which only the hash is known.
impl From<Id> for Expected {
    fn from(root: Id) -> Self {
        Self { hash: root, kind: None, length: None }
    }
}

impl Expected {
    /// The block in these bytes, if it is the one that belongs here.
    ///
    /// # Errors
    /// When it is another one, or none.
    pub fn open(self, bytes: &[u8]) -> Result<Block<'_>, Refused> {
        if bytes.len() > BLOCK_MAX || Id::of(bytes) != self.hash {
            return Err(Refused::Hash);
        }
        let block = Block::parse(bytes)?;
        if self.kind.is_some_and(|kind| kind != block.kind()) {
            return Err(Refused::Kind);
        }
        match self.length {
            Some(should) if should != block.length() => Err(Refused::Length { is: block.length(), should }),
            _ => Ok(block),
        }
    }
}

impl<'a> Block<'a> {
    /// The block in bytes that are known to be the right ones.
    ///
    /// # Errors
    /// When they are no block.
    fn parse(bytes: &'a [u8]) -> Result<Self, Refused> {
        let (&tag, rest) = bytes.split_first().ok_or(Refused::Malformed)?;
        let kind = if tag < 2 { Kind::File } else { Kind::Directory };
        if tag == kind.data_tag() && rest.len() <= DATA_MAX {
            return Ok(Self::Data(kind, rest));
        }
        let (length, hashes) = rest.split_first_chunk().ok_or(Refused::Malformed)?;
        let length = u64::from_le_bytes(*length);
        let fits = length > DATA_MAX as u64 && hashes.len() as u64 == 32 * length.div_ceil(child_span(length));
        if tag == kind.branch_tag() && fits {
            Ok(Self::Branch(Branch { kind, length, hashes }))
        } else {
            Err(Refused::Malformed)
        }
    }

    /// What it belongs to.
    #[must_use]
    pub const fn kind(&self) -> Kind {
        match self {
            Self::Data(kind, _) | Self::Branch(Branch { kind, .. }) => *kind,
        }
    }

    /// How many bytes of data it stands for.
    #[must_use]
    pub const fn length(&self) -> u64 {
        match self {
            Self::Data(_, data) => data.len() as u64,
            Self::Branch(branch) => branch.length,
        }
    }
}

impl<'a> Branch<'a> {
    /// What it belongs to.
    #[must_use]
    pub const fn kind(self) -> Kind {
        self.kind
    }

    /// How many bytes of data it stands for.
    #[must_use]
    pub const fn length(self) -> u64 {
        self.length
    }

    /// Its children, in the order of the content.
    pub fn children(self) -> impl DoubleEndedIterator<Item = Expected> + ExactSizeIterator + use<'a> {
        let Self { kind, length, hashes } = self;
        let span = child_span(length);
        hashes.as_chunks().0.iter().enumerate().map(move |(place, hash)| Expected {
            hash: Id::from_bytes(*hash),
            kind: Some(kind),
            length: Some(span.min(length - place as u64 * span)),
        })
    }
}

/// The bytes of data below each child but the last of a branch for `length` bytes, which are more than [`DATA_MAX`].
fn child_span(length: u64) -> u64 {
    let mut span = DATA_MAX as u64;
    while length.div_ceil(span) > CHILDREN_MAX as u64 {
        span *= CHILDREN_MAX as u64;
    }
    span
}

/// Is this block a branch? Only its tag is looked at.
pub(super) fn is_branch(block: &[u8]) -> bool {
    [Kind::File, Kind::Directory].iter().any(|kind| block.first() == Some(&kind.branch_tag()))
}

/// Can a branch with so many children have no more?
pub(super) const fn is_full(children: usize) -> bool {
    children == CHILDREN_MAX
}

/// A block of data: its tag, and room for the data.
pub(super) fn empty_data(kind: Kind) -> Vec<u8> {
    let mut block = Vec::with_capacity(1 + DATA_MAX);
    block.push(kind.data_tag());
    block
}

/// A branch for `length` bytes.
pub(super) fn branch(kind: Kind, length: u64, children: &[Id]) -> Vec<u8> {
    let mut block = Vec::with_capacity(BRANCH_HEAD + 32 * children.len());
    block.push(kind.branch_tag());
    block.extend(length.to_le_bytes());
    block.extend(children.iter().flat_map(|child| child.to_bytes()));
    block
}
