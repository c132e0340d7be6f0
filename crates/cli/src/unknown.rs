//! What to suggest for an unknown command or option.

use std::ffi::OsString;
use std::path::Path;

use clap::builder::StyledStr;
use clap::error::{ContextKind, ContextValue, ErrorKind};
use rumormill_core::escape::shell_word;
use rumormill_experiment::Gallery;

/// What other tools call our commands.
const SYNONYMS: [(&str, &[&str]); 5] = [
    ("explore", &["search", "test", "find", "fuzz", "hunt"]),
    ("run", &["simulate", "sim", "start"]),
    ("new", &["init", "create"]),
    ("lab", &["serve", "ui", "gui", "open", "watch"]),
    ("list", &["ls", "experiments"]),
];

/// What other tools call `--listen`, or a part of it.
const LISTEN_SYNONYMS: [&str; 7] = ["--port", "-p", "--host", "--ip", "--bind", "--address", "--addr"];

/// Suggests `--listen` for one of its synonyms, if the subcommand that `arguments` name has that option.
pub(crate) fn suggest_option(error: &mut clap::Error, arguments: &[OsString], parser: &clap::Command) {
    let Some(ContextValue::String(option)) = error.get(ContextKind::InvalidArg) else { return };
    if error.kind() != ErrorKind::UnknownArgument || !LISTEN_SYNONYMS.contains(&option.as_str()) {
        return;
    }
    let mut command = parser;
    for word in arguments.iter().skip(1) {
        command = command.find_subcommand(word).unwrap_or(command);
    }
    if command.get_arguments().any(|argument| argument.get_long() == Some("listen")) {
        let tip = "'--listen' sets the address and port, as in '--listen 127.0.0.1:8000'";
        error.remove(ContextKind::SuggestedArg);
        // clap's usage line repeats the option that it has guessed.
        error.remove(ContextKind::Usage);
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![StyledStr::from(tip)]));
    }
}

/// Adds a tip to the error for the unknown command `word`. The tip replaces clap's suggestions, which go by spelling
/// alone and include hidden commands.
pub(crate) fn suggest(error: &mut clap::Error, word: &str, commands: &[clap::Command], gallery: Gallery) {
    let mut similar = match error.remove(ContextKind::SuggestedSubcommand) {
        Some(ContextValue::Strings(names)) => names,
        _ => Vec::new(),
    };
    similar.retain(|name| commands.iter().any(|command| command.get_name() == name && !command.is_hide_set()));
    let tip = if let Some((command, _)) = SYNONYMS.iter().find(|(_, others)| others.contains(&word)) {
        format!("that command is called '{command}'")
    } else if word == "version" {
        "'--version' prints the version".into()
    } else if is_experiment(word, gallery) {
        format!("'explore {0}' searches it for a bug, and 'run {0}' runs it once", shell_word(word))
    } else if let Some(command) = similar.last() {
        format!("a similar subcommand exists: '{command}'")
    } else {
        return;
    };
    error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![StyledStr::from(tip)]));
}

fn is_experiment(word: &str, gallery: Gallery) -> bool {
    if Gallery::is_file_name(word) {
        Path::new(word).exists()
    } else {
        gallery.with_folder("experiments").find(word).is_ok()
    }
}
