//! The first steps for long runs of hosts, which allow only some dozen tries. Delta debugging would spend those on
//! halves and quarters, each of which has something that the failure needs.

use std::time::Duration;

use rumormill_core::plan::{Fault, Plan, Timed};

use super::Shrinker;
use super::entries::{is_command, is_removable};
use crate::search::gravity::Gravity;
use crate::search::liveness::without_faults;

/// Delta debugging alone is enough for a plan with at most this many faults and calls.
const SHORT_PLAN: usize = 24;

/// A cut is looked for until it is known to within this part of the plan.
const CUT_PRECISION: usize = 12;

/// After a cut, the faults that are in effect last this much longer.
const AFTERMATH: Duration = Duration::from_millis(200);

/// Whether an entry is of a kind that a run has hundreds of.
fn is_background(timed: &Timed) -> bool {
    is_removable(timed)
        && (matches!(timed.fault, Fault::Request { .. }) || Gravity::of(&timed.fault) == Gravity::Jitter)
}

/// Removes the faults and calls after a time. If `may_hurry`, the rest follows sooner, with the same time to settle.
fn cut_after(plan: &mut Plan, time: Duration, may_hurry: bool) {
    let last = plan.faults.iter().filter(|timed| !timed.fault.is_scaffolding()).map(|timed| timed.at).max();
    plan.faults.retain(|timed| timed.at <= time || !is_removable(timed));
    let end = time + AFTERMATH;
    let gain = last.unwrap_or_default().saturating_sub(end);
    for timed in plan.faults.iter_mut().filter(|timed| may_hurry && timed.at > end) {
        timed.at = timed.at.saturating_sub(gain).max(end);
    }
}

impl Shrinker<'_> {
    fn times_of(&self, is_chosen: fn(&Timed) -> bool) -> Vec<Duration> {
        self.best.plan.faults.iter().filter(|timed| is_chosen(timed)).map(|timed| timed.at).collect()
    }

    pub(super) fn shrink_coarsely(&mut self) {
        if self.times_of(is_removable).len() <= SHORT_PLAN {
            return;
        }
        // A run without faults after each success would take half of the tries. For safety, one at the end will do.
        if self.needs_liveness && !self.is_liveness {
            let original = (self.best.clone(), self.report.clone(), self.reason.clone());
            self.needs_liveness = false;
            self.cut();
            self.needs_liveness = true;
            // That run is due even if the cuts have spent the budget.
            self.budget = self.budget.max(self.events + 1);
            if self.is_live_without_faults(&self.best.clone()) || (self.is_cancelled)() {
                return;
            }
            (self.best, self.report, self.reason) = original;
        }
        self.cut();
    }

    fn cut(&mut self) {
        self.attempt(without_faults(&self.best));
        let may_hurry = !self.is_liveness && !self.best.plan.faults.iter().any(|timed| is_command(&timed.fault));
        self.cut_end(is_removable, |plan, time| cut_after(plan, time, may_hurry));
        // The crash that shows a loss can come long after the last call that matters.
        if self.times_of(is_background) != self.times_of(is_removable) {
            self.cut_end(is_background, |plan, time| plan.faults.retain(|it| it.at <= time || !is_background(it)));
        }
        // What was due after the violation can go, and the strikes at sites that no host comes to any more.
        let unapplied = std::mem::take(&mut self.unapplied);
        self.attempt_plan(|plan| plan.faults.retain(|timed| !is_removable(timed) || !unapplied.contains(timed)));
        self.remove_unlikely(false);
    }

    /// Cuts after the earliest chosen entry at which that keeps the failure. All that precedes a cut repeats exactly,
    /// so this works for the most fragile race.
    fn cut_end(&mut self, is_chosen: fn(&Timed) -> bool, cut: impl Fn(&mut Plan, Duration)) {
        let latest_first = Vec::from_iter(self.times_of(is_chosen).into_iter().rev());
        let mut kept = 0;
        let mut lost = latest_first.len();
        while lost - kept > (latest_first.len() / CUT_PRECISION).max(1) {
            let middle = kept.midpoint(lost);
            let is_kept = self.attempt_plan(|plan| cut(plan, latest_first[middle]));
            if is_kept { kept = middle } else { lost = middle }
        }
    }
}
