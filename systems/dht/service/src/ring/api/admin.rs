//! HTTP handlers for node administration: leave and backup.

use std::io::{self, BufWriter, Write};

use axum::Json;
use axum::body::{Body, Bytes};
use axum::extract::State;
use axum::response::IntoResponse;
use rumormill_net::DiskReader;
use rumormill_service::backup;
use rumormill_service::problem::Problem;
use serde::{Deserialize, Serialize};
use tokio::sync::mpsc;
use utoipa::ToSchema;

use super::ApiState;
use super::errors::Unavailable;
use crate::ring::RingError;
use crate::ring::restore::{BACKUP_KIND, ORIGIN_RECORD, Origin};

/// The result of leaving.
#[derive(Serialize, Deserialize, ToSchema)]
pub(crate) struct Left {
    /// The keys that no staying node took. They remain in the node's folder.
    pub kept: usize,
}

/// Hand this node's keys to the others, leave the ring for good and stop.
#[utoipa::path(
    post, path = "/v1/leave", tag = "ring",
    responses((status = 200, description = "The node has left.", body = Left), Unavailable),
)]
pub(super) async fn leave(State(ApiState { node, .. }): State<ApiState>) -> Result<Json<Left>, Problem> {
    // Spawn a task, so that the leave continues if the client disconnects.
    let kept = tokio::spawn(node.leave()).await.map_err(|_| RingError::Stopped)??;
    Ok(Json(Left { kept }))
}

/// Get a backup of the data that this node stores, as of one moment. It does not include the node's secret key.
#[utoipa::path(
    get, path = "/v1/backup", tag = "ring",
    responses(
        (status = 200, description = "A file for `rumormill ring restore`.", content_type = "application/octet-stream"),
        Unavailable,
    ),
)]
pub(super) async fn backup(State(ApiState { node, .. }): State<ApiState>) -> Result<impl IntoResponse, Problem> {
    let (disk, origin) = (node.disk().await?, Origin::of(&node));
    let (sender, mut chunks) = mpsc::channel(4);
    std::thread::spawn(move || {
        // The client detects a failed backup from the missing checksum.
        if let Err(error) = write(&disk, origin, BufWriter::with_capacity(256 << 10, Chunks(sender))) {
            tracing::warn!(%error, "a backup is incomplete");
        }
    });
    let body = futures_util::stream::poll_fn(move |cx| chunks.poll_recv(cx).map(|chunk| chunk.map(io::Result::Ok)));
    Ok(([("content-type", "application/octet-stream")], Body::from_stream(body)))
}

fn write(disk: &DiskReader, origin: Origin, output: impl Write) -> io::Result<()> {
    let (mut writer, mut written) = (backup::Writer::new(BACKUP_KIND, output)?, Ok(()));
    writer.record(ORIGIN_RECORD, &serde_json::to_vec(&origin)?)?;
    let scanned = disk.scan(b"", |key, value| {
        if written.is_ok() {
            written = writer.record(key, value);
        }
    });
    scanned.map_err(io::Error::other).and(written)?;
    writer.finish().map(drop)
}

/// A writer that streams its output as an HTTP response body.
struct Chunks(mpsc::Sender<Bytes>);

impl Write for Chunks {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.blocking_send(Bytes::copy_from_slice(bytes)).map_err(|_| io::ErrorKind::BrokenPipe)?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
