//! The routes that start, show and stop jobs. A request has the options of the job's command, with the same defaults.

use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::rejection::JsonRejection;
use axum::extract::{Path, State};
use axum::http::{HeaderName, StatusCode, header};
use axum::routing::{get, post};
use axum::{Json, Router};
use rumormill_experiment::{Problem, Values};
use rumormill_run::{Mode, RunRequest, SearchRequest, Sweep};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::error::ApiError;
use super::runs::positive_seconds;
use super::{Lab, gallery};
use crate::jobs::{Bench, Job, Kind, Status, TooManyJobs, explore, fix, sweep, threads};

/// Maximum number of parameter values per sweep.
const POINTS_MAX: usize = 200;

const VERIFY_BUDGET: Duration = Duration::from_mins(5);

#[derive(Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(super) struct NewJob {
    experiment: String,
    /// The parameters that the user has set.
    #[serde(default)]
    values: Values,
    seeds: Option<(u64, u64)>,
    /// The virtual time of each run.
    time_limit_s: Option<f64>,
    /// The wall time of the whole job.
    time_budget_s: Option<f64>,
    /// For a sweep: the parameter to vary, its values, and how to run them.
    #[serde(default)]
    parameter: String,
    #[serde(default, skip_serializing)]
    points: Vec<Value>,
    #[serde(default)]
    r#as: Mode,
}

impl NewJob {
    fn run_request(&self) -> Result<RunRequest, Problem> {
        let time_limit = self.time_limit_s.map(|seconds| positive_seconds("time-limit", seconds)).transpose()?;
        let experiment = gallery::require_name(self.experiment.clone())?;
        Ok(RunRequest { values: self.values.clone(), mode: self.r#as, time_limit, ..RunRequest::new(experiment) })
    }

    fn seeds(&self) -> Result<Option<RangeInclusive<u64>>, Problem> {
        match self.seeds {
            Some((first, last)) if first > last => {
                Err(Problem::field("seeds", format!("the range {first} to {last} is empty"))
                    .next("for example: 1..100"))
            }
            seeds => Ok(seeds.map(|(first, last)| first..=last)),
        }
    }

    fn time_budget(&self) -> Result<Option<Duration>, Problem> {
        self.time_budget_s.map(|seconds| positive_seconds("time-budget", seconds)).transpose()
    }

    fn search(&self, lab: &Lab) -> Result<SearchRequest, ApiError> {
        let Some(experiments) = lab.workbench.gallery.home() else {
            let error = ApiError::conflict("this lab has no experiments folder in which to save a failure");
            return Err(error.next("start it with --experiments DIR"));
        };
        let request = SearchRequest::within(self.run_request()?, self.seeds()?, self.time_budget()?);
        lab.workbench.gallery.find(&self.experiment)?;
        Ok(SearchRequest { threads: threads(), failures: experiments.into(), ..request })
    }

    fn sweep(&self, lab: &Lab) -> Result<Sweep, ApiError> {
        if self.points.len() > POINTS_MAX {
            let message = format!("{} points exceed the limit of {POINTS_MAX}", self.points.len());
            return Err(Problem::field("points", message).into());
        }
        let sweep = Sweep {
            run_request: self.run_request()?,
            parameter: self.parameter.clone(),
            points: self.points.clone(),
            seeds: self.seeds()?.unwrap_or(1..=1),
        };
        lab.workbench.check_sweep(&sweep)?;
        Ok(sweep)
    }

    /// Returns the file of the saved failure that the request names.
    fn failure_file(&self, lab: &Lab) -> Result<PathBuf, Problem> {
        let experiment = lab.workbench.gallery.find(&gallery::require_name(self.experiment.clone())?)?;
        match experiment.path {
            Some(path) if experiment.is_saved_run() => Ok(path),
            _ => Err(Problem::field("experiment", "this is not a saved failure").next("explore it first")),
        }
    }
}

pub(super) fn routes() -> Router<Arc<Lab>> {
    let mut router = Router::new().route("/jobs", get(list)).route("/sweeps/{job}/csv", get(csv));
    for (path, kind) in
        [("/explore", Kind::Explore), ("/sweeps", Kind::Sweep), ("/verify", Kind::Verify), ("/pack", Kind::Pack)]
    {
        router = router
            .route(path, post(move |lab, new| start(kind, lab, new)))
            .route(&format!("{path}/{{job}}"), get(one))
            .route(&format!("{path}/{{job}}/stop"), post(stop));
    }
    router
}

/// `POST /api/{kind}`: starts a job.
async fn start(
    kind: Kind,
    State(lab): State<Arc<Lab>>,
    new: Result<Json<NewJob>, JsonRejection>,
) -> Result<(StatusCode, Json<Value>), ApiError> {
    let Json(new) = new?;
    let job = lab.work(move |lab| begin(lab, kind, &new)).await??;
    Ok((StatusCode::CREATED, Json(json!({ "job": job }))))
}

fn begin(lab: &Lab, kind: Kind, new: &NewJob) -> Result<String, ApiError> {
    let bench = Bench { workbench: lab.workbench.clone(), runs_dir: lab.manager.runs_dir().into() };
    let mut status = Status { kind, ..Status::default() };
    status.extend(json!(new));
    let started = match kind {
        Kind::Explore => {
            let request = new.search(lab)?;
            lab.jobs.start(status, move |job| explore::run(job, &bench, &request))
        }
        Kind::Sweep => {
            let sweep = new.sweep(lab)?;
            lab.jobs.start(status, move |job| sweep::run(job, &bench, &sweep))
        }
        Kind::Verify => {
            let experiment = new.failure_file(lab)?.to_string_lossy().into_owned();
            let run_request = RunRequest { experiment, threads: threads(), ..new.run_request()? };
            let budget = new.time_budget()?.unwrap_or(VERIFY_BUDGET);
            lab.jobs.start(status, move |job| fix::verify(job, &bench, run_request, budget))
        }
        Kind::Pack => {
            let file = new.failure_file(lab)?;
            lab.jobs.start(status, move |job| fix::pack(job, &bench, &file))
        }
    };
    Ok(started?)
}

/// `GET /api/jobs`: all jobs, newest first.
async fn list(State(lab): State<Arc<Lab>>) -> Json<Value> {
    let mut jobs = Vec::new();
    for job in lab.jobs.list() {
        let Status { job, kind, state, verdict, fields, .. } = &*job.status();
        let experiment = fields.get("experiment");
        jobs.push(json!({ "job": job, "kind": kind, "experiment": experiment, "state": state, "verdict": verdict }));
    }
    Json(json!({ "jobs": jobs }))
}

/// `GET /api/{kind}/{job}`: a job's progress and result.
async fn one(State(lab): State<Arc<Lab>>, Path(name): Path<String>) -> Result<Json<Value>, ApiError> {
    let job = find(&lab, &name)?;
    let mut body = json!(*job.status());
    if body["csv"].is_string() {
        body["csv"] = format!("/api/sweeps/{name}/csv").into();
    }
    body["stopping"] = job.is_cancelled().into();
    Ok(Json(body))
}

/// `GET /api/sweeps/{job}/csv`: the runs of a sweep that is over, one per row.
async fn csv(
    State(lab): State<Arc<Lab>>,
    Path(name): Path<String>,
) -> Result<([(HeaderName, &'static str); 2], String), ApiError> {
    let csv = find(&lab, &name)?.status().csv.clone();
    let csv = csv.ok_or_else(|| ApiError::not_found(format!("{name} is not a sweep that is over")))?;
    let disposition = (header::CONTENT_DISPOSITION, "attachment; filename=\"sweep.csv\"");
    Ok(([(header::CONTENT_TYPE, "text/csv; charset=utf-8"), disposition], csv))
}

/// `POST /api/{kind}/{job}/stop`: cancels the job asynchronously.
async fn stop(State(lab): State<Arc<Lab>>, Path(name): Path<String>) -> Result<Json<Value>, ApiError> {
    find(&lab, &name)?.stop();
    Ok(Json(json!({ "ok": true })))
}

fn find(lab: &Lab, name: &str) -> Result<Arc<Job>, ApiError> {
    lab.jobs.find(name).ok_or_else(|| {
        ApiError::not_found(format!("there is no job {name}: it has expired, or its lab has exited before its end"))
    })
}

impl From<TooManyJobs> for ApiError {
    fn from(full: TooManyJobs) -> Self {
        Self::conflict(full.to_string()).next("stop one first")
    }
}
