//! Clock synchronization by Cristian's algorithm, the Berkeley algorithm or NTP's filter, plus hybrid logical clocks.
//!
//! Each peer simulates a hardware clock (its oscillator) by adding an offset and a drift to `cx.now`, and the
//! algorithms see only that clock. The web UI and the properties measure the error against `cx.now`, the true time.
//! Peer 1's oscillator is exact. Times are in microseconds.

use std::collections::{BTreeMap, VecDeque};

use rumormill::core::Init;
use rumormill::core::property::{Peer, World};
use rumormill::prelude::*;

/// The longest time that a peer takes to answer a poll.
const PROCESSING_MAX: Duration = Duration::from_millis(10);
/// The number of recent samples from which NTP's clock filter chooses.
const FILTER: usize = 8;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Algorithm {
    /// A client adds half the round trip to the server's time (Cristian, 1989).
    Cristian,
    /// A master polls all clocks and adjusts each to their average (Gusella, Zatti, 1989).
    Berkeley,
    /// NTP: four timestamps exclude the server's processing time, and the best recent sample is used (RFC 5905).
    Ntp,
}

const ALGORITHMS: [(Algorithm, &str); 3] =
    [(Algorithm::Cristian, "cristian"), (Algorithm::Berkeley, "berkeley"), (Algorithm::Ntp, "ntp")];

pub struct Config {
    algorithm: Algorithm,
    poll_every: Duration,
    offset_max: i64,
    drift_max_ppm: i64,
    /// Injected bug: the response's network delay is ignored.
    ignores_delay: bool,
}

/// A hybrid logical clock (Kulkarni et al., 2014): the highest physical time seen, and a counter that breaks ties.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Hlc(i64, u32);

impl Hlc {
    /// Advances the clock for a local event, or for receiving a message with the timestamp `received`.
    fn advance(&mut self, physical: i64, received: Option<Self>) {
        let Self(time, counter) = received.map_or(*self, |received| received.max(*self));
        *self = if physical > time { Self(physical, 0) } else { Self(time, counter + 1) };
    }
}

/// A measured difference between two clocks.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Sample {
    /// The correction to add to this peer's oscillator.
    offset: i64,
    round_trip: i64,
    /// The oscillator's reading when the measurement began.
    taken: i64,
    /// The offset of the synchronized time from peer 1's oscillator. Nonzero only in the Berkeley algorithm.
    reference: i64,
}

impl Sample {
    /// Bounds the corrected clock's error: half the round trip, plus drift since the sample, plus rounding.
    fn bound(&self, config: &Config, oscillator: i64) -> i64 {
        self.round_trip / 2 + 2 * (oscillator - self.taken) * config.drift_max_ppm / 1_000_000 + 3
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Body {
    Poll {
        sent: i64,
    },
    Time {
        sent: i64,
        received: i64,
        answered: i64,
    },
    Adjust(Sample),
    /// Application traffic, which only carries a timestamp.
    Event,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Message(Hlc, Body);

impl Wire for Message {
    fn kind(&self) -> &'static str {
        variant_name(&self.1)
    }
}

#[derive(Clone, Debug)]
pub enum Timer {
    Poll,
    Answer { to: PeerId, sent: i64, received: i64 },
}

#[derive(Clone, Default, Serialize)]
pub struct ClockSync {
    is_server: bool,
    /// The oscillator's true offset. Like `drift_ppm`, it is hidden from the synchronization algorithms.
    offset: i64,
    drift_ppm: i64,
    oscillator: i64,
    samples: VecDeque<Sample>,
    /// The sample currently used to correct the clock.
    best: Option<Sample>,
    /// The Berkeley master's samples for this round, each from the polled peer's point of view.
    round: BTreeMap<PeerId, Sample>,
    hlc: Hlc,
    /// The physical clock reading at the last event.
    physical: i64,
    /// The HLC timestamps of the last event's causal predecessors: the previous local event and the received message.
    causes: [Hlc; 2],
}

impl Protocol for ClockSync {
    type Config = Config;
    type Message = Message;
    type Timer = Timer;
    type Request = Never;
    type Indication = Never;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        self.begin_event(cx, None);
        cx.show_role(if self.is_server { "server" } else { "" }, format_args!("{} ppm", self.drift_ppm));
        cx.set_timer(cx.config.poll_every, Timer::Poll);
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, timer: Timer) {
        self.begin_event(cx, None);
        if let Timer::Answer { to, sent, received } = timer {
            return cx.send(to, Message(self.hlc, Body::Time { sent, received, answered: self.oscillator }));
        }
        let poll = Message(self.hlc, Body::Poll { sent: self.oscillator });
        match (cx.config.algorithm == Algorithm::Berkeley, self.is_server) {
            (true, true) => {
                self.adjust_all(cx);
                cx.send_all(cx.neighbors.iter().copied(), &poll);
            }
            (false, false) => cx.send_to(1, poll),
            _ => {}
        }
        let partner = cx.rng.choose(cx.neighbors).copied();
        cx.send_all(partner, &Message(self.hlc, Body::Event));
        self.show(cx);
        cx.set_timer(cx.config.poll_every, Timer::Poll);
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, from: PeerId, Message(stamp, body): Message) {
        self.begin_event(cx, Some(stamp));
        let now = self.oscillator;
        match body {
            Body::Poll { sent } => {
                let processing = cx.rng.between(Duration::ZERO, PROCESSING_MAX);
                cx.set_timer(processing, Timer::Answer { to: from, sent, received: now });
            }
            Body::Time { sent, received, answered } => {
                let processing = if cx.config.algorithm == Algorithm::Ntp { answered - received } else { 0 };
                let round_trip = now - sent - processing;
                let offset = answered + if cx.config.ignores_delay { 0 } else { round_trip / 2 } - now;
                if cx.config.algorithm == Algorithm::Berkeley {
                    self.round.insert(from, Sample { offset: -offset, round_trip, taken: received, reference: 0 });
                } else {
                    self.apply(cx, Sample { offset, round_trip, taken: sent, reference: 0 });
                }
            }
            Body::Adjust(sample) => self.apply(cx, sample),
            Body::Event => {}
        }
    }
}

impl ClockSync {
    /// Reads the oscillator, and advances the hybrid logical clock.
    fn begin_event(&mut self, cx: &Context<'_, Self>, received: Option<Hlc>) {
        self.oscillator = self.oscillator_at(cx.now);
        (self.physical, self.causes) = (self.clock(), [self.hlc, received.unwrap_or_default()]);
        self.hlc.advance(self.physical, received);
    }

    fn oscillator_at(&self, now: Instant) -> i64 {
        micros(now) + self.offset + micros(now) * self.drift_ppm / 1_000_000
    }

    /// Reads the corrected clock. Unlike the hybrid logical clock, it can jump backwards.
    fn clock(&self) -> i64 {
        self.oscillator + self.best.map_or(0, |best| best.offset)
    }

    fn apply(&mut self, cx: &mut Context<'_, Self>, sample: Sample) {
        self.samples.push_front(sample);
        self.samples.truncate(if cx.config.algorithm == Algorithm::Ntp { FILTER } else { 1 });
        self.best = self.samples.iter().copied().min_by_key(|sample| sample.bound(cx.config, self.oscillator));
        self.show(cx);
    }

    /// Ends a round of the Berkeley algorithm.
    fn adjust_all(&mut self, cx: &mut Context<'_, Self>) {
        let round = std::mem::take(&mut self.round);
        let average = -round.values().map(|sample| sample.offset).sum::<i64>() / (round.len() as i64 + 1);
        self.apply(cx, Sample { offset: average, round_trip: 0, taken: self.oscillator, reference: average });
        for (peer, sample) in round {
            let sample = Sample { offset: sample.offset + average, reference: average, ..sample };
            cx.send(peer, Message(self.hlc, Body::Adjust(sample)));
        }
    }

    /// Returns the clock's error relative to the reference time, and the error bound; `None` until it is synchronized.
    fn error(&self, config: &Config, now: Instant) -> Option<(i64, i64)> {
        let (best, oscillator) = (self.best?, self.oscillator_at(now));
        Some(((oscillator + best.offset - micros(now) - best.reference).abs(), best.bound(config, oscillator)))
    }

    fn show(&self, cx: &mut Context<'_, Self>) {
        let Some((error, bound)) = self.error(cx.config, cx.now) else { return };
        for (name, value) in
            [("uncorrected µs", self.oscillator - micros(cx.now)), ("error µs", error), ("bound µs", bound)]
        {
            cx.measure(name, value.unsigned_abs());
            cx.show_cell("Clocks", name, value);
        }
        cx.show_cell("Hybrid logical clocks", "ahead µs", self.hlc.0 - self.physical);
        cx.show_cell("Hybrid logical clocks", "counter", self.hlc.1);
    }
}

fn micros(time: Instant) -> i64 {
    (time.as_nanos() / 1000) as i64
}

fn error_is_bounded(peer: &Peer<'_, ClockSync>) -> Result<(), String> {
    match peer.state.error(peer.config, peer.time) {
        Some((error, bound)) if error > bound => {
            Err(format!("the clock is {error} µs off, and its bound is {bound} µs"))
        }
        _ => Ok(()),
    }
}

fn hlc_follows_physical_time(latest: &mut i64, peer: &Peer<'_, ClockSync>, _: &World<'_, ClockSync>) -> bool {
    *latest = peer.state.physical.max(*latest);
    (peer.state.physical..=*latest).contains(&peer.state.hlc.0)
}

impl Launch for ClockSync {
    fn config(parameters: &Parameters) -> Result<Config, ParameterError> {
        Ok(Config {
            algorithm: parameters::choice(parameters, "algorithm", &ALGORITHMS)?.unwrap_or(Algorithm::Ntp),
            poll_every: parameters::span(parameters, "poll_every", Duration::from_millis(200))?,
            offset_max: 1000 * parameters::count(parameters, "offset_ms", 500, 0..=3_600_000)? as i64,
            drift_max_ppm: parameters::count(parameters, "drift_ppm", 500, 0..=100_000)? as i64,
            ignores_delay: parameters::choice(parameters, "bug", &[((), "ignores-delay")])?.is_some(),
        })
    }

    /// Derives the clock's offset and drift from the peer's id, so that a restart does not change them.
    fn init(config: &Config, init: Init) -> Self {
        let (is_server, mut rng) = (init.seat.peerid == 1, Rng::new(init.me.0));
        let mut up_to = |max: i64| if is_server { 0 } else { rng.below(2 * max as u64 + 1) as i64 - max };
        Self { is_server, offset: up_to(config.offset_max), drift_ppm: up_to(config.drift_max_ppm), ..Self::default() }
    }

    fn properties() -> Vec<Property<Self>> {
        let follows_causes = |peer: &Peer<'_, Self>| peer.state.causes.iter().all(|cause| *cause < peer.state.hlc);
        vec![
            Property::always_each(
                "error_is_bounded",
                "the error is at most half the round trip, plus drift",
                error_is_bounded,
            ),
            Property::always_each(
                "hlc_respects_causality",
                "an event's timestamp exceeds those of its causes",
                follows_causes,
            ),
            Property::incremental(
                "hlc_follows_physical_time",
                "a timestamp is between the peer's clock and the fastest clock",
                hlc_follows_physical_time,
            ),
        ]
    }
}
