//! Measures how strong a test is: searches mutants of its servers, each of which lacks one sync or lock.

use std::sync::atomic::{AtomicBool, Ordering};

use rumormill_experiment::{Problem, Problems, ProgramKind};
use rumormill_sim::search::{Finding, Findings, Progress};
use serde::Serialize;

use crate::{Effort, Order, Search, Workbench};

/// The result of [`Workbench::search_mutant`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Mutant {
    /// What the kernel has ignored, such as `fsync /host/wal/#.log`.
    pub name: String,
    /// What the search has made of that.
    #[serde(flatten)]
    pub fate: MutantFate,
    /// The number of its runs.
    pub runs: u64,
}

/// Whether the search of a mutant has failed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "fate", rename_all = "snake_case")]
pub enum MutantFate {
    /// A run has failed.
    Noticed {
        /// The name of the finding.
        finding: String,
    },
    /// The search has passed.
    Missed,
    /// It has done neither.
    Undecided {
        /// The reason.
        why: String,
    },
}

impl MutantFate {
    fn of(findings: &Findings, is_interrupted: bool) -> Self {
        let undecided = |why: &str| Self::Undecided { why: why.into() };
        match (&findings.finding, &findings.inconclusive) {
            (Some(Finding::Counterexample(found)), _) => Self::Noticed { finding: found.name() },
            (Some(Finding::Nondeterminism { text, .. } | Finding::Invalid { text, .. }), _) => undecided(text),
            _ if is_interrupted => undecided("interrupted"),
            (None, Some(inconclusive)) => undecided(&inconclusive.text),
            _ if runs_of(findings) == 0 => undecided("no run ended within the time budget"),
            (None, None) => Self::Missed,
        }
    }
}

fn runs_of(findings: &Findings) -> u64 {
    let rows = findings.table.iter().flat_map(|table| &table.rows).filter(|row| row.failure.is_none()).count();
    findings.summary.seeds + findings.summary.branches + rows as u64 + u64::from(findings.finding.is_some())
}

impl Workbench {
    /// Checks that an experiment can have mutants.
    ///
    /// # Errors
    /// When it has no servers.
    pub fn check_mutable(&self, order: &Order) -> Result<(), Problems> {
        let experiment = self.gallery.find(&order.experiment)?;
        if experiment.program().is_some_and(|program| program.kind == ProgramKind::Servers) {
            return Ok(());
        }
        let problem = Problem::new("only servers(..) and Compose files have mutants, which lack a sync or a file lock");
        Err(problem.next("search it without --mutate and --mutant").in_file(experiment.file()).into())
    }

    /// Returns a workbench whose servers all lack this sync or lock: one of [`Found::mutants`](crate::Found::mutants).
    #[must_use]
    pub fn with_mutant(&self, name: &str) -> Self {
        Self { registry: self.registry.clone().with_mutant(name), ..self.clone() }
    }

    /// Runs a search on a mutant, until its first failure. That is neither shrunk nor saved.
    #[must_use]
    pub fn search_mutant(
        &self,
        name: &str,
        order: &Order,
        search: &Search<'_>,
        effort: Effort,
        cancel: &AtomicBool,
    ) -> Mutant {
        let run = || -> Result<Findings, Problems> {
            // The search of the original has said all that there is to say about the experiment.
            let workbench = Self { registry: self.registry.clone().with_mutant(name).silent(), ..self.clone() };
            let prepared = workbench.prepare_search(order, *search.seeds.start())?;
            let quiet = |_: Progress<'_>| {};
            let part = prepared.search(search, effort)?.watch(quiet, cancel).run_part(search.seeds.clone());
            // A search that is cancelled does not shrink its failure.
            let is_over = AtomicBool::new(part.has_failure());
            Ok(prepared.search(search, effort)?.watch(quiet, &is_over).merge(vec![part]))
        };
        let (fate, runs) = match run() {
            Ok(findings) => (MutantFate::of(&findings, cancel.load(Ordering::Relaxed)), runs_of(&findings)),
            Err(problems) => (MutantFate::Undecided { why: problems.to_string() }, 0),
        };
        Mutant { name: name.into(), fate, runs }
    }
}
