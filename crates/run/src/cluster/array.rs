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

use super::{EXTENSION, Job, JobEvent, Results, Shard, images, problem};
use crate::Workbench;

const FILE: &str = "job.json";
const IMAGES: &str = "images";
const PROGRAM: &str = "rumormill";

/// The exit code of a task whose node cannot access the job's folder.
const NO_FOLDER: u32 = 75;

const POLL_EVERY: Duration = Duration::from_millis(200);
const PROGRESS_EVERY: Duration = Duration::from_secs(2);

/// The minimum and maximum interval between polls of Slurm's controller. The interval grows as the job ages.
const SLURM_POLL_INTERVAL: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(30));

/// A Slurm job array and its folder on the shared file system.
#[derive(Debug, Serialize, Deserialize)]
pub struct Array {
    #[serde(skip)]
    folder: PathBuf,
    job: Job,
    cluster: Cluster,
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
        let create = || {
            fs::create_dir_all(parent)?;
            images::export_to(&parent.join(IMAGES), &job.images)?;
            let folder = rumormill_fs::temporary::folder_in(parent, &format!("{}-", job.name()))?;
            fs::create_dir(folder.path().join("shards"))?;
            bundle.unpack(&folder.path().join("files"))?;
            // A rebuild replaces the executable with a new file, so a hard link preserves the current build.
            let program = folder.path().join(PROGRAM);
            fs::hard_link(&self.peer.binary, &program).or_else(|_| fs::copy(&self.peer.binary, &program).map(drop))?;
            let folder = rumormill_fs::temporary::publish(folder, |folder| Ok(folder.keep()))?;
            io::Result::Ok(parent.join(folder.file_name().unwrap_or_default()))
        };
        let folder =
            create().map_err(|error| problem(format!("cannot create a job in {}: {error}", parent.display())))?;
        let array = Array { folder, job, cluster: cluster.clone(), id: None };
        array.save().map(|()| array)
    }

    /// Runs one task of a job array, unless its result file already exists.
    ///
    /// # Errors
    /// When the shard cannot run, or its result cannot be written.
    pub fn run_array_task(&self, folder: &Path, number: u32) -> Result<(), Problems> {
        let array = Array::open(folder)?;
        let (result, progress) = (array.shard_file(number, EXTENSION), Mutex::new((0_u64, Instant::now())));
        if Shard::read(&result).is_ok() {
            return Ok(());
        }
        array.job.select_python(array.cluster.remote_python.as_deref())?;
        images::import_from(&folder.join("..").join(IMAGES), &array.job.images).map_err(problem)?;
        let count = || {
            let Ok(mut progress) = progress.lock() else { return };
            progress.0 += 1;
            if progress.1.elapsed() > PROGRESS_EVERY {
                progress.1 = Instant::now();
                let _ = fs::write(array.shard_file(number, "progress"), progress.0.to_string());
            }
        };
        let (threads, files) = (array.cluster.cpus.unwrap_or(1), array.files());
        let shard = self.run_shard(&array.job, number, Some(&files), threads, &count, &AtomicBool::new(false))?;
        shard.map_or(Ok(()), |shard| shard.write(&result))
    }
}

impl Array {
    /// Opens a job's folder.
    ///
    /// # Errors
    /// When the folder does not contain a job, or a different build created it.
    pub fn open(folder: &Path) -> Result<Self, Problems> {
        let invalid = |why: &dyn std::fmt::Display| {
            Problem::new(format!("{} is not a job's folder: {FILE}: {why}", folder.display()))
                .next("name the folder that --detach printed")
        };
        let text = fs::read(folder.join(FILE)).map_err(|error| invalid(&error))?;
        let document: serde_json::Value = serde_json::from_slice(&text).map_err(|error| invalid(&error))?;
        let (theirs, ours) = (document["job"]["build"].as_str(), rumormill_net::cluster::build().map_err(problem)?);
        if let Some(theirs) = theirs.filter(|theirs| *theirs != ours) {
            let message = format!("the job is of a different build ({theirs}) than this program ({ours})");
            return Err(Problem::new(message).next(format!("use its own: {}", folder.join(PROGRAM).display())).into());
        }
        Ok(Self { folder: folder.into(), ..serde_json::from_value(document).map_err(|error| invalid(&error))? })
    }

    fn save(&self) -> Result<(), Problems> {
        let (path, text) = (self.folder.join(FILE), serde_json::to_vec_pretty(self).map_err(problem)?);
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
        ["scancel".into()].into_iter().chain(self.id.iter().flat_map(|id| slurm::cancel_arguments(id))).collect()
    }

    fn shard_file(&self, number: u32, extension: &str) -> PathBuf {
        self.folder.join("shards").join(format!("{number}.{extension}"))
    }

    /// Whether any shard has written its result. Conservatively true if the folder cannot be listed.
    #[must_use]
    pub fn has_results(&self) -> bool {
        let is_result = |entry: fs::DirEntry| entry.path().extension().is_some_and(|it| it == EXTENSION);
        fs::read_dir(self.folder.join("shards"))
            .map_or(true, |mut entries| entries.any(|it| it.map_or(true, is_result)))
    }

    /// Returns the tail of a shard's log.
    #[must_use]
    pub fn log(&self, number: u32) -> String {
        let log = fs::read(self.shard_file(number, "log")).unwrap_or_default();
        String::from_utf8_lossy(&log[log.len().saturating_sub(2_000)..]).trim().into()
    }

    /// Submits `shards`. Unless disarmed, the returned watchdog cancels them on drop or when this process dies.
    ///
    /// # Errors
    /// When Slurm rejects the submission.
    pub fn submit(&mut self, shards: &[u32]) -> Result<Watchdog, Problems> {
        let quoted = |text: &str| format!("'{}'", text.replace('\'', r"'\''"));
        let folder = quoted(&std::path::absolute(&self.folder).map_err(problem)?.to_string_lossy());
        let program = self.cluster.remote_binary.as_deref().map_or(format!("./{PROGRAM}"), quoted);
        let script = format!(
            "#!/bin/sh\ncd {folder} && [ -f {FILE} ] || exit {NO_FOLDER}\n\
             exec {program} shard . \"$SLURM_ARRAY_TASK_ID\" >>\"shards/$SLURM_ARRAY_TASK_ID.log\" 2>&1\n"
        );
        let id = slurm::submit(&self.cluster, &format!("rumormill-{}", self.job.name()), shards, &script)
            .map_err(problem)?;
        self.id = Some(id);
        let cancel = self.cancel_command();
        let watchdog = Watchdog::new(&cancel.iter().map(String::as_str).collect::<Vec<_>>()).map_err(problem)?;
        self.save().map(|()| watchdog)
    }

    /// Cancels the remaining tasks.
    pub fn cancel(&self) {
        self.id.iter().for_each(|id| slurm::cancel(id));
    }

    /// Loads new results from the folder. A corrupt result counts as missing.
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
        let (began, mut damaged, mut was_inactive) = (Instant::now(), BTreeSet::new(), false);
        let (mut next_slurm_poll, mut next_progress, mut is_down, mut reasons) = (began, began, false, BTreeSet::new());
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
                let runs = |number| fs::read_to_string(self.shard_file(number, "progress")).ok()?.parse().ok();
                watch(JobEvent::Progress(results.progress(|number| runs(number).unwrap_or(0))));
            }
            if Instant::now() >= next_slurm_poll {
                match self.id.as_deref().map(slurm::state).transpose().map(Option::unwrap_or_default) {
                    Ok(state) if state.exit_codes.contains(&NO_FOLDER) => return Ok(Followed::NotShared),
                    Ok(slurm::ArrayState { stuck: Some(why), .. }) => return Err(problem(why)),
                    // The last results may take a moment to become visible, so wait for two inactive polls in a row.
                    Ok(state) if !state.is_active && was_inactive => return Ok(Followed::Ended),
                    Ok(state) => {
                        (is_down, was_inactive) = (false, !state.is_active);
                        if let Some(reason) = state.pending.filter(|reason| reasons.insert(reason.clone())) {
                            watch(JobEvent::Note(&format!("the job is pending: {reason}")));
                        }
                    }
                    Err(error @ ClusterError::Missing { .. }) => return Err(problem(error)),
                    Err(_) if is_down => {}
                    Err(error) => {
                        is_down = true;
                        watch(JobEvent::Outage(&error.to_string()));
                    }
                }
                next_slurm_poll =
                    Instant::now() + (began.elapsed() / 10).clamp(SLURM_POLL_INTERVAL.0, SLURM_POLL_INTERVAL.1);
            }
            std::thread::sleep(POLL_EVERY);
        }
    }
}
