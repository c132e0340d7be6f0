//! Errors of a DHT node.

use std::sync::Arc;
use std::time::Duration;

use rumormill_core::ParameterError;
use rumormill_dht_protocol::content::Refused;
use rumormill_dht_protocol::dht::Failure;
use rumormill_dht_protocol::ring::Id;
use rumormill_net::{NodeError, Refusal, Stopped};

/// Why a node does not do what it was asked.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum RingError {
    /// The settings make no node.
    #[error(transparent)]
    Settings(#[from] ParameterError),
    /// The node cannot be started.
    #[error(transparent)]
    Node(#[from] NodeError),
    /// None of the nodes by which it was to join took it in.
    #[error(
        "none of the {known} known nodes admitted this node within {} s; is one of them up? A closed ring needs an \
         invitation",
        within.as_secs()
    )]
    NoRing {
        /// How many it asked.
        known: usize,
        /// For how long.
        within: Duration,
    },
    /// A node by which it was to join refused it.
    #[error("cannot join through {by}: {why}")]
    JoinRefused {
        /// That node's address.
        by: std::net::SocketAddr,
        /// The reason.
        why: Refusal,
    },
    /// The node is no longer admitted to its closed ring.
    #[error("this node is no longer part of its ring, and serves no requests: {0}")]
    Expelled(Refusal),
    /// The ring could not do it.
    #[error(transparent)]
    Failed(#[from] Failure),
    /// The ring did not answer in time.
    #[error("timed out after {} s; the node is overloaded, or much of the ring is down", .0.as_secs())]
    Late(Duration),
    /// Nobody is let in, or the node itself is not.
    #[error("{0}")]
    Pass(String),
    /// There is nobody to invite or to keep out.
    #[error("this ring is open to any peer; only a ring that was started with --closed uses invitations")]
    IsOpen,
    /// Part of some content is at no node that answers.
    #[error("no reachable node has the block {0}, so the content is incomplete")]
    Lost(Id),
    /// A block leads to what cannot be.
    #[error("invalid content: {0}")]
    Refused(#[from] Refused),
    /// The ring has more nodes than are counted.
    #[error("the ring has more than {0} nodes, which is too many to list")]
    Large(usize),
    /// Garbage collection is not safe now, or was interrupted.
    #[error("cannot collect garbage: {0}")]
    Collection(String),
    /// The node could not go on.
    #[error("{0}")]
    Ended(Arc<NodeError>),
    /// The node has stopped.
    #[error("the node has stopped")]
    Stopped,
}

impl From<Stopped> for RingError {
    fn from(_: Stopped) -> Self {
        Self::Stopped
    }
}
