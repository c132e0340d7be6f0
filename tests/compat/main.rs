//! Compatibility with the releases fd13aca, 6e0076a, 528c42f and 977f1a26: their stored data, command lines, HTTP
//! routes, JSON fields, experiment files, lock-step children and simulation digests.
//!
//! The files in `fixtures/` describe those releases. A failure here means that a change breaks users: fix the change.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

#[path = "../support/mod.rs"]
mod support;

mod aliases;
mod built_ins;
mod commands;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod compose;
mod digests;
mod failures;
mod fields;
mod fixture;
mod functions;
mod json;
mod lock_step;
mod routes;
mod runs;
mod server;
mod services;
mod snapshots;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod supervised;
