//! The state of an in-flight lookup, for either Chord or Kademlia.

use serde::Serialize;
use smallvec::SmallVec;

use super::chord::{DisjointPathLookup, IterativeLookup};
use super::kademlia::NodeLookup;
use super::{Id, Node, Step};

/// A lookup that is under way.
#[derive(Clone, Debug, Serialize)]
pub enum Lookup {
    /// Clockwise, from node to node.
    Chord(IterativeLookup),
    /// Disjoint-path lookup on Chord.
    #[doc(alias = "disjoint_paths")]
    Chords(DisjointPathLookup),
    /// By exclusive or, several nodes at a time.
    Kademlia(NodeLookup),
}

/// What comes next in a lookup.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Next {
    /// These nodes are to be asked now. When there are none, others still have to answer.
    Ask(SmallVec<[Node; 3]>),
    /// It is over.
    Done {
        /// The node before the key, which said so; none with Kademlia.
        before: Option<Node>,
        /// The owner, and those that have the key when it is gone, the next first.
        owners: Vec<Node>,
    },
    /// Nobody is left to ask.
    Failed,
}

impl Lookup {
    /// Of which key.
    #[must_use]
    pub const fn key(&self) -> Id {
        match self {
            Self::Chord(walk) => walk.key(),
            Self::Chords(fan) => fan.key(),
            Self::Kademlia(search) => search.key(),
        }
    }

    /// How many nodes had to answer, one after the other, until the owner was known.
    #[must_use]
    pub fn hops(&self) -> u32 {
        match self {
            Self::Chord(walk) => walk.hops(),
            Self::Chords(fan) => fan.hops(),
            Self::Kademlia(search) => search.hops(),
        }
    }

    /// How many nodes did not answer.
    #[must_use]
    pub fn timeouts(&self) -> u32 {
        match self {
            Self::Chord(walk) => walk.timeouts(),
            Self::Chords(fan) => fan.timeouts(),
            Self::Kademlia(search) => search.timeouts(),
        }
    }

    /// Whom to ask first.
    pub fn begin(&mut self) -> Next {
        match self {
            Self::Chord(walk) => walk.ask_next(),
            Self::Chords(fan) => fan.begin(),
            Self::Kademlia(search) => search.go_on(),
        }
    }

    /// A node answered; when it has several places, this is the one that speaks.
    pub fn hear(&mut self, from: Node, place: u16, step: Step) -> Next {
        match self {
            Self::Chord(walk) if place == from.place() => walk.hear(from, step),
            Self::Chord(walk) => walk.hear(Node::new(from.peer(), place), step),
            Self::Chords(fan) => fan.hear(from, place, step),
            Self::Kademlia(search) => search.hear(from, step.into_nodes()),
        }
    }

    /// A node does not answer.
    pub fn give_up(&mut self, node: Node) -> Next {
        match self {
            Self::Chord(walk) => walk.give_up(),
            Self::Chords(fan) => fan.give_up(node),
            Self::Kademlia(search) => search.give_up(node),
        }
    }
}
