//! The messages of the election: RequestVote, its response, and heartbeats.

use rumormill_core::Wire;
use serde::{Deserialize, Serialize};

/// A message between voters.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Message {
    /// RequestVote for this term.
    RequestVote {
        /// The candidate's term.
        term: u64,
    },
    /// RequestVote response, with the voter's term.
    RequestVoteResponse {
        /// The voter's term.
        term: u64,
        /// Whether the vote is granted.
        granted: bool,
    },
    /// Heartbeat: the sender is the leader of this term.
    Heartbeat {
        /// The leader's term.
        term: u64,
    },
}

impl Message {
    /// Returns the sender's term.
    #[must_use]
    pub const fn term(&self) -> u64 {
        match self {
            Self::RequestVote { term } | Self::RequestVoteResponse { term, .. } | Self::Heartbeat { term } => *term,
        }
    }
}

impl Wire for Message {
    const MAX_BYTES: usize = 16;

    fn kind(&self) -> &'static str {
        match self {
            Self::RequestVote { .. } => "RequestVote",
            Self::RequestVoteResponse { .. } => "RequestVoteResponse",
            Self::Heartbeat { .. } => "Heartbeat",
        }
    }
}
