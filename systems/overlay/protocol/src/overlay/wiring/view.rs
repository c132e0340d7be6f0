//! The input of a neighbor selection policy: one node's view of the overlay.

use super::graph::{Graph, Metric};

/// What a node knows when it chooses its links. Nodes are numbered from 0.
#[derive(Clone, Copy, Debug)]
pub struct View<'a> {
    /// The node that chooses.
    pub me: usize,
    /// The links of all nodes, with the costs that they say; those of the node itself are passed over.
    pub graph: &'a Graph,
    /// What a link to each node costs; infinity to itself, and to those that are down or were not measured.
    pub direct: &'a [f64],
    /// How important each node is to it, 0 or more.
    pub weights: &'a [f64],
    /// Whom it has links to now.
    pub links: &'a [usize],
    /// How many links it may have.
    pub degree: usize,
    /// What links cost.
    pub metric: Metric,
}

impl View<'_> {
    /// To whom it could have a link, in the order of their numbers.
    #[must_use]
    pub fn up(&self) -> Vec<usize> {
        (0..self.direct.len()).filter(|&node| self.is_up(node)).collect()
    }

    /// Could it have a link to this node?
    #[must_use]
    pub fn is_up(&self, node: usize) -> bool {
        node != self.me && self.direct[node].is_finite()
    }

    /// Who is within so many hops of a node, and the node itself; without the one that chooses.
    pub(super) fn within(&self, node: usize, hops: usize) -> Vec<usize> {
        let (mut near, mut seen, mut from) = (vec![node], vec![false; self.graph.count()], 0);
        (seen[node], seen[self.me]) = (true, true);
        for _ in 0..hops {
            let upto = near.len();
            for place in from..upto {
                let next = self.graph.links(near[place]).iter().map(|link| link.0);
                near.extend(next.filter(|&to| !std::mem::replace(&mut seen[to], true)));
            }
            from = upto;
        }
        near
    }

    /// The node so many places after it in the circle of all that are up.
    pub(super) fn after(&self, places: usize) -> Option<usize> {
        let up = self.up();
        let next = up.partition_point(|&node| node < self.me);
        (!up.is_empty()).then(|| up[(next + places.saturating_sub(1)) % up.len()])
    }

    /// The node so many places before it in that circle.
    pub(super) fn before(&self, places: usize) -> Option<usize> {
        let up = self.up().len();
        self.after(up + 1 - places.min(up))
    }

    /// Would all that are up reach each other if it had links to these, and nobody had one for the circle's sake? So all
    /// nodes find the same, whether or not some have closed the circle already.
    pub(super) fn connects(&self, links: &[usize]) -> bool {
        let mut nodes = self.up();
        nodes.insert(nodes.partition_point(|&node| node < self.me), self.me);
        let mut graph = Graph::new(self.graph.count());
        for (place, &node) in nodes.iter().enumerate() {
            let next = nodes[(place + 1) % nodes.len()];
            let others = self.graph.links(node).iter().copied().filter(|&(to, _)| to != next);
            match node == self.me {
                true => graph.set(node, links.iter().map(|&to| (to, self.direct[to]))),
                false => graph.set(node, others),
            }
        }
        graph.connects(&nodes)
    }
}
