//! The messages between replicas and front ends.

use std::sync::Arc;

use rumormill_core::{Instant, PeerId, Wire};
use serde::{Deserialize, Serialize};

use super::{
    AdminCommand, Application, BarrierId, CallId, HlcTimestamp, LogCommand, Op, Order, Packed, Place,
    RetiredIncarnation, Slot, SnapshotChunk, Status, Timestamp,
};
use rumormill_raft_protocol as raft;

/// Maximum size of a message in bytes: a batch of calls or records, or a snapshot chunk.
pub const MAX_MESSAGE_BYTES: usize = 4 << 20;

/// Maximum size of one operation in bytes. Client-facing codecs must not accept more.
pub const MAX_OPERATION_BYTES: usize = 1 << 20;

/// A message between replicas and front ends.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Message<A: Application> {
    /// Front end to replica: calls.
    Calls(Calls<A>),
    /// Replica to front end: replies to its calls.
    Replies(Replies<A>),
    /// Admin request, front end to replica.
    Manage {
        /// Request id, echoed in the response.
        ticket: u64,
        /// The administrative command.
        errand: AdminCommand,
    },
    /// Admin response, replica to front end.
    AdminResponse {
        /// Request id from [`Message::Manage`].
        ticket: u64,
        /// `Ok` if the command was executed or started; otherwise the reason for refusing it.
        result: Result<(), Refusal>,
        /// The replica's status.
        status: Box<Status>,
    },
    /// Consensus, replica to replica: a Raft message of the group that agrees on [`LogCommand`]s.
    Consensus(Box<raft::Message<LogCommand<A>>>),
    /// Barrier request, primary to replica: pause calls until the barrier ends, and report the replica timestamp.
    BeginBarrier(BarrierId),
    /// Barrier acknowledgement, replica to primary: the replica has stopped accepting calls.
    BarrierAck {
        /// The barrier being acknowledged.
        barrier: BarrierId,
        /// Incarnation of the replica.
        incarnation: Slot,
        /// The replica's timestamp. The replica accepts no further updates until the barrier is over.
        held: Timestamp,
        /// The greatest HLC time that the replica has seen.
        time: u64,
    },
    /// A replica's lease request to the primary, or the primary's grant in response.
    Lease {
        /// Time of the request, on the requesting replica's clock.
        at: Instant,
        /// Whether this is the primary's grant rather than a request.
        is_answer: bool,
    },
    /// Removal notice, replica to replica: the receiver is no longer a member.
    Dismissed {
        /// Version of a membership that excludes the receiver ([`Replicas::version`]).
        version: u64,
    },
    /// Snapshot offer, replica to replica: the Raft log entries that the receiver lacks have been compacted, so it
    /// must fetch a snapshot from the sender.
    Behind,
    /// Replica to replica: gossip.
    Gossip(Box<Gossip<A>>),
    /// Replica to replica: requests immediate gossip of the updates that the sender lacks.
    Pull {
        /// The sender's replica timestamp.
        have: Timestamp,
    },
    /// Snapshot chunk request, replica to replica: the updates that the sender lacks have been truncated from the
    /// receiver's log, so gossip cannot supply them.
    RequestSnapshotChunk {
        /// The sender's incarnation.
        from: Slot,
        /// Snapshot id, chosen by the requester.
        snapshot: u64,
        /// Position of the requested chunk.
        place: Place,
    },
    /// Snapshot chunk, replica to replica.
    SnapshotChunk(SnapshotChunk<A>),
    /// Client migration, front end to front end: a synthetic client moves to the receiver.
    ClientMigration(ClientMigration),
    /// Front end to front end: acknowledges a client migration.
    Arrived {
        /// Number of the client.
        client: u32,
        /// Sequence number of the acknowledged migration.
        moves: u32,
    },
}

/// A batch of calls from several sessions. Labels are stored in a table, because most calls share the same few.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Calls<A: Application> {
    /// The table of labels (vector clocks), which calls refer to by index.
    pub labels: Vec<Timestamp>,
    /// The calls. A session's calls are adjacent and form a chain: each depends on the preceding ones, as if its label
    /// included their timestamps, and if one is refused, so are the following ones. A front end has one chain per
    /// session in flight, which lets clients pipeline commands.
    pub calls: Vec<Call<A>>,
    /// Cumulative acknowledgements: the front end will not resend these updates, or earlier ones of their sessions.
    pub finished: Vec<CallId>,
    /// The front end's membership version ([`Replicas::version`]). A replica sends its own list if that is newer.
    pub knows: u64,
}

/// One call.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Call<A: Application> {
    /// Call id, which is the same in every retry. A session numbers its updates and its queries separately.
    pub id: CallId,
    /// Index of the label with the call's dependencies (`prev` in Ladin et al.).
    pub label: u32,
    /// HLC time at which the call was first sent, greater than every time that the caller had seen.
    pub time: u64,
    /// Requested order. Immediate queries are linearizable; forced queries are causal.
    pub order: Order,
    /// Whether the reply must include the operation's result. If not, an update is acknowledged as soon as it is
    /// logged, even if the replica cannot execute it yet.
    pub wait: bool,
    /// The operation.
    pub op: Op<A::Update, A::Query>,
}

/// A synthetic client that migrates to another front end, with all of its state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientMigration {
    /// Number of the client.
    pub client: u32,
    /// Sequence number of this migration.
    pub moves: u32,
    /// Number of calls that the client has made.
    pub calls: u32,
    /// Its session [`Token`](super::Token), as text.
    pub token: String,
}

/// A batch of replies from a replica to a front end.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Replies<A: Application> {
    /// The table of labels (vector clocks), which replies refer to by index.
    pub labels: Vec<Timestamp>,
    /// Replies to the front end's calls.
    pub replies: Vec<Reply<A>>,
    /// The greatest HLC time that the replica has seen, so that the caller's clock does not fall behind.
    pub time: u64,
    /// The replica's view of the membership, if the front end's is older.
    pub replicas: Option<Replicas>,
    /// Retired incarnations that the front end can drop from its labels, because every member that accepts calls has
    /// executed all their updates.
    pub retired: Vec<RetiredIncarnation>,
}

/// The membership of a store.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Replicas {
    /// Number of membership changes so far.
    pub version: u64,
    /// The members.
    pub members: Vec<PeerId>,
}

/// A replica's reply to one call.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Reply<A: Application> {
    /// Id of the call.
    pub id: CallId,
    /// Whether the call was an update.
    pub update: bool,
    /// Index into `Replies::labels` of the label to merge into the session. Meaningless if the call was refused.
    pub label: u32,
    /// The operation's result, if it was requested and the replica knows it, or the reason for the refusal.
    pub result: Result<Option<A::Answer>, Refusal>,
}

/// Why a replica refuses a call. `Late` is the only refusal that means an earlier attempt may have been accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Refusal {
    /// The call was first sent more than δ ago, so the replica may have forgotten whether it was executed.
    #[error(
        "the request is older than the deduplication window, so its outcome is unknown: read the key, then retry as \
         a new request"
    )]
    Late,
    /// The call's time is more than δ ahead of the replica's clock.
    #[error(
        "the timestamp of the request or its session token is ahead of the replicas' clocks; are all clocks \
         synchronized?"
    )]
    Early,
    /// The replica has been set to offline.
    #[error("the replica is set to offline; try another one")]
    Offline,
    /// The replica is overloaded.
    #[error("the replica is overloaded; try again later")]
    Overloaded,
    /// The replica has no state yet, or has been out of contact for so long that it may have been evicted.
    #[error("the replica has lost contact with the others; try again later")]
    Fenced,
    /// The call must be ordered by the primary, which this replica is not. Holds the primary, if it is known.
    #[error("only the primary orders this call, and this replica is not the primary; send it to the primary")]
    NotPrimary(Option<PeerId>),
    /// The call depends on permanently lost updates. Holds their update stream and its final length.
    #[error(
        "the request depends on updates that are permanently lost: stream {0:?} ends at update {1}; start a new session"
    )]
    Lost(Slot, u64),
    /// The call depends on updates that no replica knows.
    #[error("the request depends on updates that no replica knows; is the session token from this store?")]
    Unknown,
    /// Stale timestamp. Holds the HLC time of the last barrier; the update must be retried with a later time.
    #[error("the request's timestamp precedes an immediate call that it follows; retry with a new timestamp")]
    Past(u64),
    /// The call needs a response from this replica, which is unresponsive.
    #[error("the request needs replica {0}, which does not respond; restart it, or evict it")]
    Missing(PeerId),
    /// A removal would leave fewer replicas than an update needs.
    #[error("this is the last replica that a write needs; add a spare first")]
    LastMember,
    /// The result does not fit into one message.
    #[error("the response exceeds 2 MiB; request less at once")]
    Large,
}

/// A log record: one update with its dependencies and timestamps.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Record<A: Application> {
    /// The update's dependencies. Those of a forced update include all earlier forced updates.
    pub prev: Timestamp,
    /// The update stream that the record belongs to. `prev`, `slot` and `number` together give its timestamp.
    pub slot: Slot,
    /// 1-based position in that stream.
    pub number: u64,
    /// HLC timestamp: the update's call id and its position among concurrent updates.
    #[doc(alias = "hlc_timestamp")]
    pub stamp: HlcTimestamp,
    /// The order that the call requested.
    pub order: Order,
    /// The operation.
    pub update: A::Update,
}

impl<A: Application> Record<A> {
    /// Returns the record's timestamp, which covers this update and its dependencies.
    #[must_use]
    pub fn ts(&self) -> Timestamp {
        let mut ts = self.prev.clone();
        ts.raise(self.slot, self.number);
        ts
    }
}

/// A gossip message. Delayed, duplicated or reordered gossip is harmless, because the receiver only merges it.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Gossip<A: Application> {
    /// The sender's incarnation, which is its entry in vector clocks.
    pub from: Slot,
    /// The updates that the receiver will have after accepting `records`, provided that it already had `since`.
    pub upto: Timestamp,
    /// The updates that the sender assumes the receiver already holds.
    pub since: Timestamp,
    /// The sender's replica timestamp.
    pub held: Timestamp,
    /// The sender's value timestamp.
    pub value: Timestamp,
    /// Low watermark: the sender accepts no more updates with an earlier time. `held` includes every update that the
    /// sender has accepted so far.
    pub low_watermark: u64,
    /// The greatest HLC time that the sender has seen.
    pub time: u64,
    /// Whether the receiver should gossip back immediately.
    pub answer: bool,
    /// The updates, in an order in which each can be executed.
    pub records: Vec<Arc<Packed<A>>>,
    /// Acknowledgements from front ends: see [`Calls::finished`].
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
            Self::RequestSnapshotChunk { .. } | Self::SnapshotChunk(_) | Self::Behind => "snapshot",
            Self::Consensus(message) => match &message.body {
                raft::Body::AppendEntries { entries, .. } if entries.is_empty() => "Heartbeat",
                raft::Body::AppendEntries { .. } => "AppendEntries",
                raft::Body::AppendAccepted { .. } | raft::Body::AppendRejected { .. } => "AppendEntriesResponse",
                _ => "election",
            },
            Self::BeginBarrier(_) => "barrier",
            Self::BarrierAck { .. } => "barrier_ack",
            Self::Dismissed { .. } => "retired",
            Self::Lease { .. } => "lease",
            Self::ClientMigration(_) | Self::Arrived { .. } => "migration",
            Self::Manage { .. } | Self::AdminResponse { .. } => "admin",
        }
    }
}
