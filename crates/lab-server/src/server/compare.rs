//! The route that compares runs.

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::Json;
use axum::extract::rejection::QueryRejection;
use axum::extract::{Query, State};
use rumormill_trace::{Meter, Run};
use serde::Deserialize;

use super::Lab;
use super::error::ApiError;
use crate::compare::{Compared, RUNS_MAX, compare};
use crate::run_manager::Found;
use crate::view::RunLine;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct CompareParams {
    runs: Option<String>,
}

/// `GET /api/compare?runs=a,b`: the runs' totals, differing settings and first divergence.
pub(super) async fn runs(
    State(lab): State<Arc<Lab>>,
    params: Result<Query<CompareParams>, QueryRejection>,
) -> Result<Json<Compared>, ApiError> {
    let params = params?.0.runs.unwrap_or_default();
    let ids: Vec<String> = params.split(',').filter(|id| !id.is_empty()).map(str::to_owned).collect();
    if !(2..=RUNS_MAX).contains(&ids.len()) {
        let message = format!("runs: expected 2 to {RUNS_MAX} runs, not {}", ids.len());
        return Err(ApiError::bad(message).next("separate them with commas: runs=r1,r2"));
    }
    if ids.iter().collect::<BTreeSet<_>>().len() < ids.len() {
        return Err(ApiError::bad("runs: a run is named twice").next("compare it with another one"));
    }
    lab.work(move |lab| {
        let runs = ids.iter().map(|id| open(lab, id)).collect::<Result<Vec<_>, _>>()?;
        let meters = ids.iter().map(|id| meter(lab, id)).collect::<Result<Vec<_>, _>>();
        Ok(Json(compare(&runs, &mut meters?)))
    })
    .await?
}

/// Returns the run's summary and its recording.
fn open(lab: &Lab, id: &str) -> Result<(RunLine, Run), ApiError> {
    let line = lab.manager.find(id)?.view().lock().run().clone();
    let folder = line.folder.as_deref().ok_or_else(|| {
        ApiError::conflict(format!("{} is not recorded, so it has no events to compare", line.name))
            .next("run it again with recording")
    })?;
    let run = Run::at(folder.as_ref())?;
    Ok((line, run))
}

/// Returns the run's metrics, from the live run or from the cache of recordings.
fn meter(lab: &Lab, id: &str) -> Result<Meter, ApiError> {
    match lab.manager.find(id)? {
        Found::Live(run) => Ok(run.meter().clone()),
        Found::Recorded(_) => Ok(lab.manager.meters().with(lab.manager.runs_dir(), id, |meter| meter.clone())?),
    }
}
