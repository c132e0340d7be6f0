//! Resource limits of a run, checked before it starts.

use super::memory::{self, Memory};
use super::{Mode, Resolved};
use rumormill_experiment::{Kind, Problem, Problems, Values};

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
    let peers = resolved.setup.peers.div_ceil(hosts.max(1));
    let each = if hosts > 1 { " on each host" } else { "" };
    let problem = match resolved.order.mode {
        Mode::Sim => check_memory(resolved, state_bytes),
        _ if let Some(timed) = resolved.setup.plan.faults.iter().find(|timed| timed.fault.is_simulator_only()) => {
            let message = format!("real processes do not support the fault {}", timed.fault.name());
            let next = match options_for_processes(resolved) {
                Some(options) => format!("add {options}, or run it as sim"),
                None => format!("run it as sim, or remove that fault from {}", resolved.experiment.file()),
            };
            Some(Problem::field("as", message).next(next))
        }
        _ if resolved.setup.peers < hosts => {
            let message = format!("{hosts} hosts are more than the {} peers", resolved.setup.peers);
            Some(Problem::field("hosts", message).next("use fewer hosts"))
        }
        _ if peers > REAL_PEERS_MAX => {
            let message = format!("{peers} real peers{each} exceed the limit of {REAL_PEERS_MAX}");
            Some(Problem::field("peers", message).next("run it as sim, or use fewer peers"))
        }
        _ => {
            let processes = peers.div_ceil(peers_per_process(resolved, hosts));
            let message = format!("{processes} processes{each} exceed the limit of {PROCESSES_MAX}");
            let next = format!("put {} peers or more in each process", peers.div_ceil(PROCESSES_MAX));
            (processes > PROCESSES_MAX).then(|| Problem::field("peers-per-process", message).next(next))
        }
    };
    problem.map_or(Ok(()), |problem| Err(problem.into()))
}

/// Returns options, such as `--nemesis 0s`, that turn off all the faults that only the simulator has.
fn options_for_processes(Resolved { order, experiment, .. }: &Resolved) -> Option<String> {
    let unsupported = |values: &Values| {
        let setup = experiment.resolve(values).ok()?;
        Some(setup.plan.faults.iter().filter(|timed| timed.fault.is_simulator_only()).count())
    };
    let mut values = order.values.clone();
    let mut remaining = unsupported(&values)?;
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
        if let Some(fewer) = unsupported(&changed).filter(|count| *count < remaining) {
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

pub(super) fn peers_per_process(resolved: &Resolved, hosts: u32) -> u32 {
    let peers = resolved.setup.peers.div_ceil(hosts.max(1));
    match resolved.order.peers_per_process {
        0 if peers <= OWN_PROCESS_UP_TO => 1,
        0 => peers.div_ceil(SHARED_PROCESSES),
        requested => requested.min(peers),
    }
}

fn check_memory(resolved: &Resolved, state_bytes: usize) -> Option<Problem> {
    let peers = resolved.setup.peers;
    let mut neighbors = Vec::new();
    if resolved.setup.topology != rumormill_core::Topology::Full {
        resolved.setup.topology.neighbors(resolved.order.seed, peers, 1, &mut neighbors);
    }
    let each = state_bytes as u64 + PEER_BYTES + neighbors.len() as u64 * NEIGHBOR_BYTES;
    let (needed, free) = (u64::from(peers) * each, memory::pools().iter().map(|pool| pool.available).min()?);
    let gigabytes = |bytes: u64| format!("{:.1} GB", bytes as f64 / 1e9);
    (needed > free).then(|| {
        let (needed, free) = (gigabytes(needed), gigabytes(free));
        Problem::field("peers", format!("{peers} peers need at least {needed} of memory, and {free} are free"))
            .next("use fewer peers")
    })
}

/// Returns an error if memory is nearly exhausted, so that a simulation stops before the kernel kills it silently.
pub(super) fn out_of_memory() -> Option<String> {
    let Memory { available, total } = memory::pools().into_iter().find(Memory::is_nearly_full)?;
    let (available, total) = (available / 1_000_000, total / 1_000_000);
    Some(format!(
        "stopped before running out of memory ({available} of {total} MB are left); use fewer peers or fewer messages"
    ))
}
