//! Administration outside the protocol: access to a running node's state and disk, and calls between nodes.

use std::io;

use rumormill_core::{Context, PeerId, Protocol};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::{mpsc, oneshot};

use super::{NodeError, NodeHandle, Stopped};
use crate::disk::StorageEngine;
use crate::peer::{Command, Handler, Inspected, Inspection};

/// Maximum number of calls queued for the application. Further ones get an empty response.
const MAX_CALLS: usize = 16;

/// A request from another node's application, on its own stream of the authenticated link.
#[non_exhaustive]
pub struct Call {
    /// The caller.
    pub from: PeerId,
    /// The request's bytes.
    pub request: Vec<u8>,
    /// The stream for the response, which may have any length. Dropping it ends the response.
    pub response: Box<dyn AsyncWrite + Send + Unpin>,
}

impl Call {
    /// Maximum size of a request, in bytes.
    pub const MAX_REQUEST_BYTES: usize = 64 << 10;
}

/// A reader of a node's durable data. Reads block, and the node's folder stays in use until the reader is dropped.
#[derive(Debug)]
pub struct DiskReader(pub(super) StorageEngine);

impl DiskReader {
    /// Calls `visit` with each key that starts with `prefix` and its value, in byte order, from a consistent snapshot.
    ///
    /// # Errors
    /// When the disk cannot be read.
    pub fn scan(&self, prefix: &[u8], mut visit: impl FnMut(&[u8], &[u8])) -> Result<(), NodeError> {
        Ok(self.0.scan(prefix, &mut visit)?)
    }
}

impl<P: Protocol + 'static> NodeHandle<P> {
    /// Runs `read` on the protocol's state between two activations, blocking the node until it returns.
    ///
    /// # Errors
    /// When the node has stopped.
    pub async fn inspect<T: Send + 'static>(&self, read: impl FnOnce(&P) -> T + Send + 'static) -> Result<T, Stopped> {
        self.with(|node| node.state.downcast_ref().map(read)).await?.ok_or(Stopped)
    }

    /// Runs `handler` as an activation of the protocol, and returns its result without waiting for its writes.
    ///
    /// # Errors
    /// When the node has stopped.
    pub async fn activate<T: Send + 'static>(
        &self,
        handler: impl FnOnce(&mut P, &mut Context<'_, P>) -> T + Send + 'static,
    ) -> Result<T, Stopped> {
        let (answer, answered) = oneshot::channel();
        let handler: Handler<P> = Box::new(move |state, cx| drop(answer.send(handler(state, cx))));
        self.commands.send(Command::Activate(Box::new(handler))).await.map_err(|_| Stopped)?;
        answered.await.map_err(|_| Stopped)
    }

    /// Returns a reader of the node's disk.
    ///
    /// # Errors
    /// When the node has stopped.
    pub async fn disk(&self) -> Result<DiskReader, Stopped> {
        self.with(|node| DiskReader(node.storage.clone())).await
    }

    /// Returns a receiver of subsequent calls from other nodes.
    ///
    /// # Errors
    /// When the node has stopped.
    pub async fn calls(&self) -> Result<mpsc::Receiver<Call>, Stopped> {
        let (sender, calls) = mpsc::channel(MAX_CALLS);
        self.with(|node| node.links.accept_calls(sender)).await.map(|()| calls)
    }

    /// Calls a node, possibly this one, and returns its response, which is empty if the node does not accept calls.
    ///
    /// # Errors
    /// When there is no connection to that node.
    pub async fn call(&self, peer: PeerId, request: &[u8]) -> io::Result<Box<dyn AsyncRead + Send + Unpin>> {
        if peer == self.me() {
            let (response, reader) = tokio::io::duplex(Call::MAX_REQUEST_BYTES);
            let call = Call { from: peer, request: request.to_vec(), response: Box::new(response) };
            self.with(move |node| node.links.deliver_call(call)).await.map_err(io::Error::other)?;
            return Ok(Box::new(reader));
        }
        let connection = self.with(move |node| node.links.connection(peer)).await.ok().flatten();
        let (mut sender, response) = connection.ok_or(io::ErrorKind::NotConnected)?.open_bi().await?;
        sender.write_all(request).await?;
        sender.finish()?;
        Ok(Box::new(response))
    }

    async fn with<T: Send + 'static>(
        &self,
        read: impl FnOnce(&Inspected<'_>) -> T + Send + 'static,
    ) -> Result<T, Stopped> {
        let (answer, answered) = oneshot::channel();
        let inspection = Inspection(Box::new(move |node| drop(answer.send(read(node)))));
        self.commands.send(Command::Inspect(inspection)).await.map_err(|_| Stopped)?;
        answered.await.map_err(|_| Stopped)
    }
}
