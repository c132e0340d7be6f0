//! The selfish neighbor selection game without messages: nodes know all links and rewire in turn.
//!
//! It shows the outcome of a policy on a network in a fraction of the time of a simulation. A wiring that no node wants
//! to change is a Nash equilibrium ("Implications of Selfish Neighbor Selection in Overlay Networks", INFOCOM 2007).

use std::sync::Arc;

use rumormill_core::Rng;

use super::wiring::{Graph, Metric, Policy, UNREACHABLE, View};

/// A game in which nodes choose their links in turn.
#[derive(Clone, Debug)]
pub struct Game {
    metric: Metric,
    /// The true cost of a link between each pair of nodes.
    truth: Vec<Vec<f64>>,
    /// The link costs as measured by the nodes, which may differ from `truth`.
    measured: Vec<Vec<f64>>,
    /// All links, with their announced costs.
    announced: Graph,
    players: Vec<Player>,
    rng: Rng,
}

#[derive(Clone, Debug)]
struct Player {
    policy: Arc<dyn Policy>,
    degree: usize,
    weights: Vec<f64>,
    links: Vec<usize>,
    is_up: bool,
    /// The factor by which the node inflates its announced link costs.
    inflation: f64,
}

impl Game {
    /// Creates a game from the link cost matrix `truth`, which has one row per node. All nodes have the same policy and
    /// degree, and no links before the first [round](Game::round).
    #[must_use]
    pub fn new(metric: Metric, truth: Vec<Vec<f64>>, policy: &Arc<dyn Policy>, degree: usize, seed: u64) -> Self {
        let nodes = truth.len();
        let player = |_| Player {
            policy: Arc::clone(policy),
            degree,
            weights: vec![1.0; nodes],
            links: Vec::new(),
            is_up: true,
            inflation: 1.0,
        };
        let (measured, announced) = (truth.clone(), Graph::new(nodes));
        Self { metric, truth, measured, announced, players: (0..nodes).map(player).collect(), rng: Rng::new(seed) }
    }

    /// Replaces the matrices of true and measured link costs.
    pub fn change(&mut self, truth: Vec<Vec<f64>>, measured: Vec<Vec<f64>>) {
        (self.truth, self.measured) = (truth, measured);
        (0..self.players.len()).for_each(|node| self.announce(node));
    }

    /// Sets a node's policy.
    pub fn follow(&mut self, node: usize, policy: &Arc<dyn Policy>) {
        self.players[node].policy = Arc::clone(policy);
    }

    /// Makes a node inflate its announced link costs by this factor.
    pub fn exaggerate(&mut self, node: usize, times: f64) {
        self.players[node].inflation = times;
        self.announce(node);
    }

    /// Marks a node as up or down. Either way, all links from and to it are removed immediately.
    pub fn turn(&mut self, node: usize, is_up: bool) {
        self.players[node].is_up = is_up;
        self.players[node].links.clear();
        for other in 0..self.players.len() {
            self.players[other].links.retain(|&link| link != node);
            self.announce(other);
        }
    }

    /// Rewires one node, and returns the number of new links.
    pub fn choose(&mut self, node: usize) -> usize {
        let player = &self.players[node];
        if !player.is_up {
            return 0;
        }
        let is_up = |other: usize| other != node && self.players[other].is_up;
        let direct = self.measured[node].iter().enumerate();
        let direct: Vec<f64> = direct.map(|(other, &cost)| if is_up(other) { cost } else { f64::INFINITY }).collect();
        let view = View {
            me: node,
            graph: &self.announced,
            direct: &direct,
            weights: &player.weights,
            links: &player.links,
            degree: player.degree,
            metric: self.metric,
        };
        let links = player.policy.choose(&view, &mut self.rng);
        let new = links.iter().filter(|link| !player.links.contains(link)).count();
        self.players[node].links = links;
        self.announce(node);
        new
    }

    /// Rewires each node once in random order, and returns the number of new links.
    pub fn round(&mut self) -> usize {
        let mut order: Vec<usize> = (0..self.players.len()).collect();
        self.rng.shuffle(&mut order);
        order.into_iter().map(|node| self.choose(node)).sum()
    }

    /// Plays until a round adds no link, and returns the number of rounds. Returns `None` if the game has not converged
    /// after `rounds` rounds, since it may cycle forever.
    pub fn settle(&mut self, rounds: usize) -> Option<usize> {
        (1..=rounds).find(|_| self.round() == 0)
    }

    /// Returns a node's links.
    #[must_use]
    pub fn links(&self, node: usize) -> &[usize] {
        &self.players[node].links
    }

    /// Returns all links with their true costs.
    #[must_use]
    pub fn graph(&self) -> Graph {
        let mut graph = Graph::new(self.players.len());
        for (node, player) in self.players.iter().enumerate() {
            graph.set(node, player.links.iter().map(|&to| (to, self.truth[node][to])));
        }
        graph
    }

    /// Returns, for each live node, the total cost of its best paths to all other live nodes.
    #[must_use]
    pub fn costs(&self) -> Vec<f64> {
        self.each(|costs| costs.fold(0.0, |sum, cost| sum + cost.min(UNREACHABLE)))
    }

    /// Returns, for each live node, the cost of its best path to the farthest live node.
    #[must_use]
    pub fn worst(&self) -> Vec<f64> {
        self.each(|costs| costs.fold(f64::NEG_INFINITY, |worst, cost| worst.max(cost.min(UNREACHABLE))))
    }

    /// Returns each live node's efficiency (EGOIST, section 4.4): the mean reciprocal cost of its best paths. An
    /// unreachable node counts as 0, so this is also defined for a disconnected overlay.
    #[must_use]
    pub fn efficiency(&self) -> Vec<f64> {
        let others = self.players.iter().filter(|player| player.is_up).count().saturating_sub(1).max(1) as f64;
        self.each(|costs| costs.map(|cost| 1.0 / cost).sum::<f64>() / others)
    }

    /// Returns the number of other nodes reached by a flooding search from `node` with a limit of `hops` hops.
    #[must_use]
    pub fn found(&self, node: usize, hops: usize) -> usize {
        let (mut seen, mut edge) = (vec![false; self.players.len()], vec![node]);
        seen[node] = true;
        for _ in 0..hops {
            let next = edge.iter().flat_map(|&at| &self.players[at].links);
            edge = next.copied().filter(|&to| !std::mem::replace(&mut seen[to], true)).collect();
        }
        seen.into_iter().filter(|found| *found).count() - 1
    }

    fn each(&self, of: impl Fn(&mut dyn Iterator<Item = f64>) -> f64) -> Vec<f64> {
        let (graph, is_up) = (self.graph(), |node: &usize| self.players[*node].is_up);
        let nodes = (0..self.players.len()).filter(is_up);
        let each = nodes.map(|node| {
            let costs = graph.costs(self.metric, node, None);
            of(&mut (0..self.players.len()).filter(|to| *to != node && is_up(to)).map(|to| costs[to]))
        });
        each.collect()
    }

    fn announce(&mut self, node: usize) {
        let player = &self.players[node];
        let cost = |&to: &usize| (to, self.measured[node][to] * player.inflation);
        self.announced.set(node, player.links.iter().map(cost));
    }
}

#[cfg(test)]
mod tests {
    use super::super::wiring::{BestResponse, Closest, Coverage, FullMesh, Random};
    use super::*;

    /// Returns the delays between nodes at random points of a square.
    fn square(nodes: usize, seed: u64) -> Vec<Vec<f64>> {
        let mut rng = Rng::new(seed);
        let points: Vec<[f64; 2]> = (0..nodes).map(|_| [rng.unit(), rng.unit()]).collect();
        let distance = |one: &[f64; 2], other: &[f64; 2]| 1.0 + 100.0 * (one[0] - other[0]).hypot(one[1] - other[1]);
        points.iter().map(|one| points.iter().map(|other| distance(one, other)).collect()).collect()
    }

    fn mean_cost(policy: impl Policy + 'static, seed: u64) -> f64 {
        let policy: Arc<dyn Policy> = Arc::new(policy);
        let mut game = Game::new(Metric::Delay, square(30, seed), &policy, 3, seed);
        game.settle(50);
        let costs = game.costs();
        costs.iter().sum::<f64>() / costs.len() as f64
    }

    #[test]
    fn best_response_beats_the_baselines_of_equal_degree() {
        for seed in rumormill_test_kit::seeds(1..=5) {
            let selfish = mean_cost(BestResponse::default(), seed);
            assert!(mean_cost(FullMesh, seed) < selfish);
            assert!(selfish < mean_cost(Closest, seed) && selfish < mean_cost(Random, seed));
        }
    }

    #[test]
    fn the_coverage_policy_reaches_more_nodes_than_the_baselines() {
        for seed in 1..=5 {
            let found = |policy: Arc<dyn Policy>| {
                let mut game = Game::new(Metric::Delay, square(60, seed), &policy, 3, seed);
                assert!(game.settle(60).is_some(), "seed {seed}: {policy:?} does not converge");
                (0..60).map(|node| game.found(node, 3)).sum::<usize>()
            };
            let chosen = found(Arc::new(Coverage { hops: 3, epsilon: 0.1 }));
            assert!(chosen > found(Arc::new(Random)) && chosen > found(Arc::new(Closest)));
        }
    }

    #[test]
    fn the_game_converges_to_a_nash_equilibrium() {
        let policy: Arc<dyn Policy> = Arc::new(BestResponse::default());
        let mut game = Game::new(Metric::Delay, square(20, 7), &policy, 2, 7);
        assert!(game.settle(100).is_some());
        assert_eq!((0..20).map(|node| game.choose(node)).sum::<usize>(), 0);
        assert!(game.efficiency().iter().all(|share| *share > 0.0));
        let farthest = game.worst();
        game.turn(3, false);
        assert!((0..20).all(|node| !game.links(node).contains(&3)) && game.links(3).is_empty());
        game.settle(100);
        assert_eq!((game.costs().len(), farthest.len()), (19, 20));
        assert!(game.worst().iter().all(|cost| *cost < UNREACHABLE));
    }
}
