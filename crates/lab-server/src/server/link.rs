//! The route that reports a link's message latencies.

use std::sync::Arc;

use axum::extract::rejection::QueryRejection;
use axum::extract::{Path, Query, State};
use axum::response::Response;
use rumormill_core::{Instant, MAX_PEERS};
use rumormill_trace::LinkTimes;
use serde::Deserialize;
use serde_json::{Value, json};

use super::Lab;
use super::error::ApiError;
use super::recording_queries::{moment, number};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct LinkParams {
    from: Option<String>,
    to: Option<String>,
    t: Option<String>,
}

/// `GET /api/runs/{id}/link`: message counts and latencies between two peers up to a given time, per direction.
pub(super) async fn link(
    State(lab): State<Arc<Lab>>,
    Path(id): Path<String>,
    params: Result<Query<LinkParams>, QueryRejection>,
) -> Result<Response, ApiError> {
    let Query(params) = params?;
    let peer = |field: &str, text| {
        let peer = number(field, text, 1..=MAX_PEERS)?;
        peer.ok_or_else(|| ApiError::bad(format!("{field}: specify a peer, for example {field}=3")))
    };
    let (from, to) = (peer("from", &params.from)?, peer("to", &params.to)?);
    let until = moment("t", &params.t)?.unwrap_or(Instant::MAX);
    lab.work(move |lab| {
        let run = lab.history.run(lab, &id)?;
        lab.history.answer(&run, &format!("link {from} {to} {}", until.as_nanos()), || {
            let [there, back] = run.link_times(from, to, until);
            Ok(json!({ "there": link_json(&there), "back": link_json(&back) }))
        })
    })
    .await?
}

fn link_json(times: &LinkTimes) -> Value {
    let latency = times.took.as_ref().map(|latency| {
        let [least_s, median_s, most_s] = [latency.least, latency.median, latency.most].map(|span| span.as_secs_f64());
        json!({ "measured": latency.measured, "least_s": least_s, "median_s": median_s, "most_s": most_s })
    });
    json!({ "sent": times.sent, "delivered": times.delivered, "lost": times.lost, "took": latency })
}
