//! The swarm's interface to the layer above: requests and indications.

use rumormill_core::PeerId;

use super::message::Bytes;
use crate::ring::Id;

/// A request from the layer above.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// Stores a block of at most [`BLOCK_MAX`](crate::content::BLOCK_MAX) bytes, as produced by [`Builder`]. The
    /// response is [`Indication::Stored`]; keep only a few of these requests in flight.
    ///
    /// [`Builder`]: crate::content::Builder
    Store(Bytes),
    /// Downloads content from `holders` and the peers that they know, and seeds it. A directory is fetched recursively.
    /// Stored blocks are not downloaded again, so to share a file, store its blocks and fetch its root with no holders.
    /// Repeating the request adds holders. The download resumes after a restart.
    Fetch {
        /// The content's root.
        root: Id,
        /// Peers that may have all or part of the content. Only the first 64 are used.
        holders: Vec<PeerId>,
    },
    /// Reads a block from the disk, for a [`Reader`](crate::content::Reader). The response is [`Indication::Read`].
    Read {
        /// The block's hash.
        hash: Id,
    },
    /// Announces this peer to the ring nodes that own `root`, which act as trackers and reply with other peers in the
    /// swarm. Announcements expire, so repeat this at least once a minute.
    Meet {
        /// The content's root.
        root: Id,
        /// The ring nodes that own the root hash.
        at: Vec<PeerId>,
    },
    /// Stops downloading and seeding `root` and everything below it, and deletes the blocks that nothing else uses.
    Drop {
        /// The content's root.
        root: Id,
        /// The root hashes of content to keep. Blocks reachable from them are not deleted.
        keep: Vec<Id>,
    },
}

/// An indication to the layer above.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Indication {
    /// A block is durable.
    Stored {
        /// The block's hash.
        hash: Id,
    },
    /// The result of a read.
    Read {
        /// The requested hash.
        hash: Id,
        /// The block, if it is stored.
        block: Option<Bytes>,
    },
    /// The progress of a download, reported every second. A directory's totals grow as its entries are discovered.
    Progress {
        /// The requested root.
        root: Id,
        /// The number of completed files and directories.
        contents: u32,
        /// The total number of files and directories discovered so far.
        of: u32,
        /// The approximate number of bytes stored.
        here: u64,
        /// The total number of bytes; 0 while it is unknown.
        length: u64,
        /// The number of peers from which blocks are currently requested.
        from: u32,
    },
    /// The whole download is durable, and is being seeded.
    Complete {
        /// The requested root.
        root: Id,
        /// The number of files and directories.
        contents: u32,
        /// Their total length in bytes.
        length: u64,
    },
    /// The content is invalid or too large.
    Impossible {
        /// The requested root.
        root: Id,
        /// The reason.
        why: &'static str,
    },
    /// A peer sent invalid data and was banned.
    Misbehaved {
        /// The peer.
        peer: PeerId,
        /// The violation.
        why: &'static str,
    },
}
