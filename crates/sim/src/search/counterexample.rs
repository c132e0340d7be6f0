//! A failing run after shrinking, and how it is told.

use std::fmt;
use std::time::Duration;

use rumormill_core::Outcome;
use rumormill_core::explanation::{Explanation, SCREEN_LINES};
use rumormill_core::plan::{Fault, Plan};
use serde::{Deserialize, Serialize};

use super::subject::violations;
use super::{Case, Cause, GRACE, Search, Subject, rounds};
use crate::recoveries::{is_input, is_recovery};
use crate::report::counted;
use crate::search::neighbours::Neighbourhood;
use crate::search::origin::Origin;
use crate::{Report, Settings};

/// The variable that adds all steps to the message of a failing test.
const STEPS: &str = "RUMORMILL_STEPS";

/// The lines that a test adds to a screen.
const TEST_LINES: usize = 6;

/// A failing run after shrinking. Its plan has no adaptive faults.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Counterexample {
    /// The settings that reproduce the failure.
    #[serde(with = "crate::settings::StoredSettings")]
    pub settings: Settings,
    /// The report of the failing run.
    pub report: Report,
    /// A description of the failure.
    pub reason: String,
    /// The explanation in `story`, formatted as [lines](Explanation::lines) of text.
    pub explanation: Vec<String>,
    /// The steps that led to the failure.
    pub story: Explanation,
    /// The counterexample as JSON, in the format that [`replay`](crate::testing::replay) reads.
    pub json: String,
    /// The number of runs that shrinking tried.
    pub tries: u32,
    /// Whether the run is a local minimum: no single shrinking step preserves the failure.
    pub is_minimal: bool,
    /// For a failure found by branching, the time at which the run diverged from its seed's passing run.
    pub branched_at: Option<Duration>,
}

/// What a plan does to a system. A restart or a healing is part of its fault.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Tally {
    /// The faults.
    pub faults: usize,
    /// The clients' calls and other requests, without the final reads.
    pub operations: usize,
    /// Whether the clients make further calls after the last fault.
    pub has_final_reads: bool,
}

impl Tally {
    /// Counts the entries of a concrete plan.
    #[must_use]
    pub fn of(plan: &Plan) -> Self {
        let count = |is_one: fn(&Fault) -> bool| plan.faults.iter().filter(|timed| is_one(&timed.fault)).count();
        Self {
            faults: count(|fault| !is_input(fault) && !is_recovery(fault) && *fault != Fault::DropInFlight),
            operations: count(|fault| matches!(fault, Fault::Request { .. })),
            has_final_reads: plan.final_reads().is_some(),
        }
    }
}

impl fmt::Display for Tally {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let operations = match self.operations {
            0 if self.has_final_reads => "the final operations".into(),
            count => counted(count, "operation"),
        };
        write!(f, "{} and {operations}", counted(self.faults, "fault"))
    }
}

impl Counterexample {
    /// Explains a failing run.
    pub(crate) fn of(subject: &Subject, settings: Settings, report: Report, is_cancelled: &dyn Fn() -> bool) -> Self {
        let story = subject.story(&settings, &report, is_cancelled);
        let time = report.virtual_time;
        let reason = match report.outcome {
            Outcome::Violated => violations(&report, &story.names),
            outcome => format!("{outcome} at {time:?}: {}", report.failure_text()),
        };
        let explanation = story.lines();
        let json = Case::json(subject, &settings, &report, &reason);
        Self { settings, report, reason, explanation, story, json, tries: 0, is_minimal: true, branched_at: None }
    }

    /// Explains what a search has found, and measures its neighbours. Each gets a grace period of its own, even if
    /// `is_over` is already true.
    pub(crate) fn explained(
        search: &Search<'_>,
        settings: Settings,
        report: Report,
        reason: String,
        is_over: &dyn Fn() -> bool,
    ) -> Self {
        let subject = &search.subject;
        let is_grace_over = rounds::deadline(search, Some(GRACE));
        let mut found = Self::of(subject, settings, report, &|| is_over() && is_grace_over());
        if found.report.outcome != Outcome::Violated {
            found.reason = reason;
        }
        let mut case = Case::of(subject, &found.settings, &found.report, &found.reason);
        let latency = search.settings_of(found.settings.seed).plan.network.latency;
        let is_grace_over = rounds::deadline(search, Some(GRACE));
        case.neighbours = Neighbourhood::measure(subject, &found.settings, latency, &|| is_over() && is_grace_over());
        let mut origin = Settings { peers: found.settings.peers, ..search.origin_of(&found.settings) };
        origin.restrict();
        if let Some(neighbours) = &mut case.neighbours {
            let assertion = Some(std::mem::take(&mut neighbours.assertion));
            neighbours.origin = Some(Origin { plan: origin.plan, finding: found.name(), assertion });
        }
        Self { json: case.to_json(), ..found }
    }

    /// Returns the [name](Cause::name) of its cause.
    #[must_use]
    pub fn name(&self) -> String {
        Cause::of(&self.report, self.settings.seed).name()
    }

    /// Tells it to the author of a test. `size` follows the first sentence.
    pub(crate) fn tell(&self, size: &str) -> String {
        let sentence = format!("{}{size}", self.story.headline);
        let mut lines = self.story.screen(&sentence, &self.reason, SCREEN_LINES - TEST_LINES);
        if std::env::var_os(STEPS).is_some_and(|value| !value.is_empty() && value != "0") {
            lines.push(String::new());
            lines.extend_from_slice(&self.explanation);
        }
        lines.join("\n")
    }
}

/// One screen. With the variable `RUMORMILL_STEPS`, all steps follow.
impl fmt::Display for Counterexample {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.tell(&format!(" (shrunk to {})", Tally::of(&self.settings.plan))))
    }
}
