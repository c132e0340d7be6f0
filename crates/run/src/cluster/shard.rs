//! Runs one shard, stores its result, and merges the results of a job.
//!
//! A shard file consists of the line `rumormill shard 1`, a JSON line with the job, the shard number and the
//! hashes of its code, the postcard-encoded result, and a BLAKE3 hash of the preceding bytes.

use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use rumormill_core::Outcome;
use rumormill_experiment::{Problem, Problems};
use rumormill_search::Part;
use serde::{Deserialize, Serialize};

use super::code::Code;
use super::{Job, Work, problem};
use crate::{Found, RunOfSweep, RunRequest, SearchRequest, Step, Sweep, Workbench};

/// The extension of a shard's file.
pub const EXTENSION: &str = "shard";

const MAGIC: &[u8] = b"rumormill shard 1\n";

/// The number of missing shards that a message lists.
const LISTED_MAX: usize = 20;

/// A deserializable form of [`RunOfSweep`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct StoredRun {
    point: usize,
    seed: u64,
    outcome: Outcome,
    error: Option<String>,
    measures: Vec<StoredMeasure>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct StoredMeasure {
    name: String,
    unit: String,
    value: f64,
}

/// What the runs of one shard have produced.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum Payload {
    Explore(Box<Part>),
    Sweep(Vec<StoredRun>),
}

/// The result of one complete shard.
#[derive(Clone, Debug)]
pub struct Shard {
    pub(super) job: Job,
    /// The shard's 1-based number.
    pub(super) number: u32,
    code: Code,
    pub(super) payload: Payload,
}

/// Why a file is not a usable result of a shard.
#[derive(Debug, thiserror::Error)]
enum ReadError {
    #[error(transparent)]
    Io(#[from] std::io::Error),
    #[error("this is not a shard's result of this version; --shard I/N writes one")]
    NotAShard,
    #[error("the file is incomplete or damaged; run that shard again")]
    Damaged,
    #[error("a different build wrote it; use one executable for all shards and for the merge")]
    OtherBuild,
}

impl Shard {
    /// Whether any run in the shard failed.
    #[must_use]
    pub fn has_failure(&self) -> bool {
        self.payload.has_failure()
    }

    /// Atomically writes the shard's result to a file.
    ///
    /// # Errors
    /// When the file cannot be written.
    pub fn write(&self, path: &Path) -> Result<(), Problems> {
        let header = serde_json::to_vec(&(&self.job, self.number, &self.code)).map_err(problem)?;
        let mut bytes =
            postcard::serialize_with_flavor(&self.payload, [MAGIC, &header, b"\n"].concat()).map_err(problem)?;
        bytes.extend(blake3::hash(&bytes).as_bytes());
        rumormill_fs::replace(path, bytes).map_err(|error| problem(format!("cannot write {}: {error}", path.display())))
    }

    /// Reads a shard file written by this build.
    ///
    /// # Errors
    /// When the file is unreadable, corrupt, or from a different build.
    pub fn read(path: &Path) -> Result<Self, Problems> {
        let build = rumormill_net::cluster::build().map_err(problem)?;
        Self::read_of_build(path, build).map_err(|error| problem(format!("{}: {error}", path.display())))
    }

    fn read_of_build(path: &Path, build: &str) -> Result<Self, ReadError> {
        let bytes = std::fs::read(path)?;
        if !bytes.starts_with(MAGIC) {
            return Err(ReadError::NotAShard);
        }
        let (content, hash) = bytes.split_last_chunk().ok_or(ReadError::Damaged)?;
        if blake3::hash(content) != *hash {
            return Err(ReadError::Damaged);
        }

        // The hash is right, so whatever cannot be decoded was written with other types.
        let mut sections = content.splitn(3, |byte| *byte == b'\n').skip(1);
        let (Some(header), Some(payload)) = (sections.next(), sections.next()) else {
            return Err(ReadError::OtherBuild);
        };
        let (job, number, code): (Job, u32, Code) =
            serde_json::from_slice(header).map_err(|_| ReadError::OtherBuild)?;
        if job.build != build || !(1..=job.shards).contains(&number) {
            return Err(ReadError::OtherBuild);
        }
        let payload = postcard::from_bytes(payload).map_err(|_| ReadError::OtherBuild)?;
        Ok(Self { job, number, code, payload })
    }
}

impl Payload {
    fn has_failure(&self) -> bool {
        match self {
            Self::Explore(part) => part.has_failure(),
            Self::Sweep(runs) => runs.iter().any(|run| run.outcome != Outcome::Completed),
        }
    }
}

/// The results of a job's shards. A shard that ran several times counts once.
#[derive(Debug)]
pub struct Results {
    pub(super) job: Job,
    code: Code,
    /// The result of each shard that has reported, by its number less one.
    shards: Vec<Option<Payload>>,
}

/// The merged result of a job's shards.
#[derive(Debug)]
pub enum Merged {
    /// The result of a search.
    Found(Box<Found>),
    /// A sweep and its runs.
    Swept(Box<Sweep>, Vec<RunOfSweep>),
}

impl Results {
    /// Creates an empty set of results for a job.
    #[must_use]
    pub fn new(job: Job) -> Self {
        Self { shards: vec![None; job.shards as usize], code: Code::default(), job }
    }

    /// Creates a result set that contains only `shard`.
    #[must_use]
    pub fn of(shard: Shard) -> Self {
        let mut results = Self { code: shard.code, ..Self::new(shard.job) };
        results.insert(shard.number, shard.payload);
        results
    }

    /// The job to which these results belong.
    #[must_use]
    pub fn job(&self) -> &Job {
        &self.job
    }

    /// Adds a shard's result.
    ///
    /// # Errors
    /// When the shard belongs to a different job, or ran different code.
    pub fn add(&mut self, shard: Shard) -> Result<(), Problems> {
        // Ignore the experiment's path, which may differ between the machines of a CI matrix.
        let mut job = shard.job;
        job.file.clone_from(&self.job.file);
        job.secrets.clone_from(&self.job.secrets);
        if let Some(theirs) = &mut job.python
            && let Some(ours) = &self.job.python
        {
            if theirs.version() != ours.version() {
                let message = format!("this shard ran with {}, and others with {}", theirs.version(), ours.version());
                return Err(Problem::new(message).next("use one version for all shards").into());
            }
            theirs.clone_from(ours);
        }
        if job != self.job {
            let message = "this shard is of another job: its experiment, options, seeds or number of shards differ";
            return Err(Problem::new(message).next("merge only the files of one job").into());
        }
        if let Err(path) = self.code.merge(shard.code) {
            let message = format!("this shard ran other code than the others: {path} differs");
            return Err(Problem::new(message).next("run all shards with the same files").into());
        }
        self.insert(shard.number, shard.payload);
        Ok(())
    }

    pub(super) fn insert(&mut self, number: u32, payload: Payload) {
        let slot = &mut self.shards[number as usize - 1];
        // With a time budget, two runs of a shard can differ. Never overwrite a result that contains a failure.
        if !slot.as_ref().is_some_and(Payload::has_failure) {
            *slot = Some(payload);
        }
    }

    /// Returns the shards that have no result yet, omitting those after a failure that stops the search.
    #[must_use]
    pub fn missing(&self) -> Vec<u32> {
        let stops_at_failure = matches!(self.job.work, Work::Explore { all: false, .. });
        let mut missing = Vec::new();
        for (number, shard) in (1..).zip(&self.shards) {
            match shard {
                None => missing.push(number),
                Some(payload) if stops_at_failure && payload.has_failure() => break,
                Some(_) => {}
            }
        }
        missing
    }

    fn has_failure(&self) -> bool {
        self.shards.iter().flatten().any(Payload::has_failure)
    }

    /// Fails if a shard is [missing](Results::missing).
    fn check_complete(&self) -> Result<(), Problems> {
        let missing = self.missing();
        if missing.is_empty() {
            return Ok(());
        }
        let numbers: Vec<String> = missing.iter().take(LISTED_MAX).map(u32::to_string).collect();
        let mut listed = numbers.join(", ");
        if missing.len() > LISTED_MAX {
            listed += ", …";
        }
        let failed = if self.has_failure() { ", and another found a failure" } else { "" };
        Err(problem(format!("{} of {} shards have not reported ({listed}){failed}", missing.len(), self.job.shards)))
    }

    /// Returns the number of completed runs. `running` gives the count for each unfinished shard. Finished shards are
    /// left out if there is a time budget, because their run count is then unknown.
    pub(super) fn progress(&self, running: impl Fn(u32) -> u64) -> u64 {
        let missing = self.missing();
        let shards = u128::from(self.job.shards);
        let finished = u128::from(self.job.runs()) * (shards - missing.len() as u128) / shards;
        let finished = if self.job.time_budget().is_some() { 0 } else { finished as u64 };
        finished.saturating_add(missing.into_iter().map(running).sum())
    }
}

impl Workbench {
    /// Runs shard `number` (1-based), or returns `None` if cancelled. Calls `progress` after each run, from any thread.
    /// `copy` is the folder of an unpacked bundle, whose files are then used in place of the job's original ones.
    ///
    /// # Errors
    /// When the job is from a different build, or its experiment has changed or cannot run.
    pub fn run_shard(
        &self,
        job: &Job,
        number: u32,
        copy: Option<&Path>,
        threads: u32,
        progress: &(dyn Fn() + Sync),
        cancel: &AtomicBool,
    ) -> Result<Option<Shard>, Problems> {
        if !(1..=job.shards).contains(&number) {
            return Err(problem(format!("the job has shards 1 to {}, and no shard {number}", job.shards)));
        }
        let began = Instant::now();
        let run_request = self.run_request_of(job, copy, false)?;
        let workbench = self.for_job(job);
        let code = match copy {
            // All copies come from one bundle, so their code cannot differ.
            Some(_) => Code::default(),
            None => Code::of(&workbench.gallery.find(&run_request.experiment)?).map_err(problem)?,
        };
        let payload = if let Some(sweep) = job.sweep(run_request.clone()) {
            let stride = (number as usize - 1, job.shards as usize);
            let runs = workbench.sweep_strided(&sweep, stride, threads, &|_| progress(), cancel)?;
            Payload::Sweep(runs.into_iter().map(StoredRun::from).collect())
        } else {
            let request = SearchRequest { threads, ..job.search_request(run_request) };
            let prepared = workbench.prepare_search(&request)?;
            let search = prepared.search()?.time_budget(request.time_left(began)).watch(|_| progress(), cancel);
            let part = match job.seeds_of(number) {
                Some(seeds) => search.run_part(seeds),
                None => Part::default(),
            };
            Payload::Explore(Box::new(part))
        };
        if cancel.load(Ordering::Relaxed) {
            return Ok(None);
        }
        Ok(Some(Shard { job: job.without_secrets(), number, code, payload }))
    }

    /// Merges the results of a job. A search's failure is shrunk and explained locally, within `time_budget`, and saved
    /// in `failures`. `copy` is the [folder](super::Array::files) that holds a copy of the job's files.
    ///
    /// # Errors
    /// When a shard is [missing](Results::missing), unless `cancel` is set; or when the experiment has changed.
    pub fn merge(
        &self,
        results: Results,
        copy: Option<&Path>,
        failures: &Path,
        time_budget: Option<Duration>,
        progress: impl Fn(Step<'_>) + Sync,
        cancel: &AtomicBool,
    ) -> Result<Merged, Problems> {
        if !cancel.load(Ordering::Relaxed) {
            results.check_complete()?;
        }
        if matches!(results.job.work, Work::Explore { .. }) && results.has_failure() {
            // The failing seed is rerun locally, which requires the job's Python version.
            results.job.select_python(None)?;
        }
        let Results { job, shards, .. } = results;
        let mut parts = Vec::new();
        let mut runs = Vec::new();
        for payload in shards.into_iter().flatten() {
            match payload {
                Payload::Explore(part) => parts.push(*part),
                Payload::Sweep(stored) => runs.extend(stored.into_iter().map(RunOfSweep::from)),
            }
        }
        if let Some(sweep) = job.sweep(job.run_request(job.experiment.clone())) {
            runs.sort_by_key(|run| (run.point, run.seed));
            return Ok(Merged::Swept(Box::new(sweep), runs));
        }
        let run_request = self.run_request_of(&job, copy, true)?;
        let request = SearchRequest { failures: failures.into(), time_budget, ..job.search_request(run_request) };
        let prepared = self.for_job(&job).prepare_search(&request)?;
        let findings = prepared.watched_search(&progress, cancel)?.merge(parts);
        Ok(Merged::Found(Box::new(prepared.conclude(findings)?)))
    }
}

impl Job {
    /// Returns the request for this job's whole search, of which each shard runs some seeds.
    pub(super) fn search_request(&self, run_request: RunRequest) -> SearchRequest {
        let request = SearchRequest::new(run_request, self.seeds.clone());
        match self.work {
            Work::Explore { is_guided, all, time_budget } => {
                SearchRequest { is_guided, keep_going: all, time_budget, ..request }
            }
            Work::Sweep { .. } => request,
        }
    }
}

impl From<RunOfSweep> for StoredRun {
    fn from(run: RunOfSweep) -> Self {
        let mut measures = Vec::new();
        for (name, unit, value) in run.measures {
            measures.push(StoredMeasure { name, unit: unit.into(), value });
        }
        Self { point: run.point, seed: run.seed, outcome: run.outcome, error: run.error, measures }
    }
}

impl From<StoredRun> for RunOfSweep {
    fn from(run: StoredRun) -> Self {
        let mut measures = Vec::new();
        for StoredMeasure { name, unit, value } in run.measures {
            let unit = crate::sweep::UNITS.into_iter().find(|known| *known == unit).unwrap_or_default();
            measures.push((name, unit, value));
        }
        Self { point: run.point, seed: run.seed, outcome: run.outcome, error: run.error, measures }
    }
}

/// postcard cannot read a struct that leaves out a field.
#[test]
fn a_cell_of_the_table_survives_its_encoding() {
    let cell = rumormill_search::Cell::default();
    let bytes = postcard::to_vec(&cell).unwrap();
    assert_eq!(postcard::from_bytes::<rumormill_search::Cell>(&bytes).unwrap(), cell);
}
