//! Runs an exhaustive check with the limits and callbacks of a search, and explains its counterexample.

use std::path::PathBuf;
use std::time::Duration;

use rumormill_exhaustive::{Check, ExhaustiveError, Options, ViolatingRun};
use rumormill_sim::subject::guarded;
use rumormill_sim::{Settings, Simulate};
use serde::Serialize;

use crate::part::FailedRun;
use crate::{Budgets, Counterexample, Gap, Progress, Search, Subject, rounds};

/// The result of an exhaustive check.
pub type Verdict = rumormill_exhaustive::Verdict<Counterexample>;

/// The time budget of a check that raises its budgets, unless it is given another.
pub const TIME_BUDGET: Duration = Duration::from_secs(30);

const MEMORY_LIMIT: u64 = 2_000_000_000;

/// An exhaustive check: every order of deliveries and timers within [`Budgets`].
///
/// ```no_run
/// use rumormill_sim::Settings;
/// use rumormill_search::{Budgets, Exhaustive};
///
/// # fn example<Mine: rumormill_sim::Simulate + Clone + serde::Serialize>() {
/// let budgets = Budgets { timeouts: 2, crashes: 1, ..Budgets::default() };
/// println!("{}", Exhaustive::new::<Mine>(Settings::new(1, 3)).budgets(budgets).check().unwrap());
/// # }
/// ```
pub struct Exhaustive<'a> {
    pub(crate) search: Search<'a>,
    pub(crate) options: Options,
}

impl<'a> Exhaustive<'a> {
    /// Creates a check of all properties of `P`.
    #[must_use]
    pub fn new<P: Simulate + Clone + Serialize>(settings: Settings) -> Self {
        let subject = Subject::new(P::properties()).with_snapshots::<P>().with_serialized_states::<P>();
        Self::of(Search::of(subject, settings.seed..=settings.seed, move |_| settings.clone()))
    }

    /// Creates a check of a search's first seed, with that search's properties, threads, time budget and callbacks.
    #[must_use]
    pub fn of(search: Search<'a>) -> Self {
        Self { search, options: Options { budgets: None, symmetry: Vec::new(), memory_limit: MEMORY_LIMIT } }
    }

    /// Checks exactly these budgets. By default the check raises its budgets in turn until its time budget ends.
    #[must_use]
    pub fn budgets(mut self, budgets: Budgets) -> Self {
        self.options.budgets = Some(budgets);
        self
    }

    /// Declares a group of peers as interchangeable, which the check verifies.
    #[must_use]
    pub fn symmetry(mut self, peers: impl IntoIterator<Item = u32>) -> Self {
        self.options.symmetry.push(peers.into_iter().collect());
        self
    }

    /// Lets the check pass despite [`Gap::Sampled`] or [`Gap::HiddenState`], though not as a proof, or despite
    /// [`Gap::Idle`].
    #[must_use]
    pub fn allow(self, gap: Gap) -> Self {
        Self { search: self.search.allow(gap), ..self }
    }

    /// Ends the check when it would need more than about this many bytes. The default is 2 GB.
    #[must_use]
    pub fn memory_limit(mut self, bytes: u64) -> Self {
        self.options.memory_limit = bytes;
        self
    }

    /// Ends the check after this much wall time. The default is 30 s, or no limit if the budgets are given.
    #[must_use]
    pub fn time_budget(self, budget: Duration) -> Self {
        Self { search: self.search.time_budget(Some(budget)), ..self }
    }

    /// See [`Search::threads`]. Only with one thread does every check choose the same one of the shortest counterexamples.
    #[must_use]
    pub fn threads(self, threads: u32) -> Self {
        Self { search: self.search.threads(threads), ..self }
    }

    /// See [`Search::save_to`].
    #[must_use]
    pub fn save_to(self, folder: impl Into<PathBuf>) -> Self {
        Self { search: self.search.save_to(folder), ..self }
    }

    /// Checks only the properties with these names.
    ///
    /// # Panics
    /// When there is no property of one of the names.
    #[must_use]
    pub fn only(mut self, names: &[&str]) -> Self {
        let known = self.search.subject.names();
        for name in names {
            assert!(known.contains(name), "{name} is none of the properties {known:?}");
        }
        self.search.subject = self.search.subject.checking(&Vec::from_iter(names.iter().map(ToString::to_string)));
        self
    }
}

pub(crate) fn run(search: &Search<'_>, options: &Options) -> Result<Verdict, ExhaustiveError> {
    guarded(|| Ok(check(search, options)))?
}

fn check(search: &Search<'_>, options: &Options) -> Result<Verdict, ExhaustiveError> {
    let default_time = if options.budgets.is_none() { Some(TIME_BUDGET) } else { None };
    let check = Check {
        subject: &search.subject,
        options,
        threads: search.threads,
        allowed: &search.allowed,
        progress: &|budgets, states, depth| (search.progress)(Progress::Exhausting { budgets, states, depth }),
        is_cancelled: &|| search.is_cancelled(),
        is_over: &rounds::deadline(search, search.time_budget.or(default_time)),
        step_time: search.step_time(),
    };
    let verdict = check.run(search.settings_of(*search.seeds.start()))?;
    Ok(verdict.map_counterexample(|run| explained(search, run)))
}

fn explained(search: &Search<'_>, ViolatingRun { settings, report, reason }: ViolatingRun) -> Counterexample {
    let failed =
        FailedRun { settings, report, reason, names: Default::default(), branched_at: None, third_party: None };
    // The explanation tries similar runs, which can be far longer.
    Counterexample::explained(search, failed, Some(2 * search.step_time()), &|| false)
}
