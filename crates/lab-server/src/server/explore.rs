//! The routes that start an exploration and list jobs.

use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use axum::extract::rejection::JsonRejection;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use serde::Deserialize;
use serde_json::{Value, json};

use super::error::ApiError;
use super::{Lab, gallery};
use crate::jobs::explore::{ExploreJob, OutputDirs, SEEDS_MAX};
use crate::jobs::{Job, TooManyJobs, Work};
use rumormill_experiment::{Problem, Problems, Values};
use rumormill_run::RunRequest;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct NewExploration {
    experiment: String,
    #[serde(default)]
    values: Values,
    seeds: (u64, u64),
    time_limit_s: Option<f64>,
}

impl NewExploration {
    fn run_request(&self) -> Result<RunRequest, Problem> {
        seeds(self.seeds, SEEDS_MAX)?;
        let time_limit = self.time_limit_s.map(time_limit).transpose()?;
        let experiment = gallery::require_name(self.experiment.clone())?;
        Ok(RunRequest { values: self.values.clone(), time_limit, ..RunRequest::new(experiment) })
    }
}

/// `POST /api/explore`: starts an exploration.
pub(super) async fn start(
    State(lab): State<Arc<Lab>>,
    new: Result<Json<NewExploration>, JsonRejection>,
) -> Result<(StatusCode, Json<Value>), ApiError> {
    let Json(new) = new?;
    let run_request = new.run_request()?;
    let job = lab.work(move |lab| begin(lab, new, run_request)).await??;
    Ok((StatusCode::CREATED, Json(json!({ "job": job.id(), "link": job.link() }))))
}

fn begin(lab: &Lab, new: NewExploration, mut run_request: RunRequest) -> Result<Arc<Job>, ApiError> {
    // Pin the first combination of `explore` values, so that the web UI can rerun any seed with the job's values.
    if let Ok(experiment) = lab.workbench.gallery.find(&run_request.experiment) {
        run_request.values = experiment.variants(&run_request.values).into_iter().next().unwrap_or(run_request.values);
    }
    let experiment =
        lab.workbench.resolve(run_request.clone()).map_err(|problems: Problems| ApiError::from(problems))?;
    let experiments = lab.workbench.gallery.home().ok_or_else(|| {
        ApiError::conflict("this lab has no experiments folder in which to save a counterexample")
            .next("start it with --experiments DIR")
    })?;
    let dirs = OutputDirs { experiments: experiments.to_path_buf(), runs: lab.manager.runs_dir().to_path_buf() };
    let work = Work::Explore(Box::new(ExploreJob::new(run_request.values.clone(), new.time_limit_s, new.seeds)));
    let workbench = lab.workbench.clone();
    let run = move |job: &Job| match &job.work {
        Work::Explore(exploring) => exploring.run(job, &workbench, &run_request, &dirs),
        Work::Sweep(_) => Ok(()),
    };
    Ok(lab.jobs.start(experiment.experiment.name, work, run)?)
}

/// `GET /api/explore/{job}`: the exploration's progress and findings.
pub(super) async fn one(State(lab): State<Arc<Lab>>, Path(id): Path<String>) -> Result<Json<Value>, ApiError> {
    let job = find(&lab, &id)?;
    match &job.work {
        Work::Explore(exploring) => Ok(Json(exploring.json(&job))),
        Work::Sweep(_) => Err(ApiError::not_found(format!("{id} is a sweep")).next(format!("see /api/sweeps/{id}"))),
    }
}

/// `POST /api/explore/{job}/stop` and `POST /api/sweeps/{job}/stop`: cancels the job asynchronously.
pub(super) async fn stop(State(lab): State<Arc<Lab>>, Path(id): Path<String>) -> Result<Json<Value>, ApiError> {
    find(&lab, &id)?.stop();
    Ok(Json(json!({ "ok": true })))
}

/// `GET /api/jobs`: all jobs, newest first.
pub(super) async fn jobs(State(lab): State<Arc<Lab>>) -> Json<Value> {
    Json(json!({ "jobs": lab.jobs.list() }))
}

pub(super) fn find(lab: &Lab, id: &str) -> Result<Arc<Job>, ApiError> {
    let missing = || {
        ApiError::not_found(format!("there is no job {id}: it has expired, or the lab that ran it has exited"))
            .next("see /api/jobs")
    };
    lab.jobs.find(id).ok_or_else(missing)
}

/// Checks that an inclusive seed range is non-empty and has at most `most` seeds.
pub(super) fn seeds((first, last): (u64, u64), most: u64) -> Result<(), Problem> {
    let wrong = |message: String| Err(Problem::field("seeds", message).next("for example: [1, 100]"));
    match last.checked_sub(first) {
        None => wrong(format!("the range {first} to {last} is empty")),
        Some(more) if more >= most => wrong(format!("the range {first} to {last} has more than {most} seeds")),
        Some(_) => Ok(()),
    }
}

/// Converts seconds to a time limit, which must be positive.
pub(super) fn time_limit(seconds: f64) -> Result<Duration, Problem> {
    let time_limit = Duration::try_from_secs_f64(seconds).ok().filter(|span| !span.is_zero());
    time_limit.ok_or_else(|| Problem::field("time-limit", format!("{seconds} s is not a valid time limit")))
}

impl From<TooManyJobs> for ApiError {
    fn from(full: TooManyJobs) -> Self {
        Self::conflict(full.to_string()).next("stop one first")
    }
}
