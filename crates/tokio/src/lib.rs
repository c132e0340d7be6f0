//! Tests unmodified tokio code in Rumormill's deterministic simulator. The guide is `docs/test/tokio.md`.
//!
//! ```no_run
//! use tokio::io::{AsyncReadExt, AsyncWriteExt};
//! use tokio::net::{TcpListener, TcpStream};
//!
//! rumormill_tokio::explore(|cluster| {
//!     cluster.host("server", async || {
//!         let listener = TcpListener::bind("0.0.0.0:80").await?;
//!         loop {
//!             _ = listener.accept().await?.0.write_u8(7).await;
//!         }
//!     });
//!     cluster.client("client", async || {
//!         // The search will show that this fails if the server crashes.
//!         assert_eq!(TcpStream::connect("server:80").await?.read_u8().await?, 7);
//!         Ok(())
//!     });
//! })
//! .unwrap();
//! ```
//!
//! Use this crate only as a development dependency: it replaces the executable's start and its unwinder's entry.
//!
//! # Describing the cluster
//!
//! The function that describes the cluster runs again in the process from which the hosts are forked. It sees the
//! test's folder and environment, so it can read or generate a certificate and move that into the hosts. If it writes
//! a file, or leaves a thread or an open file behind, each host calls it separately, and the summary says so.
//!
//! # Scheduling
//!
//! As on a real machine, tokio's LIFO slot keeps a task on the worker that has just spawned or woken it. The operations
//! of `Cluster::clients` run on one thread, and do not race. If code relies on a current-thread runtime, build that
//! runtime in a `Cluster::process`.

#[cfg(not(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu", not(target_feature = "crt-static"))))]
compile_error!(
    "rumormill-tokio needs Linux on x86-64 with a dynamically linked glibc. List it under \
     [target.x86_64-unknown-linux-gnu.dev-dependencies], and run these tests there"
);

mod cluster;
mod command;
mod effect;
mod guest;
mod hosted;
mod peer;
mod progress;
mod runtime;
mod search;
mod switch_points;
#[allow(unsafe_code, reason = "replacing `main` and making raw system calls have no safe form")]
mod sys;

pub use cluster::{Cluster, Published, Restart};
pub use guest::{choose, publish};
pub use peer::Host;
pub use rumormill_assert::{always, fault_point, sometimes};
pub use rumormill_check::workload;
pub use rumormill_core::plan;
pub use rumormill_core::property::Gap;
pub use rumormill_search::testing::{Failure, Summary};
pub use search::{explore, explore_seed, replay};
pub use tracing_core::LevelFilter;

/// The result of a host's or a client's code. An error fails the run.
pub type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error>>;

/// A function that describes a cluster. It captures nothing, because the process that simulates calls it again.
pub type Setup = fn(&mut Cluster);
