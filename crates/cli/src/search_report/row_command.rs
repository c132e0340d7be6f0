//! The command that replays a row of the table: the user's own `explore`, turned into a `run`.

use clap::Args;
use rumormill_core::secrets::mask;
use rumormill_experiment::Gallery;
use rumormill_run::{Row, Table};

use super::{program, shell_word};
use crate::explore::SearchArgs;

/// The words of such a command, up to its seed and fault.
#[derive(Clone)]
pub(crate) struct RowCommand(String);

impl RowCommand {
    /// It begins with the variables that the Compose file reads, which the user may have set for one command only.
    pub(crate) fn new(gallery: &Gallery) -> Self {
        let words = Vec::from_iter(std::env::args_os().skip(1).map(|word| word.to_string_lossy().into_owned()));
        let file = words.iter().find(|word| !word.starts_with('-') && Gallery::is_compose_file_name(word));
        let variables = file.map(|file| gallery.compose_variables(file)).unwrap_or_default();
        let assignment = |name: &String| Some(format!("{name}={} ", shell_word(&std::env::var(name).ok()?)));
        let environment = String::from_iter(variables.iter().filter_map(assignment));
        // `merge` and `collect` do not know what was typed.
        let run = as_run(words.into_iter()).unwrap_or_else(|| "run FILE OPTIONS".into());
        Self(format!("{environment}{} {run}", program()))
    }

    pub(super) fn of(&self, table: &Table, row: &Row) -> String {
        format!("{} --seed {} --fault {}", self.0, table.seed, shell_word(&row.fault))
    }
}

/// Leaves out the options that concern only a search. Returns `None` if the command is not `explore`.
fn as_run(words: impl Iterator<Item = String>) -> Option<String> {
    let threads = clap::Arg::new("threads").long("threads");
    let mutate = clap::Arg::new("mutate").long("mutate").action(clap::ArgAction::SetTrue);
    let search = SearchArgs::augment_args(clap::Command::new("explore")).args([threads, mutate]);
    let mut words = words.peekable();
    let mut kept: Vec<String> = Vec::new();
    while let Some(word) = words.next() {
        let name = word.strip_prefix("--").and_then(|option| option.split('=').next());
        let Some(option) = search.get_arguments().find(|option| name.is_some() && option.get_long() == name) else {
            kept.push(word);
            continue;
        };
        if option.get_action().takes_values() && !word.contains('=') {
            words.next();
        }
        // A parameter without a value must not take the word that now follows it.
        let bare = kept.last().is_some_and(|last| last.starts_with("--") && !last.contains('='));
        if bare && words.peek().is_some_and(|next| !next.starts_with("--")) {
            kept.push("true".into());
        }
    }
    // Only `explore` makes mutants. With one seed and one fault, it too runs just that row.
    let is_mutant = kept.iter().any(|word| word.split('=').next() == Some("--mutant"));
    *kept.iter_mut().find(|word| *word == "explore")? = if is_mutant { "explore" } else { "run" }.into();
    let quoted = |word: &String| if word.is_empty() { "''".into() } else { shell_word(&mask(word)) };
    Some(Vec::from_iter(kept.iter().map(quoted)).join(" "))
}
