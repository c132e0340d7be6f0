//! Messages between ring nodes.

use rumormill_core::{PeerId, Wire};
use serde::{Deserialize, Serialize};

use super::{Id, Node};

/// What nodes say to each other. An answer has the number of its question; a place is one of the receiver's or the
/// sender's, from 0.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Message {
    /// Stabilize request: asks for the receiver's predecessor and successor list.
    #[doc(alias = "stabilize")]
    Ask {
        /// The question's number.
        ticket: u64,
        /// At which of your places.
        place: u16,
    },
    /// Stabilize response: the sender's predecessor and successor list.
    #[doc(alias = "successor_list")]
    Tell {
        /// The question's number.
        ticket: u64,
        /// Who is before the node, if it knows.
        predecessor: Option<Node>,
        /// Those after it, the nearest first.
        successors: Vec<Node>,
    },
    /// Notify: the sender may be the receiver's predecessor.
    #[doc(alias = "notify")]
    Before {
        /// With which of its places.
        place: u16,
        /// At which of your places.
        to: u16,
    },
    /// Lookup query (`find_successor`, `FIND_NODE`): asks for the key's owner or for nodes closer to it.
    #[doc(alias = "find_successor")]
    #[doc(alias = "find_node")]
    Find {
        /// The question's number.
        ticket: u64,
        /// The key.
        key: Id,
    },
    /// This is who.
    Found {
        /// The question's number.
        ticket: u64,
        /// Which of the sender's places knows.
        place: u16,
        /// The next step of the lookup.
        step: Step,
    },
    /// The sender leaves one of its places; it is between these.
    Leaving {
        /// Which.
        place: u16,
        /// Who is before it, if it knows.
        predecessor: Option<Node>,
        /// Those after it.
        successors: Vec<Node>,
    },
    /// Are you there?
    Ping {
        /// The question's number.
        ticket: u64,
    },
    /// Yes, and what came with the question is taken.
    Pong {
        /// The question's number.
        ticket: u64,
    },
    /// Recursive lookup: the receiver continues the lookup and responds to its initiator.
    #[doc(alias = "recursive_lookup")]
    Relay {
        /// The question's number: who takes it says so.
        ticket: u64,
        /// What is looked up.
        errand: RecursiveLookup,
    },
    /// Recursive lookup result, sent to the initiator.
    #[doc(alias = "recursive_lookup")]
    Arrived {
        /// What was looked up, and what it cost.
        errand: RecursiveLookup,
        /// The owner, and those after it.
        owners: Vec<Node>,
    },
}

/// A lookup that is forwarded from node to node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecursiveLookup {
    /// Who wants to know.
    pub origin: PeerId,
    /// Its number there.
    pub number: u64,
    /// The key.
    pub key: Id,
    /// Nodes that have taken it.
    pub hops: u32,
    /// Nodes that did not answer on the way.
    pub timeouts: u32,
}

/// What a node knows of a key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Step {
    /// The first of these has it, and the others come after that one. None when the node is alone.
    Owners(Vec<Node>),
    /// These are nearer to it, the nearest first; and when the sender knows them, those after the key, whose turn it is
    /// when none of the others lives.
    Nearer(Vec<Node>),
}

impl Step {
    /// The nodes in it.
    #[must_use]
    pub fn nodes(&self) -> &[Node] {
        match self {
            Self::Owners(nodes) | Self::Nearer(nodes) => nodes,
        }
    }

    /// The nodes in it.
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
            Self::Ask { .. } => "stabilize",
            Self::Tell { .. } => "successor_list",
            Self::Before { .. } => "notify",
            Self::Find { .. } => "lookup",
            Self::Found { .. } => "lookup_response",
            Self::Leaving { .. } => "leaving",
            Self::Ping { .. } => "ping",
            Self::Pong { .. } => "pong",
            Self::Relay { .. } => "recursive_lookup",
            Self::Arrived { .. } => "recursive_lookup_response",
        }
    }

    fn mentions(&self, visit: &mut dyn FnMut(PeerId)) {
        let (nodes, other) = match self {
            Self::Tell { predecessor, successors, .. } | Self::Leaving { predecessor, successors, .. } => {
                (successors.as_slice(), predecessor.map(Node::peer))
            }
            Self::Found { step, .. } => (step.nodes(), None),
            Self::Arrived { owners, .. } => (owners.as_slice(), None),
            Self::Relay { errand, .. } => (&[][..], Some(errand.origin)),
            Self::Ask { .. } | Self::Before { .. } | Self::Find { .. } | Self::Ping { .. } | Self::Pong { .. } => {
                (&[][..], None)
            }
        };
        nodes.iter().copied().map(Node::peer).chain(other).for_each(visit);
    }
}
