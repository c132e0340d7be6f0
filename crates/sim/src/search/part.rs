//! Partial search results, and how they are merged.

use std::time::Duration;

use rumormill_check::workload::RECOVERS;
use rumormill_core::coverage::Probe;
use serde::{Deserialize, Serialize};

use super::corpus::{Corpus, Covered};
use super::evidence::{self, Witnessed};
use super::{Activity, Finding, Findings, Search, Subject, shrinker};
use crate::lock_step::wire::{HUNG, STUCK};
use crate::machine::{CheckedEngine, Control};
use crate::testing::Summary;
use crate::{Digest, Report, Settings};

/// The maximum number of seeds that a [`Cause`] lists.
const SEEDS_MAX: usize = 10;

/// The result of [`Search::run_part`]. Its serialized form is not portable between builds.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Part {
    pub(super) totals: [u64; 9],
    pub(super) activity: Activity,
    pub(super) witnessed: Witnessed,
    pub(super) covered: Covered,
    pub(super) failure: Option<Failed>,
    pub(super) causes: Vec<Cause>,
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
    /// The source location of a panic, an exception or an assertion, or else a program's signal or exit code.
    #[serde(default)]
    pub location: Option<String>,
    /// The number of failing seeds.
    pub count: u64,
    /// The first ten failing seeds.
    pub seeds: Vec<u64>,
}

impl Cause {
    /// Merges this cause into a list that is ordered by first occurrence.
    pub(super) fn add_to(self, causes: &mut Vec<Self>) {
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
pub(super) enum Failed {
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
pub(super) struct FailedRun {
    cause: String,
    #[serde(default)]
    location: Option<String>,
    digest: [u64; 2],
    branched_at: Option<Duration>,
    #[serde(with = "crate::settings::StoredSettings")]
    settings: Settings,
}

impl Failed {
    pub(super) fn of(subject: &Subject, run: &CheckedEngine, branched_at: Option<Duration>) -> Self {
        let (report, plan) = (run.report(), run.concrete_plan());
        let (seed, settings) = (run.settings.seed, Settings { plan, ..run.settings.clone() });
        match report.refusal() {
            Some(text) if text.contains(STUCK) => {
                return Self::Stuck { seed, text: text.into(), run: subject.case_of(&settings, &report) };
            }
            Some(text) => return Self::Invalid { seed, text: text.into() },
            None => {}
        }
        let cause = report.violations.first().map_or(report.outcome.name(), |violation| &violation.property).into();
        Self::Run(Box::new(FailedRun {
            cause,
            location: panic_location(&report),
            digest: report.digest.0,
            branched_at,
            settings,
        }))
    }

    /// Returns the settings of a run in which the service has not recovered.
    pub(super) fn unrecovered(&self) -> Option<&Settings> {
        let Self::Run(run) = self else { return None };
        (run.cause == RECOVERS && run.settings.plan.final_reads().is_some()).then_some(&run.settings)
    }

    pub(super) fn cause(&self) -> Cause {
        let (cause, seed) = match self {
            Self::Run(run) => (run.cause.as_str(), run.settings.seed),
            Self::Nondeterminism { seed, .. } => ("nondeterminism", *seed),
            Self::Invalid { seed, .. } | Self::Stuck { seed, .. } => ("invalid", *seed),
        };
        let location = if let Self::Run(run) = self { run.location.clone() } else { None };
        Cause { cause: cause.into(), location, count: 1, seeds: vec![seed] }
    }
}

/// Returns the location of the panic that ended a run. A hang has none, because it is interrupted at any line.
pub(super) fn panic_location(report: &Report) -> Option<String> {
    Some(failure_text(report)).filter(|text| !text.contains(HUNG)).and_then(crate::panics::location)
}

pub(super) fn failure_text(report: &Report) -> &str {
    report.violations.first().map(|violation| &violation.text).or(report.failure.as_ref()).map_or("", String::as_str)
}

pub(super) fn merge(search: &Search<'_>, parts: Vec<Part>, is_over: &dyn Fn() -> bool) -> Findings {
    let mut parts = parts.into_iter();
    let (mut summary, mut witnessed) = (Summary::default(), Witnessed::default());
    let (mut corpus, mut failure, mut causes) = (Corpus::default(), None, Vec::new());
    while (failure.is_none() || search.tries_all_seeds)
        && let Some(part) = parts.next()
    {
        summary.totals().into_iter().zip(part.totals).for_each(|(sum, count)| *sum += count);
        summary.activity.add(&part.activity);
        witnessed.merge(part.witnessed);
        corpus.absorb(part.covered);
        part.causes.into_iter().for_each(|cause| cause.add_to(&mut causes));
        failure = failure.or(part.failure);
    }
    let all = search.subject.names();
    let recovers = Some(RECOVERS).filter(|name| witnessed.is_known(name) && !all.contains(name));
    (summary.properties, summary.vacuous) = all.iter().copied().chain(recovers).partition(|it| witnessed.is_seen(it));
    // If the protocol has its own properties, the built-in ones do not count as evidence.
    let names = if search.subject.own.is_empty() { &all } else { &search.subject.own };
    let has_runs = summary.seeds > 0 || witnessed.stuck.count > 0;
    let inconclusive = (failure.is_none() && has_runs).then(|| {
        let mut gaps = evidence::find_gaps(names, &summary, &witnessed).into_iter();
        witnessed.stuck.gap().or_else(|| gaps.find(|it| !search.allowed.contains(&it.gap)))
    });
    summary.message_orders = corpus.values(0);
    for (item, coverage) in (1..).zip(search.subject.coverage.iter()) {
        match coverage.probe {
            Probe::States(_) => summary.states.push((coverage.name, corpus.values(item))),
            _ => summary.assertions.push((coverage.name, corpus.runs(item))),
        }
    }
    witnessed.assertions.report_to(&mut summary);
    let finding = failure.and_then(|failure| match failure {
        Failed::Run(run) => {
            let community = search.settings_of(run.settings.seed).community;
            let settings = Settings { threads: 1, community, ..run.settings };
            shrinker::confirm(search, settings, Digest(run.digest), summary.events, run.branched_at, is_over)
        }
        Failed::Nondeterminism { seed, text } => Some(Finding::Nondeterminism { seed, text }),
        Failed::Invalid { seed, text } | Failed::Stuck { seed, text, .. } => Some(Finding::Invalid { seed, text }),
    });
    Findings { summary, finding, causes, inconclusive: inconclusive.flatten(), is_cancelled: search.is_cancelled() }
}
