//! Compatibility with release fd13aca: its stored data, command lines, HTTP routes and simulation digests.
//!
//! The files in `fixtures/` describe that release. A failure here means that a change breaks users: fix the change.
#![allow(clippy::unwrap_used, reason = "a test stops at what it did not expect")]
#![allow(deprecated, reason = "the tests use the release's names")]

#[path = "../support/mod.rs"]
mod support;

mod aliases;
mod commands;
mod digests;
mod fixture;
mod routes;
mod runs;
mod server;
mod services;
mod snapshots;
