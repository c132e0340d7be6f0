//! The experiment language: sandboxed Starlark that only describes a run.
//!
//! There is no `load`, file access or network access. Steps, depth, memory, file size and every operation
//! that grows a value are bounded. A field that depends on a parameter is a function of the parameters, as in
//! `faults = lambda p: [at("3s", crash(p.peers))]`.

mod adaptive;
mod bounded_operations;
mod cache;
mod call;
mod data;
mod durations;
mod evaluate;
mod functions;
mod hosts;
mod precheck;
mod programs;
mod read;
mod requests;
mod rewrite;
mod scan;
mod text;

pub(crate) use data::{LatencyPart, Parts, Stop};
pub(crate) use evaluate::{Scenario, define, scenario};
