//! Measures how strong a test is: searches mutants of its servers, each of which lacks one sync or lock.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use rumormill_experiment::{Problem, Problems, ProgramKind};
use rumormill_search as search;
use rumormill_search::{Finding, Findings, Progress};
use rumormill_sim::Settings;
use serde::Serialize;

use crate::{Found, RunRequest, SearchRequest, Workbench};

/// The number of seeds with which the original servers run the plan that has broken a mutant. A mutant has another
/// timing, and so may have met a bug of the original by luck. Each seed gives that plan yet another timing.
const CONTROL_SEEDS: u64 = 8;

const TIME_WAS_UP: &str = "the time was up; raise --time-budget";

/// The result of [`Workbench::search_mutant`].
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Mutant {
    /// What the kernel has ignored, such as `fsync /host/wal/#.log`.
    pub name: String,
    /// Whether the search has noticed it.
    #[serde(flatten)]
    pub fate: MutantFate,
    /// The number of its runs.
    pub runs: u64,
}

/// Whether the search of a mutant has failed.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(tag = "fate", rename_all = "snake_case")]
pub enum MutantFate {
    /// A run has failed, and its plan does not break the original servers.
    Noticed {
        /// The name of the finding.
        finding: String,
    },
    /// The search has passed.
    Missed,
    /// The search has neither failed nor passed.
    Undecided {
        /// The reason.
        why: String,
    },
    /// A run has failed, and its plan also breaks the original servers.
    BreaksOriginal {
        /// Their failure, which is shrunk and saved.
        #[serde(skip)]
        found: Box<Found>,
    },
}

fn undecided(why: impl ToString) -> MutantFate {
    MutantFate::Undecided { why: why.to_string() }
}

/// Counts the runs of a search: its seeds, its branches, the passing rows of its table, and the run that failed.
fn runs_of(findings: &Findings) -> u64 {
    let rows = findings.table.iter().flat_map(|table| &table.rows).filter(|row| row.failure.is_none()).count();
    findings.summary.seeds + findings.summary.branches + rows as u64 + u64::from(findings.finding.is_some())
}

fn quiet(_: Progress<'_>) {}

impl Workbench {
    /// Checks that an experiment can have mutants.
    ///
    /// # Errors
    /// When it has no servers.
    pub fn check_mutable(&self, run_request: &RunRequest) -> Result<(), Problems> {
        let experiment = self.gallery.find(&run_request.experiment)?;
        if experiment.program().is_some_and(|program| program.kind == ProgramKind::Servers) {
            return Ok(());
        }
        let problem = Problem::new("only servers(..) and Compose files have mutants, which lack a sync or a file lock");
        Err(problem.next("search it without --mutate and --mutant").in_file(experiment.file()).into())
    }

    /// Returns a workbench whose servers all lack this sync or lock: one of [`Found::safeguards`].
    #[must_use]
    pub fn with_mutant(&self, name: &str) -> Self {
        Self { registry: self.registry.clone().with_mutant(name), ..self.clone() }
    }

    /// Runs a search on a mutant, until its first failure. That is neither shrunk nor saved. The last quarter of the
    /// time budget is left for trying that failure on the original.
    #[must_use]
    pub fn search_mutant(&self, name: &str, request: &SearchRequest, cancel: &AtomicBool) -> Mutant {
        let began = Instant::now();
        if request.time_budget == Some(Duration::ZERO) {
            return Mutant { name: name.into(), fate: undecided(TIME_WAS_UP), runs: 0 };
        }
        let time_budget = request.time_budget.map(|budget| budget / 4 * 3);
        // The corpus belongs to the original servers.
        let for_mutant = SearchRequest { time_budget, corpus: None, ..request.clone() };
        // The search of the original has said all that there is to say about the experiment.
        let original = Self { registry: self.registry.clone().silent(), ..self.clone() };
        let findings = match original.with_mutant(name).search_unshrunk(&for_mutant, cancel) {
            Ok(findings) => findings,
            Err(problems) => return Mutant { name: name.into(), fate: undecided(problems), runs: 0 },
        };
        let runs = runs_of(&findings);
        let fate = match (findings.finding, findings.inconclusive) {
            (Some(Finding::Counterexample(failure)), _) => {
                let for_control = SearchRequest { time_budget: request.time_left(began), ..request.clone() };
                match original.control(&failure.settings, &for_control, cancel) {
                    Ok(Some(fate)) => fate,
                    Ok(None) if cancel.load(Ordering::Relaxed) => undecided("interrupted"),
                    Ok(None) => MutantFate::Noticed { finding: failure.name() },
                    Err(problems) => undecided(problems),
                }
            }
            (Some(Finding::Nondeterminism { text, .. } | Finding::Invalid { text, .. }), _) => undecided(text),
            _ if cancel.load(Ordering::Relaxed) => undecided("interrupted"),
            (None, Some(inconclusive)) => undecided(inconclusive.text),
            _ if runs == 0 => undecided(TIME_WAS_UP),
            (None, None) => MutantFate::Missed,
        };
        Mutant { name: name.into(), fate, runs }
    }

    fn search_unshrunk(&self, request: &SearchRequest, cancel: &AtomicBool) -> Result<Findings, Problems> {
        let prepared = self.prepare_search(request)?;
        let part =
            prepared.search()?.time_budget(prepared.time_left()).watch(quiet, cancel).run_part(request.seeds.clone());
        // A search that is cancelled does not shrink its failure.
        let is_over = AtomicBool::new(part.has_failure());
        Ok(prepared.search()?.watch(quiet, &is_over).merge(vec![part]))
    }

    /// Runs the servers as they are under the concrete plan of a mutant's failure. Returns `None` if they do not fail.
    fn control(
        &self,
        failing: &Settings,
        request: &SearchRequest,
        cancel: &AtomicBool,
    ) -> Result<Option<MutantFate>, Problems> {
        let began = Instant::now();
        let subject = self.prepare_search(request)?.subject()?;
        let seeds = failing.seed..=failing.seed.saturating_add(CONTROL_SEEDS - 1);
        let control = search::Search::of(subject, seeds, |_| failing.clone()).time_budget(request.time_left(began));
        let findings = control.threads(request.threads).guided(false).watch(quiet, cancel).run();
        if !matches!(findings.finding, Some(Finding::Counterexample(_))) {
            let is_out_of_time = request.time_left(began) == Some(Duration::ZERO);
            if is_out_of_time && findings.summary.seeds < CONTROL_SEEDS {
                return Ok(Some(undecided(TIME_WAS_UP)));
            }
            return Ok(None);
        }
        let found = self.prepare_search(&SearchRequest { time_budget: None, ..request.clone() })?.conclude(findings)?;
        Ok(Some(MutantFate::BreaksOriginal { found: found.into() }))
    }
}
