//! Greedy routing on four kinds of random graphs.
//!
//! Every peer has a position on a lattice, and forwards a message to the neighbor that is closest to the target. All
//! four graphs have short paths, but a peer can find them only if the lengths of the long links follow the right
//! distribution (Kleinberg, "The Small-World Phenomenon", STOC 2000).

use std::collections::{BTreeMap, BTreeSet};

use rumormill::core::property::Peer;
use rumormill::prelude::*;

const TICK: Duration = Duration::from_millis(50);
/// The number of ticks after which an unanswered routing request is retransmitted.
const RETRY_TICKS: u32 = 60;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Model {
    /// Links between uniformly random pairs.
    ErdosRenyi,
    /// Preferential attachment: a new node links to nodes in proportion to their degrees.
    BarabasiAlbert,
    /// A ring lattice, some of whose links are rewired at random.
    WattsStrogatz,
    /// A grid plus one long link per node, which reaches a node at distance d with probability ∝ 1/d^exponent.
    Kleinberg,
}

const MODELS: [(Model, &str); 4] = [
    (Model::ErdosRenyi, "erdos-renyi"),
    (Model::BarabasiAlbert, "barabasi-albert"),
    (Model::WattsStrogatz, "watts-strogatz"),
    (Model::Kleinberg, "kleinberg"),
];

/// An undirected graph with a mean degree of about six. Node n is peer n + 1.
struct Graph {
    model: Model,
    links: Vec<BTreeSet<u32>>,
}

impl Graph {
    fn new(model: Model, nodes: u32, exponent: u64, rewiring: f64, rng: &mut Rng) -> Self {
        let mut graph = Self { model, links: vec![BTreeSet::new(); nodes as usize] };
        let any = |rng: &mut Rng| rng.below(nodes.into()) as u32;
        // Lists each node once per incident link, so a uniform draw picks nodes in proportion to their degree.
        let mut ends = vec![0];
        let weights = graph.cumulative_weights(exponent);
        for node in 0..nodes {
            let links: Vec<(u32, u32)> = match model {
                Model::ErdosRenyi => (0..3).map(|_| (any(rng), any(rng))).collect(),
                Model::BarabasiAlbert => rng.sample(&ends, 3).into_iter().map(|target| (node, target)).collect(),
                Model::WattsStrogatz => {
                    let target = |step| if rng.chance(rewiring) { any(rng) } else { (node + step) % nodes };
                    (1..=3).map(target).map(|target| (node, target)).collect()
                }
                Model::Kleinberg => {
                    let targets =
                        [graph.offset(node, 1, 0), graph.offset(node, 0, 1), graph.long_link(node, &weights, rng)];
                    targets.into_iter().flatten().map(|target| (node, target)).collect()
                }
            };
            for (one, other) in links.into_iter().filter(|(one, other)| one != other) {
                graph.links[one as usize].insert(other);
                graph.links[other as usize].insert(one);
                ends.extend([one, other]);
            }
        }
        graph
    }

    fn nodes(&self) -> u32 {
        self.links.len() as u32
    }

    /// The width of the grid, whose last row may be incomplete.
    fn side(&self) -> u32 {
        (self.nodes() - 1).isqrt() + 1
    }

    /// The node at this offset on the grid, if there is one.
    fn offset(&self, node: u32, right: i32, down: i32) -> Option<u32> {
        let side = self.side();
        let (x, y) = ((node % side).checked_add_signed(right)?, (node / side).checked_add_signed(down)?);
        Some(y * side + x).filter(|other| x < side && *other < self.nodes())
    }

    /// Returns the cumulative weights for sampling a long link's length d. The grid has 4d points at distance d.
    fn cumulative_weights(&self, exponent: u64) -> Vec<f64> {
        let weights = (1..2 * self.side()).map(f64::from).map(|d| (0..exponent).fold(4.0 * d, |weight, _| weight / d));
        let add = |sum: &mut f64, weight| {
            *sum += weight;
            Some(*sum)
        };
        weights.scan(0.0, add).collect()
    }

    /// Picks a long link's target by rejection sampling: redraws the distance and point until it lands on the grid.
    fn long_link(&self, node: u32, weights: &[f64], rng: &mut Rng) -> Option<u32> {
        let draw = || {
            let weight = rng.unit() * weights[weights.len() - 1];
            let distance = 1 + weights.partition_point(|sum| *sum < weight) as i32;
            let a = rng.below(distance as u64) as i32;
            let b = distance - a;
            let (right, down) = [(a, b), (b, -a), (-a, -b), (-b, a)][rng.below(4) as usize];
            self.offset(node, right, down)
        };
        std::iter::repeat_with(draw).flatten().next()
    }

    /// The lattice distance: on the grid for Kleinberg's model, and on the ring otherwise.
    fn distance(&self, one: u32, other: u32) -> u32 {
        let (side, gap) = (self.side(), one.abs_diff(other));
        match self.model {
            Model::Kleinberg => (one % side).abs_diff(other % side) + (one / side).abs_diff(other / side),
            _ => gap.min(self.nodes() - gap),
        }
    }

    /// The local clustering coefficient: the percentage of a node's neighbor pairs that are linked.
    fn clustering(&self, node: u32) -> u64 {
        let neighbors = &self.links[node as usize];
        let linked: usize =
            neighbors.iter().map(|other| self.links[*other as usize].intersection(neighbors).count()).sum();
        (100 * linked).checked_div(neighbors.len() * neighbors.len().saturating_sub(1)).unwrap_or(0) as u64
    }
}

pub struct Config {
    graph: Graph,
    routes: usize,
    /// Injected bug: a peer forwards even if its best neighbor is no closer to the target, so messages can loop.
    ignores_dead_ends: bool,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Route {
    id: usize,
    origin: u32,
    target: u32,
    hops: u32,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Message {
    Forward(Route),
    Arrived(Route),
    DeadEnd(Route),
}

impl Wire for Message {
    fn kind(&self) -> &'static str {
        variant_name(self)
    }
}

#[derive(Clone, Serialize)]
pub struct SmallWorld {
    node: u32,
    /// The outstanding routing requests that this peer originated, with their ages in ticks.
    pending: BTreeMap<usize, (Route, u32)>,
    /// The hop count of each finished route, or `None` if it reached a dead end.
    results: Vec<Option<u32>>,
    last_forwarded: Option<Route>,
}

impl Protocol for SmallWorld {
    type Config = Config;
    type Message = Message;
    type Timer = ();
    type Request = Never;
    type Indication = Never;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        let (graph, node) = (&cx.config.graph, self.node);
        let cell = |index: u32| (f64::from(index) + 0.5) / f64::from(graph.side());
        match graph.model {
            Model::Kleinberg => cx.place(cell(node % graph.side()), cell(node / graph.side())),
            _ => cx.place_on_ring(f64::from(node) / f64::from(graph.nodes())),
        }
        let links = &graph.links[node as usize];
        cx.relate("link", cx.peer_ids(links.iter().map(|other| other + 1)));
        cx.measure("degree", links.len() as u64);
        cx.measure("clustering %", graph.clustering(node));
        cx.set_timer(TICK, ());
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, (): ()) {
        let id = self.results.len() + self.pending.len();
        if id < cx.config.routes {
            let nodes = cx.config.graph.nodes();
            let target = (self.node + 1 + cx.rng.below(u64::from(nodes) - 1) as u32) % nodes;
            self.pending.insert(id, (Route { id, origin: self.node, target, hops: 0 }, 0));
            cx.begin_operation(id as u64, format_args!("route to {}", target + 1));
        }
        for (route, age) in self.pending.values_mut() {
            if age.is_multiple_of(RETRY_TICKS) {
                cx.send(cx.me, Message::Forward(*route));
            }
            *age += 1;
        }
        if !self.pending.is_empty() {
            cx.set_timer(TICK, ());
        }
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, _: PeerId, message: Message) {
        match message {
            Message::Forward(route) => self.forward(cx, route),
            Message::Arrived(route) => self.complete(cx, route.id, Some(route.hops)),
            Message::DeadEnd(route) => self.complete(cx, route.id, None),
        }
    }
}

impl SmallWorld {
    fn forward(&mut self, cx: &mut Context<'_, Self>, route: Route) {
        self.last_forwarded = Some(route);
        let graph = &cx.config.graph;
        let remaining = |node: &u32| graph.distance(*node, route.target);
        let best = graph.links[self.node as usize].iter().copied().min_by_key(remaining);
        match best.filter(|best| remaining(best) < remaining(&self.node) || cx.config.ignores_dead_ends) {
            _ if self.node == route.target => cx.send_to(route.origin + 1, Message::Arrived(route)),
            Some(next) => cx.send_to(next + 1, Message::Forward(Route { hops: route.hops + 1, ..route })),
            None => cx.send_to(route.origin + 1, Message::DeadEnd(route)),
        }
    }

    fn complete(&mut self, cx: &mut Context<'_, Self>, id: usize, hops: Option<u32>) {
        if self.pending.remove(&id).is_none() {
            return;
        }
        match hops {
            Some(hops) => cx.end_operation(id as u64, format_args!("{hops} hops")),
            None => cx.fail_operation(id as u64, "no neighbor is closer"),
        }
        self.results.push(hops);
        let arrived = self.results.iter().flatten().count() as u64;
        cx.measure("arrived %", 100 * arrived / self.results.len() as u64);
        if let Some(mean) = (100 * u64::from(self.results.iter().flatten().sum::<u32>())).checked_div(arrived) {
            cx.measure("hops per 100 routes", mean);
        }
        cx.progress("routes", self.results.len() as u64, cx.config.routes as u64);
        if self.results.len() == cx.config.routes {
            cx.done();
        }
    }
}

fn every_hop_gets_closer(peer: &Peer<'_, SmallWorld>) -> Result<(), String> {
    let Some(Route { origin, target, hops, .. }) = peer.state.last_forwarded else { return Ok(()) };
    let distance = |from| peer.config.graph.distance(from, target);
    let (before, now) = (distance(origin), distance(peer.state.node));
    if now + hops <= before {
        return Ok(());
    }
    Err(format!("a route to peer {} began at distance {before}, and is at {now} after hop {hops}", target + 1))
}

impl Launch for SmallWorld {
    fn config(parameters: &Parameters) -> Result<Config, ParameterError> {
        let model = parameters::choice(parameters, "graph", &MODELS)?.unwrap_or(Model::Kleinberg);
        let nodes = parameters::count(parameters, "peers", 49, 2..=1_000_000)? as u32;
        let exponent = parameters::count(parameters, "exponent", 2, 0..=10)?;
        let mut rng = Rng::new(parameters.count("graph_seed")?);
        Ok(Config {
            graph: Graph::new(model, nodes, exponent, parameters.number("rewiring")?, &mut rng),
            routes: parameters::count(parameters, "routes", 5, 1..=1000)? as usize,
            ignores_dead_ends: parameters::choice(parameters, "bug", &[((), "ignores-dead-ends")])?.is_some(),
        })
    }

    fn peer(_: &Config, seat: Seat) -> Self {
        Self { node: seat.peerid - 1, pending: BTreeMap::new(), results: Vec::new(), last_forwarded: None }
    }

    fn properties() -> Vec<Property<Self>> {
        let has_no_dead_end = |peer: &Peer<'_, Self>| {
            peer.config.graph.model != Model::Kleinberg || peer.state.results.last().is_none_or(Option::is_some)
        };
        vec![
            Property::always_each("every_hop_gets_closer", "no route can loop", every_hop_gets_closer),
            Property::always_each("grid_has_no_dead_end", "every route on Kleinberg's graph arrives", has_no_dead_end),
        ]
    }
}
