//! Rumormill's own HTTP client for simulated services. It is no program, but a role of a host with a network stack of
//! its own.
//!
//! - [`new_client`] is that of `http_client(..)`, which finds lost and doubled work.
//! - [`Races`] sends the requests of a team's tests at once, through crashes and twice.
#![cfg(all(target_os = "linux", target_arch = "x86_64"))]
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod client;
mod http;
mod ids;
mod races;
mod reply;
mod role;
mod session;
mod tls;
mod world;

use std::sync::{Mutex, MutexGuard, PoisonError};

use rumormill_core::Context;
use rumormill_supervisor::Supervised;

pub use races::{Races, interleaving};
pub use role::new_client;

type Cx<'a> = Context<'a, Supervised>;

/// No task panics while it holds a lock, and a refusal leaves the data valid.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
