//! Distinguishes liveness failures from safety failures. Shortening a run or removing its messages makes even a correct
//! protocol violate a liveness property, so liveness failures must be shrunk more conservatively.

use std::time::Duration;

use rumormill_core::plan::Conditions;
use rumormill_core::{Instant, Outcome};

use super::recoveries::is_input;
use super::subject::{Purpose, Subject, advance_within, guarded};
use crate::machine::Control;
use crate::{Report, Settings};

/// The number of evenly spaced run prefixes to check. Also limits the number of prefixes that end at a request.
const PREFIXES: u32 = 8;

/// Returns the settings with their workload, but without faults.
#[must_use]
pub fn without_faults(settings: &Settings) -> Settings {
    let mut fault_free = settings.clone();
    fault_free.plan.faults.retain(|timed| is_input(&timed.fault));
    (fault_free.plan.churn, fault_free.plan.network.conditions) = (None, Conditions::default());
    fault_free
}

/// Returns whether a run's failure is a liveness failure.
///
/// A property that is checked at the end of a run may be a safety or a liveness property. A safety property holds
/// initially, and once violated it stays violated (Alpern and Schneider, "Defining Liveness", 1985). This function
/// checks some prefixes of the run, with and without its faults, for evidence that the property is not of that kind.
pub(super) fn is_liveness_failure(
    subject: &Subject,
    settings: &Settings,
    report: &Report,
    is_cancelled: &dyn Fn() -> bool,
) -> bool {
    let Some(violation) = report.violations.first().filter(|violation| violation.event.is_none()) else {
        return report.outcome == Outcome::TimeLimit;
    };
    if subject.declares_liveness(&violation.property) {
        return true;
    }
    let is_violated_by = |settings: &Settings, time_limit: Duration| {
        let violations = guarded(|| {
            let mut run = subject.start(&Settings { time_limit, ..settings.clone() }, Purpose::Audit)?;
            subject.check_only(&mut run, &violation.property, false);
            advance_within(&mut run, Instant::MAX, 4 * report.events + 10_000, &mut |_| {}, is_cancelled);
            Ok(run.report().violations)
        });
        violations.is_ok_and(|all| all.iter().any(|other| other.property == violation.property))
    };
    let (start, end) = (Duration::from_nanos(1), report.virtual_time);
    let requests = settings.plan.faults.iter().filter(|timed| is_input(&timed.fault) && timed.at < end);
    let mut times: Vec<Duration> = requests.map(|timed| timed.at + start).take(PREFIXES as usize).collect();
    times.extend((1..=PREFIXES).flat_map(|index| [end / PREFIXES * index, end / (PREFIXES << index)]));
    times.push(settings.time_limit);
    times.sort();
    let recovers = |settings: &Settings| {
        let verdicts = times.iter().take_while(|_| !is_cancelled()).map(|&time| is_violated_by(settings, time));
        !verdicts.is_sorted()
    };
    is_violated_by(settings, start) || recovers(&without_faults(settings)) || recovers(settings)
}
