//! The exploration job: runs a range of seeds, reports each result, then shrinks, records and saves the first failure.

use std::path::PathBuf;
use std::sync::atomic::Ordering;
use std::sync::{Mutex, MutexGuard, PoisonError};

use rumormill_core::Outcome;
use rumormill_experiment::{Experiment, Values};
use rumormill_run::{Failure, RunRequest, SearchRequest, Size, Step, Table, Workbench, legend};
use rumormill_search::testing::Summary;
use serde_json::{Value, json};

use super::Job;

pub(crate) const SEEDS_MAX: u64 = 10_000;

/// The status character of a seed that has not run yet.
const NOT_YET: u8 = b'.';

pub(crate) struct ExploreJob {
    values: Values,
    time_limit_s: Option<f64>,
    seeds: (u64, u64),
    status: Mutex<ExploreStatus>,
}

#[derive(Default)]
struct ExploreStatus {
    outcomes: Vec<u8>,
    done: u64,
    shrink: Option<Shrink>,
    found: Option<Value>,
    /// The checked properties and the coverage, once all seeds have run.
    summary: Option<Summary>,
    /// For a Compose file: the rows of its table that have run, and all of them.
    rows: (usize, usize),
    table: Option<Value>,
    basis: Vec<String>,
}

struct Shrink {
    tries: u32,
    was: Size,
    now: Size,
    is_ended: bool,
}

pub(crate) struct OutputDirs {
    pub(crate) experiments: PathBuf,
    pub(crate) runs: PathBuf,
}

impl ExploreJob {
    /// Prepares to explore the inclusive range `seeds`, which must contain at most [`SEEDS_MAX`] seeds.
    pub(crate) fn new(values: Values, time_limit_s: Option<f64>, seeds: (u64, u64)) -> Self {
        let count = usize::try_from((seeds.1 - seeds.0).saturating_add(1).min(SEEDS_MAX)).unwrap_or(0);
        let status = ExploreStatus { outcomes: vec![NOT_YET; count], ..ExploreStatus::default() };
        Self { values, time_limit_s, seeds, status: Mutex::new(status) }
    }

    /// Returns the numbers of tried and requested seeds.
    pub(crate) fn progress(&self) -> (u64, u64) {
        let status = self.lock();
        (status.done, status.outcomes.len() as u64)
    }

    /// Runs all seeds, then shrinks, records and saves the failure with the lowest seed.
    ///
    /// # Errors
    /// Fails if the exploration cannot run, is inconclusive or detects nondeterminism.
    pub(crate) fn run(
        &self,
        job: &Job,
        workbench: &Workbench,
        run_request: &RunRequest,
        dirs: &OutputDirs,
    ) -> Result<(), String> {
        let seeds = self.seeds.0..=self.seeds.1;
        let compose_file = workbench.gallery.find(&run_request.experiment).ok().filter(Experiment::is_compose_file);
        // Seeds of whole services take long, and would hold back a table that already shows a failure.
        let all = compose_file.is_none();
        let request = SearchRequest {
            threads: super::threads(),
            failures: dirs.experiments.clone(),
            keep_going: all,
            is_guided: !all,
            ..SearchRequest::new(run_request.clone(), seeds)
        };
        // The page has a square for each seed, and follows the shrinking of the first failure.
        let first_failure = std::sync::OnceLock::new();
        let show = |step: Step<'_>| match step {
            Step::Shrinking { seed, .. } if *first_failure.get_or_init(|| seed) != seed => {}
            step => self.on_step(step),
        };
        let found = workbench.search(&request, show, job.cancel());
        let found = found.map_err(|problems| problems.to_string())?;
        self.lock().table = found.table.zip(compose_file).map(|(table, experiment)| table_json(&table, &experiment));
        self.lock().basis = found.basis;
        self.lock().summary = Some(found.summary);
        if let Some(shrink) = &mut self.lock().shrink {
            shrink.is_ended = true;
        }
        if let Some((failure, problem)) = found.failure.as_ref().zip(found.unsaved) {
            let what = failure.violation.as_ref().map_or(failure.outcome.name(), |violation| &violation.text);
            return Err(format!("Seed {} fails: {what}. It is not saved: {problem}", failure.seed));
        }
        if let Some(failure) = found.failure {
            self.record_failure(job, workbench, &failure, dirs);
        }
        if let Some(why) = found.inconclusive {
            return Err(format!("Inconclusive: {why}"));
        }
        found.nondeterminism.map_or(Ok(()), |found| Err(format!("seed {}: {}", found.seed, found.text)))
    }

    fn on_step(&self, step: Step<'_>) {
        let status = &mut *self.lock();
        match step {
            Step::Tried { seed, outcome } => {
                let index = usize::try_from(seed - self.seeds.0).unwrap_or(usize::MAX);
                if let Some(letter) = status.outcomes.get_mut(index) {
                    *letter = letter_of(outcome);
                    status.done += 1;
                }
            }
            Step::Shrinking { tries, was, now, .. } => {
                status.shrink = Some(Shrink { tries, was, now, is_ended: false });
            }
            Step::Tabled { rows } => status.rows = (status.rows.0 + 1, rows),
            _ => {}
        }
    }

    /// Records the shrunk run, so that the web UI can open it at the violating event.
    fn record_failure(&self, job: &Job, workbench: &Workbench, failure: &Failure, dirs: &OutputDirs) {
        let run_request = RunRequest {
            seed: failure.seed,
            record: Some(dirs.runs.clone()),
            ..RunRequest::new(failure.file.display().to_string())
        };
        let file = workbench.resolve(run_request).ok().and_then(|resolved| workbench.wait_for(resolved, job.cancel()));
        let violation = file.as_ref().and_then(|file| file.violations.first());
        let text = match (violation, failure.outcome) {
            (Some(violation), _) => format!("{}: {}", violation.property, violation.text),
            (None, Outcome::TimeLimit) => {
                let why = failure.error.as_deref().unwrap_or("not every target was met");
                format!("the time limit was reached: {why}")
            }
            (None, outcome) => format!("outcome: {outcome}"),
        };
        let event = violation.and_then(|violation| violation.event);
        let name = failure.file.file_stem().map(|stem| stem.to_string_lossy().into_owned());
        self.lock().found = Some(json!({
            "seed": failure.seed,
            "row": failure.row,
            "outcome": failure.outcome,
            "experiment": name,
            "file": failure.file.display().to_string(),
            "run": file.as_ref().map(|file| &file.name),
            "event": event.map(|event| event.0.to_string()),
            "at_s": violation.map(|violation| violation.at_s),
            "property": violation.map(|violation| &violation.property),
            "text": failure.names.in_violation(&text),
            "names": failure.names,
            "minimal": failure.minimal,
        }));
    }

    /// Returns the job's status for the web UI.
    pub(crate) fn json(&self, job: &Job) -> Value {
        let status = self.lock();
        let failing = |(&letter, seed): (&u8, u64)| (letter != NOT_YET && letter != b'c').then_some(seed);
        let failing: Vec<u64> = status.outcomes.iter().zip(self.seeds.0..).filter_map(failing).collect();
        json!({
            "job": job.id(),
            "experiment": job.experiment(),
            "values": self.values,
            "time_limit_s": self.time_limit_s,
            "state": job.state(),
            "seeds": [self.seeds.0, self.seeds.1],
            "done": status.done,
            "outcomes": String::from_utf8_lossy(&status.outcomes),
            "failing": failing,
            "shrink": status.shrink.as_ref().map(Shrink::json),
            "found": status.found,
            "summary": status.summary,
            "rows": status.rows,
            "table": status.table,
            "basis": status.basis,
            "error": job.error(),
            "stopping": job.cancel().load(Ordering::Relaxed),
        })
    }

    fn lock(&self) -> MutexGuard<'_, ExploreStatus> {
        self.status.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Shrink {
    fn json(&self) -> Value {
        let Self { tries, was, now, is_ended } = self;
        json!({
            "tries": tries,
            "tries_max": rumormill_run::TRIES_MAX,
            "state": if *is_ended { "ended" } else { "running" },
            "faults": [was.faults, now.faults],
            "peers": [was.peers, now.peers],
            "messages": [was.total, now.total],
            "seconds": [was.seconds, now.seconds],
        })
    }
}

/// Adds what the page needs: the legend, each cell's text, and each column's peer.
fn table_json(table: &Table, experiment: &Experiment) -> Value {
    let hosts = experiment.program().and_then(|program| program.arguments.get("hosts")?.as_array().cloned());
    let peer_of = |column: &String| {
        // A column is `NAME` or `tests in NAME`.
        let name = column.rsplit(' ').next()?;
        Some(hosts.as_ref()?.iter().position(|host| host["name"] == name)? + 1)
    };
    let mut body = json!(table);
    body["peers"] = table.services.iter().map(peer_of).collect();
    body["legend"] = legend(table).into();
    for (index, row) in table.rows.iter().enumerate() {
        for (column, cell) in row.cells.iter().enumerate() {
            body["rows"][index]["cells"][column]["text"] = cell.to_string().into();
        }
    }
    body
}

fn letter_of(outcome: Outcome) -> u8 {
    match outcome {
        Outcome::Completed => b'c',
        Outcome::TimeLimit => b't',
        Outcome::Violated => b'v',
        Outcome::Stopped => b's',
        _ => b'f',
    }
}
