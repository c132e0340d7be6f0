//! The first steps for long runs of hosts, which allow only some dozen tries. Delta debugging would spend those on
//! halves and quarters, each of which has something that the failure needs.

use std::collections::BTreeMap;
use std::time::Duration;

use rumormill_core::plan::{Fault, Plan, Timed};

use super::super::liveness::without_faults;
use super::super::recoveries::is_recovery;
use super::{Shrinker, is_command};
use crate::calls;

/// Delta debugging alone is enough for a plan with at most this many faults and calls.
const SHORT_PLAN: usize = 24;

/// A cut is looked for until it is known to within this part of the plan.
const CUT_PRECISION: usize = 24;

/// After a cut, the faults that are in effect last this much longer.
const AFTERMATH: Duration = Duration::from_millis(200);

fn is_removable(timed: &Timed) -> bool {
    !timed.fault.is_scaffolding() && !is_command(&timed.fault) && !is_recovery(&timed.fault)
}

/// Returns the name of a fault, or the kind of a call.
fn class_of(fault: &Fault) -> String {
    match fault {
        Fault::Request { text, .. } => calls::kind_of(calls::split(text).map_or(text, |(_, operation)| operation)),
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
    fn removable_times(&self) -> Vec<Duration> {
        self.best.plan.faults.iter().filter(|timed| is_removable(timed)).map(|timed| timed.at).collect()
    }

    pub(super) fn shrink_coarsely(&mut self) {
        if self.removable_times().len() <= SHORT_PLAN {
            return;
        }
        // All that precedes a cut repeats exactly, so this step works for the most fragile race.
        let may_hurry = !self.is_liveness && !self.best.plan.faults.iter().any(|timed| is_command(&timed.fault));
        let latest_first = self.removable_times().into_iter().rev().collect();
        self.bisect(latest_first, |plan, time| cut_after(plan, time, may_hurry));
        self.attempt(without_faults(&self.best));
        self.bisect(self.removable_times(), |plan, time| plan.faults.retain(|it| it.at >= time || !is_removable(it)));
        self.remove_classes();
    }

    /// Cuts the plan at the last of the times at which that keeps the failure. The first changes nothing.
    fn bisect(&mut self, times: Vec<Duration>, cut: impl Fn(&mut Plan, Duration)) {
        let (mut kept, mut lost) = (0, times.len());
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
            self.attempt_plan(|plan| plan.faults.retain(|it| !is_removable(it) || class_of(&it.fault) != class));
        }
    }
}
