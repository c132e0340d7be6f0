//! Runs a front end, which serves HTTP and Redis clients and forwards their calls to replicas.

use std::net::SocketAddr;
use std::path::Path;
use std::rc::Rc;
use std::time::Duration;

use rumormill_cli::token::is_exposed;
use rumormill_net::{Node, NodeHandle};
use rumormill_service::auth::AccessToken;
use rumormill_store_protocol::Store;
use rumormill_store_protocol::apps::Bundle;
use tokio::net::TcpListener;
use tokio::task::{JoinHandle, spawn_local};

use crate::busy_poll::BusyPoll;
use crate::cluster::Cluster;
use crate::pending::PendingCalls;
use crate::replica::{Neighbors, ServeError, log_indication, settings};
use crate::{http, resp};

/// A running front end.
pub struct FrontEnd {
    node: NodeHandle<Store<Bundle>>,
    http: SocketAddr,
    redis: SocketAddr,
    tasks: Vec<JoinHandle<()>>,
}

impl FrontEnd {
    /// Starts front end `number`. Must run within a [`LocalSet`](tokio::task::LocalSet). `folder` contains the cluster
    /// file and a `token` file whose contents clients must send, which is optional on loopback. If the cluster file
    /// gives no address, the front end listens on a free local port. Calls to a replica in `neighbors` bypass the
    /// network and are up to six times as fast.
    ///
    /// # Errors
    /// If the cluster has no such front end, its node cannot be started, or an address is in use or needs a token.
    pub async fn start(
        cluster: &Cluster,
        folder: &Path,
        number: u32,
        neighbors: &Neighbors,
    ) -> Result<Self, ServeError> {
        Self::start_with(cluster, folder, number, neighbors, false).await
    }

    /// Like [`FrontEnd::start`], but an `open` front end needs no token beyond loopback.
    pub(crate) async fn start_with(
        cluster: &Cluster,
        folder: &Path,
        number: u32,
        neighbors: &Neighbors,
        open: bool,
    ) -> Result<Self, ServeError> {
        let place = cluster.front_end(number)?;
        let token = AccessToken::load(folder).map_err(ServeError::Token)?;
        if token.is_none()
            && !open
            && let Some(address) = place.client_addresses().find(|&address| is_exposed(address))
        {
            return Err(ServeError::NoToken { address, file: folder.join(rumormill_fs::token::FILE) });
        }
        let (http_listener, http) = bind(place.http).await?;
        let (redis_listener, redis) = bind(place.redis).await?;
        let settings = settings(cluster, folder, place);
        let is_alone = neighbors.is_empty();
        let (node, mut indications) = Node::start_beside(neighbors, settings, cluster.config(false)).await?;
        let pending = Rc::new(PendingCalls::new(node.clone(), is_alone, cluster.settings.ack));
        let (submitter, dispatcher) = (Rc::clone(&pending), Rc::clone(&pending));
        let redis_calls = Rc::clone(&pending);
        let mut busy_poll = BusyPoll::new(Duration::from_micros(cluster.settings.busy_poll_us));
        let tasks = vec![
            spawn_local(async move { submitter.submit_batches().await }),
            spawn_local(async move {
                while let Some(indication) = indications.recv().await {
                    if let Some(other) = dispatcher.dispatch(indication) {
                        log_indication(&other);
                    }
                    busy_poll.until(|| dispatcher.waiting() > 0).await;
                }
            }),
            spawn_local(async move {
                if let Err(error) = resp::listen(redis_listener, redis_calls, token).await {
                    tracing::error!(%error, "the Redis listener has stopped");
                }
            }),
            spawn_local(http::listen(http_listener, pending, cluster.clone(), token)),
        ];
        Ok(Self { node, http, redis, tasks })
    }

    /// Returns the address at which replicas reach this front end.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.node.address()
    }

    /// Returns the address of the HTTP listener.
    #[must_use]
    pub fn http(&self) -> SocketAddr {
        self.http
    }

    /// Returns the address of the Redis listener.
    #[must_use]
    pub fn redis(&self) -> SocketAddr {
        self.redis
    }

    /// Stops the front end gracefully.
    ///
    /// # Errors
    /// If it had already failed.
    pub async fn stop(&self) -> Result<(), ServeError> {
        let ended = self.node.stop().await.map_err(|error| ServeError::Stopped(error.to_string()));
        self.tasks.iter().for_each(JoinHandle::abort);
        ended
    }

    /// Waits until the front end has stopped.
    ///
    /// # Errors
    /// If it stopped because of a failure.
    pub async fn ended(&self) -> Result<(), ServeError> {
        self.node.ended().await.map_err(|error| ServeError::Stopped(error.to_string()))
    }
}

async fn bind(address: Option<SocketAddr>) -> Result<(TcpListener, SocketAddr), ServeError> {
    let address = address.unwrap_or_else(|| ([127, 0, 0, 1], 0).into());
    let failed = |source| ServeError::Listen { address, source };
    let listener = TcpListener::bind(address).await.map_err(failed)?;
    let bound = listener.local_addr().map_err(failed)?;
    Ok((listener, bound))
}
