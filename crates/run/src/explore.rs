//! Explores many seeds of an experiment, shrinks the first failure, and saves it as an experiment file.

use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use rumormill_core::Outcome;
use rumormill_experiment::{Problem, Problems};
use rumormill_sim::search::{self, Cause, Finding, Findings, Inconclusive, Progress};
use rumormill_sim::testing::Summary;
use rumormill_trace::Violation;
use serde::Serialize;

use super::shrink::{Variants, save};
use super::{Mode, Order, Resolved, Runnable, Workbench};

pub use super::shrink::{Size, TRIES_MAX};

/// Which seeds to try, and how.
#[derive(Clone, Debug)]
pub struct Search<'a> {
    /// The seeds.
    pub seeds: RangeInclusive<u64>,
    /// Threads, a run on each.
    pub threads: u32,
    /// Where the small failing run is kept as an experiment.
    pub folder: &'a Path,
    /// Try every seed, also above one that failed.
    pub all: bool,
}

/// How hard a search tries.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Effort {
    /// The wall time after which no further run starts.
    pub time_budget: Option<Duration>,
    /// Whether an experiment with a nemesis is also branched at moments of rare coverage.
    pub is_guided: bool,
}

impl Default for Effort {
    fn default() -> Self {
        Self { time_budget: None, is_guided: true }
    }
}

/// What exploring found.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Found {
    /// Seeds that completed, below the failing one or of all.
    pub held: u64,
    /// Was it cancelled before all seeds were tried?
    pub cancelled: bool,
    /// The lowest seed that failed.
    pub failure: Option<Failure>,
    /// In its place: the lowest seed whose runs differ from each other. It is not shrunk.
    pub nondeterminism: Option<Nondeterminism>,
    /// Why the search is no pass, although seeds ran and none failed.
    pub inconclusive: Option<Inconclusive>,
    /// The failures by cause. There is more than one only if all seeds are tried.
    pub causes: Vec<Cause>,
    /// The names of the properties that were checked. Those that had nothing to check are in the summary.
    pub checked: Vec<String>,
    /// The faults in the plans of the seeds that were run and completed.
    pub faults_planned: u64,
    /// How many of them were applied. A run that completes early does not reach its later faults.
    pub faults_applied: u64,
    /// Events, branches and coverage.
    pub summary: Summary,
}

/// A seed whose runs differ from each other.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Nondeterminism {
    /// The seed.
    pub seed: u64,
    /// A description, with the first differing event.
    pub text: String,
}

/// A seed that failed, and the smallest run found that fails likewise.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Failure {
    /// The seed.
    pub seed: u64,
    /// How its run ended.
    pub outcome: Outcome,
    /// The property that did not hold in the small run, when that is why it failed.
    pub violation: Option<Violation>,
    /// Why the small run could not continue, when its outcome is `failed`, or what it waited for at its time limit.
    pub error: Option<String>,
    /// If it was found in a branch: the seconds from which its faults differed from those of the seed, which passed.
    pub branched_at_s: Option<f64>,
    /// The small run, as an experiment file.
    pub file: PathBuf,
    /// Its number of peers.
    pub peers: u32,
    /// Its faults.
    pub faults: usize,
    /// The run that failed first.
    pub was: Size,
    /// The small run.
    pub now: Size,
    /// Runs tried to make it smaller.
    pub tries: u32,
    /// Whether it is a local minimum: no single shrinking step keeps the failure.
    pub minimal: bool,
    /// The faults and the events that led to the failure, one on each line.
    pub explanation: Vec<String>,
    /// The source line that replays it as a test. Rust reads a JSON file beside the experiment file.
    pub test: String,
}

/// How exploring goes on.
#[derive(Clone, Copy, Debug, PartialEq)]
#[non_exhaustive]
pub enum Step {
    /// A seed was tried. They come in no particular order.
    Tried {
        /// The seed.
        seed: u64,
        /// How its run ended.
        outcome: Outcome,
    },
    /// This seed failed and is made smaller; so many runs were tried for that, of at most [`TRIES_MAX`].
    Shrinking {
        /// The seed.
        seed: u64,
        /// Runs tried.
        tries: u32,
        /// The run that failed first.
        was: Size,
        /// The smallest run so far that fails likewise.
        now: Size,
    },
}

/// An order that can be explored.
pub(crate) struct Prepared {
    variants: Variants,
    protocol: Arc<dyn Runnable>,
    checked: Vec<String>,
}

impl Prepared {
    fn subject(&self) -> Result<search::Subject, Problem> {
        self.protocol.subject(&self.checked).ok_or_else(|| Problem::new("this protocol cannot be explored"))
    }

    pub(crate) fn search(&self, search: &Search<'_>, effort: Effort) -> Result<search::Search<'_>, Problem> {
        let allowed = self.variants.of_seed(0).experiment.allowed_gaps();
        let settings = |seed| self.variants.of_seed(seed).settings();
        Ok(allowed
            .into_iter()
            .fold(search::Search::of(self.subject()?, search.seeds.clone(), settings), search::Search::allow)
            .threads(search.threads)
            .all_seeds(search.all)
            .guided(effort.is_guided)
            .time_budget(effort.time_budget)
            .smaller(|settings| self.variants.smaller(settings)))
    }
}

impl Workbench {
    /// Runs an order with every seed of a range, and some seeds twice. The first run that does not complete is
    /// shrunk and saved. `progress` is called after each run, from any thread.
    ///
    /// # Errors
    /// When the order cannot run, or the file cannot be written.
    pub fn explore(
        &self,
        order: &Order,
        search: &Search<'_>,
        progress: impl Fn(Step) + Sync,
        cancel: &AtomicBool,
    ) -> Result<Found, Problems> {
        self.explore_with(order, search, Effort::default(), progress, cancel)
    }

    /// Like [`Workbench::explore`], with a time budget or without guidance.
    ///
    /// # Errors
    /// When the order cannot run, or the file cannot be written.
    pub fn explore_with(
        &self,
        order: &Order,
        search: &Search<'_>,
        effort: Effort,
        progress: impl Fn(Step) + Sync,
        cancel: &AtomicBool,
    ) -> Result<Found, Problems> {
        self.explore_by(order, search, effort, &progress, cancel, &mut |search| search.run())
    }

    pub(crate) fn prepare_search(&self, order: &Order, first_seed: u64) -> Result<Prepared, Problems> {
        let variants = self.variants(order)?;
        let first = variants.of_seed(first_seed);
        let protocol = self.protocol_of(&first.experiment)?;
        let checked = first.checks(&protocol.properties())?;
        Ok(Prepared { variants, protocol, checked })
    }

    /// Gets the findings from `run`, and saves their failure.
    pub(crate) fn explore_by(
        &self,
        order: &Order,
        search: &Search<'_>,
        effort: Effort,
        progress: &(dyn Fn(Step) + Sync),
        cancel: &AtomicBool,
        run: &mut dyn FnMut(&search::Search<'_>) -> Findings,
    ) -> Result<Found, Problems> {
        let prepared = self.prepare_search(order, *search.seeds.start())?;
        let Prepared { variants, protocol, .. } = &prepared;
        let was = OnceLock::new();
        let report = |step: Progress<'_>| match step {
            Progress::Tried { seed, outcome } => progress(Step::Tried { seed, outcome }),
            Progress::Shrinking { tries, settings, report } => {
                let now = Size::of(settings, report);
                progress(Step::Shrinking { seed: settings.seed, tries, was: *was.get_or_init(|| now), now });
            }
            _ => {}
        };
        let findings = run(&prepared.search(search, effort)?.watch(report, cancel));
        let (mut failure, mut nondeterminism) = (None, None);
        match findings.finding {
            Some(Finding::Counterexample(found)) => {
                let file = save(&variants.of_settings(&found.settings), &found, search.folder)?;
                let now = Size::of(&found.settings, &found.report);
                failure = Some(Failure {
                    seed: found.settings.seed,
                    outcome: found.report.outcome,
                    violation: found.report.violations.first().map(crate::checks::recorded),
                    error: found.report.failure,
                    branched_at_s: found.branched_at.map(|time| time.as_secs_f64()),
                    test: match protocol.test_line(&file.with_extension("")) {
                        Some(line) => line,
                        None => prepared.subject()?.test_line(&file.with_extension("json")),
                    },
                    file,
                    peers: now.peers,
                    faults: now.faults,
                    was: was.get().copied().unwrap_or(now),
                    now,
                    tries: found.tries,
                    minimal: found.is_minimal,
                    explanation: found.explanation,
                });
            }
            Some(Finding::Nondeterminism { seed, text }) => nondeterminism = Some(Nondeterminism { seed, text }),
            Some(Finding::Invalid { seed, text }) => return Err(Problem::new(format!("seed {seed}: {text}")).into()),
            None => {}
        }
        let summary = findings.summary;
        Ok(Found {
            held: summary.seeds,
            cancelled: findings.is_cancelled,
            failure,
            nondeterminism,
            faults_planned: summary.faults_planned,
            faults_applied: summary.faults_applied,
            causes: findings.causes,
            inconclusive: findings.inconclusive,
            checked: summary.properties.iter().map(ToString::to_string).collect(),
            summary,
        })
    }

    /// The order with each combination of the experiment's `explore` values that can run.
    fn variants(&self, order: &Order) -> Result<Variants, Problems> {
        if order.mode != Mode::Sim {
            return Err(Problem::field("as", "only simulations can be explored").into());
        }
        let experiment = self.gallery.find(&order.experiment)?;
        let resolve =
            |values| Resolved::of(experiment.clone(), Order { values, threads: 1, ..order.clone() }, &self.registry);
        let (valid, invalid): (Vec<_>, Vec<_>) =
            experiment.variants(&order.values).into_iter().map(resolve).partition(Result::is_ok);
        let all = if valid.is_empty() { invalid } else { valid };
        Ok(Variants::new(all.into_iter().collect::<Result<_, _>>()?))
    }
}

#[cfg(test)]
mod tests;
