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
    /// Further faults for the same instant.
    #[serde(default)]
    more: Vec<Fault>,
}

/// `POST /api/runs/{id}/faults`: injects the fault immediately and appends it to the run's plan.
pub(super) async fn inject(
    State(lab): State<Arc<Lab>>,
    Path(id): Path<String>,
    new: Result<Json<New>, JsonRejection>,
) -> Result<Json<Value>, ApiError> {
    let Json(New { fault, more }) = new?;
    lab.work(move |lab| {
        let Found::Live(run) = lab.manager.find(&id)? else {
            return Err(not_running("the run is not live in this lab"));
        };
        let before = run.file().unwrap_or_default();
        let applied = run.inject([vec![fault], more].concat())?;
        let mut text = Vec::from_iter(applied.iter().map(|timed| timed.fault.describe(before.peers))).join("; ");
        if run.file().is_some_and(|after| !after.plan.faults.starts_with(&before.plan.faults)) {
            text += ". The experiment's later faults that could undo this are dropped";
        }
        Ok(Json(json!({ "at_s": applied[0].at.as_secs_f64(), "text": text })))
    })
    .await?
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
