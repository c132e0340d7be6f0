//! Neighbor selection for scoped flooding search, as in Gnutella (Smaragdakis's dissertation, Boston University 2008).

use rumormill_core::Rng;

use super::policy::{Policy, ensure_connected};
use super::view::View;

/// Chooses the links through which the most nodes are reached within a few hops. This is maximum coverage, which is
/// NP-hard; the greedy algorithm achieves at least 1 - 1/e of the optimum (Nemhauser, Wolsey, Fisher 1978).
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Coverage {
    /// The hop limit of a search, at least 1.
    pub hops: usize,
    /// The node rewires only if coverage grows by more than this fraction.
    pub epsilon: f64,
}

impl Policy for Coverage {
    fn choose(&self, view: &View<'_>, _rng: &mut Rng) -> Vec<usize> {
        let near = |node: usize| (node, view.within(node, self.hops.saturating_sub(1)));
        let found: Vec<(usize, Vec<usize>)> = view.up().into_iter().map(near).collect();
        let (mut chosen, mut seen) = (Vec::new(), vec![false; view.graph.count()]);
        while chosen.len() < view.degree.min(found.len()) {
            let new = |near: &[usize]| near.iter().filter(|node| !seen[**node]).count();
            let others = found.iter().filter(|(node, _)| !chosen.contains(node));
            // Ties go to the nearest node.
            let adds = others.map(|(node, near)| (new(near), *node, near));
            let best = adds.max_by(|one, other| {
                let nearer = view.direct[other.1].total_cmp(&view.direct[one.1]).then(other.1.cmp(&one.1));
                one.0.cmp(&other.0).then(nearer)
            });
            let Some((_, node, near)) = best else { break };
            chosen.push(node);
            near.iter().for_each(|node| seen[*node] = true);
        }
        let chosen = ensure_connected(view, chosen);
        let present: Vec<usize> = view.links.iter().copied().filter(|&link| view.is_up(link)).collect();
        let [before, after] = [&present, &chosen].map(|links| self.finds(view, links) as f64);
        let stays = present.len() == chosen.len()
            && after <= before * (1.0 + self.epsilon)
            && ensure_connected(view, present.clone()) == present;
        if stays { present } else { chosen }
    }
}

impl Coverage {
    /// Returns the number of nodes that a search reaches through these links.
    fn finds(self, view: &View<'_>, links: &[usize]) -> usize {
        let mut found: Vec<usize> =
            links.iter().flat_map(|&link| view.within(link, self.hops.saturating_sub(1))).collect();
        found.sort_unstable();
        found.dedup();
        found.len()
    }
}

#[cfg(test)]
mod tests {
    use super::super::{Graph, Metric};
    use super::*;

    #[test]
    fn coverage_policy_maximizes_nodes_within_the_hop_limit() {
        // Nodes form a ring, and nodes 1 and 4 also link to 3.
        let mut graph = Graph::new(7);
        (0..7).for_each(|node| graph.set(node, [((node + 1) % 7, 1.0)]));
        graph.set(1, [(2, 1.0), (3, 1.0)]);
        graph.set(4, [(3, 1.0), (5, 1.0)]);
        let direct = [f64::INFINITY, 9.0, 1.0, 1.0, 5.0, 1.0, 2.0];
        let choose = |hops: usize, links: &[usize]| {
            let (weights, metric) = (&[1.0; 7], Metric::Delay);
            let view = View { me: 0, graph: &graph, direct: &direct, weights, links, degree: 2, metric };
            Coverage { hops, epsilon: 0.0 }.choose(&view, &mut Rng::new(1))
        };
        assert_eq!(choose(2, &[]), [4, 1]);
        assert_eq!(choose(2, &[1, 4]), [1, 4], "the current links cover as many nodes");
        assert_eq!(choose(1, &[]), [1, 2], "ties go to the nearest node, besides the ring successor");
    }
}
