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
#![warn(clippy::disallowed_methods)]
#![cfg_attr(test, allow(clippy::unwrap_used))]

use std::time::Duration;

use rumormill_core::property::Gap;
use rumormill_sim::subject::Subject;
use rumormill_sim::{Report, Settings};
use serde::{Deserialize, Serialize};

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
mod raising;
mod space;
mod step;
mod successors;
mod symmetry;
mod timing;
mod verdict;
mod visited;
mod wording;

pub use budgets::{Budgets, ParseBudgetsError};
pub use error::ExhaustiveError;
pub use verdict::{Counterpath, Extent, Verdict};

/// What a check explores.
#[derive(Clone, Serialize, Deserialize)]
pub struct Options {
    /// The budgets to check. Without them, the check raises its budgets until its time is over.
    pub budgets: Option<Budgets>,
    /// The groups of peers that are interchangeable.
    pub symmetry: Vec<Vec<u32>>,
    /// The bytes that the check may take, roughly.
    pub memory_limit: u64,
}

/// One exhaustive check.
pub struct Check<'a> {
    /// The protocol and its properties.
    pub subject: &'a Subject,
    /// What to explore.
    pub options: &'a Options,
    /// The number of threads, at least 1.
    pub threads: u32,
    /// The gaps despite which the check passes.
    pub allowed: &'a [Gap],
    /// Receives the budgets that are being checked, the number of states within them so far, and their depth.
    pub progress: &'a (dyn Fn(Budgets, u64, u64) + Sync),
    /// Whether the user has cancelled the check.
    pub is_cancelled: &'a (dyn Fn() -> bool + Sync),
    /// Whether the check is cancelled, or its time budget is spent.
    pub is_over: &'a (dyn Fn() -> bool + Sync),
    /// The wall time for each of the steps that follow the exploration, such as confirming a violation.
    pub step_time: Duration,
}

/// A run of the simulator that confirms a violation.
pub struct ViolatingRun {
    /// Its settings, with a concrete plan.
    pub settings: Settings,
    /// Its report.
    pub report: Report,
    /// Why it has failed, in words.
    pub reason: String,
}

impl Check<'_> {
    /// Checks the model of these settings, and begins again whenever the protocol turns out to need another model.
    ///
    /// # Errors
    /// When the settings are invalid, or the protocol cannot be checked exhaustively.
    pub fn run(&self, settings: Settings) -> Result<Verdict<ViolatingRun>, ExhaustiveError> {
        let mut model = Model::new(self.subject, settings)?;
        loop {
            audit::audit(&model, self.is_over)?;
            match Space::new(&model, &self.options.symmetry).and_then(|space| raise(self, space)) {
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

    /// Returns a function that is true once the check is cancelled, or a [step's time](Check::step_time) has passed.
    fn begin_step(&self) -> impl Fn() -> bool {
        let began = std::time::Instant::now();
        move || (self.is_cancelled)() || began.elapsed() >= self.step_time
    }
}

/// Explores the given budgets, or else ever larger ones.
fn raise(check: &Check<'_>, space: Space<'_>) -> Result<Verdict<ViolatingRun>, Stop> {
    let options = check.options;
    let model = space.model;
    let space = std::sync::Mutex::new(space);
    let mut explorer = Explorer::new(&space, check);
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
                next = if options.budgets.is_none() { raising::next(&verdict.completed, raised) } else { None };
            }
            (extent, End::Limit(limit)) => verdict.unfinished = Some((extent, limit.into())),
            (extent, End::Storm(message)) => {
                verdict.unfinished = Some((extent, "a message storm".into()));
                verdict.inconclusive = Some(continuation::describe_storm(&explorer.space(), message));
            }
            (extent, End::Violated(paths)) => {
                (verdict.violation, verdict.counterexample) = timing::realize(check, &mut explorer.space(), &paths)?;
                verdict.unfinished = Some((extent, "a violation".into()));
            }
        }
    }
    verdict.conclude(&explorer.space(), &evidence, check.allowed);
    cross_check::run(check, model, &mut verdict)?;
    Ok(Verdict { is_cancelled: (check.is_cancelled)(), ..verdict })
}
