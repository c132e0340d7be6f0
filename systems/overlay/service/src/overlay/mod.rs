//! Real nodes of a selfish overlay, which relay other programs' TCP connections for each other.
//!
//! [`Node`] runs a node in your program, and [`Api`] lets other programs on this machine inspect the overlay and
//! forward ports over HTTP. The protocol is [`Router`](rumormill_overlay_protocol::Router); this module adds the
//! network links, the programs' sockets and peer discovery.
//!
//! ```no_run
//! # use rumormill_overlay_service::overlay::{Node, OverlayError, Settings};
//! # async fn example() -> Result<(), OverlayError> {
//! let mut settings = Settings::new("one", ([127, 0, 0, 1], 7400).into());
//! settings.expose.push(([127, 0, 0, 1], 80).into());
//! let first = Node::start(settings).await?;
//! let mut settings = Settings::new("two", ([127, 0, 0, 1], 7402).into());
//! settings.join.push(first.contact());
//! let second = Node::start(settings).await?;
//! // Connections to port 8080 here reach port 80 there, over the best path.
//! second.forward(([127, 0, 0, 1], 8080).into(), first.me(), 80).await?;
//! # Ok(())
//! # }
//! ```
//!
//! Links are encrypted, and each node authenticates with its key. Any peer that reaches a node may join, but can
//! connect only to the ports that the node exposes.

mod api;
pub(crate) mod discovery;
mod error;
mod forward;
mod node;
mod settings;
mod streams;

pub use api::{About, Api, Forward, Link, NodeInfo, Reasons};
pub use error::OverlayError;
pub use forward::Forwarded;
pub use node::{Known, Node};
pub use settings::Settings;

pub use rumormill_net::{Contact, ContactError};
