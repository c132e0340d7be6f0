//! HTTP middleware: refuses cross-site requests, reads bodies with a timeout, and turns rejections into JSON errors.

use std::time::Duration;

use axum::body::{Body, Bytes};
use axum::extract::{FromRequest as _, Request, State};
use axum::http::header::{CONTENT_TYPE, HOST, ORIGIN};
use axum::http::{HeaderMap, Method, StatusCode};
use axum::middleware::Next;
use axum::response::{IntoResponse as _, Response};
use tokio::time::timeout;

use super::auth::Authenticated;
use super::problem::Problem;

/// Refuses requests from another site's pages, including those that reach this address by DNS rebinding.
pub async fn same_site(request: Request, next: Next) -> Response {
    let authority = request.uri().authority().map(|authority| authority.as_str());
    let is_authenticated = request.extensions().get::<Authenticated>().is_some();
    if !is_allowed(request.method(), request.headers(), authority, is_authenticated) {
        return Problem::forbidden().into_response();
    }
    next.run(request).await
}

/// Reads the whole body before the handler runs, with a timeout, so that a slow client cannot hold a handler.
pub async fn read_body(State((within, bytes_max)): State<(Duration, usize)>, request: Request, next: Next) -> Response {
    let (parts, body) = request.into_parts();
    let for_body = Request::from_parts(parts.clone(), body);
    match timeout(within, Bytes::from_request(for_body, &())).await {
        Ok(Ok(body)) => next.run(Request::from_parts(parts, Body::from(body))).await,
        Ok(Err(rejection)) if rejection.status() == StatusCode::PAYLOAD_TOO_LARGE => {
            Problem::too_large(bytes_max).into_response()
        }
        Ok(Err(_)) => Problem::bad("body", "the request body is truncated").into_response(),
        Err(_) => Problem::slow(within).into_response(),
    }
}

/// Turns axum's plain-text rejections into JSON errors.
pub async fn json_errors(request: Request, next: Next) -> Response {
    let response = next.run(request).await;
    let is_json = response.headers().get(CONTENT_TYPE).is_some_and(|kind| kind == "application/json");
    if response.status() == StatusCode::BAD_REQUEST && !is_json {
        return Problem::bad("address", "the URL is not valid UTF-8").into_response();
    }
    response
}

/// Whether a request passes the cross-site checks. The URI's `authority` is used if there is no `Host` header.
///
/// To prevent DNS rebinding, the host must be an IP address or `localhost`, unless the request has the server's token,
/// which another site cannot know. `Origin`, which only browsers send, must match the host.
fn is_allowed(method: &Method, headers: &HeaderMap, authority: Option<&str>, is_authenticated: bool) -> bool {
    let text = |name: &str| headers.get(name).map(|value| value.to_str().unwrap_or("?"));
    let host = text(HOST.as_str()).or(authority);
    let is_own = |origin: &str| {
        let origin = origin.strip_prefix("http://");
        origin.zip(host).is_some_and(|(origin, host)| origin.eq_ignore_ascii_case(host))
    };
    // Allow top-level navigation, so that a user can follow a link to this server from any site.
    let is_followed = *method == Method::GET && text("sec-fetch-mode") == Some("navigate");
    (is_authenticated || host.is_none_or(is_ip_or_localhost))
        && text(ORIGIN.as_str()).is_none_or(is_own)
        && (is_followed || !matches!(text("sec-fetch-site"), Some("cross-site" | "same-site")))
}

/// Whether a host, with or without a port, is an IP address or `localhost`.
fn is_ip_or_localhost(host: &str) -> bool {
    let name = match host.rsplit_once(':') {
        Some((name, port)) if port.parse::<u16>().is_ok() => name,
        _ => host,
    };
    let bare = name.strip_prefix('[').and_then(|name| name.strip_suffix(']')).unwrap_or(name);
    bare.eq_ignore_ascii_case("localhost") || bare.parse::<std::net::IpAddr>().is_ok()
}

#[cfg(test)]
mod tests {
    use axum::http::{HeaderName, HeaderValue};

    use super::*;

    fn allows(method: Method, lines: &[(&'static str, &'static str)]) -> bool {
        let headers = lines
            .iter()
            .map(|&(name, value)| (HeaderName::from_static(name), HeaderValue::from_bytes(value.as_bytes()).unwrap()));
        is_allowed(&method, &headers.collect(), None, false)
    }

    #[test]
    fn non_browser_and_same_origin_requests_are_allowed() {
        for lines in [
            &[][..],
            &[("host", "127.0.0.1:80")],
            &[("host", "LOCALHOST:80")],
            &[("host", "[::1]:80")],
            &[("host", "192.168.1.7:80"), ("origin", "http://192.168.1.7:80")],
            &[("host", "localhost"), ("origin", "http://localhost"), ("sec-fetch-site", "same-origin")],
            &[("host", "localhost"), ("sec-fetch-site", "none")],
        ] {
            assert!(allows(Method::PUT, lines), "{lines:?}");
        }
        let followed = [("host", "localhost"), ("sec-fetch-site", "cross-site"), ("sec-fetch-mode", "navigate")];
        assert!(allows(Method::GET, &followed));
    }

    #[test]
    fn cross_site_requests_are_refused() {
        for lines in [
            &[("host", "shop.example:80")][..],
            &[("host", "shop.example:80"), ("origin", "http://shop.example:80")],
            &[("host", "localhost.shop.example")],
            &[("host", "\u{e4}")],
            &[("host", "127.0.0.1:80"), ("origin", "http://shop.example")],
            &[("host", "127.0.0.1:80"), ("origin", "http://127.0.0.1:81")],
            &[("host", "127.0.0.1:80"), ("origin", "https://127.0.0.1:80")],
            &[("host", "127.0.0.1:80"), ("origin", "null")],
            &[("origin", "http://127.0.0.1")],
            &[("host", "localhost"), ("sec-fetch-site", "cross-site")],
            &[("host", "localhost"), ("sec-fetch-site", "same-site"), ("sec-fetch-mode", "no-cors")],
            &[("host", "localhost"), ("sec-fetch-site", "cross-site"), ("sec-fetch-mode", "navigate")],
        ] {
            assert!(!allows(Method::POST, lines), "{lines:?}");
        }
    }
}
