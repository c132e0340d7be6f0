//! Resource limits of a run, checked before it starts.

use super::memory::{self, Memory};
use super::{Mode, Resolved};
use rumormill_experiment::{Experiment, Kind, Problem, Problems, Values};

/// The maximum number of real peers on one host. Each has its own sockets, keys and disk.
pub const REAL_PEERS_MAX: u32 = 1_000;

/// The maximum number of processes of one run on one host.
pub const PROCESSES_MAX: u32 = 200;

/// By default, each peer gets its own process in runs with at most this many peers.
const OWN_PROCESS_UP_TO: u32 = 50;

/// The default number of processes for a run with more than `OWN_PROCESS_UP_TO` peers.
const SHARED_PROCESSES: u32 = 20;

/// The simulator's memory overhead per peer, and per neighbor link (including one in-flight message).
const PEER_BYTES: u64 = 128;
const NEIGHBOR_BYTES: u64 = 40;

/// Rejects a run that exceeds the limits of its hosts.
pub(super) fn check(resolved: &Resolved, state_bytes: usize, hosts: u32) -> Result<(), Problems> {
    match resolved.run_request.mode {
        Mode::Sim => check_memory(resolved, state_bytes)?,
        _ => check_processes(resolved, hosts)?,
    }
    Ok(())
}

/// Checks that real processes support a run's faults, and that the hosts can hold its peers.
fn check_processes(resolved: &Resolved, hosts: u32) -> Result<(), Problem> {
    if let Some(timed) = resolved.setup.plan.faults.iter().find(|timed| timed.fault.is_simulator_only()) {
        let message = format!("real processes do not support the fault {}", timed.fault.name());
        let advice = match options_for_processes(resolved) {
            Some(options) => format!("add {options}, or run it as sim"),
            None => format!("run it as sim, or remove that fault from {}", resolved.experiment.file()),
        };
        return Err(Problem::field("as", message).next(advice));
    }
    if resolved.setup.peers < hosts {
        let message = format!("{hosts} hosts are more than the {} peers", resolved.setup.peers);
        return Err(Problem::field("hosts", message).next("use fewer hosts"));
    }
    let peers = resolved.setup.peers.div_ceil(hosts.max(1));
    let each = if hosts > 1 { " on each host" } else { "" };
    if peers > REAL_PEERS_MAX {
        let message = format!("{peers} real peers{each} exceed the limit of {REAL_PEERS_MAX}");
        return Err(Problem::field("peers", message).next("run it as sim, or use fewer peers"));
    }
    let processes = peers.div_ceil(peers_per_process(resolved, hosts));
    if processes > PROCESSES_MAX {
        let message = format!("{processes} processes{each} exceed the limit of {PROCESSES_MAX}");
        let advice = format!("put {} peers or more in each process", peers.div_ceil(PROCESSES_MAX));
        return Err(Problem::field("peers-per-process", message).next(advice));
    }
    Ok(())
}

/// Counts the faults that only the simulator has, with these values. Returns `None` if the values are invalid.
fn simulator_only_faults(experiment: &Experiment, values: &Values) -> Option<usize> {
    let setup = experiment.resolve(values).ok()?;
    Some(setup.plan.faults.iter().filter(|timed| timed.fault.is_simulator_only()).count())
}

/// Returns options, such as `--nemesis 0s`, that turn off all the faults that only the simulator has.
fn options_for_processes(Resolved { run_request, experiment, .. }: &Resolved) -> Option<String> {
    let mut values = run_request.values.clone();
    let mut remaining = simulator_only_faults(experiment, &values)?;
    let mut options = Vec::new();
    for parameter in &experiment.parameters {
        let off = match parameter.kind {
            Kind::Span => "0s",
            Kind::Count | Kind::Number => "0",
            Kind::Flag => "no",
            Kind::Choice => "none",
            _ => continue,
        };
        let mut changed = values.clone();
        changed.insert(parameter.name.clone(), off.into());
        if let Some(fewer) = simulator_only_faults(experiment, &changed)
            && fewer < remaining
        {
            options.push(format!("--{} {off}", parameter.name.replace('_', "-")));
            if fewer == 0 {
                return Some(options.join(" "));
            }
            values = changed;
            remaining = fewer;
        }
    }
    None
}

/// Returns how many peers share a process: the requested number, or else the default.
pub(super) fn peers_per_process(resolved: &Resolved, hosts: u32) -> u32 {
    let peers = resolved.setup.peers.div_ceil(hosts.max(1));
    match resolved.run_request.peers_per_process {
        0 if peers <= OWN_PROCESS_UP_TO => 1,
        0 => peers.div_ceil(SHARED_PROCESSES),
        requested => requested.min(peers),
    }
}

/// Checks that the peers of a simulation and their links fit into the free memory, where that is known.
fn check_memory(resolved: &Resolved, state_bytes: usize) -> Result<(), Problem> {
    let peers = resolved.setup.peers;
    let mut neighbors = Vec::new();
    if resolved.setup.topology != rumormill_core::Topology::Full {
        resolved.setup.topology.neighbors(resolved.run_request.seed, peers, 1, &mut neighbors);
    }
    let each = state_bytes as u64 + PEER_BYTES + neighbors.len() as u64 * NEIGHBOR_BYTES;
    let needed = u64::from(peers) * each;
    if let Some(free) = memory::available_memory_bytes()
        && needed > free
    {
        let message =
            format!("{peers} peers need at least {} of memory, and {} are free", gigabytes(needed), gigabytes(free));
        return Err(Problem::field("peers", message).next("use fewer peers"));
    }
    Ok(())
}

fn gigabytes(bytes: u64) -> String {
    format!("{:.1} GB", bytes as f64 / 1e9)
}

/// Returns an error if memory is nearly exhausted, so that a simulation stops before the kernel kills it silently.
pub(super) fn out_of_memory() -> Option<String> {
    let Memory { available, total } = memory::pools().into_iter().find(Memory::is_nearly_full)?;
    let (available, total) = (available / 1_000_000, total / 1_000_000);
    Some(format!(
        "stopped before running out of memory ({available} of {total} MB are left); use fewer peers or fewer messages"
    ))
}
