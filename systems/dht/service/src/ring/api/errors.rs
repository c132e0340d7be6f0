//! Maps ring errors to HTTP errors, and documents them for OpenAPI.

use axum::http::StatusCode;
use rumormill_dht_protocol::dht::Failure;

use crate::ring::RingError;
use rumormill_service::problem::Problem;

rumormill_service::error_responses! {
    pub(super) Unavailable {
        403: "The node was revoked, or its invitation has expired.",
        503: "The node is not a member of a ring, is overloaded, or cannot reach the nodes that store the key.",
        504: "Too few nodes responded in time. A write may still have taken effect.",
    }
    pub(super) BadUpload {
        400: "The body is truncated.",
        408: "The body stalled for more than 30 s.",
        507: "A node has reached its storage quota.",
    }
    pub(super) BadBatch {
        400: "The body is malformed.",
        408: "The body stalled for more than 30 s.",
        413: "The body is too long.",
        507: "A node has reached its storage quota.",
    }
    pub(super) Immutable { 409: "The key is the hash of other content, or has too many concurrent values." }
    pub(super) BadHash { 400: "The parameter is not 64 hexadecimal digits." }
    pub(super) Absent { 404: "The key has no value.", 410: "The value was deleted." }
    pub(super) BadRead {
        400: "The key has fewer values than `nth` needs.",
        409: "The key has conflicting values, and `nth` does not choose one.",
        422: "The stored blocks are not valid content.",
    }
    pub(super) NotShared { 404: "The node does not share this content." }
    pub(super) NotInvited {
        400: "The body is invalid.",
        403: "This node may not invite others.",
        409: "The ring is open.",
    }
    pub(super) NotRevoked { 400: "The body is invalid.", 403: "Too many keys are revoked.", 409: "The ring is open." }
}

impl From<RingError> for Problem {
    fn from(error: RingError) -> Self {
        let status = match &error {
            RingError::Failed(Failure::TooManySiblings) => StatusCode::CONFLICT,
            RingError::Pass(_) | RingError::Expelled(_) | RingError::Failed(Failure::Authors) => StatusCode::FORBIDDEN,
            RingError::IsOpen => StatusCode::CONFLICT,
            RingError::Failed(Failure::Quota) => StatusCode::INSUFFICIENT_STORAGE,
            RingError::Failed(Failure::Large) => StatusCode::PAYLOAD_TOO_LARGE,
            RingError::Failed(Failure::NoQuorum { .. } | Failure::NotLocated)
            | RingError::Late(_)
            | RingError::Lost(_) => StatusCode::GATEWAY_TIMEOUT,
            RingError::Refused(_) => StatusCode::UNPROCESSABLE_ENTITY,
            _ => StatusCode::SERVICE_UNAVAILABLE,
        };
        Self::new(status, error.to_string())
    }
}
