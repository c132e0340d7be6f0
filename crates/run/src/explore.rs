//! Explores many seeds of an experiment, shrinks a failure of each cause, and saves it as an experiment file.

mod failure;
mod naming;

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use rumormill_core::Outcome;
use rumormill_core::facts::quotation::without_output;
use rumormill_experiment::{Problem, Problems, ProgramKind};
use rumormill_sim::search::{
    self, Case, Cause, CodeReached, Counterexample, Finding, Findings, Growth, Inconclusive, Opening, Progress, Table,
};
use rumormill_sim::testing::Summary;
use rumormill_sim::{Report, Settings};
use serde::Serialize;

use super::found_by::FoundBy;
use super::mistakes::{is_unfinished, mistake, visible_breakpoint};
use super::order::{check_mode, complete_plan};
use super::saved::{self, Run, ending_of, save};
use super::variants::Variants;
use super::{Mode, Order, Resolved, Runnable, Workbench};
use naming::Source;

pub use super::variants::{Size, TRIES_MAX};
pub use failure::{Failure, screen, suspect};

/// The options of a search over seeds.
#[derive(Clone, Debug)]
pub struct Search<'a> {
    /// The seeds to try.
    pub seeds: RangeInclusive<u64>,
    /// The number of threads. Each executes one run at a time.
    pub threads: u32,
    /// The folder in which the shrunk counterexample is saved as an experiment.
    pub folder: &'a Path,
    /// Whether to go on after a failure, and shrink one of each cause.
    pub all: bool,
}

/// The time budget and strategy of a search.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Effort {
    /// The wall time for the whole search, with its preparation. See [`search::Search::time_budget`].
    pub time_budget: Option<Duration>,
    /// Whether the search is coverage-guided, branching from rarely reached states. Requires a nemesis.
    pub is_guided: bool,
    /// If set, the search ends after at least so many seeds, once it has done about 30 CPU seconds of counted work.
    pub seeds_min: Option<u64>,
}

impl Effort {
    /// Returns what is left of it, if it was given at that time.
    pub(crate) fn left_since(self, began: Instant) -> Self {
        Self { time_budget: self.time_budget.map(|budget| budget.saturating_sub(began.elapsed())), ..self }
    }
}

impl Default for Effort {
    fn default() -> Self {
        Self { time_budget: None, is_guided: true, seeds_min: None }
    }
}

/// The result of a search.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Found {
    /// The number of seeds that passed. After a failure, only seeds below the failing one are counted.
    pub held: u64,
    /// Whether the search was cancelled before all seeds were tried.
    pub cancelled: bool,
    /// The lowest seed that failed.
    pub failure: Option<Failure>,
    /// If the search has gone on, a failure of each further cause.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub further: Vec<Failure>,
    /// The lowest nondeterministic seed. It is reported instead of a failure and is not shrunk.
    pub nondeterminism: Option<Nondeterminism>,
    /// If no seed failed but the search is still inconclusive, the reason.
    pub inconclusive: Option<Inconclusive>,
    /// If that reason is a message storm or an endless loop, the experiment file of a run that shows it.
    pub storm: Option<PathBuf>,
    /// Why the file of the failure, or of that run, could not be written. Its path is then empty.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unsaved: Option<String>,
    /// The failures, grouped by cause. There can be several causes only if all seeds are tried.
    pub causes: Vec<Cause>,
    /// The names of the checked properties. Properties that held vacuously are listed in the summary.
    pub checked: Vec<String>,
    /// The total number of faults planned for the seeds that completed.
    pub faults_planned: u64,
    /// The number of planned faults that were applied. A run that completes early does not reach its later faults.
    pub faults_applied: u64,
    /// Statistics on events, branches and coverage.
    pub summary: Summary,
    /// For a Compose file: what each fault does to each service.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub table: Option<Table>,
    /// For a Compose file that passes: what that rests on, and what was not checked, in sentences.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub basis: Vec<String>,
    /// For servers: the syncs and locks that have mattered in some run. A [mutant](crate::Mutant) lacks one of them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub safeguards: Vec<String>,
    /// The one that the servers of this search have lacked.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mutant: Option<String>,
    /// How the coverage has grown.
    #[serde(skip)]
    pub growth: Growth,
    /// For programs in C, C++, Rust or Go: the code that they have reached.
    #[serde(skip_serializing_if = "has_no_code")]
    pub code: CodeReached,
    /// Which hosts could not be snapshotted, and why. That has only cost time.
    #[serde(skip)]
    pub snapshot_obstacles: Vec<String>,
}

const RACES_WITHOUT_KEYS: &str =
    "races between system calls, since this machine has no protection keys (pku in /proc/cpuinfo)";

fn has_no_code(code: &CodeReached) -> bool {
    *code == CodeReached::default()
}

/// Gives the functions of C++ their names in the source. A constructor has several symbols.
fn demangled(mut code: CodeReached) -> CodeReached {
    for file in &mut code.files {
        for name in file.never_reached.iter_mut().filter(|name| name.starts_with("_Z")) {
            let readable = cpp_demangle::Symbol::new(name.as_bytes()).ok().and_then(|symbol| symbol.demangle().ok());
            readable.into_iter().for_each(|readable| *name = readable);
        }
        file.never_reached.sort();
    }
    code
}

/// A seed that produced different executions when repeated.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Nondeterminism {
    /// The seed.
    pub seed: u64,
    /// A description that includes the first differing event.
    pub text: String,
}

/// A progress report of a search.
#[derive(Clone, Copy, Debug, PartialEq)]
#[non_exhaustive]
pub enum Step {
    /// A seed was tried. Seeds are reported in no particular order.
    Tried {
        /// The seed.
        seed: u64,
        /// The outcome of its run.
        outcome: Outcome,
    },
    /// A failing seed is being shrunk, in at most [`TRIES_MAX`] runs.
    Shrinking {
        /// The seed.
        seed: u64,
        /// The number of runs tried.
        tries: u32,
        /// The size of the failing run before shrinking.
        was: Size,
        /// The size of the smallest run found that fails in the same way.
        now: Size,
    },
    /// A row of the [`Table`] was run.
    Tabled {
        /// The number of all rows.
        rows: usize,
    },
}

/// A run request that has been validated for a search.
pub(crate) struct Prepared {
    found_by: FoundBy,
    pub(super) variants: Variants,
    pub(super) protocol: Arc<dyn Runnable>,
    checked: Vec<String>,
    pub(super) opening: Opening,
    basis: Vec<String>,
}

/// Whether a choice of checks only takes some away from the experiment's.
pub(super) fn is_exception(check: &[String]) -> bool {
    check.first().is_some_and(|name| name.starts_with(crate::checks::EXCEPT))
}

impl Prepared {
    pub(super) fn new(
        workbench: &Workbench,
        order: &Order,
        variants: Variants,
        first_seed: u64,
    ) -> Result<Self, Problems> {
        let found_by = FoundBy::new(order, &workbench.gallery);
        let first = variants.of_seed(first_seed);
        let protocol = workbench.protocol_of(&first.experiment)?;
        let checked = first.checks(&protocol.properties())?;
        let services = first.experiment.is_compose_file().then(|| protocol.services(&first.setup.parameters));
        let services = services.unwrap_or_default();
        let mut opening = Opening { rows: Vec::new(), shares_time: services.has_harness };
        for (round, fault) in services.rows {
            let mut order = Order { seed: first_seed, ..first.order.clone() };
            order.values.insert("fault".into(), fault.clone().into());
            let row = Resolved::with_protocol(first.experiment.clone(), None, order, &workbench.registry, &*protocol)?;
            opening.rows.push((round, fault, row.settings()));
            variants.add(row);
        }
        Ok(Self { found_by, variants, protocol, checked, opening, basis: services.basis })
    }

    /// Saves a counterexample. Returns its experiment file, and a line of code that replays it as a test.
    pub(super) fn save(&self, found: &Counterexample, folder: &Path) -> Result<(PathBuf, String), Problem> {
        let ends = ending_of(&found.report);
        let run = Run { json: &found.json, ends: &ends, explanation: &found.explanation, is_unshrunk: false };
        let file = self.save_run(&run, folder)?;
        let test = match self.protocol.test_line(&file.with_extension("")) {
            Some(line) => line,
            None => self.subject()?.test_line(&file.with_extension("json")),
        };
        Ok((file, test))
    }

    /// Saves and announces a failure of whole programs before it is shrunk, since that can take minutes.
    /// `next` says when that will be.
    fn save_unshrunk(
        &self,
        settings: &Settings,
        report: &Report,
        folder: &Path,
        note: Option<fn(&str)>,
        next: &str,
    ) -> Option<PathBuf> {
        let program = self.protocol.program()?;
        let has_hosts = program.kind == ProgramKind::Python && self.protocol.may_have_machines();
        (has_hosts || matches!(program.kind, ProgramKind::Servers | ProgramKind::Maelstrom)).then_some(())?;
        let (json, ends) = (self.subject().ok()?.case_of(settings, report), ending_of(report));
        let file = self.save_run(&Run { json: &json, ends: &ends, explanation: &[], is_unshrunk: true }, folder);
        let place = match &file {
            Ok(file) => format!("until then it is saved as {}", file.display()),
            Err(problem) => format!("it is not saved: {problem}"),
        };
        if let Some(note) = note {
            // The rest of a crash report follows with the shrunk failure.
            let ends = without_output(&ends);
            let ends = ends.lines().next().unwrap_or_default();
            let run = self.row_of(settings).map_or(format!("seed {}", settings.seed), |fault| format!("`{fault}`"));
            note(&format!("{run} {ends}\n{next}; {place}"));
        }
        file.ok()
    }

    /// Returns the experiment's mistake, if that is all that a counterexample shows.
    fn mistake_of(&self, found: &Counterexample) -> Option<Problem> {
        if let Some(problem) = visible_breakpoint(&*self.protocol, &found.settings, &self.checked) {
            return Some(problem);
        }
        let experiment = &self.variants.of_seed(0).experiment;
        let violated = found.report.violations.first().map(|violation| &*violation.property);
        is_unfinished(found.report.outcome, violated).then(|| mistake(experiment, &*self.protocol, &found.settings))?
    }

    /// Says why a search has checked nothing, if it has not.
    fn lack_of_checks(&self, summary: &Summary, table: Option<&Table>) -> Option<Inconclusive> {
        if summary.seeds == 0 && !table.is_some_and(Table::has_faults) {
            return Some(Inconclusive::without_runs());
        }
        let is_allowed = self.variants.of_seed(0).experiment.allowed_gaps().contains(&search::Gap::NoEvidence);
        (summary.properties.is_empty() && summary.vacuous.is_empty() && !is_allowed)
            .then(Inconclusive::without_properties)
    }

    fn row_of(&self, settings: &Settings) -> Option<String> {
        let (_, fault, _) = self.opening.rows.iter().find(|(.., row)| row.parameters == settings.parameters)?;
        Some(fault.clone())
    }

    fn save_run(&self, run: &Run<'_>, folder: &Path) -> Result<PathBuf, Problem> {
        let settings = Case::parse(run.json).map_err(Problem::new)?.settings();
        save(&self.variants.of_settings(&settings), self.protocol.program(), run, Some(&self.found_by), folder)
    }

    pub(crate) fn subject(&self) -> Result<search::Subject, Problem> {
        self.protocol.subject(&self.checked).ok_or_else(|| Problem::new("this protocol cannot be explored"))
    }

    pub(crate) fn search(&self, search: &Search<'_>, effort: Effort) -> Result<search::Search<'_>, Problem> {
        let allowed = self.variants.of_seed(0).experiment.allowed_gaps();
        let settings = |seed| self.variants.of_seed(seed).settings();
        Ok(allowed
            .into_iter()
            .fold(search::Search::of(self.subject()?, search.seeds.clone(), settings), search::Search::allow)
            .with_period(self.variants.count())
            .opening_with(self.opening.clone())
            .threads(search.threads)
            .all_seeds(search.all)
            .guided(effort.is_guided)
            .time_budget(effort.time_budget)
            .within_usual_work(effort.seeds_min)
            .smaller(|settings| {
                let mut smaller = self.variants.smaller(settings);
                let experiment = &self.variants.of_seed(0).experiment;
                smaller.iter_mut().for_each(|it| complete_plan(&mut it.plan, experiment, &*self.protocol));
                smaller
            }))
    }
}

impl Workbench {
    /// Returns a workbench whose searches keep their [corpus](search::Search::corpus) in this folder.
    #[must_use]
    pub fn with_corpus(&self, folder: &Path) -> Self {
        let mut workbench = self.clone();
        workbench.registry.corpus = Some(folder.into());
        workbench
    }

    /// Returns a workbench whose searches show their table as soon as it is done.
    #[must_use]
    pub fn showing_tables(&self, show: impl Fn(&Table) + Send + Sync + 'static) -> Self {
        let mut workbench = self.clone();
        workbench.registry.show_table = Some(Arc::new(show));
        workbench
    }

    /// Runs a request with every seed in a range, repeating some seeds to detect nondeterminism. The first run that
    /// does not complete is shrunk and saved. `progress` is called after each run, from any thread.
    ///
    /// # Errors
    /// When the request is invalid, or the file cannot be written.
    pub fn explore(
        &self,
        order: &Order,
        search: &Search<'_>,
        progress: impl Fn(Step) + Sync,
        cancel: &AtomicBool,
    ) -> Result<Found, Problems> {
        self.explore_with(order, search, Effort::default(), progress, cancel)
    }

    /// Like [`Workbench::explore`], but lets the caller set a time budget or disable coverage guidance.
    ///
    /// # Errors
    /// When the request is invalid, or the file cannot be written.
    pub fn explore_with(
        &self,
        order: &Order,
        search: &Search<'_>,
        effort: Effort,
        progress: impl Fn(Step) + Sync,
        cancel: &AtomicBool,
    ) -> Result<Found, Problems> {
        let mut found = self.search(order, search, effort, progress, cancel)?;
        found.unsaved.take().map_or(Ok(found), |why| Err(Problem::new(why).into()))
    }

    /// Like [`Workbench::explore_with`], but also returns a failure that it [cannot save](Found::unsaved).
    ///
    /// # Errors
    /// When the request is invalid.
    pub fn search(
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
        Prepared::new(self, order, self.variants(order)?, first_seed)
    }

    /// Builds the search, calls `run` to execute it, and saves any counterexample that it finds.
    pub(crate) fn explore_by(
        &self,
        order: &Order,
        search: &Search<'_>,
        effort: Effort,
        progress: &(dyn Fn(Step) + Sync),
        cancel: &AtomicBool,
        run: &mut dyn FnMut(&search::Search<'_>) -> Findings,
    ) -> Result<Found, Problems> {
        let began = Instant::now();
        let prepared = self.prepare_search(order, *search.seeds.start())?;
        // By the key of a cause: the size of its run before shrinking, and that run's file.
        let unshrunk = Mutex::new(BTreeMap::<String, (Size, Option<PathBuf>)>::new());
        let unshrunk = || unshrunk.lock().unwrap_or_else(PoisonError::into_inner);
        let first_failing_row = std::sync::Once::new();
        let size_before = |settings: &Settings, report: &Report, next: &str| {
            let file = || prepared.save_unshrunk(settings, report, search.folder, self.registry.note, next);
            unshrunk().entry(Cause::of(report, 0).key()).or_insert_with(|| (Size::of(settings, report), file())).0
        };
        let report = |step: Progress<'_>| match step {
            Progress::Found { settings, report } => _ = size_before(settings, report, "it will be shrunk at the end"),
            Progress::Tried { seed, outcome } => progress(Step::Tried { seed, outcome }),
            Progress::Tabled { rows, failed } => {
                if let Some((fault, note)) = failed.filter(|fault| *fault != "none").zip(self.registry.note) {
                    first_failing_row.call_once(|| note(&format!("`{fault}` fails; completing the table")));
                }
                progress(Step::Tabled { rows });
            }
            Progress::Table(table) => self.registry.show_table.iter().for_each(|show| show(table)),
            Progress::Shrinking { tries, settings, report } => {
                let (was, now) = (size_before(settings, report, "shrinking it"), Size::of(settings, report));
                progress(Step::Shrinking { seed: settings.seed, tries, was, now });
            }
            _ => {}
        };
        self.registry.corpus.as_deref().map(search::check_corpus).transpose().map_err(Problem::new)?;
        let plain = prepared.search(search, effort.left_since(began))?.watch(report, cancel);
        let findings = run(&self.registry.corpus.iter().fold(plain, search::Search::corpus));
        let (mut failure, mut nondeterminism) = (None, None);
        let mut unsaved = None;
        let kind = prepared.protocol.program().map(|program| program.kind);
        let source = Source::new(prepared.protocol.program().map(|program| &*program.folder));
        let causes = source.name_all(findings.causes);
        // Looking for a mistake takes runs. Once the time is up, only one failure gets them.
        let mut has_looked = false;
        let mut conclude = |found: Counterexample| -> Result<Failure, Problem> {
            let is_over = findings.is_cancelled || effort.left_since(began).time_budget == Some(Duration::ZERO);
            let may_look = !std::mem::replace(&mut has_looked, true) || !is_over;
            let mistake = if may_look { prepared.mistake_of(&found) } else { None };
            let saved = mistake.map_or_else(|| Ok(prepared.save(&found, search.folder)), Err);
            let cause = Cause::of(&found.report, found.settings.seed);
            let (was, former) = unshrunk().remove(&cause.key()).unzip();
            former.flatten().filter(|_| !matches!(saved, Ok(Err(_)))).iter().for_each(|file| saved::remove(file));
            let (file, test) = saved?.inspect_err(|problem| unsaved = Some(problem.to_string())).unwrap_or_default();
            let has_hosts = matches!(kind, Some(ProgramKind::Servers | ProgramKind::Maelstrom));
            let row = prepared.row_of(&found.settings);
            Ok(Failure {
                name: source.name_among(&causes, cause),
                file,
                test,
                has_hosts,
                ..Failure::of(found, was, row)
            })
        };
        let further = findings.further.into_iter().map(&mut conclude).collect::<Result<Vec<_>, _>>()?;
        match findings.finding {
            Some(Finding::Counterexample(found)) => failure = Some(conclude(*found)?),
            Some(Finding::Nondeterminism { seed, text }) => nondeterminism = Some(Nondeterminism { seed, text }),
            // Its cause is listed with the findings, which must not be lost.
            Some(Finding::Invalid { seed, text }) if !further.is_empty() => {
                self.registry.note.iter().for_each(|note| note(&format!("seed {seed}: {text}")));
            }
            Some(Finding::Invalid { seed, text }) => return Err(Problem::new(format!("seed {seed}: {text}")).into()),
            None => {}
        }
        let mut further = further.into_iter();
        let failure = failure.or_else(|| nondeterminism.is_none().then(|| further.next())?);
        let (mut summary, mut inconclusive) = (findings.summary, findings.inconclusive);
        if failure.is_none() && nondeterminism.is_none() && !findings.is_cancelled {
            inconclusive = inconclusive.or_else(|| prepared.lack_of_checks(&summary, findings.table.as_ref()));
        }
        if prepared.variants.of_seed(0).experiment.is_compose_file() {
            inconclusive.iter_mut().for_each(Inconclusive::omit_waiver);
        } else if kind == Some(ProgramKind::Maelstrom) {
            inconclusive.iter_mut().for_each(Inconclusive::offer_flag);
        }
        let has_passed = failure.is_none() && nondeterminism.is_none() && inconclusive.is_none();
        let is_storm = inconclusive.as_ref().is_some_and(|why| why.gap == search::Gap::Storm);
        let ends = if is_storm { "violates no_storm" } else { "does not end" };
        let storm = inconclusive.as_mut().and_then(|why| why.run.take()).map(|json| {
            prepared.save_run(&Run { json: &json, ends, explanation: &[], is_unshrunk: false }, search.folder)
        });
        let storm = storm.and_then(|file| file.inspect_err(|problem| unsaved = Some(problem.to_string())).ok());
        summary.hidden_races = (!prepared.protocol.hides_breakpoints()).then_some(RACES_WITHOUT_KEYS);
        Ok(Found {
            table: findings.table,
            basis: if has_passed && !findings.is_cancelled { prepared.basis.clone() } else { Vec::new() },
            held: summary.seeds,
            cancelled: findings.is_cancelled,
            failure,
            further: further.collect(),
            nondeterminism,
            faults_planned: summary.faults_planned,
            faults_applied: summary.faults_applied,
            causes,
            inconclusive,
            storm,
            unsaved,
            checked: summary.properties.iter().map(ToString::to_string).collect(),
            summary,
            safeguards: prepared.protocol.mutants(),
            mutant: prepared.protocol.mutant(),
            growth: findings.growth,
            code: demangled(prepared.protocol.code_reached()),
            snapshot_obstacles: prepared.protocol.snapshot_obstacles(),
        })
    }

    /// Resolves the request for each valid combination of the experiment's `explore` values.
    fn variants(&self, order: &Order) -> Result<Variants, Problems> {
        if order.mode != Mode::Sim {
            return Err(Problem::field("as", "only simulations can be explored").into());
        }
        let experiment = self.gallery.find(&order.experiment)?;
        check_mode(&experiment, order)?;
        let protocol = self.registry.protocol_of(&experiment)?;
        let resolve = |values| {
            let check = order.check.clone().filter(|check| !is_exception(check)).or_else(|| {
                Some(experiment.explore_check()?.into_iter().chain(order.check.iter().flatten().cloned()).collect())
            });
            let order = Order { values, threads: 1, check: check.or(order.check.clone()), ..order.clone() };
            Resolved::with_protocol(experiment.clone(), None, order, &self.registry, &*protocol)
        };
        let (valid, invalid): (Vec<_>, Vec<_>) =
            experiment.variants(&order.values).into_iter().map(resolve).partition(Result::is_ok);
        let all = if valid.is_empty() { invalid } else { valid };
        Ok(Variants::new(all.into_iter().collect::<Result<_, _>>()?))
    }
}

#[cfg(test)]
mod tests;
