//! Searches many seeds of an experiment, shrinks a failure of each cause, and saves it as an experiment file.
//!
//! A [`SearchRequest`] passes through three stages. [`prepared`] validates it and builds the simulator's search from
//! it. [`progress`] follows that search while it runs. [`conclude`] saves its failures, and returns a [`Found`].

mod conclude;
mod failure;
mod found;
mod naming;
mod pass;
mod prepared;
mod progress;
mod verdict;

use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::sync::atomic::AtomicBool;
use std::time::{Duration, Instant};

use rumormill_experiment::{Problem, Problems};
use rumormill_search::check_corpus;

use super::{RunRequest, Workbench};

pub use super::variants::{Size, TRIES_MAX};
pub use failure::{Failure, screen, suspect};
pub use found::{Found, Nondeterminism};
pub use pass::share_of_functions;
pub(crate) use prepared::Prepared;
pub use progress::{Step, shrinking_progress};

/// The fewest seeds of a search that the user has limited neither by its seeds nor by its time.
pub const SEEDS_MIN: u64 = 100;

/// A request for a search: the experiment, its seeds, the limits of the search, and the folders that it writes.
#[derive(Clone, Debug)]
pub struct SearchRequest {
    /// The run to repeat with each seed.
    pub run_request: RunRequest,
    /// The seeds to try.
    pub seeds: RangeInclusive<u64>,
    /// If set, the search ends early, once it has tried this many seeds and done about 30 CPU seconds of counted work.
    pub seeds_min: Option<u64>,
    /// The wall time for the whole search, including its preparation. See
    /// [`Search::time_budget`](rumormill_search::Search::time_budget).
    pub time_budget: Option<Duration>,
    /// The number of threads. Each executes one run at a time.
    pub threads: u32,
    /// Whether the search is coverage-guided, branching from rarely reached states. Requires a nemesis.
    pub is_guided: bool,
    /// Whether to go on after a failure, and shrink one failure of each cause.
    pub keep_going: bool,
    /// The folder in which each shrunk failure is saved as an experiment.
    pub failures: PathBuf,
    /// The folder in which the search keeps its [corpus](rumormill_search::Search::corpus).
    pub corpus: Option<PathBuf>,
}

impl SearchRequest {
    /// Returns a request for a guided search of these seeds on one thread, which ends at the first failure and saves
    /// that in the folder `failures`.
    #[must_use]
    pub fn new(run_request: RunRequest, seeds: RangeInclusive<u64>) -> Self {
        Self {
            run_request,
            seeds,
            seeds_min: None,
            time_budget: None,
            threads: 1,
            is_guided: true,
            keep_going: false,
            failures: "failures".into(),
            corpus: None,
        }
    }

    /// Returns the request for the limits that a user has given. Without any, the search does the usual amount of work.
    #[must_use]
    pub fn within(run_request: RunRequest, seeds: Option<RangeInclusive<u64>>, time_budget: Option<Duration>) -> Self {
        let seeds_min = if seeds.is_none() && time_budget.is_none() { Some(SEEDS_MIN) } else { None };
        Self { seeds_min, time_budget, ..Self::new(run_request, seeds.unwrap_or(1..=u64::MAX)) }
    }

    /// Returns what is left of the time budget of a search that started at `began`.
    pub(crate) fn time_left(&self, began: Instant) -> Option<Duration> {
        self.time_budget.map(|budget| budget.saturating_sub(began.elapsed()))
    }
}

impl Workbench {
    /// Runs an experiment with each of the request's seeds, repeating some seeds to detect nondeterminism. A run that
    /// does not complete is shrunk and saved. `progress` is called after each run, from any thread.
    ///
    /// # Errors
    /// When the request is invalid. A failure that [cannot be saved](Found::unsaved) is still returned.
    pub fn search(
        &self,
        request: &SearchRequest,
        progress: impl Fn(Step<'_>) + Sync,
        cancel: &AtomicBool,
    ) -> Result<Found, Problems> {
        let prepared = self.prepare_search(request)?;
        if let Some(folder) = &request.corpus {
            check_corpus(folder).map_err(Problem::of)?;
        }
        let findings = prepared.watched_search(&progress, cancel)?.run();
        prepared.conclude(findings)
    }
}

#[cfg(test)]
mod tests;
