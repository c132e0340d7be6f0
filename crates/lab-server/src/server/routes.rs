//! The routing table.

use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use axum::Router;
use axum::extract::{DefaultBodyLimit, Request};
use axum::http::StatusCode;
use axum::middleware::{self, Next};
use axum::response::{IntoResponse, Response};
use axum::routing::{delete, get, post};
use serde_json::{Value, json};
use tower_http::compression::CompressionLayer;

use super::error::ApiError;
use super::services::status;
use super::{
    Lab, access, assets, branch, chart, compare, failure, faults, gallery, headers, hosts, jobs, link, log, metrics,
    networks, prometheus, runs, save, search, services, spacetime, state, timeline, tree,
};

const BODY_BYTES_MAX: usize = 256 * 1024;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(60);

pub(super) fn routes(lab: Arc<Lab>, status_views: &[status::StatusView]) -> Router {
    let access = Arc::clone(&lab.access);
    let scrape = Router::new().route("/metrics", get(prometheus::scrape)).with_state(Arc::clone(&lab));
    let api = Router::new()
        .route("/health", get(health))
        .route("/experiments", get(gallery::experiments))
        .route("/check", post(gallery::check))
        .route("/runs", get(runs::list).post(runs::start))
        .route("/runs/{id}", get(runs::one).delete(runs::delete))
        .route("/runs/{id}/stop", post(runs::stop))
        .route("/runs/{id}/speed", post(runs::speed))
        .route("/runs/{id}/failure", get(failure::failure))
        .route("/runs/{id}/report.html", get(failure::report))
        .route("/runs/{id}/log", get(log::lines))
        .route("/runs/{id}/live", get(runs::live))
        .route("/runs/{id}/timeline", get(timeline::timeline))
        .route("/runs/{id}/faults", post(faults::inject))
        .route("/runs/{id}/save", post(save::save))
        .route("/runs/{id}/state", get(state::state))
        .route("/runs/{id}/host", get(hosts::host))
        .route("/runs/{id}/output", get(hosts::output))
        .route("/runs/{id}/message", get(state::message))
        .route("/runs/{id}/branch", get(branch::parameters).post(branch::branch))
        .route("/runs/{id}/spacetime", get(spacetime::spacetime))
        .route("/runs/{id}/link", get(link::link))
        .route("/runs/{id}/cone", get(spacetime::cone))
        .route("/runs/{id}/events", get(spacetime::events))
        .route("/runs/{id}/search", get(search::search))
        .route("/runs/{id}/chart", get(chart::chart))
        .route("/runs/{id}/metrics", get(metrics::metrics))
        .route("/runs/{id}/metrics.csv", get(metrics::table))
        .route("/compare", get(compare::runs))
        .route("/runs/{id}/tree", get(tree::tree))
        .route("/services", get(services::list).post(services::watch))
        .route("/services/{address}", delete(services::forget))
        .route("/networks", post(networks::join))
        .merge(jobs::routes())
        .merge(status::routes(status_views))
        .fallback(not_found)
        .method_not_allowed_fallback(method_not_allowed)
        .layer(DefaultBodyLimit::max(BODY_BYTES_MAX))
        .layer(middleware::from_fn(with_timeout))
        .with_state(lab);
    Router::new()
        .nest("/api", api)
        .merge(scrape)
        .fallback(get(assets::file))
        .layer(CompressionLayer::new())
        .layer(middleware::from_fn_with_state(access, access::guard))
        .layer(middleware::from_fn(headers::add))
}

/// A readiness probe. It needs no token and reveals only the program's name and version.
async fn health() -> Json<Value> {
    Json(json!({ "ok": true, "name": "rumormill", "version": env!("CARGO_PKG_VERSION") }))
}

async fn not_found(request: Request) -> ApiError {
    ApiError::not_found(format!("there is no /api{}", request.uri().path()))
}

async fn method_not_allowed(request: Request) -> ApiError {
    let message = format!("/api{} does not allow {}", request.uri().path(), request.method());
    ApiError::new(StatusCode::METHOD_NOT_ALLOWED, message)
}

async fn with_timeout(request: Request, next: Next) -> Response {
    let answer = tokio::time::timeout(REQUEST_TIMEOUT, next.run(request)).await;
    answer.unwrap_or_else(|_| {
        let message = format!("the request timed out after {} s", REQUEST_TIMEOUT.as_secs());
        ApiError::new(StatusCode::SERVICE_UNAVAILABLE, message).next("request less data, or try again").into_response()
    })
}
