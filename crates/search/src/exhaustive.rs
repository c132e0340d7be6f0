//! Checks every execution of a small case, in a model without time. See `docs/run/exhaustive.md`.
//!
//! A peer's states, the messages and the properties' own states are interned, so a global state is a short vector of
//! ids. Handlers and properties run once for each distinct input, and the breadth-first search only combines their results.
//!
//! `step.rs` runs one handler without time, on the shard's effect buffer and host. `space.rs` interns and memoizes the
//! results behind one lock, and each thread copies them (`successors.rs`). A fingerprint is a sum over a state's parts,
//! so a successor's costs a few additions. `timing.rs` turns a path into a plan, and only a run of the simulator counts
//! as its confirmation. `continuation.rs` follows the executions that a budget cuts off, `limits.rs` decides what keeps
//! a result from being a proof, and `cross_check.rs` tests it in the simulator. In Python, `_exhaustive.py` refuses a
//! protocol that depends on more than its keys show.

use std::path::PathBuf;
use std::time::Duration;

use rumormill_sim::subject::guarded;
use rumormill_sim::{Settings, Simulate};
use serde::{Deserialize, Serialize};

use crate::{Budgets, Gap, Search, Subject, rounds};
use breadth_first::{End, Explorer};
use model::Model;
use space::{Space, Stop};

mod audit;
mod breadth_first;
mod budgets;
mod continuation;
mod cross_check;
mod draws;
mod error;
mod faults;
mod history;
mod limits;
mod model;
mod probes;
mod properties;
mod space;
mod step;
mod successors;
mod symmetry;
mod timing;
mod verdict;
mod visited;
mod wording;

pub use error::ExhaustiveError;
pub use verdict::{Counterpath, Extent, Verdict};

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

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Options {
    budgets: Option<Budgets>,
    symmetry: Vec<Vec<u32>>,
    memory_limit: u64,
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

/// Checks the model, and begins again whenever the protocol turns out to need another.
fn check(search: &Search<'_>, options: &Options) -> Result<Verdict, ExhaustiveError> {
    let default_time = if options.budgets.is_none() { Some(TIME_BUDGET) } else { None };
    let is_over = rounds::deadline(search, search.time_budget.or(default_time));
    let mut model = Model::new(&search.subject, search.settings_of(*search.seeds.start()))?;
    loop {
        audit::audit(&model, &is_over)?;
        match Space::new(&model, &options.symmetry).and_then(|space| raise(search, options, space, &is_over)) {
            Ok(verdict) => return Ok(verdict),
            Err(Stop::ReadsClock) => model.is_timed = true,
            Err(Stop::Unchecked(name, why)) => {
                model.properties.retain(|property| property.name != name);
                model.unchecked.push((name, why));
            }
            Err(Stop::Invalid(error)) => return Err(error),
        }
    }
}

/// Explores the given budgets, or else ever larger ones.
fn raise(
    search: &Search<'_>,
    options: &Options,
    space: Space<'_>,
    is_over: &(dyn Fn() -> bool + Sync),
) -> Result<Verdict, Stop> {
    let model = space.model;
    let space = std::sync::Mutex::new(space);
    let mut explorer = Explorer::new(&space, search, options.memory_limit, is_over);
    let mut verdict = Verdict::default();
    let mut evidence = Default::default();
    let raised = std::array::from_fn(|kind| model.raised[kind] && model.spendable()[kind]);
    let mut next = Some(model.applicable(options.budgets.unwrap_or_default())?);
    while let Some(budgets) = next.take() {
        match explorer.explore(budgets)? {
            (extent, End::Completed(unsettled)) => {
                if let Some((path, unsettled)) = unsettled.filter(|_| verdict.unsettled.is_none()) {
                    verdict.unsettled = Some(unsettled.describe(&mut explorer.space(), &path)?);
                }
                verdict.completed.push(extent);
                evidence = explorer.space().evidence.clone();
                next = if options.budgets.is_none() { budgets::next(&verdict.completed, raised) } else { None };
            }
            (extent, End::Limit(limit)) => verdict.unfinished = Some((extent, limit.into())),
            (extent, End::Storm(message)) => {
                verdict.unfinished = Some((extent, "a message storm".into()));
                verdict.inconclusive = Some(continuation::describe_storm(&explorer.space(), message));
            }
            (extent, End::Violated(paths)) => {
                (verdict.violation, verdict.counterexample) = timing::realize(search, &mut explorer.space(), &paths)?;
                verdict.unfinished = Some((extent, "a violation".into()));
            }
        }
    }
    verdict.conclude(&explorer.space(), &evidence, &search.allowed);
    cross_check::run(search, model, &mut verdict)?;
    Ok(Verdict { is_cancelled: search.is_cancelled(), ..verdict })
}
