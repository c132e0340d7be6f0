//! Partial search results, and how they are merged.

use std::time::Duration;

use rumormill_check::workload::RECOVERS;
use rumormill_core::facts::{ExitStatus, Refusal, Symptom};
use serde::{Deserialize, Serialize};

use super::Subject;
use super::corpus::Covered;
use super::subject::reason;
use crate::engine::{CheckedEngine, Control};
use crate::evidence::{Activity, Witnessed};
use crate::{Report, Settings};

/// The maximum number of seeds that a [`Cause`] lists.
const SEEDS_MAX: usize = 10;

/// The result of [`Search::run_part`](super::Search::run_part). Its serialized form is not portable between builds.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Part {
    pub(crate) totals: [u64; 9],
    pub(crate) activity: Activity,
    pub(crate) witnessed: Witnessed,
    pub(crate) covered: Covered,
    pub(crate) failure: Option<Failed>,
    pub(crate) causes: Vec<Cause>,
    #[serde(default)]
    pub(crate) table: Option<super::Table>,
}

impl Part {
    /// Whether a run failed.
    #[must_use]
    pub fn has_failure(&self) -> bool {
        self.failure.is_some()
    }
}

/// A group of failures with the same cause.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Cause {
    /// The violated property, or else the run's outcome, `nondeterminism` or `invalid`.
    pub cause: String,
    /// The source location of a panic, an exception or an assertion. Or else the name of a program's assertion, or its
    ///  signal or exit code.
    #[serde(default)]
    pub location: Option<String>,
    /// The number of failing seeds.
    pub count: u64,
    /// The first ten failing seeds.
    pub seeds: Vec<u64>,
}

impl Cause {
    /// Merges this cause into a list that is ordered by first occurrence.
    pub(crate) fn add_to(self, causes: &mut Vec<Self>) {
        let Some(same) = causes.iter_mut().find(|known| known.cause == self.cause && known.location == self.location)
        else {
            return causes.push(self);
        };
        same.count += self.count;
        same.seeds.extend(self.seeds);
        same.seeds.truncate(SEEDS_MAX);
    }
}

/// A failure before shrinking.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Failed {
    Run(Box<FailedRun>),
    Nondeterminism {
        seed: u64,
        text: String,
    },
    Invalid {
        seed: u64,
        text: String,
    },
    /// One thread never let another run. `run` is the JSON that replays this.
    Stuck {
        seed: u64,
        text: String,
        run: String,
    },
}

/// The settings of a failed run, with a concrete plan.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct FailedRun {
    pub(crate) cause: String,
    #[serde(default)]
    pub(crate) location: Option<String>,
    pub(crate) report: Report,
    pub(crate) reason: String,
    pub(crate) branched_at: Option<Duration>,
    #[serde(with = "crate::settings::StoredSettings")]
    pub(crate) settings: Settings,
}

impl Failed {
    pub(crate) fn of(subject: &Subject, run: &CheckedEngine, branched_at: Option<Duration>) -> Self {
        let report = run.report();
        let plan = run.concrete_plan();
        let seed = run.settings.seed;
        let settings = Settings { plan, ..run.settings.clone() };
        match report.refused() {
            Some(Refusal::Stuck(text)) => {
                return Self::Stuck { seed, text: text.into(), run: subject.case_of(&settings, &report) };
            }
            Some(refusal) => return Self::Invalid { seed, text: refusal.why().into() },
            None => {}
        }
        let cause = report.violations.first().map_or(report.outcome.name(), |violation| &violation.property).into();
        Self::Run(Box::new(FailedRun {
            cause,
            location: location_of(report.symptom()),
            report,
            reason: reason(run),
            branched_at,
            settings,
        }))
    }

    /// Returns the settings of a run in which the service has not recovered.
    pub(crate) fn unrecovered(&self) -> Option<&Settings> {
        let Self::Run(run) = self else { return None };
        (run.cause == RECOVERS && run.settings.plan.final_reads().is_some()).then_some(&run.settings)
    }

    pub(crate) fn cause(&self) -> Cause {
        let (cause, seed) = match self {
            Self::Run(run) => (run.cause.as_str(), run.settings.seed),
            Self::Nondeterminism { seed, .. } => ("nondeterminism", *seed),
            Self::Invalid { seed, .. } | Self::Stuck { seed, .. } => ("invalid", *seed),
        };
        let location = if let Self::Run(run) = self { run.location.clone() } else { None };
        Cause { cause: cause.into(), location, count: 1, seeds: vec![seed] }
    }
}

/// See [`Cause::location`].
fn location_of(symptom: &Symptom) -> Option<String> {
    match symptom {
        Symptom::Panic { location, .. } | Symptom::Exit { reported_at: Some(location), .. } => Some(location.clone()),
        Symptom::Exit { status: ExitStatus::Code(code), .. } => Some(format!("exit code {code}")),
        Symptom::Exit { status, .. } => status.crash_signal().map(String::from),
        Symptom::Assertion { name, .. } | Symptom::Unrecovered { service: name } => Some(name.clone()),
        _ => None,
    }
}
