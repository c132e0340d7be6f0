//! Unmodified Linux programs as deterministic peers: see `docs/servers.md`.
//!
//! Each run has a thread that traces the processes of its hosts, and answers their system calls with a simulated
//! [`Kernel`](rumormill_kernel::linux::Kernel) for each host. [`Supervised`] is the protocol that talks to that thread.

mod client;
mod environment;
mod etc;
mod guest;
mod machines;
mod peer;
mod policy;
mod programs;
mod runner;
mod tracees;

pub use environment::Environment;
pub(crate) use peer::Timer;
pub use peer::{Config, Message, Supervised};
pub use programs::Programs;
