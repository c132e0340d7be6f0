//! The route that branches a run at a given time.

use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use axum::extract::rejection::JsonRejection;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use rumormill_core::Instant;
use rumormill_core::plan::Fault;
use rumormill_run::rewind::At;
use serde::Deserialize;
use serde_json::{Value, json};

use super::Lab;
use super::error::ApiError;
use super::runs::positive_seconds;
use super::start;
use super::state::{InspectedRun, event_id};
use rumormill_experiment::{Problem, Values};
use rumormill_run::{Change, RunRequest, changeable_parameters};

const FAULTS_MAX: usize = 100;

/// The request body: the branch point, and the changes to apply there.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct New {
    at_s: Option<f64>,
    event: Option<String>,
    #[serde(default)]
    faults: Vec<Fault>,
    #[serde(default)]
    values: Values,
    speed: Option<String>,
    record: Option<bool>,
    time_limit_s: Option<f64>,
}

impl New {
    fn at(&self) -> Result<At, ApiError> {
        let seconds = |seconds: f64| {
            let span = Duration::try_from_secs_f64(seconds).ok().filter(|span| span.as_secs() < 1_000_000_000);
            span.ok_or_else(|| Problem::field("at_s", format!("{seconds} s is not a valid time")))
        };
        match (&self.event, self.at_s) {
            (Some(_), Some(_)) => Err(ApiError::bad("give either at_s or event, not both")),
            (Some(event), None) => Ok(At::Event(event_id(event.trim())?)),
            (None, Some(at)) => Ok(At::Time(Instant::ZERO + seconds(at)?)),
            (None, None) => {
                let problem = Problem::field("at_s", "the branch point is missing");
                Err(problem.next("give a time in seconds, or an event").into())
            }
        }
    }

    fn change(self) -> Result<Change, Problem> {
        if self.faults.len() > FAULTS_MAX {
            return Err(Problem::field(
                "faults",
                format!("{} faults exceed the limit of {FAULTS_MAX}", self.faults.len()),
            ));
        }
        let time_limit = self.time_limit_s.map(|seconds| positive_seconds("time_limit_s", seconds));
        Ok(Change { faults: self.faults, values: self.values, time_limit: time_limit.transpose()? })
    }
}

/// `POST /api/runs/{id}/branch`: starts a branch of the run.
pub(super) async fn branch(
    State(lab): State<Arc<Lab>>,
    Path(id): Path<String>,
    new: Result<Json<New>, JsonRejection>,
) -> Result<(StatusCode, Json<Value>), ApiError> {
    let Json(new) = new?;
    let run = lab.work(move |lab| begin(lab, &id, new)).await??;
    Ok((StatusCode::CREATED, Json(json!({ "run": run }))))
}

/// `GET /api/runs/{id}/branch`: the parameters that a branch of the run may change.
pub(super) async fn parameters(State(lab): State<Arc<Lab>>, Path(id): Path<String>) -> Result<Json<Value>, ApiError> {
    lab.work(move |lab| Ok(Json(json!({ "parameters": changeable_parameters(&InspectedRun::of(lab, &id)?.file) }))))
        .await?
}

fn begin(lab: &Lab, id: &str, new: New) -> Result<String, ApiError> {
    let inspected = InspectedRun::of(lab, id)?;
    let at = new.at()?;
    if let At::Time(time) = at
        && time > inspected.end
    {
        let message = format!("the run has only reached {:.3} s", inspected.end.as_secs_f64());
        return Err(Problem::field("at_s", message).next("choose an earlier time").into());
    }
    let (speed, record) = (new.speed.clone(), new.record.unwrap_or(true));
    let resolved = lab.workbench.branch(&inspected.file, at, &new.change()?)?;
    let run_request = RunRequest {
        speed: speed.as_deref().unwrap_or("1").parse()?,
        record: record.then(|| lab.manager.runs_dir().to_path_buf()),
        ..resolved.run_request
    };
    Ok(start::start_resolved(lab, rumormill_run::Resolved { run_request, ..resolved })?)
}
