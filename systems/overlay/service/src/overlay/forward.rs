//! Port forwarding from this machine to a port that another node exposes.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use rumormill_core::PeerId;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Semaphore;
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::timeout;

use super::node::{Node, WeakNode};
use super::{OverlayError, node};
use rumormill_service::tcp;

/// Maximum number of concurrent connections per forwarded port. Further ones wait.
const CONNECTIONS_MAX: usize = 512;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// A local port that is forwarded to another node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Forwarded {
    /// The local address that programs connect to.
    pub listen: SocketAddr,
    /// The destination node.
    pub to: PeerId,
    /// The exposed port at the destination node.
    pub port: u16,
}

/// A node's forwarded ports, by local address.
#[derive(Default)]
pub(super) struct Forwards(Mutex<BTreeMap<SocketAddr, (Forwarded, JoinHandle<()>)>>);

impl Forwards {
    fn table(&self) -> MutexGuard<'_, BTreeMap<SocketAddr, (Forwarded, JoinHandle<()>)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn all(&self) -> Vec<Forwarded> {
        self.table().values().map(|(forwarded, _)| *forwarded).collect()
    }

    pub async fn open(
        &self,
        node: WeakNode,
        listen: SocketAddr,
        to: PeerId,
        port: u16,
    ) -> Result<Forwarded, OverlayError> {
        let failed = |source| OverlayError::Listen { address: listen, source };
        let listener = TcpListener::bind(listen).await.map_err(failed)?;
        let listen = listener.local_addr().map_err(failed)?;
        let forwarded = Forwarded { listen, to, port };
        let task = tokio::spawn(serve(listener, node, forwarded));
        self.table().insert(listen, (forwarded, task));
        Ok(forwarded)
    }

    /// Closes a port and its connections.
    pub fn close(&self, listen: SocketAddr) -> Result<(), OverlayError> {
        let (_, task) = self.table().remove(&listen).ok_or(OverlayError::NotForwarded(listen))?;
        task.abort();
        Ok(())
    }
}

impl Drop for Forwards {
    fn drop(&mut self) {
        self.table().values().for_each(|(_, task)| task.abort());
    }
}

/// Accepts connections and relays each to the destination node.
async fn serve(listener: TcpListener, node: WeakNode, to: Forwarded) {
    let (permits, mut connections) = (Arc::new(Semaphore::new(CONNECTIONS_MAX)), JoinSet::new());
    while let Ok(permit) = Arc::clone(&permits).acquire_owned().await {
        let connection = tcp::accept(&listener).await;
        let Some(node) = node.get() else { return };
        connections.spawn(async move {
            if let Err(why) = relay_connection(&node, connection, to).await {
                tracing::warn!("a connection to port {} of {}: {why}", to.port, to.to);
            }
            drop(permit);
        });
        while connections.try_join_next().is_some() {}
    }
}

async fn relay_connection(node: &Node, connection: TcpStream, to: Forwarded) -> Result<(), String> {
    let mut end = node.open(to.to, to.port).await.map_err(|error| error.to_string())?;
    timeout(node::RESPONSE_TIMEOUT, end.opened()).await.map_err(|_| "the node does not respond".to_string())??;
    end.relay(connection).await.map_err(|error| error.to_string())
}

/// Connects to the local service that another node requests, if its port is exposed.
pub(super) async fn connect_exposed(exposed: &[SocketAddr], service: &str) -> Result<TcpStream, String> {
    let port: Option<u16> = service.parse().ok();
    let address = exposed.iter().find(|address| Some(address.port()) == port);
    let address = address.ok_or_else(|| format!("the node does not expose port {}", service.escape_debug()))?;
    let connected = timeout(CONNECT_TIMEOUT, TcpStream::connect(address)).await;
    let stream = connected.map_err(|_| "cannot connect to that port".to_string())?;
    let stream = stream.map_err(|error| format!("cannot connect to that port: {error}"))?;
    // If Nagle's algorithm cannot be disabled, small writes are merely delayed.
    let _ = stream.set_nodelay(true);
    Ok(stream)
}
