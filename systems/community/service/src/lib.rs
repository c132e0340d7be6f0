//! The community database on a real [`Node`], which speaks the wire format of IPv8. This crate also re-exports the protocol.
//! Linking it registers the experiment, the commands and the NAT study with the workbench.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod api;
mod board;
mod commands;
pub mod ipv8;
mod node;
mod reproduce;

pub use node::Node;
pub use rumormill_community_protocol::*;

use rumormill_cli::{Command, Experiments, Protocols, register};

register!(Protocols(|registry| registry.protocol::<workload::Communities>("community")));
register!(Experiments(&[("community", include_str!("../experiments/community.star"))]));
register!(Command::new::<commands::CommunityCommand>());
register!(reproduce::REPRODUCTION);
