//! The first passes for long runs of hosts, which allow only some dozen tries. Delta debugging would spend those on
//! halves and quarters, each of which has something that the failure needs.
//!
//! A *cut* removes the entries after some time. All that precedes a cut repeats exactly, so even the most fragile race
//! survives it.

use std::time::Duration;

use rumormill_core::plan::{Fault, Plan, Timed};
use rumormill_sim::severity::Severity;
use rumormill_sim::subject::liveness::without_faults;

use super::Shrinker;
use super::entries::{has_command, is_removable};

/// Delta debugging alone is enough for a plan with at most this many faults and calls.
const SHORT_PLAN: usize = 24;

/// The search for a cut ends once its range has shrunk to the number of entries divided by this.
const CUT_PRECISION: usize = 12;

/// After a cut, the faults that are in effect last this much longer.
const AFTERMATH: Duration = Duration::from_millis(200);

impl Shrinker<'_> {
    /// Removes large parts of a long plan in few tries.
    pub(super) fn shrink_coarsely(&mut self) {
        if self.times_of(is_removable).len() <= SHORT_PLAN {
            return;
        }
        // A liveness check after each success would take half of the tries. For a safety violation, one at the end
        // will do. Only if that check fails are the passes repeated with all checks.
        if self.needs_liveness && !self.is_liveness {
            let before = self.checkpoint();
            self.needs_liveness = false;
            self.apply_coarse_passes();
            self.needs_liveness = true;
            // The check is due even if the passes have spent the budget.
            self.budget = self.budget.max(self.spent + 1);
            if self.is_live_without_faults(&self.best.clone()) || (self.is_cancelled)() {
                return;
            }
            self.restore(before);
        }
        self.apply_coarse_passes();
    }

    fn apply_coarse_passes(&mut self) {
        self.attempt(without_faults(&self.best));

        let may_end_sooner = !self.is_liveness && !has_command(&self.best.plan);
        self.bisect_cut(is_removable, |plan, time| cut_after(plan, time, may_end_sooner));
        // The crash that shows a loss can come long after the last call that matters.
        if self.times_of(is_background) != self.times_of(is_removable) {
            self.bisect_cut(is_background, cut_background_after);
        }

        // Entries that never happened can go: those due after the violation, and strikes at sites that no host visits.
        let unapplied = std::mem::take(&mut self.unapplied);
        self.attempt_plan(|plan| plan.faults.retain(|timed| !is_removable(timed) || !unapplied.contains(timed)));
        self.remove_unlikely(false);
    }

    /// Searches the times of the chosen entries for the earliest at which `cut` keeps the failure.
    fn bisect_cut(&mut self, is_chosen: fn(&Timed) -> bool, cut: impl Fn(&mut Plan, Duration)) {
        let mut latest_first = self.times_of(is_chosen);
        latest_first.reverse();
        let precision = (latest_first.len() / CUT_PRECISION).max(1);
        // The numbers of entries whose removal is known to keep the failure, and to lose it.
        let mut keeps_failure = 0;
        let mut loses_failure = latest_first.len();
        while loses_failure - keeps_failure > precision {
            let middle = keeps_failure.midpoint(loses_failure);
            if self.attempt_plan(|plan| cut(plan, latest_first[middle])) {
                keeps_failure = middle;
            } else {
                loses_failure = middle;
            }
        }
    }

    /// Returns the times of the chosen entries of the best plan.
    fn times_of(&self, is_chosen: fn(&Timed) -> bool) -> Vec<Duration> {
        self.best.plan.faults.iter().filter(|timed| is_chosen(timed)).map(|timed| timed.at).collect()
    }
}

/// Whether an entry is a call or a slight disturbance of timing. A run has hundreds of those.
fn is_background(timed: &Timed) -> bool {
    is_removable(timed)
        && (matches!(timed.fault, Fault::Request { .. }) || Severity::of(&timed.fault) == Severity::Jitter)
}

fn cut_background_after(plan: &mut Plan, time: Duration) {
    plan.faults.retain(|timed| timed.at <= time || !is_background(timed));
}

/// Removes the faults and calls after `time`. If `may_end_sooner`, the remaining entries move up, and keep their time
/// to settle.
fn cut_after(plan: &mut Plan, time: Duration, may_end_sooner: bool) {
    let old_end = plan.faults.iter().filter(|timed| !timed.fault.is_scaffolding()).map(|timed| timed.at).max();
    plan.faults.retain(|timed| timed.at <= time || !is_removable(timed));
    if !may_end_sooner {
        return;
    }
    let new_end = time + AFTERMATH;
    let shift = old_end.unwrap_or_default().saturating_sub(new_end);
    for timed in plan.faults.iter_mut().filter(|timed| timed.at > new_end) {
        timed.at = timed.at.saturating_sub(shift).max(new_end);
    }
}
