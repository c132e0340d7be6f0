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
//! carries a digest of the sender's link states, and a receiver with a different digest replies with the list of its
//! own.

mod bandwidth;
mod by_peer;
mod config;
pub mod coordinates;
mod distances;
pub mod game;
mod link_states;
mod link_utility;
mod map;
mod measurement;
mod message;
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
use by_peer::ByPeer;
use coordinates::Coordinates;
use map::Map;
use wiring::{Explanation, Metric, Objective, explain};

/// The name of the target: epochs in a row in which a node changed nothing, and parcels that arrived.
pub const TARGET: &str = "steady";

/// Relative cost changes below this are not announced: for a new node, and for an established one.
const ANNOUNCE_THRESHOLDS: [f64; 2] = [0.02, 0.1];

/// In its first epochs a node takes the best links whatever that saves: it began with what it hardly knew, as delays measured
/// while links are only being made are too long, and others told theirs as hastily.
const YOUNG: u64 = 10;

/// A node around which nothing has happened for long looks around less often: only so many times while that time doubles.
const QUIET_PARTS: u64 = 4;

/// But at the latest after so many epochs; a power of two.
const PAUSE_MAX: u64 = 64;

/// Nodes of which it only hears from others, at most: whoever makes some up has it ping no more than these.
const STRANGERS_MAX: usize = 1_024;

/// Picture of the network: as many milliseconds from its middle to its rim.
const RIM_MS: f64 = 200.0;

/// A node of the overlay.
#[derive(Clone, Debug, Serialize)]
pub struct Overlay {
    seat: Seat,
    /// Whom it has links to.
    links: Vec<PeerId>,
    /// The links of all, its own too.
    states: States,
    /// Others of whom it has heard, beside those it knew from the beginning.
    strangers: BTreeSet<PeerId>,
    distances: Distances,
    widths: BandwidthEstimates,
    coordinates: Coordinates,
    /// Where others are.
    places: ByPeer<Coordinates>,
    traffic: source_routing::Traffic,
    /// A sum of all that it knew when it last chose: from the same it would choose the same.
    weighed: u64,
    /// A sum of the link states from which it last found what it costs to reach all.
    judged: u64,
    /// Epochs since it was started.
    age: u64,
    /// So many others answered when it last chose.
    known: usize,
    /// Epochs in a row in which it changed nothing.
    calm: u64,
    /// The same, but also somebody who comes or goes counts as a change.
    quiet: u64,
    /// Links that it has changed.
    rewired: u64,
    /// The highest number that its own links had in an earlier life, as others remember it.
    past: u64,
    /// Those whose links to it do not cost what they say.
    doubted: BTreeMap<PeerId, u32>,
}

/// What a timer hands back.
#[derive(Clone, Copy, PartialEq, Eq, Serialize)]
pub enum Timer {
    /// Choose links anew, and ping all.
    Epoch,
    /// Ping those whom it has links to.
    Beat,
    /// Who has not answered this round of pings does not.
    Late(u32),
    /// See how much the way to the next one carries.
    Probe,
    /// A parcel has not arrived.
    Parcel(u64),
    /// Send the next parcel of the load.
    Think,
}

/// Traces label a timer with this text, so it uses the standard terms.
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

/// What a person or the layer above may ask.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// `send 7 hello`: send this to a peer, by its number, over the overlay.
    Send {
        /// The number of the receiver.
        to: u32,
        /// What it gets.
        bytes: Vec<u8>,
    },
    /// The same for the layer above, which knows ids.
    Carry {
        /// The receiver.
        to: PeerId,
        /// What it gets, once.
        bytes: Vec<u8>,
    },
    /// `explain`: say why it has its links.
    Explain,
}

/// What a node reports.
#[derive(Clone, Debug, PartialEq)]
pub enum Indication {
    /// It has other links than before.
    Rewired {
        /// These.
        links: Vec<PeerId>,
    },
    /// A parcel came for it.
    Got {
        /// From whom.
        from: PeerId,
        /// What it says.
        bytes: Vec<u8>,
    },
    /// A parcel that it sent has arrived.
    Arrived {
        /// At whom.
        to: PeerId,
        /// How often it was sent.
        tries: u32,
        /// Until the answer came.
        took: Duration,
    },
    /// A parcel that it sent has not arrived, though it was sent again and again.
    Lost {
        /// For whom it was.
        to: PeerId,
    },
    /// Somebody's link to this node does not cost what it says.
    Doubted {
        /// Whose.
        peer: PeerId,
        /// What it says, in microseconds.
        said: u32,
        /// What was measured.
        measured: u32,
    },
    /// Why it has its links; nodes are numbered by their places in this list.
    Explained {
        /// Who has which number.
        nodes: Vec<PeerId>,
        /// The reasons.
        explanation: Explanation,
    },
}

impl Overlay {
    /// Whom it has links to.
    #[must_use]
    pub fn links(&self) -> &[PeerId] {
        &self.links
    }

    /// The links of all, as far as it has heard.
    #[must_use]
    pub const fn states(&self) -> &States {
        &self.states
    }

    /// How far somebody is, one way, as last measured; none when it does not answer.
    #[must_use]
    pub fn delay(&self, peer: PeerId) -> Option<Duration> {
        let is_up = !self.distances.is_down(peer);
        self.distances.micros(peer).filter(|_| is_up).map(|micros| Duration::from_micros(micros.into()))
    }

    /// Who looks at some of the others only always comes to know further ones, and would never come to rest.
    fn is_young(&self, cx: &Context<'_, Self>) -> bool {
        self.age <= YOUNG && cx.config.probes.is_none()
    }

    /// All others that it knows.
    fn others(&self, cx: &Context<'_, Self>) -> Vec<PeerId> {
        cx.neighbors.iter().chain(&self.strangers).copied().collect()
    }

    /// Some do not answer any more: links to them are gone, and replaced now or in the next epoch.
    fn lose(&mut self, cx: &mut Context<'_, Self>, down: &[PeerId]) {
        let before = self.links.len();
        self.links.retain(|link| !down.contains(link));
        if self.links.len() < before {
            self.quiet = 0;
            if cx.config.repairs_at_once {
                self.choose(cx);
            } else {
                self.tell(cx);
            }
        }
    }

    /// Chooses its links. Returns what it knew, when that was worth a look.
    fn choose(&mut self, cx: &mut Context<'_, Self>) -> Option<Map> {
        let known = [self.states.sum(), self.distances.sum(), self.widths.taken()];
        let weighed = known.into_iter().fold(1, |sum, part| mix(sum ^ part));
        let is_news = std::mem::replace(&mut self.weighed, weighed) != weighed;
        let map = is_news.then(|| {
            let mut map = Map::of(self, cx);
            // Those who answer first are the nearest: whoever has come to know others beside them chooses as if for the first time.
            let known = map.known();
            if std::mem::replace(&mut self.known, known) < known && self.is_young(cx) {
                map.links.clear();
            }
            let policy = if self.is_young(cx) { &cx.config.first_policy } else { &cx.config.policy };
            let chosen = policy.choose(&map.view(cx), &mut cx.rng);
            let links = map.ids(chosen.iter().copied());
            let new = links.iter().filter(|link| !self.links.contains(link)).count();
            if new > 0 || links.len() != self.links.len() {
                self.rewired += new as u64;
                cx.measure("rewired", self.rewired);
                (self.calm, self.quiet) = (0, 0);
                self.links = links;
                cx.indicate(Indication::Rewired { links: self.links.clone() });
                map.links = chosen;
                self.trace_link_utility(cx, &map);
            }
            map
        });
        self.tell(cx);
        map
    }

    /// Tells the others its links, when that is news.
    fn tell(&mut self, cx: &mut Context<'_, Self>) {
        let (metric, times) = (cx.config.metric, cx.config.exaggeration(self.seat));
        // A dearer link is one that carries less.
        let times = if metric == Metric::Bandwidth { 1.0 / times } else { times };
        let cost = |&to: &PeerId| Some((to, metric.said(self.cost(cx, to)? * times)));
        let links: smallvec::SmallVec<[(PeerId, u32); 4]> = self.links.iter().filter_map(cost).collect();
        let news = if self.is_young(cx) { ANNOUNCE_THRESHOLDS[0] } else { ANNOUNCE_THRESHOLDS[1] };
        let is_same = |(old, new): (&(PeerId, u32), &(PeerId, u32))| {
            old.0 == new.0 && f64::from(old.1.abs_diff(new.1)) <= news * f64::from(old.1)
        };
        let said = self.states.get(cx.me);
        let said = said.filter(|said| said.number >= self.past);
        if said.is_some_and(|said| said.links.len() == links.len() && said.links.iter().zip(&links).all(is_same)) {
            return;
        }
        cx.relate("link", links.iter().map(|(to, _)| *to));
        // The time, so that numbers grow also from one life to the next.
        let number =
            (cx.now.as_nanos() / 1_000_000 + 1).max(said.map_or(self.past, |said| said.number).saturating_add(1));
        let state = Arc::new(LinkState { node: cx.me, number, links });
        self.states.take(&state);
        cx.send_all(self.links.iter().copied(), &Message::Links(vec![state]));
    }

    /// Is this somebody whom it did not know? From now on it does.
    fn meet(&mut self, cx: &Context<'_, Self>, peer: PeerId) -> bool {
        let has_room = cx.config.open && self.strangers.len() < STRANGERS_MAX;
        has_room && !cx.neighbors.contains(&peer) && self.strangers.insert(peer)
    }

    /// Others told links: what is news goes on to those whom this node has links to.
    fn handle_links(&mut self, cx: &mut Context<'_, Self>, from: PeerId, states: Vec<Arc<LinkState>>) {
        let (mut news, mut new, known) = (Vec::new(), Vec::new(), self.states.count());
        for state in states {
            if state.node == cx.me {
                self.past = self.past.max(state.number);
            } else if self.states.take(&state) {
                self.audit(cx, &state);
                if self.meet(cx, state.node) {
                    new.push(state.node);
                }
                news.push(state);
            }
        }
        if self.states.count() > known {
            self.quiet = 0;
        }
        self.ping(cx, new, false);
        // From a life in which the clock was ahead: what this node says would be taken for old.
        if self.past > 0 && self.states.get(cx.me).is_some_and(|own| own.number < self.past) {
            self.tell(cx);
        }
        if !news.is_empty() {
            let others = self.links.iter().copied().filter(|link| *link != from);
            cx.send_all(others, &Message::Links(news));
        }
    }

    /// Says how it fares.
    fn report(&mut self, cx: &mut Context<'_, Self>) {
        let goal = cx.config.steady + cx.config.parcels;
        let current = self.calm.min(cx.config.steady) + self.traffic.over;
        cx.progress(TARGET, current, goal);
        if current >= goal {
            cx.done();
        }
    }

    /// An epoch is over.
    fn epoch(&mut self, cx: &mut Context<'_, Self>) {
        self.age += 1;
        self.calm += 1;
        self.quiet += 1;
        if chooses_after(self.quiet) {
            let map = self.choose(cx);
            self.judge(cx, map);
        }
        let (x, y) = self.coordinates.plane();
        let [x, y] = [x, y].map(|ms| (0.5 + ms / (2.0 * RIM_MS)).clamp(0.0, 1.0));
        cx.place(x, y);
        self.report(cx);
        if chooses_after(self.quiet + 1) {
            self.ping_candidates(cx);
        }
        cx.set_timer(cx.config.epoch, Timer::Epoch);
    }
}

/// Does a node choose its links after so many quiet epochs?
fn chooses_after(quiet: u64) -> bool {
    // Powers of two, so that the pauses are as long as they should be also where they get longer.
    let pause = 1 << (quiet / QUIET_PARTS).clamp(1, PAUSE_MAX).ilog2();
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
            strangers: BTreeSet::new(),
            distances: Distances::default(),
            widths: BandwidthEstimates::default(),
            coordinates: Coordinates::default(),
            places: ByPeer::default(),
            traffic: source_routing::Traffic::default(),
            weighed: 0,
            judged: 0,
            age: 0,
            known: 0,
            calm: 0,
            quiet: 0,
            rewired: 0,
            past: 0,
            doubted: BTreeMap::new(),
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
        // Nodes are not to choose at the same time: each sees what the one before it did.
        let (epoch, beat) = (cx.config.epoch, cx.config.beat);
        let first = cx.config.answer_within + cx.rng.between(Duration::ZERO, epoch.min(beat));
        cx.set_timer(first, Timer::Epoch);
        let beat = cx.rng.between(beat / 2, beat);
        cx.set_timer(beat, Timer::Beat);
        if cx.config.parcels > 0 {
            cx.set_timer(2 * epoch, Timer::Think);
        }
        self.report(cx);
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, from: PeerId, message: Message) {
        match message {
            Message::Ping { round, sum } => {
                cx.send(from, Message::Pong { round, coordinates: self.coordinates });
                // Somebody new, or who was away for so long that it was forgotten.
                if self.meet(cx, from) {
                    self.ping(cx, vec![from], false);
                }
                if self.distances.is_down(from) {
                    self.quiet = 0; // it is back, and perhaps nobody has a link to it
                }
                if sum.is_some_and(|sum| sum != self.states.sum()) {
                    cx.send(from, Message::Have { states: self.states.have(), is_answer: false });
                }
            }
            Message::Pong { round, coordinates } => {
                if let Some(delay) = self.distances.hear(from, round, cx.now).filter(|_| coordinates.is_sound()) {
                    self.coordinates.measured(&coordinates, delay.as_secs_f64() * 1_000.0, &mut cx.rng);
                    if cx.config.coordinates {
                        *self.places.entry(from) = coordinates;
                    }
                }
            }
            Message::Probe { pair, filling } => {
                cx.send(from, Message::Probed { pair, is_large: !filling.is_empty() });
            }
            Message::Probed { pair, is_large } => self.widths.hear(from, pair, is_large, cx.now),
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
            Message::Parcel { of, mut path, bytes } => {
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
                cx.set_timer(cx.config.beat, Timer::Beat);
            }
            Timer::Late(round) => {
                let down = self.distances.close(round);
                self.lose(cx, &down);
                // Who comes back pings again.
                self.strangers.retain(|peer| !self.distances.is_gone(*peer));
            }
            Timer::Probe => self.probe(cx),
            Timer::Parcel(number) => self.transmit_packet(cx, number),
            Timer::Think => self.think(cx),
        }
    }

    fn on_request(&mut self, cx: &mut Context<'_, Self>, request: Request) {
        match request {
            Request::Send { to, bytes } => {
                // Neighbors come in the order of their numbers, without this node's own.
                let place = to.wrapping_sub(1 + u32::from(to > self.seat.peerid)) as usize;
                if let Some(&to) = cx.neighbors.get(place).filter(|_| to != self.seat.peerid) {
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
