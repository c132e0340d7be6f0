//! The input of a neighbor selection policy: one node's view of the overlay.

use super::graph::{Graph, Metric};

/// A node's view of the overlay when it rewires. Nodes are numbered from 0.
#[derive(Clone, Copy, Debug)]
pub struct View<'a> {
    /// The node that rewires.
    pub me: usize,
    /// All links with their announced costs. Those of `me` are ignored.
    pub graph: &'a Graph,
    /// The cost of a direct link to each node. It is infinite for `me`, and for nodes that are down or unmeasured.
    pub direct: &'a [f64],
    /// The weight of each destination, at least 0.
    pub weights: &'a [f64],
    /// The nodes that `me` currently links to.
    pub links: &'a [usize],
    /// The node's maximum out-degree.
    pub degree: usize,
    /// The cost metric.
    pub metric: Metric,
}

impl View<'_> {
    /// Returns the nodes that this one can link to, in ascending order.
    #[must_use]
    pub fn up(&self) -> Vec<usize> {
        (0..self.direct.len()).filter(|&node| self.is_up(node)).collect()
    }

    /// Returns whether this node can link to `node`.
    #[must_use]
    pub fn is_up(&self, node: usize) -> bool {
        node != self.me && self.direct[node].is_finite()
    }

    /// Returns `node` and the nodes within `hops` of it, excluding `me`.
    pub(super) fn within(&self, node: usize, hops: usize) -> Vec<usize> {
        let (mut near, mut seen, mut from) = (vec![node], vec![false; self.graph.count()], 0);
        (seen[node], seen[self.me]) = (true, true);
        for _ in 0..hops {
            let upto = near.len();
            for index in from..upto {
                let next = self.graph.links(near[index]).iter().map(|link| link.0);
                near.extend(next.filter(|&to| !std::mem::replace(&mut seen[to], true)));
            }
            from = upto;
        }
        near
    }

    /// Returns the node that is `offset` steps ahead on the ring of live nodes.
    pub(super) fn after(&self, offset: usize) -> Option<usize> {
        let up = self.up();
        let next = up.partition_point(|&node| node < self.me);
        (!up.is_empty()).then(|| up[(next + offset.saturating_sub(1)) % up.len()])
    }

    /// Returns the node that is `offset` steps behind on the ring of live nodes.
    pub(super) fn before(&self, offset: usize) -> Option<usize> {
        let up = self.up().len();
        self.after(up + 1 - offset.min(up))
    }

    /// Whether the live nodes would be strongly connected if `me` had these links. Other nodes' links to their ring
    /// successors are ignored, so that all nodes get the same result even if some have already added that link.
    pub(super) fn connects(&self, links: &[usize]) -> bool {
        let mut nodes = self.up();
        nodes.insert(nodes.partition_point(|&node| node < self.me), self.me);
        let mut graph = Graph::new(self.graph.count());
        for (index, &node) in nodes.iter().enumerate() {
            let next = nodes[(index + 1) % nodes.len()];
            let others = self.graph.links(node).iter().copied().filter(|&(to, _)| to != next);
            match node == self.me {
                true => graph.set(node, links.iter().map(|&to| (to, self.direct[to]))),
                false => graph.set(node, others),
            }
        }
        graph.connects(&nodes)
    }
}
