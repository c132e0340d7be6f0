//! The DHT as real nodes ([`ring`]), and nodes that speak BitDrizzle's wire protocol ([`drizzle`]).
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod commands;
pub mod drizzle;
pub mod ring;

use rumormill_cli::Lab;

/// Adds the command `ring` to a lab.
#[must_use]
pub fn add_to(lab: Lab) -> Lab {
    lab.command::<commands::Ring>()
}
