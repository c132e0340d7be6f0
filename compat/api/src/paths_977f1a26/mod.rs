//! The public API of 977f1a26 that the modules of earlier releases do not cover, in their notation. Nothing here runs.
//!
//! A module that has several paths is listed once, in the crate that defines it; its other paths are only named.
//! `_` stands for a type that is hidden or has no public path.
#![allow(dead_code, unused_imports, reason = "naming an item is the check")]

mod check;
mod compose;
mod core;
mod experiment;
mod images;
mod kernel;
mod kernel_linux;
mod net;
mod programs;
mod run;
mod sim;
mod store_service;
#[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
mod tokio;
mod trace;
