//! Runs external programs as peers.
//!
//! - [`lock_step`] makes a child process a deterministic protocol, which every runtime can drive. [`python`] starts one
//!   for a class of the Python SDK.
//! - [`reporter`] launches programs that have their own sockets, and traces what they report.
//! - [`maelstrom`] tests nodes that were written for Maelstrom.
//!
//! No process that this crate starts outlives it, and no argument passes through a shell.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod emitter;
pub mod lock_step;
pub mod maelstrom;
mod process;
pub mod python;
pub mod reporter;

pub use process::Invocation;
