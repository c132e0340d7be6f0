//! Messages between hash table nodes.

use rumormill_core::{Instant, PeerId, Wire};
use serde::{Deserialize, Serialize};

use super::preference_list::PreferenceList;
use super::range::Range;
use super::range_digest::{Compared, RangeDigest};
use super::{VersionVector, Versions, Write};
use crate::ring::{self, Id};

/// The ticket bit that marks a [`Message::WriteRefused`] as a quota refusal. A new variant would change the wire
/// format.
pub(super) const OVER_QUOTA: u64 = 1 << 63;

/// The ticket bit of a [`Message::ReadResponse`] that lets a write proceed although the sender's data is
/// incomplete. A newly joined node sets it, because a growing ring must accept writes, and so does a key's only
/// replica.
pub(super) const IS_NEW: u64 = 1 << 63;

/// The ticket bit that marks a [`Message::Compare`] as the end of a handoff from a node that covered the range.
pub(super) const COVERS: u64 = 1 << 63;

/// The ticket of a [`Message::Push`] to a former replica, and of the [`Message::PushAck`] that declines further ones.
pub(super) const FORWARDED: u64 = 1 << 63;

/// A message between nodes. `ticket` is a request ID, which the response echoes. It identifies a call at its
/// coordinator, or a request in an anti-entropy session.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Message {
    /// A message of the underlying ring.
    Ring(ring::Message),
    /// Read request for a replica's versions of a key.
    Read {
        /// The call's ticket.
        ticket: u64,
        /// The key.
        key: Id,
        /// A hash of the sender's preference list, sent only to the presumed owner, which responds with a [`Route`].
        view: Option<u64>,
    },
    /// Read response: the replica's versions of the key.
    ReadResponse {
        /// The request ID. Its highest bit is set if the sender has just joined the ring, or is the only replica.
        ticket: u64,
        /// The sender's versions.
        copy: ReplicaState,
        /// Whether the sender has complete data for the key's range. False right after a join or an outage.
        whole: bool,
        /// Whether the coordinator's preference list is current, with a correction if it is not.
        route: Route,
    },
    /// Write request: the receiver applies the write and replicates it.
    Write {
        /// The call's ticket.
        ticket: u64,
        /// The key.
        key: Id,
        /// The write.
        write: Write,
        /// The other replicas.
        others: Vec<PeerId>,
    },
    /// Asks the replica that applied a write to replicate the key to further peers.
    ReplicateTo {
        /// The call's ticket.
        ticket: u64,
        /// The key.
        key: Id,
        /// The additional replicas.
        to: Vec<PeerId>,
    },
    /// Replica write: store these versions and acknowledge to the coordinator.
    Replicate {
        /// The coordinator to acknowledge to, and its request ID.
        call: (PeerId, u64),
        /// The key.
        key: Id,
        /// The versions to store.
        copy: ReplicaState,
    },
    /// Write acknowledgement: the versions are on disk.
    ReplicateAck {
        /// The call's ticket.
        ticket: u64,
        /// The writer's new causal context, if the write has no siblings.
        seen: Option<VersionVector>,
    },
    /// Write refusal: the key has too many values that the writer has not seen, or the sender has reached its quota.
    WriteRefused {
        /// The request ID. Its otherwise unused highest bit is set if the write was refused because of the quota.
        ticket: u64,
    },
    /// Owned range announcement: the sender owns this range and the receiver is one of its replicas. A replica sends
    /// the same message to the owner to report that it has every key in the range.
    OwnedRange {
        /// The range.
        range: Range,
        /// Whether the replica has every key of the range.
        whole: bool,
    },
    /// Anti-entropy request: the sender's digest of a range.
    Compare {
        /// The session's ticket. Its highest bit is set if the sender has handed off every key of the range.
        ticket: u64,
        /// The range.
        range: Range,
        /// The sender's digest of the range.
        sum: RangeDigest,
    },
    /// Anti-entropy response: how the range differs.
    CompareResponse {
        /// The session's ticket.
        ticket: u64,
        /// The result of the comparison.
        answer: Compared,
    },
    /// Pull request for the versions of these keys.
    Pull {
        /// The session's ticket.
        ticket: u64,
        /// The keys.
        keys: Vec<Id>,
    },
    /// Pull response.
    PullResponse {
        /// The session's ticket.
        ticket: u64,
        /// The number of requested keys that this response covers, including any that the sender does not store.
        keys: u32,
        /// The versions.
        copies: ReplicaBatch,
    },
    /// Push request: the receiver merges these versions.
    Push {
        /// The session's ticket.
        ticket: u64,
        /// The versions.
        copies: ReplicaBatch,
    },
    /// Push acknowledgement: the versions are on disk.
    PushAck {
        /// The session's ticket.
        ticket: u64,
    },
}

/// The result of checking the `view` of a [`Message::Read`] against the responder's preference list.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Route {
    /// The coordinator's preference list is correct, or the request did not include its hash.
    Right,
    /// The coordinator's preference list is stale. Holds the current one.
    Changed(PreferenceList),
    /// The responder does not own the key.
    Elsewhere,
}

/// A replica's versions of several keys.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplicaBatch {
    /// Each key with its versions.
    pub copies: Vec<(Id, Versions)>,
    /// The sender's clock reading.
    pub now: Instant,
}

/// A replica's versions of one key, with the sender's clock reading for converting their timestamps.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplicaState {
    /// The versions.
    pub versions: Versions,
    /// The sender's clock reading.
    pub now: Instant,
}

impl ReplicaState {
    /// Returns the versions with their timestamps converted to the local clock.
    pub(super) fn received(self, now: Instant) -> Versions {
        self.versions.moved(self.now, now)
    }
}

impl Message {
    /// Whether this is a request rather than a response.
    pub(super) const fn is_request(&self) -> bool {
        matches!(
            self,
            Self::Read { .. }
                | Self::Write { .. }
                | Self::ReplicateTo { .. }
                | Self::Replicate { .. }
                | Self::OwnedRange { .. }
                | Self::Compare { .. }
                | Self::Pull { .. }
                | Self::Push { .. }
        )
    }
}

impl Wire for Message {
    /// Large enough for a key with the maximum number of siblings.
    const MAX_BYTES: usize = 256 * 1024;

    fn kind(&self) -> &'static str {
        match self {
            Self::Ring(message) => message.kind(),
            Self::Read { .. } => "read",
            Self::ReadResponse { .. } => "read_response",
            Self::Write { .. } => "write",
            Self::ReplicateTo { .. } | Self::Replicate { .. } => "replicate",
            Self::ReplicateAck { .. } | Self::WriteRefused { .. } => "replicate_ack",
            Self::OwnedRange { .. } | Self::Compare { .. } | Self::CompareResponse { .. } => "anti_entropy",
            Self::Pull { .. } | Self::PullResponse { .. } | Self::Push { .. } | Self::PushAck { .. } => "key_transfer",
        }
    }

    fn mentions(&self, visit: &mut dyn FnMut(PeerId)) {
        match self {
            Self::Ring(message) => message.mentions(visit),
            Self::Write { others, .. } | Self::ReplicateTo { to: others, .. } => {
                for &peer in others.iter() {
                    visit(peer);
                }
            }
            Self::Replicate { call: (peer, _), .. } => visit(*peer),
            Self::ReadResponse { route: Route::Changed(list), .. } => {
                list.nodes.iter().for_each(|node| visit(node.peer()));
            }
            _ => {}
        }
    }
}
