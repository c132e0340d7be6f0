//! A node on the wire of [BitDrizzle](https://github.com/paullj1/BitDrizzle), a small hash table on a ring in Python:
//! ours join rings of theirs and theirs of ours.
//!
//! `id`, `contact`, `message` and `command` are what travels; `ring` and `state` are a node without I/O; `peer` is the
//! node that asks others, with `place` (joining, leaving), `values` and `rounds` (mending the ring) as its parts;
//! `listener` and `answers` are its two ports, and `program` is the other side of one of them.

mod answers;
mod command;
mod contact;
mod error;
mod exchange;
mod find;
mod fuzz;
mod id;
mod listener;
mod message;
mod node;
mod peer;
mod place;
mod program;
mod ring;
mod rounds;
mod state;
#[cfg(test)]
mod tests;
mod values;

pub use contact::Contact;
pub use error::DrizzleError;
#[doc(hidden)]
pub use fuzz::fuzz;
pub use id::{Id, Key};
pub use message::VALUE_BYTES_MAX;
pub use node::{Node, Settings};
pub use program::{LocalPort, PIECE_BYTES_MAX, pieces};
pub use values::Found;
