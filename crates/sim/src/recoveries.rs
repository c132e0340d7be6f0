//! Finds the faults that a plan never recovers from. Shrinking must not make a temporary fault permanent, because that
//! would break liveness even for a correct protocol.

use std::collections::BTreeSet;

use rumormill_core::plan::{Conditions, DiskFault, Fault, Intercept, Messages, NatKind, Peers, Timed};

use crate::Settings;

/// A fault that is in effect until a recovery ends it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ActiveFault {
    /// A fault that affects one peer, as (fault name, peer).
    Peer(&'static str, u32),
    /// A partition or a cut.
    Partition,
    /// Overridden link conditions, identified by the `Debug` text of the senders and receivers.
    Link(String),
    /// Network-wide conditions that differ from both the plan's usual ones and the defaults.
    Conditions,
    /// Messages held back by an intercept rule, identified by the `Debug` text of the rule's message selector.
    Hold(String),
}

/// Returns whether a plan entry is part of the workload or the network model rather than an adversarial fault.
pub fn is_input(fault: &Fault) -> bool {
    matches!(fault, Fault::Request { .. } | Fault::Join { .. } | Fault::Set { .. } | Fault::Reseed { .. })
        || fault.is_scaffolding()
}

/// Returns whether a plan entry is a recovery, such as a heal or a restart, which only undoes earlier faults.
pub fn is_recovery(fault: &Fault) -> bool {
    match fault {
        Fault::Heal | Fault::Restart { .. } | Fault::Resume { .. } | Fault::Link { conditions: None, .. } => true,
        Fault::Disk { fault: DiskFault::Free, .. } | Fault::Intercept { action: Intercept::Release, .. } => true,
        Fault::Clock { offset_ns: 0, drift_ppm: 0, .. } => true,
        Fault::Nat { kind, .. } => *kind == NatKind::Public,
        Fault::Slow { by, .. } => by.is_zero(),
        Fault::Conditions(conditions) => *conditions == Conditions::default(),
        _ => false,
    }
}

/// Removes redundant recoveries from a time-ordered plan, and returns the faults still in effect at its end.
pub fn remove_redundant_recoveries(settings: &mut Settings) -> BTreeSet<ActiveFault> {
    active_faults(&mut settings.plan.faults, settings.seed, settings.peers, settings.plan.network.conditions)
}

/// Like [`remove_redundant_recoveries`], for a run of `count` peers whose links have the `usual` conditions.
pub(crate) fn active_faults(
    faults: &mut Vec<Timed>,
    seed: u64,
    count: u32,
    usual: Conditions,
) -> BTreeSet<ActiveFault> {
    let stops_peers = faults.iter().any(|timed| matches!(timed.fault, Fault::Disk { .. }));
    let mut active = BTreeSet::new();
    faults.retain(|timed| {
        let fault = &timed.fault;
        let before = active.len();
        let each = |name, peers: &Peers| {
            peers.resolve(seed, count).into_iter().map(|peer| ActiveFault::Peer(name, peer)).collect()
        };
        let affected: Vec<ActiveFault> = match fault {
            Fault::Crash { peers } | Fault::Kill { peers } | Fault::Shutdown { peers } => each("down", peers),
            Fault::Restart { peers, .. } => each("down", peers),
            Fault::Disk { peers, fault: DiskFault::Fill | DiskFault::Free } => each("full", peers),
            Fault::Disk { peers, fault } if *fault != DiskFault::Copy => each("down", peers),
            Fault::Pause { peers } | Fault::Resume { peers } => each("paused", peers),
            Fault::Slow { peers, .. } => each("slow", peers),
            Fault::Nat { peers, .. } => each("behind a NAT", peers),
            Fault::Clock { peers, .. } => each("skewed", peers),
            Fault::Partition { .. } | Fault::Cut { .. } => vec![ActiveFault::Partition],
            Fault::Link { from, to, .. } => vec![ActiveFault::Link(format!("{from:?} {to:?}"))],
            Fault::Heal => active
                .iter()
                .filter(|fault| matches!(fault, ActiveFault::Partition | ActiveFault::Link(_)))
                .cloned()
                .collect(),
            Fault::Conditions(conditions) => {
                let is_usual = *conditions == usual || is_recovery(fault);
                if is_usual {
                    active.remove(&ActiveFault::Conditions)
                } else {
                    active.insert(ActiveFault::Conditions)
                };
                return !is_recovery(fault) || usual != Conditions::default() || active.len() < before;
            }
            Fault::Intercept { messages, action: Intercept::Release } if *messages == Messages::ALL => {
                active.iter().filter(|fault| matches!(fault, ActiveFault::Hold(_))).cloned().collect()
            }
            Fault::Intercept { messages, action: Intercept::Hold | Intercept::Release } => {
                vec![ActiveFault::Hold(format!("{messages:?}"))]
            }
            _ => Vec::new(),
        };
        if !is_recovery(fault) {
            active.extend(affected);
            return true;
        }
        affected.iter().for_each(|ended| _ = active.remove(ended));
        // A restart also recovers peers that crashed because of a corrupt or full disk.
        active.len() < before || matches!(fault, Fault::Restart { .. }) && stops_peers
    });
    active
}
