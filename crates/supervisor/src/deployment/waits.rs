//! What a plan of servers waits for by default.

use rumormill_core::Duration;
use rumormill_core::plan::{Fault, Peers, Plan, Timed};

use crate::machine::job::Action;

/// How long hosts have to react to the last entry of a plan.
const REACTION_TIME: Duration = Duration::from_secs(1);

/// Lets a plan wait for all of its `hosts` that do not join later, unless it says for which.
pub fn await_ready(plan: &mut Plan, hosts: u32) {
    let mut awaited: Vec<u32> = (1..=hosts).collect();
    for timed in &plan.faults {
        match &timed.fault {
            Fault::AwaitReady { .. } => return,
            Fault::Join { peers } => awaited.retain(|host| !peers.resolve(0, hosts).contains(host)),
            _ => {}
        }
    }
    plan.faults
        .insert(0, Timed { at: Default::default(), fault: Fault::AwaitReady { peers: Peers::Numbers(awaited) } });
}

/// Servers are done as soon as they are ready. So without final reads, a run would pass before its commands and faults.
pub fn await_last_entry(plan: &mut Plan) {
    let needs_it = plan.faults.iter().any(|timed| match &timed.fault {
        Fault::Request { text, .. } => Action::parse(text).is_some(),
        Fault::AwaitReady { .. } | Fault::SetCommand { .. } => true,
        fault => !timed.at.is_zero() && !fault.is_scaffolding(),
    });
    let entries = plan.faults.iter().filter(|timed| !timed.fault.is_scaffolding() || timed.fault == Fault::Wait);
    if let Some(last) = entries.max_by_key(|timed| timed.at).filter(|last| last.fault != Fault::Wait)
        && needs_it
        && plan.final_reads().is_none()
    {
        plan.faults.push(Timed { at: last.at + REACTION_TIME, fault: Fault::Wait });
    }
}
