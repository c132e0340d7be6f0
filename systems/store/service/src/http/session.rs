//! A request's session: the session token arrives in a request header and is returned in a response header.

use std::convert::Infallible;
use std::time::Duration;

use axum::extract::{FromRequestParts, Query};
use axum::http::request::Parts;
use axum::response::{IntoResponse, IntoResponseParts, Response, ResponseParts};
use rumormill_store_protocol::apps::bundle::{Answer as BundleAnswer, Query as BundleQuery, Update as BundleUpdate};
use rumormill_store_protocol::{Op, Order, Token};
use serde::Deserialize;
use utoipa::openapi::header::HeaderBuilder;
use utoipa::openapi::path::{ParameterBuilder, ParameterIn};
use utoipa::openapi::{ObjectBuilder, OpenApi, RefOr};
use utoipa::{IntoParams, IntoResponses as _, PartialSchema as _};

use super::channel::RequestChannel;
use super::failure::CallFailed;
use crate::pending::CallOptions;
use crate::session_id;
use rumormill_service::openapi;
use rumormill_service::problem::Problem;

/// The header that carries the session token, in both directions.
pub(super) const HEADER: &str = "rumormill-session";

/// The timeout of a call, retries included, unless the client sets one.
const DEFAULT_TIMEOUT_MS: u64 = 10_000;

/// The longest timeout that a client may set.
const MAX_TIMEOUT_MS: u64 = 60_000;

/// A request's session token, order and timeout.
#[derive(Debug)]
pub(super) struct Session {
    seen: Token,
    order: Order,
    timeout: Duration,
}

/// The query parameters of every call.
#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(default)]
#[into_params(parameter_in = Query)]
struct CallParameters {
    #[param(schema_with = order_schema)]
    order: Option<String>,
    /// The timeout in milliseconds, retries included. With 0, each replica is tried once.
    #[param(maximum = 60000, default = 10000)]
    timeout_ms: Option<u64>,
}

fn order_schema() -> ObjectBuilder {
    openapi::one_of(&["causal", "forced", "immediate"]).default(Some("causal".into())).description(Some(
        "causal: ordered after everything that the session has seen. forced: in addition, forced updates are totally \
         ordered; needs a majority of the replicas, and queries stay causal. immediate: ordered after every call that \
         completed before it, in any session, and before every call that begins after it completes; \
         needs all replicas.",
    ))
}

/// Adds the session's parameters, response header and errors to every operation of this document.
pub(super) fn describe(document: &mut OpenApi) {
    const NAME: &str = "Rumormill-Session";
    let sent = ParameterBuilder::new().name(NAME).parameter_in(ParameterIn::Header).schema(Some(String::schema()));
    let sent = sent.description(Some("The session token from the previous response.")).build();
    let returned = HeaderBuilder::new().description(Some("The session token after this call.")).build();
    for query in document.paths.paths.values_mut().filter_map(|item| item.get.as_mut()) {
        let description = "The response exceeds 2 MiB; request less at once, such as single fields or members.";
        query.responses.responses.extend([openapi::error(422, description)]);
    }
    for (_, operation) in openapi::operations(document) {
        let parameters = operation.parameters.get_or_insert_default();
        parameters.push(sent.clone().into());
        parameters.extend(CallParameters::into_params(|| None).into_iter().map(RefOr::T));
        let responses = &mut operation.responses.responses;
        responses.extend(CallFailed::responses());
        if let Some(RefOr::T(success)) = responses.get_mut("200") {
            success.headers.insert(NAME.into(), RefOr::T(returned.clone()));
        }
    }
}

impl<S: Send + Sync> FromRequestParts<S> for Session {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, Problem> {
        let seen = match parts.headers.get(HEADER) {
            None => Token::default(),
            Some(header) => {
                let text = header.to_str().map_err(|_| Problem::bad(HEADER, "session token: it is not text"))?;
                text.parse()
                    .map_err(|error: rumormill_store_protocol::TokenError| Problem::bad(HEADER, error.to_string()))?
            }
        };
        let Query(query) = Query::<CallParameters>::from_request_parts(parts, state)
            .await
            .map_err(|error| Problem::address(&error))?;
        let order = match query.order.as_deref() {
            None | Some("causal") => Order::Causal,
            Some("forced") => Order::Forced,
            Some("immediate") => Order::Immediate,
            Some(other) => {
                let message = format!("order: {other:?} is unknown; write causal, forced or immediate");
                return Err(Problem::bad("order", message));
            }
        };
        let timeout_ms = query.timeout_ms.unwrap_or(DEFAULT_TIMEOUT_MS);
        if timeout_ms > MAX_TIMEOUT_MS {
            return Err(Problem::bad("timeout_ms", format!("timeout_ms: at most {MAX_TIMEOUT_MS}")));
        }
        Ok(Self { seen, order, timeout: Duration::from_millis(timeout_ms) })
    }
}

/// A response, and the session token to return with it.
pub(super) struct WithToken<T>(pub Token, pub T);

/// Puts the token into the header of a response.
pub(super) struct TokenHeader(Token);

impl IntoResponseParts for TokenHeader {
    type Error = Infallible;

    fn into_response_parts(self, mut response: ResponseParts) -> Result<ResponseParts, Infallible> {
        if let Ok(value) = self.0.to_string().parse() {
            response.headers_mut().insert(HEADER, value);
        }
        Ok(response)
    }
}

impl<T: IntoResponse> IntoResponse for WithToken<T> {
    fn into_response(self) -> Response {
        (TokenHeader(self.0), self.1).into_response()
    }
}

impl Session {
    /// Creates the session for a follow-up call that depends on `seen`.
    pub fn after(seen: Token) -> Self {
        Self { seen, order: Order::Causal, timeout: Duration::from_millis(DEFAULT_TIMEOUT_MS) }
    }

    pub async fn update(
        self,
        channel: &RequestChannel,
        update: BundleUpdate,
    ) -> Result<(Token, BundleAnswer), Problem> {
        self.call(channel, Op::Update(update)).await
    }

    pub async fn query(self, channel: &RequestChannel, query: BundleQuery) -> Result<(Token, BundleAnswer), Problem> {
        self.call(channel, Op::Query(query)).await
    }

    async fn call(
        self,
        channel: &RequestChannel,
        op: Op<BundleUpdate, BundleQuery>,
    ) -> Result<(Token, BundleAnswer), Problem> {
        let session = session_id::session().map_err(|_| super::failure::stopped())?;
        let Self { seen, order, timeout } = self;
        let options = CallOptions { session, seen: seen.into_seen(), order, wait: true, timeout };
        let answer = channel.ask(op, options).await.ok_or_else(super::failure::stopped)?;
        match answer.result.map_err(super::failure::failed)? {
            Some(returned) => Ok((answer.token, returned)),
            None => Err(Problem::conflict(
                "an earlier attempt executed the call, and its result is no longer known; read the key",
            )),
        }
    }
}
