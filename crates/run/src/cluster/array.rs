//! Runs a job's shards as a Slurm job array, through a folder on a shared file system.
//!
//! The folder contains `job.json` and copies of this executable and the job's files. `shards/` holds each shard's log,
//! progress and result. Images are in `images/` beside the folder, where later jobs find them.
//!
//! The default number of shards is halved until it fits `MaxArraySize` and the user's limit of submitted jobs. The
//! submitter waits through an outage of the controller. After an error, finished shards stay in the folder.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use rumormill_experiment::{Problem, Problems};
use rumormill_net::cluster::{Cluster, ClusterError, Watchdog, slurm};
use serde::{Deserialize, Serialize};

use super::{Bundle, EXTENSION, Job, JobEvent, Results, Shard, images, problem};
use crate::Workbench;

const FILE: &str = "job.json";
const IMAGES: &str = "images";
const PROGRAM: &str = "rumormill";

/// The exit code of a task whose node cannot access the job's folder.
const NO_FOLDER: u32 = 75;

const POLL_EVERY: Duration = Duration::from_millis(200);
const PROGRESS_EVERY: Duration = Duration::from_secs(2);

/// The bounds of the interval between polls of Slurm's controller. Between them, it is a tenth of the time waited.
const SLURM_POLL_MIN: Duration = Duration::from_secs(1);
const SLURM_POLL_MAX: Duration = Duration::from_secs(30);

/// The number of bytes that are shown of a shard's log.
const LOG_TAIL_BYTES: usize = 2_000;

/// A Slurm job array and its folder on the shared file system.
#[derive(Debug, Serialize, Deserialize)]
pub struct Array {
    #[serde(skip)]
    folder: PathBuf,
    job: Job,
    cluster: Cluster,
    /// Slurm's id of the last submission.
    id: Option<String>,
}

/// Why [`Array::follow`] returned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Followed {
    /// All required shard results have arrived.
    Complete,
    /// All tasks have ended, but some results are missing.
    Ended,
    /// A compute node cannot access the job's folder.
    NotShared,
    /// The user cancelled the job.
    Cancelled,
}

impl Workbench {
    /// Creates a job's folder in `parent`.
    ///
    /// # Errors
    /// When the files cannot be read or written.
    pub fn create_array(&self, job: &Job, cluster: &Cluster, parent: &Path) -> Result<Array, Problems> {
        let (job, bundle) = self.bundle_of(job, None)?;
        let folder = self
            .create_folder(&job, &bundle, parent)
            .map_err(|error| problem(format!("cannot create a job in {}: {error}", parent.display())))?;
        let array = Array { folder, job, cluster: cluster.clone(), id: None };
        array.save()?;
        Ok(array)
    }

    /// Creates a folder in `parent` with the job's files and this executable, and returns its path.
    fn create_folder(&self, job: &Job, bundle: &Bundle, parent: &Path) -> io::Result<PathBuf> {
        fs::create_dir_all(parent)?;
        images::export_to(&parent.join(IMAGES), &job.images)?;
        let folder = rumormill_fs::temporary::folder_in(parent, &format!("{}-", job.name()))?;
        fs::create_dir(folder.path().join("shards"))?;
        bundle.unpack(&folder.path().join("files"))?;
        // A rebuild replaces the executable with a new file, so a hard link preserves the current build.
        let program = folder.path().join(PROGRAM);
        if fs::hard_link(&self.peer.binary, &program).is_err() {
            fs::copy(&self.peer.binary, &program)?;
        }
        let folder = rumormill_fs::temporary::publish(folder, |folder| Ok(folder.keep()))?;
        Ok(parent.join(folder.file_name().unwrap_or_default()))
    }

    /// Runs one task of a job array, unless its result file already exists.
    ///
    /// # Errors
    /// When the shard cannot run, or its result cannot be written.
    pub fn run_array_task(&self, folder: &Path, number: u32) -> Result<(), Problems> {
        let array = Array::open(folder)?;
        let result = array.shard_file(number, EXTENSION);
        let progress = Mutex::new(ProgressFile::new(array.shard_file(number, "progress")));
        if Shard::read(&result).is_ok() {
            return Ok(());
        }
        array.job.select_python(array.cluster.remote_python.as_deref())?;
        images::import_from(&folder.join("..").join(IMAGES), &array.job.images).map_err(problem)?;
        let threads = array.cluster.cpus.unwrap_or(1);
        let never_cancelled = AtomicBool::new(false);
        let shard = self.run_shard(
            &array.job,
            number,
            Some(&array.files()),
            threads,
            &|| ProgressFile::count_run(&progress),
            &never_cancelled,
        )?;
        match shard {
            Some(shard) => shard.write(&result),
            None => Ok(()),
        }
    }
}

/// The file in which a task tells the submitter how many runs it has completed.
struct ProgressFile {
    path: PathBuf,
    runs: u64,
    written_at: Instant,
}

impl ProgressFile {
    fn new(path: PathBuf) -> Self {
        Self { path, runs: 0, written_at: Instant::now() }
    }

    /// Counts one run, and writes the file if that is due. An error only leaves the submitter's progress bar behind.
    fn count_run(file: &Mutex<Self>) {
        let Ok(mut file) = file.lock() else { return };
        file.runs += 1;
        if file.written_at.elapsed() > PROGRESS_EVERY {
            file.written_at = Instant::now();
            let _ = fs::write(&file.path, file.runs.to_string());
        }
    }
}

fn not_a_job(folder: &Path, why: impl std::fmt::Display) -> Problem {
    Problem::new(format!("{} is not a job's folder: {FILE}: {why}", folder.display()))
        .next("name the folder that --detach printed")
}

/// Quotes a word for `/bin/sh`.
fn quoted(word: &str) -> String {
    format!("'{}'", word.replace('\'', r"'\''"))
}

impl Array {
    /// Opens a job's folder.
    ///
    /// # Errors
    /// When the folder does not contain a job, or a different build created it.
    pub fn open(folder: &Path) -> Result<Self, Problems> {
        let text = fs::read(folder.join(FILE)).map_err(|error| not_a_job(folder, error))?;
        // The build is compared first, because another build's file may not fit this program's types.
        let document: serde_json::Value = serde_json::from_slice(&text).map_err(|error| not_a_job(folder, error))?;
        let ours = rumormill_net::cluster::build().map_err(problem)?;
        if let Some(theirs) = document["job"]["build"].as_str()
            && theirs != ours
        {
            let message = format!("the job is of a different build ({theirs}) than this program ({ours})");
            return Err(Problem::new(message).next(format!("use its own: {}", folder.join(PROGRAM).display())).into());
        }
        let array = serde_json::from_value(document).map_err(|error| not_a_job(folder, error))?;
        Ok(Self { folder: folder.into(), ..array })
    }

    fn save(&self) -> Result<(), Problems> {
        let path = self.folder.join(FILE);
        let text = serde_json::to_vec_pretty(self).map_err(problem)?;
        rumormill_fs::replace(&path, text).map_err(|error| problem(format!("cannot write {}: {error}", path.display())))
    }

    /// The job's folder on the shared file system.
    #[must_use]
    pub fn folder(&self) -> &Path {
        &self.folder
    }

    /// The folder that holds a copy of the job's files.
    #[must_use]
    pub fn files(&self) -> PathBuf {
        self.folder.join("files")
    }

    /// The job that this array runs.
    #[must_use]
    pub fn job(&self) -> &Job {
        &self.job
    }

    /// The cluster that runs the job.
    #[must_use]
    pub fn cluster(&self) -> &Cluster {
        &self.cluster
    }

    /// The Slurm job id of the last submission.
    #[must_use]
    pub fn id(&self) -> Option<&str> {
        self.id.as_deref().map(slurm::number)
    }

    /// Returns the `scancel` command for the last submission, addressed to the cluster that accepted it.
    #[must_use]
    pub fn cancel_command(&self) -> Vec<String> {
        let mut command = vec!["scancel".into()];
        if let Some(id) = &self.id {
            command.extend(slurm::cancel_arguments(id));
        }
        command
    }

    fn shard_file(&self, number: u32, extension: &str) -> PathBuf {
        self.folder.join("shards").join(format!("{number}.{extension}"))
    }

    /// Whether any shard has written its result. Conservatively true if the folder cannot be listed.
    #[must_use]
    pub fn has_results(&self) -> bool {
        let Ok(entries) = fs::read_dir(self.folder.join("shards")) else { return true };
        for entry in entries {
            let Ok(entry) = entry else { return true };
            if entry.path().extension().is_some_and(|extension| extension == EXTENSION) {
                return true;
            }
        }
        false
    }

    /// Returns the tail of a shard's log.
    #[must_use]
    pub fn log(&self, number: u32) -> String {
        let log = fs::read(self.shard_file(number, "log")).unwrap_or_default();
        String::from_utf8_lossy(&log[log.len().saturating_sub(LOG_TAIL_BYTES)..]).trim().into()
    }

    /// Submits `shards`. Unless disarmed, the returned watchdog cancels them on drop or when this process dies.
    ///
    /// # Errors
    /// When Slurm rejects the submission.
    pub fn submit(&mut self, shards: &[u32]) -> Result<Watchdog, Problems> {
        let folder = quoted(&std::path::absolute(&self.folder).map_err(problem)?.to_string_lossy());
        let program = match &self.cluster.remote_binary {
            Some(binary) => quoted(binary),
            None => format!("./{PROGRAM}"),
        };
        let script = format!(
            "#!/bin/sh\ncd {folder} && [ -f {FILE} ] || exit {NO_FOLDER}\n\
             exec {program} shard . \"$SLURM_ARRAY_TASK_ID\" >>\"shards/$SLURM_ARRAY_TASK_ID.log\" 2>&1\n"
        );
        let id = slurm::submit(&self.cluster, &format!("rumormill-{}", self.job.name()), shards, &script)
            .map_err(problem)?;
        self.id = Some(id);
        let cancel = self.cancel_command();
        let watchdog = Watchdog::new(&cancel.iter().map(String::as_str).collect::<Vec<_>>()).map_err(problem)?;
        self.save()?;
        Ok(watchdog)
    }

    /// Cancels the remaining tasks.
    pub fn cancel(&self) {
        if let Some(id) = &self.id {
            slurm::cancel(id);
        }
    }

    /// Loads new results from the folder. A corrupt result counts as missing. It is reported once, and its number is
    /// added to `damaged`.
    fn collect(&self, results: &mut Results, damaged: &mut BTreeSet<u32>, watch: &dyn Fn(JobEvent<'_>)) {
        // Listing the folder also refreshes the cache of a network file system.
        let entries = fs::read_dir(self.folder.join("shards")).into_iter().flatten().flatten();
        let present: BTreeSet<PathBuf> = entries.map(|entry| entry.path()).collect();
        for number in results.missing() {
            let path = self.shard_file(number, EXTENSION);
            if present.contains(&path)
                && let Err(why) = Shard::read(&path).and_then(|shard| results.add(shard))
                && damaged.insert(number)
            {
                watch(JobEvent::Note(&why.to_string()));
            }
        }
    }

    /// Returns the number of runs that a shard's [`ProgressFile`] reports, or 0 if there is none.
    fn runs_of(&self, number: u32) -> u64 {
        let text = fs::read_to_string(self.shard_file(number, "progress")).unwrap_or_default();
        text.parse().unwrap_or(0)
    }

    /// Collects results until all have arrived or the array has ended. Keeps waiting if Slurm's controller is down.
    ///
    /// # Errors
    /// When Slurm would never start the job, or `squeue` is missing.
    pub fn follow(
        &self,
        results: &mut Results,
        watch: &dyn Fn(JobEvent<'_>),
        cancel: &AtomicBool,
    ) -> Result<Followed, Problems> {
        let began = Instant::now();
        let mut next_slurm_poll = began;
        let mut next_progress = began;
        let mut damaged = BTreeSet::new();
        let mut poller = SlurmPoller::default();
        loop {
            self.collect(results, &mut damaged, watch);
            if results.missing().is_empty() {
                return Ok(Followed::Complete);
            }
            if cancel.load(Ordering::Relaxed) {
                return Ok(Followed::Cancelled);
            }
            if Instant::now() >= next_progress {
                next_progress = Instant::now() + PROGRESS_EVERY;
                watch(JobEvent::Progress(results.progress(|number| self.runs_of(number))));
            }
            if Instant::now() >= next_slurm_poll {
                if let Some(end) = poller.poll(self.id.as_deref(), watch)? {
                    return Ok(end);
                }
                next_slurm_poll = Instant::now() + (began.elapsed() / 10).clamp(SLURM_POLL_MIN, SLURM_POLL_MAX);
            }
            std::thread::sleep(POLL_EVERY);
        }
    }
}

/// Asks Slurm's controller about an array, and remembers earlier answers so that nothing is reported twice.
#[derive(Default)]
struct SlurmPoller {
    /// Whether the last answer listed no pending or running task.
    was_inactive: bool,
    /// Whether the controller has failed to answer the last poll.
    is_down: bool,
    /// The reasons for which the job has been pending.
    pending_reasons: BTreeSet<String>,
}

impl SlurmPoller {
    /// Polls the array with this id, and returns how it has ended, if it has. One that was never submitted is inactive.
    fn poll(&mut self, id: Option<&str>, watch: &dyn Fn(JobEvent<'_>)) -> Result<Option<Followed>, Problems> {
        let state = match id.map(slurm::state) {
            None => slurm::ArrayState::default(),
            Some(Ok(state)) => state,
            Some(Err(error @ ClusterError::Missing { .. })) => return Err(problem(error)),
            Some(Err(error)) => {
                if !self.is_down {
                    self.is_down = true;
                    watch(JobEvent::Outage(&error.to_string()));
                }
                return Ok(None);
            }
        };
        if state.exit_codes.contains(&NO_FOLDER) {
            return Ok(Some(Followed::NotShared));
        }
        if let Some(why) = state.stuck {
            return Err(problem(why));
        }
        // The last results may take a moment to become visible, so wait for two inactive polls in a row.
        if !state.is_active && self.was_inactive {
            return Ok(Some(Followed::Ended));
        }
        self.is_down = false;
        self.was_inactive = !state.is_active;
        if let Some(reason) = state.pending
            && self.pending_reasons.insert(reason.clone())
        {
            watch(JobEvent::Note(&format!("the job is pending: {reason}")));
        }
        Ok(None)
    }
}
