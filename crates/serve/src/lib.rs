//! Services for other programs: the gossip store's replicas and front ends as processes, and what front ends
//! speak to clients: HTTP with JSON, and the Redis protocol. And nodes of a hash table ([`ring`]) and of an
//! overlay that carries connections ([`overlay`]).

#![cfg_attr(test, allow(clippy::unwrap_used))]

mod busy_poll;
mod cluster;
mod desk;
pub mod drizzle;
mod front;
mod http;
mod keeper;
pub mod overlay;
mod process;
mod random;
mod replica;
mod resp;
pub mod ring;
mod tcp;
pub mod tracker;

#[doc(hidden)]
pub use cluster::fuzz as fuzz_cluster;
pub use cluster::{CLUSTER_FILE, Cluster, ClusterError, DISK_FORMAT, MAX_BUSY_POLL_US, MAX_PLACES, Place, Settings};
pub use front::FrontEnd;
#[doc(hidden)]
pub use http::fuzz as fuzz_http;
pub use keeper::{KeepError, Keeper, Ready, Recipe, Tell};
pub use process::Process;
pub use replica::{Neighbors, Replica, ServeError};
#[doc(hidden)]
pub use resp::fuzz as fuzz_resp;
