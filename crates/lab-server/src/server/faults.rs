//! The route that injects a manual fault into a run.

use std::sync::Arc;

use axum::Json;
use axum::extract::rejection::JsonRejection;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use rumormill_core::plan::Fault;
use serde::Deserialize;
use serde_json::{Value, json};

use super::Lab;
use super::error::ApiError;
use crate::run_manager::Found;
use rumormill_experiment::Problem;
use rumormill_run::InjectError;

/// The request body: a fault, in the same format as in a plan.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct New {
    fault: Fault,
}

/// `POST /api/runs/{id}/faults`: injects the fault immediately and appends it to the run's plan.
pub(super) async fn inject(
    State(lab): State<Arc<Lab>>,
    Path(id): Path<String>,
    new: Result<Json<New>, JsonRejection>,
) -> Result<Json<Value>, ApiError> {
    let Json(New { fault }) = new?;
    let injected = lab.work(move |lab| match lab.manager.find(&id)? {
        Found::Live(run) => Ok((run.inject(fault)?, run.file())),
        Found::Recorded(_) => Err(not_running("the run is not live in this lab")),
    });
    let (timed, file) = injected.await??;
    let text = file.map_or_else(|| timed.fault.to_string(), |file| timed.fault.describe(file.peers));
    Ok(Json(json!({ "at_s": timed.at.as_secs_f64(), "text": text })))
}

fn not_running(why: &str) -> ApiError {
    ApiError::conflict(why).next("branch the run at the cursor")
}

impl From<InjectError> for ApiError {
    fn from(error: InjectError) -> Self {
        let text = error.to_string();
        match error {
            InjectError::Wrong { field, why } => Problem::field(field, why).into(),
            InjectError::Over => not_running(&text),
            InjectError::Fixed => Self::conflict(text).next("branch the run, or start a new one"),
            InjectError::Full => Self::conflict(text).next("save it as an experiment and run that"),
            InjectError::Late => Self::new(StatusCode::SERVICE_UNAVAILABLE, text).next("try again"),
            _ => Self::conflict(text).next("try again in a moment"),
        }
    }
}
