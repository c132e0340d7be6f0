//! Messages between hash table nodes.

use std::fmt;

use rumormill_core::{Instant, PeerId, Wire};
use serde::{Deserialize, Serialize};

use super::preference_list::PreferenceList;
use super::range::Range;
use super::range_digest::{Compared, RangeDigest};
use super::{VersionVector, Versions, Write};
use crate::ring::{self, Id};

/// The ticket bit that marks a [`Message::Crowded`] as a quota refusal. Adding a variant would be a breaking change.
pub(super) const OVER_QUOTA: u64 = 1 << 63;

/// The ticket bit of a [`Message::Have`] that lets a write proceed although the sender's data is incomplete. A newly
/// joined node sets it, because a growing ring must accept writes, and so does a key's only replica.
pub(super) const IS_NEW: u64 = 1 << 63;

/// The ticket bit that marks a [`Message::Compare`] as the end of a handoff from a node that covered the range.
pub(super) const COVERS: u64 = 1 << 63;

/// A message between nodes. `ticket` is a request ID, which the response echoes. It identifies a call at its
/// coordinator, or a request in an anti-entropy session.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Message {
    /// A message of the underlying ring.
    Ring(ring::Message),
    /// Read request for a replica's versions of a key.
    Read {
        /// The call's ticket.
        ticket: u64,
        /// The key.
        key: Id,
        /// A hash of the sender's preference list, sent only to the presumed owner: see [`Have::route`](Message::Have).
        view: Option<u64>,
    },
    /// Read response: the replica's versions of the key.
    #[doc(alias = "read_response")]
    Have {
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
    #[doc(alias = "replicate")]
    Spread {
        /// The call's ticket.
        ticket: u64,
        /// The key.
        key: Id,
        /// The additional replicas.
        to: Vec<PeerId>,
    },
    /// Replica write: store these versions and acknowledge to the coordinator.
    #[doc(alias = "replicate")]
    Keep {
        /// The coordinator to acknowledge to, and its request ID.
        call: (PeerId, u64),
        /// The key.
        key: Id,
        /// The versions to store.
        copy: ReplicaState,
    },
    /// Write acknowledgement: the versions are on disk.
    #[doc(alias = "ack")]
    Kept {
        /// The call's ticket.
        ticket: u64,
        /// The writer's new causal context, if the write has no siblings.
        seen: Option<VersionVector>,
    },
    /// Write refusal: the key has too many values that the writer has not seen, or the sender has reached its quota.
    #[doc(alias = "too_many_siblings")]
    Crowded {
        /// The request ID. Its otherwise unused highest bit is set if the write was refused because of the quota.
        ticket: u64,
    },
    /// Owned range announcement: the sender owns this range and the receiver is one of its replicas. A replica sends
    /// the same message to the owner to report that it has every key in the range.
    #[doc(alias = "owned_range")]
    Charge {
        /// The range.
        range: Range,
        /// Whether the replica has every key of the range.
        whole: bool,
    },
    /// Anti-entropy request: the sender's digest of a range.
    #[doc(alias = "anti_entropy")]
    Compare {
        /// The session's ticket. Its highest bit is set if the sender has handed off every key of the range.
        ticket: u64,
        /// The range.
        range: Range,
        /// The sender's digest of the range.
        sum: RangeDigest,
    },
    /// Anti-entropy response: how the range differs.
    Compared {
        /// The session's ticket.
        ticket: u64,
        /// The result of the comparison.
        answer: Compared,
    },
    /// Pull request for the versions of these keys.
    Fetch {
        /// The session's ticket.
        ticket: u64,
        /// The keys.
        keys: Vec<Id>,
    },
    /// Pull response.
    Fetched {
        /// The session's ticket.
        ticket: u64,
        /// The number of requested keys that this response covers, including any that the sender does not store.
        keys: u32,
        /// The versions.
        copies: ReplicaBatch,
    },
    /// Push request: the receiver merges these versions.
    Take {
        /// The session's ticket.
        ticket: u64,
        /// The versions.
        copies: ReplicaBatch,
    },
    /// Push acknowledgement: the versions are on disk.
    Taken {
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
                | Self::Spread { .. }
                | Self::Keep { .. }
                | Self::Charge { .. }
                | Self::Compare { .. }
                | Self::Fetch { .. }
                | Self::Take { .. }
        )
    }
}

/// Formats messages with the standard terms instead of the variant names, because traces show this text.
impl fmt::Debug for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        macro_rules! show {
            ($name:literal, $($field:ident),+) => {
                f.debug_struct($name)$(.field(stringify!($field), $field))+.finish()
            };
        }
        match self {
            Self::Ring(message) => f.debug_tuple("Ring").field(message).finish(),
            Self::Read { ticket, key, view } => show!("Read", ticket, key, view),
            Self::Have { ticket, copy, whole, route } => show!("ReadResponse", ticket, copy, whole, route),
            Self::Write { ticket, key, write, others } => show!("Write", ticket, key, write, others),
            Self::Spread { ticket, key, to } => show!("ReplicateTo", ticket, key, to),
            Self::Keep { call, key, copy } => show!("Replicate", call, key, copy),
            Self::Kept { ticket, seen } => show!("ReplicateAck", ticket, seen),
            Self::Crowded { ticket } => show!("WriteRefused", ticket),
            Self::Charge { range, whole } => show!("OwnedRange", range, whole),
            Self::Compare { ticket, range, sum } => show!("Compare", ticket, range, sum),
            Self::Compared { ticket, answer } => show!("CompareResponse", ticket, answer),
            Self::Fetch { ticket, keys } => show!("Pull", ticket, keys),
            Self::Fetched { ticket, keys, copies } => show!("PullResponse", ticket, keys, copies),
            Self::Take { ticket, copies } => show!("Push", ticket, copies),
            Self::Taken { ticket } => show!("PushAck", ticket),
        }
    }
}

impl Wire for Message {
    /// Large enough for a key with the maximum number of siblings.
    const MAX_BYTES: usize = 256 * 1024;

    fn kind(&self) -> &'static str {
        match self {
            Self::Ring(message) => message.kind(),
            Self::Read { .. } => "read",
            Self::Have { .. } => "read_response",
            Self::Write { .. } => "write",
            Self::Spread { .. } | Self::Keep { .. } => "replicate",
            Self::Kept { .. } | Self::Crowded { .. } => "replicate_ack",
            Self::Charge { .. } | Self::Compare { .. } | Self::Compared { .. } => "anti_entropy",
            Self::Fetch { .. } | Self::Fetched { .. } | Self::Take { .. } | Self::Taken { .. } => "key_transfer",
        }
    }

    fn mentions(&self, visit: &mut dyn FnMut(PeerId)) {
        match self {
            Self::Ring(message) => message.mentions(visit),
            Self::Write { others, .. } | Self::Spread { to: others, .. } => others.iter().copied().for_each(visit),
            Self::Keep { call: (peer, _), .. } => visit(*peer),
            Self::Have { route: Route::Changed(list), .. } => {
                list.nodes.iter().for_each(|node| visit(node.peer()));
            }
            _ => {}
        }
    }
}
