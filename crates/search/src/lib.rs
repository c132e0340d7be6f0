//! Searches for a run that violates a property, shrinks it, and explains it. See `docs/test/find-a-bug.md` for a tutorial.
//!
//! ```no_run
//! use rumormill_core::Duration;
//! use rumormill_core::plan::{Nemesis, Plan};
//! use rumormill_sim::Settings;
//! use rumormill_search::{Search};
//!
//! # fn example<Mine: rumormill_sim::Simulate + Clone>() -> Result<(), rumormill_search::testing::Failure> {
//! let plan = Plan::default().with_nemesis(Nemesis::new(Duration::from_secs(5)));
//! let settings = |seed| Settings { plan: plan.clone(), ..Settings::new(seed, 5) };
//! println!("{}", Search::new::<Mine>(1..=1000, settings).save_to("failures").check()?);
//! # Ok(())
//! # }
//! ```
#![warn(clippy::disallowed_methods)]
#![cfg_attr(test, allow(clippy::unwrap_used))]

use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use rumormill_core::Outcome;
use rumormill_sim::evidence::Summary;
use rumormill_sim::explore::available_threads;
use rumormill_sim::{Report, Settings, Simulate};
use serde::{Deserialize, Serialize};

pub use rumormill_core::property::Gap;

mod branches;
mod cargo_test;
mod case;
mod corpus;
mod counterexample;
mod deadline;
mod delta_debugging;
mod executor;
mod exhaustive;
mod growth;
mod jobs;
mod kept;
mod ledger;
pub mod lock_step;
mod neighbours;
mod origin;
mod part;
mod pipeline;
mod planner;
mod queue;
mod quota;
mod rounds;
mod scenarios;
mod shrinker;
mod sizes;
mod table;
pub mod testing;
pub mod verification;

pub use cargo_test::CargoTest;
pub use case::{Case, CaseError, test_line};
pub use counterexample::{Counterexample, Tally};
pub use deadline::overtime;
pub use delta_debugging::{Shrunk, lighter_plans, shrink};
pub use exhaustive::{Exhaustive, TIME_BUDGET, Verdict};
pub use growth::{Curve, Growth};
pub use kept::{CorpusError, check_corpus};
pub use part::{Cause, Part};
pub use pipeline::remote::SEARCH_VERSION;
pub use rumormill_exhaustive::{Budgets, Counterpath, ExhaustiveError, Extent, ParseBudgetsError};
pub use rumormill_sim::evidence::{Activity, Assessment, Handlers, Inconclusive, Operations, Runs};
pub use rumormill_sim::subject::Subject;
pub use scenarios::Scenarios;
pub use shrinker::SHRINK_TRIES_MAX;
pub use sizes::WORKLOAD_SIZES;
pub use table::{Cell, Effect, Row, Table, TablePlan};

/// Returns settings with fewer peers or operations than the given ones, smallest first.
type Smaller<'a> = dyn Fn(&Settings) -> Vec<Settings> + Sync + 'a;

/// A search over a range of seeds. Without a time budget, its result does not depend on the machine or the threads.
pub struct Search<'a> {
    pub(crate) subject: Subject,
    pub(crate) seeds: RangeInclusive<u64>,
    pub(crate) settings: Box<dyn Fn(u64) -> Settings + Sync + 'a>,
    pub(crate) smaller: Box<Smaller<'a>>,
    pub(crate) progress: Box<dyn Fn(Progress<'_>) + Sync + 'a>,
    pub(crate) is_cancelled: Box<dyn Fn() -> bool + Sync + 'a>,
    /// The number of seeds after which the settings repeat, if that is known.
    pub(crate) period: Option<u64>,
    pub(crate) threads: u32,
    pub(crate) time_budget: Option<Duration>,
    /// See [`Search::within_usual_work`].
    pub(crate) seeds_min: Option<u64>,
    pub(crate) is_guided: bool,
    pub(crate) tries_all_seeds: bool,
    /// The kinds of missing evidence that do not make the search inconclusive.
    pub(crate) allowed: Vec<Gap>,
    /// See [`Search::save_to`].
    pub(crate) folder: Option<PathBuf>,
    pub(crate) corpus: Option<PathBuf>,
    /// The rows of the [`Table`]: runs with one fault each, which precede the seeds.
    pub(crate) table_plan: TablePlan,
}

/// A progress notification from a search.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub enum Progress<'a> {
    /// A seed was run. Seeds come in no particular order.
    Tried {
        /// The seed.
        seed: u64,
        /// How its run ended.
        outcome: Outcome,
    },
    /// A search that continues after failures has found the first failure of a new cause.
    Found {
        /// The failing run.
        settings: &'a Settings,
        /// Its report.
        report: &'a Report,
    },
    /// The search has ended with a failure, which is being shrunk.
    Shrinking {
        /// The number of shrinking attempts so far, starting at 0.
        tries: u32,
        /// The smallest failing run so far.
        settings: &'a Settings,
        /// The report of the smallest failing run.
        report: &'a Report,
    },
    /// An [`Exhaustive`] check has visited more states.
    Exhausting {
        /// The budgets that it is checking.
        budgets: Budgets,
        /// The number of states so far within these budgets.
        states: u64,
        /// The number of steps to the states that it is expanding.
        depth: u64,
    },
    /// A row of the [`Table`] was run.
    Tabled {
        /// The number of rows in the whole table.
        rows: usize,
        /// The row's fault, if its run has failed.
        failed: Option<&'a str>,
    },
    /// The [`Table`] is done, and the seeds follow.
    Table(&'a Table),
}

/// The result of a search.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Findings {
    /// Totals over the runs that passed.
    pub summary: Summary,
    /// The first failure.
    pub finding: Option<Finding>,
    /// With [`Search::all_seeds`], a shrunk run for each further cause that has one.
    #[serde(default)]
    pub further: Vec<Counterexample>,
    /// The failures, grouped by cause. There can be several causes only with [`Search::all_seeds`].
    pub causes: Vec<Cause>,
    /// Why the search is inconclusive, although seeds ran and none failed.
    pub inconclusive: Option<Inconclusive>,
    /// Whether the search was cancelled.
    pub is_cancelled: bool,
    /// What each fault does to each service, if the search has begun with a table.
    #[serde(default)]
    pub table: Option<Table>,
    /// How the coverage has grown. Empty for a search in several parts.
    #[serde(default)]
    pub growth: Growth,
}

/// A failure of one seed.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Finding {
    /// A run failed.
    Counterexample(Box<Counterexample>),
    /// Two runs that should be identical differ.
    Nondeterminism {
        /// The seed.
        seed: u64,
        /// A description that includes the first differing event.
        text: String,
    },
    /// The settings or parameters are invalid, or the protocol panicked outside of its handlers.
    Invalid {
        /// The seed.
        seed: u64,
        /// What is wrong.
        text: String,
    },
}

impl<'a> Search<'a> {
    /// Creates a search that checks all properties of `P`.
    ///
    /// `settings` maps a seed to its settings, and may vary the parameters too. The search overwrites the `seed` field
    /// and adds a `peers` parameter if there is none.
    pub fn new<P: Simulate + Clone>(
        seeds: RangeInclusive<u64>,
        settings: impl Fn(u64) -> Settings + Sync + 'a,
    ) -> Self {
        Self::of(Subject::new::<P>(P::properties()).with_snapshots::<P>(), seeds, settings)
    }

    /// Creates a search that checks the subject's properties. Its protocol need not be `Clone`. `settings` is as for
    /// [`Search::new`].
    pub fn of(subject: Subject, seeds: RangeInclusive<u64>, settings: impl Fn(u64) -> Settings + Sync + 'a) -> Self {
        Self::with_threads(subject, seeds, settings, available_threads())
    }

    pub(crate) fn with_threads(
        subject: Subject,
        seeds: RangeInclusive<u64>,
        settings: impl Fn(u64) -> Settings + Sync + 'a,
        threads: u32,
    ) -> Self {
        Self {
            subject,
            seeds,
            settings: Box::new(settings),
            smaller: Box::new(sizes::smaller),
            progress: Box::new(|_| {}),
            is_cancelled: Box::new(|| false),
            period: None,
            threads,
            time_budget: None,
            seeds_min: None,
            is_guided: true,
            tries_all_seeds: false,
            allowed: Vec::new(),
            folder: None,
            corpus: None,
            table_plan: TablePlan::default(),
        }
    }

    /// Sets whether the search is coverage-guided (the default): it also branches from rarely reached states, with
    /// other faults. Guidance needs a nemesis. In a long search, the branches take several times as long as the seeds.
    #[must_use]
    pub fn guided(self, is_guided: bool) -> Self {
        Self { is_guided, ..self }
    }

    /// Ends the search after this much wall time, even if seeds are left. Shrinking and explaining its failures may
    /// take what is left of that time, plus two seconds or 4 % of the budget, whichever is more.
    #[must_use]
    pub fn time_budget(self, budget: Option<Duration>) -> Self {
        Self { time_budget: budget, ..self }
    }

    /// Ends the search before its last seed, once it has tried `seeds_min` of them and has done the usual work, which
    /// takes about 30 CPU seconds. Work is counted in events and system calls, so the result is the same everywhere.
    #[must_use]
    pub fn within_usual_work(self, seeds_min: Option<u64>) -> Self {
        Self { seeds_min, ..self }
    }

    /// Sets the number of threads. The default is one for each core.
    #[must_use]
    pub fn threads(self, threads: u32) -> Self {
        Self { threads: threads.max(1), ..self }
    }

    /// Sets whether the search continues after a failure. It then shrinks and explains one run of each cause, and leaves
    /// the last third of a time budget for that.
    #[must_use]
    pub fn all_seeds(self, tries_all_seeds: bool) -> Self {
        Self { tries_all_seeds, ..self }
    }

    /// Accepts this kind of missing evidence, so that it does not make the search inconclusive. With
    /// [`Gap::NoRecovery`], final reads that go unanswered are no violation either.
    #[must_use]
    pub fn allow(mut self, gap: Gap) -> Self {
        self.allowed.push(gap);
        self
    }

    /// Makes [`Search::check`] save a counterexample in this folder instead of `target/debug/failures`.
    #[must_use]
    pub fn save_to(self, folder: impl Into<PathBuf>) -> Self {
        Self { folder: Some(folder.into()), ..self }
    }

    /// Keeps the runs that have reached the rarest states in this folder, and goes on from those that an earlier search
    /// has left there. The protocol may have changed since.
    #[must_use]
    pub fn corpus(self, folder: impl Into<PathBuf>) -> Self {
        let folder = folder.into();
        Self { corpus: Some(std::path::absolute(&folder).unwrap_or(folder)), ..self }
    }

    /// Sets the function that proposes settings with fewer peers or operations during shrinking, smallest first. The
    /// default removes the highest-numbered peers, halves per-peer parameters and reduces the [`WORKLOAD_SIZES`].
    #[must_use]
    pub fn smaller(self, smaller: impl Fn(&Settings) -> Vec<Settings> + Sync + 'a) -> Self {
        Self { smaller: Box::new(smaller), ..self }
    }

    /// Sets a progress callback, which may be called from any thread, and a flag that cancels the search.
    #[must_use]
    pub fn watch(self, progress: impl Fn(Progress<'_>) + Sync + 'a, cancel: &'a AtomicBool) -> Self {
        Self { progress: Box::new(progress), is_cancelled: Box::new(|| cancel.load(Ordering::Relaxed)), ..self }
    }

    /// Declares that a seed's settings depend only on its remainder by `period`. The settings of all seeds can then be
    /// sent to a child process.
    #[must_use]
    pub fn with_period(self, period: u64) -> Self {
        Self { period: Some(period.max(1)), ..self }
    }

    /// Lets the search begin with the rows of a [`Table`].
    #[must_use]
    pub fn with_table_plan(self, table_plan: TablePlan) -> Self {
        Self { table_plan, ..self }
    }

    /// Returns a seed's settings, with the allowed gaps and the time that the protocol gets to converge.
    pub(crate) fn settings_of(&self, seed: u64) -> Settings {
        let mut settings = Settings { seed, ..(self.settings)(seed) };
        settings.plan.allow(&self.allowed);
        if self.subject.is_eventually_consistent() {
            let time = settings.plan.default_convergence();
            settings.plan = settings.plan.with_convergence(time);
        }
        settings
    }

    /// Returns the settings with which a run's seed began. A row of the table has no random faults, so its own settings
    /// are returned.
    pub(crate) fn origin_of(&self, settings: &Settings) -> Settings {
        let is_row = self.table_plan.rows.iter().any(|(_, row)| row.parameters == settings.parameters);
        if is_row { settings.clone() } else { self.settings_of(settings.seed) }
    }

    pub(crate) fn is_cancelled(&self) -> bool {
        (self.is_cancelled)()
    }
}
