//! The job that sweeps a parameter, as `rumormill run --sweep` does.

use std::sync::{Mutex, PoisonError};

use rumormill_experiment::Problems;
use rumormill_run::{RunOfSweep, Sweep};
use rumormill_trace::formatting::{count, plural};
use serde_json::json;

use super::{Bench, Job, Verdict};

/// The summary takes time in proportion to the runs so far. Beyond so many, it is only updated after so many more.
const SUMMARY_EVERY: usize = 200;

pub(crate) fn run(job: &Job, bench: &Bench, sweep: &Sweep) -> Result<(), Problems> {
    show(job, sweep, &[]);
    let so_far = Mutex::new(Vec::new());
    let on_run = |run: &RunOfSweep| {
        let mut runs = so_far.lock().unwrap_or_else(PoisonError::into_inner);
        runs.push(run.clone());
        if runs.len() < SUMMARY_EVERY || runs.len().is_multiple_of(SUMMARY_EVERY) {
            show(job, sweep, &runs);
        }
    };
    let runs = bench.workbench.sweep(sweep, super::threads(), on_run, &job.cancel)?;
    show(job, sweep, &runs);

    let mut status = job.status();
    status.csv = Some(sweep.csv(&runs));
    if runs.iter().any(|run| run.outcome != rumormill_core::Outcome::Completed) {
        status.verdict = Some(Verdict::Failed);
    } else if !job.is_cancelled() {
        status.verdict = Some(Verdict::Passed);
    }
    Ok(())
}

fn show(job: &Job, sweep: &Sweep, runs: &[RunOfSweep]) {
    let swept = sweep.summary(runs, job.is_cancelled());
    let (done, total) = (runs.len() as u64, swept.points.iter().map(|point| point.runs).sum());
    job.status().extend(json!(swept));
    job.show_progress(done, Some(total), format!("{} of {}", count(done), plural(total, "run")));
}
