//! The shrinker: reduces a failing run to a local minimum of peers, operations, faults, message faults and time.
//!
//! The shrinker holds the *best* run, which is the smallest failing one so far. Each pass derives *candidates* from it,
//! and [`Shrinker::attempt`] decides whether a candidate becomes the new best run. [`Shrinker::shrink`] has the order
//! of the passes.
//!
//! Terms:
//! - An *entry* is one timed item of a plan: a fault, a recovery, a client's call or a setting.
//! - An *adaptive* plan has a nemesis or clients that decide during the run. A *concrete* plan lists what they did.
//! - A *neighbour* of a run has the same entries, but another timing from some moment on.
//! - A *host* is a peer that runs real programs. Runs of hosts are expensive, so they get passes of their own.

mod assertions;
mod attempts;
mod calls;
mod coarse;
mod confirming;
mod entries;
mod itemize;
mod nearby;
mod odds;
mod passes;
mod retries;
mod stalls;

use std::collections::BTreeSet;
use std::time::Duration;

use rumormill_core::facts::Symptom;
use rumormill_core::plan::{Latency, Timed};

use crate::Search;
pub(crate) use confirming::confirm;
use entries::{count_faults_and_calls, has_rates};
use nearby::Observations;
use rumormill_sim::director::Style;
use rumormill_sim::recoveries::ActiveFault;
use rumormill_sim::subject::Purpose;
use rumormill_sim::{Report, Settings};

/// The maximum number of runs that shrinking tries. With long runs, the event budget is exhausted first.
pub const SHRINK_TRIES_MAX: u32 = 10_000;

/// The bounds of the event budget for finding the failure again with fewer peers.
const RETRY_EVENTS_MIN: u64 = 50_000;
const RETRY_EVENTS_MAX: u64 = 1_000_000;

/// A failure of hosts is too expensive to find again if the search has cost more than this many runs.
const RARE_RUNS: u64 = 3;

/// A failure of hosts is also too expensive to find again if its run has more events than this.
const LONG_RUN_EVENTS: u64 = 10_000;

/// A plan with at most this many faults and calls is not worth probabilistic delta debugging.
const FEW_ENTRIES: usize = 2;

/// Peer selections up to this size are expanded to explicit peer numbers.
const NAMED_MAX: usize = 16;

const MILLISECOND: Duration = Duration::from_millis(1);

/// The state of shrinking one failure.
struct Shrinker<'a> {
    search: &'a Search<'a>,
    is_cancelled: &'a dyn Fn() -> bool,
    /// Selects the checks that each run performs.
    purpose: Purpose,
    /// The property that must stay violated, if the outcome is a violation.
    property: Option<String>,
    /// The settings with the adaptive plan from which the best run's faults were generated.
    adaptive: Settings,
    /// The report of the run before shrinking.
    original: Report,
    /// The settings of the best run.
    best: Settings,
    /// The report of the best run.
    report: Report,
    /// A description of the best run's failure.
    reason: String,
    /// The style in which a retry draws new faults. It is that of a branch if the original run was a branch.
    style: Style,
    /// The entries that never happened in the last accepted run.
    unapplied: Vec<Timed>,
    /// The faults from which the original run does not recover.
    unrecovered: BTreeSet<ActiveFault>,
    /// Whether the original run satisfies liveness once its faults are removed. If so, candidates must too.
    needs_liveness: bool,
    /// Whether the property has turned out to hold only for enough peers, as one about "three of five" does.
    keeps_peers: bool,
    /// Whether this is a liveness failure. If so, client calls and recoveries are not moved in time.
    is_liveness: bool,
    /// The events from which neighbours are built. They may belong to an earlier best run.
    observations: Option<Observations>,
    /// The number of runs so far.
    tries: u32,
    /// The cost of the runs so far, in events.
    spent: u64,
    /// The limit on `spent`. It starts below the subject's budget, to leave some for the last passes.
    budget: u64,
}

/// A copy of the best run, to which a pass can return.
struct Checkpoint {
    settings: Settings,
    report: Report,
    reason: String,
}

impl Shrinker<'_> {
    /// Applies all passes. `search_events` is the cost of the search that found the failure.
    fn shrink(&mut self, search_events: u64) {
        let original = self.best.clone();
        // A normal run skips the sampled properties, so their violations need an audit.
        if !self.reproduces(&original) {
            self.purpose = Purpose::Audit;
        }
        self.needs_liveness = self.is_live_without_faults(&original);

        self.find_simpler_failure(search_events);
        if self.has_hosts() {
            self.shrink_coarsely();
        }
        // Remove peers first: the failure is most likely to persist while all faults are still present.
        self.reduce_size();
        self.repeat_passes();
        let is_minimal = !self.is_exhausted();

        // The remaining passes may use the reserved part of the budget.
        self.budget = self.budget.max(self.search.subject.shrink_budget);
        self.lengthen_stalls();
        if count_faults_and_calls(&self.best.plan) > FEW_ENTRIES {
            self.remove_unlikely(is_minimal);
        }
        self.itemize(None);
        self.repeat_passes();

        // Without random conditions, itemizing latencies succeeds only if no delay is left. That is too rare to be
        // worth the runs of hosts.
        let is_promising = has_rates(&self.best.plan) || !self.has_hosts();
        if let Latency::Uniform { min, .. } = self.best.plan.network.latency
            && is_promising
        {
            self.itemize(Some(min));
        }
    }

    /// Searches for the same failure in a smaller or shorter run with new random faults, if that is affordable.
    fn find_simpler_failure(&mut self, search_events: u64) {
        let is_long = self.report.events > LONG_RUN_EVENTS;
        let is_expensive_to_find = self.has_hosts()
            && !self.search.subject.has_races
            && (is_long || search_events > RARE_RUNS * self.report.events);

        if matches!(self.report.symptom(), Symptom::Assertion { .. }) {
            self.shrink_assertion(is_expensive_to_find);
            return;
        }
        if is_expensive_to_find {
            // A retry with a smaller budget than the search needed would only use up the few tries.
            if !is_long && search_events <= RETRY_EVENTS_MIN {
                self.retry_smaller(RETRY_EVENTS_MIN);
            }
            return;
        }
        if self.has_hosts() && self.retry_with_few_calls() {
            return;
        }
        self.retry_smaller(search_events.clamp(RETRY_EVENTS_MIN, RETRY_EVENTS_MAX));
        self.retry_earlier();
    }

    /// Repeats the basic passes until none of them shrinks the run.
    fn repeat_passes(&mut self) {
        loop {
            let mut has_shrunk = self.remove_faults();
            has_shrunk |= self.narrow_final_reads();
            has_shrunk |= self.reduce_size();
            has_shrunk |= self.simplify_network();
            has_shrunk |= self.weaken_faults();
            if !has_shrunk && !self.is_liveness {
                has_shrunk = self.shorten_gaps();
            }
            if !has_shrunk {
                return;
            }
        }
    }

    /// Whether the peers are hosts. Only their runs reuse the work of earlier ones.
    fn has_hosts(&self) -> bool {
        self.search.subject.reuses_work()
    }

    /// Whether the tries, the budget or the time have run out.
    fn is_exhausted(&self) -> bool {
        self.tries >= SHRINK_TRIES_MAX || self.spent >= self.budget || (self.is_cancelled)()
    }

    fn checkpoint(&self) -> Checkpoint {
        Checkpoint { settings: self.best.clone(), report: self.report.clone(), reason: self.reason.clone() }
    }

    fn restore(&mut self, checkpoint: Checkpoint) {
        self.best = checkpoint.settings;
        self.report = checkpoint.report;
        self.reason = checkpoint.reason;
    }
}
