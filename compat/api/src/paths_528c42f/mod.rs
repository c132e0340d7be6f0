//! The public API of 528c42f that `paths` and `paths_6e0076a` do not cover, in the same notation. Nothing here runs.
//!
//! A module that has several paths is listed once, in the crate that defines it; its other paths are only named.
#![allow(dead_code, unused_imports, reason = "naming an item is the check")]

mod assert;
mod check;
mod cli;
mod community_protocol;
mod core;
mod dht_protocol;
mod experiment;
mod facade;
mod fs;
mod host;
mod lab_server;
mod net;
mod programs;
mod run;
mod sim;
#[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
mod tokio;
mod trace;
