//! A node's HTTP API: values as raw bytes, and everything else as JSON. `GET /openapi.json` describes it.

mod access;
mod admin;
mod blocks;
mod errors;
mod gc;
#[cfg(feature = "jobs")]
mod jobs;
mod keys;
mod line_sets;
mod shared;
mod status;

use std::net::SocketAddr;

use axum::Json;
use axum::middleware::from_fn_with_state;
use serde_json::{Value, json};
use tokio::net::TcpListener;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::Node;
use rumormill_cli::token::is_exposed;
use rumormill_service::auth::AccessToken;
use rumormill_service::{http, openapi};

pub use access::{InvitationRequest, Invited, Revocation};
pub(crate) use admin::Left;
pub(crate) use blocks::{BATCH_BLOCKS, frames, write_frame};
pub(crate) use gc::Room;
pub(crate) use keys::VALUES;
pub use keys::{HASH, KIND, Written};
pub use shared::{AllShared, Sharing};
pub use status::{About, Held, HeldKey, Member, Owners, Peers};

/// A node's HTTP server, which runs until it is dropped.
pub struct Api(http::Server);

#[derive(Clone)]
struct ApiState {
    node: Node,
    http: SocketAddr,
}

impl Api {
    /// Serves HTTP on `listener`. If the node's folder has a `token` file, clients must send that token or, on a closed
    /// ring, an invitation. Beyond loopback they always need one of these, unless the node's access is
    /// [`Open`](super::Access::Open).
    ///
    /// # Errors
    /// If the listener has no address, or the token cannot be read.
    pub fn open(node: Node, listener: TcpListener) -> std::io::Result<Self> {
        let token = AccessToken::load(node.folder())?;
        http::Server::spawn(listener, |address| {
            let is_protected = token.is_some() || (is_exposed(address) && !node.is_open_on_purpose());
            let router = http::router(routes(), ApiState { node: node.clone(), http: address }, None);
            if is_protected { router.layer(from_fn_with_state((node, token), access::authorize)) } else { router }
        })
        .map(Self)
    }

    /// Returns the address of the HTTP server.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.0.address()
    }
}

fn routes() -> OpenApiRouter<ApiState> {
    let description = "A node of a distributed hash table. Any node accepts and returns any value, whichever nodes \
        store it. Values are raw bytes of any length. If the node has an access token, as it has by default beyond \
        loopback, every request must send it as a bearer token, or gets 401. On a closed ring, an invitation that \
        grants the request is accepted too.";
    let tags = [
        ("ring", "The nodes, and which keys each stores."),
        ("keys", "Values."),
        ("sharing", "Content that nodes download from each other without storing it in the ring."),
        ("access", "Admission to a closed ring."),
    ];
    let api = openapi::api("Rumormill ring", description, &tags);
    #[cfg(feature = "jobs")]
    let api = api.routes(routes!(jobs::map));
    api.routes(routes!(index))
        .routes(routes!(status::ring))
        .routes(routes!(status::peers))
        .routes(routes!(status::lookup))
        .routes(routes!(status::held))
        .routes(routes!(admin::leave))
        .routes(routes!(admin::backup))
        .routes(routes!(gc::collect))
        .routes(routes!(gc::upload))
        .routes(routes!(gc::room))
        .routes(routes!(blocks::write))
        .routes(routes!(blocks::read))
        .routes(routes!(blocks::missing))
        .routes(routes!(keys::content))
        .routes(routes!(keys::add_content))
        .routes(routes!(keys::add))
        .routes(routes!(keys::read, keys::write, line_sets::add, keys::delete))
        .routes(routes!(keys::sign, keys::unsign))
        .routes(routes!(shared::all, shared::keep))
        .routes(routes!(shared::share, shared::unshare))
        .routes(routes!(access::invite))
        .routes(routes!(access::revoke))
        .routes(routes!(access::refusals))
}

/// Get the server's name, version and entry points.
#[utoipa::path(
    get, path = "/", tag = "server",
    responses((status = 200, description = "Names and paths.", body = Object)),
)]
async fn index() -> Json<Value> {
    Json(json!({
        "name": "rumormill ring",
        "version": env!("CARGO_PKG_VERSION"),
        "description": "/openapi.json",
        "ring": "/v1/ring",
        "keys": "/v1/keys",
    }))
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_openapi_document_lists_every_route() {
        let (_, document) = rumormill_service::openapi::finish(super::routes());
        let expected = [
            ("/", "get"),
            ("/openapi.json", "get"),
            ("/v1/ring", "get"),
            ("/v1/peers", "get"),
            ("/v1/lookup/{key}", "get"),
            ("/v1/held", "get"),
            ("/v1/leave", "post"),
            ("/v1/backup", "get"),
            ("/v1/gc", "post"),
            ("/v1/uploads", "post"),
            ("/v1/room", "get"),
            ("/v1/blocks", "post"),
            ("/v1/blocks/missing", "post"),
            ("/v1/blocks/read", "post"),
            #[cfg(feature = "jobs")]
            ("/v1/map/{key}", "post"),
            ("/v1/content", "post"),
            ("/v1/content/{hash}", "get"),
            ("/v1/keys", "post"),
            ("/v1/keys/{key}", "get put patch delete"),
            ("/v1/own/{name}", "put delete"),
            ("/v1/shared", "get post"),
            ("/v1/shared/{hash}", "put delete"),
            ("/v1/invitations", "post"),
            ("/v1/revocations", "post"),
            ("/v1/refusals", "get"),
        ];
        rumormill_test_kit::assert_openapi(&document, &expected);
    }
}
