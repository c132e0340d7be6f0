//! Searches for a run that violates a property, shrinks it, and explains it. See `docs/find-a-bug.md` for a tutorial.
//!
//! ```no_run
//! use rumormill_core::Duration;
//! use rumormill_core::plan::{Nemesis, Plan};
//! use rumormill_sim::Settings;
//! use rumormill_sim::search::Search;
//!
//! # fn example<Mine: rumormill_sim::Simulate + Clone>() -> Result<(), rumormill_sim::testing::Failure> {
//! let plan = Plan::default().with_nemesis(Nemesis::new(Duration::from_secs(5)));
//! let settings = |seed| Settings { plan: plan.clone(), ..Settings::new(seed, 5) };
//! println!("{}", Search::new::<Mine>(1..=1000, settings).save_to("failures").check()?);
//! # Ok(())
//! # }
//! ```

use std::fmt;
use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use rumormill_core::Outcome;
use rumormill_core::explanation::Explanation;
use rumormill_core::plan::words::span;
pub use rumormill_core::property::Gap;
use serde::{Deserialize, Serialize};

use crate::explore::available_threads;
use crate::testing::{Failure, Summary};
use crate::{Report, Settings, Simulate};
use remote::{Output, Task};

mod activity;
pub(crate) mod assertions;
mod case;
mod corpus;
mod crash_points;
mod events;
mod evidence;
mod exhaustive;
mod explain;
mod gravity;
mod isolation;
mod jobs;
mod liveness;
mod part;
mod planner;
pub(crate) mod recoveries;
pub(crate) mod remote;
mod rounds;
mod shrinker;
mod subject;

pub use activity::{Activity, Handlers, Operations, Runs};
#[doc(hidden)]
pub use case::{Case, shell_word};
pub use evidence::{Assessment, Inconclusive};
pub use exhaustive::{Budgets, Counterpath, Exhaustive, Extent, Verdict};
#[doc(hidden)]
pub use exhaustive::{Identity, TIME_BUDGET};
#[doc(hidden)]
pub use isolation::Fork;
#[doc(hidden)]
pub use liveness::without_faults;
pub use part::{Cause, Part};
#[doc(hidden)]
pub use remote::{Exchange, SEARCH_VERSION};
pub use shrinker::{SHRINK_TRIES_MAX, WORKLOAD_SIZES};
pub use subject::Subject;
#[doc(hidden)]
pub use subject::cargo_test::CargoTest;
pub(crate) use subject::test_line;

/// Returns settings with fewer peers or operations than the given ones, smallest first.
type Smaller<'a> = dyn Fn(&Settings) -> Vec<Settings> + Sync + 'a;

/// The wall time that shrinking and explaining each get even if the time budget is spent.
const GRACE: Duration = Duration::from_secs(5);

/// A search over a range of seeds. Without a time budget, its result does not depend on the machine or the threads.
pub struct Search<'a> {
    subject: Subject,
    seeds: RangeInclusive<u64>,
    settings: Box<dyn Fn(u64) -> Settings + Sync + 'a>,
    smaller: Box<Smaller<'a>>,
    progress: Box<dyn Fn(Progress<'_>) + Sync + 'a>,
    is_cancelled: Box<dyn Fn() -> bool + Sync + 'a>,
    /// The number of seeds after which the settings repeat, if that is known.
    period: Option<u64>,
    threads: u32,
    time_budget: Option<Duration>,
    is_guided: bool,
    tries_all_seeds: bool,
    allowed: Vec<Gap>,
    folder: Option<PathBuf>,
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
}

/// The result of a search.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Findings {
    /// Totals over the runs that passed.
    pub summary: Summary,
    /// The first failure.
    pub finding: Option<Finding>,
    /// The failures, grouped by cause. There can be several causes only with [`Search::all_seeds`].
    pub causes: Vec<Cause>,
    /// Why the search is inconclusive, although seeds ran and none failed.
    pub inconclusive: Option<Inconclusive>,
    /// Whether the search was cancelled.
    pub is_cancelled: bool,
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

impl Counterexample {
    /// Explains a failing run. The explanation gets a grace period of its own, even if `is_over` is already true.
    fn explained(
        search: &Search<'_>,
        settings: Settings,
        report: Report,
        reason: String,
        is_over: &dyn Fn() -> bool,
    ) -> Self {
        let is_grace_over = rounds::deadline(search, Some(GRACE));
        let story = search.subject.story(&settings, &|| is_over() && is_grace_over());
        let reason = match report.outcome {
            Outcome::Violated => subject::violations(&report, &story.names),
            _ => reason,
        };
        let (explanation, json) = (story.lines(), Case::json(&search.subject, &settings, &report, &reason));
        Self { settings, report, reason, explanation, story, json, tries: 0, is_minimal: true, branched_at: None }
    }
}

impl fmt::Display for Counterexample {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}", self.reason)?;
        if let Some(time) = self.branched_at {
            writeln!(f, "Found in a branch of this seed, with other faults from {} on.", span(time))?;
        }
        write!(f, "Shrunk to {} peers in {} runs.", self.settings.peers, self.tries)?;
        self.explanation.iter().try_for_each(|line| write!(f, "\n{line}"))
    }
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

    /// Like [`Search::new`], but the caller selects the properties, and the protocol need not be `Clone`.
    pub fn of(subject: Subject, seeds: RangeInclusive<u64>, settings: impl Fn(u64) -> Settings + Sync + 'a) -> Self {
        Self::with_threads(subject, seeds, settings, available_threads())
    }

    fn with_threads(
        subject: Subject,
        seeds: RangeInclusive<u64>,
        settings: impl Fn(u64) -> Settings + Sync + 'a,
        threads: u32,
    ) -> Self {
        Self {
            subject,
            seeds,
            settings: Box::new(settings),
            smaller: Box::new(shrinker::smaller),
            progress: Box::new(|_| {}),
            is_cancelled: Box::new(|| false),
            period: None,
            threads,
            time_budget: None,
            is_guided: true,
            tries_all_seeds: false,
            allowed: Vec::new(),
            folder: None,
        }
    }

    /// Sets whether the search is coverage-guided (the default): it also runs correlated faults, and branches from
    /// rarely reached states. Guidance needs a nemesis, and takes up to about ten times as long per seed.
    #[must_use]
    pub fn guided(self, is_guided: bool) -> Self {
        Self { is_guided, ..self }
    }

    /// Ends the search after this much wall time, even if seeds are left. Shrinking and explaining also end then with
    /// what they have, but each gets at least five seconds.
    #[must_use]
    pub fn time_budget(self, budget: Option<Duration>) -> Self {
        Self { time_budget: budget, ..self }
    }

    /// Sets the number of threads. The default is one for each core.
    #[must_use]
    pub fn threads(self, threads: u32) -> Self {
        Self { threads: threads.max(1), ..self }
    }

    /// Sets whether the search continues after a failing seed. Enabling this disables branching.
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

    /// Declares that a seed's settings depend only on its remainder by `period`. They can then be sent to a child
    /// process.
    #[doc(hidden)]
    #[must_use]
    pub fn with_period(self, period: u64) -> Self {
        Self { period: Some(period.max(1)), ..self }
    }

    /// Runs the search.
    #[must_use]
    #[inline(never)]
    pub fn run(&self) -> Findings {
        let is_over = rounds::deadline(self, self.time_budget);
        if let Some(Output::Findings(findings)) = self.in_child(|| Task::Run) {
            return *findings;
        }
        let part = rounds::run(self, self.seeds.clone());
        let is_grace_over = rounds::deadline(self, Some(GRACE));
        part::merge(self, vec![part], &|| is_over() && is_grace_over())
    }

    /// Searches some of the seeds, without shrinking a failure.
    #[must_use]
    #[inline(never)]
    pub fn run_part(&self, seeds: RangeInclusive<u64>) -> Part {
        match self.in_child(|| Task::RunPart(seeds.clone())) {
            Some(Output::Part(part)) => *part,
            _ => rounds::run(self, seeds),
        }
    }

    /// Merges partial results, which must be in seed order, and shrinks the first failure. Without branching, the
    /// result equals that of [`Search::run`]. With branching it may differ, because parts do not share coverage.
    #[must_use]
    #[inline(never)]
    pub fn merge(&self, parts: Vec<Part>) -> Findings {
        match self.in_child(|| Task::Merge(parts.clone())) {
            Some(Output::Findings(findings)) => *findings,
            _ => part::merge(self, parts, &|| self.is_cancelled()),
        }
    }

    fn settings_of(&self, seed: u64) -> Settings {
        let mut settings = Settings { seed, ..(self.settings)(seed) };
        settings.plan.allow(&self.allowed);
        settings
    }

    fn is_cancelled(&self) -> bool {
        (self.is_cancelled)()
    }

    /// Runs the search as a test, and [saves](Search::save_to) any counterexample. To open that file, `rumormill run`
    /// reruns the test as a child process. In that case this method serves the protocol to it and then exits.
    ///
    /// # Errors
    /// When a run fails, or the search is [inconclusive](Gap).
    pub fn check(&self) -> Result<Summary, Failure> {
        self.subject.serve_if_requested();
        if self.subject.names().is_empty() && !self.seeds.is_empty() {
            return Err(Failure::NoProperties);
        }
        let Findings { summary, finding, inconclusive, .. } = self.run();
        match finding {
            None if summary.seeds == 0 && inconclusive.is_none() => Err(Failure::NoSeeds),
            None => inconclusive.map_or(Ok(summary), |mut why| {
                let case = why.run.as_deref().and_then(|json| Case::parse(json).ok());
                why.text.extend(case.map(|case| case.save(self.folder.as_deref(), &self.subject)));
                Err(Failure::Inconclusive(why))
            }),
            Some(Finding::Nondeterminism { seed, text } | Finding::Invalid { seed, text }) => {
                Err(Failure::Seed { seed, reason: text })
            }
            Some(Finding::Counterexample(found)) => {
                let saved = Case::parse(&found.json).map(|case| case.save(self.folder.as_deref(), &self.subject));
                Err(Failure::Seed {
                    seed: found.settings.seed,
                    reason: format!("{found}{}", saved.unwrap_or_default()),
                })
            }
        }
    }
}
