//! A node's successor list and predecessor, and Zave's operations on them: join, stabilize and rectify.
//!
//! **Join:** a node copies the successor list of its future predecessor, so it has full redundancy from the start.
//! **Stabilize:** it fetches its first successor's list, skipping dead successors; if that successor's predecessor is a
//! better successor, the node queries it before treating it as live. **Rectify:** on a notification, the node adopts
//! the sender as predecessor if the sender is closer, or if the current predecessor does not respond.
//!
//! Provided that no member loses all its successors at once, and that the stable base (the permanent members) is larger
//! than a successor list, the ring stays connected and ordered, and becomes ideal once churn stops (Zave 2017, theorem
//! 1). Nothing is proved for a smaller stable base, but tests have found no counterexample.

use rumormill_core::PeerId;
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;

use crate::ring::Node;

/// Maximum length of a successor list.
pub const SUCCESSORS_MAX: usize = 64;

/// A virtual node's successor list and predecessor.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Neighbors {
    me: Node,
    /// Up to `wanted` successors, nearest first. Empty if the node is alone.
    successors: SmallVec<Node, 8>,
    wanted: usize,
    predecessor: Option<Node>,
}

/// The result of handling a notification (Zave's rectify operation).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rectified {
    /// The notifying node was accepted as the predecessor.
    Accepted,
    /// The notifying node is accepted only if the current predecessor (the contained node) fails to respond.
    Ask(Node),
}

impl Neighbors {
    /// Creates the state of a lone node, whose list holds up to `wanted` successors (1 to [`SUCCESSORS_MAX`]).
    #[must_use]
    pub fn alone(me: Node, wanted: usize) -> Self {
        Self { me, successors: SmallVec::new(), wanted: wanted.clamp(1, SUCCESSORS_MAX), predecessor: None }
    }

    /// Initializes the successors and predecessor of a member of the initial ring.
    pub(in crate::ring) fn begin(&mut self, after: impl IntoIterator<Item = Node>, before: Option<Node>) {
        self.set(after);
        self.predecessor = before;
    }

    /// Returns the node to which this state belongs.
    #[must_use]
    pub const fn me(&self) -> Node {
        self.me
    }

    /// Returns the successor list, nearest first.
    #[must_use]
    pub fn successors(&self) -> &[Node] {
        &self.successors
    }

    /// Returns the first successor, unless the node is alone.
    #[must_use]
    pub fn first(&self) -> Option<Node> {
        // If a node were its own successor, the interval would span the whole ring and any node would seem closer.
        debug_assert_ne!(self.successors.first(), Some(&self.me), "a node is not its own successor");
        self.successors.first().copied()
    }

    /// Returns the predecessor, if it is known.
    #[must_use]
    pub const fn predecessor(&self) -> Option<Node> {
        self.predecessor
    }

    /// Returns whether this node believes that it owns `place`, that is, whether `place` is in `(predecessor, me]`.
    #[must_use]
    pub fn owns(&self, place: crate::ring::Id) -> bool {
        place == self.me.id()
            || self.predecessor.map_or(self.successors.is_empty(), |before| place.is_between(before.id(), self.me.id()))
    }

    /// Joins the ring directly after `before`, whose successor list is `list` (empty if `before` is alone). Returns
    /// false if this node does not belong there.
    pub fn join(&mut self, before: Node, list: &[Node]) -> bool {
        let after = list.first().copied().unwrap_or(before);
        if !self.me.id().is_between(before.id(), after.id()) {
            return false;
        }
        self.predecessor = None;
        self.set(list.iter().copied().chain(list.is_empty().then_some(before)));
        true
    }

    /// Sets the successor list to `successor` followed by `list`, unless the current first successor is nearer.
    pub fn hear(&mut self, successor: Node, list: &[Node]) {
        let is_nearer = |first: Node| first == successor || successor.id().is_between(self.me.id(), first.id());
        if successor != self.me && self.first().is_none_or(is_nearer) {
            self.set(std::iter::once(successor).chain(list.iter().copied()));
        }
    }

    /// Like `hear`, but keeps the successors that `list` omits, since an eclipse attacker may be hiding them. Returns
    /// the omitted nodes; the caller must [forget](Self::forget) each one that does not respond.
    pub fn hear_and_doubt(&mut self, successor: Node, list: &[Node]) -> SmallVec<Node, 8> {
        let known = self.successors.clone();
        self.hear(successor, list);
        if self.first() != Some(successor) {
            return SmallVec::new();
        }
        let is_after = |node: &Node| node.id().is_between(successor.id(), self.me.id());
        let mut missing: SmallVec<Node, 8> =
            known.into_iter().filter(|node| is_after(node) && !list.contains(node)).collect();
        if !missing.is_empty() {
            let mut all: SmallVec<Node, 16> = self.successors.iter().chain(&missing).copied().collect();
            all.sort_unstable_by_key(|node| self.me.id().distance(node.id()));
            self.set(all);
            missing.retain(|node| self.successors.contains(node));
        }
        missing
    }

    /// Returns whether `candidate`, if it is live, is a better first successor than the current one.
    #[must_use]
    pub fn is_better(&self, candidate: Node) -> bool {
        candidate != self.me && self.first().is_none_or(|first| candidate.id().is_between(self.me.id(), first.id()))
    }

    /// Removes an unresponsive node from the successor list and the predecessor pointer.
    pub fn forget(&mut self, dead: Node) {
        self.successors.retain(|node| *node != dead);
        self.predecessor.take_if(|node| *node == dead);
    }

    /// Removes all virtual nodes of an unresponsive peer from the successor list and the predecessor pointer.
    pub fn forget_peer(&mut self, dead: PeerId) {
        self.successors.retain(|node| node.peer() != dead);
        self.predecessor.take_if(|node| node.peer() == dead);
    }

    /// Handles a notification that `candidate` may be this node's predecessor.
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
        // If this node was alone, the new predecessor is also its successor.
        if self.successors.is_empty() {
            self.set([candidate]);
        }
        Rectified::Accepted
    }

    /// Replaces the successor list with `list`, truncated to its capacity or where it wraps around to this node.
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
