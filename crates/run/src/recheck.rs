//! Checks properties against the trace of a recorded run.

use crate::PropertyLine;
use rumormill_core::property::listed;
use rumormill_core::trace::{Event, EventId, Kind};
use rumormill_core::{Instant, Outcome, PeerId};
use rumormill_trace::{Run, State, Violation};
use serde::Serialize;

use super::Workbench;
use crate::checks::{self, recorded};
use rumormill_experiment::{Problem, Problems};

/// The result of checking a recorded run.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Rechecked {
    /// The run's name.
    pub run: String,
    /// The recorded outcome.
    pub outcome: Option<Outcome>,
    /// The trace properties that were checked.
    pub checked: Vec<PropertyLine>,
    /// The requested properties that need peer states, which a trace does not contain.
    pub not_checked: Vec<PropertyLine>,
    /// The number of events read.
    pub events: u64,
    /// The violations found.
    pub violations: Vec<Violation>,
    /// The checked properties that had nothing to check, or got no verdict.
    pub vacuous: Vec<&'static str>,
    /// The first property that got no verdict and the reason, as a sentence. `None` if there is no such property.
    pub undecided: Option<String>,
}

impl Workbench {
    /// Checks a recorded run against the named trace properties, or against all of them if `names` is empty.
    /// End-of-run conditions are checked only if the run was not cut short.
    ///
    /// # Errors
    /// When the protocol or a property is unknown, or the trace is incomplete.
    pub fn check_recorded(&self, run: &Run, names: &[String]) -> Result<Rechecked, Problems> {
        let file = run.file();
        let protocol = self.protocol_of_run(file)?;
        let known = protocol.properties();
        let requested =
            if names.is_empty() { vec![rumormill_experiment::ALL_PROPERTIES.to_string()] } else { names.to_vec() };
        let chosen = checks::resolve(&requested, &known)?;
        let mut checker = protocol.trace_checker(&chosen);
        // The checker takes only those chosen properties that a trace can decide.
        let checkable: Vec<&str> = checker.names().collect();
        let mut checked = Vec::new();
        let mut not_checked = Vec::new();
        for property in known {
            if !chosen.iter().any(|name| name == property.name) {
                continue;
            }
            if checkable.contains(&property.name) {
                checked.push(property);
            } else {
                not_checked.push(property);
            }
        }
        if checked.is_empty() {
            let message = format!("no trace property among {}", listed(&chosen));
            return Err(Problem::field("property", message).next("run the experiment again to check it").into());
        }
        require_complete(run)?;
        let mut events = run.events();
        let mut event = Event::new(EventId::default(), Instant::ZERO, PeerId(0), Kind::Note);
        while let Some(read) = events.next_into(&mut event) {
            read.map_err(|error| Problem::new(format!("{} cannot be read: {error}", file.name)))?;
            checker.read(&event);
        }
        let has_ended = matches!(file.outcome, Some(Outcome::Completed | Outcome::TimeLimit | Outcome::Violated));
        // A violation that has an event aborted the run there. One without was found by the end-of-run checks.
        let was_aborted = file.violations.iter().any(|violation| violation.event.is_some());
        if has_ended && !was_aborted {
            checker.end();
        }
        let violations = checker.violations().iter().map(recorded).collect();
        let undecided = checker.undecided().first().map(|(name, why)| format!("{} is undecided: {why}", name));
        Ok(Rechecked {
            run: file.name.clone(),
            outcome: file.outcome,
            checked,
            not_checked,
            events: events.passed(),
            violations,
            vacuous: checker.vacuous().into(),
            undecided,
        })
    }
}

/// Rejects an incomplete trace, for which no verdict would be sound.
fn require_complete(run: &Run) -> Result<(), Problem> {
    let (file, damage) = (run.file(), run.damage());
    if file.trace_dropped > 0 {
        let message = format!("{} events of {} were not recorded", file.trace_dropped, file.name);
        return Err(Problem::new(message).next("run it again with fewer messages"));
    }
    if file.trace_forgotten > 0 {
        let message = format!("the oldest events of {} were removed by the size limit", file.name);
        return Err(Problem::new(message).next("record it with a larger limit"));
    }
    if let Some(damage) = damage.first() {
        return Err(Problem::new(format!("{}: {}: {}", file.name, damage.file, damage.why)));
    }
    if file.state == State::Running {
        return Err(Problem::new(format!("{} is still running", file.name)).next("wait until it ends"));
    }
    Ok(())
}
