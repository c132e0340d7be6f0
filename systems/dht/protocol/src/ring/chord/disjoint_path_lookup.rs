//! Disjoint-path lookup: several concurrent iterative lookups, no two of which query the same node.
//!
//! A malicious node corrupts only its own path. It can name only existing nodes, and nodes cannot choose their
//! identifiers, so no candidate is closer to the key than the true owner. One honest path therefore puts it first.

use std::collections::BTreeMap;

use serde::Serialize;
use smallvec::SmallVec;

use super::{IterativeLookup, SUCCESSORS_MAX};
use crate::ring::lookup::Next;
use crate::ring::{Id, Node, Step};

/// An in-flight Chord lookup over several node-disjoint paths.
#[derive(Clone, Debug, Serialize)]
pub struct DisjointPathLookup {
    key: Id,
    #[serde(rename = "walks")]
    lookups: Vec<IterativeLookup>,
    /// For each queried node, the index of its path and whether its response is pending.
    asked: BTreeMap<Node, (usize, bool)>,
    /// The candidate owners that the paths returned, keyed by their distance from the key.
    owners: BTreeMap<Id, Node>,
}

impl DisjointPathLookup {
    /// Creates a lookup of `key`, and distributes the initial nodes `from` over its paths.
    pub fn of(key: Id, paths: usize, from: impl IntoIterator<Item = Node>) -> Self {
        let mut parts = vec![Vec::new(); paths.max(1)];
        from.into_iter().enumerate().for_each(|(place, node)| parts[place % paths.max(1)].push(node));
        let lookups = parts.into_iter().map(|part| IterativeLookup::of(key, None, part)).collect();
        Self { key, lookups, asked: BTreeMap::new(), owners: BTreeMap::new() }
    }

    /// Returns the key being looked up.
    #[must_use]
    pub const fn key(&self) -> Id {
        self.key
    }

    /// Returns the hop count of the longest path.
    #[must_use]
    pub fn hops(&self) -> u32 {
        self.lookups.iter().map(IterativeLookup::hops).max().unwrap_or_default()
    }

    /// Returns the number of queries that timed out.
    #[must_use]
    pub fn timeouts(&self) -> u32 {
        self.lookups.iter().map(IterativeLookup::timeouts).sum()
    }

    /// Returns the first node to query on each path.
    pub fn begin(&mut self) -> Next {
        let mut ask = SmallVec::new();
        for path in 0..self.lookups.len() {
            let next = self.lookups[path].ask_next();
            self.advance_path(path, next, &mut ask);
        }
        self.all(ask)
    }

    /// Handles the response to a query sent to `from`. `place` is the virtual node that actually responded.
    pub fn hear(&mut self, from: Node, place: u16, step: Step) -> Next {
        let responder = if place == from.virtual_node() { from } else { Node::new(from.peer(), place) };
        self.answered(from, |path_lookup| path_lookup.hear(responder, step))
    }

    /// Handles the timeout of a query.
    pub fn give_up(&mut self, node: Node) -> Next {
        self.answered(node, IterativeLookup::give_up)
    }

    fn answered(&mut self, node: Node, next: impl FnOnce(&mut IterativeLookup) -> Next) -> Next {
        let mut ask = SmallVec::new();
        if let Some((path, is_open @ true)) = self.asked.get_mut(&node) {
            *is_open = false;
            let path = *path;
            let next = next(&mut self.lookups[path]);
            self.advance_path(path, next, &mut ask);
        }
        self.all(ask)
    }

    /// Advances a path, and skips the nodes that another path has already queried.
    fn advance_path(&mut self, path: usize, mut next: Next, ask: &mut SmallVec<Node, 3>) {
        loop {
            match next {
                Next::Ask(nodes) => {
                    let Some(&node) = nodes.first() else { return };
                    if let std::collections::btree_map::Entry::Vacant(free) = self.asked.entry(node) {
                        free.insert((path, true));
                        return ask.push(node);
                    }
                    next = self.lookups[path].ask_next();
                }
                Next::Done { owners, .. } => {
                    return self.owners.extend(owners.into_iter().map(|node| (self.key.distance(node.id()), node)));
                }
                Next::Failed => return,
            }
        }
    }

    /// Returns the next step of the overall lookup, which finishes only when all of its paths have finished.
    fn all(&mut self, ask: SmallVec<Node, 3>) -> Next {
        if !ask.is_empty() || self.asked.values().any(|(_, is_open)| *is_open) {
            return Next::Ask(ask);
        }
        let owners: Vec<Node> = self.owners.values().copied().take(SUCCESSORS_MAX).collect();
        if owners.is_empty() { Next::Failed } else { Next::Done { before: None, owners } }
    }
}

#[cfg(test)]
mod tests {
    use rumormill_core::PeerId;

    use super::*;

    #[test]
    fn disjoint_lookup_succeeds_with_one_honest_path() {
        let key = Id::of(b"key");
        let mut nodes: Vec<Node> = (1..=40).map(|number| Node::new(PeerId(number), 0)).collect();
        nodes.sort_by_key(|node| key.distance(node.id()));
        // The nodes are sorted clockwise from the key, so the owner is first and its predecessor is last.
        let (owner, before) = (nodes[0], nodes[39]);
        let mut lookup = DisjointPathLookup::of(key, 2, [nodes[20], nodes[21]]);
        let Next::Ask(first) = lookup.begin() else { panic!() };
        assert_eq!(first[..], [nodes[20], nodes[21]]);
        // A malicious node names a colluder as the owner.
        assert_eq!(lookup.hear(nodes[20], 0, Step::Owners(vec![nodes[5], nodes[9]])), Next::Ask(SmallVec::new()));
        assert_eq!(lookup.hear(nodes[21], 0, Step::Nearer(vec![before, nodes[20]])), Next::Ask([before].into()));
        assert_eq!(
            lookup.hear(nodes[21], 0, Step::Owners(vec![nodes[1]])),
            Next::Ask(SmallVec::new()),
            "it has answered"
        );
        let done = lookup.hear(before, 0, Step::Owners(vec![owner, nodes[1]]));
        assert_eq!(done, Next::Done { before: None, owners: vec![owner, nodes[1], nodes[5], nodes[9]] });
        assert_eq!((lookup.hops(), lookup.timeouts()), (2, 0));
    }

    #[test]
    fn no_two_paths_query_the_same_node() {
        let key = Id::of(b"key");
        let node = |number| Node::new(PeerId(number), 0);
        let mut lookup = DisjointPathLookup::of(key, 2, [node(1), node(2)]);
        lookup.begin();
        let step = |node| Step::Nearer(vec![node]);
        let nearer = (3..99).map(node).find(|it| {
            let reach = it.id().distance(key);
            [1, 2].iter().all(|&number| reach < node(number).id().distance(key))
        });
        let nearer = nearer.unwrap();
        assert_eq!(lookup.hear(node(1), 0, step(nearer)), Next::Ask([nearer].into()));
        assert_eq!(lookup.hear(node(2), 0, step(nearer)), Next::Ask(SmallVec::new()));
        assert_eq!(lookup.give_up(nearer), Next::Failed);
    }
}
