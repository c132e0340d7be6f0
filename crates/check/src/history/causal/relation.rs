//! A transitively closed order on the operations of a history.

use std::collections::VecDeque;

use super::super::OperationId;
use super::super::index::{Index, Node, Source};

/// The size limit of a transitive closure, in 4-byte vector clock entries (512 MiB). This is enough for 10,000
/// operations in 10,000 sessions.
const CLOSURE_MAX: usize = 1 << 27;

/// The reason for an edge.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in super::super) enum Why {
    /// Both operations belong to one session.
    Session,
    /// The second operation's session received a session token that covers the first operation.
    Token,
    /// The second operation read the first one's write.
    Reads,
    /// A conflict between two writes to one key: this read returned the second although the first was in its past.
    Conflict(Node),
    /// Both operations write the same key, and the second has the higher version.
    Version,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in super::super) struct Edge {
    pub from: Node,
    pub to: Node,
    pub why: Why,
}

/// The transitive closure of session order, reads-from and additional edges.
///
/// Sessions are chains, so an operation's past is a prefix of each chain. It is therefore stored as a vector clock: one
/// length per chain instead of one bit per operation.
pub(in super::super) struct Relation<'i, 'a> {
    pub index: &'i Index<'a>,
    /// The additional edges, indexed by target.
    further: Vec<Vec<Edge>>,
    /// One vector clock per operation. Each entry counts one chain's operations in its past, including itself.
    past: Vec<u32>,
}

/// The reason why a relation cannot be built.
pub(in super::super) enum NoOrder {
    Cycle(Vec<Edge>),
    TooLarge,
}

impl<'i, 'a> Relation<'i, 'a> {
    /// Builds the closure with these additional edges.
    pub fn new(index: &'i Index<'a>, edges: &[Edge]) -> Result<Self, NoOrder> {
        let size = index.len().saturating_mul(index.chains.len());
        if size > CLOSURE_MAX {
            return Err(NoOrder::TooLarge);
        }
        let mut further = vec![Vec::new(); index.len()];
        for edge in edges {
            further[edge.to as usize].push(*edge);
        }
        let mut relation = Self { index, further, past: Vec::new() };
        let order = relation.topological().map_err(|stuck| NoOrder::Cycle(relation.short_cycle(&stuck)))?;
        relation.past = vec![0; size];
        for node in order {
            relation.close(node);
        }
        Ok(relation)
    }

    /// Returns the additional edges.
    pub fn further(&self) -> impl Iterator<Item = Edge> {
        self.further.iter().flatten().copied()
    }

    /// Returns the updates that a set read is inferred to have observed.
    pub fn observed_by(&self, read: Node) -> impl Iterator<Item = Node> {
        self.further[read as usize].iter().filter(|edge| edge.why == Why::Reads).map(|edge| edge.from)
    }

    /// Returns an operation's vector clock, which counts the operation itself.
    pub fn past(&self, node: Node) -> &[u32] {
        let width = self.index.chains.len();
        &self.past[node as usize * width..][..width]
    }

    /// Returns a call's vector clock without the call itself, or `None` if nothing is known about its past.
    pub fn before_call(&self, call: OperationId) -> Option<Vec<u32>> {
        let Some(node) = self.index.node(call) else {
            let before = self.index.unseen.get(&call).copied().flatten();
            return before.map(|before| self.past(before).to_vec());
        };
        let mut past = self.past(node).to_vec();
        let (chain, place) = self.index.place[node as usize];
        past[chain as usize] = place;
        Some(past)
    }

    /// Returns whether `first` precedes or equals `second`.
    pub fn is_before(&self, first: Node, second: Node) -> bool {
        self.is_in(first, self.past(second))
    }

    /// Returns whether the vector clock `past` covers an operation.
    pub fn is_in(&self, node: Node, past: &[u32]) -> bool {
        let (chain, place) = self.index.place[node as usize];
        past[chain as usize] > place
    }

    /// Returns, for each chain, the last write to the key of `node` that is in the causal past of `node`.
    pub fn last_writes(&self, node: Node) -> impl Iterator<Item = Node> {
        self.last_writes_in(self.past(node), node)
    }

    /// Like `last_writes`, but searches the past given by the vector clock `past`.
    pub fn last_writes_in(&self, past: &[u32], node: Node) -> impl Iterator<Item = Node> {
        let key = self.index.key[node as usize] as usize;
        let writes = self.index.writes[key].iter();
        writes.filter_map(|(chain, writes)| self.index.last_before(writes, past[*chain as usize]))
    }

    /// Returns a path from an operation to a later one, with the fewest edges between sessions.
    pub fn path(&self, first: Node, second: Node) -> Vec<Edge> {
        self.search(first, second).unwrap_or_default()
    }

    fn close(&mut self, node: Node) {
        let width = self.index.chains.len();
        let mut row = vec![0; width];
        for edge in self.edges_into(node) {
            let other = &self.past[edge.from as usize * width..][..width];
            for (mine, theirs) in row.iter_mut().zip(other) {
                *mine = (*mine).max(*theirs);
            }
        }
        let (chain, place) = self.index.place[node as usize];
        row[chain as usize] = place + 1;
        self.past[node as usize * width..][..width].copy_from_slice(&row);
    }

    fn edges_into(&self, node: Node) -> impl Iterator<Item = Edge> {
        let at = node as usize;
        let session = self.index.before[at].map(|from| Edge { from, to: node, why: Why::Session });
        let reads = match self.index.source[at] {
            Source::Write(from) => Some(Edge { from, to: node, why: Why::Reads }),
            _ => None,
        };
        let token = self.index.after[at].map(|from| Edge { from, to: node, why: Why::Token });
        session.into_iter().chain(token).chain(reads).chain(self.further[at].iter().copied())
    }

    /// Sorts the operations topologically (Kahn, CACM 5(11), 1962). On failure, flags the nodes reachable from a cycle.
    fn topological(&self) -> Result<Vec<Node>, Vec<bool>> {
        let mut next = vec![Vec::new(); self.index.len()];
        let mut waits_for = vec![0_u32; self.index.len()];
        for node in self.index.nodes() {
            for edge in self.edges_into(node) {
                next[edge.from as usize].push(node);
                waits_for[node as usize] += 1;
            }
        }
        let mut order: Vec<Node> = self.index.nodes().filter(|&node| waits_for[node as usize] == 0).collect();
        let mut done = 0;
        while let Some(&node) = order.get(done) {
            done += 1;
            for &later in &next[node as usize] {
                waits_for[later as usize] -= 1;
                if waits_for[later as usize] == 0 {
                    order.push(later);
                }
            }
        }
        let stuck = || waits_for.iter().map(|&count| count > 0).collect();
        if order.len() == self.index.len() { Ok(order) } else { Err(stuck()) }
    }

    /// Finds a cycle with few cross-session edges. Starts from an arbitrary cycle, and for each cross-session edge into
    /// one of its nodes, searches for the shortest cycle through that edge.
    fn short_cycle(&self, stuck: &[bool]) -> Vec<Edge> {
        const TRIED_MAX: usize = 64;
        let mut best = Vec::new();
        let edges = self.some_cycle(stuck).into_iter().flat_map(|node| self.edges_into(node));
        for edge in edges.filter(|edge| edge.why != Why::Session).take(TRIED_MAX) {
            let Some(mut cycle) = self.search(edge.to, edge.from) else { continue };
            cycle.push(edge);
            if best.is_empty() || length(&cycle) < length(&best) {
                best = cycle;
            }
        }
        best
    }

    /// Returns the nodes of any one cycle, by following edges backward among the `stuck` nodes until a node repeats.
    fn some_cycle(&self, stuck: &[bool]) -> Vec<Node> {
        let Some(start) = self.index.nodes().find(|&node| stuck[node as usize]) else { return Vec::new() };
        let (mut path, mut seen) = (vec![start], vec![false; self.index.len()]);
        let mut at = start;
        while !std::mem::replace(&mut seen[at as usize], true) {
            let Some(edge) = self.edges_into(at).find(|edge| stuck[edge.from as usize]) else { break };
            at = edge.from;
            path.push(at);
        }
        let first = path.iter().position(|&node| node == at).unwrap_or(0);
        path.split_off(first + 1)
    }

    /// Finds a path with the fewest edges between sessions, by a backward 0-1 breadth-first search in which edges
    /// within a session cost nothing.
    fn search(&self, first: Node, second: Node) -> Option<Vec<Edge>> {
        let mut onward: Vec<Option<Edge>> = vec![None; self.index.len()];
        let mut seen = vec![false; self.index.len()];
        let mut open = VecDeque::from([(second, None)]);
        while let Some((node, edge)) = open.pop_front() {
            if std::mem::replace(&mut seen[node as usize], true) {
                continue;
            }
            onward[node as usize] = edge;
            if node == first {
                return Some(self.reconstruct_path(first, second, &onward));
            }
            for edge in self.edges_into(node).filter(|edge| !seen[edge.from as usize]) {
                match edge.why {
                    Why::Session => open.push_front((edge.from, Some(edge))),
                    _ => open.push_back((edge.from, Some(edge))),
                }
            }
        }
        None
    }

    /// Reconstructs the path that a search found, merging consecutive edges within a session.
    fn reconstruct_path(&self, first: Node, second: Node, onward: &[Option<Edge>]) -> Vec<Edge> {
        let mut path: Vec<Edge> = Vec::new();
        let mut at = first;
        while at != second {
            let Some(edge) = onward[at as usize] else { break };
            at = edge.to;
            match path.last_mut() {
                Some(last) if last.why == Why::Session && edge.why == Why::Session => last.to = edge.to,
                _ => path.push(edge),
            }
        }
        path
    }
}

/// The sort key for choosing a cycle to display: cross-session edges, then total edges.
fn length(cycle: &[Edge]) -> (usize, usize) {
    (cycle.iter().filter(|edge| edge.why != Why::Session).count(), cycle.len())
}
