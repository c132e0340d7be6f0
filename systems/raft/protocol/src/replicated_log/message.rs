//! The messages of the replicated log: Raft's own, submitted entries, and snapshots.

use std::fmt;

use rumormill_core::{PeerId, Wire};
use serde::{Deserialize, Serialize};

use super::StateMachine;
use crate::{self as raft, SnapshotMetadata};

/// An entry that a peer submits to the replicated log.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ClientEntry {
    /// The number of the peer that created the entry.
    pub author: u32,
    /// The entry's 1-based sequence number among those of its author.
    pub number: u32,
}

impl fmt::Debug for ClientEntry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.author, self.number)
    }
}

/// A message between peers of the replicated log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Message {
    /// A Raft message.
    Raft(raft::Message<ClientEntry>),
    /// Entries that the sender submits to the leader.
    ClientEntries(Vec<ClientEntry>),
    /// The leader's state machine and its snapshot metadata.
    InstallSnapshot {
        /// The snapshot's last index, term and membership.
        metadata: SnapshotMetadata,
        /// The state machine as of the snapshot's last index.
        state_machine: StateMachine,
    },
}

impl Wire for Message {
    fn kind(&self) -> &'static str {
        match self {
            Self::Raft(message) => message.kind(),
            Self::ClientEntries(_) => "ClientEntries",
            Self::InstallSnapshot { .. } => "InstallSnapshot",
        }
    }

    fn former_kind(&self) -> &'static str {
        if let Self::Raft(message) = self { message.former_kind() } else { self.kind() }
    }

    fn mentions(&self, visit: &mut dyn FnMut(PeerId)) {
        match self {
            Self::Raft(message) => message.mentions(visit),
            Self::ClientEntries(_) => {}
            Self::InstallSnapshot { metadata, .. } => {
                for member in metadata.members.iter() {
                    visit(member.peer);
                }
            }
        }
    }
}
