//! HTTP handlers for invitations and revocations, and the auth middleware.

use std::collections::BTreeMap;
use std::time::Duration;

use axum::Json;
use axum::extract::rejection::JsonRejection;
use axum::extract::{Request, State};
use axum::http::{Method, StatusCode};
use axum::middleware::Next;
use axum::response::{IntoResponse as _, Response};
use rumormill_net::{PeerKey, Right};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa::openapi::ObjectBuilder;

use super::ApiState;
use super::errors::{NotInvited, NotRevoked, Unavailable};
use crate::ring::{Invitation, Node};
use rumormill_service::auth::{self, AccessToken};
use rumormill_service::problem::Problem;

/// A request for an invitation: `POST /v1/invitations`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct InvitationRequest {
    /// The permission to grant.
    #[schema(schema_with = right_schema)]
    pub right: Right,
    /// How many seconds the invitation is valid.
    pub seconds: u64,
}

/// An invitation. Anyone who has it can use it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Invited {
    /// The text for `rumormill ring node --join`, or for use as a bearer token.
    pub invitation: String,
    /// The key by which to revoke the invitation.
    #[schema(pattern = "^[0-9a-f]{64}$")]
    pub key: String,
}

/// A revocation: `POST /v1/revocations`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Revocation {
    /// The key of a node, or of an invitation and so of every node that joined with it.
    #[schema(pattern = "^[0-9a-f]{64}$")]
    pub key: String,
}

fn right_schema() -> ObjectBuilder {
    let description = "write includes read, and allows a node to store values; admin also allows inviting others.";
    rumormill_service::openapi::one_of(&["read", "write", "admin"]).description(Some(description))
}

/// Create an invitation.
#[utoipa::path(
    post, path = "/v1/invitations", tag = "access", request_body = InvitationRequest,
    responses((status = 200, description = "The invitation.", body = Invited), NotInvited),
)]
pub(super) async fn invite(
    State(ApiState { node, .. }): State<ApiState>,
    wanted: Result<Json<InvitationRequest>, JsonRejection>,
) -> Result<Json<Invited>, Problem> {
    let Json(InvitationRequest { right, seconds }) = wanted.map_err(|error| Problem::bad("body", error.body_text()))?;
    let invitation = node.invite(right, Duration::from_secs(seconds))?;
    Ok(Json(Invited { invitation: invitation.to_string(), key: invitation.right.key().to_string() }))
}

/// Revoke an invitation or a node.
#[utoipa::path(
    post, path = "/v1/revocations", tag = "access", request_body = Revocation,
    responses(
        (status = 204, description = "Other nodes learn of it within about ten seconds."),
        NotRevoked, Unavailable,
    ),
)]
pub(super) async fn revoke(
    State(ApiState { node, .. }): State<ApiState>,
    revocation: Result<Json<Revocation>, JsonRejection>,
) -> Result<StatusCode, Problem> {
    let Json(Revocation { key }) = revocation.map_err(|error| Problem::bad("body", error.body_text()))?;
    let key: PeerKey = key.parse().map_err(|error: rumormill_net::KeyError| Problem::bad("key", error.to_string()))?;
    node.revoke(key).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Count the connection attempts of other nodes that this node has refused since it started.
#[utoipa::path(
    get, path = "/v1/refusals", tag = "access",
    responses((status = 200, description = "A count for each reason that occurred.", body = BTreeMap<String, u64>)),
)]
pub(super) async fn refusals(
    State(ApiState { node, .. }): State<ApiState>,
) -> Result<Json<BTreeMap<&'static str, u64>>, Problem> {
    Ok(Json(node.refusals().await?.into_iter().map(|(refusal, count)| (refusal.name(), count)).collect()))
}

/// Auth middleware: a client must send the node's token or, on a closed ring, an invitation that grants the request.
pub(super) async fn authorize(
    State((node, token)): State<(Node, Option<AccessToken>)>,
    request: Request,
    next: Next,
) -> Response {
    let sent = auth::sent_token(request.headers());
    if token.zip(sent.as_ref()).is_some_and(|(token, sent)| token.matches(sent.as_bytes())) {
        return next.run(auth::authenticated(request)).await;
    }
    let Some(admission) = node.admission() else { return auth::unauthorized(request.headers(), "its token") };
    let needs = permission(request.method(), request.uri().path());
    let Some(Invitation { right, .. }) = sent.and_then(|text| text.parse().ok()) else {
        return auth::unauthorized(request.headers(), "its token, or an invitation to its closed ring");
    };
    match admission.check(right.chain(), &right.key(), needs) {
        Ok(_) => next.run(auth::authenticated(request)).await,
        Err(error) => Problem::new(StatusCode::FORBIDDEN, error.to_string()).into_response(),
    }
}

/// Returns the permission that an invitation must grant for a request.
fn permission(method: &Method, path: &str) -> Right {
    match (method, path) {
        (_, "/v1/invitations" | "/v1/revocations" | "/v1/leave" | "/v1/backup" | "/v1/gc") => Right::Admin,
        // This read is a POST only because its hashes need a body. `/v1/blocks/missing` is no read: during a garbage
        // collection it writes the blocks that it finds again.
        (&Method::POST, "/v1/blocks/read") => Right::Read,
        (&Method::GET | &Method::HEAD, _) => Right::Read,
        _ => Right::Write,
    }
}
