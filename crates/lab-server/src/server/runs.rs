//! The routes that start, show, stop, delete and watch runs.

use std::path::Path as FilePath;
use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use axum::extract::rejection::JsonRejection;
use axum::extract::ws::WebSocketUpgrade;
use axum::extract::ws::rejection::WebSocketUpgradeRejection;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::response::Response;
use serde::Deserialize;
use serde_json::{Value, json};

use super::error::ApiError;
use super::live::{MESSAGE_BYTES_MAX, PAGES_MAX, Page};
use super::{Lab, gallery, start};
use crate::run_manager::Found;
use crate::view::RunLine;
use rumormill_experiment::{Problem, Values};
use rumormill_run::{Mode, RunController, RunRequest, Speed};

/// `GET /api/runs`: all runs, live ones first.
pub(super) async fn list(State(lab): State<Arc<Lab>>) -> Result<Json<Value>, ApiError> {
    let runs = lab.work(|lab| lab.manager.list()).await?;
    Ok(Json(json!({ "runs": runs.iter().map(line_json).collect::<Vec<_>>() })))
}

fn line_json(line: &RunLine) -> Value {
    let mut json = serde_json::to_value(line).unwrap_or_default();
    json["link"] = line.link().into();
    json
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct NewRun {
    experiment: String,
    #[serde(default)]
    values: Values,
    #[serde(default)]
    r#as: Mode,
    seed: Option<u64>,
    speed: Option<String>,
    record: Option<bool>,
    time_limit_s: Option<f64>,
    peers_per_process: Option<u32>,
}

impl NewRun {
    fn run_request(self, runs_dir: &FilePath) -> Result<RunRequest, Problem> {
        let time_limit = self.time_limit_s.map(|seconds| positive_seconds("time-limit", seconds));
        Ok(RunRequest {
            values: self.values,
            mode: self.r#as,
            speed: self.speed.as_deref().filter(|speed| *speed != "auto").unwrap_or("1").parse()?,
            record: self.record.unwrap_or(true).then(|| runs_dir.to_path_buf()),
            time_limit: time_limit.transpose()?,
            peers_per_process: self.peers_per_process.unwrap_or(0),
            ..RunRequest::new(gallery::require_name(self.experiment)?)
        })
    }
}

/// Reads the seconds in a request's `field` as a duration above 0.
pub(super) fn positive_seconds(field: &str, seconds: f64) -> Result<Duration, Problem> {
    let duration = Duration::try_from_secs_f64(seconds).ok().filter(|span| !span.is_zero());
    duration.ok_or_else(|| Problem::field(field, format!("{seconds} s is not a valid time limit")))
}

/// `POST /api/runs`: starts a run.
pub(super) async fn start(
    State(lab): State<Arc<Lab>>,
    new: Result<Json<NewRun>, JsonRejection>,
) -> Result<(StatusCode, Json<Value>), ApiError> {
    let Json(new) = new?;
    let is_auto = new.speed.as_deref() == Some("auto");
    let (seed, run_request) = (new.seed, new.run_request(lab.manager.runs_dir())?);
    let start = move |lab: &Lab| {
        let seed = seed
            .or_else(|| lab.workbench.gallery.find(&run_request.experiment).ok()?.seed())
            .unwrap_or(run_request.seed);
        let mut resolved = lab.workbench.resolve(RunRequest { seed, ..run_request })?;
        if is_auto {
            resolved.run_request.speed = lab.workbench.watchable_speed(&resolved);
        }
        start::start_resolved(lab, resolved)
    };
    let run = lab.work(start).await??;
    Ok((StatusCode::CREATED, Json(json!({ "run": run }))))
}

/// `GET /api/runs/{id}`: one run, with its parameters and plan.
pub(super) async fn one(State(lab): State<Arc<Lab>>, Path(id): Path<String>) -> Result<Json<Value>, ApiError> {
    let found = lab.work(move |lab| lab.manager.find(&id)).await??;
    let mut run = line_json(found.view().lock().run());
    if let Found::Live(live) = &found {
        run["speed"] = live.controller().and_then(RunController::speed).map(|speed| speed.to_string()).into();
    }
    if let (Value::Object(run), Value::Object(settings)) = (&mut run, found.settings()) {
        run.extend(settings);
    }
    Ok(Json(run))
}

/// `POST /api/runs/{id}/stop`: stops the run asynchronously.
pub(super) async fn stop(State(lab): State<Arc<Lab>>, Path(id): Path<String>) -> Result<Json<Value>, ApiError> {
    match lab.work(move |lab| lab.manager.find(&id)).await?? {
        Found::Live(run) => run.stop(),
        Found::Recorded(_) => {
            return Err(ApiError::conflict("the run is not live in this lab, so it cannot be stopped"));
        }
    }
    Ok(Json(json!({ "ok": true })))
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct NewSpeed {
    speed: String,
}

/// `POST /api/runs/{id}/speed`: changes the speed of a simulation in progress.
pub(super) async fn speed(
    State(lab): State<Arc<Lab>>,
    Path(id): Path<String>,
    new: Result<Json<NewSpeed>, JsonRejection>,
) -> Result<Json<Value>, ApiError> {
    let speed = new?.0.speed.parse::<Speed>()?;
    let found = lab.work(move |lab| lab.manager.find(&id)).await??;
    let controller = match &found {
        Found::Live(run) if !run.has_ended() => run.controller().filter(|controller| controller.speed().is_some()),
        _ => None,
    };
    controller.ok_or_else(|| ApiError::conflict("only a simulation in progress has a speed"))?.set_speed(speed);
    Ok(Json(json!({ "ok": true })))
}

/// `DELETE /api/runs/{id}`: removes an ended run and deletes its recording.
pub(super) async fn delete(State(lab): State<Arc<Lab>>, Path(id): Path<String>) -> Result<Json<Value>, ApiError> {
    lab.work(move |lab| delete_run(lab, &id)).await??;
    Ok(Json(json!({ "ok": true })))
}

fn delete_run(lab: &Lab, id: &str) -> Result<(), ApiError> {
    let folder = match lab.manager.find(id)? {
        Found::Live(run) if !run.has_ended() => {
            return Err(ApiError::conflict("the run is still in progress").next("stop it first"));
        }
        Found::Live(run) => run.view.lock().run().folder.clone(),
        Found::Recorded(_) => Some(id.to_owned()),
    };
    let name = folder.as_deref().and_then(|folder| FilePath::new(folder).file_name()?.to_str());
    if let Some(name) = name {
        rumormill_trace::delete(name, lab.manager.runs_dir())?;
        lab.history.forget(name);
        // The run may also be open for playback under its recording's name, so evict that entry too.
        lab.manager.forget(name);
    }
    lab.manager.forget(id);
    lab.rewinds.forget(id);
    Ok(())
}

/// `GET /api/runs/{id}/live`: a WebSocket that streams the run's changes.
pub(super) async fn live(
    State(lab): State<Arc<Lab>>,
    Path(id): Path<String>,
    upgrade: Result<WebSocketUpgrade, WebSocketUpgradeRejection>,
) -> Result<Response, ApiError> {
    let upgrade = upgrade.map_err(|error| ApiError::bad(error.body_text()))?;
    let Ok(permit) = Arc::clone(&lab.pages).try_acquire_owned() else {
        let message = format!("the limit of {PAGES_MAX} watching pages is reached");
        return Err(ApiError::new(StatusCode::SERVICE_UNAVAILABLE, message).next("close one of them"));
    };
    let found = lab.work(move |lab| lab.manager.find(&id)).await??;
    let page = Page::new(Arc::clone(&lab), found);
    let is_closing = lab.is_closing.subscribe();
    let upgrade = upgrade.max_message_size(MESSAGE_BYTES_MAX).max_frame_size(MESSAGE_BYTES_MAX);
    Ok(upgrade.on_upgrade(async move |socket| {
        page.serve(socket, is_closing).await;
        drop(permit);
    }))
}
