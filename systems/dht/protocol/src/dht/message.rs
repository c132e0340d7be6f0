//! Messages between hash table nodes.

use rumormill_core::{Instant, PeerId, Wire};
use serde::{Deserialize, Serialize};

use super::preference_list::PreferenceList;
use super::range::Range;
use super::range_digest::{Compared, RangeDigest};
use super::{VersionVector, Versions, Write};
use crate::ring::{self, Id};

/// Marks the ticket of a [`Message::Crowded`] that is about the quota. A new variant would break exhaustive matches.
pub(super) const OVER_QUOTA: u64 = 1 << 63;

/// Marks the ticket of a [`Message::Have`] from a node that lacks keys because it is new, and not because others are down.
pub(super) const IS_NEW: u64 = 1 << 63;

/// What nodes say to each other. `ticket` is the number of a call at whoever was asked for it; answers have it, too.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Message {
    /// The ring's.
    Ring(ring::Message),
    /// What do you have of this key?
    Read {
        /// Which call.
        ticket: u64,
        /// The key.
        key: Id,
        /// The sender takes the receiver for the owner, and this is whom it takes for the holders: see
        /// [`Have::route`](Message::Have).
        view: Option<u64>,
    },
    /// Read response: the replica's versions of the key.
    #[doc(alias = "read_response")]
    Have {
        /// Which call. The highest bit is set by a node that has just joined for the first time.
        ticket: u64,
        /// What the sender has.
        copy: ReplicaState,
        /// Is that all that there is? Not when it is new here, or was away.
        whole: bool,
        /// To who was mistaken about the holders: who they are.
        route: Route,
    },
    /// Write this, and let others have it.
    Write {
        /// Which call.
        ticket: u64,
        /// The key.
        key: Id,
        /// What.
        write: Write,
        /// The other holders.
        others: Vec<PeerId>,
    },
    /// Replication request: the receiver replicates the key to these peers as well.
    #[doc(alias = "replicate")]
    Spread {
        /// Which call.
        ticket: u64,
        /// The key.
        key: Id,
        /// Whom.
        to: Vec<PeerId>,
    },
    /// Replica write: store these versions and acknowledge to the coordinator.
    #[doc(alias = "replicate")]
    Keep {
        /// Which call, and who sees to it.
        call: (PeerId, u64),
        /// The key.
        key: Id,
        /// What the sender has.
        copy: ReplicaState,
    },
    /// Write acknowledgement: the versions are on disk.
    #[doc(alias = "ack")]
    Kept {
        /// Which call.
        ticket: u64,
        /// What the writer has seen now, when nothing else stands beside what it wrote.
        seen: Option<VersionVector>,
    },
    /// Write refusal: the key has too many values that the writer has not seen, or the sender has reached its quota.
    #[doc(alias = "too_many_siblings")]
    Crowded {
        /// Which call. The highest bit, which no call's number has, is set for the quota.
        ticket: u64,
    },
    /// Owned range announcement: the sender owns this range and the receiver is one of its replicas. Sent back to the
    /// owner, it says that the replica has every key of the range.
    #[doc(alias = "owned_range")]
    Charge {
        /// The range.
        range: Range,
        /// Has the receiver all that there is?
        whole: bool,
    },
    /// Anti-entropy request: the sender's digest of a range.
    #[doc(alias = "anti_entropy")]
    Compare {
        /// Which session.
        ticket: u64,
        /// The range.
        range: Range,
        /// What the sender holds.
        sum: RangeDigest,
    },
    /// That is the same, or not.
    Compared {
        /// Which session.
        ticket: u64,
        /// How far it is.
        answer: Compared,
    },
    /// Let the sender have copies of these.
    Fetch {
        /// Which session.
        ticket: u64,
        /// The keys.
        keys: Vec<Id>,
    },
    /// Here they are.
    Fetched {
        /// Which session.
        ticket: u64,
        /// How many of the keys that is, from the first; those that are not held are left out.
        keys: u32,
        /// The copies.
        copies: ReplicaBatch,
    },
    /// Take these copies.
    Take {
        /// Which session.
        ticket: u64,
        /// The copies.
        copies: ReplicaBatch,
    },
    /// They are on disk.
    Taken {
        /// Which session.
        ticket: u64,
    },
}

/// What the receiver of [`Message::Read`] says to whom the sender takes for the holders.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Route {
    /// They are the holders; or that was not asked.
    Right,
    /// These are.
    Changed(PreferenceList),
    /// The receiver is not the owner.
    Elsewhere,
}

/// A replica's versions of several keys.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplicaBatch {
    /// What the sender has.
    pub copies: Vec<(Id, Versions)>,
    /// What its clock shows.
    pub now: Instant,
}

/// A replica's versions of one key, with the sender's clock reading, to which their timestamps are relative.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplicaState {
    /// What it has.
    pub versions: Versions,
    /// What its clock shows.
    pub now: Instant,
}

impl ReplicaState {
    /// The same with times of this clock.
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

impl Wire for Message {
    /// Room for the most values that may stand beside each other.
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
            Self::Have { route: Route::Changed(territory), .. } => {
                territory.nodes.iter().for_each(|node| visit(node.peer()));
            }
            _ => {}
        }
    }
}
