//! Messages between the peers of a swarm.

use std::fmt;

use rumormill_core::{PeerId, Wire};
use serde::{Deserialize, Serialize};

use super::bitfield::Bitfield;
use super::{BLOCKS_MAX, OTHERS_MAX};
use crate::content::BLOCK_MAX;
use crate::ring::Id;

/// What peers of a swarm say to each other, each about one content. Any of it may be lost or come twice.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Message {
    /// Handshake: the sender wants or has the content.
    #[doc(alias = "handshake")]
    Hello {
        /// Its root.
        root: Id,
        /// What it has of it.
        held: Held,
        /// Should the receiver say the same of itself?
        asks: bool,
        /// Some others of this swarm, at most 16.
        others: Vec<PeerId>,
    },
    /// How things stand between the two. Said when it changes, and now and then.
    Status {
        /// The content.
        root: Id,
        /// Unchoked: whether the sender uploads to the receiver.
        #[doc(alias = "unchoked")]
        serves: bool,
        /// Interested: whether the receiver has a block that the sender lacks.
        #[doc(alias = "interested")]
        wants: bool,
        /// How many blocks the sender has, with these.
        held: u32,
        /// Have: the blocks that the sender received since its last status.
        #[doc(alias = "have")]
        news: Vec<u32>,
    },
    /// Request for blocks.
    #[doc(alias = "request")]
    Ask {
        /// The content.
        root: Id,
        /// Their hashes.
        blocks: Vec<Id>,
    },
    /// A block.
    Block {
        /// The content.
        root: Id,
        /// Its hash.
        hash: Id,
        /// The block itself.
        bytes: Bytes,
    },
    /// The sender has nothing to do with this content.
    Unknown {
        /// The content.
        root: Id,
        /// Some who greeted it for this content lately, at most 16.
        others: Vec<PeerId>,
    },
}

/// What a peer has of a content.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Held {
    /// Nothing that others can use: it does not know its blocks yet.
    #[default]
    Nothing,
    /// These blocks, and all branches.
    Some(Bitfield),
    /// Everything.
    All,
}

/// The bytes of a block. Shown as their number.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Bytes(#[serde(with = "serde_bytes")] pub Vec<u8>);

impl fmt::Debug for Bytes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} bytes", self.0.len())
    }
}

impl Held {
    /// Is this block in it?
    pub(super) fn has(&self, number: u32) -> bool {
        match self {
            Self::Nothing => false,
            Self::Some(bits) => bits.has(number),
            Self::All => true,
        }
    }
}

impl Message {
    /// The content that it is about.
    pub(super) const fn root(&self) -> Id {
        match self {
            Self::Hello { root, .. }
            | Self::Status { root, .. }
            | Self::Ask { root, .. }
            | Self::Block { root, .. }
            | Self::Unknown { root, .. } => *root,
        }
    }
}

impl Wire for Message {
    /// The longest say which blocks somebody has.
    const MAX_BYTES: usize = {
        let hello = BLOCKS_MAX / 8 + 10 * OTHERS_MAX + 64;
        if hello > BLOCK_MAX + 128 { hello } else { BLOCK_MAX + 128 }
    };

    fn kind(&self) -> &'static str {
        match self {
            Self::Hello { .. } => "handshake",
            Self::Status { .. } => "status",
            Self::Ask { .. } => "block_request",
            Self::Block { .. } => "block",
            Self::Unknown { .. } => "unknown",
        }
    }

    fn mentions(&self, visit: &mut dyn FnMut(PeerId)) {
        if let Self::Hello { others, .. } | Self::Unknown { others, .. } = self {
            others.iter().copied().for_each(visit);
        }
    }
}
