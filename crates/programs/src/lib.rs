//! Runs external programs as peers.
//!
//! - [`lock_step`] wraps a child process as a deterministic protocol for any runtime. [`python`] starts such a child
//!   for a class written with the Python SDK.
//! - [`reporter`] launches programs that have their own sockets, and traces what they report.
//! - [`maelstrom`] tests nodes that were written for Maelstrom.
//!
//! Child processes never outlive their parent, and no argument passes through a shell.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod emitter;
pub mod inquiry;
pub mod lock_step;
pub mod maelstrom;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod packet;
mod process;
pub mod python;
pub mod reporter;

pub use inquiry::host_state;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
pub use packet::decode_packet;
pub use process::Invocation;
pub use rumormill_kernel::net::{Packet, address_of};
pub use rumormill_kernel::state::{FileState, HostState, ProcessState, SocketState};
pub use rumormill_supervisor::{SNAPSHOT_BYTES, UNMOUNTED_FOLDERS};

#[cfg(all(debug_assertions, target_os = "linux", target_arch = "x86_64"))]
rumormill_core::compile_adapters!(lock_step::Remote);
