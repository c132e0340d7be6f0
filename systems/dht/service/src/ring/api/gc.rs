//! HTTP handlers that run garbage collection, or block it during a multi-request upload.

use std::convert::Infallible;
use std::time::Duration;

use axum::Json;
use axum::body::Body;
use axum::extract::rejection::QueryRejection;
use axum::extract::{Query, State};
use futures_util::stream;
use rumormill_service::problem::Problem;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::ApiState;
use super::errors::Unavailable;
use crate::ring::{Collected, RingError};

/// The interval between heartbeat newlines, which let the node detect a disconnected uploader.
const HEARTBEAT: Duration = Duration::from_secs(5);

/// The query parameters of a collection.
#[derive(Default, Deserialize, IntoParams)]
#[serde(default)]
#[into_params(parameter_in = Query)]
pub(super) struct Options {
    /// Treat former nodes that are absent from the ring as permanently lost, with their keys.
    #[param(default = false)]
    forget_absent: bool,
}

/// Remove the content that no key refers to, from all nodes.
#[utoipa::path(
    post, path = "/v1/gc", tag = "ring", params(Options),
    responses((status = 200, description = "What was removed.", body = Collected), Unavailable),
)]
pub(super) async fn collect(
    State(ApiState { node, .. }): State<ApiState>,
    options: Result<Query<Options>, QueryRejection>,
) -> Result<Json<Collected>, Problem> {
    let Query(Options { forget_absent }) = options.map_err(|error| Problem::address(&error))?;
    // Spawn a task, so that the collection continues if the client disconnects.
    let collection = tokio::spawn(async move { node.collect_garbage(forget_absent).await });
    Ok(Json(collection.await.map_err(|_| RingError::Stopped)??))
}

/// Protect new content from garbage collection, for as long as the response is open.
///
/// Open it before the first `POST /v1/content` of a folder, and close it when a key refers to the folder.
#[utoipa::path(
    post, path = "/v1/uploads", tag = "keys",
    responses((status = 200, description = "Line breaks, until the client disconnects.", content_type = "text/plain")),
)]
pub(super) async fn upload(State(ApiState { node, .. }): State<ApiState>) -> Body {
    let state = (node.begin_upload(), tokio::time::interval(HEARTBEAT));
    Body::from_stream(stream::unfold(state, |(upload, mut heartbeat)| async move {
        heartbeat.tick().await;
        Some((Ok::<_, Infallible>("\n"), (upload, heartbeat)))
    }))
}

/// The free space within the nodes' quotas.
#[derive(Serialize, Deserialize, ToSchema)]
pub(crate) struct Room {
    /// The bytes of content after which the fullest node would reach its quota; null if no node has one.
    pub bytes: Option<u64>,
}

/// Estimate how much more content fits into the nodes' quotas.
#[utoipa::path(
    get, path = "/v1/room", tag = "keys",
    responses((status = 200, body = Room, description = "The estimate."), Unavailable),
)]
pub(super) async fn room(State(ApiState { node, .. }): State<ApiState>) -> Result<Json<Room>, Problem> {
    Ok(Json(Room { bytes: node.room().await? }))
}
