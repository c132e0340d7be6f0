//! Tests that run real server processes on this machine, use their public interfaces and crash them.
#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used, reason = "a test may panic")]

mod cluster;
mod community;
mod crashes;
mod discovery;
mod drizzle;
mod durability;
mod history;
mod http;
mod injected_bugs;
mod membership;
mod open_listeners;
mod ordering;
mod overlay;
mod permissions;
mod ratings_client;
mod redis;
mod redis_differential;
mod resp;
mod ring;
mod store;
mod store_defaults;
#[path = "../support/mod.rs"]
mod support;
mod tokens;
mod tracker;
mod up;
