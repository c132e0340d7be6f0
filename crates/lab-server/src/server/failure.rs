//! The routes that explain a run's failure and download its report.

use std::sync::Arc;

use axum::extract::{Path, State};
use axum::http::header::CONTENT_DISPOSITION;
use axum::response::{Html, IntoResponse, Response};
use rumormill_trace::Explanation;
use serde_json::{Value, json};

use super::Lab;
use super::error::ApiError;

const EXPLAINED_MAX: usize = 5;

/// `GET /api/runs/{id}/failure`: for each violation, its event, the peers involved and an HTML explanation. If the run
/// failed without a violation, the response has these details under `outcome`.
pub(super) async fn failure(State(lab): State<Arc<Lab>>, Path(id): Path<String>) -> Result<Response, ApiError> {
    lab.work(move |lab| {
        let run = lab.history.run(lab, &id)?;
        lab.history.answer(&run, "failure", || {
            let violations = run.file().violations.iter().take(EXPLAINED_MAX);
            let violations: Vec<_> = violations.map(|it| to_json(Some(&it.property), &run.explain(it))).collect();
            Ok(json!({ "violations": violations, "outcome": run.explain_outcome().map(|it| to_json(None, &it)) }))
        })
    })
    .await?
}

fn to_json(property: Option<&str>, explanation: &Explanation) -> Value {
    json!({
        "property": property,
        "event": explanation.event.map(|event| event.0.to_string()),
        "cause": explanation.cause.map(|event| event.0.to_string()),
        "turning_point_s": explanation.turning_point.map(|time| time.as_secs_f64()),
        "peers": explanation.peers,
        "html": explanation.html,
    })
}

/// `GET /api/runs/{id}/report.html`: downloads the report. It is regenerated, so that old runs can be replayed too.
pub(super) async fn report(State(lab): State<Arc<Lab>>, Path(id): Path<String>) -> Result<Response, ApiError> {
    let html = lab.work(move |lab| lab.history.run(lab, &id).map(|run| rumormill_trace::report(&run))).await??;
    Ok(([(CONTENT_DISPOSITION, "attachment; filename=\"report.html\"")], Html(html)).into_response())
}
