//! Errors of a DHT node.

use std::sync::Arc;
use std::time::Duration;

use rumormill_core::ParameterError;
use rumormill_dht_protocol::content::Refused;
use rumormill_dht_protocol::dht::Failure;
use rumormill_dht_protocol::ring::Id;
use rumormill_net::{NodeError, Refusal, Stopped};

/// Why a node's operation failed.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum RingError {
    /// The settings are invalid.
    #[error(transparent)]
    Settings(#[from] ParameterError),
    /// The node cannot be started.
    #[error(transparent)]
    Node(#[from] NodeError),
    /// The node does not start, because it would admit strangers, split its ring or revive deleted keys.
    #[error("{0}")]
    Unsafe(String),
    /// None of the known nodes admitted this one in time.
    #[error(
        "none of the {known} known nodes admitted this node within {} s; is one of them up? A closed ring needs an \
         invitation",
        within.as_secs()
    )]
    NoRing {
        /// The number of nodes contacted.
        known: usize,
        /// The timeout.
        within: Duration,
    },
    /// A seed node refused the join.
    #[error("cannot join through {by}: {why}")]
    JoinRefused {
        /// The seed's address.
        by: std::net::SocketAddr,
        /// The reason.
        why: Refusal,
    },
    /// The node is no longer admitted to its closed ring.
    #[error("this node is no longer part of its ring, and serves no requests: {0}")]
    Expelled(Refusal),
    /// The hash table's operation failed.
    #[error(transparent)]
    Failed(#[from] Failure),
    /// Timeout: the ring did not respond in time.
    #[error("timed out after {} s; the node is overloaded, or much of the ring is down", .0.as_secs())]
    Late(Duration),
    /// Capability error: the node's capability chain is unusable, or does not permit the operation.
    #[error("{0}")]
    Pass(String),
    /// The ring is open, so it has no invitations or revocations.
    #[error("this ring is open to any peer; only a closed ring uses invitations: see --closed")]
    IsOpen,
    /// No reachable node has this block.
    #[error("no reachable node has the block {0}, so the content is incomplete")]
    Lost(Id),
    /// A block of the content is invalid.
    #[error("invalid content: {0}")]
    Refused(#[from] Refused),
    /// The ring has too many nodes to list.
    #[error("the ring has more than {0} nodes, which is too many to list")]
    Large(usize),
    /// Garbage collection is not safe now, or was interrupted.
    #[error("cannot collect garbage: {0}")]
    Collection(String),
    /// The node has failed.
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
