//! The snapshot format: a replica's state in chunks, for a replica that gossip cannot bring up to date.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::replica::SnapshotMetadata;
use super::{Application, HlcTimestamp, Packed, RetiredIncarnation, SessionId, Timestamp};

/// The position in a snapshot at which a chunk starts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Place {
    /// The header. Requesting it makes the sender take the snapshot.
    #[default]
    Head,
    /// The key-value pairs of the application's state that follow this key. `None` starts at the first key.
    Parts(Option<Vec<u8>>),
    /// The rows of the call table that follow this session's row. `None` starts at the first row.
    Calls(Option<SessionId>),
    /// The log's records from this offset on.
    Records(u64),
    /// The end of the snapshot.
    End,
}

/// One chunk of a snapshot of a replica's state.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct SnapshotChunk<A: Application> {
    /// Snapshot id, chosen by the requester. After the head, it also depends on that.
    pub snapshot: u64,
    /// Position of this chunk.
    pub place: Place,
    /// Position of the next chunk.
    pub next: Place,
    /// The chunk's contents.
    pub content: Content<A>,
}

/// The contents of a snapshot chunk.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Content<A: Application> {
    /// The snapshot's header.
    Head(Box<Head>),
    /// Key-value pairs of the application's state.
    Parts(Vec<(Vec<u8>, Vec<u8>)>),
    /// Rows of the call table, encoded.
    Calls(Vec<(SessionId, Vec<u8>)>),
    /// Log records, in order within each update stream.
    Records(Vec<Arc<Packed<A>>>),
}

/// The header of a snapshot.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Head {
    /// The sender's value timestamp.
    pub value: Timestamp,
    /// The updates that the sender has executed. The snapshot includes no log records for these.
    pub executed: Timestamp,
    /// The sender's replica timestamp.
    pub held: Timestamp,
    /// Low watermark: no update older than this time will be executed in future, so older state may be compacted.
    #[doc(alias = "low_watermark")]
    pub floor: u64,
    /// The greatest HLC time that the sender has seen.
    pub time: u64,
    /// Snapshot metadata: the applied position in the consensus log, and the membership.
    #[doc(alias = "snapshot_metadata")]
    pub seal: SnapshotMetadata,
    /// Retired incarnations, in the order of their retirement.
    #[doc(alias = "retired")]
    pub ended: Vec<RetiredIncarnation>,
    /// The calls executed to reach this state, if an [`ExecutionHistory`](super::ExecutionHistory) is recorded.
    #[doc(alias = "history")]
    pub trail: Vec<HlcTimestamp>,
}
