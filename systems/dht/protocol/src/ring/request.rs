//! The ring's interface to the layer above: requests and indications.

use std::time::Duration;

use super::{Id, Node};

/// What the layer above asks of a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// Who owns a key?
    Lookup(Id),
    /// Look after the successors now.
    Stabilize,
    /// Leave the ring.
    Leave,
    /// Join it again.
    Join,
}

/// What a node reports.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Indication {
    /// It is a member of the ring.
    Joined,
    /// It is no member any more.
    Left,
    /// Who is next to this node has changed: what it answers for may have, too.
    Moved,
    /// A lookup found who owns a key.
    Found {
        /// The key.
        key: Id,
        /// Its owner, and those after it as far as the one that was asked last knows: never empty. When peers have
        /// several places, one may be named more than once.
        owners: Vec<Node>,
        /// Nodes that had to answer, one after the other, until the owner was known.
        hops: u32,
        /// Nodes that did not answer.
        timeouts: u32,
        /// How long it took.
        took: Duration,
    },
    /// A lookup found nobody who could tell.
    NotFound {
        /// The key.
        key: Id,
    },
    /// A peer sent something that no correct peer sends.
    Misbehaved {
        /// Who sent it.
        peer: rumormill_core::PeerId,
        /// What was wrong.
        why: &'static str,
    },
}
