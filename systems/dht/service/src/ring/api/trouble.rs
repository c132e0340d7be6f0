//! What goes wrong on the ring, as a client reads it.

use axum::http::StatusCode;
use rumormill_dht_protocol::dht::Failure;

use crate::ring::RingError;
use rumormill_service::problem::Problem;

impl From<RingError> for Problem {
    fn from(error: RingError) -> Self {
        let status = match &error {
            RingError::Failed(Failure::Crowded) => StatusCode::CONFLICT,
            RingError::Pass(_) | RingError::Failed(Failure::Authors) => StatusCode::FORBIDDEN,
            RingError::IsOpen => StatusCode::CONFLICT,
            RingError::Failed(Failure::Large) => StatusCode::PAYLOAD_TOO_LARGE,
            RingError::Failed(Failure::TooFew { .. } | Failure::NotLocated)
            | RingError::Late(_)
            | RingError::Lost(_) => StatusCode::GATEWAY_TIMEOUT,
            RingError::Refused(_) => StatusCode::UNPROCESSABLE_ENTITY,
            _ => StatusCode::SERVICE_UNAVAILABLE,
        };
        Self::new(status, error.to_string())
    }
}
