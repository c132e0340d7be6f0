//! Correlated faults. Independent random faults rarely line up, so an episode draws several around one event.
//!
//! An episode begins at a signal, such as a sent message. It may capture messages near that event as
//! [ghosts](super::ghosts), then crashes, isolates or pauses the peers involved, and delivers the ghosts once that has had
//! its effect. Most runs also keep a sample of all messages as ghosts, which arrive when their receiver restarts or changes.
//!
//! Clients may call just after a fault or a recovery, and an episode may begin a [chain](super::chains).

mod schism;

use rumormill_core::Rng;
use rumormill_core::coverage::hash;
use rumormill_core::plan::{FaultKind, Nemesis};
use rumormill_core::rng::mix;
use rumormill_core::time::nanos;

use super::chains::Chain;
use super::clients::Burst;
use super::ghosts::{Ghosts, Release, WaitsFor};
use super::swarm::{Action, Injection};
use super::{InFlight, log_uniform, pick};
use crate::peers::Sparse;

/// What an episode does at one time.
#[derive(Clone, Copy)]
pub(super) enum Step {
    /// A fault, with its target.
    Inject(Injection, u32),
    Call(Burst),
    /// Ends the faults that are in effect, and delivers the ghosts, within this many nanoseconds.
    Resolve(u64),
}

/// The peer that has given a signal, and the receiver of its message or else any peer.
#[derive(Clone, Copy)]
struct Scene {
    time: u64,
    peer: u32,
    other: u32,
    /// The kind of the message.
    kind: Option<&'static str>,
}

/// Chooses the signals at which episodes begin, and the faults of each.
#[derive(Clone)]
pub(super) struct Episodes {
    /// Whether the run has one [`schism`], and no other fault.
    pub(super) is_schism: bool,
    /// The number of episodes that may still begin.
    remaining: u64,
    /// The earliest time of the next episode.
    earliest: u64,
    /// The probability that an episode begins at the first occurrence of a signal.
    eagerness: f64,
    /// The nth message of a kind to a peer is sampled as a ghost with probability `sampling / n`.
    sampling: f64,
    /// The share of the kinds whose sampled messages are delayed instead of duplicated.
    delayed: f64,
    salt: u64,
    /// The faults that the nemesis may inject at a peer.
    actions: Vec<Action>,
    /// The requests that the nemesis may send.
    requests: usize,
    /// The probabilities that an episode begins a chain, that a fault has a clock change, and that it has calls.
    chaining: f64,
    skewing: f64,
    calling: f64,
    /// The probability that a ghost's receiver restarts just before it arrives.
    rebooting: f64,
    chain: Chain,
    may_delay: bool,
    may_duplicate: bool,
    duration: u64,
    peers: u32,
    /// The number of occurrences of each signal, and of each kind of message to each peer.
    occurrences: Sparse<f64>,
    /// The steps of the episodes that have begun, with their times.
    scheduled: Vec<(u64, Step)>,
    captures: Vec<Capture>,
}

/// The messages that one episode turns into ghosts. `None` selects any.
#[derive(Clone)]
struct Capture {
    from: Option<u32>,
    to: Option<u32>,
    kind: Option<&'static str>,
    /// The share of the selected kinds that are captured.
    share: f64,
    /// The share of the captured kinds that are duplicated instead of delayed.
    duplicated: f64,
    salt: u64,
    until: u64,
    remaining: u64,
    release: Release,
}

impl Episodes {
    /// Plans a few episodes, of which the first begins at `earliest` or later.
    pub(super) fn draw(rng: &mut Rng, nemesis: &Nemesis, earliest: u64, peers: u32) -> Self {
        let actions = nemesis.kinds.iter().flat_map(|kind| match kind {
            FaultKind::Crash | FaultKind::PowerCut | FaultKind::Sigkill | FaultKind::Shutdown => {
                &[Action::Reboot, Action::Reboot, Action::Crash, Action::CrashSeveral][..]
            }
            FaultKind::Partition => &[Action::Isolate, Action::Isolate, Action::Isolate, Action::Split, Action::Cut],
            FaultKind::Pause => &[Action::Pause],
            FaultKind::Loss => &[Action::Drop],
            _ => &[],
        });
        let actions: Vec<Action> = actions.copied().collect();
        let [may_delay, may_duplicate, may_skew] =
            [FaultKind::Delay, FaultKind::Duplicate, FaultKind::Clock].map(|it| nemesis.kinds.contains(&it));
        let episodes = Self {
            is_schism: false,
            remaining: 1 + rng.below(4),
            earliest,
            eagerness: pick(rng, [0.1, 0.3, 0.6]),
            sampling: pick(rng, [0.0, 0.3, 1.0, 2.0]),
            delayed: if may_delay { pick(rng, [0.0, 0.0, 0.1, 0.3]) } else { 0.0 },
            salt: rng.next_u64(),
            requests: nemesis.requests.len(),
            chaining: pick(rng, [0.0, 0.5, 1.0]),
            skewing: if may_skew { pick(rng, [0.0, 0.0, 0.5]) } else { 0.0 },
            calling: pick(rng, [0.0, 0.4, 0.9]),
            rebooting: if actions.contains(&Action::Reboot) { pick(rng, [0.0, 0.3, 0.8]) } else { 0.0 },
            chain: Chain::draw(rng, nanos(nemesis.duration), &actions, may_delay || may_duplicate),
            actions,
            may_delay,
            may_duplicate,
            duration: nanos(nemesis.duration),
            peers,
            occurrences: Sparse::default(),
            scheduled: Vec::new(),
            captures: Vec::new(),
        };
        episodes.or_schism()
    }

    pub(super) fn due(&self) -> Option<u64> {
        self.scheduled.iter().map(|(at, ..)| *at).min()
    }

    /// Takes a step that is due.
    pub(super) fn take_due(&mut self, time: u64) -> Option<Step> {
        let place = self.scheduled.iter().position(|(at, _)| *at <= time)?;
        Some(self.scheduled.remove(place).1)
    }

    /// Counts an occurrence, and returns true with probability `weight / n` at the nth. Frequent events, such as
    /// heartbeats, therefore do not crowd out rare ones, such as votes.
    fn sample(&mut self, rng: &mut Rng, key: u64, weight: f64) -> bool {
        let count = self.occurrences.entry(key).or_default();
        *count += 1.0;
        rng.chance(weight / *count)
    }

    /// May begin an episode, or continue a chain, at a signal of `peer`, which is identified by its hash.
    pub(super) fn signal(&mut self, rng: &mut Rng, time: u64, peer: u32, signal: u64, flight: Option<InFlight>) {
        let is_link = self.chaining > 0.0 && self.chain.continues_at(time, peer, signal);
        if !is_link && (self.remaining == 0 || !self.sample(rng, signal, self.eagerness) || time < self.earliest) {
            return;
        }
        let other = flight.map_or_else(|| self.any_peer(rng), |flight| flight.to);
        let scene = Scene { time, peer, other, kind: flight.map(|flight| flight.kind) };
        if self.is_schism {
            self.remaining -= 1;
            self.add_schism(rng, scene);
        } else if is_link {
            self.add_link(rng, scene);
        } else if rng.chance(self.chaining) && self.chain.begin(rng) {
            self.remaining -= 1;
            self.earliest = time + self.duration / 2;
            self.add_link(rng, scene);
        } else {
            self.remaining -= 1;
            self.add_episode(rng, scene);
        }
    }

    fn any_peer(&self, rng: &mut Rng) -> u32 {
        1 + rng.below(self.peers.into()) as u32
    }

    fn any_of(&self, rng: &mut Rng, Scene { peer, other, .. }: Scene) -> u32 {
        let third = self.any_peer(rng);
        pick(rng, [peer, peer, other, other, third])
    }

    /// Schedules a fault, perhaps with a clock change and calls around it, and returns its end.
    fn add_fault(&mut self, rng: &mut Rng, scene: Scene, start: u64, fault: Injection, target: u32) -> u64 {
        let (Injection { action, length }, duration) = (fault, self.duration);
        let length = if action == Action::Reboot { 1 } else { length };
        if rng.chance(self.skewing) {
            let skew = Injection { action: Action::Clock, length: length + log_uniform(rng, duration / 25, duration) };
            self.scheduled.push((start, Step::Inject(skew, self.any_of(rng, scene))));
        }
        self.scheduled.push((start, Step::Inject(Injection { action, length }, target)));
        if rng.chance(self.calling) {
            let edge = pick(rng, [start, start + length]);
            let delay = if rng.chance(0.3) { 1 } else { log_uniform(rng, duration / 1000, duration / 8) };
            self.add_call(rng, scene, edge + delay);
        }
        start + length
    }

    /// Schedules calls of the clients, or one of the nemesis's requests.
    fn add_call(&mut self, rng: &mut Rng, scene: Scene, time: u64) {
        let peer = self.any_of(rng, scene);
        let step = if self.requests > 0 && rng.chance(0.5) {
            let action = Action::Request(rng.below(self.requests as u64) as usize);
            Step::Inject(Injection { action, length: 1 }, peer)
        } else {
            Step::Call(Burst { peer, calls: pick(rng, [1, 2, 4, 8]) })
        };
        self.scheduled.push((time, step));
    }

    /// Schedules up to three faults, each of which follows the end or the start of the previous one.
    fn add_episode(&mut self, rng: &mut Rng, scene: Scene) {
        let (time, duration) = (scene.time, self.duration);
        let (mut start, mut end) = (time, time);
        for _ in 0..pick(rng, [0, 1, 1, 1, 1, 2, 2, 3]) {
            let Some(&action) = rng.choose(&self.actions) else { break };
            let from = if rng.chance(0.7) { end } else { start };
            start = from + if rng.chance(0.3) { 1 } else { log_uniform(rng, duration / 200, duration / 8) };
            let length = log_uniform(rng, duration / 25, duration / 2);
            let target = self.any_of(rng, scene);
            end = end.max(self.add_fault(rng, scene, start, Injection { action, length }, target));
        }
        self.earliest = time + rng.below(end - time + duration / 10 + 1);
        if (self.may_delay || self.may_duplicate) && (end == time || rng.chance(0.85)) {
            let ready = match rng.below(6) {
                _ if end == time => time + log_uniform(rng, duration / 20, duration),
                0 => end + log_uniform(rng, duration / 20, duration / 2),
                1 | 2 => end - rng.below((end - start) / 2 + 1),
                _ => end,
            };
            let capture = self.draw_capture(rng, scene, ready);
            self.captures.push(capture);
        }
    }

    /// Schedules one link of a chain. What it suspends stays so until a later link resolves it, or for a long time.
    fn add_link(&mut self, rng: &mut Rng, scene: Scene) {
        let (time, duration) = (scene.time, self.duration);
        let link = self.chain.take_link(rng, time);
        let start = time + if rng.chance(0.8) { 1 } else { log_uniform(rng, duration / 1000, duration / 20) };
        let length = log_uniform(rng, duration / 5, duration);
        if link.resolves {
            let spread = if rng.chance(0.7) { 0 } else { log_uniform(rng, duration / 1000, duration / 20) };
            self.scheduled.push((start, Step::Resolve(spread)));
        }
        if let Some(action) = link.action {
            let target = if rng.chance(0.5) { scene.peer } else { self.any_of(rng, scene) };
            self.add_fault(rng, scene, start, Injection { action, length }, target);
        } else {
            let capture = self.draw_capture(rng, scene, time + length);
            self.captures.push(capture);
        }
    }

    /// Selects messages near a signal.
    fn draw_capture(&self, rng: &mut Rng, Scene { time, peer, other, kind }: Scene, ready: u64) -> Capture {
        let (from, to, kind, remaining) = match rng.below(8) {
            0 | 1 => (Some(peer), Some(other), kind, 1),
            2 => (Some(peer), None, kind, 8),
            3 => (None, Some(other), kind, 8),
            4 => (None, None, kind, 16),
            5 => (Some(peer), None, None, 16),
            6 => (None, Some(other), None, 16),
            _ => (None, Some(peer), None, 16),
        };
        let duplicated = match (self.may_delay, self.may_duplicate) {
            (true, true) => pick(rng, [0.0, 0.5, 1.0]),
            (_, may_duplicate) => f64::from(u8::from(may_duplicate)),
        };
        let (waits_for, spread_max) =
            if rng.chance(0.5) { (WaitsFor::Nothing, 8) } else { (WaitsFor::Signal(rng.next_u64()), 32) };
        let spread =
            if rng.chance(0.4) { 0 } else { log_uniform(rng, self.duration / 1000, self.duration / spread_max) };
        let repeats = if self.may_duplicate { pick(rng, [0, 0, 1, 4]) } else { 0 };
        Capture {
            from,
            to,
            kind,
            share: if kind.is_some() || rng.chance(0.5) { 1.0 } else { 0.5 },
            duplicated,
            salt: rng.next_u64(),
            until: ready.min(time + log_uniform(rng, self.duration / 100, self.duration / 3)),
            remaining,
            release: Release {
                ready,
                waits_for,
                reboots: rng.chance(self.rebooting),
                spread,
                repeats,
                pause: self.duration / 10,
            },
        }
    }

    /// Turns a sent message into a ghost if it is sampled or an episode selects it, and returns whether it did.
    pub(super) fn capture(&mut self, rng: &mut Rng, time: u64, flight: InFlight, ghosts: &mut Ghosts) -> bool {
        let (kind, duration) = (hash(flight.kind), self.duration);
        let is_delayed = Rng::new(mix(self.salt ^ kind)).chance(self.delayed);
        if (is_delayed || self.may_duplicate) && self.sample(rng, kind ^ mix(flight.to.into()), self.sampling) {
            let release = Release {
                ready: time + log_uniform(rng, duration / 100, duration / 2),
                waits_for: WaitsFor::RareEvent,
                reboots: rng.chance(self.rebooting / 2.0),
                spread: if rng.chance(0.6) { 0 } else { log_uniform(rng, duration / 2000, duration / 20) },
                repeats: if self.may_duplicate { 2 } else { 0 },
                pause: duration / 10,
            };
            ghosts.capture(rng, flight, !is_delayed, release);
            return true;
        }
        self.captures.retain(|capture| capture.remaining > 0 && time <= capture.until);
        self.captures.iter_mut().any(|capture| {
            let per_kind = &mut Rng::new(mix(capture.salt ^ kind));
            let is_selected = capture.from.is_none_or(|from| from == flight.from)
                && capture.to.is_none_or(|to| to == flight.to)
                && capture.kind.is_none_or(|kind| kind == flight.kind)
                && per_kind.chance(capture.share);
            if is_selected {
                capture.remaining -= 1;
                ghosts.capture(rng, flight, per_kind.chance(capture.duplicated), capture.release);
            }
            is_selected
        })
    }
}
