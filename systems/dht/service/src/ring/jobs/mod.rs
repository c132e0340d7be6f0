//! MapReduce on a stored file (Dean, Ghemawat, OSDI 2004): each piece is mapped at a node that holds it.
//!
//! A record may span two pieces. A task maps the complete records in its piece and returns the partial ones at either
//! end. The client joins these with the neighboring pieces' fragments and maps them locally.

mod sandbox;
mod scheduler;
mod worker;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use utoipa::ToSchema;

pub(crate) use sandbox::{FUEL_MAX, Job, MODULE_BYTES_MAX, Reducer};
pub(super) use scheduler::{Input, run};
pub(super) use worker::Worker;

use super::Id;

/// The prefix that distinguishes task requests from garbage collection requests.
pub(super) const PREFIX: &[u8] = b"\xff\xff\xff\xff\xff\xff\xff\xff\xff\xfftask 1";

/// The boundaries at which a job's input may be split.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema, clap::ValueEnum)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Split {
    /// After a line feed
    Lines,
    /// After any ASCII white space
    Words,
    /// After every 32 KiB
    Pieces,
}

/// Bytes that serialize as Base64.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Base64(pub Vec<u8>);

impl Serialize for Base64 {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&STANDARD.encode(&self.0))
    }
}

impl<'de> Deserialize<'de> for Base64 {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        STANDARD.decode(String::deserialize(deserializer)?).map(Self).map_err(serde::de::Error::custom)
    }
}

/// The result of one piece.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Output {
    /// The bytes up to and including the first separator, or the whole piece if it has no separator.
    pub head: Base64,
    /// The reduced pairs from the records between `head` and `tail`.
    pub pairs: Vec<(Base64, i64)>,
    /// The bytes after the last separator, if there is one.
    pub tail: Option<Base64>,
}

/// A line of the response to `POST /v1/map/{key}`.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Progress {
    Piece { node: String, attempts: u32, output: Output },
    Error(String),
    End {},
}

#[derive(Clone, Serialize, Deserialize)]
enum Piece {
    Block(Id),
    /// A short value, stored inline.
    Bytes(Vec<u8>),
}

#[derive(Clone, Serialize, Deserialize)]
struct Task {
    /// The root hash of the job's WebAssembly module, which is stored on the ring.
    module: Id,
    split: Split,
    fuel: u64,
    piece: Piece,
}

#[derive(Serialize, Deserialize)]
enum Response {
    Done(Output),
    /// A deterministic failure, which a retry on another node would repeat.
    Failed(String),
    /// A transient failure, which a retry may resolve.
    Unavailable(String),
    NotAllowed,
}
