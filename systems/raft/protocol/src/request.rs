//! The interface to the layer above: requests and indications.

use rumormill_core::PeerId;

use super::message::{Member, SnapshotMetadata};

/// A request from the layer above.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request<C> {
    /// Bootstrap: these peers, including this one, are the initial members, all in incarnation 0. Send it to each
    /// initial member once in the lifetime of the group, with the same peers, right after it boots. A member that
    /// already has a log ignores it, so repeating it is harmless. Never send it to a peer that has lost its disk: that
    /// peer would vote and count twice.
    #[doc(alias = "Bootstrap")]
    Found {
        /// The initial members, in any order.
        members: Vec<PeerId>,
    },
    /// Proposes a command. A peer that is not the leader responds with [`Indication::NotLeader`].
    Propose(C),
    /// Changes the membership, at the leader and one change at a time. [`Indication::Members`] reports success, and
    /// [`Indication::Unchanged`] failure.
    Change(Change),
    /// Compacts the log. The layer above must have persisted the effects of these entries. Uncommitted entries are
    /// always kept.
    Compact {
        /// The index of the last entry to discard.
        upto: u64,
    },
    /// InstallSnapshot: the layer above has stored a snapshot with this metadata, from the sender's
    /// [`super::Raft::snapshot_metadata_at`]. Ignored by a leader, or if the snapshot's index is already committed.
    #[doc(alias = "InstallSnapshot")]
    Installed(SnapshotMetadata),
    /// ReadIndex (the dissertation's section 6.4): checks with a quorum, without relying on clocks, that this member is
    /// still the leader. The response is [`Indication::Confirmed`] or [`Indication::Unconfirmed`] with this id.
    #[doc(alias = "ReadIndex")]
    Confirm {
        /// An ID that the response echoes.
        id: u64,
    },
    /// Starts an election without waiting for the election timeout. Members with a current leader still refuse to vote.
    Campaign,
    /// Transfers leadership to `to` once it has the whole log (section 3.10). Ignored unless this member is the leader
    /// and `to` is another member.
    #[doc(alias = "TransferLeadership")]
    HandOver {
        /// The target of the transfer.
        to: PeerId,
    },
    /// Discards all state and rejoins as a new incarnation. Use it when this member has been, or will be, removed.
    StartOver,
}

/// A single-server membership change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Change {
    /// Adds this member once it has caught up. Any other incarnation of the same peer is removed first, in a separate
    /// change, because swapping them in one step would not guarantee quorum intersection.
    Add(Member),
    /// Removes this member. A leader that removes itself leads until the change is committed.
    Remove(Member),
}

impl Change {
    /// Returns the member that is added or removed.
    #[must_use]
    pub const fn member(self) -> Member {
        match self {
            Self::Add(member) | Self::Remove(member) => member,
        }
    }
}

/// An event that a member reports to the layer above.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Indication<C> {
    /// A command was committed. Every member sees it at the same index, and commands are reported in order. After a
    /// restart, those since the last compaction are reported again, so persist `index` with the applied state.
    Committed {
        /// The command's log index. There are gaps between indices, because some log entries hold no command.
        index: u64,
        /// The command.
        command: C,
    },
    /// A configuration was committed. This and [`Indication::Committed`] are reported in log order.
    Members {
        /// Its log index.
        index: u64,
        /// The members, in ascending order.
        members: Vec<Member>,
    },
    /// The leader changed, or is no longer known.
    LeaderIs {
        /// The leader, if known. It may be this member.
        member: Option<Member>,
        /// The term.
        term: u64,
    },
    /// The command was not appended, because this member is not the leader.
    NotLeader {
        /// The leader, if known.
        leader: Option<PeerId>,
        /// The command.
        command: C,
    },
    /// This member is the leader, but refused the command.
    Refused {
        /// The reason.
        why: Refusal,
        /// The command.
        command: C,
    },
    /// The membership change was refused or aborted.
    Unchanged {
        /// The reason.
        why: Refusal,
        /// The change.
        change: Change,
    },
    /// ReadIndex succeeded: this member was still the leader at some moment after [`Request::Confirm`], and has
    /// reported every entry committed by then. A local read is now linearizable.
    #[doc(alias = "ReadIndex")]
    Confirmed {
        /// The request's ID.
        id: u64,
        /// The read index. All entries up to it are committed and have been reported.
        index: u64,
    },
    /// ReadIndex failed: this member is not the leader, has lost leadership, or has too many pending reads.
    #[doc(alias = "ReadIndex")]
    Unconfirmed {
        /// The request's ID.
        id: u64,
        /// The leader, if known.
        leader: Option<PeerId>,
    },
    /// Join request: a peer asks to join. The leader reports each such request. Admit the peer with [`Change::Add`].
    #[doc(alias = "JoinRequest")]
    Knocks {
        /// The peer and the incarnation in which it would join.
        member: Member,
    },
    /// A follower lacks entries that the leader has compacted. Send it a snapshot with its metadata
    /// ([`super::Raft::snapshot_metadata_at`]). The leader repeats this periodically until the follower has caught up.
    NeedsSnapshot {
        /// The follower, which may be a joining member.
        member: Member,
    },
    /// A peer sent a message that violates the protocol.
    Misbehaved {
        /// The sender.
        peer: PeerId,
        /// A description of the violation.
        why: &'static str,
    },
}

/// The reason why a proposal or a membership change was refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Refusal {
    /// This member is not the leader.
    #[error("this member is not the leader; send the request to the leader")]
    NotLeader,
    /// Too many entries are uncommitted.
    #[error("too many entries are uncommitted; try again later")]
    Busy,
    /// The command does not fit in a message.
    #[error("the command is too long for a message")]
    TooLong,
    /// Another membership change is in progress, or the leader has not yet committed an entry of its term.
    #[error("another membership change is in progress; try again later")]
    ChangeUnderWay,
    /// The change would have no effect.
    #[error("the change has no effect")]
    NothingToDo,
    /// The configuration would be empty or too large.
    #[error("the configuration would be empty or too large")]
    Members,
    /// The joining member stopped responding before it had caught up.
    #[error("the new member does not respond")]
    NoAnswer,
}
