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
use crate::draws::{log_uniform, pick};
use crate::peers::Sparse;
use crate::steering::InFlight;

/// The values among which a run picks, for the fields of [`Episodes`] and [`Capture`] with these names.
mod choices {
    pub const EAGERNESS: [f64; 3] = [0.1, 0.3, 0.6];
    pub const SAMPLING: [f64; 4] = [0.0, 0.3, 1.0, 2.0];
    pub const DELAYED: [f64; 4] = [0.0, 0.0, 0.1, 0.3];
    pub const CHAINING: [f64; 3] = [0.0, 0.5, 1.0];
    pub const SKEWING: [f64; 3] = [0.0, 0.0, 0.5];
    pub const CALLING: [f64; 3] = [0.0, 0.4, 0.9];
    pub const REBOOTING: [f64; 3] = [0.0, 0.3, 0.8];
    pub const DUPLICATED: [f64; 3] = [0.0, 0.5, 1.0];
}

/// The probabilities of the draws in this file.
mod odds {
    /// A call comes right at the start or the end of a fault.
    pub const PROMPT_CALL: f64 = 0.3;
    /// One of the nemesis's requests takes the place of calls.
    pub const REQUEST: f64 = 0.5;
    /// A fault follows the earlier ones, and does not overlap them.
    pub const SEQUENCE: f64 = 0.7;
    /// It does so without a pause.
    pub const PROMPT_FAULT: f64 = 0.3;
    /// An episode with faults also captures messages.
    pub const CAPTURE: f64 = 0.85;
    /// A link of a chain begins at once.
    pub const PROMPT_LINK: f64 = 0.8;
    /// It resumes everything at one moment.
    pub const RESOLVE_AT_ONCE: f64 = 0.7;
    /// Its fault hits the peer of the scene.
    pub const SAME_PEER: f64 = 0.5;
    /// Captured messages wait for a time, and not for a signal.
    pub const TIMED_RELEASE: f64 = 0.5;
    /// They all arrive at one moment.
    pub const RELEASE_AT_ONCE: f64 = 0.4;
    /// A capture of any kind takes every message.
    pub const CAPTURE_ALL: f64 = 0.5;
    /// Otherwise it takes a given one.
    pub const PARTIAL_CAPTURE: f64 = 0.5;
    /// Messages that wait for a rare event all arrive at one moment.
    pub const RARE_RELEASE_AT_ONCE: f64 = 0.6;
}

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
            [FaultKind::Delay, FaultKind::Duplicate, FaultKind::Clock].map(|kind| nemesis.kinds.contains(&kind));
        let episodes = Self {
            is_schism: false,
            remaining: 1 + rng.below(4),
            earliest,
            eagerness: pick(rng, choices::EAGERNESS),
            sampling: pick(rng, choices::SAMPLING),
            delayed: if may_delay { pick(rng, choices::DELAYED) } else { 0.0 },
            salt: rng.next_u64(),
            requests: nemesis.requests.len(),
            chaining: pick(rng, choices::CHAINING),
            skewing: if may_skew { pick(rng, choices::SKEWING) } else { 0.0 },
            calling: pick(rng, choices::CALLING),
            rebooting: if actions.contains(&Action::Reboot) { pick(rng, choices::REBOOTING) } else { 0.0 },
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
        let Injection { action, length } = fault;
        let duration = self.duration;
        let length = if action == Action::Reboot { 1 } else { length };
        if rng.chance(self.skewing) {
            let skew = Injection { action: Action::Clock, length: length + log_uniform(rng, duration / 25, duration) };
            self.scheduled.push((start, Step::Inject(skew, self.any_of(rng, scene))));
        }
        self.scheduled.push((start, Step::Inject(Injection { action, length }, target)));
        if rng.chance(self.calling) {
            let edge = pick(rng, [start, start + length]);
            let delay = if rng.chance(odds::PROMPT_CALL) { 1 } else { log_uniform(rng, duration / 1000, duration / 8) };
            self.add_call(rng, scene, edge + delay);
        }
        start + length
    }

    /// Schedules calls of the clients, or one of the nemesis's requests.
    fn add_call(&mut self, rng: &mut Rng, scene: Scene, time: u64) {
        let peer = self.any_of(rng, scene);
        let step = if self.requests > 0 && rng.chance(odds::REQUEST) {
            let action = Action::Request(rng.below(self.requests as u64) as usize);
            Step::Inject(Injection { action, length: 1 }, peer)
        } else {
            Step::Call(Burst { peer, calls: pick(rng, [1, 2, 4, 8]) })
        };
        self.scheduled.push((time, step));
    }

    /// Schedules up to three faults, each of which follows the end or the start of the previous one.
    fn add_episode(&mut self, rng: &mut Rng, scene: Scene) {
        let time = scene.time;
        let duration = self.duration;
        let mut start = time;
        let mut end = time;
        for _ in 0..pick(rng, [0, 1, 1, 1, 1, 2, 2, 3]) {
            let Some(&action) = rng.choose(&self.actions) else { break };
            let from = if rng.chance(odds::SEQUENCE) { end } else { start };
            start =
                from + if rng.chance(odds::PROMPT_FAULT) { 1 } else { log_uniform(rng, duration / 200, duration / 8) };
            let length = log_uniform(rng, duration / 25, duration / 2);
            let target = self.any_of(rng, scene);
            end = end.max(self.add_fault(rng, scene, start, Injection { action, length }, target));
        }
        self.earliest = time + rng.below(end - time + duration / 10 + 1);
        if (self.may_delay || self.may_duplicate) && (end == time || rng.chance(odds::CAPTURE)) {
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
        let time = scene.time;
        let duration = self.duration;
        let link = self.chain.take_link(rng, time);
        let start =
            time + if rng.chance(odds::PROMPT_LINK) { 1 } else { log_uniform(rng, duration / 1000, duration / 20) };
        let length = log_uniform(rng, duration / 5, duration);
        if link.resolves {
            let spread =
                if rng.chance(odds::RESOLVE_AT_ONCE) { 0 } else { log_uniform(rng, duration / 1000, duration / 20) };
            self.scheduled.push((start, Step::Resolve(spread)));
        }
        if let Some(action) = link.action {
            let target = if rng.chance(odds::SAME_PEER) { scene.peer } else { self.any_of(rng, scene) };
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
            (true, true) => pick(rng, choices::DUPLICATED),
            (_, true) => 1.0,
            (_, false) => 0.0,
        };
        let (waits_for, spread_max) = if rng.chance(odds::TIMED_RELEASE) {
            (WaitsFor::Nothing, 8)
        } else {
            (WaitsFor::Signal(rng.next_u64()), 32)
        };
        let spread = if rng.chance(odds::RELEASE_AT_ONCE) {
            0
        } else {
            log_uniform(rng, self.duration / 1000, self.duration / spread_max)
        };
        let repeats = if self.may_duplicate { pick(rng, [0, 0, 1, 4]) } else { 0 };
        Capture {
            from,
            to,
            kind,
            share: if kind.is_some() || rng.chance(odds::CAPTURE_ALL) { 1.0 } else { odds::PARTIAL_CAPTURE },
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
        let kind = hash(flight.kind);
        let duration = self.duration;
        let is_delayed = Rng::new(mix(self.salt ^ kind)).chance(self.delayed);
        if (is_delayed || self.may_duplicate) && self.sample(rng, kind ^ mix(flight.to.into()), self.sampling) {
            let release = Release {
                ready: time + log_uniform(rng, duration / 100, duration / 2),
                waits_for: WaitsFor::RareEvent,
                reboots: rng.chance(self.rebooting / 2.0),
                spread: if rng.chance(odds::RARE_RELEASE_AT_ONCE) {
                    0
                } else {
                    log_uniform(rng, duration / 2000, duration / 20)
                },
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
