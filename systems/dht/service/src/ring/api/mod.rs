//! A node over HTTP: values as they are, and JSON about the ring. Described in `openapi.json`.

mod about;
mod access;
mod keys;
mod shared;
mod trouble;

use std::net::SocketAddr;

use axum::http::header::CONTENT_TYPE;
use axum::response::IntoResponse;
use axum::routing::{get, post, put};
use axum::{Json, Router, middleware};
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio::task::JoinHandle;

use super::Node;
use rumormill_service::problem::Problem;
use rumormill_service::{connections, middleware as guard};

pub use about::{About, Held, HeldKey, Member, Owners, Peers};
pub use access::{Invited, Unwanted, Wanted};
pub use keys::{HASH, KIND, Written};
pub use shared::{AllShared, Sharing};

/// The description of all that can be asked, which a test holds to what is served.
const OPENAPI: &str = include_str!("openapi.json");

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

fn router(served: Served) -> Router {
    Router::new()
        .route("/", get(index))
        .route("/openapi.json", get(openapi))
        .route("/v1/ring", get(about::ring))
        .route("/v1/peers", get(about::peers))
        .route("/v1/lookup/{key}", get(about::lookup))
        .route("/v1/held", get(about::held))
        .route("/v1/keys", post(keys::add))
        .route("/v1/keys/{key}", get(keys::read).put(keys::write).delete(keys::delete))
        .route("/v1/own/{name}", put(keys::sign).delete(keys::unsign))
        .route("/v1/shared", get(shared::all).post(shared::keep))
        .route("/v1/shared/{hash}", put(shared::share).delete(shared::unshare))
        .route("/v1/invitations", post(access::invite))
        .route("/v1/revocations", post(access::revoke))
        .fallback(|| async {
            Problem::not_found("there is nothing at this address; GET /openapi.json lists what there is")
        })
        .method_not_allowed_fallback(|| async { Problem::method() })
        .layer(middleware::from_fn(guard::in_json))
        .layer(middleware::from_fn(guard::same_site))
        .with_state(served)
}

/// `GET /`: what this is.
async fn index() -> Json<Value> {
    Json(json!({
        "name": "rumormill ring",
        "version": env!("CARGO_PKG_VERSION"),
        "description": "/openapi.json",
        "ring": "/v1/ring",
        "keys": "/v1/keys",
    }))
}

/// `GET /openapi.json`.
async fn openapi() -> impl IntoResponse {
    ([(CONTENT_TYPE, "application/json")], OPENAPI)
}

#[cfg(test)]
mod tests {
    #[test]
    fn what_is_served_is_what_is_described() {
        rumormill_test_kit::is_described(include_str!("mod.rs"), super::OPENAPI);
    }
}
