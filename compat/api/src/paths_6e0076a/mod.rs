//! The public API of 6e0076a that `paths` does not cover, in the same notation. Nothing here runs.
//!
//! A module that has several paths is listed once, in the crate that defines it; its other paths are only named.
#![allow(dead_code, unused_imports, reason = "naming an item is the check")]
#![allow(let_underscore_lock, clippy::let_underscore_future, reason = "results are only type-checked")]

mod charts;
mod check;
mod cli;
mod community_protocol;
mod community_service;
mod core;
mod dht_protocol;
mod dht_service;
mod experiment;
mod facade;
mod flood_protocol;
mod fs;
mod lab_server;
mod membership_protocol;
mod mesh;
mod net;
mod overlay_protocol;
mod overlay_service;
mod programs;
mod protocols;
mod raft_protocol;
mod run;
mod serve;
mod service;
mod sim;
mod store_protocol;
mod store_service;
mod table;
mod trace;
