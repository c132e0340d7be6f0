//! The sans-I/O tracker through which overlay nodes discover each other.
//!
//! [`Packet`] implements egoTracker's line protocol and [`Tracker`] holds the membership. Its methods are named as in
//! egoTracker's API: `add_overlay_node`, `update_neighbors`, `mark_remove`, `periodic_rmv`.

mod config;
mod packet;
mod registry;
#[cfg(test)]
mod tests;

pub use config::{Config, LINE_BYTES, NUMBERS, PACKET_BYTES, PORT};
pub use packet::{Cost, Link, Node, Packet, Reason, Stamp, fuzz_packet, overlay_lines};
pub use registry::{Announced, Member, Reply, Tracker};
pub use rumormill_core::membership::{Event, EventRecord, Gone, MemberState};
