//! Status views: routes through which the web UI inspects and controls a system's servers, and their HTTP client.

use std::sync::Arc;
use std::time::Duration;

use axum::http::StatusCode;
use axum::{Json, Router};
use rumormill_experiment::Problem;
use rumormill_fs::token;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio::sync::Semaphore;
use tokio::time::timeout;
use ureq::http::{Method, Request};

use super::address::{ServiceAddress, ServiceAddressError};
pub use crate::server::error::ApiError;
use crate::server::{announcements, running_services};

/// Builds a system's routes under `/api`.
pub type StatusView = fn() -> Router<Arc<Client>>;

/// Returns the merged routes of these views.
pub(crate) fn routes<S>(views: &[StatusView]) -> Router<S> {
    let mut routes = Router::new();
    for view in views {
        routes = routes.merge(view());
    }
    routes.with_state(Arc::new(Client::new()))
}

/// The request timeout. It must exceed a store front end's own two-second timeout for an unresponsive replica.
const TIMEOUT: Duration = Duration::from_secs(6);

/// Maximum number of concurrent requests; further ones wait for up to [`TIMEOUT`].
const CALLS_MAX: usize = 16;

/// An HTTP request to a server.
#[derive(Clone, Debug)]
pub struct Call {
    /// The expected kind of server, such as "tracker". Used in error messages.
    pub server: &'static str,
    /// The maximum size of the response, in bytes.
    pub bytes_max: u64,
    /// The request's method.
    pub method: Method,
    /// The request's path.
    pub path: String,
    /// The request's JSON body; empty if there is none.
    pub body: String,
}

impl Call {
    fn request(self, at: ServiceAddress) -> Result<Request<String>, ureq::http::Error> {
        let mut request = Request::builder().method(self.method).uri(format!("http://{at}{}", self.path));
        if let Some(token) = token_of(at) {
            request = request.header("authorization", format!("Bearer {token}"));
        }
        request.header("content-type", "application/json").body(self.body)
    }
}

/// Returns the bearer token for the service at `at`. Looks in the service's data directory, then in the environment.
fn token_of(at: ServiceAddress) -> Option<String> {
    let service = running_services(&announcements()).into_iter().find(|service| service.addresses.contains(&at));
    let saved = service.and_then(|service| token::load(&service.folder?).ok()?);
    saved.or_else(|| token::parse(&std::env::var(token::VARIABLE).ok()?).ok().map(String::from))
}

/// Why a request to a service failed.
#[derive(Debug, thiserror::Error)]
enum CallError {
    #[error("no response from {at}: {why}")]
    Unreachable { at: ServiceAddress, why: String },
    #[error("the server at {at} is not a {wanted}: {why}")]
    WrongServer { at: ServiceAddress, wanted: &'static str, why: String },
    #[error("{message}")]
    Refused { status: u16, message: String },
    #[error("the lab has too many service requests in flight")]
    Busy,
}

/// The body of a service's error response.
#[derive(Deserialize)]
struct Refusal {
    error: Reason,
}

#[derive(Deserialize)]
struct Reason {
    message: String,
}

/// Returns the base configuration for HTTP clients. It ignores proxy environment variables, and treats error statuses
/// as ordinary responses so that callers can read the reason from the body.
pub fn agent_config() -> ureq::config::ConfigBuilder<ureq::typestate::AgentScope> {
    ureq::Agent::config_builder().proxy(None).http_status_as_error(false)
}

/// The HTTP client for status views. It contacts only loopback addresses.
pub struct Client {
    agent: ureq::Agent,
    permits: Semaphore,
}

impl Client {
    fn new() -> Self {
        // Disable pooling: the server behind an idle connection may have died.
        let config = agent_config().max_redirects(0).timeout_global(Some(TIMEOUT)).max_idle_connections(0).build();
        Self { agent: config.into(), permits: Semaphore::new(CALLS_MAX) }
    }

    /// Calls the server at `address` and parses its response.
    pub async fn call<T: DeserializeOwned + Send + 'static>(&self, address: &str, call: Call) -> Result<T, ApiError> {
        Ok(self.ask(parse_address(address)?, call).await?)
    }

    /// Fetches the server's status and returns it as JSON, converted by `show`. A server that does not respond yields a
    /// status with `"answers": false`, not an error.
    pub async fn status<T, Shown>(
        &self,
        address: &str,
        call: Call,
        show: fn(T) -> Shown,
    ) -> Result<Json<Value>, ApiError>
    where
        T: DeserializeOwned + Send + 'static,
        Shown: Serialize,
    {
        let at = parse_address(address)?;
        match self.ask::<T>(at, call).await {
            Ok(status) => Ok(Json(json!({ "address": at, "answers": true, "why": null, "told": show(status) }))),
            Err(CallError::Busy) => Err(CallError::Busy.into()),
            Err(error) => Ok(Json(json!({ "address": at, "answers": false, "why": error.to_string(), "told": null }))),
        }
    }

    async fn ask<T: DeserializeOwned + Send + 'static>(&self, at: ServiceAddress, call: Call) -> Result<T, CallError> {
        let permit = timeout(TIMEOUT, self.permits.acquire()).await;
        let Ok(Ok(_permit)) = permit else { return Err(CallError::Busy) };
        let agent = self.agent.clone();
        let asked = tokio::task::spawn_blocking(move || answer(&agent, at, call)).await;
        asked.unwrap_or_else(|panic| Err(CallError::Unreachable { at, why: panic.to_string() }))
    }
}

fn answer<T: DeserializeOwned>(agent: &ureq::Agent, at: ServiceAddress, call: Call) -> Result<T, CallError> {
    let (wanted, bytes_max) = (call.server, call.bytes_max);
    let wrong_server = |why: String| CallError::WrongServer { at, wanted, why };
    let request = call.request(at).map_err(|error| wrong_server(error.to_string()))?;
    let mut response = agent.run(request).map_err(|error| transport_error(at, wanted, &error))?;
    let status = response.status().as_u16();
    let body = response.body_mut().with_config().limit(bytes_max).read_to_vec();
    let body = body.map_err(|error| transport_error(at, wanted, &error))?;
    if status == 200 {
        return serde_json::from_slice(&body).map_err(|error| wrong_server(format!("its response has {error}")));
    }
    match serde_json::from_slice::<Refusal>(&body) {
        Ok(Refusal { error: Reason { message } }) => Err(CallError::Refused { status, message }),
        Err(_) => Err(wrong_server(format!("HTTP status {status}"))),
    }
}

fn transport_error(at: ServiceAddress, wanted: &'static str, error: &ureq::Error) -> CallError {
    match error {
        ureq::Error::Io(source) => {
            // Report the operating system's error without the library's wrapper.
            let why = match source.kind() {
                std::io::ErrorKind::ConnectionRefused => "connection refused".into(),
                _ => source.to_string(),
            };
            CallError::Unreachable { at, why }
        }
        ureq::Error::ConnectionFailed => CallError::Unreachable { at, why: "connection refused".into() },
        ureq::Error::Timeout(_) => {
            CallError::Unreachable { at, why: format!("timed out after {} s", TIMEOUT.as_secs()) }
        }
        other => CallError::WrongServer { at, wanted, why: other.to_string() },
    }
}

pub(super) fn parse_address(address: &str) -> Result<ServiceAddress, ApiError> {
    address.parse().map_err(|error: ServiceAddressError| Problem::field("address", error.to_string()).into())
}

impl From<CallError> for ApiError {
    fn from(error: CallError) -> Self {
        let text = error.to_string();
        match error {
            CallError::Refused { status, .. } if (400..500).contains(&status) => Self::bad(text),
            CallError::Busy => Self::new(StatusCode::SERVICE_UNAVAILABLE, text).next("try again in a moment"),
            _ => Self::new(StatusCode::GATEWAY_TIMEOUT, text),
        }
    }
}
