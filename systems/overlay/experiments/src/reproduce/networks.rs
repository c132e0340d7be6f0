//! Networks for the wiring game: measured ones, and ones generated from the papers' descriptions.

use rumormill_core::Rng;
use rumormill_overlay_protocol::overlay::coordinates::Coordinates;
use rumormill_overlay_protocol::overlay::wiring::{Graph, Metric};

/// A matrix of link costs between all pairs of nodes.
pub(super) type Costs = Vec<Vec<f64>>;

const PLANETLAB: &str = rumormill_experiment::PLANETLAB;

/// Number of overlay nodes on a generated network.
const NODES: usize = 50;

/// Returns the one-way delays between 50 PlanetLab sites, in milliseconds.
pub(super) fn planetlab() -> Costs {
    let lines = PLANETLAB.lines().filter(|line| !line.starts_with('#'));
    let cell = |cell: &str| cell.trim().parse::<f64>().unwrap_or(f64::NAN) / 2.0;
    lines.map(|line| line.split(',').map(cell).collect()).collect()
}

/// Draws from an approximate standard normal distribution: the sum of twelve uniform draws (Irwin and Hall).
pub(super) fn normal(rng: &mut Rng) -> f64 {
    (0..12).map(|_| rng.unit()).sum::<f64>() - 6.0
}

/// Returns the shortest-path delays between `nodes` routers of a BRITE-style topology: 1,000 clustered routers, each
/// with two links by preferential attachment, and delays that grow with distance.
pub(super) fn brite(seed: u64, nodes: usize) -> Costs {
    let mut rng = Rng::new(seed ^ 0xb217e);
    // A 10 × 10 grid with a heavy-tailed number of routers per square.
    let densities: Vec<f64> = (0..100).map(|_| 1.0 / (rng.unit() + 1e-3)).collect();
    let all: f64 = densities.iter().sum();
    let points: Vec<[f64; 2]> = (0..1_000)
        .map(|_| {
            let mut left = rng.unit() * all;
            let square = densities.iter().position(|density| {
                left -= density;
                left <= 0.0
            });
            let square = square.unwrap_or(0);
            [(square % 10) as f64 + rng.unit(), (square / 10) as f64 + rng.unit()]
        })
        .collect();
    let length = |one: usize, other: usize| {
        0.1 + 10.0 * (points[one][0] - points[other][0]).hypot(points[one][1] - points[other][1])
    };
    between(&preferential_attachment(points.len(), &mut rng, length), &mut rng, nodes)
}

/// Returns hop counts in an AS-level topology of 497 networks. A little noise breaks ties between equal paths.
pub(super) fn internet(seed: u64) -> Costs {
    let mut rng = Rng::new(seed ^ 0xa5);
    let graph = preferential_attachment(497, &mut rng, |_, _| 1.0);
    let mut costs = between(&graph, &mut rng, NODES);
    costs.iter_mut().flatten().for_each(|cost| *cost += 0.01 * rng.unit());
    costs
}

/// Generates a graph by preferential attachment, with up to two links per new node (Barabási, Albert 1999).
fn preferential_attachment(nodes: usize, rng: &mut Rng, cost: impl Fn(usize, usize) -> f64) -> Graph {
    let (mut ends, mut links) = (vec![0, 1], vec![vec![(1, cost(0, 1))], vec![(0, cost(1, 0))]]);
    for node in 2..nodes {
        links.push(Vec::new());
        for _ in 0..2 {
            let other = ends[rng.below(ends.len() as u64) as usize];
            if other != node && links[node].iter().all(|&(known, _)| known != other) {
                links[node].push((other, cost(node, other)));
                links[other].push((node, cost(other, node)));
                ends.extend([node, other]);
            }
        }
    }
    let mut graph = Graph::new(nodes);
    links.into_iter().enumerate().for_each(|(node, links)| graph.set(node, links));
    graph
}

/// Samples `nodes` random nodes of `graph`, and returns the shortest-path costs between them.
fn between(graph: &Graph, rng: &mut Rng, nodes: usize) -> Costs {
    let all: Vec<usize> = (0..graph.count()).collect();
    let chosen = rng.sample(&all, nodes);
    let costs = chosen.iter().map(|&from| graph.costs(Metric::Delay, from, None));
    costs.map(|costs| chosen.iter().map(|&to| costs[to]).collect()).collect()
}

/// Returns the delays that Vivaldi coordinates predict after about 300 measurements per node.
pub(super) fn from_coordinates(truth: &Costs, seed: u64) -> Costs {
    let (mut rng, mut nodes) = (Rng::new(seed ^ 0xc0), vec![Coordinates::default(); truth.len()]);
    for _ in 0..300 * truth.len() {
        let [one, other] = [(); 2].map(|()| rng.below(truth.len() as u64) as usize);
        if one != other {
            let there = nodes[other];
            nodes[one].measured(&there, truth[one][other], &mut rng);
        }
    }
    nodes.iter().map(|one| nodes.iter().map(|other| one.distance(other)).collect()).collect()
}

/// Returns costs that depend only on the source node's load, which is heavy-tailed.
pub(super) fn loads(nodes: usize, seed: u64) -> Costs {
    let mut rng = Rng::new(seed ^ 0x10ad);
    (0..nodes).map(|_| vec![(0.8 * normal(&mut rng)).exp(); nodes]).collect()
}

/// Returns negated bandwidths in Mbit/s, limited by the slower access link and reduced by cross traffic and delay.
pub(super) fn bandwidths(delays: &Costs, seed: u64) -> Costs {
    let mut rng = Rng::new(seed ^ 0xba);
    let access: Vec<f64> = delays.iter().map(|_| 30.0 * normal(&mut rng).exp()).collect();
    let mut bandwidth = |one: usize, other: usize| {
        -access[one].min(access[other]).min(4_000.0 / (1.0 + delays[one][other])) * (0.3 + 0.7 * rng.unit())
    };
    (0..delays.len()).map(|one| (0..delays.len()).map(|other| bandwidth(one, other)).collect()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn generated_networks_are_deterministic_and_have_a_cost_for_every_pair() {
        let planetlab = planetlab();
        for costs in [&planetlab, &brite(1, 50), &internet(1), &loads(50, 1), &from_coordinates(&planetlab, 1)] {
            assert!(costs.len() == 50 && costs.iter().all(|line| line.len() == 50));
            assert!(costs.iter().flatten().all(|cost| cost.is_finite() && *cost >= 0.0));
        }
        assert!(bandwidths(&planetlab, 1).iter().flatten().all(|bandwidth| *bandwidth < 0.0));
        assert_eq!(brite(3, 50), brite(3, 50));
    }
}
