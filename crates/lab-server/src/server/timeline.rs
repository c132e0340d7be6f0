//! The route that serves the timeline, which the web UI shows below every view of a run.

use std::sync::Arc;

use axum::Json;
use axum::extract::rejection::QueryRejection;
use axum::extract::{Path, Query, State};
use rumormill_core::Instant;
use serde::{Deserialize, Serialize};

use super::Lab;
use super::error::ApiError;
use crate::run_manager::Found;
use crate::view;
use crate::view::peers::Status;
use crate::view::timeline::{COLUMNS_MAX, TimelineSnapshot};

/// Default number of columns.
const WIDTH: usize = 600;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct TimelineParams {
    width: Option<usize>,
}

#[derive(Serialize)]
pub(super) struct TimelineResponse {
    from: f64,
    /// The latest known run time, in seconds.
    to: f64,
    /// Whether the run is still active.
    live: bool,
    /// Whether the run is recorded, and can therefore be played back.
    recorded: bool,
    /// Whether a part of the recording has yet to be read, so that this timeline is incomplete.
    loading: bool,
    /// Number of events so far.
    total: u64,
    /// Whether any peer has entered a state of a statechart.
    has_states: bool,
    /// Number of peers that are down at the end of the run; `None` until then.
    down: Option<usize>,
    #[serde(flatten)]
    course: TimelineSnapshot,
}

/// `GET /api/runs/{id}/timeline`: event counts per column, and markers for notable events.
pub(super) async fn timeline(
    State(lab): State<Arc<Lab>>,
    Path(id): Path<String>,
    params: Result<Query<TimelineParams>, QueryRejection>,
) -> Result<Json<TimelineResponse>, ApiError> {
    let width = params?.0.width.unwrap_or(WIDTH);
    if !(1..=COLUMNS_MAX).contains(&width) {
        return Err(ApiError::bad(format!("width: {width} is not between 1 and {COLUMNS_MAX}")));
    }
    lab.work(move |lab| Ok(Json(response(&lab.manager.find(&id)?, width)))).await?
}

fn response(found: &Found, width: usize) -> TimelineResponse {
    let recorded = match found {
        Found::Live(_) => 0,
        Found::Recorded(playback) => playback.run().len(),
    };
    let view = found.view().lock();
    let run = view.run();
    let live = run.state != view::State::Ended;
    let end = std::time::Duration::try_from_secs_f64(run.virtual_seconds).unwrap_or_default();
    let to = view.clock().max(Instant::ZERO + end);
    let is_down = |&peer: &u32| view.peers().status(peer) == Some(Status::Crashed);
    TimelineResponse {
        from: 0.0,
        to: to.as_secs_f64(),
        live,
        recorded: run.folder.is_some(),
        loading: view.is_loading(),
        total: view.log().seen().max(recorded),
        has_states: view.timeline().has_states(),
        down: (!live).then(|| (1..=run.peers).filter(is_down).count()),
        course: view.timeline().course(to, width),
    }
}
