//! Errors of an overlay node.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use rumormill_core::ParameterError;
use rumormill_net::{NodeError, Stopped};

/// Why a node does not do what it was asked.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum OverlayError {
    /// The settings make no node.
    #[error(transparent)]
    Settings(#[from] ParameterError),
    /// The node cannot be started.
    #[error(transparent)]
    Node(#[from] NodeError),
    /// A port cannot be had.
    #[error("cannot listen on {address}: {source}")]
    Listen {
        /// Where.
        address: SocketAddr,
        /// Why not.
        source: io::Error,
    },
    /// Nothing is forwarded from there.
    #[error("nothing is forwarded from {0}")]
    NotForwarded(SocketAddr),
    /// No node is called this, or more than one.
    #[error("{0}")]
    Name(String),
    /// The other node did not answer in time.
    #[error("timed out after {} s; is the node up? `rumormill overlay nodes` lists those that respond", .0.as_secs())]
    Late(Duration),
    /// The node could not go on.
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
