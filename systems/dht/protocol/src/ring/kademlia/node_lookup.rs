//! Kademlia's node lookup: queries the closest known nodes in parallel until the k closest have responded.
//!
//! With disjoint paths (S/Kademlia, section 4.4), each path starts from different nodes and follows only its own
//! responses, and no node is queried by two paths. The lookup succeeds if one path meets no malicious node.

use std::collections::BTreeMap;

use serde::Serialize;
use smallvec::SmallVec;

use super::Settings;
use crate::ring::lookup::Next;
use crate::ring::{Id, Node};

/// Maximum number of queries per path. A lookup that reaches it returns the nodes found so far.
const ASKED_MAX: usize = 128;

/// An in-flight Kademlia node lookup.
#[derive(Clone, Debug, Serialize)]
pub struct NodeLookup {
    key: Id,
    settings: Settings,
    paths: Vec<BTreeMap<Id, Candidate>>,
    /// The index of the path that queried each node.
    asked: BTreeMap<Node, usize>,
    /// The nodes that responded and their hop counts, keyed by distance to the key.
    answered: BTreeMap<Id, (Node, u32)>,
    timeouts: u32,
}

/// An entry of a path's shortlist.
#[derive(Clone, Copy, Debug, Serialize)]
struct Candidate {
    node: Node,
    /// The length of the chain of responses through which the lookup learned of this node.
    hops: u32,
    state: State,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
enum State {
    Known,
    Asked,
    Answered,
}

impl NodeLookup {
    /// Creates a lookup of `key` whose first candidates are `from`. `me` is the initiator, if the result may list it.
    pub fn of(key: Id, from: impl IntoIterator<Item = Node>, me: Option<Node>, settings: Settings) -> Self {
        let mut paths = vec![BTreeMap::new(); settings.paths.max(1)];
        for (place, node) in from.into_iter().enumerate() {
            let path = place % paths.len();
            paths[path].insert(node.id().xor(key), Candidate { node, hops: 0, state: State::Known });
        }
        let answered = me.into_iter().map(|me| (me.id().xor(key), (me, 0))).collect();
        Self { key, settings, paths, asked: BTreeMap::new(), answered, timeouts: 0 }
    }

    /// Returns the key being looked up.
    #[must_use]
    pub const fn key(&self) -> Id {
        self.key
    }

    /// Returns the hop count: the length of the chain of responses that led to the nearest node that responded.
    #[must_use]
    pub fn hops(&self) -> u32 {
        self.answered.first_key_value().map_or(0, |(_, (_, hops))| *hops)
    }

    /// Returns the number of queries that timed out.
    #[must_use]
    pub const fn timeouts(&self) -> u32 {
        self.timeouts
    }

    /// Handles a response from `from` that lists `nodes`.
    pub fn hear(&mut self, from: Node, nodes: impl IntoIterator<Item = Node>) -> Next {
        let (distance, size) = (from.id().xor(self.key), self.settings.bucket);
        let Some(&path) = self.asked.get(&from) else { return self.go_on() };
        let candidate = self.paths[path].get_mut(&distance);
        let hops = candidate.map_or(0, |candidate| {
            candidate.state = State::Answered;
            candidate.hops
        });
        self.answered.entry(distance).or_insert((from, hops));
        let list = &mut self.paths[path];
        for node in nodes {
            let new = Candidate { node, hops: hops + 1, state: State::Known };
            list.entry(node.id().xor(self.key)).or_insert(new);
            if list.len() > size {
                list.pop_last();
            }
        }
        self.go_on()
    }

    /// Handles the timeout of a query.
    pub fn give_up(&mut self, node: Node) -> Next {
        self.timeouts += 1;
        let distance = node.id().xor(self.key);
        self.paths.iter_mut().for_each(|path| _ = path.remove(&distance));
        self.go_on()
    }

    /// Returns the nodes to query on all paths, or the result once every path has exhausted its shortlist.
    pub fn go_on(&mut self) -> Next {
        let mut ask = SmallVec::new();
        let mut is_waiting = false;
        for path in 0..self.paths.len() {
            let mut open = self.paths[path].values().filter(|candidate| candidate.state == State::Asked).count();
            while open < self.settings.alpha
                && let Some(node) = self.next_of(path)
            {
                ask.push(node);
                open += 1;
            }
            is_waiting |= open > 0;
        }
        if is_waiting {
            return Next::Ask(ask);
        }
        let owners: Vec<Node> = self.answered.values().take(self.settings.bucket).map(|&(node, _)| node).collect();
        if owners.is_empty() { Next::Failed } else { Next::Done { before: None, owners } }
    }

    /// Returns the nearest candidate on `path` that no path has queried yet, and marks it as queried.
    fn next_of(&mut self, path: usize) -> Option<Node> {
        if self.asked.len() >= ASKED_MAX * self.paths.len() {
            return None;
        }
        loop {
            let mut candidates = self.paths[path].iter_mut();
            let (&distance, next) = candidates.find(|(_, candidate)| candidate.state == State::Known)?;
            let node = next.node;
            if let std::collections::btree_map::Entry::Vacant(free) = self.asked.entry(node) {
                free.insert(path);
                next.state = State::Asked;
                return Some(node);
            }
            // Another path has already queried this node.
            self.paths[path].remove(&distance);
        }
    }
}

#[cfg(test)]
mod tests {
    use rumormill_core::PeerId;

    use super::*;

    /// Returns nodes sorted by their XOR distance to the key.
    fn nodes(key: Id, count: u64) -> Vec<Node> {
        let mut nodes: Vec<Node> = (1..=count).map(|number| Node::new(PeerId(number), 0)).collect();
        nodes.sort_by_key(|node| node.id().xor(key));
        nodes
    }

    fn asked(next: Next) -> Vec<Node> {
        match next {
            Next::Ask(nodes) => nodes.to_vec(),
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn a_lookup_ends_when_the_nearest_nodes_have_responded() {
        let key = Id::of(b"key");
        let near = nodes(key, 40);
        let settings = Settings { bucket: 3, alpha: 2, paths: 1 };
        let mut lookup = NodeLookup::of(key, [near[20], near[10], near[30]], None, settings);
        assert_eq!(asked(lookup.go_on()), [near[10], near[20]]);
        let next = asked(lookup.hear(near[10], [near[5], near[2], near[10]]));
        assert_eq!(next, [near[2], near[5]], "a query to a node that left the shortlist frees its slot");
        assert_eq!(asked(lookup.give_up(near[2])), []);
        assert_eq!(asked(lookup.hear(near[5], [near[2], near[1]])), [near[1]], "a failed node is not queried again");
        let done = lookup.hear(near[1], []);
        assert_eq!(done, Next::Done { before: None, owners: vec![near[1], near[5], near[10]] });
        assert_eq!((lookup.hops(), lookup.timeouts()), (2, 1));
    }

    #[test]
    fn lookup_paths_are_node_disjoint() {
        let key = Id::of(b"key");
        let near = nodes(key, 200);
        let settings = Settings { bucket: 8, alpha: 1, paths: 2 };
        let mut lookup = NodeLookup::of(key, near[100..108].iter().copied(), None, settings);
        let (mut seen, mut open) = (std::collections::BTreeSet::new(), asked(lookup.go_on()));
        assert_eq!(open, [near[100], near[101]]);
        while let Some(node) = open.pop() {
            assert!(seen.insert(node), "{node:?} is asked twice");
            // One path gets misleading responses, while the other learns of the nearest nodes.
            let named = if node == near[100] { &near[150..158] } else { &near[..8] };
            match lookup.hear(node, named.iter().copied()) {
                Next::Ask(more) => open.extend(more),
                Next::Done { owners, .. } => return assert_eq!(owners, near[..8]),
                Next::Failed => panic!("the lookup failed"),
            }
        }
        panic!("the lookup does not terminate");
    }

    #[test]
    fn a_lookup_without_known_peers_returns_the_local_node() {
        let me = Node::new(PeerId(1), 0);
        let mut lookup = NodeLookup::of(Id::of(b"key"), [], Some(me), Settings::default());
        assert_eq!(lookup.go_on(), Next::Done { before: None, owners: vec![me] });
        assert_eq!(NodeLookup::of(me.id(), [], None, Settings::default()).go_on(), Next::Failed);
    }
}
