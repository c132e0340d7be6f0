//! The interface to the layer above: requests and indications.

use rumormill_core::PeerId;

use super::message::{Member, SnapshotMetadata};

/// What the layer above asks of a member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request<C> {
    /// Bootstrap: these peers, including this one, are the initial members, all in incarnation 0. Send it to each
    /// initial member once in the lifetime of the group, with the same peers, right after it boots. A member that
    /// already has a log ignores it, so repeating it is harmless. Never send it to a peer that has lost its disk: that
    /// peer would vote and count twice.
    #[doc(alias = "Bootstrap")]
    Found {
        /// The founders, in any order.
        members: Vec<PeerId>,
    },
    /// Append this command. Only the leader can: others answer [`Indication::NotLeader`].
    Propose(C),
    /// Change who is a member. Only the leader can, and only one change at a time; otherwise
    /// [`Indication::Unchanged`]. Done when [`Indication::Members`] says so.
    Change(Change),
    /// The layer above has on its disk all that it needs of the entries up to here: forget them. What is not
    /// committed stays in any case.
    Compact {
        /// The last entry that it no longer needs.
        upto: u64,
    },
    /// InstallSnapshot: the layer above has stored another member's snapshot, which has this metadata
    /// ([`super::Raft::snapshot_metadata_at`] at that member). Ignored by a leader, and if this member's log is further
    /// ahead.
    #[doc(alias = "InstallSnapshot")]
    Installed(SnapshotMetadata),
    /// ReadIndex (the dissertation's section 6.4): checks with a quorum, without relying on clocks, that this member is
    /// still the leader. The response is [`Indication::Confirmed`] or [`Indication::Unconfirmed`] with this id.
    #[doc(alias = "ReadIndex")]
    Confirm {
        /// Comes back in the answer.
        id: u64,
    },
    /// Wait no longer for a leader. Those who have one still refuse their vote.
    Campaign,
    /// Leadership transfer to this member, as soon as it has the whole log (the dissertation's section 3.10). Ignored
    /// if this member is not the leader or the target is far behind.
    #[doc(alias = "TransferLeadership")]
    HandOver {
        /// To whom.
        to: PeerId,
    },
    /// This member was removed, or is about to be: forget everything, and come back as somebody else, who would
    /// like to be a member.
    StartOver,
}

/// A change of membership.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Change {
    /// Add this member once it has caught up with the log. When another incarnation of the same peer is a
    /// member, that one is removed first, by a change of its own: two majorities around a single change always
    /// have a member in common, around an exchange they would not.
    Add(Member),
    /// Remove this member. A leader that removes itself leads until that is committed.
    Remove(Member),
}

impl Change {
    /// Who is added or removed.
    #[must_use]
    pub const fn member(self) -> Member {
        match self {
            Self::Add(member) | Self::Remove(member) => member,
        }
    }
}

/// What a member reports.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Indication<C> {
    /// This command is committed: every member will see it at this place. Each is reported in order, once in a
    /// life: after a reboot those after the last mark come again, so remember `index` with what they change.
    Committed {
        /// Its place in the log; places of entries that carry no command are left out.
        index: u64,
        /// The command.
        command: C,
    },
    /// From this committed entry on, these are the members. Comes in order with [`Indication::Committed`].
    Members {
        /// The place of the change in the log.
        index: u64,
        /// The members, ascending.
        members: Vec<Member>,
    },
    /// Somebody else leads, or a new term began and nobody leads it yet.
    LeaderIs {
        /// The leader, as far as it is known; this member itself when it was elected.
        member: Option<Member>,
        /// The term.
        term: u64,
    },
    /// This member does not lead, and the command was not appended.
    NotLeader {
        /// Who leads, as far as this member knows.
        leader: Option<PeerId>,
        /// The command.
        command: C,
    },
    /// This member leads, and did not append the command.
    Refused {
        /// Why.
        why: Refusal,
        /// The command.
        command: C,
    },
    /// The change of membership will not happen.
    Unchanged {
        /// Why.
        why: Refusal,
        /// The change.
        change: Change,
    },
    /// ReadIndex succeeded: this member was the leader at some moment after [`Request::Confirm`] and has reported
    /// everything committed before that moment, so a read now is no older than the request.
    #[doc(alias = "ReadIndex")]
    Confirmed {
        /// The number of the request.
        id: u64,
        /// Up to here entries are committed and reported.
        index: u64,
    },
    /// ReadIndex failed: this member is not the leader, or is no longer.
    #[doc(alias = "ReadIndex")]
    Unconfirmed {
        /// The number of the request.
        id: u64,
        /// Who leads, as far as it knows.
        leader: Option<PeerId>,
    },
    /// Join request, which the leader reports repeatedly: this peer asks to become a member. A [`Change::Add`] admits
    /// it.
    #[doc(alias = "JoinRequest")]
    Knocks {
        /// As what it would come in.
        member: Member,
    },
    /// Reported by the leader, from time to time until it is so no longer: what this member lacks is compacted.
    /// Send it a snapshot together with its mark ([`super::Raft::snapshot_metadata_at`]).
    NeedsSnapshot {
        /// The member, or one who is to become one.
        member: Member,
    },
    /// A peer sent something that no correct peer sends.
    Misbehaved {
        /// Who sent it.
        peer: PeerId,
        /// What was wrong.
        why: &'static str,
    },
}

/// Why a leader does not do what it was asked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Refusal {
    /// This member does not lead.
    #[error("this member is not the leader; send the request to the leader")]
    NotLeader,
    /// So many entries wait to be committed that it takes no more.
    #[error("too many entries are uncommitted; try again later")]
    Busy,
    /// The command is longer than a message may carry.
    #[error("the command is too long for a message")]
    TooLong,
    /// Another change of membership is under way, or the leader has not yet committed anything in its term.
    #[error("another membership change is in progress; try again later")]
    ChangeUnderWay,
    /// It is so already.
    #[error("the change has no effect")]
    NothingToDo,
    /// There would be no member left, or more than there may be.
    #[error("the configuration would be empty or too large")]
    Members,
    /// Who is to be added did not catch up with the log: it has not answered for long.
    #[error("the new member does not respond")]
    NoAnswer,
}
