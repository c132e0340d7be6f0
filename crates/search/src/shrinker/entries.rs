//! What the shrinker needs to know about the entries of a plan, and their weaker variants.

use std::time::Duration;

use rumormill_core::facts::HostCommand;
use rumormill_core::plan::{Conditions, DiskFate, Fault, Intercept, Peers, Plan, Timed};
use rumormill_sim::recoveries::{is_input, is_recovery};

use super::{MILLISECOND, NAMED_MAX};
use crate::Tally;

/// Whether an entry is a fault or a call. A recovery is removed only together with its fault.
pub(super) fn is_removable(timed: &Timed) -> bool {
    !timed.fault.is_scaffolding() && !is_command(&timed.fault) && !is_recovery(&timed.fault)
}

pub(super) fn count_faults_and_calls(plan: &Plan) -> usize {
    let tally = Tally::of(plan);
    tally.faults + tally.operations
}

/// Counts the entries that make up a plan's workload, such as calls and joins.
pub(super) fn count_inputs(plan: &Plan) -> usize {
    plan.faults.iter().filter(|timed| is_input(&timed.fault) && !timed.fault.is_scaffolding()).count()
}

/// Returns the time from which a plan waits for its hosts, if it does.
pub(super) fn ready_at(plan: &Plan) -> Option<Duration> {
    plan.faults.iter().find(|timed| matches!(timed.fault, Fault::AwaitReady { .. })).map(|timed| timed.at)
}

/// Whether an entry runs a command on a host. Commands are never removed: without the command that makes its backup,
/// even a correct server restores nothing.
pub(super) fn is_command(fault: &Fault) -> bool {
    HostCommand::of(fault).is_some()
}

pub(super) fn has_command(plan: &Plan) -> bool {
    plan.faults.iter().any(|timed| is_command(&timed.fault))
}

/// Whether an entry sets the rates of random losses, delays or duplicates.
pub(super) fn is_rate(timed: &Timed) -> bool {
    matches!(timed.fault, Fault::Link { .. } | Fault::Conditions(_))
}

/// Whether a plan's network loses, delays or duplicates messages at random.
pub(super) fn has_rates(plan: &Plan) -> bool {
    plan.network.conditions != Conditions::default() || plan.faults.iter().any(is_rate)
}

pub(super) fn nemeses(plan: &Plan) -> impl Iterator<Item = &Fault> {
    plan.faults.iter().map(|timed| &timed.fault).filter(|fault| matches!(fault, Fault::Nemesis(_)))
}

/// Returns variants of a fault with fewer peers, half its duration, or an intact disk. The run has `peers` peers.
pub(super) fn weaker_variants(fault: &Fault, peers: u32) -> Vec<Fault> {
    let mut variants = with_fewer_peers(fault, peers);
    let milder = with_milder_effect(fault);
    if milder != *fault {
        variants.push(milder);
    }
    variants
}

/// Returns the variants of a fault in which one of its peer selections is smaller.
fn with_fewer_peers(fault: &Fault, peers: u32) -> Vec<Fault> {
    let has_fixed_peers =
        matches!(fault, Fault::Partition { .. } | Fault::Link { .. } | Fault::FinalReads(_) | Fault::AwaitReady { .. });
    if has_fixed_peers || is_recovery(fault) {
        return Vec::new();
    }
    let mut variants = Vec::new();
    for (index, selection) in fault.peers().into_iter().enumerate() {
        let subsets = match selection {
            Peers::Numbers(numbers) if numbers.len() > 1 => subsets_of(numbers),
            Peers::All if peers > 1 && peers as usize <= NAMED_MAX && !is_input(fault) => {
                (1..=peers).map(|peer| vec![peer]).collect()
            }
            _ => continue,
        };
        for subset in subsets {
            let mut variant = fault.clone();
            *variant.peers_mut()[index] = Peers::Numbers(subset);
            variants.push(variant);
        }
    }
    variants
}

/// Returns each peer alone, and then all but each peer.
fn subsets_of(peers: &[u32]) -> Vec<Vec<u32>> {
    let mut subsets: Vec<Vec<u32>> = peers.iter().map(|&peer| vec![peer]).collect();
    if peers.len() > 2 {
        for &left_out in peers {
            subsets.push(peers.iter().copied().filter(|&peer| peer != left_out).collect());
        }
    }
    subsets
}

/// Returns a fault with an intact disk or half its duration, or the same fault if it has neither.
fn with_milder_effect(fault: &Fault) -> Fault {
    let mut milder = fault.clone();
    match &mut milder {
        Fault::Restart { disk, .. } => *disk = DiskFate::Kept,
        Fault::Intercept {
            action:
                Intercept::DelayNext(span)
                | Intercept::DuplicateNext(span)
                | Intercept::DropFor(span)
                | Intercept::HoldFor(span),
            ..
        } if *span >= 2 * MILLISECOND => *span = Duration::from_millis(span.as_millis() as u64 / 2),
        _ => {}
    }
    milder
}
