//! Runs the community database on a real [`Node`] that speaks IPv8's wire format, and re-exports the protocol. Linking
//! this crate registers the experiment, the commands and the NAT study with the workbench.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod api;
mod board;
mod commands;
pub mod ipv8;
mod node;

pub use node::Node;
pub use rumormill_community_protocol::*;

use rumormill_cli::{Command, register};
use rumormill_community_experiments as _;

register!(Command::new::<commands::CommunityCommand>());
