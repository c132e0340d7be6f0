//! What nodes say to each other.

use rumormill_core::{PeerId, Wire};
use serde::{Deserialize, Serialize};

use super::{Id, Node};

/// What nodes say to each other. An answer has the number of its question; a place is one of the receiver's or the
/// sender's, from 0.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Message {
    /// Who is next to you?
    Ask {
        /// The question's number.
        ticket: u64,
        /// At which of your places.
        place: u16,
    },
    /// These are.
    Tell {
        /// The question's number.
        ticket: u64,
        /// Who is before the node, if it knows.
        predecessor: Option<Node>,
        /// Those after it, the nearest first.
        successors: Vec<Node>,
    },
    /// The sender is before you.
    Before {
        /// With which of its places.
        place: u16,
        /// At which of your places.
        to: u16,
    },
    /// Who has this key, or is nearer to it?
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
    /// Look this up for somebody else, and answer them.
    Relay {
        /// The question's number: who takes it says so.
        ticket: u64,
        /// What is looked up.
        errand: Errand,
    },
    /// A lookup that others made for you is over.
    Arrived {
        /// What was looked up, and what it cost.
        errand: Errand,
        /// The owner, and those after it.
        owners: Vec<Node>,
    },
}

/// A lookup that goes from node to node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Errand {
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
            Self::Ask { .. } => "ask",
            Self::Tell { .. } => "tell",
            Self::Before { .. } => "before",
            Self::Find { .. } => "find",
            Self::Found { .. } => "found",
            Self::Leaving { .. } => "leaving",
            Self::Ping { .. } => "ping",
            Self::Pong { .. } => "pong",
            Self::Relay { .. } => "relay",
            Self::Arrived { .. } => "arrived",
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
