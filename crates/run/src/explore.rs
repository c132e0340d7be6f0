//! Explores many seeds of an experiment, shrinks the first failure, and saves it as an experiment file.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};

use rumormill_core::Outcome;
use rumormill_sim::Verdict;
use rumormill_sim::determinism::RERUN_EVERY;
use rumormill_trace::Violation;
use serde::Serialize;

use super::trial::Trial;
use super::{Mode, Order, Workbench};
use rumormill_experiment::{Problem, Problems};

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
    /// The names of the properties that were checked.
    pub checked: Vec<String>,
    /// The faults in the plans of the seeds that were run and completed.
    pub faults_planned: u64,
    /// How many of them were applied. A run that completes early does not reach its later faults.
    pub faults_applied: u64,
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

/// The results of the seeds so far.
#[derive(Default)]
struct Tally {
    completed: u64,
    faults_applied: u64,
    /// The seeds that failed, and whether each was nondeterministic.
    failing: BTreeMap<u64, bool>,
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
    /// Why the small run could not continue, when its outcome is `failed`.
    pub error: Option<String>,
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
    /// Does every smaller run that was thought of complete?
    pub minimal: bool,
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

impl Workbench {
    /// Runs an order with every seed of a range, and some seeds twice. The lowest seed whose run does not complete is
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
        if order.mode != Mode::Sim {
            return Err(Problem::field("as", "only simulations can be explored").into());
        }
        let resolved = self.resolve(Order { threads: 1, ..order.clone() })?;
        let properties = self.registry.properties(&resolved.experiment.protocol);
        let (checked, first) = (resolved.checks(&properties)?, *search.seeds.start());
        let tally = Mutex::new(Tally::default());
        let of_seed = |seed: u64| {
            let run = || self.trial(&resolved, &resolved.setup, seed, cancel);
            let Some(trial) = run() else { return Verdict::Holds };
            let is_repeated = trial.outcome != Outcome::Completed || (seed - first).is_multiple_of(RERUN_EVERY);
            let differs = is_repeated && run().is_some_and(|again| again.digest != trial.digest);
            let outcome = if differs { Outcome::Failed } else { trial.outcome };
            progress(Step::Tried { seed, outcome });
            let mut tally = tally.lock().unwrap_or_else(PoisonError::into_inner);
            if outcome == Outcome::Completed {
                tally.completed += 1;
                tally.faults_applied += trial.faults;
                return Verdict::Holds;
            }
            tally.failing.insert(seed, differs);
            if search.all { Verdict::Holds } else { Verdict::Fails(outcome.name().into()) }
        };
        let explored = rumormill_sim::explore(search.seeds.clone(), search.threads.max(1), of_seed, |_| {}, cancel);
        let Tally { completed, faults_applied, failing } = tally.into_inner().unwrap_or_else(PoisonError::into_inner);
        let (mut failure, mut nondeterminism) = (None, None);
        match failing.first_key_value() {
            Some((&seed, true)) => {
                nondeterminism = Some(Nondeterminism { seed, text: self.describe_nondeterminism(&resolved, seed) });
            }
            Some((&seed, false)) if !(search.all && explored.cancelled) => {
                failure = self.shrink(&resolved, seed, search.folder, &progress, cancel)?;
            }
            _ => {}
        }
        Ok(Found {
            held: if explored.failing.is_some() { explored.held } else { completed },
            cancelled: explored.cancelled || cancel.load(Ordering::Relaxed),
            failure,
            nondeterminism,
            checked,
            faults_planned: completed * resolved.setup.plan.faults.len() as u64,
            faults_applied,
        })
    }
}

/// What a smaller run must have in common with the one that failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Symptom {
    pub(super) outcome: Outcome,
    pub(super) property: Option<String>,
}

impl Symptom {
    pub(super) fn of(trial: &Trial) -> Self {
        Self { outcome: trial.outcome, property: trial.property().map(str::to_string) }
    }
}

#[cfg(test)]
mod tests;
