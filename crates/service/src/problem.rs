//! HTTP errors: a status, and a JSON body that says what is wrong and what to do.

use std::borrow::Cow;
use std::time::Duration;

use axum::Json;
use axum::extract::rejection::QueryRejection;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use serde::Serialize;
use utoipa::ToSchema;

/// An HTTP error response.
#[derive(Debug)]
pub struct Problem {
    status: StatusCode,
    message: String,
    /// The name of the invalid request field, if any.
    field: Option<Cow<'static, str>>,
}

impl Problem {
    /// Creates an error with the given HTTP status.
    pub fn new(status: StatusCode, message: impl Into<String>) -> Self {
        Self { status, message: message.into(), field: None }
    }

    /// Returns the HTTP status.
    #[must_use]
    pub const fn status(&self) -> StatusCode {
        self.status
    }

    /// 400: this field of the request is invalid.
    pub fn bad(field: impl Into<Cow<'static, str>>, message: impl Into<String>) -> Self {
        Self { status: StatusCode::BAD_REQUEST, message: message.into(), field: Some(field.into()) }
    }

    /// 400: the query string is invalid.
    pub fn address(rejection: &QueryRejection) -> Self {
        let text = rejection.body_text();
        // axum's message has the form "Failed to deserialize query string: NAME: REASON".
        let why = text.split_once("string: ").map_or(text.as_str(), |(_, why)| why);
        let name = why.split_once(": ").map_or("address", |(name, _)| name);
        Self::bad(name.to_string(), why)
    }

    /// 413: the body has more than `most` bytes.
    pub fn too_large(most: usize) -> Self {
        let message = format!("the request body exceeds {most} bytes; send less per request");
        Self { status: StatusCode::PAYLOAD_TOO_LARGE, message, field: Some("body".into()) }
    }

    /// 404: the resource does not exist.
    pub fn not_found(message: impl Into<String>) -> Self {
        Self { status: StatusCode::NOT_FOUND, message: message.into(), field: None }
    }

    /// 409: the request conflicts with the current state.
    pub fn conflict(message: impl Into<String>) -> Self {
        Self { status: StatusCode::CONFLICT, message: message.into(), field: None }
    }

    /// 405: the route does not allow the method.
    pub fn method() -> Self {
        let message = "this route does not allow this method; GET /openapi.json lists the routes".into();
        Self { status: StatusCode::METHOD_NOT_ALLOWED, message, field: None }
    }

    /// 403: a cross-site request.
    pub fn forbidden() -> Self {
        let message = "cross-site requests are refused; use the server's IP address, such as 127.0.0.1";
        Self { status: StatusCode::FORBIDDEN, message: message.into(), field: None }
    }

    /// 408: the body did not arrive within the timeout.
    pub fn slow(timeout: Duration) -> Self {
        let message = format!("the request body did not arrive within {} s", timeout.as_secs());
        Self { status: StatusCode::REQUEST_TIMEOUT, message, field: Some("body".into()) }
    }
}

/// The body of an error response.
#[derive(Serialize, ToSchema)]
pub(crate) struct Body {
    #[schema(inline)]
    error: Detail,
}

#[derive(Serialize, ToSchema)]
struct Detail {
    /// What is wrong, and what to do about it.
    message: String,
    /// The invalid part of the request, if there is one.
    field: Option<String>,
}

impl IntoResponse for Problem {
    fn into_response(self) -> Response {
        let body = Body { error: Detail { message: self.message, field: self.field.map(Cow::into_owned) } };
        (self.status, Json(body)).into_response()
    }
}
