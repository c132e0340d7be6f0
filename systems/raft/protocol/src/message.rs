//! Raft's RPCs (RequestVote, AppendEntries, TimeoutNow and the join request), log entries and snapshot metadata.

use std::fmt;

use rumormill_core::{PeerId, Wire};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

/// A command that the log can replicate: any type that is serializable, `Clone` and `Debug`.
pub trait Command: Serialize + DeserializeOwned + Clone + fmt::Debug {}

impl<C: Serialize + DeserializeOwned + Clone + fmt::Debug> Command for C {}

/// A member: one incarnation of a peer. A peer that lost its disk returns as a new incarnation, because it no longer
/// knows its votes and acknowledged entries.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Member {
    /// The peer.
    pub peer: PeerId,
    /// The incarnation number: 0 for the initial members, and random and nonzero for all others.
    pub incarnation: u32,
}

impl fmt::Display for Member {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.incarnation {
            0 => self.peer.fmt(f),
            incarnation => write!(f, "{}/{incarnation:08x}", self.peer),
        }
    }
}

impl fmt::Debug for Member {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "#{self}")
    }
}

/// Snapshot metadata: the last included index and term, and the membership at that entry.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SnapshotMetadata {
    /// The index of the last entry that the snapshot covers, or 0 if it covers none.
    pub index: u64,
    /// The term of that entry.
    pub term: u64,
    /// The members as of the snapshot's last entry, in ascending order.
    pub members: Vec<Member>,
}

impl SnapshotMetadata {
    /// Returns whether the metadata is well formed, that is, its configuration is valid.
    #[must_use]
    pub fn is_sound(&self) -> bool {
        is_valid_configuration(&self.members)
    }
}

/// Maximum number of members in a group.
pub const MEMBERS_MAX: usize = 64;

/// Whether this is a valid configuration: not empty, not too large, and strictly ascending.
pub(super) fn is_valid_configuration(members: &[Member]) -> bool {
    (1..=MEMBERS_MAX).contains(&members.len()) && members.is_sorted_by(|left, right| left < right)
}

/// A log entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry<C> {
    /// The term of the leader that created the entry, or 0 for the bootstrap entry.
    pub term: u64,
    /// The entry's content.
    pub payload: Payload<C>,
}

/// The content of a log entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Payload<C> {
    /// No-op: a leader's first entry. Committing it also commits the entries of earlier terms.
    #[doc(alias = "no-op")]
    Nothing,
    /// A command of the layer above.
    Command(C),
    /// A configuration: the members from this entry on, in ascending order.
    Members(Vec<Member>),
}

/// A message between Raft peers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Message<C> {
    /// The sender's incarnation.
    pub incarnation: u32,
    /// The sender's term.
    pub term: u64,
    /// The RPC or response.
    pub body: Body<C>,
}

/// An RPC or its response.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Body<C> {
    /// Join request: the sender is not a member and asks to become one.
    JoinRequest,
    /// RequestVote for the message's term. A PreVote probes for `term + 1` without incrementing the term.
    RequestVote {
        /// PreVote: the sender only asks whether it would get the vote (Ongaro's dissertation, section 9.6).
        is_pre_vote: bool,
        /// Leadership transfer: the leader asked the sender to campaign, so voters do not reject it as disruptive.
        is_transfer: bool,
        /// The index of the candidate's last log entry.
        last_index: u64,
        /// The term of that entry.
        last_term: u64,
    },
    /// RequestVote response.
    RequestVoteResponse {
        /// Whether this is a PreVote response.
        is_pre_vote: bool,
        /// Whether the vote is granted.
        granted: bool,
    },
    /// AppendEntries from the leader of the message's term. A heartbeat carries no entries.
    AppendEntries {
        /// The leader's heartbeat round, which the response echoes.
        round: u64,
        /// The index of the entry that precedes `entries`.
        prev_index: u64,
        /// The term of that entry.
        prev_term: u64,
        /// The leader's commit index.
        commit: u64,
        /// The entries.
        entries: Vec<Entry<C>>,
    },
    /// AppendEntries response, success: the sender's log matches the leader's up to `index`.
    AppendAccepted {
        /// The heartbeat round of the request.
        round: u64,
        /// The match index.
        index: u64,
    },
    /// AppendEntries response, rejection: the sender has a different entry, or none, at `prev_index`.
    AppendRejected {
        /// The heartbeat round of the request.
        round: u64,
        /// The `prev_index` of the request.
        prev_index: u64,
        /// The highest index at which the follower's log can still match the leader's.
        hint_index: u64,
        /// The term of the sender's entry at `hint_index`.
        hint_term: u64,
    },
    /// TimeoutNow: the leader transfers leadership to the receiver.
    TimeoutNow,
}

/// Uses the RPC names from the Raft paper, because this output appears in traces.
impl<C: fmt::Debug> fmt::Debug for Body<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut write = |name, fields: &[(&str, &dyn fmt::Debug)]| {
            fields.iter().fold(&mut f.debug_struct(name), |text, (name, value)| text.field(name, value)).finish()
        };
        match self {
            Self::JoinRequest => write("JoinRequest", &[]),
            Self::RequestVote { is_pre_vote, is_transfer, last_index, last_term } => write(
                if *is_pre_vote { "PreVote" } else { "RequestVote" },
                &[("last_index", last_index), ("last_term", last_term), ("transfer", is_transfer)],
            ),
            Self::RequestVoteResponse { is_pre_vote, granted } => {
                write(if *is_pre_vote { "PreVoteResponse" } else { "RequestVoteResponse" }, &[("granted", granted)])
            }
            Self::AppendEntries { round, prev_index, prev_term, commit, entries } => write(
                "AppendEntries",
                &[
                    ("round", round),
                    ("prev_index", prev_index),
                    ("prev_term", prev_term),
                    ("commit", commit),
                    ("entries", entries),
                ],
            ),
            Self::AppendAccepted { round, index } => write("Appended", &[("round", round), ("match_index", index)]),
            Self::AppendRejected { round, prev_index, hint_index, hint_term } => write(
                "Rejected",
                &[("round", round), ("prev_index", prev_index), ("hint_index", hint_index), ("hint_term", hint_term)],
            ),
            Self::TimeoutNow => write("TimeoutNow", &[]),
        }
    }
}

impl<C: Command> Wire for Message<C> {
    fn kind(&self) -> &'static str {
        match &self.body {
            Body::JoinRequest => "JoinRequest",
            Body::RequestVote { is_pre_vote: true, .. } => "PreVote",
            Body::RequestVoteResponse { is_pre_vote: true, .. } => "PreVoteResponse",
            Body::RequestVote { .. } => "RequestVote",
            Body::RequestVoteResponse { .. } => "RequestVoteResponse",
            Body::AppendEntries { entries, .. } if entries.is_empty() => "Heartbeat",
            Body::AppendEntries { .. } => "AppendEntries",
            Body::AppendAccepted { .. } | Body::AppendRejected { .. } => "AppendEntriesResponse",
            Body::TimeoutNow => "TimeoutNow",
        }
    }

    fn former_kind(&self) -> &'static str {
        match self.body {
            Body::RequestVote { .. } => "RequestVote",
            Body::RequestVoteResponse { .. } => "RequestVoteResponse",
            _ => self.kind(),
        }
    }

    fn mentions(&self, visit: &mut dyn FnMut(PeerId)) {
        let Body::AppendEntries { entries, .. } = &self.body else { return };
        for entry in entries {
            if let Payload::Members(members) = &entry.payload {
                members.iter().for_each(|member| visit(member.peer));
            }
        }
    }
}
