//! The weighted overlay graph and its shortest paths.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use serde::{Deserialize, Serialize};
use smallvec::SmallVec;

/// The cost of an unreachable node, `HUGE_DELAY` in egoTracker's API document. It far exceeds any path's cost, so nodes
/// restore reachability before anything else, and a disconnected overlay heals.
pub const UNREACHABLE: f64 = 2_147_482_647.0;

/// The cost metric of links and paths. Lower is always better.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Metric {
    /// One-way delay in milliseconds, summed along a path.
    #[default]
    Delay,
    /// The load of the link's source node, summed along a path.
    Load,
    /// Available bandwidth in Mbit/s, negated so that lower is better. A path has the cost of its bottleneck link.
    Bandwidth,
}

impl Metric {
    /// Returns the cost of a path extended by one link.
    #[must_use]
    pub fn extend(self, path: f64, link: f64) -> f64 {
        match self {
            Self::Delay | Self::Load => path + link,
            Self::Bandwidth => path.max(link),
        }
    }

    /// Returns the cost of the empty path.
    #[must_use]
    pub const fn nothing(self) -> f64 {
        match self {
            Self::Delay | Self::Load => 0.0,
            Self::Bandwidth => f64::NEG_INFINITY,
        }
    }

    /// Encodes a cost for a link state, in thousandths of its unit. Bandwidth is encoded as a positive number.
    #[must_use]
    pub fn said(self, cost: f64) -> u32 {
        (1_000.0 * if self == Self::Bandwidth { -cost } else { cost }) as u32
    }

    /// Decodes a cost from a link state.
    #[must_use]
    pub fn heard(self, said: u32) -> f64 {
        let cost = f64::from(said) / 1_000.0;
        if self == Self::Bandwidth { -cost } else { cost }
    }
}

/// A weighted directed graph whose nodes are numbered from 0.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Graph(Vec<SmallVec<(usize, f64), 4>>);

impl Graph {
    /// Creates a graph without links.
    ///
    /// # Panics
    /// If `nodes` exceeds 2^20.
    #[must_use]
    pub fn new(nodes: usize) -> Self {
        assert!(nodes as u64 <= NODE_MASK + 1, "a graph of {nodes} nodes");
        Self(vec![SmallVec::new(); nodes])
    }

    /// Returns the number of nodes.
    #[must_use]
    pub const fn count(&self) -> usize {
        self.0.len()
    }

    /// Returns a node's links, as (target, cost).
    #[must_use]
    pub fn links(&self, node: usize) -> &[(usize, f64)] {
        &self.0[node]
    }

    /// Replaces a node's links.
    pub fn set(&mut self, node: usize, links: impl IntoIterator<Item = (usize, f64)>) {
        self.0[node].clear();
        self.0[node].extend(links);
    }

    /// Returns each node's in-degree, ignoring the links of node `without`.
    #[must_use]
    pub fn in_degrees(&self, without: usize) -> Vec<usize> {
        let mut degrees = vec![0; self.count()];
        let others = self.0.iter().enumerate().filter(|(node, _)| *node != without);
        others.flat_map(|(_, links)| links).for_each(|(to, _)| degrees[*to] += 1);
        degrees
    }

    /// Returns the cost of the best path from `from` to each node, or infinity if there is none (Dijkstra 1959). The
    /// links of `without` are ignored, which gives the residual graph of EGOIST, section 2.
    #[must_use]
    pub fn costs(&self, metric: Metric, from: usize, without: Option<usize>) -> Vec<f64> {
        let mut costs = vec![f64::INFINITY; self.count()];
        self.visit(metric, [(from, metric.nothing())], without, &mut costs, |_, _| {});
        costs
    }

    /// Updates `costs`, the path costs from node `me`, as if that node also had `links`.
    pub(super) fn relax(
        &self,
        metric: Metric,
        links: impl IntoIterator<Item = (usize, f64)>,
        me: usize,
        costs: &mut [f64],
    ) {
        self.visit(metric, links, Some(me), costs, |_, _| {});
    }

    /// Returns the best path between two nodes, including both.
    #[must_use]
    pub fn path(&self, metric: Metric, from: usize, to: usize) -> Option<Vec<usize>> {
        let (mut costs, mut before) = (vec![f64::INFINITY; self.count()], vec![usize::MAX; self.count()]);
        self.visit(metric, [(from, metric.nothing())], None, &mut costs, |node, by| before[node] = by);
        let mut path = vec![to];
        while let Some(&last) = path.last().filter(|last| **last != from) {
            path.push(Some(before[last]).filter(|before| *before != usize::MAX)?);
        }
        path.reverse();
        Some(path)
    }

    /// Runs Dijkstra's algorithm from the (node, initial cost) pairs in `from`. Visits only nodes whose cost improves.
    fn visit(
        &self,
        metric: Metric,
        from: impl IntoIterator<Item = (usize, f64)>,
        without: Option<usize>,
        costs: &mut [f64],
        mut reached: impl FnMut(usize, usize),
    ) {
        let mut open = BinaryHeap::new();
        for (node, cost) in from {
            if cost < costs[node] {
                costs[node] = cost;
                open.push(Reverse(heap_key(cost, node)));
            }
        }
        while let Some(Reverse(next)) = open.pop() {
            let node = (next & NODE_MASK) as usize;
            let cost = costs[node];
            // Skip stale heap entries, and do not follow the links of `without`.
            if next != heap_key(cost, node) || Some(node) == without {
                continue;
            }
            for &(to, link) in &self.0[node] {
                let cost = metric.extend(cost, link);
                if cost < costs[to] {
                    costs[to] = cost;
                    reached(to, node);
                    open.push(Reverse(heap_key(cost, to)));
                }
            }
        }
    }

    /// Returns whether each of these nodes can reach every other one.
    #[must_use]
    pub fn connects(&self, nodes: &[usize]) -> bool {
        let Some(&first) = nodes.first() else { return true };
        let mut back = vec![Vec::new(); self.count()];
        for (node, links) in self.0.iter().enumerate() {
            links.iter().for_each(|&(to, _)| back[to].push(node));
        }
        let reaches_all = |next: &dyn Fn(usize) -> Vec<usize>| {
            let (mut seen, mut open) = (vec![false; self.count()], vec![first]);
            seen[first] = true;
            while let Some(node) = open.pop() {
                for to in next(node) {
                    if !std::mem::replace(&mut seen[to], true) {
                        open.push(to);
                    }
                }
            }
            nodes.iter().all(|&node| seen[node])
        };
        reaches_all(&|node| self.0[node].iter().map(|link| link.0).collect()) && reaches_all(&|node| back[node].clone())
    }
}

/// The bits of a heap key that hold the node index.
const NODE_MASK: u64 = (1 << 20) - 1;

/// Packs a cost and a node into one heap key ordered by cost, which makes the heap twice as fast. Costs within a
/// billionth of each other may compare as equal; a node may then be visited twice, but the result stays exact.
const fn heap_key(cost: f64, node: usize) -> u64 {
    // The order-preserving bit transformation of `f64::total_cmp`.
    let bits = cost.to_bits();
    let in_order = bits ^ if bits >> 63 == 1 { u64::MAX } else { 1 << 63 };
    in_order & !NODE_MASK | node as u64
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The ring 0 → 1 → 2 → 3 → 0, and an expensive link from 0 to 3.
    fn ring() -> Graph {
        let mut graph = Graph::new(4);
        graph.set(0, [(1, 1.0), (3, 9.0)]);
        graph.set(1, [(2, 2.0)]);
        graph.set(2, [(3, 3.0)]);
        graph.set(3, [(0, 4.0)]);
        graph
    }

    #[test]
    fn path_cost_is_total_delay_or_bottleneck_bandwidth() {
        let graph = ring();
        assert_eq!(graph.costs(Metric::Delay, 0, None), [0.0, 1.0, 3.0, 6.0]);
        assert_eq!(graph.path(Metric::Delay, 0, 3), Some(vec![0, 1, 2, 3]));
        let mut wide = ring();
        (0..4).for_each(|node| {
            let links: Vec<_> = graph.links(node).iter().map(|&(to, bandwidth)| (to, -bandwidth)).collect();
            wide.set(node, links);
        });
        assert_eq!(wide.costs(Metric::Bandwidth, 0, None)[1..], [-1.0, -1.0, -9.0]);
        assert_eq!(wide.path(Metric::Bandwidth, 0, 3), Some(vec![0, 3]));
    }

    #[test]
    fn removing_outgoing_links_can_disconnect_the_graph() {
        let mut graph = ring();
        assert_eq!(graph.costs(Metric::Delay, 1, Some(2)), [f64::INFINITY, 0.0, 2.0, f64::INFINITY]);
        assert_eq!(graph.in_degrees(0), [1, 0, 1, 1]);
        assert!(graph.connects(&[0, 1, 2, 3]));
        graph.set(2, []);
        assert!(!graph.connects(&[0, 1, 2, 3]) && graph.connects(&[]));
        assert_eq!(graph.path(Metric::Delay, 1, 0), None);
    }
}
