//! A selfish routing overlay: each node chooses a few neighbors to minimize its own cost, and forwards the traffic of
//! others.
//!
//! EGOIST (Smaragdakis et al., CoNEXT 2008). A node pings all others and announces its links and their costs, so every
//! node knows the whole topology. Once per epoch it rewires to minimize its cost of reaching all nodes, using the
//! [policy](wiring::Policy) that all nodes share. [`game`] computes the same process without messages.
//!
//! A node that has found no improvement for a long time measures less often, until a node joins or leaves.
//!
//! Link-state updates are flooded over the overlay's links. Anti-entropy repairs missed updates: each ping over a link
//! carries a digest of the sender's link states, and a receiver whose digest differs replies with a summary.

mod bandwidth;
mod config;
pub mod coordinates;
mod distances;
pub mod game;
mod link_states;
mod link_utility;
mod map;
mod measurement;
mod message;
mod peer_map;
mod properties;
mod source_routing;
#[cfg(test)]
mod tests;
pub mod wiring;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use rumormill_core::property::Property;
use rumormill_core::rng::mix;
use rumormill_core::{Context, Launch, ParameterError, Parameters, PeerId, Protocol, Seat};
use serde::Serialize;

pub use config::Config;
pub use distances::Distances;
pub use link_states::States;
pub use message::{LINKS_MAX, LinkState, Message};

use bandwidth::BandwidthEstimates;
use coordinates::Coordinates;
use map::Map;
use peer_map::ByPeer;
use wiring::{Explanation, Metric, Objective, explain};

/// The name of the progress target that measures convergence. It counts the consecutive epochs without rewiring, plus
/// the synthetic packets that were acknowledged or lost.
pub const TARGET: &str = "steady";

/// The relative change in a link's cost that triggers a link-state announcement, during and after warm-up.
const ANNOUNCE_THRESHOLDS: [f64; 2] = [0.02, 0.1];

/// Number of initial epochs in which a node rewires for any gain. Early choices are unreliable because connection setup
/// inflates the delays that this node measures and that other nodes announce.
const WARM_UP_EPOCHS: u64 = 10;

/// Rewiring backoff: after `n` epochs without change, a node rewires about every `n / REWIRINGS_PER_DOUBLING` epochs.
const REWIRINGS_PER_DOUBLING: u64 = 4;

/// Maximum interval between rewirings, in epochs. Must be a power of two.
const PAUSE_MAX: u64 = 64;

/// Maximum number of discovered nodes, which limits the pings that forged link states can cause.
const DISCOVERED_MAX: usize = 1_024;

/// The Vivaldi distance in milliseconds from the center of the displayed map to its edge.
const RADIUS_MS: f64 = 200.0;

/// A node of the overlay.
#[derive(Clone, Debug, Serialize)]
pub struct Overlay {
    seat: Seat,
    /// The nodes that this one links to.
    links: Vec<PeerId>,
    /// The link states of all nodes, including this one.
    states: States,
    /// The nodes discovered after the start, in addition to the initial neighbors.
    #[serde(rename = "strangers")]
    discovered: BTreeSet<PeerId>,
    distances: Distances,
    #[serde(rename = "widths")]
    bandwidths: BandwidthEstimates,
    coordinates: Coordinates,
    /// The coordinates of other nodes.
    #[serde(rename = "places")]
    peer_coordinates: ByPeer<Coordinates>,
    traffic: source_routing::Traffic,
    /// A digest of the inputs of the last rewiring. Rewiring is skipped while it stays the same.
    #[serde(rename = "weighed")]
    rewiring_digest: u64,
    /// The digest of the link-state database when this node last reported its routing cost.
    #[serde(rename = "judged")]
    reported_digest: u64,
    /// Number of epochs since this node started.
    age: u64,
    /// Number of candidate neighbors at the last rewiring.
    known: usize,
    /// Consecutive epochs without rewiring.
    #[serde(rename = "calm")]
    stable_epochs: u64,
    /// Consecutive epochs without rewiring and without a node joining or leaving.
    quiet: u64,
    /// Total number of links that rewiring has added.
    rewired: u64,
    /// The highest sequence number that peers have echoed for this node's own link state. It may predate a restart.
    #[serde(rename = "past")]
    highest_echoed: u64,
    /// Suspected cheaters, with the cost that each announced for its link to this node.
    #[serde(rename = "doubted")]
    suspected_cheaters: BTreeMap<PeerId, u32>,
}

/// The timers of a node.
#[derive(Clone, Copy, PartialEq, Eq, Serialize)]
pub enum Timer {
    /// End of an epoch: rewire and ping the candidates.
    Epoch,
    /// Heartbeat: ping the linked nodes.
    Beat,
    /// Timeout of this ping round.
    Late(u32),
    /// Send the next packet pair.
    Probe,
    /// Retransmission timeout of the packet with this sequence number.
    Parcel(u64),
    /// Send the next packet of the synthetic load.
    Think,
}

/// Prints conventional timer names instead of the variant names, because this output appears in traces.
impl std::fmt::Debug for Timer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Epoch => f.write_str("Epoch"),
            Self::Beat => f.write_str("HeartbeatTimeout"),
            Self::Late(round) => f.debug_tuple("PingTimeout").field(round).finish(),
            Self::Probe => f.write_str("Probe"),
            Self::Parcel(number) => f.debug_tuple("PacketTimeout").field(number).finish(),
            Self::Think => f.write_str("Think"),
        }
    }
}

/// A request from a user or the layer above.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// `send 7 hello`: routes a packet to the peer with this number.
    Send {
        /// The destination's peer number.
        to: u32,
        /// The payload.
        bytes: Vec<u8>,
    },
    /// Routes a packet to the peer with this ID, for the layer above.
    Carry {
        /// The destination.
        to: PeerId,
        /// The payload. It is delivered only once, even if several copies arrive.
        bytes: Vec<u8>,
    },
    /// `explain`: reports the utility of each link.
    Explain,
}

/// An event that a node reports.
#[derive(Clone, Debug, PartialEq)]
pub enum Indication {
    /// The node changed its links.
    Rewired {
        /// Its current links.
        links: Vec<PeerId>,
    },
    /// Delivery: a packet arrived for this node.
    Got {
        /// The source.
        from: PeerId,
        /// The payload.
        bytes: Vec<u8>,
    },
    /// A packet that this node sent was acknowledged.
    Arrived {
        /// The destination.
        to: PeerId,
        /// Number of transmissions.
        tries: u32,
        /// The time from the first transmission to the acknowledgement.
        took: Duration,
    },
    /// A packet was dropped, because no retransmission was acknowledged or too many packets were in flight.
    Lost {
        /// The destination.
        to: PeerId,
    },
    /// Failed audit: the announced cost of a link to this node differs from the measured one.
    Doubted {
        /// The suspected cheater.
        peer: PeerId,
        /// The announced delay, in microseconds.
        said: u32,
        /// The measured delay, in microseconds.
        measured: u32,
    },
    /// The utility of each of this node's links.
    Explained {
        /// The peers that the explanation's node indices refer to.
        nodes: Vec<PeerId>,
        /// The node's total cost and each link's contribution.
        explanation: Explanation,
    },
}

impl Overlay {
    /// Returns the nodes that this one links to.
    #[must_use]
    pub fn links(&self) -> &[PeerId] {
        &self.links
    }

    /// Returns this node's link-state database.
    #[must_use]
    pub const fn states(&self) -> &States {
        &self.states
    }

    /// Returns the measured one-way delay to a node, or `None` if it is unmeasured or down.
    #[must_use]
    pub fn delay(&self, peer: PeerId) -> Option<Duration> {
        let is_up = !self.distances.is_down(peer);
        self.distances.micros(peer).filter(|_| is_up).map(|micros| Duration::from_micros(micros.into()))
    }

    /// Whether this node is still warming up. A node that samples its candidates skips the warm-up, because it keeps
    /// finding new ones and would never converge.
    fn is_warming_up(&self, cx: &Context<'_, Self>) -> bool {
        self.age <= WARM_UP_EPOCHS && cx.config.probes.is_none()
    }

    /// Returns all other known nodes.
    fn others(&self, cx: &Context<'_, Self>) -> Vec<PeerId> {
        cx.neighbors.iter().chain(&self.discovered).copied().collect()
    }

    /// Drops the links to nodes that are down. They are replaced immediately or in the next epoch.
    fn drop_links(&mut self, cx: &mut Context<'_, Self>, down: &[PeerId]) {
        let before = self.links.len();
        self.links.retain(|link| !down.contains(link));
        if self.links.len() < before {
            self.quiet = 0;
            if cx.config.repairs_at_once {
                self.choose(cx);
            } else {
                self.announce(cx);
            }
        }
    }

    /// Rewires, then announces the new links. Returns the topology view used, or `None` if no input has changed.
    fn choose(&mut self, cx: &mut Context<'_, Self>) -> Option<Map> {
        let known = [self.states.sum(), self.distances.sum(), self.bandwidths.taken()];
        let rewiring_digest = known.into_iter().fold(1, |sum, part| mix(sum ^ part));
        let has_changed = std::mem::replace(&mut self.rewiring_digest, rewiring_digest) != rewiring_digest;
        let map = has_changed.then(|| {
            let mut map = Map::of(self, cx);
            // The nearest nodes respond first and bias early choices, so discard the links once more nodes are known.
            let known = map.known();
            if std::mem::replace(&mut self.known, known) < known && self.is_warming_up(cx) {
                map.links.clear();
            }
            let policy = if self.is_warming_up(cx) { &cx.config.first_policy } else { &cx.config.policy };
            let chosen = policy.choose(&map.view(cx), &mut cx.rng);
            let links = map.ids(chosen.iter().copied());
            let new = links.iter().filter(|link| !self.links.contains(link)).count();
            if new > 0 || links.len() != self.links.len() {
                self.rewired += new as u64;
                cx.measure("rewired", self.rewired);
                (self.stable_epochs, self.quiet) = (0, 0);
                self.links = links;
                cx.indicate(Indication::Rewired { links: self.links.clone() });
                map.links = chosen;
                self.trace_link_utility(cx, &map);
            }
            map
        });
        self.announce(cx);
        map
    }

    /// Announces this node's link state, if it has changed significantly.
    fn announce(&mut self, cx: &mut Context<'_, Self>) {
        let (metric, times) = (cx.config.metric, cx.config.exaggeration(self.seat));
        // Higher bandwidth is better, so a cheater inflates a link's cost by understating its bandwidth.
        let times = if metric == Metric::Bandwidth { 1.0 / times } else { times };
        let cost = |&to: &PeerId| Some((to, metric.said(self.cost(cx, to)? * times)));
        let links: smallvec::SmallVec<(PeerId, u32), 4> = self.links.iter().filter_map(cost).collect();
        let threshold = if self.is_warming_up(cx) { ANNOUNCE_THRESHOLDS[0] } else { ANNOUNCE_THRESHOLDS[1] };
        let is_same = |(old, new): (&(PeerId, u32), &(PeerId, u32))| {
            old.0 == new.0 && f64::from(old.1.abs_diff(new.1)) <= threshold * f64::from(old.1)
        };
        let own = self.states.get(cx.me);
        let own = own.filter(|own| own.number >= self.highest_echoed);
        if own.is_some_and(|own| own.links.len() == links.len() && own.links.iter().zip(&links).all(is_same)) {
            return;
        }
        cx.relate("link", links.iter().map(|(to, _)| *to));
        // Sequence numbers are timestamps, so that they keep increasing across restarts.
        let number = (cx.now.as_nanos() / 1_000_000 + 1)
            .max(own.map_or(self.highest_echoed, |own| own.number).saturating_add(1));
        let state = Arc::new(LinkState { node: cx.me, number, links });
        self.states.take(&state);
        cx.send_all(self.links.iter().copied(), &Message::Links(vec![state]));
    }

    /// Records a discovered node. Returns whether it is new and was admitted.
    fn discover(&mut self, cx: &Context<'_, Self>, peer: PeerId) -> bool {
        let has_room = cx.config.open && self.discovered.len() < DISCOVERED_MAX;
        has_room && !cx.neighbors.contains(&peer) && self.discovered.insert(peer)
    }

    /// Stores received link states, and floods the new ones over this node's links.
    fn handle_links(&mut self, cx: &mut Context<'_, Self>, from: PeerId, states: Vec<Arc<LinkState>>) {
        let (mut to_flood, mut new, known) = (Vec::new(), Vec::new(), self.states.count());
        for state in states {
            if state.node == cx.me {
                self.highest_echoed = self.highest_echoed.max(state.number);
            } else if self.states.take(&state) {
                self.audit(cx, &state);
                if self.discover(cx, state.node) {
                    new.push(state.node);
                }
                to_flood.push(state);
            }
        }
        if self.states.count() > known {
            self.quiet = 0;
        }
        self.ping(cx, new, false);
        // If the clock went back across a restart, the old link state has a higher sequence number. Supersede it.
        if self.highest_echoed > 0 && self.states.get(cx.me).is_some_and(|own| own.number < self.highest_echoed) {
            self.announce(cx);
        }
        if !to_flood.is_empty() {
            let others = self.links.iter().copied().filter(|link| *link != from);
            cx.send_all(others, &Message::Links(to_flood));
        }
    }

    fn report(&mut self, cx: &mut Context<'_, Self>) {
        let goal = cx.config.steady + cx.config.packets;
        let current = self.stable_epochs.min(cx.config.steady) + self.traffic.finished;
        cx.progress(TARGET, current, goal);
        if current >= goal {
            cx.done();
        }
    }

    fn epoch(&mut self, cx: &mut Context<'_, Self>) {
        self.age += 1;
        self.stable_epochs += 1;
        self.quiet += 1;
        if rewires_after(self.quiet) {
            let map = self.choose(cx);
            self.report_cost(cx, map);
        }
        let (x, y) = self.coordinates.plane();
        let [x, y] = [x, y].map(|ms| (0.5 + ms / (2.0 * RADIUS_MS)).clamp(0.0, 1.0));
        cx.place(x, y);
        self.report(cx);
        if rewires_after(self.quiet + 1) {
            self.ping_candidates(cx);
        }
        cx.set_timer(cx.config.epoch, Timer::Epoch);
    }
}

/// Whether a rewiring is due after `quiet` consecutive epochs without change.
fn rewires_after(quiet: u64) -> bool {
    // Power-of-two intervals divide each other, so the schedule stays regular when the interval grows.
    let pause = 1 << (quiet / REWIRINGS_PER_DOUBLING).clamp(1, PAUSE_MAX).ilog2();
    quiet.is_multiple_of(pause)
}

impl Launch for Overlay {
    fn config(parameters: &Parameters) -> Result<Config, ParameterError> {
        Config::from_parameters(parameters)
    }

    fn peer(_config: &Config, seat: Seat) -> Self {
        Self {
            seat,
            links: Vec::new(),
            states: States::default(),
            discovered: BTreeSet::new(),
            distances: Distances::default(),
            bandwidths: BandwidthEstimates::default(),
            coordinates: Coordinates::default(),
            peer_coordinates: ByPeer::default(),
            traffic: source_routing::Traffic::default(),
            rewiring_digest: 0,
            reported_digest: 0,
            age: 0,
            known: 0,
            stable_epochs: 0,
            quiet: 0,
            rewired: 0,
            highest_echoed: 0,
            suspected_cheaters: BTreeMap::new(),
        }
    }

    fn request(text: &str) -> Option<Request> {
        match text.trim().split_once(' ') {
            None if text.trim() == "explain" => Some(Request::Explain),
            Some(("send", rest)) => {
                let (to, words) = rest.trim().split_once(' ').unwrap_or((rest.trim(), ""));
                Some(Request::Send { to: to.parse().ok()?, bytes: words.into() })
            }
            _ => None,
        }
    }

    fn properties() -> Vec<Property<Self>> {
        properties::properties()
    }
}

impl Protocol for Overlay {
    type Config = Config;
    type Message = Message;
    type Timer = Timer;
    type Request = Request;
    type Indication = Indication;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        cx.show_requests(&[("explain", "Explain the choice of links"), ("send 7 hello", "Route a packet to a peer")]);
        self.traffic.begin_at(cx.now.as_nanos());
        self.ping_candidates(cx);
        // Stagger the nodes' epochs, so that they rewire in turn and see each other's changes.
        let (epoch, beat) = (cx.config.epoch, cx.config.heartbeat_every);
        let first = cx.config.response_timeout + cx.rng.between(Duration::ZERO, epoch.min(beat));
        cx.set_timer(first, Timer::Epoch);
        let beat = cx.rng.between(beat / 2, beat);
        cx.set_timer(beat, Timer::Beat);
        if cx.config.packets > 0 {
            cx.set_timer(2 * epoch, Timer::Think);
        }
        self.report(cx);
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, from: PeerId, message: Message) {
        match message {
            Message::Ping { round, sum } => {
                cx.send(from, Message::Pong { round, coordinates: self.coordinates });
                // The sender may be new, or may have been forgotten after a long absence.
                if self.discover(cx, from) {
                    self.ping(cx, vec![from], false);
                }
                if self.distances.is_down(from) {
                    self.quiet = 0; // the sender is back, and may have no incoming links
                }
                if sum.is_some_and(|sum| sum != self.states.sum()) {
                    cx.send(from, Message::Have { states: self.states.have(), is_answer: false });
                }
            }
            Message::Pong { round, coordinates } => {
                if let Some(delay) = self.distances.hear(from, round, cx.now).filter(|_| coordinates.is_sound()) {
                    self.coordinates.measured(&coordinates, delay.as_secs_f64() * 1_000.0, &mut cx.rng);
                    if cx.config.coordinates {
                        *self.peer_coordinates.entry(from) = coordinates;
                    }
                }
            }
            Message::Probe { pair, filling } => {
                cx.send(from, Message::Probed { pair, is_large: !filling.is_empty() });
            }
            Message::Probed { pair, is_large } => self.bandwidths.on_ack(from, pair, is_large, cx.now),
            Message::Links(states) => self.handle_links(cx, from, states),
            Message::Have { states: have, is_answer } => {
                let (lacking, has_newer) = self.states.compare(have);
                if !lacking.is_empty() {
                    cx.send(from, Message::Links(lacking));
                }
                if has_newer && !is_answer {
                    cx.send(from, Message::Have { states: self.states.have(), is_answer: true });
                }
            }
            Message::Packet { of, mut path, bytes } => {
                if path.first() == Some(&cx.me) {
                    path.remove(0);
                    self.forward(cx, of, path, bytes);
                }
            }
            Message::Arrived { number } => self.handle_arrived(cx, number),
        }
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, timer: Timer) {
        match timer {
            Timer::Epoch => self.epoch(cx),
            Timer::Beat => {
                self.ping(cx, self.links.clone(), true);
                cx.set_timer(cx.config.heartbeat_every, Timer::Beat);
            }
            Timer::Late(round) => {
                let down = self.distances.close(round);
                self.drop_links(cx, &down);
                // A forgotten node is rediscovered when it pings again.
                self.discovered.retain(|peer| !self.distances.is_gone(*peer));
            }
            Timer::Probe => self.probe(cx),
            Timer::Parcel(number) => self.transmit_packet(cx, number),
            Timer::Think => self.think(cx),
        }
    }

    fn on_request(&mut self, cx: &mut Context<'_, Self>, request: Request) {
        match request {
            Request::Send { to, bytes } => {
                // Convert the peer number to an index into `neighbors`, which is sorted by number and omits this node.
                let index = to.wrapping_sub(1 + u32::from(to > self.seat.peerid)) as usize;
                if let Some(&to) = cx.neighbors.get(index).filter(|_| to != self.seat.peerid) {
                    self.send(cx, to, bytes, false);
                }
            }
            Request::Carry { to, bytes } => self.send(cx, to, bytes, false),
            Request::Explain => {
                let map = Map::of(self, cx);
                let explanation = explain(&map.view(cx), Objective::Sum);
                cx.indicate(Indication::Explained { nodes: map.nodes, explanation });
            }
        }
    }
}
