//! The lock-step protocol, by which `rumormill` drives a protocol in a child process.
//!
//! [`serve_and_search`] is the child's side for a Rust protocol, and [`wire`] defines the lines that both sides
//! exchange. `lock_step/README.md` specifies them for other languages.

#[cfg(unix)]
mod effects;
#[cfg(unix)]
mod server;
pub mod wire;

#[cfg(unix)]
pub use server::{Serve, serve, serve_and_search, serve_opaque};
