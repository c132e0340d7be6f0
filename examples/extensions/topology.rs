//! Switchable overlays that repair themselves, and a spanning tree over them.
//!
//! Peers gossip heartbeat counters (van Renesse, Minsky, Hayden, 1998). A peer's overlay links follow from its rank
//! among the live peers, so the overlay closes around a failure. Beacons on those links build a shortest-path tree
//! whose root is the lowest peer, as in the spanning tree protocol (Perlman, 1985).

use std::collections::{BTreeMap, VecDeque};

use rumormill::core::property::World;
use rumormill::prelude::*;

const TICK: Duration = Duration::from_millis(100);
const FANOUT: usize = 3;
/// A peer is declared failed after this many ticks without a heartbeat.
const FAILURE_TICKS: u64 = 10;
/// A beacon expires after this many ticks.
const BEACON_TICKS: u64 = 4;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Shape {
    Ring,
    Chord,
    Grid,
    Tree,
    Star,
}

const SHAPES: [(Shape, &str); 5] = [
    (Shape::Ring, "ring"),
    (Shape::Chord, "chord"),
    (Shape::Grid, "grid"),
    (Shape::Tree, "tree"),
    (Shape::Star, "star"),
];

impl Shape {
    /// Whether the peers with these 0-based ranks are linked in an overlay of `count` peers.
    fn links(self, one: usize, other: usize, count: usize) -> bool {
        let (low, high, width) = (one.min(other), one.max(other), count.isqrt());
        let gap = high - low;
        gap > 0
            && match self {
                Self::Ring => gap == 1 || gap == count - 1,
                Self::Chord => gap.is_power_of_two() || (count - gap).is_power_of_two(),
                Self::Grid => gap == width || (gap == 1 && !high.is_multiple_of(width)),
                Self::Tree => (high - 1) / 2 == low,
                Self::Star => low == 0,
            }
    }
}

pub struct Config {
    shape: Shape,
    /// Injected bug (count to infinity): peers keep accepting each other's routes to a failed root.
    counts_to_infinity: bool,
}

/// The membership record that a peer gossips about itself. A newer record compares greater.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Row {
    incarnation: u64,
    heartbeat: u64,
    parent: Option<u32>,
}

/// A path to a root. Better routes sort first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Route {
    root: u32,
    distance: u32,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Message {
    /// The live peers' membership rows, and the overlay's `(version, shape)`.
    Gossip(Vec<(u32, Row)>, (u64, Shape)),
    Beacon(Route),
}

impl Wire for Message {
    fn kind(&self) -> &'static str {
        variant_name(self)
    }
}

#[derive(Clone, Serialize)]
pub struct Topology {
    seat: Seat,
    tick: u64,
    own: Row,
    /// Each peer's latest membership record, with its arrival tick.
    rows: BTreeMap<u32, (Row, u64)>,
    /// The latest route that each neighbor advertised, with its arrival tick.
    beacons: BTreeMap<u32, (Route, u64)>,
    shape: (u64, Shape),
    /// The live peers in ascending order, each with its parent in the spanning tree.
    live: Vec<(u32, Option<u32>)>,
    links: Vec<u32>,
    route: Route,
}

impl Protocol for Topology {
    type Config = Config;
    type Message = Message;
    type Timer = ();
    type Request = Shape;
    type Indication = Never;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        self.own.incarnation = cx.load(b"incarnation").unwrap_or(0_u64) + 1;
        cx.save(b"incarnation", &self.own.incarnation);
        cx.place_on_ring(f64::from(self.seat.peerid - 1) / f64::from(self.seat.peers));
        cx.show_requests(&SHAPES.map(|(_, name)| (name, "Switch the overlay")));
        let phase = cx.rng.between(Duration::ZERO, TICK);
        cx.set_timer(phase, ());
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, (): ()) {
        self.tick += 1;
        self.own.heartbeat = self.tick;
        self.rows.insert(self.seat.peerid, (self.own, self.tick));
        let fresh = self.rows.iter().filter(|(_, (_, heard))| self.tick - heard <= FAILURE_TICKS);
        let rows: Vec<(u32, Row)> = fresh.map(|(peer, (row, _))| (*peer, *row)).collect();
        self.repair(cx, &rows);
        let targets = cx.rng.sample(cx.neighbors, FANOUT);
        cx.send_all(targets, &Message::Gossip(rows, self.shape));
        cx.send_all(cx.peer_ids(self.links.clone()), &Message::Beacon(self.route));
        cx.set_timer(TICK, ());
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, from: PeerId, message: Message) {
        match message {
            Message::Gossip(rows, shape) => {
                self.shape = self.shape.max(shape);
                for (peer, row) in rows {
                    if self.rows.get(&peer).is_none_or(|(known, _)| row > *known) {
                        self.rows.insert(peer, (row, self.tick));
                    }
                }
            }
            Message::Beacon(route) => self.beacons.extend(cx.peer_number(from).map(|peer| (peer, (route, self.tick)))),
        }
    }

    fn on_request(&mut self, _: &mut Context<'_, Self>, shape: Shape) {
        self.shape = (self.shape.0 + 1, shape);
    }
}

impl Topology {
    /// Recomputes the overlay links from the live peers, then picks the best route that a neighbor advertises.
    fn repair(&mut self, cx: &mut Context<'_, Self>, rows: &[(u32, Row)]) {
        let (me, shape) = (self.seat.peerid, self.shape.1);
        let live: Vec<_> = rows.iter().map(|(peer, row)| (*peer, row.parent)).collect();
        let rank = live.partition_point(|(peer, _)| *peer < me);
        let linked = (0..live.len()).filter(|other| shape.links(rank, *other, live.len()));
        let links: Vec<u32> = linked.map(|other| live[other].0).collect();

        let offers = links.iter().filter_map(|&peer| {
            let (Route { root, distance }, heard) = *self.beacons.get(&peer)?;
            let is_root_live = cx.config.counts_to_infinity || live.iter().any(|(peer, _)| *peer == root);
            let route = Route { root, distance: distance + 1 };
            (self.tick - heard <= BEACON_TICKS && is_root_live).then_some((route, Some(peer)))
        });
        let (route, parent) = offers.fold((Route { root: me, distance: 0 }, None), Ord::min);

        let has_changed = (&live, &links, route, parent) != (&self.live, &self.links, self.route, self.own.parent);
        (self.live, self.links, self.route, self.own.parent) = (live, links, route, parent);
        if has_changed && cx.is_recording() {
            self.show(cx, rank);
        }
    }

    /// Displays this peer's links, and its estimates of the overlay's diameter and the tree's stretch.
    fn show(&self, cx: &mut Context<'_, Self>, rank: usize) {
        let (live, count) = (&self.live, self.live.len());
        let overlay = |one, other| self.shape.1.links(one, other, count);
        let is_child = |child: usize, parent: usize| live[child].1 == Some(live[parent].0);
        let diameter = (0..count).flat_map(|source| distances(count, source, overlay)).flatten().max();
        let in_tree = distances(count, rank, |one, other| is_child(one, other) || is_child(other, one));
        let pairs = in_tree.into_iter().zip(distances(count, rank, overlay));
        let stretches: Vec<u64> = pairs.filter_map(|(tree, shortest)| (100 * tree?).checked_div(shortest?)).collect();
        let stretch = stretches.iter().sum::<u64>().checked_div(stretches.len() as u64).unwrap_or(100);
        for (name, value) in
            [("degree", self.links.len() as u64), ("diameter", diameter.unwrap_or(0)), ("stretch %", stretch)]
        {
            cx.measure(name, value);
            cx.show_cell("Overlay", name, value);
        }
        cx.relate("parent", cx.peer_ids(self.own.parent));
        cx.relate("link", cx.peer_ids(self.links.clone()));
        let distance = self.route.distance;
        cx.show_role(if distance == 0 { "root" } else { "" }, format_args!("depth {distance}"));
    }
}

/// The number of hops from `source` to each of `count` nodes, by breadth-first search.
fn distances(count: usize, source: usize, is_linked: impl Fn(usize, usize) -> bool) -> Vec<Option<u64>> {
    let (mut distances, mut queue) = (vec![None; count], VecDeque::from([(source, 0)]));
    distances[source] = Some(0);
    while let Some((node, hops)) = queue.pop_front() {
        for (next, distance) in distances.iter_mut().enumerate() {
            if distance.is_none() && is_linked(node, next) {
                *distance = Some(hops + 1);
                queue.push_back((next, hops + 1));
            }
        }
    }
    distances
}

fn overlay_is_repaired(world: &World<'_, Topology>) -> Result<(), String> {
    let up: Vec<_> = world.peers().collect();
    up.iter().enumerate().try_for_each(|(rank, peer)| {
        let linked = (0..up.len()).filter(|other| up[0].state.shape.1.links(rank, *other, up.len()));
        let (links, expected) = (&peer.state.links, linked.map(|other| up[other].seat.peerid).collect::<Vec<_>>());
        if *links == expected {
            Ok(())
        } else {
            Err(format!("peer {} links to {links:?}, not {expected:?}", peer.seat.peerid))
        }
    })
}

fn tree_spans_the_overlay(world: &World<'_, Topology>) -> Result<(), String> {
    let lowest = world.peers().next().map_or(0, |peer| peer.seat.peerid);
    world.peers().try_for_each(|peer| {
        let (me, Route { root, distance }) = (peer.seat.peerid, peer.state.route);
        let parent = peer.state.own.parent.and_then(|parent| world.peer(parent)).filter(|parent| parent.is_up);
        let is_attached = parent.map_or(me == lowest, |parent| parent.state.route.distance + 1 == distance);
        if root == lowest && is_attached {
            return Ok(());
        }
        Err(format!("peer {me} claims to be {distance} hops from the root {root}; the lowest live peer is {lowest}"))
    })
}

impl Launch for Topology {
    fn config(parameters: &Parameters) -> Result<Config, ParameterError> {
        Ok(Config {
            shape: parameters::choice(parameters, "shape", &SHAPES)?.unwrap_or(Shape::Ring),
            counts_to_infinity: parameters::choice(parameters, "bug", &[((), "counts-to-infinity")])?.is_some(),
        })
    }

    fn peer(config: &Config, seat: Seat) -> Self {
        Self {
            seat,
            tick: 0,
            own: Row::default(),
            rows: BTreeMap::new(),
            beacons: BTreeMap::new(),
            shape: (0, config.shape),
            live: Vec::new(),
            links: Vec::new(),
            route: Route { root: seat.peerid, distance: 0 },
        }
    }

    fn request(text: &str) -> Option<Shape> {
        SHAPES.into_iter().find_map(|(shape, name)| (name == text).then_some(shape))
    }

    fn properties() -> Vec<Property<Self>> {
        vec![
            Property::eventually("overlay_is_repaired", "the live peers form one shape", overlay_is_repaired),
            Property::eventually("tree_spans_the_overlay", "one tree connects the live peers", tree_spans_the_overlay),
        ]
    }
}
