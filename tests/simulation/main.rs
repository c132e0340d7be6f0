//! Flood in the simulator under every kind of fault: single-fault scenarios, and safety and liveness over many seeds.
//! `RUMORMILL_SEEDS=1000` runs more seeds.
#![allow(clippy::unwrap_used, reason = "a test stops at what it did not expect")]

mod case;
mod chaos;
mod invariants;
mod liveness;
mod scenarios;

// Links the built-in systems.
use rumormill as _;
