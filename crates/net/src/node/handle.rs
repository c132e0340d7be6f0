//! The application's handle to a node: requests, membership changes and shutdown.

use std::net::SocketAddr;
use std::sync::Arc;

use rumormill_core::{PeerId, Protocol};
use tokio::sync::mpsc::error::TrySendError;
use tokio::sync::{mpsc, oneshot, watch};

use super::{Member, NodeError, NodeStatus};
use crate::PeerKey;
use crate::book::Contact;
use crate::members::Members;
use crate::peer::Command;

/// Maximum number of requests queued for the protocol. At the limit, [`NodeHandle::request`] waits.
pub const MAX_REQUESTS: usize = 4_096;

/// The default for [`NodeSettings::indications`](super::NodeSettings::indications).
pub const MAX_INDICATIONS: usize = 4_096;

/// The receiver of a protocol's indications. After it is dropped, indications are discarded.
pub type Indications<P> = mpsc::Receiver<<P as Protocol>::Indication>;

/// A node's exit result, or `None` while it is running.
pub(super) type End = Option<Result<(), Arc<NodeError>>>;

/// A cloneable handle to a running node. It can be used from other threads if the protocol's requests are `Send`.
pub struct NodeHandle<P: Protocol> {
    key: PeerKey,
    address: SocketAddr,
    requests: mpsc::Sender<P::Request>,
    pub(super) commands: mpsc::Sender<Command>,
    members: Arc<Members>,
    ended: watch::Receiver<End>,
}

impl<P: Protocol> Clone for NodeHandle<P> {
    fn clone(&self) -> Self {
        Self {
            key: self.key,
            address: self.address,
            requests: self.requests.clone(),
            commands: self.commands.clone(),
            members: Arc::clone(&self.members),
            ended: self.ended.clone(),
        }
    }
}

/// The error for an operation on a node that has stopped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the node has stopped")]
pub struct Stopped;

impl From<Stopped> for NodeError {
    fn from(_: Stopped) -> Self {
        Self::Stopped
    }
}

/// The reason that a request was not accepted. Each variant returns the request.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum RequestError<R> {
    /// [`MAX_REQUESTS`] requests are already queued.
    #[error("the node has {MAX_REQUESTS} pending requests; try again later")]
    Full(R),
    /// The node has stopped.
    #[error("the node has stopped")]
    Stopped(R),
}

impl<P: Protocol> NodeHandle<P> {
    pub(super) fn new(
        key: PeerKey,
        address: SocketAddr,
        requests: mpsc::Sender<P::Request>,
        commands: mpsc::Sender<Command>,
        members: Arc<Members>,
        ended: watch::Receiver<End>,
    ) -> Self {
        Self { key, address, requests, commands, members, ended }
    }

    /// Returns the node's id.
    #[must_use]
    pub fn me(&self) -> PeerId {
        self.key.id()
    }

    /// Returns the node's public key.
    #[must_use]
    pub fn key(&self) -> PeerKey {
        self.key
    }

    /// Returns the address on which the node listens.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Returns the id of the member with this number, which may be the node itself.
    #[must_use]
    pub fn id_of(&self, number: u32) -> Option<PeerId> {
        self.members.id(number)
    }

    /// Returns the number of the member with this id, which may be the node itself.
    #[must_use]
    pub fn number_of(&self, id: PeerId) -> Option<u32> {
        self.members.number(id)
    }

    /// Submits a request to the protocol. Waits while [`MAX_REQUESTS`] requests are queued.
    ///
    /// # Errors
    /// When the node has stopped.
    pub async fn request(&self, request: P::Request) -> Result<(), Stopped> {
        self.requests.send(request).await.map_err(|_| Stopped)
    }

    /// Submits a request to the protocol without waiting.
    ///
    /// # Errors
    /// When the queue is full or the node has stopped. The error contains the request.
    pub fn try_request(&self, request: P::Request) -> Result<(), RequestError<P::Request>> {
        self.requests.try_send(request).map_err(|error| match error {
            TrySendError::Full(request) => RequestError::Full(request),
            TrySendError::Closed(request) => RequestError::Stopped(request),
        })
    }

    /// Adds `member`, or updates its number and addresses. Any other member with that number is removed.
    ///
    /// # Errors
    /// When the node has stopped.
    pub async fn admit(&self, member: Member) -> Result<(), Stopped> {
        self.execute(|answer| Command::Admit { number: member.number, contact: member.contact(), answer }).await
    }

    /// Removes the member with `key` and disconnects it. Returns `false` if it was not a member. An open node stops
    /// dialling the peer but still accepts its connections.
    ///
    /// # Errors
    /// When the node has stopped.
    pub async fn expel(&self, key: PeerKey) -> Result<bool, Stopped> {
        self.execute(|answer| Command::Expel { key, answer }).await
    }

    /// Returns the node's status.
    ///
    /// # Errors
    /// When the node has stopped.
    pub async fn status(&self) -> Result<NodeStatus, Stopped> {
        self.execute(|answer| Command::Status { answer }).await
    }

    /// Returns the known key and addresses of each of `peers`, in the same order. For the node's own ID, returns its
    /// advertised addresses.
    ///
    /// # Errors
    /// When the node has stopped.
    pub async fn contacts(&self, peers: Vec<PeerId>) -> Result<Vec<Option<Contact>>, Stopped> {
        self.execute(|answer| Command::Contacts { peers, answer }).await
    }

    async fn execute<T>(&self, command: impl FnOnce(oneshot::Sender<T>) -> Command) -> Result<T, Stopped> {
        let (answer, answered) = oneshot::channel();
        self.commands.send(command(answer)).await.map_err(|_| Stopped)?;
        answered.await.map_err(|_| Stopped)
    }

    /// Stops the node, and waits until its writes are durable and its folder and socket are free.
    ///
    /// # Errors
    /// As [`NodeHandle::ended`].
    pub async fn stop(&self) -> Result<(), Arc<NodeError>> {
        let _ = self.commands.send(Command::Stop).await;
        self.ended().await
    }

    /// Waits until the node has stopped, for any reason.
    ///
    /// # Errors
    /// When the node stopped because of a failure.
    pub async fn ended(&self) -> Result<(), Arc<NodeError>> {
        let mut ended = self.ended.clone();
        let end = ended.wait_for(Option::is_some).await.map(|end| end.clone());
        // If the channel closed without a result, the node's thread has exited.
        end.ok().flatten().unwrap_or_else(|| Err(Arc::new(NodeError::Stopped)))
    }

    /// Subscribes to the node's exit result without keeping the node alive.
    pub(super) fn watch(&self) -> watch::Receiver<End> {
        self.ended.clone()
    }
}
