//! Correlated faults. Independent random faults rarely line up, so an episode draws several around one event.
//!
//! An episode begins at a signal, such as a sent message. It may capture messages near that event as
//! [ghosts](super::ghosts), then crashes, isolates or pauses the peers involved, and delivers the ghosts once that has had
//! its effect. Most runs also keep a sample of all messages as ghosts, which arrive when their receiver restarts or changes.

use rumormill_core::Rng;
use rumormill_core::coverage::hash;
use rumormill_core::plan::{FaultKind, Nemesis};
use rumormill_core::rng::mix;
use rumormill_core::time::nanos;

use super::ghosts::{Ghosts, Release, WaitsFor};
use super::swarm::{Action, Injection};
use super::{InFlight, log_uniform};
use crate::peers::Sparse;

/// Chooses the signals at which episodes begin, and the faults of each.
#[derive(Clone)]
pub(super) struct Episodes {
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
    may_delay: bool,
    may_duplicate: bool,
    duration: u64,
    peers: u32,
    /// The number of occurrences of each signal, and of each kind of message to each peer.
    occurrences: Sparse<f64>,
    /// The faults of the episodes that have begun, with their times and targets.
    scheduled: Vec<(u64, Injection, u32)>,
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

fn pick<T: Copy, const N: usize>(rng: &mut Rng, options: [T; N]) -> T {
    options[rng.below(N as u64) as usize]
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
        let [may_delay, may_duplicate] = [FaultKind::Delay, FaultKind::Duplicate].map(|it| nemesis.kinds.contains(&it));
        Self {
            remaining: 1 + rng.below(4),
            earliest,
            eagerness: pick(rng, [0.1, 0.3, 0.6]),
            sampling: pick(rng, [0.0, 0.3, 1.0, 2.0]),
            delayed: if may_delay { pick(rng, [0.0, 0.0, 0.1, 0.3]) } else { 0.0 },
            salt: rng.next_u64(),
            actions: actions.copied().collect(),
            may_delay,
            may_duplicate,
            duration: nanos(nemesis.duration),
            peers,
            occurrences: Sparse::default(),
            scheduled: Vec::new(),
            captures: Vec::new(),
        }
    }

    pub(super) fn due(&self) -> Option<u64> {
        self.scheduled.iter().map(|(at, ..)| *at).min()
    }

    /// Takes a fault that is due, with its target.
    pub(super) fn take_due(&mut self, time: u64) -> Option<(Injection, u32)> {
        let place = self.scheduled.iter().position(|(at, ..)| *at <= time)?;
        let (_, injection, target) = self.scheduled.remove(place);
        Some((injection, target))
    }

    /// Counts an occurrence, and returns true with probability `weight / n` at the nth. Frequent events, such as
    /// heartbeats, therefore do not crowd out rare ones, such as votes.
    fn sample(&mut self, rng: &mut Rng, key: u64, weight: f64) -> bool {
        let count = self.occurrences.entry(key).or_default();
        *count += 1.0;
        rng.chance(weight / *count)
    }

    /// May begin an episode at a signal of `peer`, which is identified by its hash.
    pub(super) fn signal(&mut self, rng: &mut Rng, time: u64, peer: u32, signal: u64, flight: Option<InFlight>) {
        if self.remaining == 0 || !self.sample(rng, signal, self.eagerness) || time < self.earliest {
            return;
        }
        let (duration, peers) = (self.duration, self.peers);
        let any_peer = |rng: &mut Rng| 1 + rng.below(peers.into()) as u32;
        let other = flight.map_or_else(|| any_peer(rng), |flight| flight.to);
        // Each fault follows the end or the start of the previous one.
        let (mut start, mut end) = (time, time);
        for _ in 0..pick(rng, [0, 1, 1, 1, 1, 2, 2, 3]) {
            let Some(&action) = rng.choose(&self.actions) else { break };
            let from = if rng.chance(0.7) { end } else { start };
            start = from + if rng.chance(0.3) { 1 } else { log_uniform(rng, duration / 200, duration / 8) };
            let length = if action == Action::Reboot { 1 } else { log_uniform(rng, duration / 25, duration / 2) };
            let third = any_peer(rng);
            self.scheduled.push((start, Injection { action, length }, pick(rng, [peer, peer, other, other, third])));
            end = end.max(start + length);
        }
        self.remaining -= 1;
        self.earliest = time + rng.below(end - time + duration / 10 + 1);
        if (self.may_delay || self.may_duplicate) && (end == time || rng.chance(0.85)) {
            let ready = match rng.below(6) {
                _ if end == time => time + log_uniform(rng, duration / 20, duration),
                0 => end + log_uniform(rng, duration / 20, duration / 2),
                1 | 2 => end - rng.below((end - start) / 2 + 1),
                _ => end,
            };
            let capture = self.draw_capture(rng, time, ready, (peer, other), flight.map(|flight| flight.kind));
            self.captures.push(capture);
        }
    }

    /// Selects messages near a signal of `peer`. If that signal is a message, `other` and `kind` describe it.
    fn draw_capture(
        &self,
        rng: &mut Rng,
        time: u64,
        ready: u64,
        (peer, other): (u32, u32),
        kind: Option<&'static str>,
    ) -> Capture {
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
            release: Release { ready, waits_for, spread, repeats, pause: self.duration / 10 },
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
