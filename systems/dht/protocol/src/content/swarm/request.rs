//! The swarm's interface to the layer above: requests and indications.

use rumormill_core::PeerId;

use super::message::Bytes;
use crate::ring::Id;

/// What the layer above asks for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// Puts a block of at most [`BLOCK_MAX`](crate::content::BLOCK_MAX) bytes on the disk, as [`Builder`] makes them.
    /// Answered with [`Indication::Stored`]: ask for a few at a time.
    ///
    /// [`Builder`]: crate::content::Builder
    Store(Bytes),
    /// Gets content from these and from whoever else they know, and offers it to others. Of a directory, also all that
    /// is in it. What the disk has already is not got again: to share a file, store its blocks, and then fetch its root
    /// from nobody. Asked again it names more holders. It goes on after a restart by itself.
    Fetch {
        /// Its root.
        root: Id,
        /// Peers that may have it, all or in part; the first 64 count.
        holders: Vec<PeerId>,
    },
    /// Reads a block from the disk, as [`Reader`](crate::content::Reader) wants them. Answered with
    /// [`Indication::Read`].
    Read {
        /// Its hash.
        hash: Id,
    },
    /// Says to these, who own the hash of a content on a ring, that this peer has or wants it. They name others who do. To
    /// be said again within a minute, for they forget.
    Meet {
        /// The root.
        root: Id,
        /// Who owns it.
        at: Vec<PeerId>,
    },
    /// Neither gets nor offers a content any longer, with all that is in it, and removes the blocks that no other content
    /// has.
    Drop {
        /// Its root.
        root: Id,
        /// Others that stay, with all that is in them.
        keep: Vec<Id>,
    },
}

/// What the layer above hears.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Indication {
    /// A block is durable.
    Stored {
        /// Its hash.
        hash: Id,
    },
    /// What is on the disk under a hash.
    Read {
        /// The hash.
        hash: Id,
        /// The block, if there is one.
        block: Option<Bytes>,
    },
    /// How far something is that is being got: every second. Of a directory, the numbers grow while more of it becomes
    /// known.
    Progress {
        /// The root that was asked for.
        root: Id,
        /// Files and directories that are here.
        contents: u32,
        /// Of so many.
        of: u32,
        /// Bytes that are here, about.
        here: u64,
        /// Of so many; 0 as long as that is not known.
        length: u64,
        /// Peers from whom more is on its way.
        from: u32,
    },
    /// Everything that was asked for is durable, and offered to others.
    Complete {
        /// The root that was asked for.
        root: Id,
        /// How many files and directories that are.
        contents: u32,
        /// Their length in bytes.
        length: u64,
    },
    /// There is no such content, or too much of it.
    Impossible {
        /// The root that was asked for.
        root: Id,
        /// Why.
        why: &'static str,
    },
    /// A peer sent something else than it said. Nothing is asked of it any more.
    Misbehaved {
        /// The peer.
        peer: PeerId,
        /// What it did.
        why: &'static str,
    },
}
