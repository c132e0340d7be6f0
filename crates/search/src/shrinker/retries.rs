//! Searches for the failure again, with new random faults. That can reach a smaller run than any removal of entries.

use rumormill_core::Instant;
use rumormill_sim::Settings;
use rumormill_sim::director::{Style, Turn};
use rumormill_sim::engine::{CheckedEngine, Control};

use super::{SHRINK_TRIES_MAX, Shrinker};
use crate::jobs::take_turn;

/// If the violation occurs within this many events, the shrinker does not look for an earlier one.
const SHORT_RUN_EVENTS: u64 = 100;

/// A series of retries in which the nemesis or the clients have less time.
pub(super) struct ShortRetries {
    /// The number by which the duration is divided.
    pub divisor: u32,
    /// The maximum number of runs.
    pub runs: u32,
}

impl Shrinker<'_> {
    /// Searches for the failure with ever fewer peers, where the original faults rarely reproduce it. Each size may
    /// cost `events_per_size`.
    pub(super) fn retry_smaller(&mut self, events_per_size: u64) {
        let spent_max = self.search.subject.shrink_budget / 4;
        while !self.keeps_peers && self.adaptive.plan.is_adaptive() && self.spent < spent_max {
            let Some(smaller) = self.find_smaller_size(events_per_size) else { return };
            self.adaptive = smaller;
        }
    }

    /// Returns the first adaptive settings with fewer peers in which a failing run is found and accepted.
    fn find_smaller_size(&mut self, events_per_size: u64) -> Option<Settings> {
        for mut smaller in (self.search.smaller)(&self.adaptive) {
            if smaller.peers >= self.adaptive.peers {
                continue;
            }
            smaller.restrict();
            if self.attempt_first_failure(&smaller, events_per_size) {
                return Some(smaller);
            }
        }
        None
    }

    /// Runs an adaptive plan until a run fails or `events` are spent. Returns whether a run was accepted.
    fn attempt_first_failure(&mut self, adaptive: &Settings, events: u64) -> bool {
        let spent_max = self.spent + events;
        let tries_max = self.tries + SHRINK_TRIES_MAX / 20;
        while self.spent < spent_max && self.tries < tries_max {
            let Some(run) = self.run_reseeded(adaptive, self.style, Instant::MAX) else { return false };
            if self.fails(&run.report()) {
                return self.attempt(Settings { plan: run.concrete_plan(), ..adaptive.clone() });
            }
        }
        false
    }

    /// Searches for an earlier occurrence of the same violation. A late violation shrinks poorly, because removing an
    /// early fault changes everything after it.
    pub(super) fn retry_earlier(&mut self) {
        if !self.adaptive.plan.is_adaptive() {
            return;
        }
        let spent_max = self.spent + self.budget / 4;
        let tries_max = self.tries + SHRINK_TRIES_MAX / 10;
        let adaptive = self.adaptive.clone();
        while self.has_late_violation() && self.spent < spent_max && self.tries < tries_max {
            let until = Instant::ZERO + self.report.virtual_time / 4 * 3;
            let Some(run) = self.run_reseeded(&adaptive, self.style, until) else { return };
            if self.fails(&run.report()) {
                self.attempt(Settings { plan: run.concrete_plan(), ..adaptive.clone() });
            }
        }
    }

    /// Whether an event reveals the best run's violation, and many others precede that event.
    fn has_late_violation(&self) -> bool {
        self.horizon() < Instant::MAX && self.report.events > SHORT_RUN_EVENTS
    }

    /// Runs an adaptive plan up to `runs` times, until a run is accepted. Returns whether one was.
    pub(super) fn retry(&mut self, adaptive: &Settings, runs: u32) -> bool {
        for _ in 0..runs {
            let Some(run) = self.run_reseeded(adaptive, Style::Seed, Instant::MAX) else { continue };
            if !self.fails(&run.report()) {
                continue;
            }
            let plan = run.concrete_plan();
            drop(run);
            if self.attempt(Settings { plan, ..adaptive.clone() }) {
                return true;
            }
        }
        false
    }

    /// Runs an adaptive plan with random numbers that no earlier try has had.
    fn run_reseeded(&mut self, adaptive: &Settings, style: Style, until: Instant) -> Option<Box<CheckedEngine>> {
        let turn = Turn { seed: self.tries.into(), style, ..Turn::default() };
        self.run(adaptive, until, |run| take_turn(run, &turn))
    }
}
