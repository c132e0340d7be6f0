//! Raft and its leader election in the workbench: their protocols and experiments.
#![cfg_attr(test, allow(clippy::unwrap_used))]

use rumormill_cli::Lab;
use rumormill_raft_protocol::ReplicatedLog;
use rumormill_raft_protocol::election::Election;

/// Adds the protocols and their experiments to a lab.
#[must_use]
pub fn add_to(lab: Lab) -> Lab {
    lab.protocol::<ReplicatedLog>("raft").protocol::<Election>("election").embedded(&[
        ("raft", include_str!("../experiments/raft.star")),
        ("election", include_str!("../experiments/election.star")),
    ])
}
