//! The workbench's command-line interface and its extension points for systems.
//!
//! The workbench depends on no system. A system's crate [registers](register) its [`Protocols`], [`Experiments`],
//! [`Command`]s, [`Reproduction`](reproduce::Reproduction)s and [`StatusView`]s with every program that links it:
//!
//! ```
//! use rumormill_cli::{Command, CommandResult, Context, Exit, Run, output, register};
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
//! register!(Command::new::<Hello>());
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
pub use command::{Command, Context, Run};
pub use exit::{CommandResult, Exit, Failure};
#[doc(hidden)]
pub use inventory;
pub use lab::{Lab, lab};
pub use output::write_text;
pub use rumormill_experiment::Experiments;
pub use rumormill_lab_server::server::status::StatusView;
pub use rumormill_run::Protocols;
pub use serve::NetworkSource;

/// Registers a system's protocols, experiments, commands or other extensions at program startup.
///
/// Does nothing in the calling crate's unit tests, to avoid compiling the whole system a second time.
#[macro_export]
macro_rules! register {
    ($part:expr) => {
        #[cfg(not(test))]
        $crate::inventory::submit!($part);
        #[cfg(test)]
        const _: fn() = || _ = &$part;
    };
}
