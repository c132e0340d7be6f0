//! The session of a request: what it has seen comes in a header, and goes out in one.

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

use super::failure::CallFailed;
use super::gate::Gate;
use crate::desk::Manner;
use crate::random;
use rumormill_service::openapi;
use rumormill_service::problem::Problem;

/// The header that carries the session token, in both directions.
pub(super) const HEADER: &str = "rumormill-session";

/// How long a call may take, with all its tries, when the client does not say.
const USUAL_PATIENCE_MS: u64 = 10_000;

/// How long it may take at most.
const MAX_PATIENCE_MS: u64 = 60_000;

/// How a request wants to be carried out.
#[derive(Debug)]
pub(super) struct Session {
    seen: Token,
    order: Order,
    patience: Duration,
}

/// The query parameters of every call.
#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(default)]
#[into_params(parameter_in = Query)]
struct Wishes {
    #[param(schema_with = order_schema)]
    order: Option<String>,
    /// The timeout in milliseconds, retries included. With 0, each replica is tried once.
    #[param(maximum = 60000, default = 10000)]
    patience_ms: Option<u64>,
}

fn order_schema() -> ObjectBuilder {
    openapi::one_of(&["causal", "forced", "immediate"]).default(Some("causal".into())).description(Some(
        "causal: ordered after everything that the session has seen. forced: in addition, forced updates are totally \
         ordered; needs a majority of the replicas, and queries stay causal. immediate: ordered after every call that \
         completed before it, in any session, and before every call that begins after it completes; needs all replicas.",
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
        parameters.push(sent.clone());
        parameters.extend(Wishes::into_params(|| None));
        let responses = &mut operation.responses.responses;
        responses.extend(CallFailed::responses());
        if let Some(RefOr::T(success)) = responses.get_mut("200") {
            success.headers.insert(NAME.into(), returned.clone());
        }
    }
}

impl<S: Send + Sync> FromRequestParts<S> for Session {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, Problem> {
        let seen = match parts.headers.get(HEADER) {
            None => Token::default(),
            Some(header) => {
                let text = header.to_str().map_err(|_| Problem::bad(HEADER, "session token: it is no text"))?;
                text.parse()
                    .map_err(|error: rumormill_store_protocol::TokenError| Problem::bad(HEADER, error.to_string()))?
            }
        };
        let Query(wishes) =
            Query::<Wishes>::from_request_parts(parts, state).await.map_err(|error| Problem::address(&error))?;
        let order = match wishes.order.as_deref() {
            None | Some("causal") => Order::Causal,
            Some("forced") => Order::Forced,
            Some("immediate") => Order::Immediate,
            Some(other) => {
                let message = format!("order: {other:?} is none; write causal, forced or immediate");
                return Err(Problem::bad("order", message));
            }
        };
        let patience_ms = wishes.patience_ms.unwrap_or(USUAL_PATIENCE_MS);
        if patience_ms > MAX_PATIENCE_MS {
            return Err(Problem::bad("patience_ms", format!("patience_ms: at most {MAX_PATIENCE_MS}")));
        }
        Ok(Self { seen, order, patience: Duration::from_millis(patience_ms) })
    }
}

/// An answer, and what the session has seen with it.
pub(super) struct Seen<T>(pub Token, pub T);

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

impl<T: IntoResponse> IntoResponse for Seen<T> {
    fn into_response(self) -> Response {
        (TokenHeader(self.0), self.1).into_response()
    }
}

impl Session {
    /// A further call of a request: it comes after what `seen` names.
    pub fn after(seen: Token) -> Self {
        Self { seen, order: Order::Causal, patience: Duration::from_millis(USUAL_PATIENCE_MS) }
    }

    /// Changes the state.
    pub async fn update(self, gate: &Gate, update: BundleUpdate) -> Result<(Token, BundleAnswer), Problem> {
        self.call(gate, Op::Update(update)).await
    }

    /// Looks at it.
    pub async fn query(self, gate: &Gate, query: BundleQuery) -> Result<(Token, BundleAnswer), Problem> {
        self.call(gate, Op::Query(query)).await
    }

    async fn call(self, gate: &Gate, op: Op<BundleUpdate, BundleQuery>) -> Result<(Token, BundleAnswer), Problem> {
        let session = random::session().map_err(|_| super::failure::stopped())?;
        let Self { seen, order, patience } = self;
        let manner = Manner { session, seen: seen.into_seen(), order, wait: true, patience };
        let answer = gate.ask(op, manner).await.ok_or_else(super::failure::stopped)?;
        match answer.result.map_err(super::failure::failed)? {
            Some(returned) => Ok((answer.token, returned)),
            None => {
                Err(Problem::conflict("it was done at an earlier try, and what it returned is forgotten; look again"))
            }
        }
    }
}
