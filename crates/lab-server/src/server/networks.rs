//! The route that joins an external network.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::extract::rejection::JsonRejection;
use axum::http::StatusCode;
use serde_json::{Value, json};

use super::Lab;
use super::error::ApiError;
use crate::networks::{self, JoinRequest};

/// `POST /api/networks`: joins a network and shows its events as a run.
pub(super) async fn join(
    State(lab): State<Arc<Lab>>,
    request: Result<Json<JoinRequest>, JsonRejection>,
) -> Result<(StatusCode, Json<Value>), ApiError> {
    let Json(request) = request?;
    let network = lab.networks.find(&request)?;
    let run = lab.work(move |lab| networks::join(&lab.manager, network)).await?;
    let run = run.map_err(|error| ApiError::conflict(error.to_string()))?;
    Ok((StatusCode::CREATED, Json(json!({ "run": run }))))
}
