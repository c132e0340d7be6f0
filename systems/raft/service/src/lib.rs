//! Raft and its leader election: their protocols and experiments. Linking this crate registers them with the workbench.
#![cfg_attr(test, allow(clippy::unwrap_used))]

use rumormill_cli::{Experiments, Protocols, register};
use rumormill_raft_protocol::ReplicatedLog;
use rumormill_raft_protocol::election::Election;

register!(Protocols(|registry| registry.protocol::<ReplicatedLog>("raft").protocol::<Election>("election")));
register!(Experiments(&[
    ("raft", include_str!("../experiments/raft.star")),
    ("election", include_str!("../experiments/election.star")),
]));
