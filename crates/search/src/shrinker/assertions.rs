//! The first passes for a failed assertion of a program. An assertion often fails in a run's last command, long after
//! its cause.

use rumormill_core::plan::Fault;
use rumormill_sim::Settings;
use rumormill_sim::recoveries::is_input;

use super::Shrinker;
use super::retries::ShortRetries;

/// The retries in which the faults and commands get only a part of their time, the shortest first.
const RETRIES: [ShortRetries; 2] = [ShortRetries { divisor: 8, runs: 8 }, ShortRetries { divisor: 3, runs: 4 }];

impl Shrinker<'_> {
    /// Tries a run without faults, then shorter runs, then one without strikes, and then one without each peer's
    /// faults.
    pub(super) fn shrink_assertion(&mut self, is_expensive_to_find: bool) {
        if self.remove_all_faults() {
            return;
        }
        // All that precedes a late cause gives it its timing and cannot be removed, so a shorter run must be a new one.
        if !is_expensive_to_find && self.adaptive.plan.is_adaptive() {
            for ShortRetries { divisor, runs } in RETRIES {
                if self.retry(&shortened(&self.adaptive, divisor), runs) {
                    break;
                }
            }
        }
        self.attempt_plan(|plan| plan.faults.retain(|timed| !matches!(timed.fault, Fault::Strike { .. })));
        // The services differ, and mostly the faults of only one matter.
        let Settings { seed, peers, .. } = self.best;
        for peer in 1..=peers {
            self.attempt_plan(|plan| {
                plan.faults.retain(|timed| is_input(&timed.fault) || !hits_only(&timed.fault, peer, seed, peers));
            });
        }
    }
}

/// Returns adaptive settings in which the durations and the number of calls are divided by `divisor`.
fn shortened(adaptive: &Settings, divisor: u32) -> Settings {
    let mut short = adaptive.clone();
    for timed in &mut short.plan.faults {
        match &mut timed.fault {
            Fault::Nemesis(nemesis) => nemesis.duration /= divisor,
            Fault::Clients(clients) => {
                clients.duration /= divisor;
                clients.count = clients.count.div_ceil(divisor);
            }
            _ => {}
        }
    }
    short
}

/// Whether a fault names `peer` and no other, in a run with this seed and number of peers.
fn hits_only(fault: &Fault, peer: u32, seed: u64, peers: u32) -> bool {
    matches!(fault.peers()[..], [selection] if selection.resolve(seed, peers) == [peer])
}
