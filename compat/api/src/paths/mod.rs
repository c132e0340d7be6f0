//! Every public path of fd13aca: one inline module for each public module. Nothing here runs.
//!
//! The `use` list at the top of a module names its items. Their members are checked once, at the shortest path.
#![allow(dead_code, unused_imports, reason = "naming an item is the check")]
#![allow(let_underscore_lock, clippy::let_underscore_future, reason = "results are only type-checked")]
#![allow(clippy::multiple_bound_locations, reason = "the bounds of an impl block and of its method are kept apart")]

mod charts;
mod check;
mod core_1;
mod core_2;
mod facade;
mod lab_1;
mod lab_2;
mod mesh;
mod net;
mod protocols_1;
mod protocols_2;
mod protocols_3;
mod registry;
mod serve;
mod sim;
mod trace;
