//! The route for a run's event log.

use std::sync::Arc;

use axum::Json;
use axum::extract::rejection::QueryRejection;
use axum::extract::{Path, Query, State};
use rumormill_core::trace::Kind;
use serde::Deserialize;

use super::Lab;
use super::error::ApiError;
use crate::run_manager::recorded;
use crate::view::log::{ANSWER_MAX, Answer, Filter};

/// Default number of lines per response.
const LINES: usize = 200;

/// The query parameters that filter the log. Empty values are ignored.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct LogParams {
    kind: Option<String>,
    text: Option<String>,
    peer: Option<String>,
    before: Option<String>,
    limit: Option<usize>,
}

/// `GET /api/runs/{id}/log`: the newest lines that match the filter.
pub(super) async fn lines(
    State(lab): State<Arc<Lab>>,
    Path(id): Path<String>,
    params: Result<Query<LogParams>, QueryRejection>,
) -> Result<Json<Answer>, ApiError> {
    let Query(params) = params?;
    let filter = Filter {
        kind: given(&params.kind).map(kind).transpose()?,
        text: given(&params.text).map(ToOwned::to_owned),
        peer: given(&params.peer).map(|peer| number("peer", peer)).transpose()?,
    };
    let before = given(&params.before).map(|id| number("before", id)).transpose()?;
    let limit = params.limit.unwrap_or(LINES).clamp(1, ANSWER_MAX);
    lab.work(move |lab| answer(lab, &id, filter, before, limit)).await?.map(Json)
}

/// Queries the view's recent events first. Falls back to the recording, which is complete but lags an active run by
/// about a second.
fn answer(lab: &Lab, id: &str, filter: Filter, before: Option<u64>, limit: usize) -> Result<Answer, ApiError> {
    let found = lab.manager.find(id)?;
    let (answer, folder) = {
        let view = found.view().lock();
        let is_settled = view.run().state == crate::view::State::Ended || before.is_some();
        let folder = view.run().folder.clone().filter(|_| is_settled && view.log().is_cut());
        (view.log().ask(&filter, before, limit), folder)
    };
    match folder {
        Some(folder) if answer.events.len() < limit => Ok(recorded::query_log(folder.as_ref(), filter, before, limit)?),
        Some(_) => Ok(Answer { more: true, ..answer }),
        None => Ok(answer),
    }
}

fn given(text: &Option<String>) -> Option<&str> {
    text.as_deref().map(str::trim).filter(|text| !text.is_empty())
}

fn kind(name: &str) -> Result<Kind, ApiError> {
    let known = Kind::from_name(name);
    known.ok_or_else(|| {
        let names: Vec<_> = Kind::ALL.iter().map(|kind| kind.name()).collect();
        ApiError::bad(format!("unknown event kind \"{name}\"")).next(format!("available: {}", names.join(", ")))
    })
}

fn number(name: &str, text: &str) -> Result<u64, ApiError> {
    text.parse().map_err(|_| ApiError::bad(format!("{name}: expected a whole number, not \"{text}\"")))
}
