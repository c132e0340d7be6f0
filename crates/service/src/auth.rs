//! Authentication of clients by a shared token.

use std::io;
use std::path::Path;

use axum::Router;
use axum::extract::{Request, State};
use axum::http::header::{AUTHORIZATION, WWW_AUTHENTICATE};
use axum::http::{HeaderMap, StatusCode};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse as _, Response};
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;

use crate::problem::Problem;

/// The token that a service requires. Only its hash is kept, and comparisons take constant time.
#[derive(Clone, Copy, Debug)]
pub struct AccessToken(blake3::Hash);

impl AccessToken {
    /// Creates an access token from its plain text.
    #[must_use]
    pub fn new(token: &str) -> Self {
        Self(blake3::hash(token.as_bytes()))
    }

    /// Loads the token in a service's folder, if it has one.
    ///
    /// # Errors
    /// When the file exists and is unreadable or invalid.
    pub fn load(folder: &Path) -> io::Result<Option<Self>> {
        Ok(rumormill_fs::token::load(folder)?.as_deref().map(Self::new))
    }

    /// Whether a client sent the right token.
    #[must_use]
    pub fn matches(&self, sent: &[u8]) -> bool {
        blake3::hash(sent) == self.0
    }
}

/// Returns a request's token: a bearer token (RFC 6750), or the password of basic authentication (RFC 7617), which
/// browsers prompt for.
#[must_use]
pub fn sent_token(headers: &HeaderMap) -> Option<String> {
    let (scheme, credentials) = headers.get(AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
    match scheme.to_ascii_lowercase().as_str() {
        "bearer" => Some(credentials.trim().into()),
        "basic" => {
            let decoded = String::from_utf8(BASE64_STANDARD.decode(credentials.trim()).ok()?).ok()?;
            Some(decoded.split_once(':')?.1.into())
        }
        _ => None,
    }
}

/// Builds the 401 response for a missing or wrong token. `needs` describes the required token in the error message.
#[must_use]
pub fn unauthorized(headers: &HeaderMap, needs: &str) -> Response {
    let what = if sent_token(headers).is_some() { "wrong token" } else { "no token" };
    let why = format!(
        "{what}: this server requires {needs}; use --token-file or RUMORMILL_TOKEN, or the header \
         \"Authorization: Bearer TOKEN\""
    );
    let challenge = [(WWW_AUTHENTICATE, "Basic realm=\"rumormill\", Bearer")];
    (challenge, Problem::new(StatusCode::UNAUTHORIZED, why)).into_response()
}

/// Marks a request whose token was verified.
#[derive(Clone)]
pub(crate) struct Authenticated;

/// Marks a request as authenticated, which exempts it from the host name check.
#[must_use]
pub fn authenticated(mut request: Request) -> Request {
    request.extensions_mut().insert(Authenticated);
    request
}

/// Makes all routes require the token, if there is one.
pub fn require(router: Router, token: Option<AccessToken>) -> Router {
    async fn check(State(token): State<AccessToken>, request: Request, next: Next) -> Response {
        if sent_token(request.headers()).is_some_and(|sent| token.matches(sent.as_bytes())) {
            return next.run(authenticated(request)).await;
        }
        unauthorized(request.headers(), "its token")
    }
    match token {
        Some(token) => router.layer(from_fn_with_state(token, check)),
        None => router,
    }
}
