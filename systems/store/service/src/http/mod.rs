//! The store's JSON API over HTTP: keys, movie ratings and replica status. `GET /openapi.json` describes it.

mod channel;
mod contents;
mod eviction;
mod failure;
mod kv;
mod members;
mod ratings;
mod replicas;
mod session;

use std::rc::Rc;

use axum::Json;
use rumormill_store_protocol::MAX_OPERATION_BYTES;
use rumormill_store_protocol::apps::Bundle;
use serde_json::{Value, json};
use tokio::net::TcpListener;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use crate::cluster::Cluster;
use crate::pending::PendingCalls;
use channel::RequestChannel;
pub(crate) use contents::INCLUDED;
use rumormill_service::auth::{self, AccessToken};
use rumormill_service::{connections, http, openapi};

/// Serves HTTP clients until the front end stops.
pub(crate) async fn listen(
    listener: TcpListener,
    pending: Rc<PendingCalls<Bundle>>,
    cluster: Cluster,
    token: Option<AccessToken>,
) {
    let channel = RequestChannel::open(pending, &cluster, token.is_some());
    let router = http::router(routes(), channel, Some(MAX_OPERATION_BYTES));
    connections::serve(listener, auth::require(router, token), connections::USUAL).await;
}

fn routes() -> OpenApiRouter<RequestChannel> {
    let description = "A front end of the replicated store. Send each response's Rumormill-Session header with the \
        next request, to any front end, to get read-your-writes, monotonic reads and causal consistency. \
        Without it, each request is a session of its own. A request whose body takes longer than 30 s gets 408. \
        If the store has an access token, every request must send it as a bearer token, or gets 401.";
    let tags = [
        ("keys", "Strings, counters, hashes and sets: the same keys as over the Redis protocol."),
        ("movies", "Movies by id, and users' ratings of them."),
    ];
    let mut calls = OpenApiRouter::default()
        .routes(routes!(kv::keys))
        .routes(routes!(kv::read, kv::write, kv::delete))
        .routes(routes!(kv::add))
        .routes(routes!(kv::fields))
        .routes(routes!(kv::field, kv::set_field, kv::delete_field))
        .routes(routes!(kv::add_to_field))
        .routes(routes!(kv::members))
        .routes(routes!(kv::is_member, kv::add_member, kv::remove_member))
        .routes(routes!(ratings::find, ratings::import))
        .routes(routes!(ratings::movie))
        .routes(routes!(ratings::view, ratings::rate, ratings::delete))
        .routes(routes!(ratings::titles));
    session::describe(calls.get_openapi_mut());
    openapi::api("Rumormill store", description, &tags)
        .merge(calls)
        .routes(routes!(index))
        .routes(routes!(replicas::all))
        .routes(routes!(contents::compare))
        .routes(routes!(contents::backup))
        .routes(routes!(members::change))
        .routes(routes!(replicas::switch))
        .routes(routes!(replicas::gossip))
}

/// Get the server's name, version and entry points.
#[utoipa::path(
    get, path = "/", tag = "server",
    responses((status = 200, description = "Names and paths.", body = Object)),
)]
async fn index() -> Json<Value> {
    Json(json!({
        "name": "rumormill store",
        "version": env!("CARGO_PKG_VERSION"),
        "description": "/openapi.json",
        "keys": "/v1/keys",
        "movies": "/v1/movies",
    }))
}

/// For fuzzing: parses a body as each request type.
#[doc(hidden)]
pub fn fuzz(body: &[u8]) {
    kv::fuzz(body);
    ratings::fuzz(body);
    replicas::fuzz(body);
    members::fuzz(body);
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_openapi_document_lists_every_route() {
        let (_, document) = rumormill_service::openapi::finish(super::routes());
        let expected = [
            ("/", "get"),
            ("/openapi.json", "get"),
            ("/v1/keys", "get"),
            ("/v1/keys/{key}", "get put delete"),
            ("/v1/keys/{key}/add", "post"),
            ("/v1/keys/{key}/fields", "get"),
            ("/v1/keys/{key}/fields/{field}", "get put delete"),
            ("/v1/keys/{key}/fields/{field}/add", "post"),
            ("/v1/keys/{key}/members", "get"),
            ("/v1/keys/{key}/members/{member}", "get put delete"),
            ("/v1/movies", "get post"),
            ("/v1/movies/{movie}", "get"),
            ("/v1/movies/{movie}/ratings/{user}", "get put delete"),
            ("/v1/titles", "get"),
            ("/v1/replicas", "get"),
            ("/v1/contents", "get"),
            ("/v1/backup", "get"),
            ("/v1/replicas/{replica}/member", "put"),
            ("/v1/replicas/{replica}/service", "put"),
            ("/v1/replicas/{replica}/gossip", "post"),
        ];
        rumormill_test_kit::assert_openapi(&document, &expected);
    }

    #[test]
    fn malformed_bodies_cause_no_panic() {
        for body in
            [&b""[..], b"{", b"{\"value\": 1}", b"{\"stars\": 1e999}", b"[[[[", b"{\"by\": 99999999999999999999}"]
        {
            super::fuzz(body);
        }
    }
}
