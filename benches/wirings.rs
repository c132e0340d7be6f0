//! Benchmarks overlay neighbor selection, and a ten-hour simulation of 1,000 nodes:
//! `cargo xtask bench wirings`.
//!
//! Nodes lie on a plane, delay grows with distance, and the other nodes have both short and long links. With 3 links
//! among 50 nodes the search is exhaustive; otherwise it swaps one link at a time until it reaches a local optimum.
#![allow(clippy::unwrap_used, reason = "a benchmark may panic")]

use std::sync::Arc;
use std::time::Duration;

use divan::counter::ItemsCount;
use rumormill_core::plan::{Conditions, Latency, Matrix, Network, Plan};
use rumormill_core::{Launch as _, Parameters, Rng, Topology, Value};
use rumormill_overlay_protocol::Overlay as Node;
use rumormill_overlay_protocol::overlay::wiring::{BestResponse, Graph, Metric, Policy as _, View};
use rumormill_sim::{Settings, Simulation, StopRule};

fn main() {
    divan::main();
}

/// An overlay graph, and the direct link costs of its first node.
struct Overlay {
    graph: Graph,
    direct: Vec<f64>,
    degree: usize,
}

/// Places nodes at random in a square, and returns a function that gives their pairwise delay in milliseconds.
fn square(nodes: usize, rng: &mut Rng) -> impl Fn(usize, usize) -> f64 + use<> {
    let positions: Vec<[f64; 2]> = (0..nodes).map(|_| [rng.unit(), rng.unit()]).collect();
    move |one, other| {
        let [x, y] = [0, 1].map(|axis| positions[one][axis] - positions[other][axis]);
        5.0 + 100.0 * (x * x + y * y).sqrt()
    }
}

impl Overlay {
    fn new(nodes: usize, degree: usize) -> Self {
        let mut rng = Rng::new(7);
        let delay = square(nodes, &mut rng);
        let mut graph = Graph::new(nodes);
        for node in 1..nodes {
            let mut others: Vec<usize> = (0..degree * 4).map(|_| rng.below(nodes as u64) as usize).collect();
            others.retain(|other| *other != node);
            others.sort_by(|one, other| delay(node, *one).total_cmp(&delay(node, *other)));
            others.dedup();
            // Half of the links go to the nearest candidates, and half to the farthest.
            let far = others.len().saturating_sub(degree / 2);
            let links = others[..degree.div_ceil(2)].iter().chain(&others[far..]);
            graph.set(node, links.map(|&to| (to, delay(node, to))));
        }
        let direct = (0..nodes).map(|node| if node == 0 { f64::INFINITY } else { delay(0, node) }).collect();
        Self { graph, direct, degree }
    }

    fn view<'a>(&'a self, weights: &'a [f64]) -> View<'a> {
        let (graph, direct, degree) = (&self.graph, &self.direct[..], self.degree);
        View { me: 0, graph, direct, weights, links: &[], degree, metric: Metric::Delay }
    }
}

/// Measures one node's neighbor selection. The arguments are the number of nodes and the maximum degree.
#[divan::bench(args = [(50, 3), (295, 8), (1_000, 8), (5_000, 10)], max_time = 20)]
fn best_response(bencher: divan::Bencher<'_, '_>, (nodes, degree): (usize, usize)) {
    let (overlay, weights) = (Overlay::new(nodes, degree), vec![1.0; nodes]);
    let mut rng = Rng::new(1);
    let choose = || BestResponse::default().choose(&overlay.view(&weights), &mut rng);
    bencher.counter(ItemsCount::new(nodes)).bench_local(choose);
}

/// Each node reselects its neighbors once a minute, from a sample of twenty other nodes.
#[divan::bench(sample_count = 1, sample_size = 1)]
fn a_thousand_nodes_for_ten_hours(bencher: divan::Bencher<'_, '_>) {
    let nodes = 1_000;
    let delay = &square(nodes as usize, &mut Rng::new(7));
    let pairs = (0..nodes as usize).flat_map(|one| (0..nodes as usize).map(move |other| (one, other)));
    let round_trip_us = pairs.map(|(one, other)| (2_000.0 * delay(one, other)) as u32).collect();
    let latency = Latency::Matrix(Arc::new(Matrix { sites: nodes, round_trip_us }));
    let plan = Plan { network: Network { latency, conditions: Conditions::default() }, ..Plan::default() };
    let counts = [("peers", u64::from(nodes)), ("sample", 20)];
    let parameters = Parameters(counts.map(|(name, count)| (name.to_string(), Value::Count(count))).into());
    let settings = Settings {
        topology: Topology::Full,
        plan,
        parameters: parameters.clone(),
        time_limit: Duration::from_secs(10 * 3_600),
        stop: StopRule::TimeLimit,
        ..Settings::new(1, nodes)
    };
    let config = Node::config(&parameters).unwrap();
    let simulation = || Simulation::<Node>::new(config.clone(), settings.clone()).unwrap();
    bencher.with_inputs(simulation).bench_local_values(|mut simulation| simulation.run().events);
}
