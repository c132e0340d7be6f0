//! The search loop. The jobs of a round run in parallel and are merged in order.

use std::ops::RangeInclusive;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};

use rumormill_core::Duration;

use super::jobs::{Job, JobOutput, Worker};
use super::part::{Failed, Part};
use super::planner::Planner;
use super::queue::Queue;
use super::{Progress, Round, Search, Table, kept};
use crate::catch_panic;
use crate::evidence::{Summary, Witnessed};
use crate::explore::{ThreadId, on_threads, this_thread};

/// Returns a function that is true once the search is cancelled, or `budget` has passed since this call.
pub(crate) fn deadline(search: &Search<'_>, budget: Option<Duration>) -> impl Fn() -> bool + Sync {
    let began = std::time::Instant::now();
    move || search.is_cancelled() || budget.is_some_and(|budget| began.elapsed() >= budget)
}

pub(crate) fn run(search: &Search<'_>, seeds: RangeInclusive<u64>, time_budget: Option<Duration>) -> Part {
    let is_out_of_time = deadline(search, time_budget);
    // A search that goes on after a failure leaves time to shrink it.
    let is_time_to_shrink = deadline(search, time_budget.map(|budget| budget / 3 * 2));
    let has_failed = AtomicBool::new(false);
    let is_over = || is_out_of_time() || has_failed.load(Ordering::Relaxed) && is_time_to_shrink();
    // Of the parts of a search, only the first has the table.
    let has_table = seeds.start() == search.seeds.start() && !search.opening.rows.is_empty();
    let mut planner = Planner::new(search, seeds);
    let mut summary = Summary::default();
    let mut witnessed = Witnessed::default();
    let mut causes = Vec::new();
    let mut failure = None;
    let mut failed_path = None;
    let invalid = |text| Failed::Invalid { seed: *search.seeds.start(), text };
    match search.corpus.as_deref().map(kept::load) {
        Some(Ok(paths)) => planner.kept = paths.into(),
        Some(Err(why)) => return Part { failure: Some(invalid(why)), ..Part::default() },
        None => {}
    }
    let mut examples = Vec::new();
    let mut may_interleave = true;
    let queue = Queue::new();
    let mut rows = Vec::new();
    let mut count = |failed: &Failed| {
        failed.cause().add_to(&mut causes);
        if let (Failed::Run(run), true) = (failed, search.tries_all_seeds) {
            if run.add_to(&mut examples) {
                (search.progress)(Progress::Found { settings: &run.settings, report: &run.report });
            }
            has_failed.store(true, Ordering::Relaxed);
        }
    };
    for mut output in if has_table { run_rows(search, &queue, &mut planner, time_budget) } else { Vec::new() } {
        summary.add(&mut output.totals);
        witnessed.merge(output.witnessed);
        rows.extend(output.row);
        output.failure.iter().filter(|_| search.tries_all_seeds).for_each(&mut count);
        failure = failure.or(output.failure);
    }
    let table = has_table.then(|| Table::of(&search.opening, *search.seeds.start(), &rows));
    table.iter().for_each(|table| (search.progress)(Progress::Table(table)));
    while (failure.is_none() || search.tries_all_seeds)
        && !is_over()
        && let Some(jobs) = planner.next_round(summary.seeds)
    {
        let worker = Worker { search, is_over: &is_over };
        for mut output in run_jobs(&worker, &queue, &jobs, &mut may_interleave) {
            planner.learn(&mut output);
            summary.add(&mut output.totals);
            witnessed.merge(output.witnessed);
            output.failure.iter().for_each(&mut count);
            failure = failure.or(output.failure);
            failed_path = failed_path.or(output.failed_path);
        }
        ignore_code(search, &planner.corpus.take_common_code());
    }
    if let Some(folder) = &search.corpus {
        let paths = failed_path.iter().chain(planner.corpus.rarest_paths()).chain(&planner.kept);
        failure = failure.or(kept::save(folder, paths).err().map(invalid));
    }
    if causes.is_empty() {
        causes.extend(failure.as_ref().map(Failed::cause));
    }
    let totals = summary.totals().map(|count| *count);
    Part {
        totals,
        activity: summary.activity,
        witnessed,
        covered: planner.corpus.covered(),
        growth: planner.corpus.growth,
        failure,
        examples,
        causes,
        table,
    }
}

fn ignore_code(search: &Search<'_>, common: &[u64]) {
    search.subject.code_guidance.iter().for_each(|guidance| guidance.ignore(common));
}

/// Runs the rows of the table. Those of single services all run, also after a failure.
fn run_rows(
    search: &Search<'_>,
    queue: &Queue<ThreadId>,
    planner: &mut Planner,
    time_budget: Option<Duration>,
) -> Vec<JobOutput> {
    let shares = if search.opening.shares_time { 2 } else { 1 };
    let is_over = deadline(search, time_budget.map(|budget| budget / shares));
    let worker = Worker { search, is_over: &is_over };
    let seed = *search.seeds.start();
    let mut outputs: Vec<JobOutput> = Vec::new();
    for round in [Round::Calm, Round::Brief, Round::Long, Round::Pairs] {
        let needs_passes = round == Round::Brief || round == Round::Pairs && !search.tries_all_seeds;
        if needs_passes && outputs.iter().any(|output| output.failure.is_some()) {
            break;
        }
        let rows = search.opening.rows.iter().enumerate().filter(|(_, (its_round, ..))| *its_round == round);
        let jobs = Vec::from_iter(rows.map(|(index, _)| Job::Row { seed, index }));
        for mut output in run_jobs(&worker, queue, &jobs, &mut false) {
            planner.learn_row(&mut output);
            outputs.push(output);
        }
        // What a single fault reaches is not rare.
        ignore_code(search, &planner.corpus.take_code(1));
    }
    outputs
}

/// Runs the next job, or returns false if none is left.
type Step<'a> = dyn Fn() -> bool + Sync + 'a;

/// Returns the seed of the start that a job shares with others, if that matters for who should run it.
fn start_of(search: &Search<'_>, job: &Job) -> Option<u64> {
    if search.threads == 1 || !search.subject.reuses_work() {
        return None;
    }
    // The job itself reports settings that panic.
    let plan = catch_panic(|| search.settings_of(job.seed()).plan).ok()?;
    plan.shared_start(job.seed()).map(|start| start.seed)
}

/// Runs jobs in parallel and returns their results in order. Stops at the first failure unless `tries_all_seeds`.
///
/// Interleaved runs share a process, so one can make another fail. The first failure among them therefore clears
/// `may_interleave`, and every job that has not passed runs again. A failure that is then gone is nondeterminism.
fn run_jobs(worker: &Worker<'_>, queue: &Queue<ThreadId>, jobs: &[Job], may_interleave: &mut bool) -> Vec<JobOutput> {
    let search = worker.search;
    let Some(last) = jobs.len().checked_sub(1) else { return Vec::new() };
    let results: Vec<OnceLock<JobOutput>> = jobs.iter().map(|_| OnceLock::new()).collect();
    // The time budget does not end the repetition of a failed job, because the search would then pass unchecked.
    let first_failures: Vec<OnceLock<Failed>> = jobs.iter().map(|_| OnceLock::new()).collect();
    let repeater = Worker { is_over: &|| search.is_cancelled(), ..*worker };
    let run_next = || loop {
        let index = queue.take(this_thread())?;
        let worker = if first_failures[index].get().is_some() { &repeater } else { worker };
        if results[index].get().is_none() && !(worker.is_over)() {
            return Some((index, worker.run_job(&jobs[index])));
        }
    };
    let step = |is_interleaved: bool| {
        let Some((index, mut output)) = search.subject.at_home(run_next) else { return false };
        let goes_on = search.tries_all_seeds || matches!(jobs[index], Job::Row { .. });
        let stops = output.failure.is_some() && (is_interleaved || !goes_on);
        if stops {
            queue.fail(index);
        }
        if let Some(failure) = output.failure.take_if(|_| is_interleaved) {
            _ = first_failures[index].set(failure);
        } else {
            let seed = jobs[index].seed();
            output.outcome.into_iter().for_each(|outcome| (search.progress)(Progress::Tried { seed, outcome }));
            _ = results[index].set(output);
        }
        true
    };
    let threads = search.threads.min(jobs.len() as u32);
    let first_failing = |is_interleaved: bool, drive: &(dyn Fn(&Step<'_>) + Sync)| {
        queue.fill(jobs.iter().map(|job| start_of(search, job)));
        on_threads(threads, &|| drive(&|| step(is_interleaved)));
        queue.first_failed()
    };
    if let Some(interleave) = search.subject.interleave.as_ref().filter(|_| *may_interleave) {
        let width = jobs.len().div_ceil(threads as usize);
        *may_interleave = first_failing(true, &|step| _ = catch_panic(|| interleave(width, step))).is_none();
    }
    let last = first_failing(false, &|step| while step() {}).unwrap_or(last);
    let mut outputs = Vec::from_iter(results.into_iter().take(last + 1).filter_map(OnceLock::into_inner));
    for failure in first_failures.into_iter().take(last + 1).filter_map(OnceLock::into_inner) {
        if !search.is_cancelled() && !is_explained(&failure, &outputs) {
            outputs.push(JobOutput::failing(failure.unrepeated()));
        }
    }
    outputs
}

/// Whether a failure among interleaved runs has come again, or is the end of their process, which another run has caused.
fn is_explained(first: &Failed, outputs: &[JobOutput]) -> bool {
    let cause = first.cause();
    for again in outputs.iter().filter_map(|output| output.failure.as_ref()) {
        if again.cause().key() == cause.key() || !first.is_violation() && !again.is_violation() {
            return true;
        }
    }
    false
}
