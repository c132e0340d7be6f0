//! HTTP handlers for batches of blocks, used by clients that build their own Merkle trees.
//!
//! A body is a sequence of frames, each prefixed with its length as a big-endian `u32`.

use axum::body::{Body, Bytes};
use axum::extract::State;
use axum::http::StatusCode;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use rumormill_dht_protocol::content::{BLOCK_MAX, Block};
use rumormill_service::problem::Problem;

use super::ApiState;
use super::errors::{BadBatch, Unavailable};
use super::keys::{Binary, read_body};
use crate::ring::Id;

/// Maximum number of blocks in one request.
pub(crate) const BATCH_BLOCKS: usize = 1024;
/// The maximum number of concurrent block operations per request.
const CONCURRENCY: usize = 64;

pub(crate) fn write_frame(body: &mut Vec<u8>, frame: &[u8]) {
    body.extend((frame.len() as u32).to_be_bytes());
    body.extend_from_slice(frame);
}

/// Splits a body into its frames.
pub(crate) fn frames(mut body: &[u8]) -> Option<Vec<&[u8]>> {
    let mut frames = Vec::new();
    while !body.is_empty() && frames.len() < BATCH_BLOCKS {
        let (length, rest) = body.split_first_chunk()?;
        let frame;
        (frame, body) = rest.split_at_checked(u32::from_be_bytes(*length) as usize)?;
        frames.push(frame);
    }
    body.is_empty().then_some(frames)
}

/// Write up to 1,024 blocks, each after its length in four bytes, big-endian.
///
/// They are garbage unless a key comes to refer to them: see `/v1/uploads`.
#[utoipa::path(
    post, path = "/v1/blocks", operation_id = "write_blocks", tag = "keys",
    request_body(content = Binary, content_type = "application/octet-stream"),
    responses((status = 204, description = "The blocks are on the disks of all their replicas."), BadBatch, Unavailable),
)]
pub(super) async fn write(State(ApiState { node, .. }): State<ApiState>, body: Body) -> Result<StatusCode, Problem> {
    let body = read_body(body, BATCH_BLOCKS * (4 + BLOCK_MAX)).await?;
    let is_block = |bytes: &&[u8]| Block::parse(bytes).is_ok();
    let blocks = frames(&body).filter(|blocks| blocks.iter().all(is_block));
    let blocks =
        blocks.ok_or_else(|| Problem::bad("body", "expected up to 1,024 valid blocks, each after its length"))?;
    let writes: Vec<_> = blocks.into_iter().map(|block| node.put_block(block.to_vec())).collect();
    stream::iter(writes).buffer_unordered(CONCURRENCY).try_collect::<()>().await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Find those of up to 1,024 blocks that the ring lacks, given their hashes of 32 bytes each.
///
/// A garbage collection that is in progress does not remove the others. Ask while `/v1/uploads` is open, before a key comes
/// to refer to the blocks: it does not hold off a collection while this node is down or cut off.
#[utoipa::path(
    post, path = "/v1/blocks/missing", operation_id = "missing_blocks", tag = "keys",
    request_body(content = Binary, content_type = "application/octet-stream"),
    responses(
        (status = 200, body = Binary, content_type = "application/octet-stream", description = "Their hashes."),
        BadBatch, Unavailable,
    ),
)]
pub(super) async fn missing(State(ApiState { node, .. }): State<ApiState>, body: Body) -> Result<Bytes, Problem> {
    Ok(node.missing_blocks(hashes(body).await?).await?.iter().flat_map(|hash| hash.to_bytes()).collect())
}

async fn hashes(body: Body) -> Result<Vec<Id>, Problem> {
    let body = read_body(body, BATCH_BLOCKS * 32).await?;
    let (hashes, []) = body.as_chunks() else { return Err(Problem::bad("body", "a hash has 32 bytes")) };
    Ok(hashes.iter().map(|hash| Id::from_bytes(*hash)).collect())
}

/// Read up to 1,024 blocks, given their hashes of 32 bytes each.
#[utoipa::path(
    post, path = "/v1/blocks/read", operation_id = "read_blocks", tag = "keys",
    request_body(content = Binary, content_type = "application/octet-stream"),
    responses(
        (
            status = 200, body = Binary, content_type = "application/octet-stream",
            description = "Each block after its length in four bytes, big-endian. The length of a missing block is 0.",
        ),
        BadBatch, Unavailable,
    ),
)]
pub(super) async fn read(State(ApiState { node, .. }): State<ApiState>, body: Body) -> Result<Bytes, Problem> {
    let reads: Vec<_> = hashes(body).await?.into_iter().map(|hash| node.block(hash)).collect();
    let (mut blocks, mut response) = (stream::iter(reads).buffered(CONCURRENCY), Vec::new());
    while let Some(block) = blocks.try_next().await? {
        write_frame(&mut response, block.as_deref().unwrap_or_default());
    }
    Ok(response.into())
}
