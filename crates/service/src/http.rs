//! The router and the server of a system's HTTP API.

use std::io;
use std::net::SocketAddr;

use axum::Router;
use axum::extract::DefaultBodyLimit;
use axum::middleware::{from_fn, from_fn_with_state};
use tokio::net::TcpListener;
use tokio::task::JoinHandle;
use utoipa_axum::router::OpenApiRouter;

use crate::problem::Problem;
use crate::{BODY_WITHIN, connections, middleware, openapi};

/// Builds a router that serves `routes` and `GET /openapi.json`, rejects cross-site requests, and reports every error
/// as a [`Problem`].
///
/// With a `body_limit` in bytes, a request's whole body is read before its handler runs. Without one, handlers can
/// stream bodies and must set their own timeouts.
pub fn router<S: Clone + Send + Sync + 'static>(
    routes: OpenApiRouter<S>,
    state: S,
    body_limit: Option<usize>,
) -> Router {
    let (router, _) = openapi::finish(routes);
    let mut router = router
        .fallback(|| async { Problem::not_found("no such route; GET /openapi.json lists the routes") })
        .method_not_allowed_fallback(|| async { Problem::method() });
    if let Some(limit) = body_limit {
        router = router.layer(from_fn_with_state((BODY_WITHIN, limit), middleware::read_body));
        router = router.layer(DefaultBodyLimit::max(limit));
    }
    router.layer(from_fn(middleware::json_errors)).layer(from_fn(middleware::same_site)).with_state(state)
}

/// An HTTP server in a background task. It stops accepting connections when it is dropped.
pub struct Server {
    address: SocketAddr,
    task: JoinHandle<()>,
}

impl Server {
    /// Serves the router that `router` builds from the listener's address.
    ///
    /// # Errors
    /// When the listener has no address.
    pub fn spawn(listener: TcpListener, router: impl FnOnce(SocketAddr) -> Router) -> io::Result<Self> {
        let address = listener.local_addr()?;
        Ok(Self { address, task: tokio::spawn(connections::serve(listener, router(address), connections::USUAL)) })
    }

    /// Returns the address on which the server listens.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.address
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.task.abort();
    }
}
