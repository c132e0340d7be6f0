//! Runs one shard, stores its result, and merges the results of a job.
//!
//! A shard file consists of the line `rumormill shard 1`, a JSON line with the job, the shard number and the
//! hashes of its code, the postcard-encoded result, and a BLAKE3 hash of the preceding bytes.

use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};

use rumormill_core::Outcome;
use rumormill_experiment::{Problem, Problems};
use rumormill_sim::search::Part;
use serde::{Deserialize, Serialize};

use super::code::Code;
use super::{Job, Work, problem};
use crate::{Effort, Found, RunOfSweep, Search, Step, Sweep, Workbench};

/// The extension of a shard's file.
pub const EXTENSION: &str = "shard";

const MAGIC: &[u8] = b"rumormill shard 1\n";

/// A deserializable form of [`RunOfSweep`].
type SweepRun = (usize, u64, Outcome, Vec<(String, String, f64)>);

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum Payload {
    Explore(Box<Part>),
    Sweep(Vec<SweepRun>),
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
        let invalid = |why: &str| problem(format!("{}: {why}", path.display()));
        let bytes = std::fs::read(path).map_err(|error| invalid(&error.to_string()))?;
        if !bytes.starts_with(MAGIC) {
            return Err(invalid("this is not a shard's result of this version; --shard I/N writes one"));
        }
        let intact = bytes.split_last_chunk().filter(|(content, hash)| blake3::hash(content) == **hash);
        let (content, _) = intact.ok_or_else(|| invalid("the file is incomplete or damaged; run that shard again"))?;
        let mut parts = content.splitn(3, |byte| *byte == b'\n').skip(1);
        let ours = rumormill_net::cluster::build().map_err(problem)?;
        let header = parts.next().and_then(|header| serde_json::from_slice::<(Job, u32, Code)>(header).ok());
        let header = header.filter(|(job, number, _)| job.build == ours && (1..=job.shards).contains(number));
        let ((job, number, code), payload) = (header
            .zip(parts.next().and_then(|bytes| postcard::from_bytes(bytes).ok())))
        .ok_or_else(|| invalid("a different build wrote it; use one executable for all shards and for the merge"))?;
        Ok(Self { job, number, code, payload })
    }
}

impl Payload {
    fn has_failure(&self) -> bool {
        match self {
            Self::Explore(part) => part.has_failure(),
            Self::Sweep(runs) => runs.iter().any(|(_, _, outcome, _)| *outcome != Outcome::Completed),
        }
    }
}

/// The results of a job's shards. A shard that ran several times counts once.
#[derive(Debug)]
pub struct Results {
    pub(super) job: Job,
    code: Code,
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
        if let Some((theirs, ours)) = job.python.as_mut().zip(self.job.python.as_ref()) {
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
        let stops = matches!(self.job.work, Work::Explore { all: false, .. });
        let needed =
            self.shards.iter().take_while(|shard| !(stops && shard.as_ref().is_some_and(Payload::has_failure)));
        (1..).zip(needed).filter(|(_, shard)| shard.is_none()).map(|(number, _)| number).collect()
    }

    /// Returns the number of completed runs. `running` gives the count for each unfinished shard. Finished shards are
    /// left out if there is a time budget, because their run count is then unknown.
    pub(super) fn progress(&self, running: impl Fn(u32) -> u64) -> u64 {
        let (missing, shards) = (self.missing(), u128::from(self.job.shards));
        let finished = u128::from(self.job.runs()) * (shards - missing.len() as u128) / shards;
        let finished = if self.job.time_budget().is_some() { 0 } else { finished as u64 };
        finished.saturating_add(missing.into_iter().map(running).sum())
    }
}

impl Workbench {
    /// Runs shard `number` (1-based), or returns `None` if cancelled. Calls `progress` after each run, from any thread.
    ///
    /// # Errors
    /// When the job is from a different build, or its experiment has changed or cannot run.
    pub fn run_shard(
        &self,
        job: &Job,
        number: u32,
        threads: u32,
        progress: impl Fn() + Sync,
        cancel: &AtomicBool,
    ) -> Result<Option<Shard>, Problems> {
        self.run_shard_from(job, number, None, threads, &progress, cancel)
    }

    /// Like `run_shard`, but uses the files in the unpacked bundle `copy`.
    pub(super) fn run_shard_from(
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
        let order = self.order_of(job, copy, false)?;
        // All copies come from one bundle.
        let code = match copy {
            Some(_) => Code::default(),
            None => Code::of(&self.for_job(job).gallery.find(&order.experiment)?).map_err(problem)?,
        };
        let payload = if let Some(sweep) = job.sweep(order.clone()) {
            let stride = (number as usize - 1, job.shards as usize);
            let runs = self.sweep_strided(&sweep, stride, threads, &|_| progress(), cancel)?;
            let owned = |(name, unit, value): (String, &str, f64)| (name, unit.into(), value);
            let run =
                |run: RunOfSweep| (run.point, run.seed, run.outcome, run.measures.into_iter().map(owned).collect());
            Payload::Sweep(runs.into_iter().map(run).collect())
        } else {
            let (prepared, (search, effort)) =
                (self.prepare_search(&order, *job.seeds.start())?, search(job, threads, Path::new("")));
            let search = prepared.search(&search, effort)?.watch(|_| progress(), cancel);
            Payload::Explore(job.seeds_of(number).map(|seeds| Box::new(search.run_part(seeds))).unwrap_or_default())
        };
        Ok((!cancel.load(Ordering::Relaxed)).then(|| Shard { job: job.without_secrets(), number, code, payload }))
    }

    /// Merges the results of a job. A search's first failure is shrunk locally and saved in `failures`. `copy` is the
    /// [folder](super::Array::files) that holds a copy of the job's files.
    ///
    /// # Errors
    /// When a shard is [missing](Results::missing), unless `cancel` is set; or when the experiment has changed.
    pub fn merge(
        &self,
        results: Results,
        copy: Option<&Path>,
        failures: &Path,
        progress: impl Fn(Step) + Sync,
        cancel: &AtomicBool,
    ) -> Result<Merged, Problems> {
        self.merge_within(results, copy, failures, None, progress, cancel)
    }

    /// Like [`Workbench::merge`], with a time budget for shrinking and explaining.
    ///
    /// # Errors
    /// The same.
    pub fn merge_within(
        &self,
        results: Results,
        copy: Option<&Path>,
        failures: &Path,
        time_budget: Option<std::time::Duration>,
        progress: impl Fn(Step) + Sync,
        cancel: &AtomicBool,
    ) -> Result<Merged, Problems> {
        let missing = results.missing();
        let Results { job, shards, .. } = results;
        if !missing.is_empty() && !cancel.load(Ordering::Relaxed) {
            let listed: Vec<String> = missing.iter().take(20).map(u32::to_string).collect();
            let (count, more) = (missing.len(), if missing.len() > 20 { ", …" } else { "" });
            let failed =
                if shards.iter().flatten().any(Payload::has_failure) { ", and another found a failure" } else { "" };
            let message =
                format!("{count} of {} shards have not reported ({}{more}){failed}", job.shards, listed.join(", "));
            return Err(problem(message));
        }
        if matches!(job.work, Work::Explore { .. }) && shards.iter().flatten().any(Payload::has_failure) {
            // The failing seed is rerun locally, which requires the job's Python version.
            job.select_python(None)?;
        }
        let (mut parts, mut runs) = (Vec::new(), Vec::new());
        for payload in shards.into_iter().flatten() {
            match payload {
                Payload::Explore(part) => parts.push(*part),
                Payload::Sweep(some) => runs.extend(some.into_iter().map(sweep_run)),
            }
        }
        if let Some(sweep) = job.sweep(job.order(job.experiment.clone())) {
            runs.sort_by_key(|run| (run.point, run.seed));
            return Ok(Merged::Swept(Box::new(sweep), runs));
        }
        let (order, (search, effort)) = (self.order_of(&job, copy, true)?, search(&job, 1, failures));
        let effort = Effort { time_budget, ..effort };
        let found = self.for_job(&job).explore_by(&order, &search, effort, &progress, cancel, &mut |search| {
            search.merge(std::mem::take(&mut parts))
        });
        Ok(Merged::Found(Box::new(found?)))
    }
}

fn search<'a>(job: &Job, threads: u32, folder: &'a Path) -> (Search<'a>, Effort) {
    let (all, effort) = match job.work {
        Work::Explore { is_guided, all, time_budget } => (all, Effort { time_budget, is_guided, seeds_min: None }),
        Work::Sweep { .. } => (true, Effort::default()),
    };
    (Search { seeds: job.seeds.clone(), threads, folder, all }, effort)
}

fn sweep_run((point, seed, outcome, measures): SweepRun) -> RunOfSweep {
    let unit = |unit: &str| crate::sweep::UNITS.into_iter().find(|known| *known == unit).unwrap_or_default();
    let measures = measures.into_iter().map(|(name, name_of_unit, value)| (name, unit(&name_of_unit), value)).collect();
    RunOfSweep { point, seed, outcome, measures }
}
