//! Integration tests of the simulator's guarantees, using small protocols.
#![allow(clippy::unwrap_used)]

mod aimed;
mod beacon;
mod churn;
mod determinism;
mod disk;
mod endings;
mod engines;
mod faults;
mod gossip;
mod injected;
mod ledger;
mod nat;
mod properties;
mod retrace;
mod search;
mod seeds;
mod snapshots;
mod stops;
mod trace;
