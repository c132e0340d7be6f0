//! The command line of the workbench, and the interface by which a system extends it.
//!
//! The workbench knows no system. A system's crate [registers](register) its [`Protocols`], [`Experiments`], [`Command`]s,
//! [`Reproduction`](reproduce::Reproduction)s and [`StatusView`]s, and every program that links the crate has them:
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
#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod announce;
mod args;
pub mod bar;
mod branch;
mod check;
pub mod client;
mod cluster;
mod command;
mod compare;
mod explore;
mod history;
pub mod interrupt;
mod lab;
mod list;
mod maelstrom;
pub mod new;
pub mod node;
mod options;
pub mod output;
pub mod parent;
mod recorded;
pub mod reproduce;
mod run;
mod serve;
pub mod size;
mod sweep;
pub mod temp_dir;
pub mod token;

use std::ffi::OsString;
use std::process::ExitCode;

use clap::error::{ContextKind, ContextValue};
use clap::{CommandFactory, FromArgMatches};
use rumormill_experiment::{Problem, Problems};

use args::{Builtin, Cli};
pub use args::{Folders, JsonArgs};
pub use command::{Command, Context, Run};
#[doc(hidden)]
pub use inventory;
pub use lab::{Lab, lab};
pub use recorded::write_text;
pub use rumormill_experiment::Experiments;
pub use rumormill_lab_server::server::status::StatusView;
pub use rumormill_run::Protocols;
pub use serve::NetworkSource;

/// Registers a part of a system when the program starts.
///
/// In the calling crate's own unit tests it registers nothing, so that they do not compile the whole system again.
#[macro_export]
macro_rules! register {
    ($part:expr) => {
        #[cfg(not(test))]
        $crate::inventory::submit!($part);
        #[cfg(test)]
        const _: fn() = || _ = &$part;
    };
}

/// The exit status of a command.
pub enum Exit {
    /// Exit code 0.
    Success,
    /// Exit code 1: the command ran and has reported a failed run or a violated property.
    Failed,
    /// Exit code 130: the user interrupted it.
    Interrupted,
    /// A command-specific exit code.
    Code(u8),
}

/// The error of a command, classified by exit code.
pub enum Failure {
    /// Invalid usage or input: exit code 2.
    Input(anyhow::Error),
    /// The command failed while it ran: exit code 1.
    Run(anyhow::Error),
}

/// The result of a command.
pub type CommandResult = Result<Exit, Failure>;

impl Failure {
    /// An error in the usage or input.
    pub fn input(error: impl Into<anyhow::Error>) -> Self {
        Self::Input(error.into())
    }

    /// A failure while the command ran.
    pub fn run(error: impl Into<anyhow::Error>) -> Self {
        Self::Run(error.into())
    }
}

impl From<Problem> for Failure {
    fn from(problem: Problem) -> Self {
        Self::input(problem)
    }
}

impl From<Problems> for Failure {
    fn from(problems: Problems) -> Self {
        Self::input(problems)
    }
}

/// Parses the arguments and runs the command.
pub(crate) fn main(lab: Lab, arguments: impl IntoIterator<Item = OsString>) -> ExitCode {
    let arguments: Vec<OsString> = arguments.into_iter().collect();
    // A peer process must start quickly, so it skips argument parsing and logging setup.
    if arguments.get(1).is_some_and(|argument| argument == "peer") && arguments.len() == 2 {
        return exit(lab.registry.peer().map(|()| Exit::Success).map_err(Failure::run));
    }
    let table = table(arguments.first());
    let is_maelstrom = arguments.get(1).is_some_and(|argument| argument == "maelstrom");
    let arguments = if is_maelstrom { arguments } else { options::rewrite(arguments, &table, &lab.gallery) };
    let matches = match table.clone().try_get_matches_from(arguments) {
        Ok(matches) => matches,
        Err(error) if is_maelstrom && error.use_stderr() => {
            _ = error.print();
            return ExitCode::from(maelstrom::BAD_ARGUMENTS);
        }
        Err(mut error) => {
            for kind in [ContextKind::InvalidValue, ContextKind::InvalidArg, ContextKind::InvalidSubcommand] {
                if let Some(ContextValue::String(text)) = error.get(kind) {
                    error.insert(kind, ContextValue::String(output::without_password(text)));
                }
            }
            error.exit()
        }
    };
    let log = tracing_subscriber::EnvFilter::try_from_env("RUMORMILL_LOG");
    let log = log.unwrap_or_else(|_| tracing_subscriber::EnvFilter::new("warn"));
    let lines = tracing_subscriber::fmt().with_env_filter(log).with_writer(std::io::stderr);
    lines.with_ansi(console::colors_enabled_stderr()).init();
    exit(dispatch(lab, &matches, table))
}

fn dispatch(lab: Lab, matches: &clap::ArgMatches, mut table: clap::Command) -> CommandResult {
    let context = Context { lab, folders: parsed(matches) };
    if let Some((name, matches)) = matches.subcommand()
        && let Some(command) = Command::find(name)
    {
        return command.run(matches, &context);
    }
    let folders = &context.folders;
    let cli: Cli = parsed(matches);
    match cli.command.unwrap_or(Builtin::Lab(cli.lab)) {
        Builtin::Lab(args) => serve::lab(&args, context.workbench()?, folders),
        Builtin::List(args) => list::list(args, &context.workbench()?),
        Builtin::Run(args) => run::run(&args, context.workbench()?, folders, &table),
        Builtin::Explore(args) => explore::explore(&args, &context.workbench()?, &table),
        Builtin::Collect(args) => cluster::collect(&args, &context.workbench()?),
        Builtin::Merge(args) => cluster::merge(&args, &context.workbench()?),
        Builtin::Agent => context.remote_workbench()?.serve_as_agent().map(|()| Exit::Success).map_err(Failure::run),
        Builtin::Shard { job, number } => {
            context.remote_workbench()?.run_array_task(&job, number).map(|()| Exit::Success).map_err(Failure::run)
        }
        Builtin::Show(args) => recorded::show(&args, folders),
        Builtin::Check(args) if args.history.model.is_some() => history::check(&args),
        Builtin::Maelstrom(command) => maelstrom::command(command, &context),
        Builtin::Check(args) => check::check(&args, &context.workbench()?, folders),
        Builtin::Replay(args) => recorded::replay(&args, &context.workbench()?, folders),
        Builtin::Branch(args) => branch::branch(&args, &context.workbench()?, folders),
        Builtin::Compare(args) => compare::compare(&args, folders),
        Builtin::Reproduce(args) => reproduce::reproduce(&args, &context.workbench()?),
        Builtin::Export(args) => recorded::export(&args, folders),
        Builtin::New(args) => new::command(args),
        Builtin::Completions { shell } => {
            let name = table.get_name().to_string();
            let mut script = Vec::new();
            clap_complete::generate(shell, &mut table, name, &mut script);
            output::raw(&script);
            Ok(Exit::Success)
        }
        Builtin::Peer => context.lab.registry.peer().map(|()| Exit::Success).map_err(Failure::run),
    }
}

/// Builds the command-line definition under the name of the executable, which differs for a user's own lab.
fn table(called: Option<&OsString>) -> clap::Command {
    let table = Cli::command().subcommands(Command::all());
    let path = called.map(std::path::PathBuf::from).unwrap_or_default();
    let name = path.file_stem().map(|stem| stem.to_string_lossy().into_owned()).unwrap_or_default();
    if name.is_empty() || name == "rumormill" {
        return table;
    }
    let rename = |command: clap::Command| {
        let help = command.get_after_help().map(|help| help.to_string().replace("rumormill", &name));
        match help {
            Some(help) => command.after_help(help),
            None => command,
        }
    };
    rename(table.name(name.clone())).mut_subcommands(rename)
}

/// Converts the matches to `T`, and exits on a usage error.
fn parsed<T: FromArgMatches>(matches: &clap::ArgMatches) -> T {
    T::from_arg_matches(matches).unwrap_or_else(|error| error.exit())
}

fn exit(done: CommandResult) -> ExitCode {
    match done {
        Ok(Exit::Success) => ExitCode::SUCCESS,
        Ok(Exit::Failed) => ExitCode::from(1),
        Ok(Exit::Code(code)) => ExitCode::from(code),
        Ok(Exit::Interrupted) => ExitCode::from(130),
        Err(Failure::Input(error)) => {
            output::error(&error);
            ExitCode::from(2)
        }
        Err(Failure::Run(error)) => {
            output::error(&error);
            ExitCode::from(1)
        }
    }
}
