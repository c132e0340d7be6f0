//! The result of one part of a search, with its failures before shrinking and the causes by which those are grouped.

use std::time::Duration;

use rumormill_check::workload::RECOVERS;
use rumormill_core::explanation::Names;
use rumormill_core::facts::{ExitStatus, Place, Refusal, Symptom};
use rumormill_sim::engine::{CheckedEngine, Control};
use rumormill_sim::evidence::{Activity, Witnessed};
use rumormill_sim::shard::activity::names_of;
use rumormill_sim::subject::reason;
use rumormill_sim::{Report, Settings};
use serde::{Deserialize, Serialize};

use crate::Subject;
use crate::corpus::Covered;

/// The maximum number of seeds that a [`Cause`] lists.
const SEEDS_MAX: usize = 10;

/// The result of [`Search::run_part`](super::Search::run_part). Its serialized form is not portable between builds.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Part {
    /// The counters of [`Summary::totals`](rumormill_sim::evidence::Summary::totals). The first is the number of seeds that
    /// passed.
    pub(crate) totals: [u64; 9],
    pub(crate) activity: Activity,
    pub(crate) witnessed: Witnessed,
    pub(crate) covered: Covered,
    #[serde(default)]
    pub(crate) growth: super::Growth,
    /// The first failure.
    pub(crate) failure: Option<Failed>,
    /// The first run of each cause, if the search goes on after a failure.
    #[serde(default)]
    pub(crate) examples: Vec<FailedRun>,
    /// The first run of each [third party](FailedRun::third_party) that has failed.
    #[serde(default)]
    pub(crate) third_parties: Vec<FailedRun>,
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
        seeds > 0 || self.table.as_ref().is_some_and(|table| table.rows.iter().any(|row| row.failure.is_none()))
    }
}

/// A group of failures with the same cause.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Cause {
    /// The violated property, or else the run's outcome, `nondeterminism` or `invalid`.
    pub cause: String,
    /// The source location of a panic, an exception or an assertion. For other failures: the name of an anomaly or of a
    /// program's assertion, a signal, or an exit code.
    #[serde(default)]
    pub location: Option<String>,
    /// Where the first run with this cause has failed.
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
        let name = name_of(cause, &place);
        Self { cause: cause.into(), location, place, name, count: 1, seeds: vec![seed] }
    }

    /// Returns the cause of a failing run.
    #[doc(hidden)]
    #[must_use]
    pub fn of(report: &Report, seed: u64) -> Self {
        let cause = report.violations.first().map_or(report.outcome.name(), |violation| &violation.property);
        Self::new(cause, location_of(report.symptom()), place_of(report.symptom()), seed)
    }

    /// Like [`Cause::of`], but all failures that are blamed on one [pulled image](FailedRun::third_party) share a cause.
    pub(crate) fn with_blame(report: &Report, seed: u64, third_party: Option<&str>) -> Self {
        let Some(service) = third_party else { return Self::of(report, seed) };
        let mut place = Place::default();
        place.role = service.into();
        Self::new("own_files", None, place, seed)
    }

    /// Sets the place, and the name that follows from it.
    #[doc(hidden)]
    #[must_use]
    pub fn at(self, place: Place) -> Self {
        let name = name_of(&self.cause, &place);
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

    /// Whether the name in a saved failure is this cause's [name](Cause::name) or its [former
    /// name](Cause::former_name).
    pub(crate) fn is_named(&self, saved: &str) -> bool {
        saved == self.name || saved == self.former_name()
    }

    /// Returns the name that older reports and saved failures have for this cause. That name has a line number, and no
    /// role.
    #[doc(hidden)]
    #[must_use]
    pub fn former_name(&self) -> String {
        let cause = &self.cause;
        let Some(mut location) = self.location.as_deref() else { return cause.into() };
        // An absolute path differs between machines, so only its last component counts.
        if location.starts_with('/')
            && let Some((_, last)) = location.rsplit_once('/')
        {
            location = last;
        }
        format!("{cause}/{}", location.trim_matches('"'))
    }

    /// Whether a single run can show this failure. Nondeterminism and invalid settings are not of that kind.
    pub(crate) fn is_of_a_run(&self) -> bool {
        !["nondeterminism", "invalid"].contains(&self.cause.as_str())
    }

    /// Merges this cause into a list that is ordered by first occurrence.
    #[doc(hidden)]
    pub fn add_to(self, causes: &mut Vec<Self>) {
        let key = self.key();
        let Some(same) = causes.iter_mut().find(|known| known.key() == key) else {
            causes.push(self);
            return;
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
    /// A run has ended with a failure.
    Run(Box<FailedRun>),
    /// Two runs that should be identical differ.
    Nondeterminism { seed: u64, text: String },
    /// The settings are invalid, or the protocol has panicked outside of its handlers.
    Invalid { seed: u64, text: String },
    /// One thread never let another run. `run` is the JSON that replays this.
    Stuck { seed: u64, text: String, run: String },
}

/// A run that has failed, before shrinking.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct FailedRun {
    pub(crate) report: Report,
    /// A description of the failure.
    pub(crate) reason: String,
    #[serde(default)]
    pub(crate) names: Names,
    /// For a branch, the time at which it diverged from the run of its seed.
    pub(crate) branched_at: Option<Duration>,
    /// The service that is to blame, if it has a pulled image and does not work from its own files.
    #[serde(default)]
    pub(crate) third_party: Option<String>,
    /// The settings that repeat the run, with a concrete plan.
    #[serde(with = "rumormill_sim::settings::StoredSettings")]
    pub(crate) settings: Settings,
}

impl FailedRun {
    pub(crate) fn cause(&self) -> Cause {
        Cause::with_blame(&self.report, self.settings.seed, self.third_party.as_deref())
    }

    /// Adds this run to a list, unless the list has a run of the same cause. Returns whether it was added.
    pub(crate) fn add_to(&self, examples: &mut Vec<Self>) -> bool {
        let key = self.cause().key();
        let is_new = examples.iter().all(|example| example.cause().key() != key);
        if is_new {
            examples.push(self.clone());
        }
        is_new
    }
}

impl Failed {
    /// Describes a run that has ended without passing.
    pub(crate) fn of(subject: &Subject, run: &CheckedEngine, branched_at: Option<Duration>) -> Self {
        let report = run.report();
        let plan = run.concrete_plan();
        let seed = run.settings.seed;
        let settings = Settings { plan, ..run.settings.clone() };
        match report.refused() {
            Some(Refusal::Stuck(text)) => {
                Self::Stuck { seed, text: text.into(), run: crate::Case::json_of(subject, &settings, &report) }
            }
            Some(refusal) => Self::Invalid { seed, text: refusal.why().into() },
            None => {
                let reason = reason(run);
                let names = names_of(&run.shards);
                Self::Run(Box::new(FailedRun { report, reason, names, branched_at, third_party: None, settings }))
            }
        }
    }

    /// Whether a check has failed or a panic was caught, as opposed to the crash of a handler or a process.
    pub(super) fn is_violation(&self) -> bool {
        let Self::Run(run) = self else { return false };
        let violates_property = run.report.violations.first().is_some_and(|violation| violation.property != "no_panic");
        violates_property || matches!(run.report.symptom(), Symptom::Panic { .. })
    }

    /// Turns a failure into what it shows if its run passes the next time.
    pub(super) fn into_nondeterminism(self) -> Self {
        match self {
            Self::Run(run) => Self::Nondeterminism { seed: run.settings.seed, text: unrepeated(&run.reason) },
            Self::Invalid { seed, text } | Self::Stuck { seed, text, .. } => {
                Self::Nondeterminism { seed, text: unrepeated(&text) }
            }
            Self::Nondeterminism { .. } => self,
        }
    }

    /// Returns the settings of the run, if its failure is that the final reads have got no answer.
    pub(super) fn unrecovered_settings(&self) -> Option<&Settings> {
        let Self::Run(run) = self else { return None };
        let has_final_reads = run.settings.plan.final_reads().is_some();
        if has_final_reads && self.cause().cause == RECOVERS { Some(&run.settings) } else { None }
    }

    pub(crate) fn cause(&self) -> Cause {
        let (cause, seed) = match self {
            Self::Run(run) => return run.cause(),
            Self::Nondeterminism { seed, .. } => ("nondeterminism", *seed),
            Self::Invalid { seed, .. } | Self::Stuck { seed, .. } => ("invalid", *seed),
        };
        Cause::new(cause, None, Place::default(), seed)
    }
}

/// Describes a failure that has not come again when its run was repeated.
pub(crate) fn unrepeated(reason: &str) -> String {
    format!(
        "the protocol is nondeterministic: a run has failed, and has passed when it was repeated. Look for state that \
         outlives a run, such as a global variable or a file, and for the wall clock or unseeded randomness.\n\
         The first time, {reason}"
    )
}

/// See [`Cause::name`].
fn name_of(cause: &str, place: &Place) -> String {
    let place = place.name();
    if place.is_empty() { cause.into() } else { format!("{}/{place}", cause) }
}

fn name_of_status(status: ExitStatus) -> Option<String> {
    match status {
        ExitStatus::Code(code) => Some(format!("exit code {code}")),
        ExitStatus::Signal(_) => status.crash_signal().map(String::from),
    }
}

/// Returns what distinguishes a symptom from other failures of the same property.
fn place_of(symptom: &Symptom) -> Place {
    let mut place = symptom.place().cloned().unwrap_or_default();
    if !place.file.is_empty() || !place.error.is_empty() {
        return place;
    }
    let error = match symptom {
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
