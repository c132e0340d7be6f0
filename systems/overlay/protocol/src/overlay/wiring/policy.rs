//! Neighbor selection policies: best response and its baselines.

use std::fmt::Debug;

use rumormill_core::Rng;

use super::k_median::{Objective, Offers};
use super::pruning::promising;
use super::sample::Sample;
use super::view::View;

/// A neighbor selection policy.
pub trait Policy: Debug + Send + Sync {
    /// Returns the node's new links. They must point to live nodes and respect the degree limit.
    fn choose(&self, view: &View<'_>, rng: &mut Rng) -> Vec<usize>;
}

/// Best response: the links that minimize the node's cost, given the links of all others.
#[derive(Clone, Debug, PartialEq)]
pub struct BestResponse {
    /// The quantity to minimize.
    pub objective: Objective,
    /// The node rewires only if that saves more than this fraction of its cost: BR(ε). EGOIST uses 0.1.
    pub epsilon: f64,
    /// The number of links donated to backbone cycles, which keep the overlay connected under churn. It must be even,
    /// and is 2 in the HybridBR policy.
    pub donated: usize,
    /// In-degree limit: candidates with at least this many incoming links from other nodes are skipped.
    pub in_degree_max: Option<usize>,
    /// The candidates that the node considers.
    pub sample: Sample,
}

impl Default for BestResponse {
    fn default() -> Self {
        Self { objective: Objective::Sum, epsilon: 0.0, donated: 0, in_degree_max: None, sample: Sample::All }
    }
}

impl Policy for BestResponse {
    fn choose(&self, view: &View<'_>, rng: &mut Rng) -> Vec<usize> {
        let donated = donated(view, self.donated.min(view.degree));
        let present: Vec<usize> =
            view.links.iter().copied().filter(|&link| view.is_up(link) && !donated.contains(&link)).collect();
        let degrees = self.in_degree_max.map(|most| (most, view.graph.in_degrees(view.me)));
        let has_room = |node: &usize| degrees.as_ref().is_none_or(|(most, degrees)| degrees[*node] < *most);
        let mut candidates = donated.clone();
        candidates.extend(&present);
        let others = self.sample.of(view, rng).into_iter().filter(has_room);
        let others: Vec<usize> = others.filter(|node| !candidates.contains(node)).collect();
        candidates.extend(others);
        let before = (donated.len() + present.len()).min(view.degree);
        if before == view.degree {
            let free = before - donated.len();
            let worthwhile = promising(view, &candidates, before, free, self.objective, self.epsilon);
            candidates.truncate(before);
            if worthwhile.is_empty() {
                return candidates;
            }
            candidates.extend(worthwhile);
        }

        let offers = Offers::of(view, candidates, self.objective);
        let before: Vec<usize> = (0..before).collect();
        let after = offers.choose(before.clone(), donated.len(), view.degree);
        let [cost, better] = [&before, &after].map(|chosen| offers.cost(chosen));
        // A node below its degree limit adds links, however small the gain.
        let stays = before.len() >= after.len() && better >= cost - self.epsilon * cost.abs();
        let chosen = if stays { before } else { after };
        chosen.into_iter().map(|nth| offers.candidates()[nth]).collect()
    }
}

/// Returns the targets of the donated links: the ring neighbors at distance 1 in both directions, then 2, and so on.
fn donated(view: &View<'_>, links: usize) -> Vec<usize> {
    let mut donated = Vec::new();
    for offset in 1..=links / 2 {
        for node in [view.after(offset), view.before(offset)].into_iter().flatten() {
            if !donated.contains(&node) {
                donated.push(node);
            }
        }
    }
    donated
}

/// A policy that uses the fewest links needed to reach every node within a target path cost.
#[derive(Clone, Debug, PartialEq)]
pub struct VariableDegree {
    /// The highest acceptable path cost to any node.
    pub target: f64,
}

impl Policy for VariableDegree {
    /// Swaps or adds one link if the cost exceeds the target. Otherwise drops one link if the target can still be met.
    fn choose(&self, view: &View<'_>, _rng: &mut Rng) -> Vec<usize> {
        let links: Vec<usize> = view.links.iter().copied().filter(|&link| view.is_up(link)).collect();
        let others = view.up().into_iter().filter(|node| !links.contains(node));
        let candidates: Vec<usize> = links.iter().copied().chain(others).collect();
        let offers = Offers::of(view, candidates, Objective::Worst);
        let mut chosen: Vec<usize> = (0..links.len()).collect();
        if offers.cost(&chosen) > self.target {
            match offers.best_swap(&chosen, 0) {
                Some((out, into, cost)) if cost <= self.target => chosen[out] = into,
                _ => offers.fill(&mut chosen, links.len() + 1),
            }
        } else if let Some((mut fewer, cost)) = drop_one(&offers, &chosen) {
            if cost <= self.target {
                chosen = fewer;
            } else if let Some((out, into, _)) = offers.best_swap(&fewer, 0).filter(|swap| swap.2 <= self.target) {
                fewer[out] = into;
                chosen = fewer;
            }
        }
        chosen.into_iter().map(|nth| offers.candidates()[nth]).collect()
    }
}

/// Removes the least useful link from `chosen`, and returns the remaining links and their cost.
fn drop_one(offers: &Offers, chosen: &[usize]) -> Option<(Vec<usize>, f64)> {
    let without = (0..chosen.len()).filter(|_| chosen.len() > 1).map(|out| {
        let fewer = [&chosen[..out], &chosen[out + 1..]].concat();
        let cost = offers.cost(&fewer);
        (fewer, cost)
    });
    without.min_by(|one, other| one.1.total_cmp(&other.1))
}

/// k-Random: links to random nodes, which are kept while those nodes are up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Random;

impl Policy for Random {
    fn choose(&self, view: &View<'_>, rng: &mut Rng) -> Vec<usize> {
        let mut links: Vec<usize> = view.links.iter().copied().filter(|&link| view.is_up(link)).collect();
        links.truncate(view.degree);
        let others: Vec<usize> = view.up().into_iter().filter(|node| !links.contains(node)).collect();
        links.extend(rng.sample(&others, view.degree - links.len()));
        ensure_connected(view, links)
    }
}

/// k-Closest: links to the nearest nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Closest;

impl Policy for Closest {
    fn choose(&self, view: &View<'_>, _rng: &mut Rng) -> Vec<usize> {
        let mut links = view.up();
        links.sort_by(|one, other| view.direct[*one].total_cmp(&view.direct[*other]));
        links.truncate(view.degree);
        ensure_connected(view, links)
    }
}

/// Replaces one link with a link to the ring successor if the overlay would otherwise be disconnected. When all nodes
/// do this, they form a cycle.
pub(super) fn ensure_connected(view: &View<'_>, mut links: Vec<usize>) -> Vec<usize> {
    let Some(next) = view.after(1) else { return links };
    if !links.contains(&next) && !view.connects(&links) {
        links.pop();
        links.insert(0, next);
    }
    links
}

/// k-Regular: every node links to the same offsets on the ring.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Regular;

impl Policy for Regular {
    fn choose(&self, view: &View<'_>, _rng: &mut Rng) -> Vec<usize> {
        let up = view.up().len();
        let degree = view.degree.min(up);
        let mut links: Vec<usize> =
            (0..degree).filter_map(|nth| view.after(1 + nth * up / (view.degree + 1))).collect();
        links.dedup();
        links
    }
}

/// Links to all nodes, which gives the lower bound on cost.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FullMesh;

impl Policy for FullMesh {
    fn choose(&self, view: &View<'_>, _rng: &mut Rng) -> Vec<usize> {
        view.up()
    }
}

#[cfg(test)]
mod tests {
    use super::super::{Graph, Metric};
    use super::*;

    /// Runs a policy for nodes on a line, 10 ms apart. Each links to the next, and the last to the first.
    fn choose(policy: &dyn Policy, me: usize, links: &[usize], degree: usize) -> Vec<usize> {
        let (mut graph, distance) = (Graph::new(8), |one: usize, other: usize| one.abs_diff(other) as f64 * 10.0);
        (0..8).for_each(|node| graph.set(node, [((node + 1) % 8, distance(node, (node + 1) % 8))]));
        let direct: Vec<f64> = (0..8).map(|node| if node == me { f64::INFINITY } else { distance(me, node) }).collect();
        let view =
            View { me, graph: &graph, direct: &direct, weights: &[1.0; 8], links, degree, metric: Metric::Delay };
        let chosen = policy.choose(&view, &mut Rng::new(1));
        assert!(chosen.iter().all(|&node| view.is_up(node)) && chosen.len() <= degree.max(7));
        chosen
    }

    #[test]
    fn baseline_policies_choose_the_expected_links() {
        assert_eq!(choose(&Closest, 3, &[], 2), [2, 4]);
        assert_eq!(choose(&Closest, 2, &[], 1), [3], "the ring successor keeps the overlay connected");
        assert_eq!(choose(&Regular, 0, &[], 2), [1, 3]);
        assert_eq!(choose(&Regular, 7, &[], 1), [0]);
        assert_eq!(choose(&FullMesh, 3, &[], 2), [0, 1, 2, 4, 5, 6, 7]);
        assert_eq!(choose(&Random, 3, &[1, 5], 2)[..], [4, 1], "nothing else leads to 4");
        let random = choose(&Random, 3, &[4], 3);
        assert!(random.len() == 3 && random.contains(&4), "{random:?}");
    }

    #[test]
    fn best_response_minimizes_cost_within_its_constraints() {
        // Node 0 is at the left end of the line and each node links to the next, so one link is enough.
        assert_eq!(choose(&BestResponse::default(), 0, &[], 1), [1]);
        // From node 4, the path around the ring to node 0 is long, so a direct link to node 0 pays off.
        assert_eq!(choose(&BestResponse::default(), 4, &[], 2), [0, 5]);
        let lazy = BestResponse { epsilon: 0.9, ..BestResponse::default() };
        assert_eq!(choose(&lazy, 4, &[1, 5], 2), [1, 5]);
        let hybrid = BestResponse { donated: 2, ..BestResponse::default() };
        let chosen = choose(&hybrid, 4, &[], 3);
        assert_eq!((chosen[0], chosen[1], chosen.len()), (5, 3, 3));
        let modest = BestResponse { in_degree_max: Some(1), ..BestResponse::default() };
        assert_eq!(choose(&modest, 4, &[], 1), [5], "the only node without incoming links from others");
    }

    #[test]
    fn variable_degree_adds_and_drops_links_to_meet_the_target() {
        let farthest = |target| choose(&VariableDegree { target }, 4, &[5], 1);
        assert_eq!(farthest(1_000.0), [5]);
        assert_eq!(farthest(45.0).len(), 2);
        assert_eq!(choose(&VariableDegree { target: 1_000.0 }, 4, &[5, 0, 2], 1).len(), 2);
    }
}
