//! A test harness for Maelstrom nodes (<https://github.com/jepsen-io/maelstrom>): see `docs/test/maelstrom.md`.
//!
//! One thread polls all nodes, routes their lines, and runs the services, the clients and the nemesis.

mod analysis;
mod clients;
mod evidence;
mod kafka;
mod nemesis;
mod network;
mod node;
mod options;
mod report;
mod runner;
mod services;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
pub(crate) mod simulated;
mod witness;
mod workloads;

pub use network::{Traffic, fuzz};
pub use options::{Distribution, FaultKind, NODES_MAX, Options, Topology, WORKERS_MAX, Workload};
pub use report::{Counts, Report, Results, Step};
pub use runner::run;

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
pub use simulated::deploy;
