//! Searches for an order of each key's writes under which the dependency graph has no forbidden cycle.
//!
//! Reads reveal only part of that order, and deciding the rest is NP-complete (Papadimitriou, JACM 26(4), 1979). The
//! search keeps the graph in a topological order (Pearce and Kelly, JEA 11, 2007), which also orders the writes. It
//! branches only on pairs of writes that this order gets wrong, and backjumps to the decisions that caused a cycle.

use std::cmp::Reverse;
use std::collections::{BTreeSet, BinaryHeap};

use super::cycles::{Graph, RW};
use super::{Consistency, Entry};

/// A committed transaction's last write to a key, and the transactions that read it.
pub(super) struct Version {
    pub(super) writer: u32,
    pub(super) readers: Vec<u32>,
}

pub(super) enum Found {
    Order,
    /// Every order has a forbidden cycle among these transactions.
    Cycles(BTreeSet<u32>),
    Undecided,
}

/// The decision of an edge that holds in every order.
const KNOWN: u32 = u32::MAX;

/// The search may take this many steps for each dependency that the graph may have.
const STEPS_PER_EDGE: usize = 16;

/// Searches for an order of each key's versions that satisfies the model. The graph must have no forbidden cycle.
pub(super) fn search(graph: &Graph, entries: &[Entry<'_>], keys: &[Vec<Version>], model: Consistency) -> Found {
    let mut search = Search::new(graph, model);
    if !search.sort(entries) {
        return Found::Undecided;
    }
    loop {
        let mut is_settled = true;
        for versions in keys {
            let mut ordered = Vec::from_iter(versions);
            ordered.sort_unstable_by_key(|version| search.position[search.commit(version.writer) as usize]);
            for &[earlier, later] in ordered.array_windows() {
                search.steps += 1 + earlier.readers.len();
                if search.has_order(earlier, later) || search.has_order(later, earlier) {
                    continue;
                }
                is_settled = false;
                if let Err(found) = search.decide(earlier, later) {
                    return found;
                }
            }
        }
        if is_settled {
            return Found::Order;
        }
    }
}

/// The decisions that cannot all hold, and the transactions on the cycles that show it.
#[derive(Default)]
struct Conflict {
    decisions: BTreeSet<u32>,
    txns: BTreeSet<u32>,
}

/// The choice that one version precedes another.
struct Decision<'a> {
    earlier: &'a Version,
    later: &'a Version,
    /// The number of decided edges before this decision.
    edges: usize,
    /// Why the opposite choice has failed, if it was tried.
    refutation: Option<Conflict>,
}

/// Under snapshot isolation, a transaction has a node for its start and one for its commit. A cycle through those is a
/// cycle of transactions without two adjacent anti-dependencies. Otherwise both are one node.
struct Search<'a> {
    nodes_per_txn: u32,
    txns: u32,
    /// For each node, the targets of its edges, each with its decision.
    successors: Vec<Vec<(u32, u32)>>,
    predecessors: Vec<Vec<(u32, u32)>>,
    /// Each node's place in a topological order.
    position: Vec<u32>,
    /// For each node that the current traversal has reached, the node before it and the decision of their edge.
    reached_by: Vec<Option<(u32, u32)>>,
    decisions: Vec<Decision<'a>>,
    decided_edges: Vec<(u32, u32)>,
    steps: usize,
    steps_max: usize,
}

impl<'a> Search<'a> {
    fn new(graph: &Graph, model: Consistency) -> Self {
        let nodes_per_txn = if model.is_snapshot() { 2 } else { 1 };
        let nodes = graph.nodes() * nodes_per_txn as usize;
        let mut search = Self {
            nodes_per_txn,
            txns: graph.txns,
            successors: vec![Vec::new(); nodes],
            predecessors: vec![Vec::new(); nodes],
            position: vec![0; nodes],
            reached_by: vec![None; nodes],
            decisions: Vec::new(),
            decided_edges: Vec::new(),
            steps: 0,
            steps_max: graph.limit.saturating_mul(STEPS_PER_EDGE),
        };
        if model.is_snapshot() {
            for node in 0..graph.nodes() as u32 {
                search.link(search.start(node), search.commit(node), KNOWN);
            }
        }
        for (from, to, kind) in graph.dependencies(model.orders) {
            if kind == RW {
                search.link(search.start(from), search.commit(to), KNOWN);
            } else {
                search.link(search.commit(from), search.start(to), KNOWN);
            }
        }
        search
    }

    fn start(&self, txn: u32) -> u32 {
        txn * self.nodes_per_txn
    }

    fn commit(&self, txn: u32) -> u32 {
        self.start(txn + 1) - 1
    }

    fn link(&mut self, from: u32, to: u32, decision: u32) {
        self.successors[from as usize].push((to, decision));
        self.predecessors[to as usize].push((from, decision));
    }

    /// Sorts the nodes topologically, and otherwise by completion, which is close to the true order in most databases.
    /// Returns whether the graph is acyclic.
    fn sort(&mut self, entries: &[Entry<'_>]) -> bool {
        let nodes_per_txn = self.nodes_per_txn;
        let by_time = |node: u32| {
            let operation = entries.get((node / nodes_per_txn) as usize).map(|entry| entry.operation);
            Reverse((operation.map(|operation| operation.acknowledged().unwrap_or(operation.invoked)), node))
        };
        let mut waiting = Vec::from_iter(self.predecessors.iter().map(Vec::len));
        let sources = (0..waiting.len() as u32).filter(|&node| waiting[node as usize] == 0);
        let mut ready = BinaryHeap::from_iter(sources.map(by_time));
        let mut count = 0;
        while let Some(Reverse((_, node))) = ready.pop() {
            self.position[node as usize] = count;
            count += 1;
            for &(next, _) in &self.successors[node as usize] {
                waiting[next as usize] -= 1;
                if waiting[next as usize] == 0 {
                    ready.push(by_time(next));
                }
            }
        }
        count as usize == waiting.len()
    }

    /// Returns the edges that follow if `earlier` precedes `later`.
    fn edges(&self, earlier: &Version, later: &Version) -> Vec<(u32, u32)> {
        let mut edges = vec![(self.commit(earlier.writer), self.start(later.writer))];
        for &reader in &earlier.readers {
            if reader != later.writer {
                edges.push((self.start(reader), self.commit(later.writer)));
            }
        }
        edges
    }

    fn is_forward(&self, from: u32, to: u32) -> bool {
        self.position[from as usize] < self.position[to as usize]
    }

    /// Whether the current order of the nodes lets `earlier` precede `later`.
    fn has_order(&self, earlier: &Version, later: &Version) -> bool {
        self.edges(earlier, later).into_iter().all(|(from, to)| self.is_forward(from, to))
    }

    /// Orders two versions, or else revises an earlier decision. An error ends the search.
    fn decide(&mut self, earlier: &'a Version, later: &'a Version) -> Result<(), Found> {
        self.decisions.push(Decision { earlier, later, edges: self.decided_edges.len(), refutation: None });
        while self.steps < self.steps_max {
            match self.apply_last_decision() {
                Ok(()) => return Ok(()),
                Err(conflict) => self.backjump(conflict).map_err(Found::Cycles)?,
            }
        }
        Err(Found::Undecided)
    }

    fn apply_last_decision(&mut self) -> Result<(), Conflict> {
        let index = self.decisions.len() - 1;
        for (from, to) in self.edges(self.decisions[index].earlier, self.decisions[index].later) {
            self.steps += 1;
            if let Err(mut conflict) = self.move_before(from, to) {
                conflict.decisions.insert(index as u32);
                return Err(conflict);
            }
            self.link(from, to, index as u32);
            self.decided_edges.push((from, to));
        }
        Ok(())
    }

    /// Reverses the latest decision of the conflict that has an untried choice, and drops all later ones. If there is
    /// none, returns the transactions that refute all choices.
    fn backjump(&mut self, mut conflict: Conflict) -> Result<(), BTreeSet<u32>> {
        while let Some(index) = conflict.decisions.pop_last() {
            self.decisions.truncate(index as usize + 1);
            let decision = &mut self.decisions[index as usize];
            for (from, to) in self.decided_edges.drain(decision.edges..) {
                self.successors[from as usize].pop();
                self.predecessors[to as usize].pop();
            }
            // An anti-dependency holds only because of the write that was read, which its cycle need not contain.
            conflict.txns.extend([decision.earlier.writer, decision.later.writer]);
            self.steps += conflict.decisions.len() + conflict.txns.len();
            let Some(refutation) = decision.refutation.take() else {
                std::mem::swap(&mut decision.earlier, &mut decision.later);
                decision.refutation = Some(conflict);
                return Ok(());
            };
            conflict.decisions.extend(refutation.decisions);
            conflict.txns.extend(refutation.txns);
        }
        Err(conflict.txns)
    }

    /// Changes the topological order so that `from` precedes `to`, unless a path leads from `to` to `from`.
    fn move_before(&mut self, from: u32, to: u32) -> Result<(), Conflict> {
        if self.is_forward(from, to) {
            return Ok(());
        }
        let between = self.position[to as usize]..=self.position[from as usize];
        let mut after = self.traverse(to, &between, true);
        let cycle = self.reached_by[from as usize].map(|_| self.path(to, from));
        self.forget(&after);
        if let Some(conflict) = cycle {
            return Err(conflict);
        }
        let mut moved = self.traverse(from, &between, false);
        self.forget(&moved);
        moved.sort_unstable_by_key(|&node| self.position[node as usize]);
        after.sort_unstable_by_key(|&node| self.position[node as usize]);
        moved.extend(after);
        let mut places = Vec::from_iter(moved.iter().map(|&node| self.position[node as usize]));
        places.sort_unstable();
        for (node, place) in moved.into_iter().zip(places) {
            self.position[node as usize] = place;
        }
        Ok(())
    }

    /// Returns the nodes that a breadth-first search reaches from `root` within these positions.
    fn traverse(&mut self, root: u32, between: &std::ops::RangeInclusive<u32>, is_forward: bool) -> Vec<u32> {
        let neighbors = if is_forward { &self.successors } else { &self.predecessors };
        self.reached_by[root as usize] = Some((root, KNOWN));
        let mut reached = vec![root];
        let mut visited = 0;
        while let Some(&node) = reached.get(visited) {
            visited += 1;
            self.steps += 1 + neighbors[node as usize].len();
            for &(next, decision) in &neighbors[node as usize] {
                if between.contains(&self.position[next as usize]) && self.reached_by[next as usize].is_none() {
                    self.reached_by[next as usize] = Some((node, decision));
                    reached.push(next);
                }
            }
        }
        reached
    }

    fn forget(&mut self, reached: &[u32]) {
        for &node in reached {
            self.reached_by[node as usize] = None;
        }
    }

    /// Returns the decisions and transactions on the path by which the traversal from `root` has reached `end`.
    fn path(&self, root: u32, end: u32) -> Conflict {
        let mut conflict = Conflict::default();
        let mut node = end;
        while let Some((previous, decision)) = self.reached_by[node as usize] {
            if node / self.nodes_per_txn < self.txns {
                conflict.txns.insert(node / self.nodes_per_txn);
            }
            if decision != KNOWN {
                conflict.decisions.insert(decision);
            }
            if node == root {
                break;
            }
            node = previous;
        }
        conflict
    }
}
