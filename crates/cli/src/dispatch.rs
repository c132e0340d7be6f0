//! Builds the command-line parser and dispatches to the selected subcommand.

use std::ffi::OsString;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{ArgMatches, CommandFactory, Parser};
use rumormill_run::Registry;
use tracing_subscriber::EnvFilter;

use crate::destinations::Destinations;
use crate::{Command, CommandResult, Context, Exit, Failure, Folders, Lab, Run, command::parsed, serve::LabArgs};
use crate::{
    branch, check, cluster, compare, debug, doctor, explore, help, images, interrupt, list, maelstrom, new, options,
    output, recorded, reproduce, run, unknown, verify,
};

/// Rumormill finds bugs in distributed systems. It runs yours in a deterministic simulator under crashes, partitions
/// and message loss, shrinks a failing run, and shows its cause.
#[derive(Parser)]
#[command(
    name = "rumormill",
    version,
    max_term_width = help::WIDTH,
    after_help = "\
Find a bug in Raft:
  rumormill explore raft --bug always-truncates
  rumormill explore raft --help          list its parameters and the other injected bugs

Watch a run:
  rumormill                              start the lab and open its page
  rumormill run flood --peers 1000       a thousand peers in the simulator
  rumormill run flood --as processes     ten real processes over encrypted sockets"
)]
struct Cli {
    #[command(flatten)]
    lab: LabArgs,
    #[command(flatten)]
    folders: Folders,
}

/// The built-in commands, in the groups and the order in which `--help` lists them.
const BUILT_IN: &[(&str, &[(&str, Command)])] = &[
    (
        "Find bugs",
        &[
            ("new", Command::new::<new::NewArgs>()),
            ("explore", Command::new::<explore::ExploreArgs>()),
            ("run", Command::new::<run::RunArgs>()),
            ("verify", Command::new::<verify::VerifyArgs>()),
            #[cfg(all(target_os = "linux", target_arch = "x86_64"))]
            ("pack", Command::new::<crate::pack::PackArgs>()),
            ("maelstrom", Command::new::<maelstrom::Maelstrom>()),
            ("check", Command::new::<check::CheckArgs>()),
        ],
    ),
    (
        "Inspect runs",
        &[
            ("lab", Command::new::<LabArgs>()),
            ("show", Command::new::<recorded::ShowArgs>()),
            ("logs", Command::new::<recorded::LogsArgs>()),
            ("debug", Command::new::<debug::DebugArgs>()),
            ("replay", Command::new::<recorded::ReplayArgs>()),
            ("branch", Command::new::<branch::BranchArgs>()),
            ("compare", Command::new::<compare::CompareArgs>()),
            ("export", Command::new::<recorded::ExportArgs>()),
        ],
    ),
    (
        "Cluster jobs",
        &[("collect", Command::new::<cluster::CollectArgs>()), ("merge", Command::new::<cluster::MergeArgs>())],
    ),
    (
        "Other commands",
        &[
            ("doctor", Command::new::<doctor::DoctorArgs>()),
            ("list", Command::new::<list::ListArgs>()),
            ("images", Command::new::<images::ImagesArgs>()),
            ("reproduce", Command::new::<reproduce::ReproduceArgs>()),
            ("completions", Command::new::<CompletionsArgs>()),
            ("peer", Command::new::<PeerArgs>()),
            ("agent", Command::new::<cluster::AgentArgs>()),
            ("shard", Command::new::<cluster::ShardArgs>()),
        ],
    ),
];

/// The heading of the commands that systems register.
const OF_SYSTEMS: &str = "Systems and extensions";

/// The built-in commands whose help leaves out `--experiments` and `--runs`, as that of the systems does.
const WITHOUT_FOLDERS: [&str; 4] = ["new", "doctor", "images", "completions"];

fn built_in() -> impl Iterator<Item = &'static (&'static str, Command)> {
    BUILT_IN.iter().flat_map(|(_, commands)| *commands)
}

/// Returns the heading under which `--help` lists a command.
fn group(name: &str) -> &'static str {
    for (heading, commands) in BUILT_IN {
        if commands.iter().any(|(known, _)| *known == name) {
            return heading;
        }
    }
    OF_SYSTEMS
}

/// Finds a command and builds its definition.
fn find<'a>(lab: &'a Lab, name: &str) -> Option<(&'a Command, clap::Command)> {
    if let Some((name, command)) = built_in().find(|(known, _)| *known == name) {
        return Some((command, (command.definition)().name(name)));
    }
    for command in &lab.commands {
        let definition = (command.definition)();
        if definition.get_name() == name {
            return Some((command, definition));
        }
    }
    None
}

/// Builds the definitions of all commands, in the order of `--help`.
fn all(lab: &Lab) -> Vec<clap::Command> {
    let mut registered: Vec<_> = lab.commands.iter().map(|command| (command.definition)()).collect();
    registered.sort_by(|left, right| left.get_name().cmp(right.get_name()));
    built_in().map(|(name, command)| (command.definition)().name(name)).chain(registered).collect()
}

/// Parses the arguments and runs the command.
pub(crate) fn main(lab: Lab) -> ExitCode {
    let arguments: Vec<OsString> = std::env::args_os().collect();
    let first = arguments.get(1).and_then(|argument| argument.to_str()).unwrap_or_default().to_string();
    // A peer process skips argument parsing and logging setup, so that it starts quickly.
    if first == "peer" && arguments.len() == 2 {
        return exit(run_peer(&lab.registry));
    }
    exit(parse_and_run(&first, arguments, lab))
}

/// Runs a command line. `first` is its first argument, which usually names the command.
fn parse_and_run(first: &str, arguments: Vec<OsString>, lab: Lab) -> CommandResult {
    let mut parser = parser_for(&lab, first);
    let is_command = parser.find_subcommand(first).is_some();
    let is_of_system = group(first) == OF_SYSTEMS;
    if is_command && (is_of_system || WITHOUT_FOLDERS.contains(&first)) {
        parser = help::without_folders(parser);
    }
    #[cfg(all(target_os = "linux", target_arch = "x86_64"))]
    let arguments = crate::pack::unpack_arguments(first, arguments)?;
    let arguments = options::rewrite(arguments, &parser, &lab.gallery);

    let mut ungrouped = None;
    if arguments.iter().any(help::is_request) {
        ungrouped = Some(parser.clone());
        parser = help::with_groups(parser, group);
    }
    let matches = match parser.try_get_matches_from_mut(&arguments) {
        Ok(matches) => matches,
        Err(error) if error.kind() == ErrorKind::DisplayHelp => {
            _ = error.print();
            if let Some(parser) = ungrouped {
                help::print_parameters(&parser, &arguments, lab.gallery);
            }
            return Ok(Exit::Success);
        }
        Err(error) if first == "maelstrom" && error.use_stderr() => {
            _ = error.print();
            return Ok(Exit::Code(maelstrom::BAD_ARGUMENTS));
        }
        Err(mut error) => {
            if !is_command && error.get(ContextKind::InvalidSubcommand) == Some(&ContextValue::String(first.into())) {
                unknown::suggest(&mut error, first, &all(&lab), lab.gallery);
            }
            unknown::suggest_option(&mut error, &arguments, &parser);
            hide_passwords(&mut error);
            error.exit()
        }
    };

    start_logging();
    let (matches, gallery) = options::compose::apply(&parser, arguments, matches, lab.gallery)?;
    let registry = lab.registry.with_secrets(gallery.compose_options().secrets());
    let context = Context { lab: Lab { registry, gallery, ..lab }, folders: parsed(&matches) };
    let destinations = Destinations::of(&parser, &matches);
    destinations.check(&context)?;
    // A system's server may have a signal handler of its own.
    if !is_of_system || !destinations.is_empty() {
        interrupt::handle_signals();
    }
    run_subcommand(&matches, &context)
}

/// Runs the subcommand that `matches` names, or the lab if there is none.
fn run_subcommand(matches: &ArgMatches, context: &Context) -> CommandResult {
    let (name, matches) = matches.subcommand().unwrap_or(("lab", matches));
    let (command, _) = find(&context.lab, name).expect("the parser accepts only known commands");
    (command.run)(matches, context).map_err(|failure| options::with_suggestions(failure, name))
}

/// Hides the password of a URL that a usage error quotes.
fn hide_passwords(error: &mut clap::Error) {
    for kind in [ContextKind::InvalidValue, ContextKind::InvalidArg, ContextKind::InvalidSubcommand] {
        if let Some(ContextValue::String(text)) = error.get(kind) {
            error.insert(kind, ContextValue::String(output::without_password(text)));
        }
    }
}

/// Logs to standard error, at the levels of `RUMORMILL_LOG` or else at `warn`.
fn start_logging() {
    let requested = std::env::var("RUMORMILL_LOG").ok().and_then(|directives| directives.parse().ok());
    let filter = requested.unwrap_or_else(|| EnvFilter::new("warn"));
    tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_writer(std::io::stderr)
        .with_ansi(console::colors_enabled_stderr())
        .init();
}

/// Builds a parser with only the subcommand that `first` names, if it names one. Building all subcommands would
/// dominate the running time of a short one.
fn parser_for(lab: &Lab, first: &str) -> clap::Command {
    if first == "--version" || first == "-V" {
        return parser(Vec::new());
    }
    match find(lab, first) {
        Some((_, definition)) => parser(vec![definition]),
        None => parser(all(lab)),
    }
}

/// Builds a parser with these subcommands. The help uses the executable's name, which differs in a user's own binary.
fn parser(commands: Vec<clap::Command>) -> clap::Command {
    // Make `file` a hidden option: as a top-level positional argument, it would match a misspelled command.
    let parser = Cli::command().mut_arg("file", |file| file.long("open").hide(true)).subcommands(commands);
    let path = std::env::args_os().next().map(PathBuf::from).unwrap_or_default();
    let name = path.file_stem().unwrap_or_default().to_string_lossy().into_owned();
    if name.is_empty() || name == "rumormill" {
        return parser;
    }
    rename_in_examples(parser.name(name.clone()), &name).mut_subcommands(|command| rename_in_examples(command, &name))
}

/// Replaces `rumormill` with `program` in the examples at the end of a command's help.
fn rename_in_examples(command: clap::Command, program: &str) -> clap::Command {
    let Some(help) = command.get_after_help() else { return command };
    let help = help.to_string().replace("rumormill", program);
    command.after_help(help)
}

/// Removes the temporary files, prints the command's error if it has one, and returns its exit code.
fn exit(result: CommandResult) -> ExitCode {
    // This blocks while a signal is ending the process: the command may have failed only because its files are gone.
    rumormill_fs::temporary::remove_all(|| {});
    if let Err(Failure::Input(error) | Failure::Run(error)) = &result {
        output::error(error);
    }
    ExitCode::from(match result {
        Ok(Exit::Success) => 0,
        Ok(Exit::Failed) | Err(Failure::Run(_)) => 1,
        Err(Failure::Input(_)) => 2,
        Ok(Exit::Interrupted) => 130,
        Ok(Exit::Code(code)) => code,
    })
}

/// Generate shell completions
#[derive(Parser)]
#[command(after_help = "\
Examples:
  rumormill completions bash > ~/.local/share/bash-completion/completions/rumormill")]
struct CompletionsArgs {
    /// The shell
    shell: clap_complete::Shell,
}

impl Run for CompletionsArgs {
    fn run(self, context: &Context) -> CommandResult {
        let mut parser = parser(all(&context.lab));
        let name = parser.get_name().to_string();
        let mut script = Vec::new();
        clap_complete::generate(self.shell, &mut parser, name, &mut script);
        output::raw(&script);
        Ok(Exit::Success)
    }
}

/// Run peers for a supervisor, which passes the assignment on standard input
#[derive(Parser)]
#[command(hide = true)]
struct PeerArgs;

impl Run for PeerArgs {
    fn run(self, context: &Context) -> CommandResult {
        run_peer(&context.lab.registry)
    }
}

fn run_peer(registry: &Registry) -> CommandResult {
    registry.peer().map_err(Failure::run)?;
    Ok(Exit::Success)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_line_definition_is_consistent() {
        parser(all(&Lab::default())).debug_assert();
    }
}
