//! Invitations and their end; and what another machine must show on a closed ring.

use std::time::Duration;

use axum::Json;
use axum::extract::rejection::JsonRejection;
use axum::extract::{Request, State};
use axum::http::header::AUTHORIZATION;
use axum::http::{Method, StatusCode};
use axum::middleware::Next;
use axum::response::{IntoResponse as _, Response};
use rumormill_net::{PeerKey, Right};
use serde::{Deserialize, Serialize};

use super::Served;
use crate::ring::{Invitation, Node};
use rumormill_service::problem::Problem;

/// What an invitation is to allow: `POST /v1/invitations`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Wanted {
    /// What the guest may do.
    pub right: Right,
    /// For how many seconds from now on.
    pub seconds: u64,
}

/// An invitation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Invited {
    /// The text that lets whoever has it in.
    pub invitation: String,
    /// Its own key, to take it back by.
    pub key: String,
}

/// Who is not wanted any more: `POST /v1/revocations`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Unwanted {
    /// The key of a node, or of an invitation.
    pub key: String,
}

/// `POST /v1/invitations`.
pub(super) async fn invite(
    State(Served { node, .. }): State<Served>,
    wanted: Result<Json<Wanted>, JsonRejection>,
) -> Result<Json<Invited>, Problem> {
    let Json(Wanted { right, seconds }) = wanted.map_err(|error| Problem::bad("body", error.body_text()))?;
    let invitation = node.invite(right, Duration::from_secs(seconds))?;
    Ok(Json(Invited { invitation: invitation.to_string(), key: invitation.right.key().to_string() }))
}

/// `POST /v1/revocations`.
pub(super) async fn revoke(
    State(Served { node, .. }): State<Served>,
    unwanted: Result<Json<Unwanted>, JsonRejection>,
) -> Result<StatusCode, Problem> {
    let Json(Unwanted { key }) = unwanted.map_err(|error| Problem::bad("body", error.body_text()))?;
    let key: PeerKey = key.parse().map_err(|error: rumormill_net::KeyError| Problem::bad("key", error.to_string()))?;
    node.revoke(key).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Whoever comes from another machine to a closed ring shows an invitation, as a bearer token (RFC 6750).
pub(super) async fn ask(State(Served { node, .. }): State<Served>, request: Request, next: Next) -> Response {
    let needs = match *request.method() {
        Method::GET | Method::HEAD => Right::Read,
        _ if matches!(request.uri().path(), "/v1/invitations" | "/v1/revocations") => Right::Admin,
        _ => Right::Write,
    };
    let header = request.headers().get(AUTHORIZATION).and_then(|header| header.to_str().ok());
    let shown = header.and_then(|header| header.strip_prefix("Bearer ")).and_then(|text| text.parse().ok());
    match shown.map(|invitation| check(&node, &invitation, needs)) {
        Some(Ok(())) => next.run(request).await,
        Some(Err(why)) => Problem::new(StatusCode::FORBIDDEN, why).into_response(),
        None => {
            let why = "this ring is closed: send an invitation, in the header \"Authorization: Bearer\"";
            Problem::new(StatusCode::UNAUTHORIZED, why).into_response()
        }
    }
}

fn check(node: &Node, invitation: &Invitation, needs: Right) -> Result<(), String> {
    let Some(gate) = node.gate() else { return Ok(()) };
    let (pass, key) = (invitation.right.chain(), invitation.right.key());
    gate.check(pass, &key, needs).map(drop).map_err(|error| error.to_string())
}
