//! Distinguishes liveness failures from safety failures. Shortening a run or removing its messages makes even a correct
//! protocol violate a liveness property, so liveness failures must be shrunk more conservatively.

use std::time::Duration;

use rumormill_core::facts::Symptom;
use rumormill_core::plan::Conditions;
use rumormill_core::{Instant, Outcome};

use super::RunError;
use super::{Purpose, Subject, advance_within, guarded};
use crate::engine::{CheckedEngine, Control};
use crate::recoveries::is_input;
use crate::{Report, Settings};

/// The number of evenly spaced run prefixes to check. Also limits the number of prefixes that end at a request.
const PREFIXES: u32 = 8;

const NANOSECOND: Duration = Duration::from_nanos(1);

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
pub fn is_liveness_failure(
    subject: &Subject,
    settings: &Settings,
    report: &Report,
    is_cancelled: &dyn Fn() -> bool,
) -> bool {
    if let Symptom::Unrecovered { .. } = report.symptom() {
        return true;
    }
    // A violation without an event was found at the end of the run.
    let violation = match report.violations.first() {
        Some(violation) if violation.event.is_none() => violation,
        _ => return report.outcome == Outcome::TimeLimit,
    };
    if subject.declares_liveness(&violation.property) {
        return true;
    }
    let events_max = 4 * report.events + 10_000;
    let prefixes = Prefixes { subject, property: &violation.property, events_max, is_cancelled };
    let is_violated_initially = prefixes.verdicts(settings, &[NANOSECOND]) == [true];
    let times = prefix_ends(settings, report.virtual_time);
    is_violated_initially || prefixes.recovers(&without_faults(settings), &times) || prefixes.recovers(settings, &times)
}

/// Returns the times at which to check a run that has ended at `end`, in order: just after its first requests, at even
/// intervals, at ever shorter times after its start, and at its time limit.
fn prefix_ends(settings: &Settings, end: Duration) -> Vec<Duration> {
    let requests = settings.plan.faults.iter().filter(|timed| is_input(&timed.fault) && timed.at < end);
    let mut times: Vec<Duration> = requests.map(|timed| timed.at + NANOSECOND).take(PREFIXES as usize).collect();
    for index in 1..=PREFIXES {
        times.push(end / PREFIXES * index);
        times.push(end / (PREFIXES << index));
    }
    times.push(settings.time_limit);
    times.sort();
    times
}

/// Judges the prefixes of runs by one property.
struct Prefixes<'a> {
    subject: &'a Subject,
    property: &'a str,
    events_max: u64,
    is_cancelled: &'a dyn Fn() -> bool,
}

impl Prefixes<'_> {
    /// Whether the property is violated at one of these times, and holds again at a later one.
    fn recovers(&self, settings: &Settings, times: &[Duration]) -> bool {
        self.verdicts(settings, times).windows(2).any(|pair| pair == [true, false])
    }

    /// Returns whether the run violates the property if it ends at each of these times, which are in order.
    fn verdicts(&self, settings: &Settings, times: &[Duration]) -> Vec<bool> {
        let Ok(mut run) = guarded(|| self.start(settings)) else { return Vec::new() };
        let mut verdicts = Vec::new();
        for &time in times {
            if (self.is_cancelled)() {
                break;
            }
            verdicts.push(guarded(|| self.is_violated_at(&mut run, settings, time)) == Ok(true));
        }
        verdicts
    }

    /// Advances the run of `settings` to `time`, and returns whether it would violate the property if it ended there.
    fn is_violated_at(&self, run: &mut CheckedEngine, settings: &Settings, time: Duration) -> Result<bool, RunError> {
        if let Some(is_violated) = self.verdict(run, Instant::ZERO + time) {
            return Ok(is_violated);
        }
        // A monitor that cannot be copied gives only one verdict, and so needs a run for each.
        let mut short = self.start(&Settings { time_limit: time, ..settings.clone() })?;
        Ok(self.verdict(&mut short, Instant::MAX) == Some(true))
    }

    fn start(&self, settings: &Settings) -> Result<Box<CheckedEngine>, RunError> {
        let mut run = self.subject.start(settings, Purpose::Audit)?;
        self.subject.check_only(&mut run, self.property, false);
        Ok(run)
    }

    /// Advances a run, and returns whether it violates the property. A run that is cut short does not. Returns `None`
    /// if the run goes on, and its monitor cannot be copied.
    fn verdict(&self, run: &mut CheckedEngine, until: Instant) -> Option<bool> {
        if run.events() > self.events_max
            || advance_within(run, until, self.events_max, &mut |_| {}, self.is_cancelled).is_none()
        {
            return Some(false);
        }
        Some(run.violations_if_ended()?.iter().any(|violation| violation.property == self.property))
    }
}
