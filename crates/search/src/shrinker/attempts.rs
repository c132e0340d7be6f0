//! Runs candidates within the budget, and decides whether to accept them.
//!
//! A candidate is accepted only if it fails in the same way, recovers from every fault that the original recovers from,
//! and is still live without faults. This ensures that the shrunk run passes once the protocol is fixed.
//!
//! Failing in the same way means that an anomaly keeps its name, a panic its source location, and a server its signal
//! or exit code and the place that its crash report names. If fewer peers fail even without faults, all peers stay.

use std::time::Duration;

use rumormill_core::Instant;
use rumormill_core::plan::Plan;
use rumormill_sim::engine::{CheckedEngine, Control};
use rumormill_sim::recoveries::remove_redundant_recoveries;
use rumormill_sim::subject::RunError;
use rumormill_sim::subject::liveness::without_faults;
use rumormill_sim::subject::variation::fails_like;
use rumormill_sim::subject::{advance, guarded, reason};
use rumormill_sim::{Report, Settings};

use super::confirming::with_names;
use super::entries::{count_faults_and_calls, count_inputs, ready_at};
use super::{MILLISECOND, Shrinker, nearby};
use crate::Progress;

/// The budget pays for at least this many runs of hosts, however long they are. The first cuts alone need about twenty.
const HOST_TRIES_MIN: u64 = 50;

/// The least fraction of its cost that a run of hosts is charged, because restoring a snapshot takes time too.
const CHARGED_FRACTION_MIN: f64 = 0.5;

/// A run of hosts with more faults and calls than this is too long to read, so shortening it extends the budget.
const MANY_ENTRIES: usize = 10;

/// The limit of those extensions, as a multiple of the subject's budget.
const BUDGETS_MAX: u64 = 3;

/// A property is taken not to fit a number of peers if this many seeds fail there without any fault.
const FAULT_FREE_SEEDS: u64 = 3;

impl Shrinker<'_> {
    /// Changes a copy of the best plan, and [attempts](Self::attempt) the result.
    pub(super) fn attempt_plan(&mut self, change: impl FnOnce(&mut Plan)) -> bool {
        let mut candidate = self.best.clone();
        change(&mut candidate.plan);
        self.attempt(candidate)
    }

    /// Runs a candidate, and accepts it as the new best if it reproduces the failure. Returns whether it was accepted.
    pub(super) fn attempt(&mut self, mut candidate: Settings) -> bool {
        candidate.plan.faults.sort_by_key(|timed| timed.at);
        let unrecovered = remove_redundant_recoveries(&mut candidate);
        if !unrecovered.is_subset(&self.unrecovered) || candidate == self.best {
            return false;
        }
        let has_fewer_peers = candidate.peers < self.best.peers;
        if has_fewer_peers && self.keeps_peers {
            return false;
        }

        let until = if has_fewer_peers { Instant::MAX } else { self.horizon() };
        let Some(run) = self.run(&candidate, until, |_| {}) else { return false };
        let report = run.report();
        let reason = reason(&run);
        let unapplied = run.unapplied_faults();
        // Hosts that were ready later than before have delayed the entries.
        if ready_at(&candidate.plan).is_some() {
            candidate.plan = run.concrete_plan();
        }
        drop(run);

        let is_accepted = self.is_acceptable(&candidate, &report);
        if is_accepted {
            self.extend_budget(&candidate.plan);
            self.best = candidate;
            self.report = report;
            self.reason = reason;
            self.unapplied = unapplied;
        }
        (self.search.progress)(Progress::Shrinking { tries: self.tries, settings: &self.best, report: &self.report });
        is_accepted
    }

    /// Whether a candidate shows the same bug as the original. Deciding that may take further runs.
    fn is_acceptable(&mut self, candidate: &Settings, report: &Report) -> bool {
        if !self.fails(report) {
            return false;
        }
        let has_other_inputs = count_inputs(&candidate.plan) != count_inputs(&self.best.plan);
        if has_other_inputs && self.depends_on_all_calls(report) {
            return false;
        }
        let has_other_workload = has_other_inputs || candidate.parameters != self.best.parameters;
        if has_other_workload && self.needs_liveness && !self.is_live_without_faults(candidate) {
            return false;
        }
        if candidate.peers < self.best.peers && self.fails_by_its_size(candidate) {
            // The sizes in between are suspect too.
            self.keeps_peers = true;
            return false;
        }
        true
    }

    /// Whether a run fails in the same way as the original.
    pub(super) fn fails(&self, report: &Report) -> bool {
        fails_like(report, &self.original)
    }

    /// Runs these settings to their end, and returns whether they fail in the same way as the original.
    pub(super) fn reproduces(&mut self, settings: &Settings) -> bool {
        let Some(run) = self.run(settings, Instant::MAX, |_| {}) else { return false };
        self.fails(&run.report())
    }

    /// Whether the violated property may be an aggregate over all calls, such as "most calls succeed". Even a correct
    /// protocol violates such a property if shrinking keeps only the calls made during a fault.
    fn depends_on_all_calls(&self, report: &Report) -> bool {
        let Some(property) = &self.property else { return false };
        let cites_no_call = report.symptom_of(property).is_some_and(|symptom| symptom.cited().is_empty());
        self.is_liveness && self.search.subject.reads_trace(property) && cites_no_call
    }

    /// Runs these settings without their faults, and returns whether that run satisfies liveness.
    pub(super) fn is_live_without_faults(&mut self, settings: &Settings) -> bool {
        let Some(run) = self.run(&without_faults(settings), Instant::MAX, |_| {}) else { return false };
        !self.search.subject.lacks_liveness(&run.report())
    }

    /// Whether a candidate always fails without faults, while the best run never does. The candidate then fails only
    /// because it has too few peers.
    fn fails_by_its_size(&mut self, candidate: &Settings) -> bool {
        let best = self.best.clone();
        (0..FAULT_FREE_SEEDS).all(|offset| self.fails_without_faults(candidate, offset))
            && !(0..FAULT_FREE_SEEDS).any(|offset| self.fails_without_faults(&best, offset))
    }

    fn fails_without_faults(&mut self, settings: &Settings, seed_offset: u64) -> bool {
        let seed = settings.seed.wrapping_add(seed_offset);
        self.reproduces(&Settings { seed, ..without_faults(settings) })
    }

    /// Returns the time at which to stop a candidate, because a later violation would not improve on the best run.
    pub(super) fn horizon(&self) -> Instant {
        match self.report.violations.first() {
            Some(violation) if violation.event.is_some() => {
                violation.time + self.report.virtual_time / 4 + 100 * MILLISECOND
            }
            _ => Instant::MAX,
        }
    }

    /// Simulates `settings` up to `until`, after `prepare` has set up the run. Returns `None` if the settings are
    /// invalid or the budget is spent.
    pub(super) fn run(
        &mut self,
        settings: &Settings,
        until: Instant,
        prepare: impl FnOnce(&mut CheckedEngine),
    ) -> Option<Box<CheckedEngine>> {
        let subject = &self.search.subject;
        let purpose = self.purpose;
        let shared = if settings.seed == self.best.seed {
            nearby::first_difference(&self.best.plan, &settings.plan)
        } else {
            Duration::ZERO
        };
        self.run_from(shared, until, || {
            let mut run = subject.start(settings, purpose)?;
            prepare(&mut run);
            Ok(run)
        })
    }

    /// Simulates the run that `start` returns up to `until`, and charges it to the budget. `shared` is the time for
    /// which that run is the same as the best one.
    pub(super) fn run_from(
        &mut self,
        shared: Duration,
        until: Instant,
        start: impl FnOnce() -> Result<Box<CheckedEngine>, RunError>,
    ) -> Option<Box<CheckedEngine>> {
        if self.is_exhausted() {
            return None;
        }
        self.tries += 1;
        let result = guarded(|| {
            let mut run = with_names(start()?);
            match advance(&mut run, until, &mut |_| {}, self.is_cancelled) {
                Some(()) => Ok(Some(run)),
                None => Ok(None),
            }
        });
        let Ok(Some(run)) = result else { return None };
        self.spent += self.cost_of(&run.report(), shared);
        Some(run)
    }

    /// Returns what a run is charged. Hosts pay less for the `shared` time, which they restore from snapshots.
    fn cost_of(&self, report: &Report, shared: Duration) -> u64 {
        let subject = &self.search.subject;
        let cost = (subject.cost)(report);
        if !self.has_hosts() {
            return cost;
        }
        let capped_cost = cost.min(subject.shrink_budget / HOST_TRIES_MIN);
        let shared_fraction = (shared.as_secs_f64() / report.virtual_time.as_secs_f64()).min(1.0);
        (capped_cost as f64 * (1.0 - shared_fraction).max(CHARGED_FRACTION_MIN)) as u64
    }

    /// Ensures that a third of the subject's budget is left whenever a long run of hosts gets shorter.
    fn extend_budget(&mut self, accepted: &Plan) {
        let before = count_faults_and_calls(&self.best.plan);
        let after = count_faults_and_calls(accepted);
        if self.has_hosts() && before > MANY_ENTRIES && after < before {
            let full_budget = self.search.subject.shrink_budget;
            let extended = (self.spent + full_budget / 3).min(BUDGETS_MAX * full_budget);
            self.budget = self.budget.max(extended);
        }
    }
}
