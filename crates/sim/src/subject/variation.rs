//! Runs a variation of a failing run, and compares the two. Shrinking, explanations and verification all do that.

use std::time::Duration;

use rumormill_core::Instant;
use rumormill_core::plan::{Fault, Plan, Timed, Timing};

use super::advance_within;
use crate::Report;
use crate::engine::{CheckedEngine, Control};

/// A variation is given up at ten times the events of its run, and this many more.
const EXTRA_EVENTS: u64 = 20_000;

/// Returns a plan that has another timing from a moment on. Each number gives a different timing.
pub fn retimed(mut plan: Plan, moment: Duration, timing: u32) -> Plan {
    plan.faults.retain(|timed| timed.at < moment || !matches!(timed.fault, Fault::Retime(_)));
    let position = plan.faults.partition_point(|timed| timed.at < moment);
    plan.faults.insert(position, Timed { at: moment, fault: Fault::Retime(Timing(timing)) });
    plan
}

/// Whether two runs fail in the same way: with the same outcome, the same property and a similar symptom.
pub fn fails_like(report: &Report, original: &Report) -> bool {
    report.outcome == original.outcome
        && report.refusal().is_none()
        && report.symptom().is_like(original.symptom())
        && violated_property(report) == violated_property(original)
}

fn violated_property(report: &Report) -> Option<&str> {
    report.violations.first().map(|violation| violation.property.as_str())
}

/// Runs a variation to its end. Returns `None` if it is interrupted, or has far more than the original run's `events`.
pub fn finish(run: &mut CheckedEngine, events: u64, is_cancelled: &dyn Fn() -> bool) -> Option<Report> {
    advance_within(run, Instant::MAX, 10 * events + EXTRA_EVENTS, &mut |_| {}, is_cancelled)?;
    Some(run.report())
}
