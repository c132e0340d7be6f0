//! The dependency graph of transactions, and the search for short cycles of each shape.

use std::collections::{BTreeMap, VecDeque};

use super::{Analysis, Consistency, Datum, Entry};

/// Bit flags for the edge kinds.
pub(super) const WW: u8 = 1;
pub(super) const WR: u8 = 2;
pub(super) const RW: u8 = 4;
pub(super) const PROCESS: u8 = 8;
pub(super) const REALTIME: u8 = 16;

/// The edge count at which `Graph::add_all` stops adding edges. If no cycle is found then, the verdict is undecided.
pub(super) const EDGES_MAX: usize = 1 << 24;

/// Bounds the cycle search, which starts from at most `max(CANDIDATES_MIN, VISITS_MAX / states)` edges.
const VISITS_MAX: usize = 1 << 22;
const CANDIDATES_MIN: usize = 16;

const UNSEEN: u32 = u32::MAX;

/// Adya's classes of cycles.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Shape {
    /// Only write dependencies.
    G0,
    /// A cycle without anti-dependencies.
    G1c,
    /// A cycle with one anti-dependency.
    Single,
    /// A cycle without two consecutive anti-dependencies.
    Nonadjacent,
    /// Any cycle.
    G2,
}

#[derive(Clone, Copy)]
struct Edge {
    from: u32,
    to: u32,
    kind: u8,
    key: u32,
}

/// The dependency graph. Nodes below `txns` are transactions. The others are auxiliary nodes that link completions in
/// time order, so that real-time order needs only O(n) edges.
pub(super) struct Graph {
    pub(super) txns: u32,
    edges: Vec<Edge>,
    /// For each node, the offset of its first edge in the sorted `edges`.
    starts: Vec<usize>,
    /// The edge count at which `add_all` drops further edges and sets `is_incomplete`.
    pub(super) limit: usize,
    pub(super) is_incomplete: bool,
}

impl Graph {
    pub(super) fn new(txns: usize, limit: usize) -> Self {
        Self { txns: txns as u32, edges: Vec::new(), starts: Vec::new(), limit, is_incomplete: false }
    }

    pub(super) fn add(&mut self, from: u32, to: u32, kind: u8, key: u32) {
        self.edges.extend((from != to).then_some(Edge { from, to, kind, key }));
    }

    pub(super) fn add_all(&mut self, from: u32, targets: &[u32], kind: u8, key: u32) {
        self.is_incomplete |= self.edges.len() >= self.limit;
        if self.edges.len() < self.limit {
            targets.iter().for_each(|&to| self.add(from, to, kind, key));
        }
    }

    /// Adds process-order and real-time edges, then builds the adjacency index.
    pub(super) fn add_client_orders(&mut self, entries: &[Entry<'_>]) {
        let ends = entries.iter().zip(0..).filter_map(|(entry, txn)| Some((entry.operation.acknowledged()?, txn)));
        let mut ends: Vec<(usize, u32)> = ends.collect();
        ends.sort_unstable();
        for (&(_, txn), node) in ends.iter().zip(self.txns..) {
            self.add(txn, node, REALTIME, 0);
            self.add(node, node + 1, REALTIME, 0);
        }
        let mut latest = BTreeMap::new();
        for (entry, txn) in entries.iter().zip(0..) {
            if let Some(last) = ends.partition_point(|&(end, _)| end < entry.operation.invoked).checked_sub(1) {
                self.add(self.txns + last as u32, txn, REALTIME, 0);
            }
            let process = entry.operation.process;
            let before = if entry.is_ok() { latest.insert(process, txn) } else { latest.get(&process).copied() };
            before.into_iter().for_each(|before| self.add(before, txn, PROCESS, 0));
        }
        self.index(ends.len() as u32 + 1);
    }

    /// Sorts the edges and builds the adjacency index. `others` is the number of non-transaction nodes.
    pub(super) fn index(&mut self, others: u32) {
        self.edges.sort_unstable_by_key(|edge| (edge.from, edge.kind, edge.to, edge.key));
        let starts = (0..=self.txns + others).scan(0, |start, node| {
            *start += self.edges[*start..].iter().take_while(|edge| edge.from < node).count();
            Some(*start)
        });
        self.starts = starts.collect();
    }

    /// The number of transactions and auxiliary nodes in an indexed graph.
    pub(super) fn nodes(&self) -> usize {
        self.starts.len() - 1
    }

    /// Returns the source, target and kind of each data dependency, and of each edge of these client orders.
    pub(super) fn dependencies(&self, orders: u8) -> impl Iterator<Item = (u32, u32, u8)> {
        let kinds = WW | WR | RW | orders;
        self.edges.iter().filter(move |edge| edge.kind & kinds != 0).map(|edge| (edge.from, edge.to, edge.kind))
    }

    /// Searches the write-write edges for a cycle. Returns each node's strongly connected component (at index
    /// `2 * node`), and the keys on the edges of a short cycle, if there is one.
    pub(super) fn write_cycle(&self) -> (Vec<u32>, Vec<u32>) {
        let view = View { graph: self, kinds: WW, separates_rw: false };
        let components = view.components();
        let cycle = view.cycle(&components, WW, WW).unwrap_or_default();
        (components, cycle.iter().map(|edge| edge.key).collect())
    }

    /// Reports one cycle of each kind that a model forbids.
    pub(super) fn report_cycles(
        &self,
        models: &[Consistency],
        entries: &[Entry<'_>],
        keys: &[&Datum],
        to: &mut Analysis,
    ) {
        for model in models {
            let whole = View { graph: self, kinds: WW | WR | RW | model.orders, separates_rw: false };
            if whole.is_acyclic() {
                continue;
            }
            for orders in [0, PROCESS, REALTIME].into_iter().filter(|orders| model.orders & orders == *orders) {
                for &shape in model.cycles() {
                    let Some(cycle) = self.cycle(shape, orders) else { continue };
                    let witness = cycle.iter().map(|edge| entries[edge.from as usize].index);
                    let steps = || cycle.iter().map(|edge| describe(edge, entries, keys)).collect::<Vec<_>>();
                    to.report(&name(&cycle), witness, || format!("a cycle: {}", steps().join("; ")));
                }
            }
        }
    }

    /// Finds a cycle of this shape or a more specific one. Consecutive process or real-time edges are merged.
    fn cycle(&self, shape: Shape, orders: u8) -> Option<Vec<Edge>> {
        let (kinds, through) = match shape {
            Shape::G0 => (WW, WW),
            Shape::G1c => (WW | WR, WR),
            _ => (WW | WR | RW, RW),
        };
        let view = View { graph: self, kinds: kinds | orders, separates_rw: shape == Shape::Nonadjacent };
        let mut cycle = view.cycle(&view.components(), through, if shape == Shape::Single { !RW } else { !0 })?;
        let is_order = |edge: &Edge| edge.kind & orders != 0;
        let first = cycle.iter().position(|edge| !is_order(edge))?;
        cycle.rotate_left(first);
        let runs = cycle.chunk_by(|one, next| is_order(one) && is_order(next));
        Some(runs.map(|run| Edge { to: run[run.len() - 1].to, ..run[0] }).collect())
    }
}

fn name(cycle: &[Edge]) -> String {
    let count = |kind| cycle.iter().filter(|edge| edge.kind == kind).count();
    let is_adjacent = cycle.iter().zip(cycle.iter().cycle().skip(1)).any(|(one, next)| one.kind & next.kind == RW);
    let shape = match count(RW) {
        0 if count(WR) == 0 => "G0",
        0 => "G1c",
        1 => "G-single",
        _ if is_adjacent => "G2-item",
        _ => "G-nonadjacent",
    };
    let order = [(REALTIME, "-realtime"), (PROCESS, "-process")].into_iter().find(|&(kind, _)| count(kind) > 0);
    format!("{shape}{}", order.map_or("", |(_, suffix)| suffix))
}

fn describe(edge: &Edge, entries: &[Entry<'_>], keys: &[&Datum]) -> String {
    let [from, to] = [edge.from, edge.to].map(|txn| entries[txn as usize].operation.id);
    let key = || keys[edge.key as usize].brief();
    match edge.kind {
        WW => format!("#{from} wrote key {} before #{to} did (ww)", key()),
        WR => format!("#{from} wrote what #{to} read at key {} (wr)", key()),
        RW => format!("#{from} read key {} without the write of #{to} (rw)", key()),
        PROCESS => format!("#{from} precedes #{to} in its process"),
        _ => format!("#{from} completed before #{to} began"),
    }
}

/// The graph restricted to the edge kinds in `kinds`. A search state is `2 * node`. With `separates_rw`, a node reached
/// by an anti-dependency has state `2 * node + 1`, from which a second anti-dependency cannot be taken.
struct View<'a> {
    graph: &'a Graph,
    kinds: u8,
    separates_rw: bool,
}

impl View<'_> {
    fn states(&self) -> usize {
        2 * self.graph.nodes()
    }

    /// Returns a state's outgoing edges and their target states.
    fn steps(&self, state: usize) -> impl Iterator<Item = (Edge, usize)> {
        let edges = &self.graph.edges[self.graph.starts[state / 2]..self.graph.starts[state / 2 + 1]];
        let kinds = if state % 2 == 1 { self.kinds & !RW } else { self.kinds };
        let next = |edge: &Edge| 2 * edge.to as usize + usize::from(self.separates_rw && edge.kind == RW);
        edges.iter().filter(move |edge| edge.kind & kinds != 0).map(move |edge| (*edge, next(edge)))
    }

    fn is_acyclic(&self) -> bool {
        let components = self.components();
        (0..self.states())
            .step_by(2)
            .all(|state| self.steps(state).all(|(_, next)| components[next] != components[state]))
    }

    /// Finds a short cycle whose first edge has a kind in `first` and whose other edges have kinds in `rest`. The
    /// search may miss a cycle unless `rest` includes every kind in the view.
    fn cycle(&self, components: &[u32], first: u8, rest: u8) -> Option<Vec<Edge>> {
        let candidates = (0..2 * self.graph.txns as usize).flat_map(|state| {
            let closes =
                move |(edge, next): &(Edge, usize)| edge.kind & first != 0 && components[*next] == components[state];
            self.steps(state).filter(closes).map(move |(edge, next)| (state, edge, next))
        });
        let cycles =
            candidates.take(CANDIDATES_MIN.max(VISITS_MAX / self.states().max(1))).filter_map(|(state, edge, next)| {
                Some([edge].into_iter().chain(self.path(next, state, rest, components)?).collect::<Vec<_>>())
            });
        cycles.min_by_key(|cycle| cycle.iter().filter(|edge| edge.to < self.graph.txns).count())
    }

    /// Finds the path through the fewest transactions, staying within one strongly connected component.
    fn path(&self, from: usize, to: usize, kinds: u8, components: &[u32]) -> Option<Vec<Edge>> {
        let mut reached_by = vec![None; self.states()];
        let mut queue = VecDeque::from([from]);
        while reached_by[to].is_none() {
            let state = queue.pop_front()?;
            for (edge, next) in self.steps(state).filter(|(edge, _)| edge.kind & kinds != 0) {
                if next != from && components[next] == components[to] && reached_by[next].is_none() {
                    reached_by[next] = Some((state, edge));
                    if edge.to < self.graph.txns { queue.push_back(next) } else { queue.push_front(next) }
                }
            }
        }
        let backwards = std::iter::successors(reached_by[to], |(state, _)| reached_by[*state]);
        let mut path: Vec<Edge> = backwards.map(|(_, edge)| edge).collect();
        path.reverse();
        Some(path)
    }

    /// Numbers the strongly connected components (Tarjan, SIAM J. Comput. 1(2), 1972), without recursion.
    fn components(&self) -> Vec<u32> {
        let (mut components, mut lowest) = (vec![UNSEEN; self.states()], vec![UNSEEN; self.states()]);
        let (mut open, mut path, mut count) = (Vec::new(), Vec::new(), 0);
        for root in (0..self.states()).step_by(2) {
            let mut entered = (lowest[root] == UNSEEN).then_some(root);
            loop {
                if let Some(state) = entered.take() {
                    lowest[state] = count;
                    open.push(state);
                    path.push((state, count, self.steps(state)));
                    count += 1;
                }
                let Some((state, number, steps)) = path.last_mut() else { break };
                let (state, number) = (*state, *number);
                match steps.next() {
                    Some((_, next)) if lowest[next] == UNSEEN => entered = Some(next),
                    Some((_, next)) if components[next] == UNSEEN => lowest[state] = lowest[state].min(lowest[next]),
                    Some(_) => {}
                    None => {
                        path.pop();
                        while lowest[state] == number && components[state] == UNSEEN {
                            open.pop().into_iter().for_each(|member| components[member] = number);
                        }
                        path.last()
                            .into_iter()
                            .for_each(|(parent, ..)| lowest[*parent] = lowest[*parent].min(lowest[state]));
                    }
                }
            }
        }
        components
    }
}
