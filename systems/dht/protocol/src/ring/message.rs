//! Messages between ring nodes.

use rumormill_core::{PeerId, Wire};
use serde::{Deserialize, Serialize};

use super::{Id, Node};

/// A message between ring nodes. A response echoes the request ID (`ticket`). `place` is a 0-based virtual node index.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Message {
    /// Stabilize request: asks for the receiver's predecessor and successor list.
    Stabilize {
        /// The RPC's ticket.
        ticket: u64,
        /// The receiver's virtual node.
        place: u16,
    },
    /// Stabilize response: the sender's predecessor and successor list.
    SuccessorList {
        /// The RPC's ticket.
        ticket: u64,
        /// The predecessor, if known.
        predecessor: Option<Node>,
        /// The successor list, nearest first.
        successors: Vec<Node>,
    },
    /// Notify: the sender may be the receiver's predecessor.
    Notify {
        /// The sender's virtual node.
        place: u16,
        /// The receiver's virtual node.
        to: u16,
    },
    /// Lookup query (`find_successor`, `FIND_NODE`): asks for the key's owner or for nodes closer to it.
    Lookup {
        /// The RPC's ticket.
        ticket: u64,
        /// The key.
        key: Id,
    },
    /// Lookup response.
    LookupResponse {
        /// The RPC's ticket.
        ticket: u64,
        /// The responding virtual node.
        place: u16,
        /// The next step of the lookup.
        step: Step,
    },
    /// Announces that one of the sender's virtual nodes is leaving, and lists that node's neighbors.
    Leaving {
        /// The virtual node that leaves.
        place: u16,
        /// The leaving node's predecessor, if known.
        predecessor: Option<Node>,
        /// The leaving node's successor list.
        successors: Vec<Node>,
    },
    /// Liveness probe.
    Ping {
        /// The RPC's ticket.
        ticket: u64,
    },
    /// The response to a ping, or the acknowledgement of a recursive lookup.
    Pong {
        /// The RPC's ticket.
        ticket: u64,
    },
    /// Recursive lookup: the receiver continues the lookup and responds to its initiator.
    RecursiveLookup {
        /// The request ID, which the receiver echoes in its acknowledgement.
        ticket: u64,
        /// The recursive lookup.
        errand: RecursiveLookup,
    },
    /// Recursive lookup result, sent to the initiator.
    RecursiveLookupResponse {
        /// The completed lookup, including its hop and timeout counts.
        errand: RecursiveLookup,
        /// The owner and its successors.
        owners: Vec<Node>,
    },
}

/// A lookup that is forwarded from node to node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecursiveLookup {
    /// The initiator.
    pub origin: PeerId,
    /// The lookup's number at the initiator.
    pub number: u64,
    /// The key.
    pub key: Id,
    /// The number of hops so far.
    pub hops: u32,
    /// The number of hops that timed out.
    pub timeouts: u32,
}

/// A node's response to a lookup query.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Step {
    /// The key's owner and its successors. Empty if the responder is alone.
    Owners(Vec<Node>),
    /// Nodes closer to the key, closest first, followed by the responder's successors beyond the key. Those successors
    /// take over the key if all the closer nodes are dead.
    Nearer(Vec<Node>),
}

impl Step {
    /// Returns the nodes in the response.
    #[must_use]
    pub fn nodes(&self) -> &[Node] {
        match self {
            Self::Owners(nodes) | Self::Nearer(nodes) => nodes,
        }
    }

    /// Consumes the response and returns its nodes.
    #[must_use]
    pub fn into_nodes(self) -> Vec<Node> {
        match self {
            Self::Owners(nodes) | Self::Nearer(nodes) => nodes,
        }
    }
}

impl Wire for Message {
    fn kind(&self) -> &'static str {
        match self {
            Self::Stabilize { .. } => "stabilize",
            Self::SuccessorList { .. } => "successor_list",
            Self::Notify { .. } => "notify",
            Self::Lookup { .. } => "lookup",
            Self::LookupResponse { .. } => "lookup_response",
            Self::Leaving { .. } => "leaving",
            Self::Ping { .. } => "ping",
            Self::Pong { .. } => "pong",
            Self::RecursiveLookup { .. } => "recursive_lookup",
            Self::RecursiveLookupResponse { .. } => "recursive_lookup_response",
        }
    }

    fn mentions(&self, visit: &mut dyn FnMut(PeerId)) {
        let (nodes, other) = match self {
            Self::SuccessorList { predecessor, successors, .. } | Self::Leaving { predecessor, successors, .. } => {
                (successors.as_slice(), predecessor.map(Node::peer))
            }
            Self::LookupResponse { step, .. } => (step.nodes(), None),
            Self::RecursiveLookupResponse { owners, .. } => (owners.as_slice(), None),
            Self::RecursiveLookup { errand, .. } => (&[][..], Some(errand.origin)),
            Self::Stabilize { .. }
            | Self::Notify { .. }
            | Self::Lookup { .. }
            | Self::Ping { .. }
            | Self::Pong { .. } => (&[][..], None),
        };
        nodes.iter().copied().map(Node::peer).chain(other).for_each(visit);
    }
}
