//! A node over HTTP: values as they are, and JSON about the ring.

mod about;
mod access;
mod keys;
mod shared;
mod trouble;

use std::net::SocketAddr;

use axum::{Json, Router, middleware};
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio::task::JoinHandle;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::Node;
use rumormill_service::problem::Problem;
use rumormill_service::{connections, middleware as guard, openapi};

pub use about::{About, Held, HeldKey, Member, Owners, Peers};
pub use access::{Invited, Unwanted, Wanted};
pub use keys::{HASH, KIND, Written};
pub use shared::{AllShared, Sharing};

/// A node that other programs can use over HTTP, for as long as this lives.
pub struct Api {
    address: SocketAddr,
    task: JoinHandle<()>,
}

/// What the handlers know.
#[derive(Clone)]
struct Served {
    node: Node,
    http: SocketAddr,
}

impl Api {
    /// Serves whoever connects to this listener; on a closed ring, other machines only when they have an invitation.
    ///
    /// # Errors
    /// When the listener has no address.
    pub fn open(node: Node, listener: TcpListener) -> std::io::Result<Self> {
        let address = listener.local_addr()?;
        let is_asked = node.gate().is_some() && !address.ip().is_loopback();
        let served = Served { node, http: address };
        let mut router = router(served.clone());
        if is_asked {
            router = router.layer(middleware::from_fn_with_state(served, access::ask));
        }
        let task = tokio::spawn(connections::serve(listener, router, connections::USUAL));
        Ok(Self { address, task })
    }

    /// Where it speaks HTTP.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.address
    }
}

impl Drop for Api {
    fn drop(&mut self) {
        self.task.abort();
    }
}

fn routes() -> OpenApiRouter<Served> {
    let description = "A node of a distributed hash table. Any node accepts and returns any value, whichever nodes store \
        it. Values are raw bytes of any length. Any client that reaches this address can read and write everything, \
        unless the ring is closed: then clients on other machines must send an invitation that grants the request.";
    let tags = [
        ("ring", "The nodes, and which keys each stores."),
        ("keys", "Values."),
        ("sharing", "Content that nodes download from each other without storing it in the ring."),
        ("access", "Admission to a closed ring."),
    ];
    openapi::api("Rumormill ring", description, &tags)
        .routes(routes!(index))
        .routes(routes!(about::ring))
        .routes(routes!(about::peers))
        .routes(routes!(about::lookup))
        .routes(routes!(about::held))
        .routes(routes!(keys::add))
        .routes(routes!(keys::read, keys::write, keys::delete))
        .routes(routes!(keys::sign, keys::unsign))
        .routes(routes!(shared::all, shared::keep))
        .routes(routes!(shared::share, shared::unshare))
        .routes(routes!(access::invite))
        .routes(routes!(access::revoke))
}

fn router(served: Served) -> Router {
    openapi::finish(routes())
        .0
        .fallback(|| async {
            Problem::not_found("there is nothing at this address; GET /openapi.json lists what there is")
        })
        .method_not_allowed_fallback(|| async { Problem::method() })
        .layer(middleware::from_fn(guard::in_json))
        .layer(middleware::from_fn(guard::same_site))
        .with_state(served)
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
            ("/v1/keys", "post"),
            ("/v1/keys/{key}", "get put delete"),
            ("/v1/own/{name}", "put delete"),
            ("/v1/shared", "get post"),
            ("/v1/shared/{hash}", "put delete"),
            ("/v1/invitations", "post"),
            ("/v1/revocations", "post"),
        ];
        rumormill_test_kit::assert_openapi(&document, &expected);
    }
}
