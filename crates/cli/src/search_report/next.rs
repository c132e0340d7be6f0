//! The commands that are suggested after a failure.

use std::path::Path;

use rumormill_run::Failure;

use super::{program, shell_word};
use crate::output;

/// The purpose of the line of code that replays a failure in a test. That code is long, so it gets a line of its own.
const KEEP: &str = "To keep it as a test, add";

/// A purpose, and the command that serves it.
pub(crate) type Next = (&'static str, String);

/// Suggests running the subcommand `name` on `file`, with the further arguments `rest`.
pub(crate) fn command(purpose: &'static str, name: &str, file: &Path, rest: &str) -> Next {
    let line = format!("{} {name} {} {rest}", program(), shell_word(&file.to_string_lossy()));
    (purpose, line.trim_end().into())
}

pub(crate) fn watch(file: &Path) -> Next {
    command("Watch it", "run", file, "--watch")
}

/// Returns the commands that look inside the hosts of a saved or recorded failure.
pub(crate) fn inside(file: &Path, host: Option<&str>) -> Vec<Next> {
    let mut commands = vec![command("Read the logs", "logs", file, "")];
    if let Some(host) = host {
        commands.push(command("Look inside", "debug", file, &shell_word(host)));
    }
    commands
}

/// Returns the commands for any saved failure. `test` is a line of code that replays it, or empty.
pub(crate) fn of_saved(file: &Path, test: &str) -> Vec<Next> {
    let mut commands =
        vec![watch(file), command("See all steps", "replay", file, ""), command("Test your fix", "verify", file, "")];
    // For whole programs, `test` is the `rumormill verify` command that is already listed.
    if !test.is_empty() && !test.starts_with("rumormill ") {
        commands.push((KEEP, test.into()));
    }
    commands
}

/// Returns the commands for the failure of a search, or none if it could not be saved.
pub(super) fn of(failure: &Failure) -> Vec<Next> {
    let file = &failure.file;
    if file.as_os_str().is_empty() {
        return Vec::new();
    }
    let mut commands = of_saved(file, &failure.test);
    if failure.has_hosts {
        // Looking inside comes after watching and replaying, and before testing a fix.
        commands.splice(2..2, inside(file, failure.suspect.as_deref()));
        commands.push(command("Share it", "pack", file, ""));
    }
    commands
}

/// Prints the commands in a column, each after its purpose.
pub(crate) fn print(commands: &[Next]) {
    let mut width = 0;
    for (purpose, _) in commands {
        if *purpose != KEEP {
            width = width.max(purpose.len() + ":".len());
        }
    }
    if width > 0 {
        output::line("");
    }
    for (purpose, line) in commands {
        let label = format!("{purpose}:");
        let separator = if *purpose == KEEP { "\n" } else { " " };
        output::line(&format!("{label:width$}{separator}{line}"));
    }
}
