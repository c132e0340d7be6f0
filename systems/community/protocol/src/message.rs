//! The messages between peers.

use rumormill_core::{Bytes, PeerId, Wire};
use serde::{Deserialize, Serialize};

use crate::MemberKey;
use crate::sync::{Fingerprint, Key, Parts, Query};

/// A message between two peers of a community.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Message {
    /// One step of the random walk: requests an introduction to another peer.
    IntroductionRequest(Box<Introduction>),
    /// Introduces a peer.
    IntroductionResponse(Box<Introduction>),
    /// Asks the introduced peer to open its NAT for the peer that requested the introduction.
    PunctureRequest {
        /// The id of the introduction request.
        id: u16,
        /// The external address of the peer that requested the introduction.
        walker: PeerId,
    },
    /// A hole-punching packet, which opens a mapping in the sender's NAT.
    Puncture {
        /// The id of the introduction request.
        id: u16,
    },
    /// Encoded [records](crate::Record).
    Records(Vec<Bytes>),
    /// Asks for records.
    SyncRequest {
        /// The [cookie](Summary::cookie) that the receiver issued to the sender.
        cookie: u64,
        /// The query's id, or 0 if it needs no [`Message::SyncResponse`].
        id: u32,
        /// A summary of the sender's records in a range.
        query: Box<Query>,
    },
    /// Completes the response to a sync request. It is sent after the matching records.
    SyncResponse {
        /// The query's id.
        id: u32,
        /// The ranges to compare next.
        parts: Parts,
    },
    /// Requests the dependency of a delayed record.
    Missing {
        /// The [cookie](Summary::cookie) that the receiver issued to the sender.
        cookie: u64,
        /// The missing dependency.
        what: Missing,
    },
    /// The reply to [`Missing::Member`].
    Member(MemberKey),
    /// Asks the receiver to countersign this double-member record.
    SignatureRequest(Bytes),
}

/// The contents of an introduction request or response.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Introduction {
    /// Matches a response to its request.
    pub id: u16,
    /// The sender's key. IPv8's wire format authenticates it.
    pub member: MemberKey,
    /// The receiver's address as the sender sees it.
    pub destination: PeerId,
    /// The sender's address in its own network.
    pub lan: PeerId,
    /// Whether the sender has detected that it is behind a symmetric NAT.
    pub is_symmetric: bool,
    /// The internal and external addresses of the peer being introduced. Set only in a response.
    pub introduced: Option<[PeerId; 2]>,
    /// The state of the sender's database. A plain IPv8 peer has none.
    pub summary: Option<Summary>,
}

/// The state of a peer's database.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Summary {
    /// The peer's global time.
    pub time: u64,
    /// The fingerprint of the peer's active records.
    pub fingerprint: Fingerprint,
    /// A cookie that the receiver must echo when requesting records, to guard against source address spoofing.
    pub cookie: u64,
}

/// The missing dependency of a delayed record.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Missing {
    /// The member key with this hash.
    Member([u8; 20]),
    /// A gap in a member's sequence numbers: `(author, type, [first, last])`.
    Sequence(MemberKey, u8, [u32; 2]),
    /// The grant records that authorize the record with this key.
    Proof(Key),
}

impl Wire for Message {
    /// Large enough for a double-signing proof, which contains two records of up to the maximum size.
    const MAX_BYTES: usize = 3000;

    fn kind(&self) -> &'static str {
        match self {
            Self::IntroductionRequest(_) => "introduction-request",
            Self::IntroductionResponse(_) => "introduction-response",
            Self::PunctureRequest { .. } | Self::Puncture { .. } => "puncture",
            Self::Records(_) => "records",
            Self::SyncRequest { .. } | Self::SyncResponse { .. } => "sync",
            Self::Missing { .. } | Self::Member(_) => "missing",
            Self::SignatureRequest(_) => "signature-request",
        }
    }

    fn mentions(&self, visit: &mut dyn FnMut(PeerId)) {
        match self {
            Self::IntroductionResponse(response) => response.introduced.into_iter().for_each(|[_, wan]| visit(wan)),
            Self::PunctureRequest { walker, .. } => visit(*walker),
            _ => {}
        }
    }

    fn may_be_lost(&self) -> bool {
        true
    }
}
