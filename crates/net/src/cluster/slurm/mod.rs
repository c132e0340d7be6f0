//! Wrappers around the Slurm commands that query the cluster's capacity and manage job arrays.

use std::collections::BTreeMap;
use std::io::{self, Write as _};
use std::os::unix::process::CommandExt as _;
use std::process::{Command, Stdio};

use super::{Cluster, ClusterError};

/// The error that squeue prints for a job that the controller has purged.
const UNKNOWN_JOB: &str = "Invalid job id";

/// Runs one of Slurm's commands, and returns its output.
fn run(program: &'static str, arguments: &[String], input: &str) -> Result<String, ClusterError> {
    let mut command = Command::new(program);
    // Use a separate process group, so that Ctrl-C cannot kill `sbatch` before it prints the job ID.
    command.args(arguments).process_group(0).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    // Unset the environment variables that would change the output, hide jobs, or select the wrong cluster.
    for (name, _) in std::env::vars_os() {
        let is_filter = ["SQUEUE_", "SINFO_", "SCANCEL_"].iter().any(|it| name.to_string_lossy().starts_with(it));
        if is_filter || name == "SLURM_CLUSTERS" && program != "sbatch" {
            command.env_remove(name);
        }
    }
    let mut child = command.spawn().map_err(|source| ClusterError::Missing { program, source })?;
    let _ = child.stdin.take().map(|mut stdin| stdin.write_all(input.as_bytes()));
    let output = child.wait_with_output()?;
    if !output.status.success() {
        return Err(ClusterError::Refused(format!(
            "{program} failed: {}",
            String::from_utf8_lossy(&output.stderr).trim()
        )));
    }
    Ok(String::from_utf8_lossy(&output.stdout).into())
}

/// Returns the options common to `sbatch` and `srun`.
pub(super) fn options(cluster: &Cluster) -> Vec<String> {
    let partition = cluster.partition.iter().map(|name| format!("--partition={name}"));
    let cpus = cluster.cpus.iter().map(|count| format!("--cpus-per-task={count}"));
    partition.chain(cpus).chain(cluster.slurm_options.iter().cloned()).collect()
}

/// Returns the last value that the user gave for a Slurm option, in its long, abbreviated or single-letter form.
fn option(cluster: &Cluster, long: &str, letter: char) -> Option<String> {
    options(cluster).iter().rev().find_map(|option| {
        let value = match option.strip_prefix("--").and_then(|option| option.split_once('=')) {
            Some((name, value)) => (name.len() >= 4 && long.starts_with(name)).then_some(value),
            None => option.strip_prefix('-')?.strip_prefix(letter),
        };
        value.map(|value| value.trim().into())
    })
}

/// Returns the clusters that jobs are submitted to, or `None` for the local cluster.
pub(super) fn clusters(cluster: &Cluster) -> Option<String> {
    let variable = |name| std::env::var(name).ok().filter(|value| !value.is_empty());
    option(cluster, "clusters", 'M').or_else(|| variable("SLURM_CLUSTERS")).or_else(|| variable("SBATCH_CLUSTERS"))
}

pub(super) fn beyond_limits(reason: &str) -> ClusterError {
    ClusterError::Refused(format!(
        "the job would never start ({reason}); request fewer hosts or threads or a shorter --job-time, or another \
         --partition"
    ))
}

/// The CPU count of each usable node in a partition.
#[derive(Clone, Debug)]
pub struct Capacity(Vec<u32>);

impl Capacity {
    /// Queries the capacity of the configured partition, or of the default partition.
    ///
    /// # Errors
    /// When Slurm is missing or does not answer, or there is no such partition.
    pub fn of(cluster: &Cluster) -> Result<Self, ClusterError> {
        // Without --all, hidden partitions are left out, although they accept jobs.
        let mut arguments = Vec::from(["--all", "--noheader", "--Node", "--format=%P %N %c %T"].map(String::from));
        arguments.extend(clusters(cluster).map(|names| format!("--clusters={names}")));
        let nodes = run("sinfo", &arguments, "")?;
        let wanted = option(cluster, "partition", 'p').or_else(|| std::env::var("SBATCH_PARTITION").ok());
        Self::parse(&nodes, wanted.as_deref())
    }

    fn parse(nodes: &str, wanted: Option<&str>) -> Result<Self, ClusterError> {
        let (mut cpus, mut partitions, mut is_known) = (BTreeMap::new(), Vec::new(), false);
        for line in nodes.lines() {
            let [partition, node, count, state] = line.split_whitespace().collect::<Vec<_>>()[..] else { continue };
            let name = partition.trim_end_matches('*');
            partitions.extend(Some(name).filter(|name| !partitions.contains(name)));
            let is_wanted = wanted.map_or(name != partition, |wanted| wanted.split(',').any(|one| one == name));
            let is_unavailable =
                ["down", "drain", "fail", "inval", "future"].iter().any(|word| state.starts_with(word));
            is_known |= is_wanted;
            if is_wanted && !is_unavailable {
                cpus.insert(node, count.trim_end_matches('+').parse().unwrap_or(1));
            }
        }
        if !is_known {
            let missing = wanted.map_or("no default partition".into(), |name| format!("no partition {name}"));
            return Err(ClusterError::Refused(format!(
                "Slurm has {missing}; --partition takes: {}",
                partitions.join(", ")
            )));
        }
        Ok(Self(cpus.into_values().collect()))
    }

    /// The number of nodes.
    #[must_use]
    pub fn nodes(&self) -> u32 {
        self.0.len() as u32
    }

    /// The CPU count of the smallest node.
    #[must_use]
    pub fn least_cpus(&self) -> u32 {
        self.0.iter().copied().min().unwrap_or(1)
    }

    /// Returns the number of tasks with `cpus` CPUs each that can run concurrently.
    #[must_use]
    pub fn tasks(&self, cpus: u32) -> u32 {
        self.0.iter().map(|has| has / cpus.max(1)).sum()
    }

    /// Rejects a request that Slurm would queue forever.
    ///
    /// # Errors
    /// When fewer than `hosts` nodes have at least `cpus` CPUs.
    pub fn check(&self, hosts: u32, cpus: u32) -> Result<(), ClusterError> {
        let fit = self.0.iter().filter(|has| **has >= cpus).count();
        if fit >= hosts as usize {
            return Ok(());
        }
        let largest = self.0.iter().copied().max().unwrap_or(0);
        Err(ClusterError::Refused(format!(
            "the request is larger than the cluster: it needs {hosts} × {cpus} (nodes × CPUs), and the partition has at \
             most {} × {largest}; lower --hosts or --threads, or choose another --partition",
            self.nodes()
        )))
    }
}

/// Whether an error from [`submit`] means that the array exceeds `MaxArraySize` or a job submission limit.
#[must_use]
pub fn is_array_too_large(error: &str) -> bool {
    ["Invalid job array specification", "MaxSubmit", "job submit limit"].iter().any(|words| error.contains(words))
}

/// Submits a job array with these task IDs, and returns the job ID. With `--clusters`, the ID is `NUMBER;CLUSTER`.
///
/// # Errors
/// When Slurm rejects the job.
pub fn submit(cluster: &Cluster, name: &str, tasks: &[u32], script: &str) -> Result<String, ClusterError> {
    let ranges = tasks.chunk_by(|one, next| one + 1 == *next).map(|run| format!("{}-{}", run[0], run[run.len() - 1]));
    let array = format!("--array={}", ranges.collect::<Vec<_>>().join(","));
    let fixed = ["--parsable", "--requeue", "--chdir=/", "--output=/dev/null", &format!("--job-name={name}"), &array];
    let output = run("sbatch", &[fixed.map(String::from).into(), options(cluster)].concat(), script)?;
    Ok(parse_id(&output).ok_or_else(|| io::Error::other(format!("sbatch printed no job id: {output}")))?.into())
}

fn parse_id(output: &str) -> Option<&str> {
    output.lines().map(str::trim).rfind(|line| number(line).parse::<u64>().is_ok())
}

/// Returns the numeric part of a job ID, which is unique only within the job's cluster.
#[must_use]
pub fn number(id: &str) -> &str {
    id.split_once(';').map_or(id, |(number, _)| number)
}

fn cluster_option(id: &str) -> Option<String> {
    id.split_once(';').map(|(_, cluster)| format!("--clusters={cluster}"))
}

/// Returns the `scancel` arguments that cancel a job.
#[must_use]
pub fn cancel_arguments(id: &str) -> Vec<String> {
    cluster_option(id).into_iter().chain([number(id).into()]).collect()
}

/// Cancels a job, if it still exists.
pub fn cancel(id: &str) {
    let _ = run("scancel", &cancel_arguments(id), "");
}

/// The state of a job array.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct ArrayState {
    /// Whether any task is pending or running.
    pub is_active: bool,
    /// The exit codes of failed tasks that Slurm has not yet purged.
    pub exit_codes: Vec<u32>,
    /// The reason why the job can never start, if any.
    pub stuck: Option<String>,
    /// Slurm's reason why the job is pending, if no task is running.
    pub pending: Option<String>,
}

/// Queries the state of a job array.
///
/// # Errors
/// When Slurm does not answer.
pub fn state(id: &str) -> Result<ArrayState, ClusterError> {
    let fixed = ["--noheader", "--states=all", "--Format=State:20,exit_code:10,Reason:200"];
    let mut arguments = Vec::from(fixed.map(String::from));
    arguments.extend(cluster_option(id).into_iter().chain([format!("--jobs={}", number(id))]));
    match run("squeue", &arguments, "") {
        Err(ClusterError::Refused(why)) if why.contains(UNKNOWN_JOB) => Ok(ArrayState::default()),
        tasks => Ok(parse_state(&tasks?)),
    }
}

fn parse_state(tasks: &str) -> ArrayState {
    const ENDED: [&str; 9] = [
        "COMPLETED",
        "FAILED",
        "CANCELLED",
        "TIMEOUT",
        "NODE_FAIL",
        "OUT_OF_MEMORY",
        "PREEMPTED",
        "BOOT_FAIL",
        "DEADLINE",
    ];
    let (mut array, mut is_running) = (ArrayState::default(), false);
    for line in tasks.lines().filter(|line| !line.starts_with("CLUSTER:")) {
        let mut words = line.split_whitespace().peekable();
        let Some(state) = words.next() else { continue };
        // The exit code column can be empty.
        let code = words.next_if(|word| exit_code(word).is_some()).and_then(exit_code);
        let reason = words.collect::<Vec<_>>().join(" ");
        array.is_active |= !ENDED.contains(&state);
        array.exit_codes.extend(code.filter(|_| state == "FAILED"));
        is_running |= state == "RUNNING";
        if state == "PENDING" && !["", "None"].contains(&&*reason) {
            if ["PartitionTimeLimit", "PartitionNodeLimit", "PartitionConfig"].contains(&&*reason) {
                array.stuck = Some(beyond_limits(&reason).to_string());
            }
            array.pending = Some(reason);
        }
    }
    array.pending.take_if(|_| is_running);
    array
}

/// Parses an exit code. Slurm 22.05 prints the raw `wait` status, and later versions print `CODE:SIGNAL`.
fn exit_code(text: &str) -> Option<u32> {
    match text.split_once(':') {
        Some((code, _)) => code.parse().ok(),
        None => text.parse::<u32>().ok().map(|status| status >> 8),
    }
}

#[cfg(test)]
mod tests;
