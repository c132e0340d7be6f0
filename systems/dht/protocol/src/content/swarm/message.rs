//! Messages between the peers of a swarm.

use std::fmt;

use rumormill_core::{PeerId, Wire};
use serde::{Deserialize, Serialize};

use super::bitfield::Bitfield;
use super::{BLOCKS_MAX, OTHERS_MAX};
use crate::content::BLOCK_MAX;
use crate::ring::Id;

/// A swarm message, which concerns a single torrent. Any message may be lost or duplicated.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Message {
    /// Handshake: the sender wants or has the content.
    Handshake {
        /// The content's root.
        root: Id,
        /// The blocks that the sender has.
        held: Held,
        /// Whether the receiver should reply with its own handshake.
        asks: bool,
        /// Up to 16 other peers of this swarm.
        others: Vec<PeerId>,
    },
    /// The sender's choke and interest flags and its newly received blocks. Sent periodically and on any change.
    Status {
        /// The content's root.
        root: Id,
        /// Whether the sender uploads to the receiver.
        unchoked: bool,
        /// Whether the receiver has a block that the sender lacks.
        interested: bool,
        /// The number of blocks that the sender has, including `have`.
        held: u32,
        /// The blocks that the sender has received since its last status message.
        have: Vec<u32>,
    },
    /// Request for blocks.
    Request {
        /// The content's root.
        root: Id,
        /// The hashes of the requested blocks.
        blocks: Vec<Id>,
    },
    /// A requested block.
    Block {
        /// The content's root.
        root: Id,
        /// The block's hash.
        hash: Id,
        /// The encoded block.
        bytes: Bytes,
    },
    /// The sender cannot serve this content.
    Unknown {
        /// The content's root.
        root: Id,
        /// Up to 16 peers that recently announced this content to the sender.
        others: Vec<PeerId>,
    },
}

/// Which of a torrent's blocks a peer has.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Held {
    /// The peer has no blocks to offer, because it is still fetching the interior blocks of the Merkle tree.
    #[default]
    Nothing,
    /// All interior blocks of the Merkle tree, plus the data blocks set in the bitfield.
    Some(Bitfield),
    /// The whole content.
    All,
}

/// The bytes of a block. `Debug` prints only their length.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Bytes(#[serde(with = "serde_bytes")] pub Vec<u8>);

impl fmt::Debug for Bytes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} bytes", self.0.len())
    }
}

impl Held {
    pub(super) fn has(&self, number: u32) -> bool {
        match self {
            Self::Nothing => false,
            Self::Some(bits) => bits.has(number),
            Self::All => true,
        }
    }
}

impl Message {
    pub(super) const fn root(&self) -> Id {
        match self {
            Self::Handshake { root, .. }
            | Self::Status { root, .. }
            | Self::Request { root, .. }
            | Self::Block { root, .. }
            | Self::Unknown { root, .. } => *root,
        }
    }
}

impl Wire for Message {
    /// Large enough for a handshake with a full bitfield, and for a block.
    const MAX_BYTES: usize = {
        let hello = BLOCKS_MAX / 8 + 10 * OTHERS_MAX + 64;
        if hello > BLOCK_MAX + 128 { hello } else { BLOCK_MAX + 128 }
    };

    fn kind(&self) -> &'static str {
        match self {
            Self::Handshake { .. } => "handshake",
            Self::Status { .. } => "status",
            Self::Request { .. } => "block_request",
            Self::Block { .. } => "block",
            Self::Unknown { .. } => "unknown",
        }
    }

    fn mentions(&self, visit: &mut dyn FnMut(PeerId)) {
        if let Self::Handshake { others, .. } | Self::Unknown { others, .. } = self {
            others.iter().copied().for_each(visit);
        }
    }
}
