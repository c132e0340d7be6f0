//! The causal store as real servers: replicas, front ends that speak HTTP and the Redis protocol, and their supervisor.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod admin;
mod busy_poll;
mod cluster;
mod commands;
mod front;
mod http;
pub mod movies;
mod pending;
mod process;
mod replica;
mod resp;
mod session_id;
mod status_view;
mod supervisor;

use rumormill_cli::Lab;
// That crate has compiled the handlers of the store, and has optimized them for speed.
use rumormill_store_experiments as _;

#[doc(hidden)]
pub use cluster::fuzz as fuzz_cluster;
pub use cluster::{CLUSTER_FILE, Cluster, ClusterError, DISK_FORMAT, MAX_BUSY_POLL_US, MAX_PLACES, Place, Settings};
pub use front::FrontEnd;
#[doc(hidden)]
pub use http::fuzz as fuzz_http;
pub use process::Process;
pub use replica::{Neighbors, Replica, ServeError};
#[doc(hidden)]
pub use resp::fuzz as fuzz_resp;
pub use supervisor::{LaunchSpec, LogCallback, Ready, Supervisor, SupervisorError};

/// For fuzzing: parses bytes as a front end's response to the `movies` and `store` commands.
#[doc(hidden)]
pub fn fuzz_answer(bytes: &[u8]) {
    movies::fuzz(bytes);
    commands::store::fuzz(bytes);
}

/// Adds the commands `store` and `movies`, and the store's status view, to a lab.
#[must_use]
pub fn add_to(lab: Lab) -> Lab {
    lab.command::<commands::Store>().command::<commands::Movies>().status_view(status_view::routes)
}
