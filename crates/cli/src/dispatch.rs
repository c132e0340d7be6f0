//! Builds the command-line parser and dispatches to the selected subcommand.

use std::ffi::OsString;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{CommandFactory, Parser};
use rumormill_experiment::Gallery;
use rumormill_run::Registry;

use crate::destinations::Destinations;
use crate::{Command, CommandResult, Context, Exit, Failure, Folders, Run, command::parsed, serve::LabArgs};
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

const OF_SYSTEMS: &str = "Systems and extensions";

/// The built-in commands whose help leaves out `--experiments` and `--runs`, as that of the systems does.
const WITHOUT_FOLDERS: [&str; 4] = ["new", "doctor", "images", "completions"];

fn built_in() -> impl Iterator<Item = &'static (&'static str, Command)> {
    BUILT_IN.iter().flat_map(|(_, commands)| *commands)
}

/// Returns the heading under which `--help` lists a command.
fn group(name: &str) -> &'static str {
    let group = BUILT_IN.iter().find(|(_, commands)| commands.iter().any(|(known, _)| *known == name));
    group.map_or(OF_SYSTEMS, |(heading, _)| heading)
}

/// Finds a command and builds its definition.
fn find(name: &str) -> Option<(&'static Command, clap::Command)> {
    if let Some((name, command)) = built_in().find(|(known, _)| *known == name) {
        return Some((command, (command.definition)().name(name)));
    }
    inventory::iter::<Command>().map(|it| (it, (it.definition)())).find(|(_, it)| it.get_name() == name)
}

fn all() -> Vec<clap::Command> {
    let mut registered: Vec<_> = inventory::iter::<Command>().map(|command| (command.definition)()).collect();
    registered.sort_by(|left, right| left.get_name().cmp(right.get_name()));
    built_in().map(|(name, command)| (command.definition)().name(name)).chain(registered).collect()
}

/// Parses the arguments and runs the command.
pub(crate) fn main(registry: Registry, gallery: Gallery) -> ExitCode {
    let arguments: Vec<OsString> = std::env::args_os().collect();
    let first = arguments.get(1).and_then(|argument| argument.to_str()).unwrap_or_default();
    // Build only the requested subcommand's parser: building all would dominate a short command's running time.
    let table = table(match first {
        // A peer process also skips argument parsing and logging setup.
        "peer" if arguments.len() == 2 => return exit(registry.peer().map(|()| Exit::Success).map_err(Failure::run)),
        "--version" | "-V" => Vec::new(),
        name => find(name).map_or_else(all, |(_, definition)| vec![definition]),
    });
    let is_command = table.find_subcommand(first).is_some();
    let hides_folders = is_command && (group(first) == OF_SYSTEMS || WITHOUT_FOLDERS.contains(&first));
    let table = if hides_folders { help::without_folders(table) } else { table };
    let is_maelstrom = first == "maelstrom";
    #[cfg(all(target_os = "linux", target_arch = "x86_64"))]
    let arguments = match crate::pack::unpack_arguments(first, arguments.clone()) {
        Ok(unpacked) => unpacked,
        Err(problem) => return exit(Err(problem.into())),
    };
    let arguments = options::rewrite(arguments.clone(), &table, &gallery);
    let for_help = arguments.iter().any(help::is_request).then(|| table.clone());
    let mut table = if for_help.is_some() { help::with_groups(table, group) } else { table };
    let matches = match table.try_get_matches_from_mut(&arguments) {
        Ok(matches) => matches,
        Err(error) if error.kind() == ErrorKind::DisplayHelp => {
            _ = error.print();
            if let Some(table) = for_help {
                help::print_parameters(&table, &arguments, gallery);
            }
            return ExitCode::SUCCESS;
        }
        Err(error) if is_maelstrom && error.use_stderr() => {
            _ = error.print();
            return ExitCode::from(maelstrom::BAD_ARGUMENTS);
        }
        Err(mut error) => {
            if !is_command && error.get(ContextKind::InvalidSubcommand) == Some(&ContextValue::String(first.into())) {
                unknown::suggest(&mut error, first, &all(), gallery);
            }
            unknown::suggest_option(&mut error, &arguments, &table);
            for kind in [ContextKind::InvalidValue, ContextKind::InvalidArg, ContextKind::InvalidSubcommand] {
                if let Some(ContextValue::String(text)) = error.get(kind) {
                    error.insert(kind, ContextValue::String(output::without_password(text)));
                }
            }
            error.exit()
        }
    };
    let log = log_filter().unwrap_or_else(|| tracing_subscriber::EnvFilter::new("warn"));
    let lines = tracing_subscriber::fmt().with_env_filter(log).with_writer(std::io::stderr);
    lines.with_ansi(console::colors_enabled_stderr()).init();
    let (matches, gallery) = match options::compose::apply(&table, arguments, matches, gallery) {
        Ok(completed) => completed,
        Err(problem) => return exit(Err(problem.into())),
    };
    let context = Context { registry, gallery, folders: parsed(&matches) };
    let destinations = Destinations::of(&table, &matches);
    if let Err(problem) = destinations.check(&context) {
        return exit(Err(problem.into()));
    }
    // A system's server may have a signal handler of its own.
    if group(first) != OF_SYSTEMS || !destinations.is_empty() {
        interrupt::handle_signals();
    }
    let (name, matches) = matches.subcommand().unwrap_or(("lab", &matches));
    let (command, _) = find(name).expect("the parser accepts only known commands");
    exit((command.run)(matches, &context).map_err(|failure| options::with_suggestions(failure, name)))
}

/// Builds the command-line definition. It uses the executable's name, so that help is correct in a user's own binary.
fn table(commands: Vec<clap::Command>) -> clap::Command {
    // Make `file` a hidden option: as a top-level positional argument, it would match a misspelled command.
    let table = Cli::command().mut_arg("file", |file| file.long("open").hide(true)).subcommands(commands);
    let path = std::env::args_os().next().map(PathBuf::from).unwrap_or_default();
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

fn exit(result: CommandResult) -> ExitCode {
    // If a signal is ending the process, this waits: the command may have failed only because its files are gone.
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
    fn run(self, _: &Context) -> CommandResult {
        let (mut table, mut script) = (table(all()), Vec::new());
        let name = table.get_name().to_string();
        clap_complete::generate(self.shell, &mut table, name, &mut script);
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
        context.registry.peer().map(|()| Exit::Success).map_err(Failure::run)
    }
}

/// Reads `RUMORMILL_LOG`. A level for `rumormill_programs` also covers the supervisor, as the manual of 0.1.3 says.
fn log_filter() -> Option<tracing_subscriber::EnvFilter> {
    let given = std::env::var("RUMORMILL_LOG").ok()?;
    let level = given.split(',').find_map(|directive| directive.strip_prefix("rumormill_programs="));
    let alias = level.map(|level| format!("rumormill_supervisor={level},")).unwrap_or_default();
    (alias + &given).parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_line_definition_is_consistent() {
        table(all()).debug_assert();
    }
}
