//! Iterative lookup: queries nodes ever closer to the key until one knows the key's owner.
//!
//! Stoica et al. 2003, section IV-B. The initiator queries each node itself, so it detects an unresponsive node and
//! falls back to the next best candidate.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

use crate::ring::lookup::Next;
use crate::ring::{Id, Node, Step};

/// Maximum number of candidates. The nearest are kept.
const CANDIDATES_MAX: usize = 24;

/// Maximum number of queries, so that malicious nodes cannot prolong a lookup indefinitely.
const ASKED_MAX: usize = 256;

/// An in-flight iterative Chord lookup.
#[derive(Clone, Debug, Serialize)]
pub struct IterativeLookup {
    key: Id,
    /// The nodes not yet queried, by their distance to the key.
    candidates: BTreeMap<Id, Node>,
    asked: BTreeSet<Node>,
    /// The closest responder that listed successors of the key, paired with those successors. The lookup returns them
    /// if no closer node responds; the first live successor is then the owner.
    #[serde(rename = "heirs")]
    fallback_owners: Option<(Node, Vec<Node>)>,
    hops: u32,
    timeouts: u32,
}

impl IterativeLookup {
    /// Creates a lookup of `key` from the initial candidates `from`, treated as a response from `me` if given.
    pub fn of(key: Id, me: Option<Node>, from: impl IntoIterator<Item = Node>) -> Self {
        let (candidates, asked) = (BTreeMap::new(), BTreeSet::new());
        let mut lookup = Self { key, candidates, asked, fallback_owners: None, hops: 0, timeouts: 0 };
        match me {
            Some(me) => lookup.follow(me, from),
            None => from.into_iter().for_each(|node| lookup.remember(node)),
        }
        lookup
    }

    /// Returns the key being looked up.
    #[must_use]
    pub const fn key(&self) -> Id {
        self.key
    }

    /// Returns the number of responses.
    #[must_use]
    pub const fn hops(&self) -> u32 {
        self.hops
    }

    /// Returns the number of queries that timed out.
    #[must_use]
    pub const fn timeouts(&self) -> u32 {
        self.timeouts
    }

    /// Selects the nearest candidate to query, or ends the lookup.
    pub fn ask_next(&mut self) -> Next {
        let next = self.candidates.first_key_value().map(|(&distance, _)| distance);
        let key = self.key;
        // The nearest responder has the best view of the key's successors, so skip candidates that are farther away.
        let is_known = |(before, _): &mut (Node, Vec<Node>)| next.is_none_or(|next| before.id().distance(key) < next);
        if let Some((before, owners)) = self.fallback_owners.take_if(is_known) {
            return Next::Done { before: Some(before), owners };
        }
        match self.candidates.pop_first() {
            Some((_, node)) if self.asked.len() < ASKED_MAX => {
                self.asked.insert(node);
                Next::Ask([node].into())
            }
            _ => Next::Failed,
        }
    }

    /// Handles a response.
    pub fn hear(&mut self, from: Node, step: Step) -> Next {
        self.hops += 1;
        match step {
            Step::Owners(owners) if owners.is_empty() => Next::Done { before: Some(from), owners: vec![from] },
            Step::Owners(owners) => Next::Done { before: Some(from), owners },
            Step::Nearer(nodes) => {
                self.follow(from, nodes);
                self.ask_next()
            }
        }
    }

    /// Handles the timeout of a query.
    pub fn give_up(&mut self) -> Next {
        self.timeouts += 1;
        self.ask_next()
    }

    /// Adds the nodes that `from` returned. To prevent loops, only nodes closer to the key than `from` are queried.
    fn follow(&mut self, from: Node, nodes: impl IntoIterator<Item = Node>) {
        let (key, reach) = (self.key, from.id().distance(self.key));
        let others = nodes.into_iter().filter(|node| *node != from);
        let (nearer, after): (Vec<Node>, Vec<Node>) = others.partition(|node| node.id().distance(key) < reach);
        nearer.into_iter().for_each(|node| self.remember(node));
        let is_nearest = self.fallback_owners.as_ref().is_none_or(|(before, _)| reach < before.id().distance(key));
        if is_nearest && !after.is_empty() {
            self.fallback_owners = Some((from, after));
        }
    }

    fn remember(&mut self, node: Node) {
        if !self.asked.contains(&node) {
            self.candidates.insert(node.id().distance(self.key), node);
            if self.candidates.len() > CANDIDATES_MAX {
                self.candidates.pop_last();
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use rumormill_core::PeerId;

    use super::*;

    /// Returns nodes sorted by their distance to the key.
    fn nodes(key: Id) -> Vec<Node> {
        let mut nodes: Vec<Node> = (1..=40).map(|number| Node::new(PeerId(number), 0)).collect();
        nodes.sort_by_key(|node| node.id().distance(key));
        nodes
    }

    fn ask(node: Node) -> Next {
        Next::Ask([node].into())
    }

    #[test]
    fn lookup_queries_the_next_nearest_node_on_timeout() {
        let key = Id::of(b"key");
        let near = nodes(key);
        let mut lookup = IterativeLookup::of(key, None, [near[9], near[5], near[7]]);
        assert_eq!(lookup.ask_next(), ask(near[5]));
        assert_eq!(lookup.give_up(), ask(near[7]));
        assert_eq!(lookup.hear(near[7], Step::Nearer(vec![near[5], near[8], near[2]])), ask(near[2]));
        let done = lookup.hear(near[2], Step::Owners(vec![near[39]]));
        assert_eq!(done, Next::Done { before: Some(near[2]), owners: vec![near[39]] });
        assert_eq!((lookup.hops(), lookup.timeouts()), (2, 1));
    }

    #[test]
    fn lookup_falls_back_to_successors_when_predecessors_are_dead() {
        let key = Id::of(b"key");
        let near = nodes(key);
        let after = [near[39], near[38]];
        let mut lookup = IterativeLookup::of(key, Some(near[9]), [near[4], near[36]]);
        assert_eq!(lookup.ask_next(), ask(near[4]));
        let named = [near[0], near[1]].into_iter().chain(after).collect();
        assert_eq!(lookup.hear(near[4], Step::Nearer(named)), ask(near[0]));
        assert_eq!(lookup.give_up(), ask(near[1]));
        assert_eq!(lookup.give_up(), Next::Done { before: Some(near[4]), owners: after.to_vec() });
    }

    #[test]
    fn a_lookup_terminates_if_responses_get_no_closer_to_the_key() {
        let key = Id::of(b"key");
        let near = nodes(key);
        let mut lookup = IterativeLookup::of(key, None, [near[9]]);
        assert_eq!(lookup.ask_next(), ask(near[9]));
        assert_eq!(lookup.hear(near[9], Step::Nearer(vec![near[9]])), Next::Failed);
        let mut lookup = IterativeLookup::of(key, None, near.clone());
        let asked = std::iter::from_fn(|| matches!(lookup.ask_next(), Next::Ask(_)).then_some(())).count();
        assert_eq!(asked, CANDIDATES_MAX);
    }
}
