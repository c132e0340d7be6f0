//! Keeps an experiment's scripted faults from undoing a manual one.
//!
//! With a manual fault, the user takes over what it affects: the links, or some peers' lives, speeds or clocks. The
//! script's later entries of that kind are dropped. Dropping only its recoveries would make its own faults last forever.

use std::collections::BTreeSet;

use rumormill_core::plan::{Fault, Peers, Timed};
use rumormill_trace::RunFile;

/// The faults that override each other.
#[derive(Clone, Copy, PartialEq)]
enum Domain {
    Links,
    Conditions,
    Life,
    Speed,
    Clock,
}

/// Returns a fault's domain, and its peers if the domain is one of single peers.
fn domain_of(fault: &mut Fault) -> Option<(Domain, Option<&mut Peers>)> {
    Some(match fault {
        Fault::Partition { .. } | Fault::Cut { .. } | Fault::Link { .. } | Fault::Heal => (Domain::Links, None),
        Fault::Conditions(_) => (Domain::Conditions, None),
        Fault::Crash { peers }
        | Fault::Kill { peers }
        | Fault::Shutdown { peers }
        | Fault::Recreate { peers }
        | Fault::Restart { peers, .. }
        | Fault::Pause { peers }
        | Fault::Resume { peers } => (Domain::Life, Some(peers)),
        Fault::Slow { peers, .. } => (Domain::Speed, Some(peers)),
        Fault::Clock { peers, .. } => (Domain::Clock, Some(peers)),
        _ => return None,
    })
}

/// Appends a manual fault to a run's plan. In a simulation, it also drops the scripted entries that could undo that
/// fault, and returns whether there were any.
pub(crate) fn add_manual_fault(run: &mut RunFile, manual: Timed) -> bool {
    let is_changed = run.mode == rumormill_trace::Mode::Sim && drop_overridden(run, manual.clone());
    run.plan.faults.push(manual);
    run.by_hand += 1;
    is_changed
}

/// Whether a fault only restores what a heal at the same instant has ended. That is how one cut among several ends.
fn is_restored(run: &RunFile, manual: &Timed) -> bool {
    let faults = &run.plan.faults;
    let has_healed = faults.iter().any(|entry| entry.at == manual.at && entry.fault == Fault::Heal);
    let is_repeated = faults.iter().any(|entry| entry.at <= manual.at && entry.fault == manual.fault);
    has_healed && (is_repeated || matches!(manual.fault, Fault::Cut { .. }))
}

fn drop_overridden(run: &mut RunFile, mut manual: Timed) -> bool {
    if rumormill_sim::recoveries::is_recovery(&manual.fault) || is_restored(run, &manual) {
        return false;
    }
    let Some((domain, taken)) = domain_of(&mut manual.fault) else { return false };
    let taken = BTreeSet::from_iter(taken.map(|peers| peers.resolve(run.seed, run.peers)).unwrap_or_default());
    // The manual faults are the plan's last entries.
    let scripted = run.plan.faults.len().saturating_sub(run.by_hand as usize);

    let mut is_changed = false;
    for index in (0..scripted).rev() {
        let entry = &mut run.plan.faults[index];
        let Some((its_domain, peers)) = domain_of(&mut entry.fault) else { continue };
        if entry.at <= manual.at || its_domain != domain {
            continue;
        }
        if let Some(peers) = peers {
            let mut others = peers.resolve(run.seed, run.peers);
            let count = others.len();
            others.retain(|peer| !taken.contains(peer));
            if others.len() == count {
                continue;
            }
            if !others.is_empty() {
                *peers = Peers::Numbers(others);
                is_changed = true;
                continue;
            }
        }
        run.plan.faults.remove(index);
        is_changed = true;
    }
    is_changed
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use rumormill_core::plan::{DiskFate, Plan};

    use super::*;

    fn at(seconds: u64, fault: Fault) -> Timed {
        Timed { at: Duration::from_secs(seconds), fault }
    }

    #[test]
    fn a_manual_fault_drops_only_the_later_scripted_entries_that_affect_the_same() {
        let peers = |numbers: &[u32]| Peers::Numbers(numbers.into());
        let restart = |numbers| Fault::Restart { peers: peers(numbers), disk: DiskFate::Kept };
        let script = vec![at(1, restart(&[1])), at(3, restart(&[1])), at(3, restart(&[1, 2])), at(4, Fault::Heal)];
        let plan = Plan { faults: script.clone(), ..Plan::default() };
        let mut run = RunFile { plan, peers: 3, mode: rumormill_trace::Mode::Sim, ..RunFile::default() };

        let own_heal = at(9, Fault::Heal);
        assert!(!add_manual_fault(&mut run, own_heal.clone()));
        let crash = at(2, Fault::Crash { peers: peers(&[1]) });
        assert!(add_manual_fault(&mut run, crash.clone()));
        let partition = at(2, Fault::Partition { groups: vec![peers(&[3])] });
        assert!(add_manual_fault(&mut run, partition.clone()));
        assert_eq!(run.plan.faults, [script[0].clone(), at(3, restart(&[2])), own_heal, crash, partition]);
    }
}
