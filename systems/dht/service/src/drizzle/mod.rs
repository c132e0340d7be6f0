//! A node that speaks the wire protocol of [BitDrizzle](https://github.com/paullj1/BitDrizzle), a small DHT in Python.
//! Nodes of either implementation can join the other's rings.
//!
//! `id`, `contact`, `message` and `command` define the wire format. `ring` and `state` are a node's state, without I/O.
//! `peer` sends requests to other nodes on behalf of `membership` (join and leave), `values` and `stabilization` (ring
//! repair). `listener` and `handlers` serve the two ports, and `local_port` is the client of the local port.

mod command;
mod contact;
mod discovery;
mod error;
mod exchange;
mod fuzz;
mod handlers;
mod id;
mod listener;
mod local_port;
mod membership;
mod message;
mod node;
mod peer;
mod ring;
mod stabilization;
mod state;
#[cfg(test)]
mod tests;
mod values;

pub use contact::Contact;
pub use error::DrizzleError;
#[doc(hidden)]
pub use fuzz::fuzz;
pub use id::{Id, Key};
pub use local_port::{LocalPort, PIECE_BYTES_MAX, pieces};
pub use message::VALUE_BYTES_MAX;
pub use node::{Node, Settings};
pub use values::Found;
