//! What the shrinker needs to know about the entries of a plan, and their weaker variants.

use std::time::Duration;

use rumormill_core::facts::HostCommand;
use rumormill_core::plan::{Conditions, DiskFate, Fault, Intercept, Peers, Plan, Timed};

use super::{MILLISECOND, NAMED_MAX};
use crate::recoveries::{is_input, is_recovery};

/// Whether an entry is a fault or a call. Its recovery goes with it.
pub(super) fn is_removable(timed: &Timed) -> bool {
    !timed.fault.is_scaffolding() && !is_command(&timed.fault) && !crate::recoveries::is_recovery(&timed.fault)
}

/// Returns the time from which a plan waits for its hosts, if it does.
pub(super) fn ready_at(plan: &Plan) -> Option<Duration> {
    plan.faults.iter().find(|timed| matches!(timed.fault, Fault::AwaitReady { .. })).map(|timed| timed.at)
}

/// Whether an entry runs a command on a host. Those stay: without its backup, even a correct server restores nothing.
pub(super) fn is_command(fault: &Fault) -> bool {
    HostCommand::of(fault).is_some()
}

pub(super) fn is_rate(timed: &Timed) -> bool {
    matches!(timed.fault, Fault::Link { .. } | Fault::Conditions(_))
}

pub(super) fn has_rates(plan: &Plan) -> bool {
    plan.network.conditions != Conditions::default() || plan.faults.iter().any(is_rate)
}

pub(super) fn nemeses(plan: &Plan) -> impl Iterator<Item = &Fault> {
    plan.faults.iter().map(|timed| &timed.fault).filter(|fault| matches!(fault, Fault::Nemesis(_)))
}

/// Returns variants of a fault with one peer fewer, half its duration, or an intact disk.
pub(super) fn weaker(fault: &Fault, peers: u32) -> Vec<Fault> {
    let mut variants = Vec::new();
    let is_fixed =
        matches!(fault, Fault::Partition { .. } | Fault::Link { .. } | Fault::FinalReads(_) | Fault::AwaitReady { .. });
    for (place, selection) in fault.peers().into_iter().enumerate().filter(|_| !is_fixed && !is_recovery(fault)) {
        let numbers = match selection {
            Peers::Numbers(numbers) if numbers.len() > 1 => numbers.clone(),
            Peers::All if peers as usize <= NAMED_MAX && !is_input(fault) && peers > 1 => (1..=peers).collect(),
            _ => continue,
        };
        let singles = numbers.iter().map(|&number| vec![number]);
        let rests = numbers.iter().map(|number| numbers.iter().copied().filter(|other| other != number).collect());
        for fewer in singles.chain(rests.filter(|_| *selection != Peers::All && numbers.len() > 2)) {
            let mut variant = fault.clone();
            *variant.peers_mut()[place] = Peers::Numbers(fewer);
            variants.push(variant);
        }
    }
    let mut variant = fault.clone();
    match &mut variant {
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
    variants.extend(Some(variant).filter(|variant| variant != fault));
    variants
}
