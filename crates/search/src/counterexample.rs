//! A failing run after shrinking, with its explanation.

use std::fmt;
use std::time::Duration;

use rumormill_core::Outcome;
use rumormill_core::explanation::{Explanation, Names, SCREEN_LINES};
use rumormill_core::plan::{Fault, Plan};
use rumormill_explain::explain_failure;
use rumormill_sim::recoveries::{is_input, is_recovery};
use rumormill_sim::report::counted;
use rumormill_sim::subject::violations;
use rumormill_sim::{Report, Settings};
use serde::{Deserialize, Serialize};

use crate::neighbours::Neighbourhood;
use crate::origin::Origin;
use crate::part::FailedRun;
use crate::{Case, Cause, Search, Subject, rounds};

/// The environment variable that adds all steps to the message of a failing test.
const STEPS: &str = "RUMORMILL_STEPS";

/// The number of lines that a failing test prints besides the counterexample. Both must fit on one screen.
const TEST_LINES: usize = 6;

/// A failing run after shrinking. Its plan has no adaptive faults.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Counterexample {
    /// The settings that reproduce the failure.
    #[serde(with = "rumormill_sim::settings::StoredSettings")]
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
    /// Whether the time budget or a cancellation has ended the shrinking.
    #[serde(default)]
    pub is_cut_short: bool,
    /// For a failure found by branching, the time at which the run diverged from its seed's passing run.
    pub branched_at: Option<Duration>,
    /// The service that is to blame, if it has a pulled image and does not work from its own files.
    #[serde(default)]
    pub third_party: Option<String>,
}

/// The size of a plan. A restart or the healing of a link counts as a part of the fault that it ends.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Tally {
    /// The number of faults.
    pub faults: usize,
    /// The number of the clients' calls and other requests, without the final reads.
    pub operations: usize,
    /// Whether the clients make further calls after the last fault.
    pub has_final_reads: bool,
}

impl Tally {
    /// Counts the entries of a concrete plan.
    #[must_use]
    pub fn of(plan: &Plan) -> Self {
        let mut tally = Self { has_final_reads: plan.final_reads().is_some(), ..Self::default() };
        for timed in &plan.faults {
            let fault = &timed.fault;
            if !is_input(fault) && !is_recovery(fault) && *fault != Fault::DropInFlight {
                tally.faults += 1;
            }
            if matches!(fault, Fault::Request { .. }) {
                tally.operations += 1;
            }
        }
        tally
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

impl AsRef<Explanation> for Counterexample {
    fn as_ref(&self) -> &Explanation {
        &self.story
    }
}

impl Counterexample {
    /// Explains a failing run.
    pub(crate) fn of(subject: &Subject, settings: Settings, report: Report, is_cancelled: &dyn Fn() -> bool) -> Self {
        let story = explain_failure(subject, &settings, &report, Names::default(), is_cancelled, &|| false);
        Self::with_story(subject, settings, report, story)
    }

    fn with_story(subject: &Subject, settings: Settings, report: Report, story: Explanation) -> Self {
        let time = report.virtual_time;
        let reason = match report.outcome {
            Outcome::Violated => violations(&report, &story.names),
            outcome => format!("{outcome} at {time:?}: {}", report.failure_text()),
        };
        let explanation = story.lines();
        let json = Case::json(subject, &settings, &report, &reason);
        Self {
            settings,
            report,
            reason,
            explanation,
            story,
            json,
            tries: 0,
            is_minimal: true,
            is_cut_short: false,
            branched_at: None,
            third_party: None,
        }
    }

    /// Describes a failure for which no time is left, without running it again.
    pub(crate) fn as_found(subject: &Subject, failed: FailedRun) -> Self {
        let FailedRun { settings, report, reason, names, branched_at, third_party } = failed;
        let story = explain_failure(subject, &settings, &report, names, &|| true, &|| true);
        let found = Self::with_story(subject, settings, report, story);
        Self { reason, is_minimal: false, is_cut_short: true, branched_at, third_party, ..found }
    }

    /// Explains what a search has found in the first half of `time`, and measures its neighbours in the rest. Even with
    /// no time left, a short run is repeated to list its steps, until `is_late` returns true.
    pub(crate) fn explained(
        search: &Search<'_>,
        failed: FailedRun,
        time: Option<Duration>,
        is_late: &dyn Fn() -> bool,
    ) -> Self {
        let FailedRun { settings, report, reason, names, branched_at, third_party } = failed;
        let subject = &search.subject;
        let is_half_over = rounds::deadline(search, time.map(|time| time / 2));
        let is_over = rounds::deadline(search, time);
        let story = explain_failure(subject, &settings, &report, names, &is_half_over, is_late);
        let mut found = Self { branched_at, third_party, ..Self::with_story(subject, settings, report, story) };
        if found.report.outcome != Outcome::Violated {
            found.reason = reason;
        }

        let mut case = Case::of(subject, &found.settings, &found.report, &found.reason);
        let latency = search.settings_of(found.settings.seed).plan.network.latency;
        if !is_late() {
            case.neighbours = Neighbourhood::measure(subject, &found.settings, latency, &is_over);
        }
        // A new search for the failure starts from the random faults of this one, on the shrunk cluster.
        let mut origin = Settings { peers: found.settings.peers, ..search.origin_of(&found.settings) };
        origin.restrict();
        if let Some(neighbours) = &mut case.neighbours {
            let assertion = Some(std::mem::take(&mut neighbours.assertion));
            neighbours.origin = Some(Origin { plan: origin.plan, finding: found.name(), assertion });
        }
        Self { json: case.to_json(), ..found }
    }

    /// Returns the [name](Cause::name) of the failure's cause.
    #[must_use]
    pub fn name(&self) -> String {
        Cause::of(&self.report, self.settings.seed).name()
    }

    /// Returns the cause under which a search counts the failure.
    #[must_use]
    pub fn cause(&self) -> Cause {
        Cause::with_blame(&self.report, self.settings.seed, self.third_party.as_deref())
    }

    /// Says how far the run has been shrunk.
    #[doc(hidden)]
    #[must_use]
    pub fn shrinking(&self) -> String {
        let tally = Tally::of(&self.settings.plan);
        match (self.is_cut_short, self.tries) {
            (false, _) => format!("shrunk to {tally}"),
            (true, 0) => "the time was up before it was shrunk".into(),
            (true, _) => format!("shrunk to {tally} when the time was up"),
        }
    }

    /// Returns the message of a failing test. `size` is appended to its first sentence.
    pub(crate) fn tell(&self, size: &str) -> String {
        let sentence = format!("{}{size}", self.story.headline);
        let mut lines = self.story.screen(&sentence, &self.reason, SCREEN_LINES - TEST_LINES);
        if std::env::var(STEPS).is_ok_and(|value| !value.is_empty() && value != "0") {
            lines.push(String::new());
            lines.extend_from_slice(&self.explanation);
        }
        lines.join("\n")
    }
}

/// Describes the failure on one screen. If the variable `RUMORMILL_STEPS` is set, all steps follow.
impl fmt::Display for Counterexample {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.tell(&format!(" ({})", self.shrinking())))
    }
}
