//! Shrinks the calls of hosts. Their threads are scheduled anew whenever an earlier call is removed, so delta debugging
//! keeps calls and faults that only happen to give the right timing.

use std::time::Duration;

use rumormill_core::Outcome;
use rumormill_core::plan::{Clients, Fault, FinalReads, Peers, Plan};
use rumormill_sim::Settings;
use rumormill_sim::subject::liveness::without_faults;

use super::Shrinker;
use super::retries::ShortRetries;

/// The retries in which the clients call for only a part of their time, the shortest first.
const RETRIES: [ShortRetries; 3] = [
    ShortRetries { divisor: 64, runs: 16 },
    ShortRetries { divisor: 16, runs: 8 },
    ShortRetries { divisor: 4, runs: 2 },
];

impl Shrinker<'_> {
    /// Searches for a safety violation among short runs with new calls and no faults. Returns whether the failure has
    /// turned out to need no fault.
    pub(super) fn retry_with_few_calls(&mut self) -> bool {
        let Some((start, clients)) = clients_of(&self.adaptive.plan) else { return false };
        let clients = clients.clone();
        if self.report.outcome != Outcome::Violated || self.is_liveness {
            return false;
        }
        let needs_no_fault = self.remove_all_faults();
        // Without the faults the same calls have another timing, so a race may need new ones to show again.
        if !needs_no_fault && !self.search.subject.has_races {
            return false;
        }
        let fault_free = without_faults(&self.adaptive);
        for ShortRetries { divisor, runs } in RETRIES {
            let short_clients = Clients { duration: clients.duration / divisor, ..clients.clone() };
            let mut short = fault_free.clone();
            short.plan = short.plan.with_fault(start, Fault::Clients(short_clients));
            if self.retry(&short, runs) {
                return true;
            }
        }
        needs_no_fault
    }

    /// Tries to remove all faults at once. Returns whether the best run is now without faults.
    pub(super) fn remove_all_faults(&mut self) -> bool {
        let fault_free = without_faults(&self.best);
        fault_free == self.best || self.attempt(fault_free)
    }

    /// Tries to leave one of the clients out of the final reads, unless the failure is that these get no answer.
    pub(super) fn narrow_final_reads(&mut self) -> bool {
        if !self.has_hosts() || self.is_liveness {
            return false;
        }
        let clients = match self.best.plan.final_reads() {
            Some(FinalReads { peers: Peers::Numbers(clients), .. }) if clients.len() > 1 => clients.clone(),
            _ => return false,
        };
        for &client in clients.iter().rev() {
            if self.attempt_plan(|plan| remove_from_final_reads(plan, client)) {
                return true;
            }
        }
        false
    }

    /// Returns a variant of `smaller` in which an idle client makes the calls of the clients that it has lost. Returns
    /// `None` if no client is idle, or no call would be lost.
    pub(super) fn with_calls_moved(&self, smaller: &Settings) -> Option<Settings> {
        let (_, clients) = clients_of(&self.adaptive.plan)?;
        let Peers::Numbers(clients) = &clients.peers else { return None };

        let mut moved = smaller.clone();
        let mut callers: Vec<&mut u32> = Vec::new();
        for timed in &mut moved.plan.faults {
            if let Fault::Request { peers: Peers::Numbers(numbers), .. } = &mut timed.fault {
                callers.extend(numbers);
            }
        }
        let mut remaining = clients.iter().copied().filter(|&client| client <= smaller.peers);
        let idle = remaining.find(|&client| callers.iter().all(|caller| **caller != client))?;

        callers.retain(|caller| **caller > smaller.peers);
        if callers.is_empty() {
            return None;
        }
        for caller in callers {
            *caller = idle;
        }
        moved.restrict();
        Some(moved)
    }
}

/// Returns the time at which an adaptive plan's clients start, and their description.
fn clients_of(plan: &Plan) -> Option<(Duration, &Clients)> {
    for timed in &plan.faults {
        if let Fault::Clients(clients) = &timed.fault {
            return Some((timed.at, clients));
        }
    }
    None
}

fn remove_from_final_reads(plan: &mut Plan, client: u32) {
    for timed in &mut plan.faults {
        if let Fault::FinalReads(FinalReads { peers: Peers::Numbers(clients), .. }) = &mut timed.fault {
            clients.retain(|&other| other != client);
        }
    }
}
