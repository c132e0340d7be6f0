//! The HTTP handler that treats a value as a set of lines, to which clients can add concurrently.

use std::collections::BTreeSet;

use axum::body::Body;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use rumormill_dht_protocol::content::Kind;
use rumormill_dht_protocol::dht::{Content, Failure, VALUE_MAX, Value};
use rumormill_service::problem::Problem;

use super::ApiState;
use super::errors::{BadBatch, Immutable, Unavailable};
use super::keys::{KEY_PARAMETER, read_body};
use crate::ring::{Id, Node, RingError, key_of};

/// Maximum size of a line set in bytes.
const BYTES_MAX: usize = 64 << 10;
/// Maximum number of write attempts. A write is retried if the key has too many concurrent values.
const ATTEMPTS: usize = 20;

/// Add lines to a value of up to 64 KiB, which is kept sorted and without duplicates.
///
/// No concurrent addition is lost: it stays as a value beside this one, until the next addition merges them. So a reader
/// takes the lines of all the key's values.
#[utoipa::path(
    patch, path = "/v1/keys/{key}", operation_id = "add_lines", tag = "keys",
    params(("key" = String, Path, description = KEY_PARAMETER)),
    request_body(content = String, content_type = "text/plain"),
    responses((status = 204, description = "The lines are on the disks of all replicas."), BadBatch, Immutable, Unavailable),
)]
pub(super) async fn add(
    State(ApiState { node, .. }): State<ApiState>,
    Path(name): Path<String>,
    body: Body,
) -> Result<StatusCode, Problem> {
    if name.parse::<Id>().is_ok() {
        return Err(Problem::new(StatusCode::CONFLICT, "lines can be added only under a name, not under a hash"));
    }
    let (lines, _upload) = (read_body(body, BYTES_MAX).await?, node.begin_upload());
    for _ in 0..ATTEMPTS {
        if merge(&node, key_of(&name), &lines).await? {
            return Ok(StatusCode::NO_CONTENT);
        }
    }
    Err(RingError::Failed(Failure::TooManySiblings).into())
}

/// Merges `lines` and the key's concurrent values into one value. Returns false if the key has too many such values.
async fn merge(node: &Node, key: Id, lines: &[u8]) -> Result<bool, Problem> {
    let too_long =
        || Problem::new(StatusCode::PAYLOAD_TOO_LARGE, format!("the value may have at most {BYTES_MAX} bytes"));
    let (values, seen) = match node.get(key).await? {
        Content::Values { values, seen } => (values, seen),
        Content::Tombstone { seen } => (Vec::new(), seen),
        Content::Missing => Default::default(),
    };
    let mut all = lines.to_vec();
    for value in values {
        all.push(b'\n');
        match value {
            Value::Bytes(bytes) => all.extend_from_slice(&bytes),
            Value::Content { length, .. } if length > BYTES_MAX as u64 => return Err(too_long()),
            Value::Content { root, .. } => {
                let mut reading = node.reading(root, 0).await?.ok_or(RingError::Lost(root))?;
                while let Some(data) = reading.next().await? {
                    all.extend(data);
                }
            }
        }
    }
    let lines: BTreeSet<&[u8]> = all.split(|byte| *byte == b'\n').filter(|line| !line.is_empty()).collect();
    let text: Vec<u8> = lines.into_iter().flat_map(|line| line.iter().copied().chain(*b"\n")).collect();
    let value = match text.len() {
        length if length > BYTES_MAX => return Err(too_long()),
        length if length > VALUE_MAX => {
            let mut writing = node.writing(Kind::File);
            writing.push(&text).await?;
            Value::Content { root: writing.finish().await?.root, length: length as u64 }
        }
        _ => Value::Bytes(text.into()),
    };
    match node.put_after(key, value, Some(seen)).await {
        Err(RingError::Failed(Failure::TooManySiblings)) => Ok(false),
        written => Ok(written.map(|()| true)?),
    }
}
