//! Slurm's commands: the size of the cluster, and job arrays.

use std::collections::BTreeMap;
use std::io::{self, Write as _};
use std::os::unix::process::CommandExt as _;
use std::process::{Command, Stdio};

use super::{Cluster, ClusterError};

/// Runs one of Slurm's commands, and returns its output.
fn run(program: &'static str, arguments: &[String], input: &str) -> Result<String, ClusterError> {
    let mut command = Command::new(program);
    // Ctrl-C must not end sbatch between the submission and its reply.
    command.args(arguments).process_group(0).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    // These would change the output, or hide jobs.
    for (name, _) in std::env::vars_os() {
        if name.to_str().is_some_and(|name| name.starts_with("SQUEUE_") || name.starts_with("SINFO_")) {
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

/// The options that `sbatch` and `srun` share.
pub(super) fn options(cluster: &Cluster) -> Vec<String> {
    let partition = cluster.partition.iter().map(|name| format!("--partition={name}"));
    let cpus = cluster.cpus.iter().map(|count| format!("--cpus-per-task={count}"));
    partition.chain(cpus).chain(cluster.slurm_options.iter().cloned()).collect()
}

pub(super) fn beyond_limits(reason: &str) -> ClusterError {
    ClusterError::Refused(format!(
        "the job would never start ({reason}); request fewer hosts or threads or a shorter --job-time, or another \
         --partition"
    ))
}

/// The CPUs of each node of a partition that can run jobs.
#[derive(Clone, Debug)]
pub struct Capacity(Vec<u32>);

impl Capacity {
    /// Asks for the cluster's partition, or the default one.
    ///
    /// # Errors
    /// When Slurm is missing or does not answer, or there is no such partition.
    pub fn of(cluster: &Cluster) -> Result<Self, ClusterError> {
        let nodes = run("sinfo", &["--noheader", "--Node", "--format=%P %N %c %T"].map(String::from), "")?;
        let wanted = cluster.partition.clone().or_else(|| std::env::var("SBATCH_PARTITION").ok());
        Self::parse(&nodes, wanted.as_deref())
    }

    fn parse(nodes: &str, wanted: Option<&str>) -> Result<Self, ClusterError> {
        let (mut cpus, mut partitions, mut is_known) = (BTreeMap::new(), Vec::new(), false);
        for line in nodes.lines() {
            let [partition, node, count, state] = line.split_whitespace().collect::<Vec<_>>()[..] else { continue };
            let name = partition.trim_end_matches('*');
            partitions.extend(Some(name).filter(|name| !partitions.contains(name)));
            let is_wanted = wanted.map_or(name != partition, |wanted| wanted.split(',').any(|one| one == name));
            let is_out = ["down", "drain", "fail", "inval", "future"].iter().any(|word| state.starts_with(word));
            is_known |= is_wanted;
            if is_wanted && !is_out {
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

    /// The CPUs of the smallest node.
    #[must_use]
    pub fn least_cpus(&self) -> u32 {
        self.0.iter().copied().min().unwrap_or(1)
    }

    /// How many tasks with this many CPUs can run at once.
    #[must_use]
    pub fn tasks(&self, cpus: u32) -> u32 {
        self.0.iter().map(|has| has / cpus.max(1)).sum()
    }

    /// Refuses a request that Slurm would queue for ever.
    ///
    /// # Errors
    /// When fewer than `hosts` nodes have this many CPUs.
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

/// Submits a job array with these task ids, and returns the job's id.
///
/// # Errors
/// When Slurm refuses it.
pub fn submit(cluster: &Cluster, name: &str, tasks: &[u32], script: &str) -> Result<String, ClusterError> {
    let ranges = tasks.chunk_by(|one, next| one + 1 == *next).map(|run| format!("{}-{}", run[0], run[run.len() - 1]));
    let array = format!("--array={}", ranges.collect::<Vec<_>>().join(","));
    let fixed = ["--parsable", "--requeue", "--chdir=/", "--output=/dev/null", &format!("--job-name={name}"), &array];
    let output = run("sbatch", &[fixed.map(String::from).into(), options(cluster)].concat(), script)?;
    let id = output.lines().next_back().and_then(|line| line.split(';').next()).filter(|id| id.parse::<u64>().is_ok());
    Ok(id.ok_or_else(|| io::Error::other(format!("sbatch printed no job id: {output}")))?.into())
}

/// Cancels a job, if it still exists.
pub fn cancel(id: &str) {
    let _ = run("scancel", &["--".into(), id.into()], "");
}

/// The state of a job array.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct ArrayState {
    /// Whether any task is pending or running.
    pub is_active: bool,
    /// The exit codes of the tasks that failed, while Slurm remembers them.
    pub exit_codes: Vec<u32>,
    /// Set if it can never start.
    pub stuck: Option<String>,
}

/// Asks for the state of a job array.
///
/// # Errors
/// When Slurm does not answer.
pub fn state(id: &str) -> Result<ArrayState, ClusterError> {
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
    let arguments = ["--noheader", "--states=all", "--Format=State:20,exit_code:10,Reason:40", &format!("--jobs={id}")];
    let tasks = match run("squeue", &arguments.map(String::from), "") {
        Err(ClusterError::Refused(why)) if why.contains("Invalid job id") => String::new(),
        tasks => tasks?,
    };
    let mut array = ArrayState::default();
    for line in tasks.lines() {
        let [state, status, reason, ..] = line.split_whitespace().collect::<Vec<_>>()[..] else { continue };
        array.is_active |= !ENDED.contains(&state);
        array.exit_codes.extend(status.parse::<u32>().ok().filter(|_| state == "FAILED").map(|status| status >> 8));
        if state == "PENDING" && ["PartitionTimeLimit", "PartitionNodeLimit", "PartitionConfig"].contains(&reason) {
            array.stuck = Some(beyond_limits(reason).to_string());
        }
    }
    Ok(array)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_usable_nodes_of_the_partition_count() {
        let nodes = "all* a 4 idle\nall* b 8 mixed\nall* c 64 drained*\nbig b 8 mixed\nbig d 16 idle~\n";
        let of = |wanted| Capacity::parse(nodes, wanted).map(|capacity| capacity.0).map_err(|error| error.to_string());
        assert_eq!((of(None), of(Some("big,all"))), (Ok(vec![4, 8]), Ok(vec![4, 8, 16])));
        assert_eq!(of(Some("gpu")), Err("Slurm has no partition gpu; --partition takes: all, big".into()));
        let capacity = Capacity(vec![4, 8]);
        assert_eq!((capacity.tasks(3), capacity.check(1, 8).is_ok(), capacity.check(2, 8).is_ok()), (3, true, false));
    }
}
