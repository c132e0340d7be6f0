//! The selfish neighbor selection game without messages: nodes know all links and rewire in turn.
//!
//! It shows the outcome of a policy on a network in a fraction of the time of a simulation. A wiring that no node wants
//! to change is a Nash equilibrium ("Implications of Selfish Neighbor Selection in Overlay Networks", INFOCOM 2007).

use std::sync::Arc;

use rumormill_core::Rng;

use super::wiring::{Graph, Metric, Policy, UNREACHABLE, View};

/// Nodes that choose links in turn.
#[derive(Clone, Debug)]
pub struct Game {
    metric: Metric,
    /// What a link from each node to each other one costs.
    truth: Vec<Vec<f64>>,
    /// What they take it to cost.
    measured: Vec<Vec<f64>>,
    /// The links of all, as they say them.
    said: Graph,
    players: Vec<Player>,
    rng: Rng,
}

/// A node of the game.
#[derive(Clone, Debug)]
struct Player {
    policy: Arc<dyn Policy>,
    degree: usize,
    weights: Vec<f64>,
    links: Vec<usize>,
    is_up: bool,
    /// It says that its links cost so many times what they do.
    exaggerates: f64,
}

impl Game {
    /// Nodes between which links cost this, a line for each; all have the same policy and number of links. They have none
    /// before the first [round](Game::round).
    #[must_use]
    pub fn new(metric: Metric, truth: Vec<Vec<f64>>, policy: &Arc<dyn Policy>, degree: usize, seed: u64) -> Self {
        let nodes = truth.len();
        let player = |_| Player {
            policy: Arc::clone(policy),
            degree,
            weights: vec![1.0; nodes],
            links: Vec::new(),
            is_up: true,
            exaggerates: 1.0,
        };
        let (measured, said) = (truth.clone(), Graph::new(nodes));
        Self { metric, truth, measured, said, players: (0..nodes).map(player).collect(), rng: Rng::new(seed) }
    }

    /// What links cost now, and what the nodes take them to cost.
    pub fn change(&mut self, truth: Vec<Vec<f64>>, measured: Vec<Vec<f64>>) {
        (self.truth, self.measured) = (truth, measured);
        (0..self.players.len()).for_each(|node| self.say(node));
    }

    /// A node chooses by another policy from now on.
    pub fn follow(&mut self, node: usize, policy: &Arc<dyn Policy>) {
        self.players[node].policy = Arc::clone(policy);
    }

    /// A node says from now on that its links cost so many times what they do.
    pub fn exaggerate(&mut self, node: usize, times: f64) {
        self.players[node].exaggerates = times;
        self.say(node);
    }

    /// A node comes or goes. Who goes has no links, and others notice at once that theirs to it are gone.
    pub fn turn(&mut self, node: usize, is_up: bool) {
        self.players[node].is_up = is_up;
        self.players[node].links.clear();
        for other in 0..self.players.len() {
            self.players[other].links.retain(|&link| link != node);
            self.say(other);
        }
    }

    /// A node chooses its links; how many are new.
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
            graph: &self.said,
            direct: &direct,
            weights: &player.weights,
            links: &player.links,
            degree: player.degree,
            metric: self.metric,
        };
        let links = player.policy.choose(&view, &mut self.rng);
        let new = links.iter().filter(|link| !player.links.contains(link)).count();
        self.players[node].links = links;
        self.say(node);
        new
    }

    /// Each node chooses once, in random order; how many links are new.
    pub fn round(&mut self) -> usize {
        let mut order: Vec<usize> = (0..self.players.len()).collect();
        self.rng.shuffle(&mut order);
        order.into_iter().map(|node| self.choose(node)).sum()
    }

    /// Plays until nobody changes anything, but at most so many rounds; how many it took. There may be no such end.
    pub fn settle(&mut self, rounds: usize) -> Option<usize> {
        (1..=rounds).find(|_| self.round() == 0)
    }

    /// The links of a node.
    #[must_use]
    pub fn links(&self, node: usize) -> &[usize] {
        &self.players[node].links
    }

    /// The links of all with what they truly cost.
    #[must_use]
    pub fn graph(&self) -> Graph {
        let mut graph = Graph::new(self.players.len());
        for (node, player) in self.players.iter().enumerate() {
            graph.set(node, player.links.iter().map(|&to| (to, self.truth[node][to])));
        }
        graph
    }

    /// What the best paths from each node that is up to all others that are cost, added up.
    #[must_use]
    pub fn costs(&self) -> Vec<f64> {
        self.each(|costs| costs.fold(0.0, |sum, cost| sum + cost.min(UNREACHABLE)))
    }

    /// What the best path from each node to the one that is farthest from it costs.
    #[must_use]
    pub fn worst(&self) -> Vec<f64> {
        self.each(|costs| costs.fold(f64::NEG_INFINITY, |worst, cost| worst.max(cost.min(UNREACHABLE))))
    }

    /// The mean of one over the cost of the best path to each other node, where 0 stands for none: defined also when not
    /// everybody reaches everybody (EGOIST, section 4.4).
    #[must_use]
    pub fn efficiency(&self) -> Vec<f64> {
        let others = self.players.iter().filter(|player| player.is_up).count().saturating_sub(1).max(1) as f64;
        self.each(|costs| costs.map(|cost| 1.0 / cost).sum::<f64>() / others)
    }

    /// How many others a search finds that a node floods so many hops far.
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

    /// A node tells the others its links.
    fn say(&mut self, node: usize) {
        let player = &self.players[node];
        let cost = |&to: &usize| (to, self.measured[node][to] * player.exaggerates);
        self.said.set(node, player.links.iter().map(cost));
    }
}

#[cfg(test)]
mod tests {
    use super::super::wiring::{BestResponse, Closest, Coverage, FullMesh, Random};
    use super::*;

    /// Nodes at random places of a square; a link takes as long as it is.
    fn square(nodes: usize, seed: u64) -> Vec<Vec<f64>> {
        let mut rng = Rng::new(seed);
        let places: Vec<[f64; 2]> = (0..nodes).map(|_| [rng.unit(), rng.unit()]).collect();
        let distance = |one: &[f64; 2], other: &[f64; 2]| 1.0 + 100.0 * (one[0] - other[0]).hypot(one[1] - other[1]);
        places.iter().map(|one| places.iter().map(|other| distance(one, other)).collect()).collect()
    }

    fn mean_cost(policy: impl Policy + 'static, seed: u64) -> f64 {
        let policy: Arc<dyn Policy> = Arc::new(policy);
        let mut game = Game::new(Metric::Delay, square(30, seed), &policy, 3, seed);
        game.settle(50);
        let costs = game.costs();
        costs.iter().sum::<f64>() / costs.len() as f64
    }

    #[test]
    fn the_selfish_are_better_off_than_others_with_as_many_links() {
        for seed in rumormill_test_kit::seeds(1..=5) {
            let selfish = mean_cost(BestResponse::default(), seed);
            assert!(mean_cost(FullMesh, seed) < selfish);
            assert!(selfish < mean_cost(Closest, seed) && selfish < mean_cost(Random, seed));
        }
    }

    #[test]
    fn searches_find_more_through_links_chosen_for_them() {
        for seed in 1..=5 {
            let found = |policy: Arc<dyn Policy>| {
                let mut game = Game::new(Metric::Delay, square(60, seed), &policy, 3, seed);
                assert!(game.settle(60).is_some(), "seed {seed}: {policy:?} goes on");
                (0..60).map(|node| game.found(node, 3)).sum::<usize>()
            };
            let chosen = found(Arc::new(Coverage { hops: 3, epsilon: 0.1 }));
            assert!(chosen > found(Arc::new(Random)) && chosen > found(Arc::new(Closest)));
        }
    }

    #[test]
    fn nobody_wants_to_change_anything_in_the_end() {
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
