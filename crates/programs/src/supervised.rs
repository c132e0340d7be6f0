//! Unmodified Linux programs as deterministic peers: see `docs/servers.md`.
//!
//! [`Supervised`] is a host as a protocol. It takes each outcome from a memo of earlier runs if it can (`lives`). If not, a
//! supervisor (`runner`) restores the host from a snapshot (`machines`), traces its processes (`tracees`), and answers their
//! system calls with a simulated [`Kernel`](rumormill_kernel::linux::Kernel).

mod accounts;
mod activation;
mod cache;
mod client;
mod container;
mod copies;
mod cores;
mod declared;
mod environment;
mod etc;
mod events;
mod function_sites;
mod guest;
mod harness;
mod hosted;
mod inspect;
mod job;
mod lives;
mod log;
mod machine;
mod machines;
mod memo;
mod peer;
mod placeholders;
mod policy;
mod programs;
mod root;
mod runner;
mod sdk;
mod shared_start;
mod snapshot_cache;
mod tail;
mod tape;
mod template;
mod test_templates;
mod tracees;
mod waits;
mod watchdog;
mod workload;

use std::sync::{Mutex, MutexGuard, PoisonError};

pub use container::OpenImage;
pub use environment::Environment;
pub use events::{Message, Timer, decode_packet};
pub use harness::Request;
pub use hosted::{Code, Reaction, Stimulus, SwitchPoint};
pub use inspect::inquire;
pub use peer::{Config, Seen, Supervised};
pub use programs::Programs;
pub use shared_start::share_start;
pub use waits::{await_last_entry, await_ready};

/// A refusal unwinds, and leaves the data valid.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
