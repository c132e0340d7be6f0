//! The ring's interface to the layer above: requests and indications.

use std::time::Duration;

use super::{Id, Node};

/// A request from the layer above.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// Finds the owner of a key.
    Lookup(Id),
    /// Runs stabilization immediately.
    Stabilize,
    /// Leaves the ring.
    Leave,
    /// Rejoins the ring.
    Join,
}

/// An indication to the layer above.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Indication {
    /// The node has joined the ring.
    Joined,
    /// The node has left the ring.
    Left,
    /// The node's neighbors have changed, and possibly its owned ranges too.
    Moved,
    /// A lookup found a key's owner.
    Found {
        /// The key.
        key: Id,
        /// The owner and its successors, as the last hop knows them; never empty. With virtual nodes, a peer may occur
        /// more than once.
        owners: Vec<Node>,
        /// The hop count: the number of sequential round trips needed to find the owner.
        hops: u32,
        /// The number of queries that timed out.
        timeouts: u32,
        /// The lookup's duration.
        took: Duration,
    },
    /// A lookup failed.
    NotFound {
        /// The key.
        key: Id,
    },
    /// A peer violated the protocol.
    Misbehaved {
        /// The sender.
        peer: rumormill_core::PeerId,
        /// The violation.
        why: &'static str,
    },
}
