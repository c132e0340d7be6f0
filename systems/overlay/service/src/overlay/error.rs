//! Errors of an overlay node.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use rumormill_core::ParameterError;
use rumormill_net::{NodeError, Stopped};

/// An error of an overlay node.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum OverlayError {
    /// The settings are invalid.
    #[error(transparent)]
    Settings(#[from] ParameterError),
    /// The node cannot be started.
    #[error(transparent)]
    Node(#[from] NodeError),
    /// A port cannot be bound.
    #[error("cannot listen on {address}: {source}")]
    Listen {
        /// The address.
        address: SocketAddr,
        /// The cause.
        source: io::Error,
    },
    /// This address is not a forwarded port.
    #[error("nothing is forwarded from {0}")]
    NotForwarded(SocketAddr),
    /// The given name matches no node, or more than one.
    #[error("{0}")]
    Name(String),
    /// Timeout: the other node did not respond in time.
    #[error("timed out after {} s; is the node up? `rumormill overlay nodes` lists those that respond", .0.as_secs())]
    Late(Duration),
    /// The node failed while running.
    #[error("{0}")]
    Ended(Arc<NodeError>),
    /// The node has stopped.
    #[error("the node has stopped")]
    Stopped,
}

impl From<Stopped> for OverlayError {
    fn from(_: Stopped) -> Self {
        Self::Stopped
    }
}
