//! The defaults for what a run costs, and for which settings are smaller.

use std::collections::BTreeSet;

use rumormill_core::Value;
use rumormill_core::plan::{DiskFate, Fault, Nemesis};

use crate::{Report, Settings};

/// The parameters besides `peers` that shrinking may reduce. Reducing others, such as a quorum size, could add a bug.
pub const WORKLOAD_SIZES: [&str; 3] = ["clients", "calls", "operations"];

/// Estimates a run's CPU cost deterministically, in units of events. It includes sends, because a message storm sends
/// far more than it delivers, and bytes, because large messages take longer to handle.
pub(crate) fn cost(report: &Report) -> u64 {
    report.events.max(report.messages.sent) + report.faults + report.messages.bytes / 16 + 20
}

/// The default of [`Search::smaller`](super::Search::smaller).
pub(crate) fn smaller(settings: &Settings) -> Vec<Settings> {
    let with = |peers: u32, divisor: u64| {
        let mut smaller = Settings { peers, ..settings.clone() };
        for (name, value) in &mut smaller.parameters.0 {
            match value {
                Value::Count(count) if name == "peers" => *count = peers.into(),
                Value::PerPeer(each) => {
                    *each = each.iter().take(peers as usize).map(|count| count.div_ceil(divisor)).collect()
                }
                _ => {}
            }
        }
        smaller
    };
    let may_lose_disk = settings.plan.faults.iter().flat_map(|timed| match &timed.fault {
        Fault::Restart { peers, disk: DiskFate::Lost } | Fault::Nemesis(Nemesis { lose_disks: peers, .. }) => {
            peers.resolve(settings.seed, settings.peers)
        }
        _ => Vec::new(),
    });
    // Keep enough peers that only a minority can lose their disks.
    let least = (2 * may_lose_disk.collect::<BTreeSet<u32>>().len() as u32 + 1).max(2);
    let fewer = BTreeSet::from([least, 3, settings.peers / 2, settings.peers - 1]);
    let fewer = fewer.into_iter().filter(|peers| (least..settings.peers).contains(peers)).map(|peers| with(peers, 1));
    let workloads = WORKLOAD_SIZES.into_iter().flat_map(|name| {
        let count = settings.parameters.count(name).unwrap_or(0);
        let counts = BTreeSet::from([1, count / 4, count / 2, count / 4 * 3, count.saturating_sub(1)]);
        counts.into_iter().filter(move |fewer| (1..count).contains(fewer)).map(move |fewer| {
            let mut smaller = settings.clone();
            smaller.parameters.0.insert(name.into(), Value::Count(fewer));
            smaller
        })
    });
    fewer.chain(Some(with(settings.peers, 2)).filter(|halved| halved != settings)).chain(workloads).collect()
}
