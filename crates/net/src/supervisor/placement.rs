//! Assigns peers to hosts and processes.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use rumormill_core::plan::{Churn, Fault, Plan};

use super::{LaunchConfig, StartError};

/// Maximum number of processes of one run on one host.
pub const MAX_PROCESSES: usize = 1_024;

/// Peers that the plan's faults target get dedicated processes only if a host has at most this many of them.
pub const MAX_LONE: usize = 128;

/// Returns the range of peer numbers that is assigned to a host. Hosts are numbered from 0.
pub(super) fn of_host(peers: u32, host: usize, hosts: usize) -> RangeInclusive<u32> {
    let [before, last] = [host, host + 1].map(|host| (u64::from(peers) * host as u64).div_ceil(hosts as u64) as u32);
    before + 1..=last
}

/// Distributes the peers in `share` over processes, and returns each process's peers.
pub(super) fn assign(launch: &LaunchConfig, share: RangeInclusive<u32>) -> Result<Vec<Vec<u32>>, StartError> {
    let (peers, each) = (launch.peers, launch.peers_per_process.max(1));
    if peers == 0 {
        return Err(StartError::NoPeers);
    }
    let mut dedicated = dedicated(&launch.plan, launch.seed, peers);
    dedicated.retain(|peer| share.contains(peer));
    if dedicated.len() > MAX_LONE {
        dedicated.clear();
    }
    let sharing = share.size_hint().0 - dedicated.len();
    let processes = dedicated.len() + sharing.div_ceil(each as usize);
    if processes > MAX_PROCESSES {
        return Err(StartError::TooMany { peers, peers_per_process: each, processes });
    }
    let others: Vec<u32> = share.filter(|peer| !dedicated.contains(peer)).collect();
    let shared = others.chunks(each as usize).map(<[u32]>::to_vec);
    Ok(shared.chain(dedicated.iter().map(|&peer| vec![peer])).collect())
}

/// Returns the peers that the plan crashes, restarts, pauses, starts late or churns.
fn dedicated(plan: &Plan, seed: u64, peers: u32) -> BTreeSet<u32> {
    let mut dedicated = BTreeSet::new();
    for timed in &plan.faults {
        if let Fault::Crash { peers: some }
        | Fault::Kill { peers: some }
        | Fault::Restart { peers: some, .. }
        | Fault::Pause { peers: some }
        | Fault::Resume { peers: some }
        | Fault::Join { peers: some } = &timed.fault
        {
            dedicated.extend(some.resolve(seed, peers));
        }
    }
    match &plan.churn {
        Some(Churn::Exponential { peers: some, .. }) => dedicated.extend(some.resolve(seed, peers)),
        Some(Churn::Schedule { absences, .. }) => {
            dedicated.extend(absences.iter().map(|&(peer, ..)| peer).filter(|peer| (1..=peers).contains(peer)));
        }
        _ => {}
    }
    dedicated
}

#[cfg(test)]
mod tests {
    use super::*;
    use rumormill_core::Duration;
    use rumormill_core::plan::{Peers, Timed};

    fn launch(peers: u32, peers_per_process: u32) -> LaunchConfig {
        let parameters = rumormill_core::Parameters::default();
        LaunchConfig { peers_per_process, ..LaunchConfig::new("peer".into(), "test", parameters, peers) }
    }

    fn assign(launch: &LaunchConfig) -> Result<Vec<Vec<u32>>, StartError> {
        super::assign(launch, of_host(launch.peers, 0, 1))
    }

    #[test]
    fn peers_are_divided_evenly_among_hosts() {
        assert_eq!([0, 1, 2].map(|host| of_host(10, host, 3)), [1..=4, 5..=7, 8..=10]);
    }

    fn crash(peers: Peers) -> Plan {
        Plan { faults: vec![Timed { at: Duration::ZERO, fault: Fault::Crash { peers } }], ..Plan::default() }
    }

    #[test]
    fn peers_scheduled_to_crash_get_dedicated_processes() {
        let plan = crash(Peers::Numbers(vec![2, 5]));
        let seats = assign(&LaunchConfig { plan, ..launch(7, 3) }).unwrap();
        assert_eq!(seats, [vec![1, 3, 4], vec![6, 7], vec![2], vec![5]]);
    }

    #[test]
    fn peers_scheduled_to_crash_share_processes_in_large_runs() {
        let seats = assign(&LaunchConfig { plan: crash(Peers::All), ..launch(200, 20) }).unwrap();
        assert_eq!(seats.len(), 10);
        let seats = assign(&LaunchConfig { plan: crash(Peers::All), ..launch(20, 20) }).unwrap();
        assert_eq!(seats.len(), 20);
    }

    #[test]
    fn zero_peers_and_too_many_processes_are_rejected() {
        assert!(matches!(assign(&launch(0, 1)), Err(StartError::NoPeers)));
        let error = assign(&launch(1_000_000, 10)).unwrap_err();
        assert!(matches!(error, StartError::TooMany { processes: 100_000, .. }), "{error}");
    }
}
