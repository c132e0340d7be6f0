//! The workbench's command-line interface and its extension points for systems.
//!
//! The workbench depends on no system. A system adds its protocols, experiments, commands, reproductions and status
//! views to a [`Lab`]:
//!
//! ```
//! use rumormill_cli::{CommandResult, Context, Exit, Lab, Run, output};
//!
//! /// Print a greeting
//! #[derive(clap::Parser)]
//! #[command(name = "hello")]
//! struct Hello;
//!
//! impl Run for Hello {
//!     fn run(self, _: &Context) -> CommandResult {
//!         output::line("hello");
//!         Ok(Exit::Success)
//!     }
//! }
//!
//! fn add_to(lab: Lab) -> Lab {
//!     lab.command::<Hello>()
//! }
//! ```
#![warn(clippy::disallowed_methods)]
#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod announce;
mod args;
pub mod bar;
mod branch;
mod budget;
mod check;
pub mod client;
mod cluster;
mod command;
mod compare;
mod debug;
mod destinations;
mod dispatch;
mod doctor;
mod exhaustive;
mod exit;
mod explore;
mod heartbeat;
mod help;
mod history;
mod images;
pub mod interrupt;
mod lab;
mod list;
mod maelstrom;
mod mutate;
pub mod new;
pub mod node;
mod options;
pub mod output;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod pack;
pub mod parent;
mod recorded;
pub mod reproduce;
mod run;
mod run_report;
mod search_report;
mod serve;
pub mod size;
mod sweep;
pub mod temp_dir;
pub mod token;
mod unknown;
mod verify;
mod ways_in;

pub use args::{Folders, JsonArgs};
use command::Command;
pub use command::{Context, Run};
pub use exit::{CommandResult, Exit, Failure};
pub use lab::Lab;
pub use output::write_text;
