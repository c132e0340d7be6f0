//! HTTP handlers for the content that a node shares with other nodes.

use axum::Json;
use axum::body::Body;
use axum::extract::rejection::QueryRejection;
use axum::extract::{Path, Query as Address, State};
use axum::http::StatusCode;
use rumormill_dht_protocol::ring::{Id, IdError};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::ApiState;
use super::errors::{BadHash, BadUpload, NotShared};
use super::keys::{Binary, UploadOptions, Written, next};
use super::status::digits;
use crate::ring::Shared;
use rumormill_service::problem::Problem;

/// The download progress of shared content.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Sharing {
    /// The root hash, which verifies all of the content.
    #[serde(with = "digits")]
    #[schema(value_type = String, pattern = "^[0-9a-f]{64}$")]
    pub hash: Id,
    /// The number of files and folders that the node has.
    pub contents: u32,
    /// The number of files and folders known so far.
    pub of: u32,
    /// Approximately how many bytes the node has.
    pub here: u64,
    /// The total size; 0 while it is unknown.
    pub bytes: u64,
    /// The number of nodes that it is downloading from.
    pub from: u32,
    /// Whether the node has the complete content.
    pub is_complete: bool,
    /// Error: why the content cannot be downloaded.
    #[doc(alias = "error")]
    pub trouble: Option<String>,
}

/// All content that the node shares: `GET /v1/shared`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct AllShared {
    /// Sorted by hash.
    pub shared: Vec<Sharing>,
}

impl From<Shared> for Sharing {
    fn from(shared: Shared) -> Self {
        let Shared { root: hash, contents, of, here, length: bytes, from, is_complete, error: trouble } = shared;
        Self { hash, contents, of, here, bytes, from, is_complete, trouble: trouble.map(String::from) }
    }
}

fn hash(text: &str) -> Result<Id, Problem> {
    text.parse().map_err(|error: IdError| Problem::bad("hash", error.to_string()))
}

/// List the content that this node shares, with its progress.
#[utoipa::path(
    get, path = "/v1/shared", tag = "sharing", operation_id = "shared",
    responses((status = 200, description = "The content.", body = AllShared)),
)]
pub(super) async fn all(State(ApiState { node, .. }): State<ApiState>) -> Json<AllShared> {
    Json(AllShared { shared: node.shared().into_iter().map(Sharing::from).collect() })
}

/// Store content on this node only.
///
/// It is offered to other nodes once its hash, or that of a folder containing it, is shared.
#[utoipa::path(
    post, path = "/v1/shared", tag = "sharing", params(UploadOptions),
    request_body(content = Binary, content_type = "application/octet-stream"),
    responses((status = 200, description = "The content is on this node's disk.", body = Written), BadUpload),
)]
pub(super) async fn keep(
    State(ApiState { node, .. }): State<ApiState>,
    options: Result<Address<UploadOptions>, QueryRejection>,
    body: Body,
) -> Result<Json<Written>, Problem> {
    let Address(options) = options.map_err(|error| Problem::address(&error))?;
    let (mut writing, mut body) = (node.keeping(options.kind()), body.into_data_stream());
    while let Some(bytes) = next(&mut body).await? {
        writing.push(&bytes).await?;
    }
    Ok(Json(Written::of(writing.finish().await?)))
}

/// Download content from the nodes that share it, and share it.
///
/// Blocks that the node has are not downloaded again, and a download resumes after a restart. `GET /v1/shared` reports
/// its progress.
#[utoipa::path(
    put, path = "/v1/shared/{hash}", tag = "sharing",
    params(("hash" = String, Path, description = "The root hash: 64 hexadecimal digits.")),
    responses((status = 200, description = "The download has begun.", body = Sharing), BadHash),
)]
pub(super) async fn share(
    State(ApiState { node, .. }): State<ApiState>,
    Path(text): Path<String>,
) -> Result<Json<Sharing>, Problem> {
    Ok(Json(node.share(hash(&text)?).await?.into()))
}

/// Stop sharing content, and remove it from this node.
#[utoipa::path(
    delete, path = "/v1/shared/{hash}", tag = "sharing",
    params(("hash" = String, Path, description = "The root hash: 64 hexadecimal digits.")),
    responses((status = 204, description = "It is no longer shared."), BadHash, NotShared),
)]
pub(super) async fn unshare(
    State(ApiState { node, .. }): State<ApiState>,
    Path(text): Path<String>,
) -> Result<StatusCode, Problem> {
    let root = hash(&text)?;
    if !node.shared().iter().any(|shared| shared.root == root) {
        return Err(Problem::not_found(format!("the node does not share {text}")));
    }
    node.unshare(root).await?;
    Ok(StatusCode::NO_CONTENT)
}
