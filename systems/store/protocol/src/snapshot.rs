//! The snapshot format: a replica's state in chunks, for a replica that gossip cannot bring up to date.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::replica::SnapshotMetadata;
use super::{Application, HlcTimestamp, Packed, RetiredIncarnation, SessionId, Timestamp};

/// A place in a snapshot, from which a piece of it goes on.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Place {
    /// What it is of. The snapshot is made when this is asked for.
    #[default]
    Head,
    /// The application's parts after this key, or from the first.
    Parts(Option<Vec<u8>>),
    /// The call table's rows after this session, or from the first.
    Calls(Option<SessionId>),
    /// The log's records after so many.
    Records(u64),
    /// There is no more.
    End,
}

/// One chunk of a snapshot of a replica's state.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct SnapshotChunk<A: Application> {
    /// Which snapshot: the number that the asker made up.
    pub snapshot: u64,
    /// Where the piece stands in it.
    pub place: Place,
    /// Where the next one does.
    pub next: Place,
    /// What is in it.
    pub content: Content<A>,
}

/// What is in a piece of a snapshot.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Content<A: Application> {
    /// What the snapshot is of.
    Head(Box<Head>),
    /// Parts of the application's state, by key.
    Parts(Vec<(Vec<u8>, Vec<u8>)>),
    /// Rows of the call table, encoded.
    Calls(Vec<(SessionId, Vec<u8>)>),
    /// Records of the log, each line in its order.
    Records(Vec<Arc<Packed<A>>>),
}

/// What a snapshot is of.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Head {
    /// What its state has executed.
    pub value: Timestamp,
    /// Of each line, all up to this is executed, and is not among the records.
    pub executed: Timestamp,
    /// What the replica holds.
    pub held: Timestamp,
    /// Low watermark: no update before this time will be executed, so such updates may have been compacted.
    #[doc(alias = "low_watermark")]
    pub floor: u64,
    /// The latest stamp's time that the replica has heard of.
    pub time: u64,
    /// Snapshot metadata: the applied position in the consensus log, and the membership.
    #[doc(alias = "snapshot_metadata")]
    pub seal: SnapshotMetadata,
    /// Retired incarnations, in the order of their retirement.
    #[doc(alias = "retired")]
    pub ended: Vec<RetiredIncarnation>,
    /// Execution history of the state, call by call, if an [`ExecutionHistory`](super::ExecutionHistory) is recorded.
    #[doc(alias = "history")]
    pub trail: Vec<HlcTimestamp>,
}
