//! The block format: a block holds either data or the hashes of its children in the Merkle tree.
//!
//! A block is a tag and a body. A data block's body is the raw data. A branch's body is the total length of the data
//! below it (8 bytes, little-endian) and its children's hashes (32 bytes each). The length determines the tree's shape:
//! up to [`DATA_MAX`] bytes form one block, and longer content is split into as few children as possible, all but the
//! last of the same length, a power of 1024 times [`DATA_MAX`]. Each child is itself a content root.

use serde::{Deserialize, Serialize};

use crate::ring::Id;

/// Maximum number of data bytes in one block.
pub const DATA_MAX: usize = 1 << 15;

/// Maximum number of children of a branch (an interior block of the Merkle tree).
const CHILDREN_MAX: usize = 1 << 10;

/// Size of a branch block's header, which holds its tag and its content length.
const BRANCH_HEADER_LEN: usize = 9;

/// Maximum size of an encoded block in bytes.
pub const BLOCK_MAX: usize = BRANCH_HEADER_LEN + 32 * CHILDREN_MAX;

/// Whether content is a file or a directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Kind {
    /// Arbitrary bytes.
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

/// Why a block or a directory entry was rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Refused {
    /// The bytes do not match the expected hash.
    #[error("the block does not match its hash")]
    Hash,
    /// The bytes match the hash, but are not a valid block.
    #[error("malformed block: unknown tag, or the wrong number of hashes for its length")]
    Malformed,
    /// The block's content length differs from the length that its position in the Merkle tree requires.
    #[error("the block covers {is} bytes; expected {should}")]
    Length {
        /// The length that the block declares.
        is: u64,
        /// The length that the parent block requires.
        should: u64,
    },
    /// A directory was found where a file was expected, or the reverse.
    #[error("a file where a directory is expected, or the reverse")]
    Kind,
    /// A directory entry has an invalid, duplicate or unsorted name.
    #[error("the directory has a name that is empty, escapes the directory, or is unsorted")]
    Name,
    /// Truncated: the directory ends in the middle of an entry.
    #[error("the directory has a truncated entry")]
    Cut,
}

/// The expected hash, kind and length of a block, against which it is verified once fetched.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Expected {
    /// The block's hash, which is also its key on the ring.
    pub hash: Id,
    /// Whether the block belongs to a file or a directory; `None` for a root block.
    pub kind: Option<Kind>,
    /// The number of content bytes in the block's subtree; `None` for a root block.
    pub length: Option<u64>,
}

/// A verified block.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Block<'a> {
    /// A leaf, which holds data.
    Data(Kind, &'a [u8]),
    /// An inner node of the tree.
    Branch(Branch<'a>),
}

/// An interior block of the Merkle tree, which holds the hashes of its children.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Branch<'a> {
    kind: Kind,
    length: u64,
    hashes: &'a [u8],
}

/// Expects a root block, whose kind and length are unknown until it is fetched.
impl From<Id> for Expected {
    fn from(root: Id) -> Self {
        Self { hash: root, kind: None, length: None }
    }
}

impl Expected {
    /// Parses `bytes` as a block, and verifies its hash, kind and length.
    ///
    /// # Errors
    /// If the hash, kind or length differs, or the block is malformed.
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
    /// Parses a block, whatever its hash.
    ///
    /// # Errors
    /// If they are not a valid block.
    pub fn parse(bytes: &'a [u8]) -> Result<Self, Refused> {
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

    /// Returns whether the block belongs to a file or a directory.
    #[must_use]
    pub const fn kind(&self) -> Kind {
        match self {
            Self::Data(kind, _) | Self::Branch(Branch { kind, .. }) => *kind,
        }
    }

    /// Returns the number of content bytes in the block's subtree.
    #[must_use]
    pub const fn length(&self) -> u64 {
        match self {
            Self::Data(_, data) => data.len() as u64,
            Self::Branch(branch) => branch.length,
        }
    }
}

impl<'a> Branch<'a> {
    /// Returns whether the branch belongs to a file or a directory.
    #[must_use]
    pub const fn kind(self) -> Kind {
        self.kind
    }

    /// Returns the number of content bytes in the branch's subtree.
    #[must_use]
    pub const fn length(self) -> u64 {
        self.length
    }

    /// Returns the children in content order.
    pub fn children(self) -> impl DoubleEndedIterator<Item = Expected> + ExactSizeIterator + use<'a> {
        let Self { kind, length, hashes } = self;
        let span = child_span(length);
        hashes.as_chunks().0.iter().enumerate().map(move |(index, hash)| Expected {
            hash: Id::from_bytes(*hash),
            kind: Some(kind),
            length: Some(span.min(length - index as u64 * span)),
        })
    }
}

/// Returns the content length of each child but the last, for a branch that covers `length` bytes of content. `length`
/// must be greater than [`DATA_MAX`].
fn child_span(length: u64) -> u64 {
    let mut span = DATA_MAX as u64;
    while length.div_ceil(span) > CHILDREN_MAX as u64 {
        span *= CHILDREN_MAX as u64;
    }
    span
}

/// Returns whether the block is tagged as a branch (interior block), without validating the rest.
pub(super) fn is_branch(block: &[u8]) -> bool {
    [Kind::File, Kind::Directory].iter().any(|kind| block.first() == Some(&kind.branch_tag()))
}

pub(super) const fn is_full(children: usize) -> bool {
    children == CHILDREN_MAX
}

/// Starts a data block: returns a buffer holding the tag, with capacity for the data.
pub(super) fn empty_data(kind: Kind) -> Vec<u8> {
    let mut block = Vec::with_capacity(1 + DATA_MAX);
    block.push(kind.data_tag());
    block
}

/// Encodes a branch block whose subtree holds `length` content bytes.
pub(super) fn branch(kind: Kind, length: u64, children: &[Id]) -> Vec<u8> {
    let mut block = Vec::with_capacity(BRANCH_HEADER_LEN + 32 * children.len());
    block.push(kind.branch_tag());
    block.extend(length.to_le_bytes());
    block.extend(children.iter().flat_map(|child| child.to_bytes()));
    block
}
