//! Simulations over many seeds with faults: the properties hold, and injected bugs are found.
#![allow(clippy::unwrap_used, reason = "a test stops at what it did not expect")]

mod dht;
mod durability;
mod ring;
mod storage_node;
mod swarm;
