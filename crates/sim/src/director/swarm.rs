//! The swarm configuration of a nemesis: the actions that one run uses, their rates, and the signals that trigger them.

use rumormill_core::Rng;
use rumormill_core::coverage::hash;
use rumormill_core::plan::{FaultKind, Nemesis};

use crate::draws::{log_uniform, pick};

/// The most actions that one run uses.
const ACTIONS_MAX: usize = 7;

/// The chance that a reaction follows its signal without a delay.
const PROMPT_REACTION_CHANCE: f64 = 0.6;

/// The chance that a reaction hits the receiver of the message.
const AT_RECEIVER_CHANCE: f64 = 0.25;

/// The share of signals that have a reaction. A run picks one.
const REACTIVITIES: [f64; 4] = [0.0, 0.2, 0.4, 0.7];

/// The chance that a signal triggers its reaction. Each reaction picks one.
const REACTION_CHANCES: [f64; 3] = [1.0, 0.5, 0.2];

/// The chance that a fault point fires. Each point picks one.
const FAULT_POINT_CHANCES: [f64; 6] = [0.0, 0.0, 0.02, 0.1, 0.3, 0.8];

/// A specific way to inject a `FaultKind` at a target peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    Crash,
    /// Crashes the target and restarts it immediately.
    Reboot,
    /// Crashes the target and a random set of other peers.
    CrashSeveral,
    Kill,
    /// Partitions the target from all other peers.
    Isolate,
    /// Partitions the peers into two random groups.
    Split,
    /// Cuts some of the target's links.
    Cut,
    Pause,
    /// Drops all messages on some links.
    Drop,
    /// Drops a fraction of the messages.
    Lossy,
    /// Delays all messages on some links.
    Hold,
    /// Delays a fraction of the messages.
    Reorder,
    Duplicate,
    Clock,
    Reset,
    Forget,
    Recreate,
    /// Adds one delay to all messages from the target to some peers. Only [choices](super::choices) use this.
    Demote,
    /// Sends the request at this index in `Nemesis::requests`.
    Request(usize),
}

/// Returns the ways to inject a kind of fault.
fn actions(kind: FaultKind) -> &'static [Action] {
    match kind {
        FaultKind::Crash | FaultKind::PowerCut | FaultKind::Sigkill | FaultKind::Shutdown => {
            &[Action::Crash, Action::Reboot, Action::CrashSeveral]
        }
        FaultKind::Kill => &[Action::Kill],
        FaultKind::Partition => &[Action::Isolate, Action::Split, Action::Cut],
        FaultKind::Pause => &[Action::Pause],
        FaultKind::Loss => &[Action::Drop, Action::Lossy],
        FaultKind::Delay => &[Action::Hold, Action::Reorder],
        FaultKind::Duplicate => &[Action::Duplicate],
        FaultKind::Clock => &[Action::Clock],
        FaultKind::Reset => &[Action::Reset],
        FaultKind::Forget => &[Action::Forget],
        FaultKind::Recreate => &[Action::Recreate],
        _ => &[],
    }
}

/// An action, and the typical duration of its fault.
#[derive(Clone, Copy, Debug)]
pub(super) struct Injection {
    pub(super) action: Action,
    pub(super) length: u64,
}

impl Injection {
    pub(super) const REBOOT: Self = Self { action: Action::Reboot, length: 1 };
}

/// How a run reacts to one signal.
#[derive(Clone, Copy)]
pub(super) struct Reaction {
    pub(super) injection: Injection,
    pub(super) probability: f64,
    /// The longest time between the signal and the fault.
    pub(super) delay: u64,
    /// The minimum time between two reactions, which keeps frequent signals from dominating.
    pub(super) cooldown: u64,
    /// Whether the target is the receiver of a message instead of its sender.
    pub(super) at_receiver: bool,
}

/// A random subset of the actions of a nemesis, with random rates (swarm testing).
#[derive(Clone, Default)]
pub(super) struct SwarmConfig {
    injections: Vec<Injection>,
    /// The mean time between spontaneous faults, meaning those that are not a reaction to a signal.
    pub(super) gap: u64,
    /// The fraction of distinct signals that can trigger a fault.
    pub(super) reactivity: f64,
    /// The way in which all peers go down, if the nemesis allows it.
    pub(super) preferred_way: Option<FaultKind>,
    /// The duration of the nemesis.
    duration: u64,
    /// Seeds the decisions that must be the same whenever they are asked for.
    salt: u64,
}

impl SwarmConfig {
    pub(super) fn draw(rng: &mut Rng, nemesis: &Nemesis, duration: u64) -> Self {
        let requests = (0..nemesis.requests.len()).map(Action::Request);
        let mut all: Vec<Action> =
            nemesis.kinds.iter().flat_map(|&kind| actions(kind)).copied().chain(requests).collect();
        rng.shuffle(&mut all);
        let count = 1 + rng.below(all.len().clamp(1, ACTIONS_MAX) as u64);
        all.truncate(count as usize);
        let injections =
            all.into_iter().map(|action| Injection { action, length: draw_length(rng, duration) }).collect();
        let gap = log_uniform(rng, duration / 50, duration / 2);
        let reactivity = pick(rng, REACTIVITIES);
        Self { injections, gap, reactivity, preferred_way: None, duration, salt: rng.next_u64() }
    }

    pub(super) fn draw_injection(&self, rng: &mut Rng) -> Option<Injection> {
        rng.choose(&self.injections).copied()
    }

    /// Returns whether a fault point fires. A run enables two thirds of the points, each with a probability of its own.
    pub(super) fn fires(&self, time: u64, peer: u32, point: &str) -> bool {
        let key = self.salt ^ hash(point);
        let probability = pick(&mut Rng::new(key), FAULT_POINT_CHANCES);
        Rng::new(hash(&(key, time, peer))).chance(probability)
    }

    /// Returns the way in which a peer goes down at this time. Half of the runs have only power cuts, which lose most.
    pub(super) fn way_down(&self, kinds: &[FaultKind], time: u64, peer: u32) -> FaultKind {
        let allows_all_ways = kinds.contains(&FaultKind::Crash);
        if let Some(way) = self.preferred_way
            && (allows_all_ways || kinds.contains(&way))
        {
            return way;
        }
        let is_mixed = hash(&self.salt).is_multiple_of(2);
        let mut ways = Vec::new();
        for way in FaultKind::PARTS_OF_CRASH {
            if kinds.contains(&way) || (allows_all_ways && (is_mixed || way == FaultKind::PowerCut)) {
                ways.push(way);
            }
        }
        let mut rng = Rng::new(hash(&(self.salt, time, peer)));
        rng.choose(&ways).copied().unwrap_or(FaultKind::PowerCut)
    }

    /// Returns this run's reaction to a signal, identified by its hash.
    pub(super) fn reaction(&self, signal: u64) -> Option<Reaction> {
        let rng = &mut Rng::new(self.salt ^ signal);
        let injection = self.draw_injection(rng)?;
        if !rng.chance(self.reactivity) {
            return None;
        }
        Some(Reaction {
            injection: Injection { length: draw_length(rng, self.duration), ..injection },
            probability: pick(rng, REACTION_CHANCES),
            delay: if rng.chance(PROMPT_REACTION_CHANCE) {
                0
            } else {
                log_uniform(rng, self.duration / 1000, self.duration / 10)
            },
            cooldown: log_uniform(rng, self.duration / 50, self.duration / 2),
            at_receiver: rng.chance(AT_RECEIVER_CHANCE),
        })
    }
}

/// Draws the typical duration of a fault, given that of the nemesis.
fn draw_length(rng: &mut Rng, duration: u64) -> u64 {
    log_uniform(rng, duration / 100, duration / 2)
}
