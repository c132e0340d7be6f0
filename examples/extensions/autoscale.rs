//! An autoscaler that adds and removes virtual nodes on a consistent-hashing ring (Karger et al., STOC 1997).
//!
//! Peer 1 is the load balancer and the controller. The others are workers, assigned virtual nodes round-robin. The
//! controller makes one change at a time, and waits until every worker has handed over the keys that it no longer owns.

use std::collections::{BTreeMap, BTreeSet};

use rumormill::core::property::{Peer, World};
use rumormill::prelude::*;

const TICK: Duration = Duration::from_millis(50);
/// The mean requests per tick in each phase of the workload. The actual number varies by ±10%.
const PHASES: [u64; 4] = [40, 160, 100, 30];
const PHASE_TICKS: u64 = 28;
/// The requests per tick that a virtual node can serve.
const CAPACITY: u64 = 25;
/// A virtual node is added when utilization exceeds `HIGH` percent, and removed if utilization would stay below `LOW`
/// percent without it. The gap provides hysteresis.
const HIGH: u64 = 80;
const LOW: u64 = 60;

pub struct Config {
    workers: u32,
    keys: u32,
    /// Injected bug: scaling up and scaling down share one threshold.
    lacks_hysteresis: bool,
}

/// A ring of the virtual nodes `0..size`. Each resize increments the epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ring {
    epoch: u64,
    size: u32,
}

impl Ring {
    const FIRST: Self = Self { epoch: 0, size: 1 };

    /// Returns a node's ring position. Each new node bisects one of the longest arcs.
    fn position(node: u32) -> u32 {
        node.reverse_bits()
    }

    /// Returns the first node clockwise from the key's Fibonacci hash.
    fn owner(self, key: u32) -> u32 {
        let hash = key.wrapping_mul(0x9e37_79b9);
        (0..self.size).min_by_key(|node| Self::position(*node).wrapping_sub(hash)).unwrap_or(0)
    }

    /// The peer that stores a key.
    fn worker(self, config: &Config, key: u32) -> u32 {
        2 + self.owner(key) % config.workers
    }

    /// Groups keys by the peer that stores them.
    fn by_worker(self, config: &Config, keys: impl IntoIterator<Item = u32>) -> BTreeMap<u32, Vec<u32>> {
        let mut groups = BTreeMap::<u32, Vec<u32>>::new();
        keys.into_iter().for_each(|key| groups.entry(self.worker(config, key)).or_default().push(key));
        groups
    }

    /// Returns the arc that `node` owns, as fractions of the ring.
    fn arc(self, node: u32) -> (f64, f64) {
        let end = Self::position(node);
        let others = (0..self.size).filter(|other| *other != node).map(Self::position);
        let start = others.min_by_key(|start| end.wrapping_sub(*start));
        let fraction = |position| f64::from(position) / f64::from(u32::MAX);
        start.map_or((0.0, 1.0), |start| (fraction(start), fraction(end)))
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Message {
    Requests(Vec<u32>),
    Resize(Ring),
    /// `(epoch, moved)`: the worker has completed the resize, which reassigned `moved` of its keys.
    Resized(u64, u64),
    Transfer(u64, Vec<u32>),
    Stored(u64, Vec<u32>),
}

impl Wire for Message {
    fn kind(&self) -> &'static str {
        variant_name(self)
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Change {
    phase: usize,
    from: u32,
    to: u32,
    moved: Option<u64>,
}

impl Change {
    /// Returns the number of keys that this resize would move on a perfectly balanced ring.
    fn ideal(&self, config: &Config) -> u64 {
        (config.keys / self.from.max(self.to)).into()
    }
}

/// The durable state of the controller or of a worker.
#[derive(Clone, Serialize, Deserialize)]
pub struct Autoscale {
    me: u32,
    ring: Ring,
    // Controller state.
    tick: u64,
    changes: Vec<Change>,
    /// For each worker that has completed the current resize, the number of keys that it moved.
    reports: BTreeMap<PeerId, u64>,
    // Worker state.
    keys: BTreeSet<u32>,
    moved: u64,
}

impl Protocol for Autoscale {
    type Config = Config;
    type Message = Message;
    type Timer = ();
    type Request = Never;
    type Indication = Never;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        if let Some(stored) = cx.load(b"state") {
            *self = stored;
        }
        if self.me == 1 {
            cx.place_on_ring(0.94);
            cx.set_timer(TICK, ());
        } else {
            cx.place_on_ring(f64::from(Ring::position(self.me - 2)) / f64::from(u32::MAX));
            self.show_worker(cx);
            cx.done();
        }
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, (): ()) {
        self.tick += 1;
        let phase = ((self.tick / PHASE_TICKS) as usize).min(PHASES.len() - 1);
        let load = PHASES[phase] * (90 + cx.rng.below(21)) / 100;
        let keys: Vec<u32> = (0..load).map(|_| cx.rng.below(cx.config.keys.into()) as u32).collect();
        for (worker, keys) in self.ring.by_worker(cx.config, keys) {
            cx.send_to(worker, Message::Requests(keys));
        }
        cx.measure("load", load);
        cx.measure("capacity", CAPACITY * u64::from(self.ring.size));
        cx.show_role("controller", format_args!("load {load}"));

        if !self.is_resizing() {
            self.decide(cx, phase, load);
        }
        if self.is_resizing() {
            cx.send_all(cx.peer_ids(2..=cx.config.workers + 1), &Message::Resize(self.ring));
        } else if self.tick >= PHASE_TICKS * PHASES.len() as u64 {
            return cx.done();
        }
        cx.set_timer(TICK, ());
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, from: PeerId, message: Message) {
        match message {
            Message::Requests(keys) => {
                cx.measure("served", keys.iter().filter(|key| self.keys.contains(key)).count() as u64);
            }
            Message::Resize(ring) if ring.epoch >= self.ring.epoch => self.resize(cx, ring),
            Message::Transfer(epoch, keys) if epoch == self.ring.epoch => {
                self.keys.extend(&keys);
                cx.save(b"state", self);
                cx.send(from, Message::Stored(epoch, keys));
                self.show_worker(cx);
            }
            // The old owner may delete the keys only after the new owner has stored them.
            Message::Stored(epoch, keys) if epoch == self.ring.epoch => {
                keys.iter().for_each(|key| _ = self.keys.remove(key));
                cx.save(b"state", self);
                self.show_worker(cx);
                self.hand_over(cx);
            }
            Message::Resized(epoch, moved) if epoch == self.ring.epoch && self.is_resizing() => {
                self.reports.insert(from, moved);
                if self.reports.len() == cx.config.workers as usize {
                    self.complete_change(cx);
                }
            }
            _ => {}
        }
    }
}

impl Autoscale {
    fn is_resizing(&self) -> bool {
        self.changes.last().is_some_and(|change| change.moved.is_none())
    }

    fn decide(&mut self, cx: &mut Context<'_, Self>, phase: usize, load: u64) {
        let from = self.ring.size;
        let utilization = |size: u32| 100 * load / (CAPACITY * u64::from(size));
        let is_too_large = || match cx.config.lacks_hysteresis {
            true => utilization(from) < HIGH,
            false => utilization(from - 1) < LOW,
        };
        let to = match from {
            _ if utilization(from) > HIGH => from + 1,
            2.. if is_too_large() => from - 1,
            _ => return,
        };
        self.ring = Ring { epoch: self.ring.epoch + 1, size: to };
        self.changes.push(Change { phase, from, to, moved: None });
        self.reports.clear();
        cx.save(b"state", self);
        cx.begin_operation(self.ring.epoch, format_args!("{from} to {to} nodes"));
    }

    fn complete_change(&mut self, cx: &mut Context<'_, Self>) {
        let Some(change) = self.changes.last_mut() else { return };
        let moved = *change.moved.insert(self.reports.values().sum());
        cx.end_operation(self.ring.epoch, format_args!("{moved} keys moved, ideal {}", change.ideal(cx.config)));
        cx.measure("keys moved", self.changes.iter().filter_map(|change| change.moved).sum());
        cx.measure("ideal", self.changes.iter().map(|change| change.ideal(cx.config)).sum());
    }

    /// Switches a worker to a new ring and hands over the keys that it no longer owns. The controller resends the ring
    /// until the worker reports completion, and each repeat makes the worker retransmit those keys.
    fn resize(&mut self, cx: &mut Context<'_, Self>, ring: Ring) {
        if ring != self.ring {
            self.moved = self.keys.iter().filter(|key| ring.owner(**key) != self.ring.owner(**key)).count() as u64;
            self.ring = ring;
            cx.save(b"state", self);
            self.show_worker(cx);
        }
        self.hand_over(cx);
    }

    fn hand_over(&self, cx: &mut Context<'_, Self>) {
        let mut foreign = self.ring.by_worker(cx.config, self.keys.iter().copied());
        foreign.remove(&self.me);
        if foreign.is_empty() {
            cx.send_to(1, Message::Resized(self.ring.epoch, self.moved));
        }
        foreign.into_iter().for_each(|(worker, keys)| cx.send_to(worker, Message::Transfer(self.ring.epoch, keys)));
    }

    fn show_worker(&self, cx: &mut Context<'_, Self>) {
        let nodes = (self.me - 2..self.ring.size).step_by(cx.config.workers as usize);
        let role = if nodes.len() == 0 { "idle" } else { "worker" };
        cx.show_role(role, format_args!("{} keys", self.keys.len()));
        cx.cover(nodes.map(|node| self.ring.arc(node)));
    }
}

fn no_flapping(peer: &Peer<'_, Autoscale>) -> Result<(), String> {
    match peer.state.changes.last_chunk() {
        Some([before, last]) if before.phase == last.phase && before.from == last.to => {
            Err(format!("it went from {} to {} nodes and back under a steady load", before.from, before.to))
        }
        _ => Ok(()),
    }
}

fn keys_are_at_their_owners(world: &World<'_, Autoscale>) -> Result<(), String> {
    let Some(controller) = world.peer(1) else { return Ok(()) };
    let expected = controller.state.ring.by_worker(world.config, 0..world.config.keys);
    world.all().try_for_each(|peer| {
        let (keys, expected) = (&peer.state.keys, expected.get(&peer.state.me).map_or(&[][..], Vec::as_slice));
        if keys.iter().eq(expected) {
            return Ok(());
        }
        Err(format!("peer {} has {} keys, and not the {} that it owns", peer.state.me, keys.len(), expected.len()))
    })
}

impl Launch for Autoscale {
    fn config(parameters: &Parameters) -> Result<Config, ParameterError> {
        Ok(Config {
            workers: parameters::count(parameters, "peers", 5, 2..=100)? as u32 - 1,
            keys: parameters::count(parameters, "keys", 1000, 200..=10_000)? as u32,
            lacks_hysteresis: parameters::choice(parameters, "bug", &[((), "no-hysteresis")])?.is_some(),
        })
    }

    fn peer(config: &Config, seat: Seat) -> Self {
        let keys = if seat.peerid == 2 { (0..config.keys).collect() } else { BTreeSet::new() };
        Self {
            me: seat.peerid,
            ring: Ring::FIRST,
            tick: 0,
            changes: Vec::new(),
            reports: BTreeMap::new(),
            keys,
            moved: 0,
        }
    }

    fn properties() -> Vec<Property<Self>> {
        let moves_few_keys = |peer: &Peer<'_, Self>| {
            let last = peer.state.changes.last();
            last.is_none_or(|change| change.moved.is_none_or(|moved| 10 * moved <= 11 * change.ideal(peer.config)))
        };
        vec![
            Property::always_each("no_flapping", "no change is undone under a steady load", no_flapping),
            Property::always_each(
                "moves_few_keys",
                "a change moves at most a tenth more than the ideal",
                moves_few_keys,
            ),
            Property::eventually("keys_are_at_their_owners", "no key is lost or left behind", keys_are_at_their_owners),
        ]
    }
}
