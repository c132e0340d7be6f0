//! Distinguishes liveness failures from safety failures. Shortening a run or removing its messages makes even a correct
//! protocol violate a liveness property, so liveness failures must be shrunk more conservatively.

use std::time::Duration;

use rumormill_core::facts::Symptom;
use rumormill_core::plan::Conditions;
use rumormill_core::{Instant, Outcome};

use super::subject::{Purpose, Subject, advance_within, guarded};
use crate::engine::{CheckedEngine, Control};
use crate::recoveries::is_input;
use crate::{Report, Settings};

/// The number of evenly spaced run prefixes to check. Also limits the number of prefixes that end at a request.
const PREFIXES: u32 = 8;

/// Returns the settings with their workload, but without faults.
#[must_use]
pub fn without_faults(settings: &Settings) -> Settings {
    let mut fault_free = settings.clone();
    fault_free.plan.faults.retain(|timed| is_input(&timed.fault));
    fault_free.plan.churn = None;
    fault_free.plan.network.conditions = Conditions::default();
    fault_free
}

/// Returns whether a run's failure is a liveness failure.
///
/// A property that is checked at the end of a run may be a safety or a liveness property. A safety property holds
/// initially, and once violated it stays violated (Alpern and Schneider, "Defining Liveness", 1985). This function
/// checks some prefixes of the run, with and without its faults, for evidence that the property is not of that kind.
pub(crate) fn is_liveness_failure(
    subject: &Subject,
    settings: &Settings,
    report: &Report,
    is_cancelled: &dyn Fn() -> bool,
) -> bool {
    if let Symptom::Unrecovered { .. } = report.symptom() {
        return true;
    }
    let Some(violation) = report.violations.first().filter(|violation| violation.event.is_none()) else {
        return report.outcome == Outcome::TimeLimit;
    };
    if subject.declares_liveness(&violation.property) {
        return true;
    }
    let start = Duration::from_nanos(1);
    let end = report.virtual_time;
    let requests = settings.plan.faults.iter().filter(|timed| is_input(&timed.fault) && timed.at < end);
    let mut times: Vec<Duration> = requests.map(|timed| timed.at + start).take(PREFIXES as usize).collect();
    times.extend((1..=PREFIXES).flat_map(|index| [end / PREFIXES * index, end / (PREFIXES << index)]));
    times.push(settings.time_limit);
    times.sort();
    let prefixes =
        Prefixes { subject, property: &violation.property, events_max: 4 * report.events + 10_000, is_cancelled };
    let recovers = |settings: &Settings| !prefixes.verdicts(settings, &times).is_sorted();
    prefixes.verdicts(settings, &[start]) == [true] || recovers(&without_faults(settings)) || recovers(settings)
}

/// Judges the prefixes of runs by one property.
struct Prefixes<'a> {
    subject: &'a Subject,
    property: &'a str,
    events_max: u64,
    is_cancelled: &'a dyn Fn() -> bool,
}

impl Prefixes<'_> {
    /// Returns whether the run violates the property if it ends at each of these times, which are in order.
    fn verdicts(&self, settings: &Settings, times: &[Duration]) -> Vec<bool> {
        let Ok(mut run) = guarded(|| self.start(settings)) else { return Vec::new() };
        let mut verdict = |time: Duration| match self.verdict(&mut run, Instant::ZERO + time) {
            Some(is_violated) => Ok(is_violated),
            // A monitor that cannot be copied gives only one verdict, and so needs a run for each.
            None => {
                let mut short = self.start(&Settings { time_limit: time, ..settings.clone() })?;
                Ok(self.verdict(&mut short, Instant::MAX) == Some(true))
            }
        };
        times.iter().take_while(|_| !(self.is_cancelled)()).map(|time| guarded(|| verdict(*time)) == Ok(true)).collect()
    }

    fn start(&self, settings: &Settings) -> Result<Box<CheckedEngine>, String> {
        let mut run = self.subject.start(settings, Purpose::Audit)?;
        self.subject.check_only(&mut run, self.property, false);
        Ok(run)
    }

    fn verdict(&self, run: &mut CheckedEngine, until: Instant) -> Option<bool> {
        if run.events() > self.events_max
            || advance_within(run, until, self.events_max, &mut |_| {}, self.is_cancelled).is_none()
        {
            return Some(false);
        }
        Some(run.violations_if_ended()?.iter().any(|violation| violation.property == self.property))
    }
}
