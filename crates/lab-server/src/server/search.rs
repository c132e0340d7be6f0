//! The route that searches a run's recording.

use std::sync::Arc;

use axum::extract::rejection::QueryRejection;
use axum::extract::{Path, Query, State};
use axum::response::Response;
use rumormill_core::MAX_PEERS;
use rumormill_core::explanation::Names;
use rumormill_trace::{Logs, Part, Pattern, PatternError, RESULTS_MAX, Run, SearchQuery};
use serde::Deserialize;
use serde_json::{Value, json};

use super::Lab;
use super::error::ApiError;
use super::recording_queries::{given, moment, number};
use super::spacetime::{event_id, kind_of};
use crate::view::log::LogLine;
use rumormill_experiment::Problem;

/// Maximum length of the `name` and `text` parameters.
const TEXT_BYTES_MAX: usize = 1_000;

/// The query parameters of a search: either attributes of a single event, or a pattern of up to two events.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct SearchParams {
    kind: Option<String>,
    name: Option<String>,
    text: Option<String>,
    peer: Option<String>,
    other: Option<String>,
    cause: Option<String>,
    from: Option<String>,
    to: Option<String>,
    pattern: Option<String>,
    after: Option<String>,
    limit: Option<String>,
}

/// `GET /api/runs/{id}/search`: the first matching events, or pairs of events.
pub(super) async fn search(
    State(lab): State<Arc<Lab>>,
    Path(id): Path<String>,
    params: Result<Query<SearchParams>, QueryRejection>,
) -> Result<Response, ApiError> {
    let Query(params) = params?;
    lab.work(move |lab| {
        let run = lab.history.run(lab, &id)?;
        let query = parse_query(&params, &Logs::host_names(&run))?;
        lab.history.answer(&run, &format!("search {query:?}"), || Ok(results_json(&run, &query)))
    })
    .await?
}

/// Searches a recording. A pattern of two events fills `matches` with pairs, and any other query fills `events`.
fn results_json(run: &Run, query: &SearchQuery) -> Value {
    let found = run.search(query);
    let mut events = Vec::new();
    let mut matches = Vec::new();
    for (first, second) in &found.results {
        if query.pattern.second.is_some() {
            matches.push((LogLine::from(first), second.as_ref().map(LogLine::from)));
        } else {
            events.push(LogLine::from(first));
        }
    }
    json!({
        "events": events,
        "matches": matches,
        "more": found.more,
        "next": found.next.map(|id| id.0.to_string()),
        "scanned": found.scanned,
    })
}

fn parse_query(params: &SearchParams, hosts: &Names) -> Result<SearchQuery, ApiError> {
    let mut pattern = match given(&params.pattern) {
        Some(text) => Pattern::parse(text, hosts).map_err(invalid_pattern)?,
        None => Pattern::of(parse_attributes(params)?),
    };
    let peer = number("peer", &params.peer, 0..=MAX_PEERS)?;
    pattern.first.peer = pattern.first.peer.or(peer);
    pattern.first.other = number("other", &params.other, 0..=MAX_PEERS)?;

    let mut query = SearchQuery::new(pattern);
    query.from = moment("from", &params.from)?;
    query.to = moment("to", &params.to)?;
    if let Some(cause) = given(&params.cause) {
        query.cause = Some(event_id("cause", cause)?);
    }
    if let Some(after) = given(&params.after) {
        query.after = Some(event_id("after", after)?);
    }
    if let Some(limit) = number("limit", &params.limit, 1..=RESULTS_MAX)? {
        query.limit = limit;
    }
    Ok(query)
}

/// Parses the attributes of a single event, for a query without a pattern.
fn parse_attributes(params: &SearchParams) -> Result<Part, ApiError> {
    let kind = match given(&params.kind) {
        Some(kind) => Some(kind_of("kind", kind)?),
        None => None,
    };
    let name = bounded_text("name", &params.name)?;
    let texts = bounded_text("text", &params.text)?.into_iter().collect();
    Ok(Part { kind, name, texts, ..Part::default() })
}

/// Returns the text of a parameter, if it is given. Fails if it has more than [`TEXT_BYTES_MAX`] bytes.
fn bounded_text(field: &str, text: &Option<String>) -> Result<Option<String>, ApiError> {
    let Some(text) = given(text) else { return Ok(None) };
    if text.len() > TEXT_BYTES_MAX {
        return Err(ApiError::bad(format!("{field}: longer than {TEXT_BYTES_MAX} bytes")));
    }
    Ok(Some(text.to_owned()))
}

fn invalid_pattern(error: PatternError) -> ApiError {
    let problem = Problem { column: Some(error.column), ..Problem::field("pattern", error.why) };
    ApiError::from(problem).next(format!("for example: {}", PatternError::example()))
}
