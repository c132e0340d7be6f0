//! Maps the store's failures to HTTP errors, and documents the errors for OpenAPI.

use axum::http::StatusCode;
use rumormill_service::problem::Problem;
use rumormill_store_protocol::{Failure, Refusal};

rumormill_service::error_responses! {
    pub(super) NotFound { 404: "It does not exist." }
    pub(super) BadBody { 400: "The request is invalid; the message says where.", 413: "The body is too large." }
    pub(super) Unreachable { 502: "The replica does not respond." }
    pub(super) CallFailed {
        400: "The request is invalid; the message says where.",
        409: "The operation does not apply to the stored value, or a replica refuses it.",
        412: "The session depends on updates that are lost, unknown to every replica, or ahead of all clocks.",
        503: "Not executed: all replicas are busy, or the order needs an unreachable replica, which the message names.",
        504: "Timed out: the outcome is unknown.",
    }
    pub(super) ChangeFailed {
        409: "Too few replicas would remain, or the eviction could lose acknowledged writes.",
        503: "The membership is unchanged: no primary is reachable, or the primary has not heard from the replica.",
        504: "The change has begun but is not complete; repeat the request to keep waiting.",
    }
}

pub(super) fn failed(failure: Failure) -> Problem {
    let status = match failure {
        Failure::Busy
        | Failure::Full
        | Failure::Refused(Refusal::Missing(_) | Refusal::NotPrimary(_) | Refusal::Overloaded | Refusal::Fenced) => {
            StatusCode::SERVICE_UNAVAILABLE
        }
        Failure::Unknown | Failure::Silent(_) | Failure::Unconfirmed(_) => StatusCode::GATEWAY_TIMEOUT,
        Failure::Large => StatusCode::PAYLOAD_TOO_LARGE,
        Failure::Refused(Refusal::Large) => StatusCode::UNPROCESSABLE_ENTITY,
        Failure::Refused(Refusal::Unknown | Refusal::Lost(..) | Refusal::Early) => StatusCode::PRECONDITION_FAILED,
        _ => StatusCode::CONFLICT,
    };
    Problem::new(status, failure.to_string())
}

pub(super) fn unreached(replica: u32) -> Problem {
    let message = format!("replica {replica} does not respond; is it running?");
    Problem::new(StatusCode::BAD_GATEWAY, message)
}

/// Builds the error for a membership change that did not start.
pub(super) fn not_changed(why: &str) -> Problem {
    let message = format!("the membership is unchanged: {why}");
    Problem::new(StatusCode::SERVICE_UNAVAILABLE, message)
}

/// Builds the error for a membership change that started but timed out.
pub(super) fn not_yet(why: &str) -> Problem {
    let message = format!("the change has begun but is not complete: {why}; repeat the request to keep waiting");
    Problem::new(StatusCode::GATEWAY_TIMEOUT, message)
}

pub(super) fn stopped() -> Problem {
    let message = "the front end has stopped; use another one";
    Problem::new(StatusCode::SERVICE_UNAVAILABLE, message)
}

/// Builds the error for a result whose type does not match the request.
pub(super) fn mismatched_response() -> Problem {
    let message = "the response does not match the request; the replicas and the front end have different versions";
    Problem::new(StatusCode::BAD_GATEWAY, message)
}
