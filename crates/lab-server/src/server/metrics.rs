//! The routes that serve a run's time series as JSON and CSV.

use std::sync::Arc;

use axum::Json;
use axum::extract::rejection::QueryRejection;
use axum::extract::{Path, Query, State};
use axum::http::header::{CONTENT_DISPOSITION, CONTENT_TYPE};
use axum::response::{IntoResponse, Response};
use rumormill_core::{Duration, Instant};
use rumormill_trace::{COLUMNS_USUAL, Metrics, Series};
use serde::Deserialize;

use super::Lab;
use super::error::ApiError;
use crate::run_manager::Found;
use crate::view::State as RunState;

/// The allowed range for the number of time buckets.
const WIDTHS: std::ops::RangeInclusive<usize> = 1..=2_400;

/// Maximum number of series with data in an unfiltered response. Further series are listed without values.
const SERIES_MAX: usize = 200;

const NAMED_SERIES_MAX: usize = 64;
const NAME_BYTES_MAX: usize = 256;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct MetricsParams {
    width: Option<String>,
    series: Option<String>,
}

/// `GET /api/runs/{id}/metrics`: time series and histograms.
pub(super) async fn metrics(
    State(lab): State<Arc<Lab>>,
    Path(id): Path<String>,
    requested: Result<Query<MetricsParams>, QueryRejection>,
) -> Result<Json<Metrics>, ApiError> {
    let choice = Choice::new(requested?.0)?;
    let is_chosen = !choice.series.is_empty();
    let mut metrics = lab.work(move |lab| chosen(lab, &id, &choice)).await??;
    if !is_chosen {
        metrics.series.iter_mut().skip(SERIES_MAX).for_each(|series| series.values.clear());
    }
    Ok(Json(metrics))
}

/// `GET /api/runs/{id}/metrics.csv`: the same series as CSV, with one row per time bucket.
pub(super) async fn table(
    State(lab): State<Arc<Lab>>,
    Path(id): Path<String>,
    requested: Result<Query<MetricsParams>, QueryRejection>,
) -> Result<Response, ApiError> {
    let choice = Choice::new(requested?.0)?;
    let name = file_name(&id);
    let metrics = lab.work(move |lab| chosen(lab, &id, &choice)).await??;
    let head = [
        (CONTENT_TYPE, "text/csv; charset=utf-8".to_string()),
        (CONTENT_DISPOSITION, format!("attachment; filename=\"{name}-metrics.csv\"")),
    ];
    Ok((head, metrics.to_csv()).into_response())
}

/// The validated query parameters.
struct Choice {
    width: usize,
    /// Series IDs, or prefixes followed by `*`; empty to select all.
    series: Vec<String>,
}

impl Choice {
    fn new(requested: MetricsParams) -> Result<Self, ApiError> {
        let (least, most) = (WIDTHS.start(), WIDTHS.end());
        let width = requested.width.as_deref().map_or(Ok(COLUMNS_USUAL), |width| {
            let width = width.parse().ok().filter(|width| WIDTHS.contains(width));
            width.ok_or_else(|| ApiError::bad(format!("width: expected a whole number from {least} to {most}")))
        })?;
        let series: Vec<String> = requested.series.iter().flat_map(|list| list.split(',')).map(str::to_owned).collect();
        if series.len() > NAMED_SERIES_MAX || series.iter().any(|name| name.len() > NAME_BYTES_MAX) {
            let message = format!("series: at most {NAMED_SERIES_MAX} ids of at most {NAME_BYTES_MAX} bytes each");
            return Err(ApiError::bad(message).next("use a prefix with a wildcard, such as sent*"));
        }
        Ok(Self { width, series: series.into_iter().filter(|name| !name.is_empty()).collect() })
    }

    fn wants(&self, series: &Series) -> bool {
        self.series.is_empty()
            || self.series.iter().any(|requested| match requested.strip_suffix('*') {
                Some(beginning) => series.id.starts_with(beginning),
                None => series.id == *requested,
            })
    }
}

fn chosen(lab: &Lab, id: &str, choice: &Choice) -> Result<Metrics, ApiError> {
    let mut metrics = match lab.manager.find(id)? {
        Found::Live(run) => {
            // Extend the series to the run's current time, which may be later than its last event.
            let until = run.view.lock().run().virtual_seconds;
            run.meter().metrics(choice.width, instant(until))
        }
        Found::Recorded(recorded) => {
            let until = match recorded.view.lock().run() {
                line if line.state == RunState::Ended => line.virtual_seconds,
                _ => 0.0,
            };
            lab.manager
                .meters()
                .with(lab.manager.runs_dir(), id, |meter| meter.metrics(choice.width, instant(until)))?
        }
    };
    metrics.series.retain(|series| choice.wants(series));
    Ok(metrics)
}

fn instant(seconds: f64) -> Option<Instant> {
    Duration::try_from_secs_f64(seconds).ok().map(|span| Instant::ZERO + span)
}

/// Sanitizes a run ID for use as a file name in a header.
fn file_name(id: &str) -> String {
    id.chars().map(|c| if c.is_ascii_alphanumeric() || "-_.".contains(c) { c } else { '_' }).collect()
}
