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

/// Connections through one forwarded port at once, at most; further ones wait.
const CONNECTIONS_MAX: usize = 512;

/// How long what a node exposes may take to answer.
const CONNECT_WITHIN: Duration = Duration::from_secs(5);

/// A port that leads to another node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Forwarded {
    /// Where programs connect to.
    pub listen: SocketAddr,
    /// Which node it leads to.
    pub to: PeerId,
    /// And to which of the ports that it exposes.
    pub port: u16,
}

/// All of them, by where programs connect to.
#[derive(Default)]
pub(super) struct Forwards(Mutex<BTreeMap<SocketAddr, (Forwarded, JoinHandle<()>)>>);

impl Forwards {
    fn table(&self) -> MutexGuard<'_, BTreeMap<SocketAddr, (Forwarded, JoinHandle<()>)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Those that there are.
    pub fn all(&self) -> Vec<Forwarded> {
        self.table().values().map(|(forwarded, _)| *forwarded).collect()
    }

    /// Opens a port.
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

    /// Closes a port, and the connections that came by it.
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

/// Carries each connection to the other node.
async fn serve(listener: TcpListener, node: WeakNode, to: Forwarded) {
    let (room, mut connections) = (Arc::new(Semaphore::new(CONNECTIONS_MAX)), JoinSet::new());
    while let Ok(permit) = Arc::clone(&room).acquire_owned().await {
        let connection = tcp::accept(&listener).await;
        let Some(node) = node.get() else { return };
        connections.spawn(async move {
            if let Err(why) = carry(&node, connection, to).await {
                tracing::warn!("a connection to port {} of {}: {why}", to.port, to.to);
            }
            drop(permit);
        });
        while connections.try_join_next().is_some() {}
    }
}

async fn carry(node: &Node, connection: TcpStream, to: Forwarded) -> Result<(), String> {
    let mut end = node.open(to.to, to.port).await.map_err(|error| error.to_string())?;
    timeout(node::ANSWER_WITHIN, end.opened()).await.map_err(|_| "the node does not respond".to_string())??;
    end.carry(connection).await.map_err(|error| error.to_string())
}

/// Another node's program wants to connect to something here: is it exposed, and does it answer?
pub(super) async fn reach(exposed: &[SocketAddr], service: &str) -> Result<TcpStream, String> {
    let port: Option<u16> = service.parse().ok();
    let address = exposed.iter().find(|address| Some(address.port()) == port);
    let address = address.ok_or_else(|| format!("the node does not expose port {}", service.escape_debug()))?;
    let connected = timeout(CONNECT_WITHIN, TcpStream::connect(address)).await;
    let stream = connected.map_err(|_| "cannot connect to that port".to_string())?;
    let stream = stream.map_err(|error| format!("cannot connect to that port: {error}"))?;
    // What is small goes on its way at once; where that cannot be set, it goes a little later.
    let _ = stream.set_nodelay(true);
    Ok(stream)
}
