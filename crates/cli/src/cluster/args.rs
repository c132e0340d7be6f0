//! Command-line options for running on a Slurm or SSH cluster.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use rumormill_experiment::Problem;
use rumormill_run::cluster::{Cluster, Engine, SHARDS_MAX};

use crate::args::{JsonArgs, positive_duration};

/// Where `run` and `explore` run.
#[derive(Args, Clone, Debug)]
#[command(next_help_heading = "Other hosts")]
pub(crate) struct ClusterArgs {
    /// Run on a cluster: slurm, or ssh://host1,host2
    #[arg(long, value_name = "ENGINE")]
    pub(crate) on: Option<Engine>,
    /// Number of hosts [default: all that --on ssh names; for Slurm, required with --as cluster]
    #[arg(long, value_name = "N", requires = "on", value_parser = clap::value_parser!(u32).range(1..))]
    pub(crate) hosts: Option<u32>,
    /// Number of shards of a search or sweep [default: two for each task that Slurm can run at once, within its
    /// limits, or eight for each SSH host]
    #[arg(long, value_name = "N", requires = "on", value_parser = clap::value_parser!(u32).range(1..=i64::from(SHARDS_MAX)))]
    pub(crate) shards: Option<u32>,
    /// Submit the Slurm job and return; see `rumormill collect`
    #[arg(long, requires = "on")]
    pub(crate) detach: bool,
    /// The Slurm partition
    #[arg(long, value_name = "NAME", requires = "on")]
    partition: Option<String>,
    /// The Slurm account
    #[arg(long, value_name = "NAME", requires = "on")]
    account: Option<String>,
    /// Slurm's time limit for each task, as in 2h
    #[arg(long, value_name = "DURATION", requires = "on", value_parser = positive_duration)]
    job_time: Option<Duration>,
    /// Another option for sbatch and srun, as in --slurm-option=--mem=4G; repeatable
    #[arg(long, value_name = "OPTION", requires = "on", allow_hyphen_values = true)]
    slurm_option: Vec<String>,
    /// Use this installation of the same build on the hosts, instead of copying this program there
    #[arg(long, value_name = "PATH", requires = "on")]
    remote_binary: Option<String>,
    /// The Python interpreter on the hosts [default: this machine's virtual environment if they have it, or python3]
    #[arg(long, value_name = "PATH", requires = "on")]
    remote_python: Option<String>,
    /// Run only shard I of N here, and write its result to a file for `rumormill merge`
    #[arg(long, value_name = "I/N", conflicts_with = "on", value_parser = shard)]
    pub(crate) shard: Option<ShardNumber>,
}

/// The value of `--shard`: one of `total` shards, numbered from 1.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ShardNumber {
    pub(super) number: u32,
    pub(super) total: u32,
}

impl ClusterArgs {
    /// Returns the cluster selected by `--on`. Each Slurm task gets `threads` CPUs.
    pub(crate) fn cluster(&self, threads: Option<u32>) -> Result<Option<Cluster>, Problem> {
        let Some(engine) = self.on.clone() else { return Ok(None) };
        let mut cluster = Cluster::new(engine);
        cluster.slurm_options = self.slurm_options();
        cluster.hosts = self.hosts;
        cluster.cpus = threads.map(|threads| threads.clamp(1, 256));
        cluster.partition.clone_from(&self.partition);
        cluster.remote_binary.clone_from(&self.remote_binary);
        cluster.remote_python.clone_from(&self.remote_python);
        if cluster.engine != Engine::Slurm
            && (self.detach || cluster.partition.is_some() || !cluster.slurm_options.is_empty())
        {
            let message = "--detach, --partition, --account, --job-time and --slurm-option need --on slurm";
            return Err(Problem::field("on", message));
        }
        if let Some(option) = self.slurm_option.iter().find(|option| !option.starts_with('-')) {
            return Err(Problem::field("slurm-option", format!("\"{option}\" is not an option"))
                .next("write --slurm-option=--mem=4G"));
        }
        Ok(Some(cluster))
    }

    /// Returns the options that are passed on to `sbatch` and `srun`.
    fn slurm_options(&self) -> Vec<String> {
        let mut options = Vec::new();
        if let Some(name) = &self.account {
            options.push(format!("--account={name}"));
        }
        if let Some(time) = self.job_time {
            let minutes = time.as_secs().div_ceil(60).max(1);
            options.push(format!("--time={minutes}"));
        }
        options.extend_from_slice(&self.slurm_option);
        options
    }
}

/// What to do with the result of a job.
#[derive(Args, Clone, Debug)]
pub(crate) struct ReportArgs {
    /// The folder in which a search's failing run is saved as an experiment
    #[arg(long, value_name = "DIR", default_value = "failures")]
    pub(crate) failures: PathBuf,
    /// Write a sweep's results to this file, one row per run
    #[arg(long, value_name = "FILE")]
    pub(crate) csv: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) findings: FindingArgs,
    #[command(flatten)]
    pub(crate) json: JsonArgs,
}

/// How the result of a search is told.
#[derive(Args, Clone, Debug, Default)]
pub(crate) struct FindingArgs {
    /// Also print every step of a failure
    #[arg(long)]
    pub(crate) steps: bool,
    /// Also print the counters of the search and of shrinking
    #[arg(long)]
    pub(crate) verbose: bool,
    /// Also write a search's result to this file, as a self-contained HTML page
    #[arg(long, value_name = "FILE", value_parser = report_file)]
    pub(crate) report: Option<PathBuf>,
    /// Call findings new, ongoing or gone by this report [default: the file that --report replaces]
    #[arg(long, value_name = "FILE")]
    pub(crate) previous: Option<PathBuf>,
    /// Pass despite the finding of this name; repeatable, and implies --keep-going
    #[arg(long, value_name = "NAME")]
    pub(crate) accept: Vec<String>,
    /// Also write a search's result to this file, as JUnit XML
    #[arg(long, value_name = "FILE", value_parser = junit_file)]
    pub(crate) junit: Option<PathBuf>,
}

/// Why a path is not accepted for a search's output.
#[derive(Debug, thiserror::Error)]
enum OutputFileError {
    #[error("name a file that ends in .{0}, such as report.{0}")]
    WrongExtension(&'static str),
    #[error("there is no folder {}; create it first", .0.display())]
    NoFolder(PathBuf),
}

fn report_file(text: &str) -> Result<PathBuf, OutputFileError> {
    output_file(text, "html")
}

fn junit_file(text: &str) -> Result<PathBuf, OutputFileError> {
    output_file(text, "xml")
}

/// Parses the path of an output, so that a wrong one is rejected before the search has spent its time. Requiring an
/// extension keeps a slip such as `--report compose.yaml` from overwriting an input.
fn output_file(text: &str, extension: &'static str) -> Result<PathBuf, OutputFileError> {
    let path = PathBuf::from(text);
    if path.extension().is_none_or(|found| found != extension) || path.is_dir() {
        return Err(OutputFileError::WrongExtension(extension));
    }
    if let Some(folder) = path.parent()
        && !folder.as_os_str().is_empty()
        && !folder.is_dir()
    {
        return Err(OutputFileError::NoFolder(folder.into()));
    }
    Ok(path)
}

#[derive(Debug, thiserror::Error)]
#[error("write for example 3/8; shards are numbered from 1, and there are at most {SHARDS_MAX}")]
struct InvalidShard;

fn shard(text: &str) -> Result<ShardNumber, InvalidShard> {
    if let Some((number, total)) = text.split_once('/')
        && let Ok(number) = number.trim().parse()
        && let Ok(total) = total.trim().parse()
        && (1..=total).contains(&number)
        && total <= SHARDS_MAX
    {
        return Ok(ShardNumber { number, total });
    }
    Err(InvalidShard)
}
