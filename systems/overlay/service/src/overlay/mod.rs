//! Real nodes of a selfish overlay, which carry other programs' connections for each other.
//!
//! [`Node`] is one of them, in a program of yours; [`Api`] lets other programs on this machine see its overlay and forward
//! ports over HTTP. What a node does is [`Router`](rumormill_overlay_protocol::Router)'s; here are its links, the sockets of
//! programs, and how nodes find each other.
//!
//! ```no_run
//! # use crate::overlay::{Node, OverlayError, Settings};
//! # async fn example() -> Result<(), OverlayError> {
//! let mut settings = Settings::new("one", ([127, 0, 0, 1], 7400).into());
//! settings.expose.push(([127, 0, 0, 1], 80).into());
//! let first = Node::start(settings).await?;
//! let mut settings = Settings::new("two", ([127, 0, 0, 1], 7402).into());
//! settings.join.push(first.contact());
//! let second = Node::start(settings).await?;
//! // What connects to port 8080 here reaches port 80 there, over whatever path is best.
//! second.forward(([127, 0, 0, 1], 8080).into(), first.me(), 80).await?;
//! # Ok(())
//! # }
//! ```
//!
//! Links are encrypted, and each node proves its key. Whoever reaches a node may join. Of its machine it sees only the ports
//! that the node exposes.

mod api;
mod carry;
mod error;
mod forward;
mod meet;
mod node;
mod settings;

pub use api::{About, Api, Forward, Links, Other, Reasons};
pub use error::OverlayError;
pub use forward::Forwarded;
pub use node::{Known, Node};
pub use settings::Settings;

pub use rumormill_net::{Contact, ContactError};
