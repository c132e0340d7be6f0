//! Validates a search request, and builds the simulator's search from it.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use rumormill_core::plan::{RECORD, SERIALIZABLE, TableFault};
use rumormill_core::{Parameters, Value};
use rumormill_experiment::{Experiment, Problem, Problems, ProgramKind};
use rumormill_search::{Case, Counterexample, Search, Subject, TablePlan};
use rumormill_sim::Settings;

use super::SearchRequest;
use super::progress::Unshrunk;
use crate::found_by::FoundBy;
use crate::run_request::{check_mode, complete_plan, is_exception};
use crate::saved::{Run, ending_of, save};
use crate::variants::Variants;
use crate::{Mode, Resolved, RunRequest, Runnable, Services, Workbench};

/// The name of the table's row that has no fault.
pub(super) const NO_FAULT: &str = "none";

/// A validated search request, with its protocol loaded and its variants resolved.
pub(crate) struct Prepared {
    pub(super) request: SearchRequest,
    /// The moment from which the time budget counts.
    began: Instant,
    /// The experiment and the options of this search, which each saved failure records.
    found_by: FoundBy,
    pub(crate) variants: Variants,
    pub(crate) protocol: Arc<dyn Runnable>,
    /// The names of the properties to check.
    pub(super) checked: Vec<String>,
    /// For a Compose file: the rows of its table, which are runs with one fault each that precede the seeds.
    pub(crate) table_plan: TablePlan,
    /// For a Compose file: sentences on what is checked, and what is not. See [`Found::basis`](crate::Found::basis).
    pub(super) basis: Vec<String>,
    /// The callback for messages to the user during the search.
    note: Option<fn(&str)>,
    /// The first failing run of each cause so far, by the key of that cause.
    pub(super) unshrunk: Mutex<BTreeMap<String, Unshrunk>>,
}

impl Workbench {
    /// Validates a request. Every search starts here, whether it runs whole, as a shard or as a verification.
    pub(crate) fn prepare_search(&self, request: &SearchRequest) -> Result<Prepared, Problems> {
        let began = Instant::now();
        let run_request = &request.run_request;
        if run_request.mode != Mode::Sim {
            return Err(Problem::field("as", "only simulations can be explored").into());
        }
        let experiment = self.gallery.find(&run_request.experiment)?;
        check_mode(&experiment, run_request)?;
        let protocol = self.registry.protocol_of(&experiment)?;
        let variants = self.variants(&experiment, run_request, &*protocol)?;
        // The earlier start replaces that of `new`, so that loading and resolving count against the time budget.
        Ok(Prepared { began, ..Prepared::new(self, request, variants, protocol)? })
    }

    /// Resolves the run for each valid combination of the experiment's `explore` values. Fails if none is valid.
    fn variants(
        &self,
        experiment: &Experiment,
        run_request: &RunRequest,
        protocol: &dyn Runnable,
    ) -> Result<Variants, Problems> {
        let check = checks_of_search(experiment, run_request);

        let mut valid = Vec::new();
        let mut first_error = None;
        for values in experiment.variants(&run_request.values) {
            let run_request = RunRequest { values, threads: 1, check: check.clone(), ..run_request.clone() };
            match Resolved::with_protocol(experiment.clone(), None, run_request, &self.registry, protocol) {
                Ok(resolved) => valid.push(resolved),
                Err(problems) => first_error = first_error.or(Some(problems)),
            }
        }
        match first_error {
            Some(problems) if valid.is_empty() => Err(problems),
            _ => Ok(Variants::new(valid)),
        }
    }
}

/// Returns the checks of a search: the user's list, or else the file's `explore_check` with the user's exceptions.
/// An exception is `-NAME`, which takes a property away. A list that starts with one does not replace the file's.
fn checks_of_search(experiment: &Experiment, run_request: &RunRequest) -> Option<Vec<String>> {
    if let Some(chosen) = &run_request.check
        && !is_exception(chosen)
    {
        return Some(chosen.clone());
    }
    let Some(mut check) = experiment.explore_check() else { return run_request.check.clone() };
    if let Some(exceptions) = &run_request.check {
        check.extend_from_slice(exceptions);
    }
    Some(check)
}

/// Whether the search of a Compose file with tests begins with scenarios.
fn wants_scenarios(parameters: &Parameters) -> bool {
    let is_on = |name| parameters.flag(name).unwrap_or(false);
    is_on("races") && is_on("nemesis") && parameters.text("fault").is_ok_and(str::is_empty)
}

/// Returns the scenarios of the tests' requests. Their runs differ from the `recording` only in the parameter `fault`.
fn scenarios(recording: &Resolved, protocol: &dyn Runnable) -> Result<Vec<(TableFault, Resolved)>, Problem> {
    let mut rows = Vec::new();
    for fault in protocol.scenarios(&recording.settings()).map_err(Problem::new)? {
        let mut row = recording.clone();
        row.run_request.values.insert("fault".into(), fault.text.clone().into());
        row.setup.parameters.0.insert("fault".into(), Value::Text(fault.text.clone()));
        rows.push((fault, row));
    }
    Ok(rows)
}

impl Prepared {
    /// Prepares a search of these variants of the request's experiment, whose protocol is loaded.
    pub(crate) fn new(
        workbench: &Workbench,
        request: &SearchRequest,
        variants: Variants,
        protocol: Arc<dyn Runnable>,
    ) -> Result<Self, Problems> {
        let began = Instant::now();
        let found_by = FoundBy::new(&request.run_request, &workbench.gallery);
        let first_seed = *request.seeds.start();
        let first = variants.of_seed(first_seed);
        let checked = first.checks(&protocol.properties())?;
        let services = if first.experiment.is_compose_file() {
            protocol.services(&first.setup.parameters)
        } else {
            Services::default()
        };

        // Each row is the first seed's run with the parameter `fault` set, and its round says how early it runs. A test
        // harness is meant for random faults, so with one the rows leave half of the time to the seeds.
        let mut table_plan =
            TablePlan { rows: Vec::new(), shares_time: services.has_harness, unchecked: services.unchecked };
        let with_fault = |text: &str| {
            let mut run_request = RunRequest { seed: first_seed, ..first.run_request.clone() };
            run_request.values.insert("fault".into(), text.into());
            Resolved::with_protocol(first.experiment.clone(), None, run_request, &workbench.registry, &*protocol)
        };
        let mut rows = Vec::new();
        let mut basis = services.basis;
        if checked.iter().any(|name| name == SERIALIZABLE) && wants_scenarios(&first.setup.parameters) {
            if let Some(note) = workbench.registry.note {
                note("recording the requests of the tests");
            }
            rows = scenarios(&with_fault(RECORD)?, &*protocol)?;
            if rows.is_empty() {
                basis.push("No request was raced, since your tests send none that writes by plain HTTP.".into());
            }
        }
        for fault in services.rows {
            let row = with_fault(&fault.text)?;
            rows.push((fault, row));
        }
        for (fault, row) in rows {
            table_plan.rows.push((fault, row.settings()));
            // No seed gets this variant. It is kept so that a failure of the row can be saved.
            variants.add(row);
        }
        Ok(Self {
            request: request.clone(),
            began,
            found_by,
            variants,
            protocol,
            checked,
            table_plan,
            basis,
            note: workbench.registry.note,
            unshrunk: Mutex::default(),
        })
    }

    /// Builds the simulator's search, with the whole of the request's time budget. The seeds take the variants in turn,
    /// so the number of variants is the period of their settings. With `seeds_min`, the search ends early once it has
    /// tried that many seeds and done a fixed amount of work.
    pub(crate) fn search(&self) -> Result<Search<'_>, Problem> {
        let request = &self.request;
        let mut search =
            Search::of(self.subject()?, request.seeds.clone(), |seed| self.variants.of_seed(seed).settings())
                .with_period(self.variants.count())
                .with_table_plan(self.table_plan.clone())
                .threads(request.threads)
                .all_seeds(request.keep_going)
                .guided(request.is_guided)
                .time_budget(request.time_budget)
                .within_usual_work(request.seeds_min)
                .smaller(|settings| self.shrinking_candidates(settings));
        for gap in self.experiment().allowed_gaps() {
            search = search.allow(gap);
        }
        if let Some(folder) = &request.corpus {
            search = search.corpus(folder);
        }
        Ok(search)
    }

    /// Returns settings that each simplify one parameter of these.
    fn shrinking_candidates(&self, settings: &Settings) -> Vec<Settings> {
        let mut candidates = self.variants.smaller(settings);
        for candidate in &mut candidates {
            complete_plan(&mut candidate.plan, self.experiment(), &*self.protocol);
        }
        candidates
    }

    /// Returns the protocol with its checked properties, in the form that the simulator searches.
    pub(crate) fn subject(&self) -> Result<Subject, Problem> {
        self.protocol.subject(&self.checked).ok_or_else(|| Problem::new("this protocol cannot be explored"))
    }

    /// Returns what the preparation and the search so far have left of the time budget.
    pub(crate) fn time_left(&self) -> Option<Duration> {
        self.request.time_left(self.began)
    }

    /// Saves a counterexample. Returns its experiment file, and a line of code that replays it as a test.
    pub(crate) fn save(&self, found: &Counterexample, folder: &Path) -> Result<(PathBuf, String), Problem> {
        let ends = ending_of(&found.report);
        let run = Run { json: &found.json, ends: &ends, explanation: &found.explanation, is_unshrunk: false };
        let file = self.save_run(&run, folder)?;
        let test = match self.protocol.test_line(&file.with_extension("")) {
            Some(line) => line,
            None => rumormill_search::test_line(self.subject()?.type_name, &file.with_extension("json")),
        };
        Ok((file, test))
    }

    /// Saves a run as an experiment file, and returns the path of that file.
    pub(super) fn save_run(&self, run: &Run<'_>, folder: &Path) -> Result<PathBuf, Problem> {
        let settings = Case::parse(run.json).map_err(Problem::of)?.settings();
        save(&self.variants.of_settings(&settings), self.protocol.program(), run, Some(&self.found_by), folder)
    }

    /// Returns the fault of the table's row that has these settings, or `None` for the settings of a seed.
    pub(super) fn row_of(&self, settings: &Settings) -> Option<String> {
        let (fault, _) = self.table_plan.rows.iter().find(|(_, row)| row.parameters == settings.parameters)?;
        Some(fault.text.clone())
    }

    /// Returns the experiment. All variants have the same one, so any seed will do.
    pub(super) fn experiment(&self) -> &Experiment {
        &self.variants.of_seed(0).experiment
    }

    /// Returns the kind of the external program, or `None` for a protocol that is linked in.
    pub(super) fn program_kind(&self) -> Option<ProgramKind> {
        self.protocol.program().map(|program| program.kind)
    }

    /// Shows the user a message, if the registry has a callback for that.
    pub(super) fn note(&self, text: &str) {
        if let Some(note) = self.note {
            note(text);
        }
    }
}
