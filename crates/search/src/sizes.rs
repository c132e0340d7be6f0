//! The default measures of size for shrinking: what a run costs, and which settings are smaller than others.

use std::collections::BTreeSet;

use rumormill_core::Value;
use rumormill_core::plan::{DiskFate, Fault, Nemesis};
use rumormill_sim::Settings;

/// The parameters besides `peers` that shrinking may reduce. Reducing others, such as a quorum size, could add a bug.
pub const WORKLOAD_SIZES: [&str; 3] = ["clients", "calls", "operations"];

/// Proposes smaller settings: first those with fewer peers, then with halved per-peer parameters, and then with a
/// smaller workload. This is the default of [`Search::smaller`](super::Search::smaller).
pub(crate) fn smaller(settings: &Settings) -> Vec<Settings> {
    let mut candidates = Vec::new();

    let peers_min = peers_min(settings);
    for peers in BTreeSet::from([peers_min, 3, settings.peers / 2, settings.peers - 1]) {
        if (peers_min..settings.peers).contains(&peers) {
            candidates.push(scaled_down(settings, peers, 1));
        }
    }

    let halved = scaled_down(settings, settings.peers, 2);
    if halved != *settings {
        candidates.push(halved);
    }

    for name in WORKLOAD_SIZES {
        let count = settings.parameters.count(name).unwrap_or(0);
        for fewer in BTreeSet::from([1, count / 4, count / 2, count / 4 * 3, count.saturating_sub(1)]) {
            if (1..count).contains(&fewer) {
                let mut candidate = settings.clone();
                candidate.parameters.0.insert(name.into(), Value::Count(fewer));
                candidates.push(candidate);
            }
        }
    }
    candidates
}

/// Returns the smallest number of peers among which those that may lose their disks are a minority.
fn peers_min(settings: &Settings) -> u32 {
    let mut may_lose_disk = BTreeSet::new();
    for timed in &settings.plan.faults {
        if let Fault::Restart { peers, disk: DiskFate::Lost } | Fault::Nemesis(Nemesis { lose_disks: peers, .. }) =
            &timed.fault
        {
            may_lose_disk.extend(peers.resolve(settings.seed, settings.peers));
        }
    }
    (2 * may_lose_disk.len() as u32 + 1).max(2)
}

/// Returns settings with only the first `peers` peers, whose per-peer parameters are divided by `divisor`.
fn scaled_down(settings: &Settings, peers: u32, divisor: u64) -> Settings {
    let mut smaller = Settings { peers, ..settings.clone() };
    for (name, value) in &mut smaller.parameters.0 {
        match value {
            Value::Count(count) if name == "peers" => *count = peers.into(),
            Value::PerPeer(counts) => {
                *counts = counts.iter().take(peers as usize).map(|count| count.div_ceil(divisor)).collect();
            }
            _ => {}
        }
    }
    smaller
}
