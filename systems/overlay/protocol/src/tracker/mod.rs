//! The tracker by which nodes of an overlay meet, without I/O.
//!
//! [`Packet`] is its line protocol, which is that of egoTracker, and [`Tracker`] who is in the overlay. Its methods have the
//! names of egoTracker's API: `add_overlay_node`, `update_neighbors`, `mark_remove`, `periodic_rmv`.

mod config;
mod packet;
mod register;
#[cfg(test)]
mod tests;

pub use config::{Config, LINE_BYTES, NUMBERS, PACKET_BYTES, PORT};
pub use packet::{Cost, Link, Node, Packet, Reason, Stamp, fuzz_packet, overlay_lines};
pub use register::{Announced, Member, Reply, Tracker};
pub use rumormill_core::roll::{Event, Gone, Happened, Standing};
