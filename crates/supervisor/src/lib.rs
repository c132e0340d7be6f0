//! Unmodified Linux programs as deterministic peers: see `docs/test/servers.md`. Running them needs Linux on x86-64.
//!
//! A `Deployment` says which programs run on which hosts. `Supervised` is one host as a protocol, and its `Role`s say
//! what it is to the test. It takes each outcome from earlier runs if it can (`reuse`). If not, a supervisor thread
//! (`runner`) restores the host (`machine`), traces its processes (`tracer`), and answers their system calls with the
//! simulated kernel.
#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod inquiry;
pub mod python;
pub mod texts;

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod code_coverage;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod deployment;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod machine;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod peer;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod reuse;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod roles;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod runner;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod symbols;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod synchronization;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod tracer;

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
pub use {
    code_coverage::rust_path,
    deployment::Deployment,
    deployment::container::OpenImage,
    deployment::declared::DeclaredHar,
    deployment::environment::Environment,
    deployment::installation::Installation,
    deployment::nodes::{NodeCluster, NodeTest},
    deployment::places::PROJECT,
    deployment::root::Use,
    deployment::waits::{await_last_entry, await_ready},
    machine::harness::Request,
    machine::job::{JobEnd, Purpose},
    peer::events::{Message, RoleTimer, Timer},
    peer::http_client::{HttpSettings, NewHttpClient, Rehearsed},
    peer::inspect::inquire,
    peer::{Config, Seen, Supervised},
    reuse::shared_start::share_start,
    roles::hosted::{Code, Reaction, Stimulus, SwitchPoint},
    roles::scripted::Script,
    roles::{Next, Role, STANDARD_OUTPUT, Start},
    runner::cores,
    synchronization::{Synchronizing, synchronizing_instructions},
    tracer::{has_protection_keys, try_tracing},
};

/// The default memory for what runs of supervised programs leave to later ones: outcomes and snapshots.
pub const SNAPSHOT_BYTES: usize = 2 << 30;

/// What a bind mount leaves out of the experiment's folder and those above it. A saved failure could not be repeated
/// if it saw itself.
pub const UNMOUNTED_FOLDERS: [&str; 3] = ["failures", "runs", ".git"];

/// A refusal unwinds, and leaves the data valid.
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
fn lock<T>(mutex: &std::sync::Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(std::sync::PoisonError::into_inner)
}

#[cfg(all(debug_assertions, target_os = "linux", target_arch = "x86_64"))]
rumormill_core::compile_adapters!(Supervised);
