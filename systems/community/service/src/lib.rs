//! Runs the community database on a real [`Node`] that speaks IPv8's wire format, and re-exports the protocol.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod api;
mod board;
mod commands;
pub mod ipv8;
mod node;

pub use node::Node;
pub use rumormill_community_protocol::*;

use rumormill_cli::Lab;

/// Adds the command `community` to a lab.
#[must_use]
pub fn add_to(lab: Lab) -> Lab {
    lab.command::<commands::CommunityCommand>()
}
