//! What to type next, after a failure.

use std::path::Path;

use rumormill_run::Failure;

use super::{program, shell_word};
use crate::output;

/// The purpose of a line of code. That is too long to follow it.
const KEEP: &str = "To keep it as a test, add";

/// A purpose, and the command that serves it.
pub(crate) type Next = (&'static str, String);

pub(crate) fn command(purpose: &'static str, name: &str, file: &Path, rest: &str) -> Next {
    (purpose, format!("{} {name} {} {rest}", program(), shell_word(&file.to_string_lossy())).trim_end().into())
}

pub(crate) fn watch(file: &Path) -> Next {
    command("Watch it", "run", file, "--watch")
}

/// Returns the commands that look inside the hosts of a saved or recorded failure.
pub(crate) fn inside(file: &Path, host: Option<&str>) -> Vec<Next> {
    let debug = host.map(|host| command("Look inside", "debug", file, &shell_word(host)));
    [command("Read the logs", "logs", file, "")].into_iter().chain(debug).collect()
}

/// Returns the commands for any saved failure. `test` is a line of code that replays it, or empty.
pub(crate) fn of_saved(file: &Path, test: &str) -> Vec<Next> {
    let mut commands =
        vec![watch(file), command("See all steps", "replay", file, ""), command("Test your fix", "verify", file, "")];
    // For whole programs, that line is the last of these.
    commands.extend((!test.is_empty() && !test.starts_with("rumormill ")).then(|| (KEEP, test.into())));
    commands
}

pub(super) fn of(failure: &Failure) -> Vec<Next> {
    let file = &failure.file;
    if file.as_os_str().is_empty() {
        return Vec::new();
    }
    let mut commands = of_saved(file, &failure.test);
    if failure.has_hosts {
        commands.splice(2..2, inside(file, failure.suspect.as_deref()));
        commands.push(command("Share it", "pack", file, ""));
    }
    commands
}

pub(crate) fn print(commands: &[Next]) {
    let width = commands.iter().filter(|(purpose, _)| *purpose != KEEP).map(|(purpose, _)| purpose.len() + 1).max();
    width.iter().for_each(|_| output::line(""));
    for (purpose, line) in commands {
        let space = if *purpose == KEEP { "\n" } else { " " };
        output::line(&format!("{:1$}{space}{line}", format!("{purpose}:"), width.unwrap_or(0)));
    }
}
