//! Widens the window of a race. A search tries many short stalls, and a few of them may align by luck. One long stall
//! needs no such luck, so the others can go, and enough neighbours fail for a fix to be verified.

use std::time::Duration;

use rumormill_core::plan::{Fault, Plan, Strike, Timed};

use super::Shrinker;

/// A long stall lasts for the nemesis's duration divided by this.
const LONG_STALL_DIVISOR: u32 = 4;

/// The maximum number of stalls that are tried, counted from the end of the plan.
const STALLS_MAX: usize = 6;

impl Shrinker<'_> {
    /// Tries to replace each of the last stalls with a long one.
    pub(super) fn lengthen_stalls(&mut self) {
        let Some(duration) = shortest_nemesis(&self.adaptive.plan) else { return };
        let length = Duration::from_millis((duration / LONG_STALL_DIVISOR).as_millis() as u64);
        let stalls = self.best.plan.faults.iter().rev().filter(|timed| is_stall_shorter_than(&timed.fault, length));
        let stalls: Vec<Timed> = stalls.take(STALLS_MAX).cloned().collect();
        for stall in stalls {
            if let Some(index) = self.best.plan.faults.iter().position(|timed| *timed == stall) {
                self.attempt_plan(|plan| lengthen(plan, index, length));
            }
        }
    }
}

/// Returns the duration of a plan's shortest nemesis.
fn shortest_nemesis(plan: &Plan) -> Option<Duration> {
    let durations = plan.faults.iter().filter_map(|timed| match &timed.fault {
        Fault::Nemesis(nemesis) => Some(nemesis.duration),
        _ => None,
    });
    durations.min()
}

fn is_stall_shorter_than(fault: &Fault, limit: Duration) -> bool {
    matches!(fault, Fault::Strike { strike: Strike::Stall(length), .. } if *length < limit)
}

/// Whether an entry belongs to the end of a plan, in which the system recovers and is checked.
fn is_settling(timed: &Timed) -> bool {
    matches!(timed.fault, Fault::Wait | Fault::FinalReads(_))
}

/// Gives the stall at `index` a new length. The end of the plan is postponed until the stall is over, so that the time
/// for recovery stays the same.
fn lengthen(plan: &mut Plan, index: usize, length: Duration) {
    let stall = &mut plan.faults[index];
    let end = stall.at + length;
    if let Fault::Strike { strike, .. } = &mut stall.fault {
        *strike = Strike::Stall(length);
    }
    let later = &mut plan.faults[index..];
    if let Some(first) = later.iter().find(|timed| is_settling(timed)) {
        let delay = end.saturating_sub(first.at);
        for timed in later.iter_mut().filter(|timed| is_settling(timed)) {
            timed.at += delay;
        }
    }
    plan.faults.sort_by_key(|timed| timed.at);
}
