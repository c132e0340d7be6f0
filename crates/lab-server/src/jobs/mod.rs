//! Background jobs that the page polls: searches, sweeps, verifications and packs.
//!
//! A job runs on its own thread, and calls the function that the command line calls. Its whole state is a [`Status`],
//! which is stored when the job ends, so that the next lab lists it too.

pub(crate) mod explore;
pub(crate) mod fix;
pub(crate) mod sweep;

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::SystemTime;

use rumormill_core::Outcome;
use rumormill_experiment::Problems;
use rumormill_run::{RunRequest, Workbench};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

/// Maximum number of concurrent jobs; further ones are refused.
const LIVE_MAX: usize = 4;

/// Maximum number of listed jobs; the oldest finished job is evicted first.
const KEPT_MAX: usize = 16;

#[derive(Debug, thiserror::Error)]
#[error("the limit of {LIVE_MAX} concurrent jobs is reached")]
pub(crate) struct TooManyJobs;

pub(crate) struct Jobs {
    /// The folder with a file for each job that has ended.
    folder: PathBuf,
    table: Mutex<JobTable>,
}

struct JobTable {
    count: u64,
    /// The jobs, oldest first.
    jobs: Vec<Arc<Job>>,
}

pub(crate) struct Job {
    /// Ends the work early. What it has found is still shown.
    cancel: AtomicBool,
    /// Also ends the recording of what it has found, because the lab shuts down.
    is_abandoned: AtomicBool,
    status: Mutex<Status>,
}

/// What the page shows of a job.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Status {
    /// The job's name, which stays unique across restarts of the lab.
    pub job: String,
    pub kind: Kind,
    pub state: State,
    pub progress: Progress,
    pub error: Option<String>,
    pub verdict: Option<Verdict>,
    /// The result, as the terminal prints it.
    pub lines: Vec<String>,
    /// The failure that the job has saved: its `experiment`, `file` and `run`, and what `explore --json` says of it.
    pub found: Option<Value>,
    /// For a sweep that is over: one row for each run.
    pub csv: Option<String>,
    /// The fields of the request, and the results that only one kind of job has.
    #[serde(flatten)]
    pub fields: Map<String, Value>,
}

impl Status {
    /// Adds or replaces the fields of a JSON object.
    pub(crate) fn extend(&mut self, object: Value) {
        if let Value::Object(fields) = object {
            self.fields.extend(fields);
        }
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Kind {
    #[default]
    Explore,
    Sweep,
    Verify,
    Pack,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum State {
    Running,
    /// The job has run to its end, which may be an error.
    Ended,
    /// The user has stopped the job.
    #[default]
    Stopped,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Progress {
    pub done: u64,
    /// The amount of work, if that is known.
    pub total: Option<u64>,
    pub text: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Verdict {
    Passed,
    Failed,
    Inconclusive,
}

/// What a job works with.
pub(crate) struct Bench {
    pub workbench: Workbench,
    pub runs_dir: PathBuf,
}

impl Jobs {
    /// Lists the newest jobs that earlier labs have stored in `folder`.
    pub(crate) fn open(folder: PathBuf) -> Self {
        let mut files = Vec::from_iter(std::fs::read_dir(&folder).into_iter().flatten().flatten());
        files.sort_by_cached_key(|file| file.metadata().and_then(|about| about.modified()).ok());
        let mut jobs = Vec::new();
        for file in &files[files.len().saturating_sub(KEPT_MAX)..] {
            if let Ok(bytes) = std::fs::read(file.path())
                && let Ok(status) = serde_json::from_slice::<Status>(&bytes)
                && status.state != State::Running
            {
                jobs.push(Job::new(status));
            }
        }
        Self { folder, table: Mutex::new(JobTable { count: jobs.len() as u64, jobs }) }
    }

    /// Starts a job that runs `work` on its own thread, and returns its name. `status` says what it is.
    ///
    /// # Errors
    /// Fails if [`LIVE_MAX`] jobs are running.
    pub(crate) fn start(
        &self,
        status: Status,
        work: impl FnOnce(&Job) -> Result<(), Problems> + Send + 'static,
    ) -> Result<String, TooManyJobs> {
        let mut table = self.lock();
        if table.jobs.iter().filter(|job| job.is_running()).count() >= LIVE_MAX {
            return Err(TooManyJobs);
        }
        if table.jobs.len() >= KEPT_MAX
            && let Some(oldest) = table.jobs.iter().position(|job| !job.is_running())
        {
            table.jobs.remove(oldest);
        }
        table.count += 1;
        let started = humantime::format_rfc3339_seconds(SystemTime::now()).to_string();
        let name = crate::link_name(&format!("j{}", table.count), &started);
        let job = Job::new(Status { job: name.clone(), state: State::Running, ..status });
        table.jobs.push(Arc::clone(&job));

        let file = self.folder.join(format!("{name}.json"));
        let (worker, its_file) = (Arc::clone(&job), file.clone());
        let spawned = std::thread::Builder::new().name(format!("job {name}")).spawn(move || {
            let error = match std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| work(&worker))) {
                Ok(result) => result.err().map(|problems| problems.to_string()),
                Err(_) => Some("internal error: the job panicked".into()),
            };
            worker.end(error, &its_file);
        });
        if let Err(error) = spawned {
            job.end(Some(format!("cannot start the job's thread: {error}")), &file);
        }
        Ok(name)
    }

    pub(crate) fn find(&self, name: &str) -> Option<Arc<Job>> {
        self.lock().jobs.iter().find(|job| job.status().job == name).cloned()
    }

    /// Lists all jobs, newest first.
    pub(crate) fn list(&self) -> Vec<Arc<Job>> {
        self.lock().jobs.iter().rev().cloned().collect()
    }

    pub(crate) fn stop_all(&self) {
        for job in self.list() {
            job.stop();
            job.is_abandoned.store(true, Ordering::SeqCst);
        }
    }

    pub(crate) fn is_idle(&self) -> bool {
        !self.list().iter().any(|job| job.is_running())
    }

    fn lock(&self) -> MutexGuard<'_, JobTable> {
        self.table.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Job {
    fn new(status: Status) -> Arc<Self> {
        Arc::new(Self { cancel: false.into(), is_abandoned: false.into(), status: Mutex::new(status) })
    }

    pub(crate) fn status(&self) -> MutexGuard<'_, Status> {
        self.status.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Requests cancellation; the job stops asynchronously.
    pub(crate) fn stop(&self) {
        self.cancel.store(true, Ordering::SeqCst);
    }

    pub(crate) fn is_cancelled(&self) -> bool {
        self.cancel.load(Ordering::SeqCst)
    }

    fn is_running(&self) -> bool {
        self.status().state == State::Running
    }

    fn show_progress(&self, done: u64, total: Option<u64>, text: String) {
        self.status().progress = Progress { done, total, text };
    }

    /// Records the run of a saved failure, so that the page can open it. `found` has the failure's details.
    fn record_failure(&self, bench: &Bench, file: &Path, mut found: Value) {
        self.show_progress(0, None, "recording the failure".into());
        let experiment = file.file_stem().unwrap_or_default().to_string_lossy().into_owned();
        let mut run = None;
        if let Ok(mut resolved) = bench.workbench.resolve_saved(&experiment) {
            resolved.run_request = RunRequest { record: Some(bench.runs_dir.clone()), ..resolved.run_request };
            let recorded = bench.workbench.wait_until(resolved, &|| self.is_abandoned.load(Ordering::SeqCst));
            run = recorded.filter(|file| file.outcome != Some(Outcome::Stopped)).map(|file| file.name);
        }
        (found["experiment"], found["file"], found["run"]) = (json!(experiment), json!(file), json!(run));
        self.status().found = Some(found);
    }

    fn end(&self, error: Option<String>, file: &Path) {
        let mut status = self.status();
        status.state = if self.is_cancelled() { State::Stopped } else { State::Ended };
        status.error = error;
        if let Err(error) = crate::store(file, &*status) {
            tracing::warn!("the job is lost when the lab exits: {}: {error}", file.display());
        }
    }
}

/// Returns the number of worker threads for a job, leaving one core for the lab and the browser.
pub(crate) fn threads() -> u32 {
    let cores = std::thread::available_parallelism().map_or(1, std::num::NonZero::get);
    u32::try_from(cores).unwrap_or(u32::MAX).saturating_sub(1).max(1)
}
