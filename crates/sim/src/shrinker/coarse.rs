//! The first steps for long runs of hosts, which allow only some dozen tries. Delta debugging would spend those on
//! halves and quarters, each of which has something that the failure needs.

use std::collections::BTreeMap;
use std::time::Duration;

use rumormill_core::plan::{Fault, Plan, Timed};

use super::{Shrinker, is_command};
use crate::calls;
use crate::recoveries::is_recovery;
use crate::search::gravity::Gravity;
use crate::search::liveness::without_faults;

/// Delta debugging alone is enough for a plan with at most this many faults and calls.
const SHORT_PLAN: usize = 24;

/// A cut is looked for until it is known to within this part of the plan.
const CUT_PRECISION: usize = 24;

/// After a cut, the faults that are in effect last this much longer.
const AFTERMATH: Duration = Duration::from_millis(200);

fn is_removable(timed: &Timed) -> bool {
    !timed.fault.is_scaffolding() && !is_command(&timed.fault) && !is_recovery(&timed.fault)
}

fn is_jitter(timed: &Timed) -> bool {
    Gravity::of(&timed.fault) == Gravity::Jitter
}

/// Whether an entry is of a kind that a run has hundreds of.
fn is_background(timed: &Timed) -> bool {
    is_jitter(timed) || is_removable(timed) && matches!(timed.fault, Fault::Request { .. })
}

/// Returns the name of a fault, the action of a strike, or the kind of a call.
fn class_of(fault: &Fault) -> String {
    match fault {
        Fault::Request { text, .. } => calls::kind_of(calls::operation_of(text)),
        Fault::Strike { strike, .. } => strike.name().into(),
        _ => fault.name().into(),
    }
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
        _ = self.attempt(without_faults(&self.best)) || self.remove(is_jitter);
        // All that precedes a cut repeats exactly, so these steps work for the most fragile race.
        let may_hurry = !self.is_liveness && !self.best.plan.faults.iter().any(|timed| is_command(&timed.fault));
        let latest_first = self.times_of(is_removable).into_iter().rev().collect();
        self.bisect(latest_first, |plan, time| cut_after(plan, time, may_hurry));
        self.remove_unapplied();
        _ = self.attempt(without_faults(&self.best)) || self.remove(is_jitter);
        // The crash that shows a loss can come long after the last call that matters.
        if self.times_of(is_background) != self.times_of(is_removable) {
            let latest_first = self.times_of(is_background).into_iter().rev().collect();
            self.bisect(latest_first, |plan, time| {
                plan.faults.retain(|timed| timed.at <= time || !is_background(timed))
            });
        }
        self.bisect(self.times_of(is_removable), |plan, time| {
            plan.faults.retain(|timed| timed.at >= time || !is_removable(timed))
        });
        self.remove_unapplied();
        self.remove_classes();
        self.remove_unapplied();
    }

    fn remove(&mut self, is_chosen: impl Fn(&Timed) -> bool) -> bool {
        self.attempt_plan(|plan| plan.faults.retain(|timed| !is_chosen(timed)))
    }

    /// Removes what was due after the violation, and the strikes at sites that no host comes to any more.
    fn remove_unapplied(&mut self) {
        let unapplied = std::mem::take(&mut self.unapplied);
        self.remove(|timed| is_removable(timed) && unapplied.contains(timed));
    }

    /// Cuts the plan at the last of the times at which that keeps the failure. The first changes nothing.
    fn bisect(&mut self, times: Vec<Duration>, cut: impl Fn(&mut Plan, Duration)) {
        let mut kept = 0;
        let mut lost = times.len();
        while lost - kept > (times.len() / CUT_PRECISION).max(1) {
            let middle = kept.midpoint(lost);
            if self.attempt_plan(|plan| cut(plan, times[middle])) { kept = middle } else { lost = middle }
        }
    }

    /// Removes all faults of one kind, or all calls of one kind, the most frequent first.
    fn remove_classes(&mut self) {
        let mut counts = BTreeMap::<String, usize>::new();
        for timed in self.best.plan.faults.iter().filter(|timed| is_removable(timed)) {
            *counts.entry(class_of(&timed.fault)).or_default() += 1;
        }
        let mut classes = Vec::from_iter(counts.into_iter().filter(|(_, count)| *count > 2));
        classes.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
        for (class, _) in classes {
            self.remove(|timed| is_removable(timed) && class_of(&timed.fault) == class);
        }
    }
}
