//! The command that replays a row of the table: the user's own `explore`, turned into a `run`.

use clap::Args;
use rumormill_core::secrets::Masks;
use rumormill_experiment::Gallery;
use rumormill_run::{Row, Table};

use super::{program, shell_word};
use crate::explore::SearchArgs;
use crate::options::long_option_name;

/// The part of that command that all rows share: everything but the seed and the fault.
#[derive(Clone)]
pub(crate) struct RowCommand {
    /// The assignments of variables that precede it.
    environment: String,
    /// Its arguments, which may contain secrets.
    words: Vec<String>,
}

impl RowCommand {
    /// Builds the command from this process's arguments.
    pub(crate) fn new(gallery: &Gallery) -> Self {
        let words: Vec<String> = std::env::args_os().skip(1).map(|word| word.to_string_lossy().into_owned()).collect();
        let environment = variable_assignments(&words, gallery);
        // `merge` and `collect` do not know the command line of the search.
        let words = as_run(words).unwrap_or_else(|| vec!["run".into(), "FILE".into(), "OPTIONS".into()]);
        Self { environment, words }
    }

    /// Returns the whole command for one row.
    pub(super) fn of(&self, table: &Table, row: &Row, masks: &Masks) -> String {
        let run = Vec::from_iter(self.words.iter().map(|word| quoted(word, masks))).join(" ");
        format!("{}{} {run} --seed {} --fault {}", self.environment, program(), table.seed, shell_word(&row.fault))
    }
}

/// Returns `NAME=value ` for each variable that the Compose file among `words` reads. The user may have set these for
/// one command only.
fn variable_assignments(words: &[String], gallery: &Gallery) -> String {
    let mut assignments = String::new();
    if let Some(file) = words.iter().find(|word| !word.starts_with('-') && Gallery::is_compose_file_name(word)) {
        for name in gallery.compose_variables(file) {
            if let Ok(value) = std::env::var(&name) {
                assignments += &format!("{name}={} ", shell_word(&value));
            }
        }
    }
    assignments
}

/// Turns the arguments of `explore` into those of `run`. Returns `None` for any other command.
fn as_run(words: Vec<String>) -> Option<Vec<String>> {
    let mut words = without_search_options(words);
    let command = words.iter().position(|word| word == "explore")?;
    // A mutant's command stays `explore`, since `run` has no mutants. With one seed and one fault, it runs one row.
    let is_mutant = words.iter().any(|word| long_option_name(word) == Some("mutant"));
    if !is_mutant {
        words[command] = "run".into();
    }
    Some(words)
}

/// Removes the options that concern only a search, with their values.
fn without_search_options(words: Vec<String>) -> Vec<String> {
    let threads = clap::Arg::new("threads").long("threads");
    let mutate = clap::Arg::new("mutate").long("mutate").action(clap::ArgAction::SetTrue);
    let search = SearchArgs::augment_args(clap::Command::new("explore")).args([threads, mutate]);
    let mut words = words.into_iter().peekable();
    let mut kept: Vec<String> = Vec::new();
    while let Some(word) = words.next() {
        let name = long_option_name(&word);
        let Some(option) = search.get_arguments().find(|option| name.is_some() && option.get_long() == name) else {
            kept.push(word);
            continue;
        };
        if option.get_action().takes_values() && !word.contains('=') {
            words.next();
        }
        // A parameter without a value must not take the word that now follows it.
        let follows_bare_option = kept.last().is_some_and(|last| last.starts_with("--") && !last.contains('='));
        if follows_bare_option && words.peek().is_some_and(|next| !next.starts_with("--")) {
            kept.push("true".into());
        }
    }
    kept
}

/// Quotes a word for a shell, with its secrets masked.
fn quoted(word: &str, masks: &Masks) -> String {
    if word.is_empty() { "''".into() } else { shell_word(&masks.mask(word)) }
}
