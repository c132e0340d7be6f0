//! A search or a sweep, divided into shards.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rumormill_experiment::{ComposeOptions, Experiment, Problem, Problems, ProgramKind, Values};
use rumormill_programs::python::{self, Interpreter};
use serde::{Deserialize, Serialize};

use super::bundle::{self, Bundle};
use super::containers::Containers;
use super::images::Images;
use super::problem;
use crate::{Mode, RunRequest, Sweep, Workbench};

/// The maximum number of shards, chosen to fit Slurm's default job array limit.
pub const SHARDS_MAX: u32 = 1_000;

/// The kind of job: a search or a sweep.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Work {
    /// A search over seeds. Each shard runs a contiguous range of them.
    Explore {
        /// See [`SearchRequest::is_guided`](crate::SearchRequest::is_guided).
        is_guided: bool,
        /// Whether the search continues after a failure.
        all: bool,
        /// The wall-clock time limit of each shard.
        time_budget: Option<Duration>,
    },
    /// A sweep. Its runs are assigned to the shards round-robin.
    Sweep {
        /// The parameter to vary.
        parameter: String,
        /// The values to try.
        points: Vec<serde_json::Value>,
    },
}

/// The specification that all shards of a search or a sweep share.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Job {
    pub(super) build: String,
    /// The experiment's name or path, as given by the user.
    pub(super) experiment: String,
    pub(super) file: Option<PathBuf>,
    pub(super) fingerprint: String,
    /// The interpreter of a Python protocol.
    pub(super) python: Option<Interpreter>,
    #[serde(default, skip_serializing_if = "Images::is_empty")]
    pub(super) images: Images,
    /// The values of the experiment's secrets, in a job that is shipped with its files.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) secrets: BTreeMap<String, String>,
    #[serde(default, skip_serializing_if = "ComposeOptions::is_empty")]
    compose: ComposeOptions,
    values: Values,
    mode: Mode,
    check: Option<Vec<String>>,
    time_limit: Option<Duration>,
    peers_per_process: u32,
    pub(super) seeds: RangeInclusive<u64>,
    pub(super) work: Work,
    pub(super) shards: u32,
}

/// Returns this machine's Python interpreter, if the experiment's protocol is written in Python.
pub(crate) fn interpreter_of(experiment: &Experiment) -> Option<Interpreter> {
    if experiment.program()?.kind == ProgramKind::Python { Interpreter::current() } else { None }
}

impl Workbench {
    /// Validates a search or a sweep, and returns it as a job with a single shard.
    ///
    /// # Errors
    /// When the request is invalid, by the same rules as for a local run.
    pub fn job(&self, run_request: &RunRequest, seeds: RangeInclusive<u64>, work: Work) -> Result<Job, Problems> {
        let experiment = self.gallery.find(&run_request.experiment)?;
        let RunRequest { values, mode, check, time_limit, peers_per_process, .. } = run_request.clone();
        let mut job = Job {
            build: rumormill_net::cluster::build().map_err(problem)?.into(),
            experiment: run_request.experiment.clone(),
            file: bundle::file_of(&experiment),
            fingerprint: String::new(),
            python: interpreter_of(&experiment),
            images: Images::new(),
            secrets: BTreeMap::new(),
            compose: self.gallery.compose_options().clone(),
            values,
            mode,
            check,
            time_limit,
            peers_per_process,
            seeds,
            work,
            shards: 1,
        };
        match job.sweep(run_request.clone()) {
            Some(sweep) => drop(self.check_sweep(&sweep)?),
            None => drop(self.prepare_search(&job.search_request(run_request.clone()))?),
        }
        job.images = Containers::of(&experiment).map_err(problem)?.images;
        job.fingerprint = job.fingerprint_of(&experiment)?;
        Ok(job)
    }

    /// Returns a workbench that reads a Compose file as the job's submitter did, and has the job's secrets.
    #[must_use]
    pub fn for_job(&self, job: &Job) -> Self {
        let workbench = self.clone().with_compose_options(job.compose.clone());
        Self { registry: workbench.registry.with_secrets(job.secrets.clone()), ..workbench }
    }

    /// Builds the job's run request for this machine. Uses the first experiment that matches the job's fingerprint,
    /// trying the name that the user gave, then the original path, then the unpacked bundle `copy`.
    pub(super) fn run_request_of(
        &self,
        job: &Job,
        copy: Option<&Path>,
        may_use_original: bool,
    ) -> Result<RunRequest, Problems> {
        let ours = rumormill_net::cluster::build().map_err(problem)?;
        if job.build != ours {
            let message = format!("the job is of a different build ({}) than this program ({ours})", job.build);
            return Err(Problem::new(message).next("use one executable for all shards and for the merge").into());
        }
        let gallery = self.for_job(job).gallery;
        for name in job.experiment_names(copy, may_use_original) {
            if let Ok(experiment) = gallery.find(&name)
                && job.fingerprint_of(&experiment).is_ok_and(|fingerprint| fingerprint == job.fingerprint)
            {
                return Ok(job.run_request(name));
            }
        }
        let message = format!("the experiment {} is missing, or has changed since the job began", job.experiment);
        Err(Problem::new(message).next("restore it and the files that it names").into())
    }

    /// Returns the job as it is sent to other hosts, with its secrets, and the files that go with it.
    pub(super) fn bundle_of(&self, job: &Job, copy: Option<&Path>) -> Result<(Job, Bundle), Problems> {
        let workbench = self.for_job(job);
        let experiment = workbench.gallery.find(&self.run_request_of(job, copy, true)?.experiment)?;
        let bundle = Bundle::of(&experiment, &job.all_values(&experiment)).map_err(problem)?;
        let mut secrets = BTreeMap::new();
        if let Some(program) = experiment.program() {
            let given = &workbench.registry.given_secrets;
            let (_, found, _) =
                program.arguments_with_secrets(&program.folder, &BTreeMap::new(), given).map_err(Problem::new)?;
            secrets.extend(found.values.into_iter().map(|(reference, secret)| (reference, secret.value)));
        }
        Ok((Job { file: bundle::file_of(&experiment), secrets, ..job.clone() }, bundle))
    }
}

impl Job {
    pub(super) fn without_secrets(&self) -> Self {
        Self { secrets: BTreeMap::new(), ..self.clone() }
    }

    /// Returns the names under which this machine may have the job's experiment, in the order in which they are tried.
    fn experiment_names(&self, copy: Option<&Path>, may_use_original: bool) -> Vec<String> {
        let Some(file) = &self.file else { return vec![self.experiment.clone()] };
        let mut names = Vec::new();
        if may_use_original || copy.is_none() {
            names.push(self.experiment.clone());
            names.push(file.to_string_lossy().into_owned());
        }
        if let Some(root) = copy {
            let shipped = bundle::source_file(file, &self.images);
            names.push(bundle::unpacked_path(root, &shipped).to_string_lossy().into_owned());
        }
        names
    }

    /// Splits the job into `shards` shards, some of which may be empty.
    #[must_use]
    pub fn in_shards(self, shards: u32) -> Self {
        Self { shards: shards.clamp(1, SHARDS_MAX), ..self }
    }

    /// The number of shards.
    #[must_use]
    pub fn shards(&self) -> u32 {
        self.shards
    }

    /// The number of seeds in a search, or of runs in a sweep.
    #[must_use]
    pub fn runs(&self) -> u64 {
        let points = if let Work::Sweep { points, .. } = &self.work { points.len() as u64 } else { 1 };
        (self.seeds.end() - self.seeds.start()).saturating_add(1).saturating_mul(points)
    }

    /// The wall-clock time limit of each shard of a search.
    #[must_use]
    pub fn time_budget(&self) -> Option<Duration> {
        if let Work::Explore { time_budget, .. } = self.work { time_budget } else { None }
    }

    /// Returns the experiment's name, sanitized for use in file names.
    #[must_use]
    pub fn name(&self) -> String {
        let name = self.experiment.rsplit('/').next().unwrap_or_default().trim_end_matches(".star");
        name.replace(|letter: char| !letter.is_alphanumeric() && letter != '_', "-").trim_start_matches('-').into()
    }

    /// Returns the seeds of a search's shard (1-based), or `None` if the shard is empty.
    pub(super) fn seeds_of(&self, shard: u32) -> Option<RangeInclusive<u64>> {
        let start = self.first_seed_after(shard - 1);
        let end = self.first_seed_after(shard);
        if start < end { Some(start as u64..=(end - 1) as u64) } else { None }
    }

    /// Returns the first seed that follows those of the first `shards` shards. After the last, that may exceed `u64`.
    fn first_seed_after(&self, shards: u32) -> u128 {
        let count = u128::from(self.seeds.end() - self.seeds.start()) + 1;
        u128::from(*self.seeds.start()) + (count * u128::from(shards)).div_ceil(self.shards.into())
    }

    /// Selects the job's Python version for this process, because the same seed can behave differently across versions.
    pub(super) fn select_python(&self, named: Option<&str>) -> Result<(), Problems> {
        let Some(wanted) = &self.python else { return Ok(()) };
        let advice =
            format!("name {} with RUMORMILL_PYTHON, or for other hosts with --remote-python", wanted.version());
        python::select(&wanted.find_equivalent(named).map_err(|why| Problem::new(why).next(advice))?);
        Ok(())
    }

    pub(super) fn run_request(&self, experiment: String) -> RunRequest {
        let Self { values, mode, check, time_limit, peers_per_process, .. } = self.clone();
        RunRequest { values, mode, check, time_limit, peers_per_process, ..RunRequest::new(experiment) }
    }

    pub(super) fn sweep(&self, run_request: RunRequest) -> Option<Sweep> {
        let Work::Sweep { parameter, points } = self.work.clone() else { return None };
        Some(Sweep { run_request, parameter, points, seeds: self.seeds.clone() })
    }

    /// Returns every combination of parameter values that the job runs.
    fn all_values(&self, experiment: &Experiment) -> Vec<Values> {
        let Work::Sweep { parameter, points } = &self.work else { return experiment.variants(&self.values) };
        let mut all = Vec::new();
        for point in points {
            let mut values = self.values.clone();
            values.insert(parameter.clone(), point.clone());
            all.push(values);
        }
        all
    }

    fn fingerprint_of(&self, experiment: &Experiment) -> Result<String, Problems> {
        bundle::fingerprint(experiment, &self.all_values(experiment)).map_err(problem)
    }
}
