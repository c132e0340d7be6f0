//! The error responses of the API.

use axum::Json;
use axum::extract::rejection::{JsonRejection, QueryRejection};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use rumormill_trace::{DeleteError, OpenError};
use serde::Serialize;

use super::LabStartError;
use rumormill_experiment::{Problem, Problems};

/// An HTTP error response, with the problem, its location and a suggested remedy.
#[derive(Clone, Debug)]
pub struct ApiError {
    status: StatusCode,
    problems: Vec<ProblemJson>,
}

#[derive(Clone, Debug, Serialize)]
pub(crate) struct ProblemJson {
    message: String,
    field: Option<String>,
    line: Option<u32>,
    column: Option<u32>,
    next: Option<String>,
}

impl ApiError {
    /// 400 Bad Request: the request is invalid.
    pub fn bad(message: impl Into<String>) -> Self {
        Self::new(StatusCode::BAD_REQUEST, message)
    }

    /// 404 Not Found: the resource does not exist.
    pub fn not_found(message: impl Into<String>) -> Self {
        Self::new(StatusCode::NOT_FOUND, message)
    }

    /// 409 Conflict: the current state does not allow the request.
    pub fn conflict(message: impl Into<String>) -> Self {
        Self::new(StatusCode::CONFLICT, message)
    }

    /// 500 Internal Server Error: the lab failed to handle a valid request.
    pub fn internal(message: impl Into<String>) -> Self {
        Self::new(StatusCode::INTERNAL_SERVER_ERROR, message)
    }

    /// Creates an error with any status code.
    pub fn new(status: StatusCode, message: impl Into<String>) -> Self {
        Self { status, problems: vec![Problem::new(message).into()] }
    }

    /// Adds a suggestion for what the user should do next.
    pub fn next(mut self, next: impl Into<String>) -> Self {
        let next = next.into();
        self.problems.iter_mut().for_each(|problem| problem.next = Some(next.clone()));
        self
    }
}

impl From<Problem> for ProblemJson {
    fn from(problem: Problem) -> Self {
        // The API's error format has no file field, so the file name goes into the message.
        let message = match &problem.file {
            Some(file) => format!("{file}: {}", problem.message),
            None => problem.message,
        };
        Self { message, field: problem.field, line: problem.line, column: problem.column, next: problem.next }
    }
}

impl From<Problem> for ApiError {
    fn from(problem: Problem) -> Self {
        Problems::from(problem).into()
    }
}

impl From<Problems> for ApiError {
    fn from(problems: Problems) -> Self {
        Self { status: StatusCode::BAD_REQUEST, problems: problems.0.into_iter().map(ProblemJson::from).collect() }
    }
}

impl IntoResponse for ApiError {
    fn into_response(self) -> Response {
        #[derive(Serialize)]
        struct Body {
            error: Option<ProblemJson>,
            errors: Vec<ProblemJson>,
        }
        let body = Body { error: self.problems.first().cloned(), errors: self.problems };
        (self.status, Json(body)).into_response()
    }
}

impl From<JsonRejection> for ApiError {
    fn from(rejection: JsonRejection) -> Self {
        Self::new(rejection.status(), rejection.body_text())
    }
}

impl From<QueryRejection> for ApiError {
    fn from(rejection: QueryRejection) -> Self {
        Self::new(rejection.status(), rejection.body_text())
    }
}

impl From<OpenError> for ApiError {
    fn from(error: OpenError) -> Self {
        match &error {
            OpenError::NotFound { name, .. } => {
                let message = format!("there is no run {name}: it was deleted, or the lab that ran it has ended");
                Self::not_found(message).next("choose one from the list of runs")
            }
            _ => Self::conflict(error.to_string()),
        }
    }
}

impl From<DeleteError> for ApiError {
    fn from(error: DeleteError) -> Self {
        match &error {
            DeleteError::NotFound { .. } => Self::not_found(error.to_string()),
            DeleteError::Running { .. } => Self::conflict(error.to_string()),
            _ => Self::internal(error.to_string()),
        }
    }
}

impl From<LabStartError> for ApiError {
    fn from(error: LabStartError) -> Self {
        match error {
            LabStartError::RunRequest(problems) => problems.into(),
            LabStartError::Full(full) => Self::conflict(full.to_string()).next("stop one first"),
            other => Self::conflict(other.to_string()),
        }
    }
}
