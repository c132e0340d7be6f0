//! Partial search results, and how they are merged.

use std::time::Duration;

use rumormill_check::workload::RECOVERS;
use rumormill_core::explanation::Names;
use rumormill_core::facts::{ExitStatus, Place, Refusal, Symptom};
use rumormill_core::property::label;
use serde::{Deserialize, Serialize};

use super::Subject;
use super::corpus::Covered;
use super::subject::reason;
use crate::engine::{CheckedEngine, Control};
use crate::evidence::{Activity, Witnessed};
use crate::shard::activity::names_of;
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
    #[serde(default)]
    pub(crate) growth: super::Growth,
    pub(crate) failure: Option<Failed>,
    /// The first run of each cause, if the search goes on after a failure.
    #[serde(default)]
    pub(crate) examples: Vec<FailedRun>,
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

    /// Whether a seed or a row has passed.
    pub(crate) fn has_pass(&self) -> bool {
        let [seeds, ..] = self.totals;
        seeds > 0 || self.table.iter().flat_map(|table| &table.rows).any(|row| row.failure.is_none())
    }
}

/// A group of failures with the same cause.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Cause {
    /// The violated property, or else the run's outcome, `nondeterminism` or `invalid`.
    pub cause: String,
    /// The source location of a panic, an exception or an assertion. Or else the name of an anomaly or of a program's
    /// assertion, or a signal or an exit code.
    #[serde(default)]
    pub location: Option<String>,
    /// Where its first run has failed.
    #[serde(default)]
    pub place: Place,
    /// See [`Cause::name`].
    #[serde(default)]
    pub name: String,
    /// The number of failing runs.
    pub count: u64,
    /// The first ten failing seeds.
    pub seeds: Vec<u64>,
}

impl Cause {
    fn new(cause: &str, location: Option<String>, place: Place, seed: u64) -> Self {
        let (cause, name) = (cause.into(), String::new());
        Self { cause, location, place: Place::default(), name, count: 1, seeds: vec![seed] }.at(place)
    }

    /// Returns the cause of a failing run.
    #[doc(hidden)]
    #[must_use]
    pub fn of(report: &Report, seed: u64) -> Self {
        let cause = report.violations.first().map_or(report.outcome.name(), |violation| &violation.property);
        Self::new(cause, location_of(report.symptom()), place_of(report.symptom()), seed)
    }

    /// Gives it a place, and the name that follows from that.
    #[doc(hidden)]
    #[must_use]
    pub fn at(self, place: Place) -> Self {
        let name = match place.name() {
            nowhere if nowhere.is_empty() => label(&self.cause).into(),
            place => format!("{}/{place}", label(&self.cause)),
        };
        Self { place, name, ..self }
    }

    /// Returns a text that is equal for the failures of one finding, as long as the code does not change.
    #[doc(hidden)]
    #[must_use]
    pub fn key(&self) -> String {
        format!("{}/{}", self.cause, self.place.key())
    }

    /// Returns a name that stays the same from one search to the next, such as `valid_history/lost` or
    /// `no_error/db/replay:SIGSEGV#3fa2c1`. It has the host's role and the place, but no line number.
    #[must_use]
    pub fn name(&self) -> String {
        self.name.clone()
    }

    /// Whether it is the finding that a saved failure has under this name, of today's form or the former one.
    pub(crate) fn is_named(&self, saved: &str) -> bool {
        saved == self.name || saved == self.former_name()
    }

    /// Returns the name that older reports and saved failures have for it. That has a line number, and no role.
    #[doc(hidden)]
    #[must_use]
    pub fn former_name(&self) -> String {
        // An absolute path differs between machines.
        let short = |location: &str| {
            location
                .rsplit('/')
                .next()
                .filter(|_| location.starts_with('/'))
                .unwrap_or(location)
                .trim_matches('"')
                .to_string()
        };
        let location = self.location.as_deref().map(|location| format!("/{}", short(location))).unwrap_or_default();
        format!("{}{location}", label(&self.cause))
    }

    /// Whether it is a failure that a run can show.
    pub(crate) fn is_of_a_run(&self) -> bool {
        !["nondeterminism", "invalid"].contains(&self.cause.as_str())
    }

    /// Merges this cause into a list that is ordered by first occurrence.
    #[doc(hidden)]
    pub fn add_to(self, causes: &mut Vec<Self>) {
        let key = self.key();
        let Some(same) = causes.iter_mut().find(|known| known.key() == key) else {
            return causes.push(self);
        };
        same.count += self.count;
        for seed in self.seeds {
            if !same.seeds.contains(&seed) {
                same.seeds.push(seed);
            }
        }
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
    pub(crate) report: Report,
    pub(crate) reason: String,
    #[serde(default)]
    pub(crate) names: Names,
    pub(crate) branched_at: Option<Duration>,
    #[serde(with = "crate::settings::StoredSettings")]
    pub(crate) settings: Settings,
}

impl FailedRun {
    /// Adds it to a list, unless that has a run of the same cause. Returns whether it is new.
    pub(crate) fn add_to(&self, examples: &mut Vec<Self>) -> bool {
        let key = Cause::of(&self.report, 0).key();
        let is_new = examples.iter().all(|example| Cause::of(&example.report, 0).key() != key);
        examples.extend(is_new.then(|| self.clone()));
        is_new
    }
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
        Self::Run(Box::new(FailedRun {
            report,
            reason: reason(run),
            names: names_of(&run.shards),
            branched_at,
            settings,
        }))
    }

    /// Whether a check has failed, as opposed to a handler or a process.
    pub(crate) fn is_violation(&self) -> bool {
        let Self::Run(run) = self else { return false };
        let violation = run.report.violations.first();
        violation.is_some_and(|it| it.property != "no_panic") || matches!(run.report.symptom(), Symptom::Panic { .. })
    }

    /// Returns what a failure amounts to if its run passes the next time.
    pub(crate) fn unrepeated(self) -> Self {
        match self {
            Self::Run(run) => Self::Nondeterminism { seed: run.settings.seed, text: unrepeated(&run.reason) },
            Self::Invalid { seed, text } | Self::Stuck { seed, text, .. } => {
                Self::Nondeterminism { seed, text: unrepeated(&text) }
            }
            differing => differing,
        }
    }

    /// Returns the settings of a run in which the service has not recovered.
    pub(crate) fn unrecovered(&self) -> Option<&Settings> {
        let Self::Run(run) = self else { return None };
        (self.cause().cause == RECOVERS && run.settings.plan.final_reads().is_some()).then_some(&run.settings)
    }

    pub(crate) fn cause(&self) -> Cause {
        let (cause, seed) = match self {
            Self::Run(run) => return Cause::of(&run.report, run.settings.seed),
            Self::Nondeterminism { seed, .. } => ("nondeterminism", *seed),
            Self::Invalid { seed, .. } | Self::Stuck { seed, .. } => ("invalid", *seed),
        };
        Cause::new(cause, None, Place::default(), seed)
    }
}

/// Describes a failure that has happened only once.
pub(crate) fn unrepeated(reason: &str) -> String {
    format!(
        "the protocol is nondeterministic: a run has failed, and has passed when it was repeated. Look for state that \
         outlives a run, such as a global variable or a file, and for the wall clock or unseeded randomness.\n\
         The first time, {reason}"
    )
}

fn name_of_status(status: ExitStatus) -> Option<String> {
    match status {
        ExitStatus::Code(code) => Some(format!("exit code {code}")),
        ExitStatus::Signal(_) => status.crash_signal().map(String::from),
    }
}

/// Returns all that tells a symptom from the others of its property.
fn place_of(symptom: &Symptom) -> Place {
    let mut place = symptom.place().cloned().unwrap_or_default();
    let error = match symptom {
        _ if !place.file.is_empty() || !place.error.is_empty() => return place,
        Symptom::Exit { status, .. } => name_of_status(*status),
        Symptom::Unrecovered { .. } => None,
        _ => location_of(symptom),
    };
    place.error = error.unwrap_or_default().trim_matches('"').into();
    place
}

/// See [`Cause::location`].
fn location_of(symptom: &Symptom) -> Option<String> {
    match symptom {
        Symptom::Panic { location, .. } | Symptom::Exit { reported_at: Some(location), .. } => Some(location.clone()),
        Symptom::Exit { status, .. } => name_of_status(*status),
        Symptom::Assertion { name, .. } | Symptom::Unrecovered { service: name, .. } => Some(name.clone()),
        Symptom::Anomaly { kind, .. } if !kind.is_empty() => Some(kind.clone()),
        _ => None,
    }
}
