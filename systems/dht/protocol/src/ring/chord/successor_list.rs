//! A node's successor list and predecessor, and Zave's operations on them: join, stabilize and rectify.
//!
//! **Join:** a node copies the successor list of its future predecessor, so it has full redundancy from the start.
//! **Stabilize:** it fetches its first successor's list, skipping dead successors; if that successor's predecessor is a
//! better successor, the node queries it before treating it as live. **Rectify:** on a notification, the node adopts
//! the sender as predecessor if the sender is closer, or if the current predecessor does not respond.
//!
//! Provided that no member loses all its successors at once, and that the stable base (the permanent members) is larger
//! than a successor list, the ring stays connected and ordered, and becomes ideal once churn stops (Zave 2017, theorem
//! 1). Nothing is proved for a smaller stable base; tests have found no such ring that breaks.

use rumormill_core::PeerId;
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;

use crate::ring::Node;

/// The most entries of a successor list.
pub const SUCCESSORS_MAX: usize = 64;

/// A virtual node's successor list and predecessor.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Neighbors {
    me: Node,
    /// Those after it, the nearest first; of so many at most. Empty when it is alone.
    successors: SmallVec<[Node; 8]>,
    wanted: usize,
    /// Who is before it, if that is known.
    predecessor: Option<Node>,
}

/// What a node does about one that says that it is before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rectified {
    /// It is the predecessor now, or was.
    Accepted,
    /// It is, if this present predecessor does not answer.
    Ask(Node),
}

impl Neighbors {
    /// A node that is alone and wants so many successors, 1 to [`SUCCESSORS_MAX`].
    #[must_use]
    pub fn alone(me: Node, wanted: usize) -> Self {
        Self { me, successors: SmallVec::new(), wanted: wanted.clamp(1, SUCCESSORS_MAX), predecessor: None }
    }

    /// Begins as one of the founders of a ring, with those after it and the one before it.
    pub(in crate::ring) fn begin(&mut self, after: impl IntoIterator<Item = Node>, before: Option<Node>) {
        self.set(after);
        self.predecessor = before;
    }

    /// Whose they are.
    #[must_use]
    pub const fn me(&self) -> Node {
        self.me
    }

    /// Those after it, the nearest first.
    #[must_use]
    pub fn successors(&self) -> &[Node] {
        &self.successors
    }

    /// Who is next, if it is not alone.
    #[must_use]
    pub fn first(&self) -> Option<Node> {
        self.successors.first().copied()
    }

    /// Who is before it, if that is known.
    #[must_use]
    pub const fn predecessor(&self) -> Option<Node> {
        self.predecessor
    }

    /// Is a place this node's to answer for, as far as it knows? It is when it lies after the predecessor's.
    #[must_use]
    pub fn owns(&self, place: crate::ring::Id) -> bool {
        place == self.me.id()
            || self.predecessor.map_or(self.successors.is_empty(), |before| place.is_between(before.id(), self.me.id()))
    }

    /// Joins between `before` and the first of `list`, which is that one's successor list; and when a member is alone,
    /// the list is empty. False when this is not where the node belongs.
    pub fn join(&mut self, before: Node, list: &[Node]) -> bool {
        let after = list.first().copied().unwrap_or(before);
        if !self.me.id().is_between(before.id(), after.id()) {
            return false;
        }
        self.predecessor = None;
        self.set(list.iter().copied().chain(list.is_empty().then_some(before)));
        true
    }

    /// A successor that was asked says that it lives, with its own list: it is the first one now. Only the first one
    /// and who is nearer than that are asked.
    pub fn hear(&mut self, successor: Node, list: &[Node]) {
        let is_nearer = |first: Node| first == successor || successor.id().is_between(self.me.id(), first.id());
        if successor != self.me && self.first().is_none_or(is_nearer) {
            self.set(std::iter::once(successor).chain(list.iter().copied()));
        }
    }

    /// The same; but a successor that is not named any more stays, for its neighbor may want to hide it. Those are returned:
    /// whoever of them does not answer is to be [forgotten](Self::forget).
    pub fn hear_and_doubt(&mut self, successor: Node, list: &[Node]) -> SmallVec<[Node; 8]> {
        let known = self.successors.clone();
        self.hear(successor, list);
        if self.first() != Some(successor) {
            return SmallVec::new();
        }
        let is_after = |node: &Node| node.id().is_between(successor.id(), self.me.id());
        let mut missing: SmallVec<[Node; 8]> =
            known.into_iter().filter(|node| is_after(node) && !list.contains(node)).collect();
        if !missing.is_empty() {
            let mut all: SmallVec<[Node; 16]> = self.successors.iter().chain(&missing).copied().collect();
            all.sort_unstable_by_key(|node| self.me.id().distance(node.id()));
            self.set(all);
            missing.retain(|node| self.successors.contains(node));
        }
        missing
    }

    /// Is a node that the first successor has before itself a better successor, if it lives?
    #[must_use]
    pub fn is_better(&self, candidate: Node) -> bool {
        candidate != self.me && self.first().is_none_or(|first| candidate.id().is_between(self.me.id(), first.id()))
    }

    /// A node does not answer: it is no successor any more, nor the predecessor.
    pub fn forget(&mut self, dead: Node) {
        self.successors.retain(|node| *node != dead);
        self.predecessor.take_if(|node| *node == dead);
    }

    /// A peer does not answer at all: none of its nodes is a successor any more, nor the predecessor.
    pub fn forget_peer(&mut self, dead: PeerId) {
        self.successors.retain(|node| node.peer() != dead);
        self.predecessor.take_if(|node| node.peer() == dead);
    }

    /// A node says that it is before this one.
    pub fn rectify(&mut self, candidate: Node) -> Rectified {
        if candidate == self.me {
            return Rectified::Accepted;
        }
        match self.predecessor {
            Some(present) if present != candidate && !candidate.id().is_between(present.id(), self.me.id()) => {
                return Rectified::Ask(present);
            }
            _ => self.predecessor = Some(candidate),
        }
        // Whoever was alone is not any more.
        if self.successors.is_empty() {
            self.set([candidate]);
        }
        Rectified::Accepted
    }

    /// The list of successors is this, as far as it goes: it ends where it comes round to the node itself.
    pub(super) fn set(&mut self, list: impl IntoIterator<Item = Node>) {
        let mut list = list.into_iter().take_while(|node| *node != self.me);
        self.successors.clear();
        while self.successors.len() < self.wanted
            && let Some(node) = list.next()
        {
            if !self.successors.contains(&node) {
                self.successors.push(node);
            }
        }
    }
}
