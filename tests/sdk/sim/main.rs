//! Integration tests of the simulator's guarantees, using small protocols.
#![allow(clippy::unwrap_used)]

mod beacon;
mod churn;
mod determinism;
mod disk;
mod engines;
mod evidence;
mod exhaustive;
mod exhaustive_coverage;
mod exhaustive_proofs;
mod explanations;
mod fault_points;
mod faults;
mod gossip;
mod injected;
mod interruption;
mod ledger;
mod nat;
mod outcomes;
mod pausing;
mod properties;
mod replay;
mod roles;
mod search;
mod seeds;
mod sessions;
mod snapshots;
mod targeted_faults;
mod trace;
