//! Chains of [episodes](super::episodes), for bugs that need several faults in turn.
//!
//! A fault's consequences, such as an election or a takeover, come at times that no draw would hit. They show as *news*:
//! a signal that has not occurred for a while. So each further link of a chain waits for news. One link suspends a peer
//! or some messages, and a later one disturbs the others and lets them go on.

use rumormill_core::Rng;
use rumormill_core::rng::mix;

use super::swarm::Action;
use crate::draws::{log_uniform, pick};
use crate::peers::Sparse;

/// The probabilities of the draws in this file.
mod odds {
    /// Silence is measured for each peer.
    pub const PER_PEER: f64 = 0.5;
    /// A link resumes what is suspended.
    pub const RESOLVE: f64 = 0.7;
    /// A reboot comes with that.
    pub const REBOOT: f64 = 0.5;
    /// A link draws an action of its own.
    pub const OTHER_ACTION: f64 = 0.4;
}

#[derive(Clone)]
pub(super) struct Chain {
    /// A signal is news after this many nanoseconds without it.
    silence: u64,
    /// Whether it is enough that its peer has not given it.
    is_per_peer: bool,
    /// The time of each signal's last occurrence.
    last_seen: Sparse<u64>,
    /// The faults that the nemesis allows, each once. `None` stands for ghosts.
    allowed: Vec<Option<Action>>,
    /// The fault that most links repeat, as in restarts of one peer after another.
    repeated: Option<Action>,
    /// The links that are left, and the number of news until the next.
    remaining: u32,
    news_to_wait: u64,
    /// The time of the previous link, and whether what it has suspended still is.
    previous: u64,
    is_suspended: bool,
}

/// What happens at one signal.
pub(super) struct Link {
    /// A fault, or `None` for ghosts.
    pub(super) action: Option<Action>,
    /// Whether the earlier faults end, and the ghosts arrive, just after its own fault has begun.
    pub(super) resolves: bool,
}

impl Chain {
    pub(super) fn draw(rng: &mut Rng, duration: u64, actions: &[Action], has_ghosts: bool) -> Self {
        let mut allowed: Vec<_> = actions.iter().copied().map(Some).chain(has_ghosts.then_some(None)).collect();
        allowed.dedup();
        Self {
            silence: log_uniform(rng, duration / 50, duration / 5),
            is_per_peer: rng.chance(odds::PER_PEER),
            last_seen: Sparse::default(),
            allowed,
            repeated: None,
            remaining: 0,
            news_to_wait: 0,
            previous: 0,
            is_suspended: false,
        }
    }

    /// Begins a chain, unless the nemesis has no fault for one.
    pub(super) fn begin(&mut self, rng: &mut Rng) -> bool {
        let Some(&repeated) = rng.choose(&self.allowed) else { return false };
        self.repeated = repeated;
        self.remaining = pick(rng, [2, 3, 4, 8]);
        self.is_suspended = false;
        true
    }

    /// Records a signal, and returns whether the next link happens at it.
    pub(super) fn continues_at(&mut self, time: u64, peer: u32, signal: u64) -> bool {
        let key = if self.is_per_peer { signal ^ mix(peer.into()) } else { signal };
        let is_news = self.last_seen.insert(key, time).is_none_or(|last| time - last >= self.silence);
        if !is_news || self.remaining == 0 || time == self.previous {
            return false;
        }
        self.news_to_wait = self.news_to_wait.saturating_sub(1);
        self.news_to_wait == 0
    }

    pub(super) fn take_link(&mut self, rng: &mut Rng, time: u64) -> Link {
        let resolves = self.is_suspended && rng.chance(odds::RESOLVE);
        // What is resumed most often goes wrong with a peer that has just lost its memory.
        let action = match rng.choose(&self.allowed) {
            _ if resolves && self.allowed.contains(&Some(Action::Reboot)) && rng.chance(odds::REBOOT) => {
                Some(Action::Reboot)
            }
            Some(&other) if rng.chance(odds::OTHER_ACTION) => other,
            _ => self.repeated,
        };
        self.is_suspended = self.is_suspended && !resolves || action != Some(Action::Reboot);
        self.remaining -= 1;
        self.previous = time;
        let most_news = pick(rng, [4, 10]);
        self.news_to_wait = 1 + rng.below(most_news);
        Link { action, resolves }
    }
}
