//! The lab: the HTTP and WebSocket server behind the web UI, which starts, shows and plays back runs.
//!
//! Start with [`server::serve`], which takes [`server::LabOptions`] and serves the web UI and its API on loopback. A
//! [`view::View`] aggregates a run's trace into the state that the web UI displays, and [`compare`] compares runs.
//!
//! Systems extend the lab with routes for their running servers ([`server::status`]) and with external networks to join
//! ([`networks`]). Programs in other languages send their events through the [`reporter`] protocol.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod blocking;
pub mod compare;
mod external_run;
mod jobs;
pub mod networks;
mod playback;
pub mod reporter;
mod rewind;
mod run_manager;
pub mod server;
pub mod view;

/// Builds a permalink name from a run or job ID and its start time. IDs alone repeat when the lab restarts.
fn link_name(id: &str, started: &str) -> String {
    format!("{id}-{}", started.replace(|c: char| !c.is_ascii_digit(), ""))
}

/// The folder, within that of the runs, in which a lab keeps its jobs and added services for the next lab.
const STATE_FOLDER: &str = ".lab";

/// Writes a file of the lab's state.
fn store(file: &std::path::Path, value: &impl serde::Serialize) -> std::io::Result<()> {
    std::fs::create_dir_all(rumormill_fs::parent(file))?;
    rumormill_fs::replace(file, &serde_json::to_string(value)?)
}
