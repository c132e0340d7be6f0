//! The state of an in-flight lookup, for either Chord or Kademlia.

use serde::Serialize;
use smallvec::SmallVec;

use super::chord::{DisjointPathLookup, IterativeLookup};
use super::kademlia::NodeLookup;
use super::{Id, Node, Step};

/// An in-flight lookup.
#[derive(Clone, Debug, Serialize)]
pub enum Lookup {
    /// Iterative lookup on Chord.
    Chord(IterativeLookup),
    /// Disjoint-path lookup on Chord.
    #[doc(alias = "disjoint_paths")]
    Chords(DisjointPathLookup),
    /// Kademlia's node lookup.
    Kademlia(NodeLookup),
}

/// The next step of a lookup.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Next {
    /// Query these nodes. If there are none, wait for the outstanding responses.
    Ask(SmallVec<Node, 3>),
    /// The lookup succeeded.
    Done {
        /// The key's predecessor, which returned the owners. `None` for Kademlia and for disjoint-path lookups.
        before: Option<Node>,
        /// The owner, followed by the nodes that would inherit the key, in order.
        owners: Vec<Node>,
    },
    /// No candidates are left.
    Failed,
}

impl Lookup {
    /// Returns the key being looked up.
    #[must_use]
    pub const fn key(&self) -> Id {
        match self {
            Self::Chord(lookup) => lookup.key(),
            Self::Chords(lookup) => lookup.key(),
            Self::Kademlia(lookup) => lookup.key(),
        }
    }

    /// Returns the hop count: the number of sequential round trips needed to find the owner.
    #[must_use]
    pub fn hops(&self) -> u32 {
        match self {
            Self::Chord(lookup) => lookup.hops(),
            Self::Chords(lookup) => lookup.hops(),
            Self::Kademlia(lookup) => lookup.hops(),
        }
    }

    /// Returns the number of queries that timed out.
    #[must_use]
    pub fn timeouts(&self) -> u32 {
        match self {
            Self::Chord(lookup) => lookup.timeouts(),
            Self::Chords(lookup) => lookup.timeouts(),
            Self::Kademlia(lookup) => lookup.timeouts(),
        }
    }

    /// Returns the first nodes to query.
    pub fn begin(&mut self) -> Next {
        match self {
            Self::Chord(lookup) => lookup.ask_next(),
            Self::Chords(lookup) => lookup.begin(),
            Self::Kademlia(lookup) => lookup.go_on(),
        }
    }

    /// Handles the response to a query sent to `from`. `place` is the virtual node that actually responded.
    pub fn hear(&mut self, from: Node, place: u16, step: Step) -> Next {
        match self {
            Self::Chord(lookup) if place == from.virtual_node() => lookup.hear(from, step),
            Self::Chord(lookup) => lookup.hear(Node::new(from.peer(), place), step),
            Self::Chords(lookup) => lookup.hear(from, place, step),
            Self::Kademlia(lookup) => lookup.hear(from, step.into_nodes()),
        }
    }

    /// Handles the timeout of a query.
    pub fn give_up(&mut self, node: Node) -> Next {
        match self {
            Self::Chord(lookup) => lookup.give_up(),
            Self::Chords(lookup) => lookup.give_up(node),
            Self::Kademlia(lookup) => lookup.give_up(node),
        }
    }
}
