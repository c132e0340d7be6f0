//! Every public path of fd13aca: one inline module for each public module. Nothing here runs.
//!
//! The `use` list at the top of a module names its items. Their members are checked once, at the shortest path.
#![allow(dead_code, unused_imports, reason = "naming an item is the check")]
#![allow(let_underscore_lock, clippy::let_underscore_future, reason = "results are only type-checked")]
#![allow(clippy::multiple_bound_locations, reason = "the bounds of an impl block and of its method are kept apart")]

mod charts;
mod check;
mod core_root;
mod core_support;
mod facade;
mod lab;
mod lab_view;
mod mesh;
mod net;
mod protocols_root;
mod protocols_routing_raft;
mod protocols_store_tracker;
mod registry;
mod serve;
mod sim;
mod trace;
