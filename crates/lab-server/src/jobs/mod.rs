//! Background jobs that the web UI polls: seed exploration and parameter sweeps.
//!
//! Each job runs on its own thread and does the same work as the command line. A flag cancels it, and its state is
//! behind a lock that is held only briefly.

pub(crate) mod explore;
pub(crate) mod sweep;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::SystemTime;

use serde::Serialize;

use explore::ExploreJob;
use sweep::SweepJob;

/// Maximum number of concurrent jobs; further ones are refused.
pub(crate) const LIVE_MAX: usize = 4;

/// Maximum number of retained jobs; the oldest finished job is evicted first.
pub(crate) const KEPT_MAX: usize = 16;

#[derive(Debug, thiserror::Error)]
#[error("the limit of {LIVE_MAX} concurrent jobs is reached")]
pub(crate) struct TooManyJobs;

#[derive(Default)]
pub(crate) struct Jobs {
    table: Mutex<JobTable>,
}

#[derive(Default)]
struct JobTable {
    count: u64,
    jobs: BTreeMap<u64, Arc<Job>>,
}

pub(crate) struct Job {
    id: String,
    experiment: String,
    started: String,
    cancel: AtomicBool,
    status: Mutex<JobStatus>,
    pub(crate) work: Work,
}

struct JobStatus {
    state: State,
    error: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum State {
    Running,
    /// The job ran to completion.
    Ended,
    /// The job was cancelled or failed.
    Stopped,
}

/// The state specific to each kind of job.
pub(crate) enum Work {
    Explore(Box<ExploreJob>),
    Sweep(Box<SweepJob>),
}

#[derive(Debug, Serialize)]
pub(crate) struct JobSummary {
    job: String,
    link: String,
    kind: &'static str,
    experiment: String,
    started: String,
    state: State,
    /// Number of completed runs.
    done: u64,
    /// Number of requested runs.
    total: u64,
}

impl Jobs {
    /// Starts a job that runs `run` on its own thread. An error from `run` becomes the job's error.
    ///
    /// # Errors
    /// Fails if [`LIVE_MAX`] jobs are running.
    pub(crate) fn start(
        &self,
        experiment: String,
        work: Work,
        run: impl FnOnce(&Job) -> Result<(), String> + Send + 'static,
    ) -> Result<Arc<Job>, TooManyJobs> {
        let job = {
            let mut table = self.lock();
            if table.jobs.values().filter(|job| job.state() == State::Running).count() >= LIVE_MAX {
                return Err(TooManyJobs);
            }
            table.evict_finished();
            table.count += 1;
            let count = table.count;
            let job = Arc::new(Job::new(count, experiment, work));
            table.jobs.insert(count, Arc::clone(&job));
            job
        };
        let worker = Arc::clone(&job);
        let thread = std::thread::Builder::new().name(format!("job {}", job.id));
        let started = thread.spawn(move || {
            let done = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| run(&worker)));
            worker.end(done.unwrap_or_else(|_| Err("internal error: the job panicked".into())));
        });
        if let Err(error) = started {
            job.end(Err(format!("cannot start the job's thread: {error}")));
        }
        Ok(job)
    }

    /// Returns the job with this ID or permalink name.
    pub(crate) fn find(&self, id: &str) -> Option<Arc<Job>> {
        self.lock().jobs.values().find(|job| job.id == id || job.link() == id).cloned()
    }

    /// Lists all jobs, newest first.
    pub(crate) fn list(&self) -> Vec<JobSummary> {
        self.lock().jobs.values().rev().map(|job| job.summary()).collect()
    }

    pub(crate) fn stop_all(&self) {
        self.lock().jobs.values().for_each(|job| job.stop());
    }

    pub(crate) fn is_idle(&self) -> bool {
        self.lock().jobs.values().all(|job| job.state() != State::Running)
    }

    fn lock(&self) -> MutexGuard<'_, JobTable> {
        self.table.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl JobTable {
    /// Evicts the oldest finished jobs to make room for a new one.
    fn evict_finished(&mut self) {
        let finished: Vec<u64> =
            self.jobs.iter().filter(|(_, job)| job.state() != State::Running).map(|(&number, _)| number).collect();
        let too_many = (self.jobs.len() + 1).saturating_sub(KEPT_MAX);
        finished.into_iter().take(too_many).for_each(|number| drop(self.jobs.remove(&number)));
    }
}

impl Job {
    /// Returns the job's name in permalinks. Unlike the ID, it stays unique across restarts of the lab.
    pub(crate) fn link(&self) -> String {
        crate::link_name(&self.id, &self.started)
    }

    fn new(number: u64, experiment: String, work: Work) -> Self {
        Self {
            id: format!("j{number}"),
            experiment,
            started: humantime::format_rfc3339_seconds(SystemTime::now()).to_string(),
            cancel: AtomicBool::new(false),
            status: Mutex::new(JobStatus { state: State::Running, error: None }),
            work,
        }
    }

    pub(crate) fn id(&self) -> &str {
        &self.id
    }

    pub(crate) fn experiment(&self) -> &str {
        &self.experiment
    }

    pub(crate) fn state(&self) -> State {
        self.status().state
    }

    pub(crate) fn error(&self) -> Option<String> {
        self.status().error.clone()
    }

    /// Requests cancellation; the job stops asynchronously.
    pub(crate) fn stop(&self) {
        self.cancel.store(true, Ordering::SeqCst);
    }

    pub(crate) fn cancel(&self) -> &AtomicBool {
        &self.cancel
    }

    fn end(&self, done: Result<(), String>) {
        let is_complete = done.is_ok() && !self.cancel.load(Ordering::SeqCst);
        let mut status = self.status();
        status.state = if is_complete { State::Ended } else { State::Stopped };
        status.error = done.err();
    }

    fn status(&self) -> MutexGuard<'_, JobStatus> {
        self.status.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn summary(&self) -> JobSummary {
        let (kind, (done, total)) = match &self.work {
            Work::Explore(exploring) => ("explore", exploring.progress()),
            Work::Sweep(sweeping) => ("sweep", sweeping.progress()),
        };
        JobSummary {
            job: self.id.clone(),
            link: self.link(),
            kind,
            experiment: self.experiment.clone(),
            started: self.started.clone(),
            state: self.state(),
            done,
            total,
        }
    }
}

/// Returns the number of worker threads for a job, leaving one core for the lab and the browser.
pub(crate) fn threads() -> u32 {
    let cores = std::thread::available_parallelism().map_or(1, std::num::NonZero::get);
    u32::try_from(cores).unwrap_or(u32::MAX).saturating_sub(1).max(1)
}
