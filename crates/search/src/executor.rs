//! Runs the jobs of a round in parallel, and returns their outputs in order.
//!
//! Some subjects can also *interleave* jobs: one thread has several in progress, and their runs share a process. One
//! run can then make another fail. So the first failure ends the interleaving for the rest of the search, and every job
//! that has not passed runs again by itself. A failure that is then gone is reported as nondeterminism.

use std::sync::OnceLock;

use rumormill_sim::catch_panic;
use rumormill_sim::explore::{ThreadId, on_threads, this_thread};

use crate::jobs::{Job, JobOutput, Worker};
use crate::part::Failed;
use crate::queue::Queue;
use crate::{Progress, Search};

/// Runs all rounds of one search.
pub(super) struct Executor {
    queue: Queue<ThreadId>,
    /// False once an interleaved job has failed.
    may_interleave: bool,
}

impl Executor {
    pub(super) fn new() -> Self {
        Self { queue: Queue::new(), may_interleave: true }
    }

    /// Runs jobs, interleaved if possible. The outputs end with the first failure that stops the search.
    pub(super) fn run(&mut self, worker: &Worker<'_>, jobs: &[Job]) -> Vec<JobOutput> {
        let Some(batch) = Batch::new(worker, &self.queue, jobs) else { return Vec::new() };
        if self.may_interleave {
            self.may_interleave = batch.run_interleaved().is_none();
        }
        batch.finish()
    }

    /// Like [`Executor::run`], but each thread has only one job at a time.
    pub(super) fn run_without_interleaving(&self, worker: &Worker<'_>, jobs: &[Job]) -> Vec<JobOutput> {
        let Some(batch) = Batch::new(worker, &self.queue, jobs) else { return Vec::new() };
        batch.finish()
    }
}

/// Whether a job shares its thread with others.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Mode {
    Interleaved,
    Alone,
}

/// The jobs of one round, and what has become of each.
struct Batch<'a> {
    worker: &'a Worker<'a>,
    queue: &'a Queue<ThreadId>,
    jobs: &'a [Job],
    threads: u32,
    /// The final output of each job.
    outputs: Vec<OnceLock<JobOutput>>,
    /// The failure of each job that has failed while it was interleaved.
    interleaved_failures: Vec<OnceLock<Failed>>,
}

impl<'a> Batch<'a> {
    /// Returns `None` if there are no jobs.
    fn new(worker: &'a Worker<'a>, queue: &'a Queue<ThreadId>, jobs: &'a [Job]) -> Option<Self> {
        if jobs.is_empty() {
            return None;
        }
        Some(Self {
            worker,
            queue,
            jobs,
            threads: worker.search.threads.min(jobs.len() as u32),
            outputs: jobs.iter().map(|_| OnceLock::new()).collect(),
            interleaved_failures: jobs.iter().map(|_| OnceLock::new()).collect(),
        })
    }

    /// Runs the jobs interleaved, if the subject can do that. Returns the index of the first that has failed.
    fn run_interleaved(&self) -> Option<usize> {
        let interleave = self.worker.search.subject.interleave.as_ref()?;
        let jobs_per_thread = self.jobs.len().div_ceil(self.threads as usize);
        self.run_on_threads(&|| {
            // A panic leaves jobs without an output, and `finish` runs those again.
            _ = catch_panic(|| interleave(jobs_per_thread, &|| self.step(Mode::Interleaved)));
        })
    }

    /// Runs the jobs that have no output yet, and returns the outputs up to the first failure that stops the search.
    fn finish(self) -> Vec<JobOutput> {
        let count = match self.run_on_threads(&|| while self.step(Mode::Alone) {}) {
            Some(first_failed) => first_failed + 1,
            None => self.jobs.len(),
        };
        let mut outputs = without_gaps(&self.jobs[..count], self.outputs);
        for failure in self.interleaved_failures.into_iter().take(count).filter_map(OnceLock::into_inner) {
            if !self.worker.search.is_cancelled() && !is_explained(&failure, &outputs) {
                outputs.push(JobOutput::failing(failure.into_nondeterminism()));
            }
        }
        outputs
    }

    /// Queues all jobs, and calls `work` on each thread. Returns the index of the first job that has stopped the queue.
    fn run_on_threads(&self, work: &(dyn Fn() + Sync)) -> Option<usize> {
        self.queue.fill(self.jobs.iter().map(|job| shared_start_of(self.worker.search, job)));
        on_threads(self.threads, work);
        self.queue.first_failed()
    }

    /// Runs the next job and stores its result. Returns false if none is left.
    fn step(&self, mode: Mode) -> bool {
        let search = self.worker.search;
        let Some((index, output)) = search.subject.at_home(|| self.run_next()) else { return false };
        let job = &self.jobs[index];
        if mode == Mode::Interleaved
            && let Some(failure) = output.failure
        {
            self.queue.fail(index);
            _ = self.interleaved_failures[index].set(failure);
            return true;
        }
        let is_in_table = matches!(job, Job::Row { .. }) && output.scenario.is_none();
        if output.failure.is_some() && !search.tries_all_seeds && !is_in_table {
            self.queue.fail(index);
        }
        if let Some(outcome) = output.outcome {
            (search.progress)(Progress::Tried { seed: job.seed(), outcome });
        }
        _ = self.outputs[index].set(output);
        true
    }

    /// Takes jobs from the queue until one needs to run and has time left, and returns its index and its output.
    fn run_next(&self) -> Option<(usize, JobOutput)> {
        let search = self.worker.search;
        // The time budget does not end the repetition of a failed job, because the search would then pass unchecked.
        let without_budget = Worker { search, is_over: &|| search.is_cancelled() };
        loop {
            let index = self.queue.take(this_thread())?;
            let worker = if self.interleaved_failures[index].get().is_some() { &without_budget } else { self.worker };
            if self.outputs[index].get().is_none() && !(worker.is_over)() {
                return Some((index, worker.run_job(&self.jobs[index])));
            }
        }
    }
}

/// Returns the outputs of these jobs, apart from the seeds that have passed after one that the time budget has ended or
/// left out. So the seeds that a search counts are always its first, and the next search can begin after them.
fn without_gaps(jobs: &[Job], outputs: Vec<OnceLock<JobOutput>>) -> Vec<JobOutput> {
    let mut kept = Vec::new();
    let mut is_after_gap = false;
    for (job, output) in jobs.iter().zip(outputs) {
        let output = output.into_inner();
        if matches!(job, Job::Seed(_)) && !output.as_ref().is_some_and(JobOutput::has_ended) {
            is_after_gap = true;
        }
        let Some(output) = output else { continue };
        let is_passed_seed = output.totals.seeds > 0;
        if !(is_after_gap && is_passed_seed) {
            kept.push(output);
        }
    }
    kept
}

/// Returns the seed of the start that a job shares with others, if that matters for which thread should run it.
fn shared_start_of(search: &Search<'_>, job: &Job) -> Option<u64> {
    if search.threads == 1 || !search.subject.reuses_work() {
        return None;
    }
    // If the settings panic, the job itself reports that.
    let plan = catch_panic(|| search.settings_of(job.seed()).plan).ok()?;
    plan.shared_start(job.seed()).map(|start| start.seed)
}

/// Whether the jobs that ran by themselves explain a failure among interleaved ones: one has failed with the same
/// cause, or one has crashed, and so may have ended the process that they shared.
fn is_explained(interleaved: &Failed, outputs: &[JobOutput]) -> bool {
    let key = interleaved.cause().key();
    for alone in outputs.iter().filter_map(|output| output.failure.as_ref()) {
        let are_both_crashes = !interleaved.is_violation() && !alone.is_violation();
        if are_both_crashes || alone.cause().key() == key {
            return true;
        }
    }
    false
}
