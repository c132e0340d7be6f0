//! The search loop: the rows of the [`Table`], if there is one, and then the rounds of jobs that the [`Planner`]
//! proposes.

use std::ops::RangeInclusive;

use rumormill_core::Duration;
use rumormill_core::plan::Round;
use rumormill_sim::evidence::{Summary, Witnessed};

use crate::corpus::{Corpus, Path};
use crate::executor::Executor;
use crate::jobs::{Job, JobOutput, Worker};
use crate::kept::CorpusError;
use crate::part::{Failed, FailedRun, Part};
use crate::planner::Planner;
use crate::{Cause, Progress, Scenarios, Search, Table, kept};

/// Returns a function that is true once the search is cancelled, or `budget` has passed since this call.
pub(crate) fn deadline(search: &Search<'_>, budget: Option<Duration>) -> impl Fn() -> bool + Sync {
    let began = std::time::Instant::now();
    move || search.is_cancelled() || budget.is_some_and(|budget| began.elapsed() >= budget)
}

/// Runs the part of a search that has these seeds. Its failures are not shrunk yet.
pub(crate) fn run(search: &Search<'_>, seeds: RangeInclusive<u64>, time_budget: Option<Duration>) -> Part {
    let is_out_of_time = deadline(search, time_budget);
    let is_time_to_shrink = deadline(search, time_budget.map(|budget| budget / 3 * 2));
    let is_first_part = seeds.start() == search.seeds.start();
    let mut planner = Planner::new(search, seeds);
    if let Some(folder) = &search.corpus {
        match kept::load(folder) {
            Ok(paths) => planner.saved_runs = paths.into(),
            Err(error) => return Part { failure: Some(corpus_failure(search, &error)), ..Part::default() },
        }
    }

    let mut executor = Executor::new();
    let mut results = Results::default();
    if is_first_part && !search.table_plan.rows.is_empty() {
        let outputs = run_rows(search, &executor, &mut planner, time_budget);
        results.add_table(search, outputs);
    }

    while results.failure.is_none() || search.tries_all_seeds {
        // A search that goes on after a failing run leaves time to shrink it.
        let is_over = if results.has_runs_to_shrink() { &is_time_to_shrink } else { &is_out_of_time };
        if is_over() {
            break;
        }
        let jobs = planner.next_round(results.summary.seeds);
        if jobs.is_empty() {
            break;
        }
        for mut output in executor.run(&Worker { search, is_over }, &jobs) {
            planner.learn(&mut output);
            if let Some(failed) = &output.failure {
                results.count_failure(search, failed);
            }
            results.add(output);
        }
        ignore_code(search, &planner.corpus.take_common_code());
    }

    if let Some(folder) = &search.corpus {
        let paths = results.failed_path.iter().chain(planner.corpus.rarest_paths()).chain(&planner.saved_runs);
        if let Err(error) = kept::save(folder, paths) {
            results.failure.get_or_insert(corpus_failure(search, &error));
        }
    }
    results.into_part(planner.corpus)
}

/// Runs the rows of the table, round by round.
fn run_rows(
    search: &Search<'_>,
    executor: &Executor,
    planner: &mut Planner,
    time_budget: Option<Duration>,
) -> Vec<JobOutput> {
    let divisor = if search.table_plan.shares_time { 2 } else { 1 };
    let is_over = deadline(search, time_budget.map(|budget| budget / divisor));
    let is_time_to_shrink = deadline(search, time_budget.map(|budget| (budget / divisor).min(budget / 3 * 2)));
    let mut outputs = run_scenarios(search, executor, time_budget);
    if !search.tries_all_seeds && outputs.iter().any(|output| output.failure.is_some()) {
        return outputs;
    }
    for round in [Round::Calm, Round::Brief, Round::Long, Round::Pairs] {
        // Once the run without faults has passed, every fault of a single service is tried.
        let is_skipped_after_failure = match round {
            Round::Requests | Round::Calm | Round::Long => false,
            Round::Brief => true,
            Round::Pairs => !search.tries_all_seeds,
        };
        let has_failed = outputs.iter().any(|output| output.failure.is_some() && output.scenario.is_none());
        if is_skipped_after_failure && has_failed {
            break;
        }
        // Each service gets one kind of fault before any gets the next, in case the time runs out.
        let rows = &search.table_plan.rows;
        let mut indices = Vec::from_iter((0..rows.len()).filter(|index| rows[*index].0.round == round));
        indices.sort_by_key(|index| rows[*index].0.kind);
        let jobs = Vec::from_iter(indices.into_iter().map(|index| Job::Row { seed: *search.seeds.start(), index }));
        let worker = Worker { search, is_over: if has_failed { &is_time_to_shrink } else { &is_over } };
        for mut output in executor.run_without_interleaving(&worker, &jobs) {
            planner.learn_row(&mut output);
            outputs.push(output);
        }
        // Code that a single fault reaches is not rare.
        ignore_code(search, &planner.corpus.take_code_reached_by(1));
    }
    outputs
}

/// Runs the scenarios in their order, for at most half of the time.
fn run_scenarios(search: &Search<'_>, executor: &Executor, time_budget: Option<Duration>) -> Vec<JobOutput> {
    let is_over = deadline(search, time_budget.map(|budget| budget / 2));
    let mut jobs = Vec::new();
    for (index, (fault, _)) in search.table_plan.rows.iter().enumerate() {
        if fault.round == Round::Requests {
            jobs.push(Job::Row { seed: *search.seeds.start(), index });
        }
    }
    executor.run_without_interleaving(&Worker { search, is_over: &is_over }, &jobs)
}

/// Tells the programs to stop reporting this code.
fn ignore_code(search: &Search<'_>, common: &[u64]) {
    if let Some(guidance) = &search.subject.code_guidance {
        guidance.ignore(common);
    }
}

fn corpus_failure(search: &Search<'_>, error: &CorpusError) -> Failed {
    Failed::Invalid { seed: *search.seeds.start(), text: error.to_string() }
}

/// The merged outputs of the jobs so far.
#[derive(Default)]
struct Results {
    summary: Summary,
    witnessed: Witnessed,
    /// The first failure.
    failure: Option<Failed>,
    /// The path of the first seed or branch that has failed.
    failed_path: Option<Path>,
    causes: Vec<Cause>,
    /// The first run of each cause, if the search goes on after a failure.
    examples: Vec<FailedRun>,
    /// The first run of each third party that has failed.
    third_parties: Vec<FailedRun>,
    third_party_causes: Vec<Cause>,
    table: Option<Table>,
}

impl Results {
    fn has_runs_to_shrink(&self) -> bool {
        !self.examples.is_empty() || !self.third_parties.is_empty()
    }

    fn add(&mut self, mut output: JobOutput) {
        if let Some(run) = &output.third_party {
            run.cause().add_to(&mut self.third_party_causes);
            run.add_to(&mut self.third_parties);
        }
        self.summary.add(&mut output.totals);
        self.witnessed.merge(output.witnessed);
        if self.failure.is_none() {
            self.failure = output.failure;
        }
        if self.failed_path.is_none() {
            self.failed_path = output.failed_path;
        }
    }

    /// Adds the outputs of all rows, and reports their table.
    fn add_table(&mut self, search: &Search<'_>, outputs: Vec<JobOutput>) {
        let (mut rows, mut scenarios) = (Vec::new(), Vec::new());
        for mut output in outputs {
            scenarios.extend(output.scenario.map(|(index, judgement)| (&search.table_plan.rows[index].0, judgement)));
            rows.extend(output.row.take());
            // Several rows can fail even in a search that wants only its first failure.
            if search.tries_all_seeds
                && let Some(failed) = &output.failure
            {
                self.count_failure(search, failed);
            }
            self.add(output);
        }
        let planned = search.table_plan.rows.iter().filter(|(fault, _)| fault.round == Round::Requests).count();
        let scenarios = Scenarios::of(&scenarios, planned);
        let table = Table { scenarios, ..Table::of(&search.table_plan, *search.seeds.start(), &rows) };
        (search.progress)(Progress::Table(&table));
        self.table = Some(table);
    }

    /// Counts a failure under its cause. In a search that goes on, keeps and reports the first run of each cause.
    fn count_failure(&mut self, search: &Search<'_>, failed: &Failed) {
        failed.cause().add_to(&mut self.causes);
        if search.tries_all_seeds
            && let Failed::Run(run) = failed
        {
            let is_new = run.add_to(&mut self.examples);
            if is_new {
                (search.progress)(Progress::Found { settings: &run.settings, report: &run.report });
            }
        }
    }

    fn into_part(mut self, corpus: Corpus) -> Part {
        if self.causes.is_empty()
            && let Some(failed) = &self.failure
        {
            self.causes.push(failed.cause());
        }
        self.causes.append(&mut self.third_party_causes);
        Part {
            third_parties: self.third_parties,
            totals: self.summary.totals().map(|count| *count),
            activity: self.summary.activity,
            witnessed: self.witnessed,
            covered: corpus.covered(),
            growth: corpus.growth,
            failure: self.failure,
            examples: self.examples,
            causes: self.causes,
            table: self.table,
        }
    }
}
