//! Raft's RPCs (RequestVote, AppendEntries, TimeoutNow and the join request), log entries and snapshot metadata.

use std::fmt;

use rumormill_core::{PeerId, Wire};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

/// What a log may carry: anything that can be encoded, copied and shown.
pub trait Command: Serialize + DeserializeOwned + Clone + fmt::Debug {}

impl<C: Serialize + DeserializeOwned + Clone + fmt::Debug> Command for C {}

/// A member: a peer in one of its incarnations. A peer that lost its disk comes back in another one, because
/// it no longer knows what it promised.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Member {
    /// The peer.
    pub peer: PeerId,
    /// 0 for the founders; drawn at random, and never 0, for every other.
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
    /// The last entry that the snapshot contains; 0 for none.
    pub index: u64,
    /// The term of that entry.
    pub term: u64,
    /// The members after that entry, ascending.
    pub members: Vec<Member>,
}

impl SnapshotMetadata {
    /// Can a correct member have made it?
    #[must_use]
    pub fn is_sound(&self) -> bool {
        are_members(&self.members)
    }
}

/// Members of a group, at most.
pub const MEMBERS_MAX: usize = 64;

/// Is this a list that a change of membership can lead to?
pub(super) fn are_members(members: &[Member]) -> bool {
    (1..=MEMBERS_MAX).contains(&members.len()) && members.is_sorted_by(|left, right| left < right)
}

/// An entry of the log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry<C> {
    /// The term of the leader that made it; 0 for the founding.
    pub term: u64,
    /// What it says.
    pub payload: Payload<C>,
}

/// What an entry says.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Payload<C> {
    /// No-op: a leader's first entry, through which it commits the entries of earlier terms.
    #[doc(alias = "no-op")]
    Nothing,
    /// A command of the layer above.
    Command(C),
    /// From here on these are the members, ascending.
    Members(Vec<Member>),
}

/// What members send each other.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Message<C> {
    /// The sender's incarnation.
    pub incarnation: u32,
    /// The sender's term.
    pub term: u64,
    /// What it says.
    pub body: Body<C>,
}

/// What a message says.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Body<C> {
    /// Join request: the sender is not a member and asks to become one.
    #[doc(alias = "JoinRequest")]
    Hello,
    /// RequestVote for the message's term. A PreVote probes for `term + 1` without incrementing the term.
    #[doc(alias = "RequestVote")]
    Ask {
        /// PreVote: the sender only asks whether it would get the vote (Ongaro's dissertation, section 9.6).
        #[doc(alias = "PreVote")]
        beforehand: bool,
        /// Leadership transfer: the leader asked the sender to campaign, so voters do not reject it as disruptive.
        #[doc(alias = "leadership_transfer")]
        handed_over: bool,
        /// The last entry of its log.
        last_index: u64,
        /// The term of that entry.
        last_term: u64,
    },
    /// RequestVote response.
    #[doc(alias = "RequestVoteResponse")]
    Vote {
        /// PreVote: whether this responds to a PreVote.
        #[doc(alias = "PreVote")]
        beforehand: bool,
        /// Does it vote for the receiver?
        granted: bool,
    },
    /// AppendEntries from the leader of the message's term. A heartbeat carries no entries.
    #[doc(alias = "AppendEntries")]
    Append {
        /// Which of the leader's rounds this belongs to; the answer says it again.
        round: u64,
        /// The entry before these.
        prev_index: u64,
        /// The term of that entry.
        prev_term: u64,
        /// Entries up to here are committed.
        commit: u64,
        /// The entries.
        entries: Vec<Entry<C>>,
    },
    /// AppendEntries response, success: the sender's log matches the leader's up to `index`.
    #[doc(alias = "AppendEntriesResponse")]
    Appended {
        /// The round of the leader's message.
        round: u64,
        /// How far the logs are the same.
        index: u64,
    },
    /// AppendEntries response, rejection: the sender has a different entry, or none, at `prev_index`.
    #[doc(alias = "AppendEntriesResponse")]
    Missing {
        /// The round of the leader's message.
        round: u64,
        /// Its `prev_index`.
        prev_index: u64,
        /// At most up to here the logs can be the same.
        hint_index: u64,
        /// The term of the sender's entry there.
        hint_term: u64,
    },
    /// TimeoutNow: the leader transfers leadership to the receiver.
    #[doc(alias = "TimeoutNow")]
    TakeOver,
}

/// Traces show this text, so it has the paper's names.
impl<C: fmt::Debug> fmt::Debug for Body<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut write = |name, fields: &[(&str, &dyn fmt::Debug)]| {
            fields.iter().fold(&mut f.debug_struct(name), |text, (name, value)| text.field(name, value)).finish()
        };
        match self {
            Self::Hello => write("JoinRequest", &[]),
            Self::Ask { beforehand, handed_over, last_index, last_term } => write(
                if *beforehand { "PreVote" } else { "RequestVote" },
                &[("last_index", last_index), ("last_term", last_term), ("transfer", handed_over)],
            ),
            Self::Vote { beforehand, granted } => {
                write(if *beforehand { "PreVoteResponse" } else { "RequestVoteResponse" }, &[("granted", granted)])
            }
            Self::Append { round, prev_index, prev_term, commit, entries } => write(
                "AppendEntries",
                &[
                    ("round", round),
                    ("prev_index", prev_index),
                    ("prev_term", prev_term),
                    ("commit", commit),
                    ("entries", entries),
                ],
            ),
            Self::Appended { round, index } => write("Appended", &[("round", round), ("match_index", index)]),
            Self::Missing { round, prev_index, hint_index, hint_term } => write(
                "Rejected",
                &[("round", round), ("prev_index", prev_index), ("hint_index", hint_index), ("hint_term", hint_term)],
            ),
            Self::TakeOver => write("TimeoutNow", &[]),
        }
    }
}

impl<C: Command> Wire for Message<C> {
    fn kind(&self) -> &'static str {
        match &self.body {
            Body::Hello => "JoinRequest",
            Body::Ask { .. } => "RequestVote",
            Body::Vote { .. } => "RequestVoteResponse",
            Body::Append { entries, .. } if entries.is_empty() => "Heartbeat",
            Body::Append { .. } => "AppendEntries",
            Body::Appended { .. } | Body::Missing { .. } => "AppendEntriesResponse",
            Body::TakeOver => "TimeoutNow",
        }
    }

    fn mentions(&self, visit: &mut dyn FnMut(PeerId)) {
        let Body::Append { entries, .. } = &self.body else { return };
        for entry in entries {
            if let Payload::Members(members) = &entry.payload {
                members.iter().for_each(|member| visit(member.peer));
            }
        }
    }
}
