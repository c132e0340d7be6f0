//! Describes a plan in prose, for the lab's form and the command line.

use std::time::Duration;

use rumormill_core::plan::words::span as say;
use rumormill_core::plan::{Churn, Conditions, Network, Plan};

use super::{FaultDescription, Stop};

/// Describes the network, as in `5 ms to 50 ms, 1 % loss`.
pub(super) fn network(plan: &Plan) -> String {
    let Network { latency, conditions } = &plan.network;
    if *conditions == Conditions::default() { latency.to_string() } else { format!("{latency}, {conditions}") }
}

/// Describes the faults in time order, followed by the churn.
pub(super) fn faults(plan: &Plan, peers: u32) -> Vec<FaultDescription> {
    let timed = |at: Duration, text| FaultDescription { at_s: at.as_secs_f64(), text };
    let mut descriptions: Vec<_> =
        plan.schedule().into_iter().map(|one| timed(one.at, one.fault.describe(peers))).collect();
    match &plan.churn {
        Some(Churn::Exponential { mean_up, mean_down, peers, until, .. }) => {
            let (up, down, until) = (say(*mean_up), say(*mean_down), say(*until));
            let who = peers;
            descriptions
                .push(timed(Duration::ZERO, format!("churn of {who}: {up} up, {down} down on average, until {until}")));
        }
        Some(Churn::Schedule { absences, .. }) => {
            descriptions.push(timed(Duration::ZERO, format!("{} scheduled absences", absences.len())));
        }
        _ => {}
    }
    descriptions
}

pub(super) fn stop(stop: &Stop) -> String {
    let limit = say(stop.time_limit);
    if stop.targets_met { format!("when all targets are met, or after {limit}") } else { format!("after {limit}") }
}
