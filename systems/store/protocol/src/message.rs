//! The messages between replicas and front ends.

use std::sync::Arc;

use rumormill_core::{Instant, PeerId, Wire};
use serde::{Deserialize, Serialize};

use super::{
    AdminCommand, Application, BarrierId, CallId, HlcTimestamp, LogCommand, Op, Order, Packed, Place,
    RetiredIncarnation, Slot, SnapshotChunk, Status, Timestamp,
};
use rumormill_raft_protocol as raft;

/// The most bytes of a message: a batch of calls, of records, or a piece of a snapshot.
pub const MAX_MESSAGE_BYTES: usize = 4 << 20;

/// The most bytes of one operation: what an outer codec may let in.
pub const MAX_OPERATION_BYTES: usize = 1 << 20;

/// What replicas and front ends send each other.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Message<A: Application> {
    /// Front end to replica: calls.
    Calls(Calls<A>),
    /// Replica to front end: answers.
    Replies(Replies<A>),
    /// Front end to replica: for a person.
    Manage {
        /// Comes back with the answer.
        ticket: u64,
        /// What to do.
        errand: AdminCommand,
    },
    /// Admin response, replica to front end.
    #[doc(alias = "AdminResponse")]
    Told {
        /// The one of [`Message::Manage`].
        ticket: u64,
        /// Was it done, or begun? Otherwise why not.
        result: Result<(), Refusal>,
        /// How far the replica is.
        status: Box<Status>,
    },
    /// Consensus, replica to replica: a Raft message of the group that agrees on [`LogCommand`]s.
    #[doc(alias = "Consensus")]
    Council(Box<raft::Message<LogCommand<A>>>),
    /// Barrier request, primary to replica: accept no calls until the barrier is over, and report the replica
    /// timestamp.
    #[doc(alias = "BeginBarrier")]
    Stop(BarrierId),
    /// Barrier acknowledgement, replica to primary: the replica has stopped accepting calls.
    #[doc(alias = "BarrierAck")]
    Stopped {
        /// Barrier that it stopped for.
        #[doc(alias = "barrier")]
        round: BarrierId,
        /// Incarnation of the replica.
        #[doc(alias = "incarnation")]
        line: Slot,
        /// All that it holds: until the round is over it takes in no more.
        held: Timestamp,
        /// The latest stamp's time that it has heard of.
        time: u64,
    },
    /// Lease request, replica to primary, or the primary's grant.
    #[doc(alias = "Lease")]
    Alive {
        /// The time on the replica's clock when it asked.
        at: Instant,
        /// Is it the answer?
        is_answer: bool,
    },
    /// Replica to replica: you are no member any more.
    Dismissed {
        /// Of this list of members on ([`Replicas::version`]).
        version: u64,
    },
    /// Replica to replica: what you lack of the decrees is gone; take a snapshot from me.
    Behind,
    /// Replica to replica: news.
    Gossip(Box<Gossip<A>>),
    /// Replica to replica: I lack updates that this names; send what you have of them now.
    Pull {
        /// What the sender holds.
        have: Timestamp,
    },
    /// Snapshot chunk request, replica to replica: the updates that the sender lacks have been truncated from the
    /// receiver's log, so gossip cannot supply them.
    #[doc(alias = "RequestSnapshotChunk")]
    WantPiece {
        /// The life of the sender.
        from: Slot,
        /// Which snapshot: a number that the sender made up.
        snapshot: u64,
        /// Which piece of it.
        place: Place,
    },
    /// Snapshot chunk, replica to replica.
    #[doc(alias = "SnapshotChunk")]
    Piece(SnapshotChunk<A>),
    /// Client migration, front end to front end: a synthetic client moves to the receiver.
    #[doc(alias = "ClientMigration")]
    Roam(ClientMigration),
    /// Front end to front end: the client has arrived with this move.
    Arrived {
        /// Which client.
        client: u32,
        /// The how manieth move it is.
        moves: u32,
    },
}

/// Calls of several sessions. Their labels stand in a table, for most of them are the same.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Calls<A: Application> {
    /// The labels that calls refer to.
    pub labels: Vec<Timestamp>,
    /// The calls. Those of one session stand together and are a chain: each comes after the ones before it, as though
    /// its label named their timestamps; when one is refused, so are the rest of its session's. A front end has one
    /// such chain of a session under way at a time, so that clients may send many commands without waiting.
    pub calls: Vec<Call<A>>,
    /// Acknowledgements: of these sessions' updates no copy of one with a number up to this is sent any more.
    pub finished: Vec<CallId>,
    /// Which list of replicas the front end knows ([`Replicas::version`]): with a later one, it is told.
    pub knows: u64,
}

/// One call.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Call<A: Application> {
    /// Its name, the same on every try. Updates and queries of a session are numbered apart.
    pub id: CallId,
    /// Which of the labels: what it must come after ("prev").
    pub label: u32,
    /// The time on the caller's clock when it was first sent (hybrid: greater than all it had heard of).
    pub time: u64,
    /// How it is ordered. Immediate queries are linearizable; forced ones are causal.
    pub order: Order,
    /// Must the answer say what the operation returned? Otherwise an update is answered as soon as it is
    /// held, though it cannot be executed here yet.
    pub wait: bool,
    /// What is asked for.
    pub op: Op<A::Update, A::Query>,
}

/// A synthetic client that migrates to another front end, with all of its state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientMigration {
    /// Its number.
    pub client: u32,
    /// The how manieth move it is.
    pub moves: u32,
    /// Calls that it has made.
    pub calls: u32,
    /// What it has seen: a [`Token`](super::Token) as text.
    pub token: String,
}

/// Answers to several calls.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Replies<A: Application> {
    /// The labels that replies refer to.
    pub labels: Vec<Timestamp>,
    /// The answers.
    pub replies: Vec<Reply<A>>,
    /// The latest stamp's time that the replica has heard of, so that a caller's clock does not fall behind.
    pub time: u64,
    /// The replicas as this one knows them, when it thinks that the front end's list is old.
    pub replicas: Option<Replicas>,
    /// Retired incarnations that the calls' labels name but no longer need to: every member that accepts calls has
    /// executed them.
    #[doc(alias = "retired")]
    pub ended: Vec<RetiredIncarnation>,
}

/// The replicas of a store.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Replicas {
    /// Counts the changes: the greater one is newer.
    pub version: u64,
    /// Who they are.
    pub members: Vec<PeerId>,
}

/// The answer to one call.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Reply<A: Application> {
    /// Whose answer it is.
    pub id: CallId,
    /// Was it an update?
    pub update: bool,
    /// Which of the labels: what the caller has now seen. Of no meaning when it is refused.
    pub label: u32,
    /// What it returned, when that is known here and was asked for; or why it was refused.
    pub result: Result<Option<A::Answer>, Refusal>,
}

/// Why a replica does not take a call. Only [`Refusal::Late`] says nothing about whether an earlier copy of the
/// call was taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Refusal {
    /// It was first sent longer than δ ago: whether it was executed may be forgotten.
    #[error(
        "the request is older than the deduplication window, so its outcome is unknown: read the key, then retry as \
         a new request"
    )]
    Late,
    /// Its time is more than δ ahead of the replica's clock.
    #[error(
        "the timestamp of the request or its session token is ahead of the replicas' clocks; are all clocks \
         synchronized?"
    )]
    Early,
    /// The replica was told to be offline.
    #[error("the replica is set to offline; try another one")]
    Offline,
    /// The replica has too much to do.
    #[error("the replica is overloaded; try again later")]
    Overloaded,
    /// The replica has no state yet, or has lost touch with the others so long that it may have been evicted.
    #[error("the replica has lost contact with the others; try again later")]
    Fenced,
    /// Only the primary orders such a call; this one is, as far as the replica knows.
    #[error("only the primary orders this call, and this replica is not the primary; send it to the primary")]
    NotPrimary(Option<PeerId>),
    /// It depends on updates that are lost for good: of this line, there are only so many.
    #[error(
        "the request depends on updates that are permanently lost: stream {0:?} ends at update {1}; start a new session"
    )]
    Lost(Slot, u64),
    /// It depends on updates that no replica has ever heard of.
    #[error("the request depends on updates that no replica knows; is the session token from this store?")]
    Unknown,
    /// An immediate call was ordered since, at this time, which is not before this update's: it must be given a later
    /// one.
    #[error("the request's timestamp precedes an immediate call that it follows; retry with a new timestamp")]
    Past(u64),
    /// It needs all replicas, or this one, which does not answer.
    #[error("the request needs replica {0}, which does not respond; restart it, or evict it")]
    Missing(PeerId),
    /// A store has a replica at least.
    #[error("this is the last replica, and a store needs at least one")]
    LastMember,
    /// Its answer has more bytes than travel in one message.
    #[error("the response exceeds 2 MiB; request less at once")]
    Large,
}

/// An update in the log.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Record<A: Application> {
    /// What it must come after. Of a forced one, all forced ones before it are among that.
    pub prev: Timestamp,
    /// The line it was put into, and its number there: with `prev`, its timestamp.
    pub slot: Slot,
    /// See `slot`.
    pub number: u64,
    /// HLC timestamp: the update's call id and its position among concurrent updates.
    #[doc(alias = "hlc_timestamp")]
    pub stamp: HlcTimestamp,
    /// How it is ordered.
    pub order: Order,
    /// What it does.
    pub update: A::Update,
}

impl<A: Application> Record<A> {
    /// The timestamp that names this update and all before it.
    #[must_use]
    pub fn ts(&self) -> Timestamp {
        let mut ts = self.prev.clone();
        ts.raise(self.slot, self.number);
        ts
    }
}

/// News from one replica to another. Old, duplicate and reordered gossip does no harm: all of it is merged.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Gossip<A: Application> {
    /// The life of the sender: its line in timestamps.
    pub from: Slot,
    /// What the receiver will hold once it has taken these records, if it held `since` before.
    pub upto: Timestamp,
    /// What the sender thinks that the receiver holds.
    pub since: Timestamp,
    /// All that the sender holds.
    pub held: Timestamp,
    /// What the sender's state has executed.
    pub value: Timestamp,
    /// Low watermark: the sender accepts no more updates with an earlier time, and its own entry in `held` covers all
    /// that it accepted.
    #[doc(alias = "low_watermark")]
    pub floor: u64,
    /// The latest stamp's time that the sender has heard of.
    pub time: u64,
    /// Does the sender want news in return, now?
    pub answer: bool,
    /// The updates, in an order in which each can be executed.
    pub records: Vec<Arc<Packed<A>>>,
    /// Sessions' finished updates: see [`Calls::finished`].
    pub finished: Vec<CallId>,
}

impl<A: Application> Wire for Message<A> {
    const MAX_BYTES: usize = MAX_MESSAGE_BYTES;

    fn kind(&self) -> &'static str {
        match self {
            Self::Calls(calls) if calls.calls.iter().any(|call| matches!(call.op, Op::Update(_))) => "update",
            Self::Calls(_) => "query",
            Self::Replies(_) => "reply",
            Self::Gossip(_) | Self::Pull { .. } => "gossip",
            Self::WantPiece { .. } | Self::Piece(_) | Self::Behind => "snapshot",
            Self::Council(message) => match &message.body {
                raft::Body::Append { entries, .. } if entries.is_empty() => "Heartbeat",
                raft::Body::Append { .. } => "AppendEntries",
                raft::Body::Appended { .. } | raft::Body::Missing { .. } => "AppendEntriesResponse",
                _ => "election",
            },
            Self::Stop(_) => "barrier",
            Self::Stopped { .. } => "barrier_ack",
            Self::Dismissed { .. } => "retired",
            Self::Alive { .. } => "lease",
            Self::Roam(_) | Self::Arrived { .. } => "migration",
            Self::Manage { .. } | Self::Told { .. } => "admin",
        }
    }
}
