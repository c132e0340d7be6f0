//! End-to-end tests of the command line: the real binary's text output, JSON and exit codes.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod capture;
mod chart;
mod check;
mod compare;
#[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
mod containers;
mod corpus;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod doctor;
mod documented;
#[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
mod edits;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod endings;
mod errors;
mod evidence;
mod examples;
mod exhaustive;
mod explore;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod findings;
mod fixes;
mod help;
mod histories;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod hosts;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod kernel;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod lab;
mod launched;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod logs;
mod maelstrom;
mod mistakes;
mod movies;
mod no_dropped_failure;
mod outputs;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod packs;
mod prompt;
mod python;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod real_servers;
mod record;
mod remote;
mod reproduce;
mod run;
mod saved;
mod shards;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod snapshots;
mod snoop;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod supervised;
#[path = "../support/mod.rs"]
mod support;
mod sweep;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod users_files;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod wording;
