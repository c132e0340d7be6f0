//! What to suggest when the first argument is no command.

use std::path::Path;

use clap::builder::StyledStr;
use clap::error::{ContextKind, ContextValue};
use rumormill_experiment::Gallery;
use rumormill_sim::search::shell_word;

/// What other tools call our commands.
const SYNONYMS: [(&str, &[&str]); 5] = [
    ("explore", &["search", "test", "find", "fuzz", "hunt"]),
    ("run", &["simulate", "sim", "start"]),
    ("new", &["init", "create"]),
    ("lab", &["serve", "ui", "gui", "open", "watch"]),
    ("list", &["ls", "experiments"]),
];

/// Replaces clap's suggestions, which go by spelling alone and include hidden commands.
pub(crate) fn suggest(error: &mut clap::Error, word: &str, commands: &[clap::Command], gallery: Gallery) {
    let mut similar = match error.remove(ContextKind::SuggestedSubcommand) {
        Some(ContextValue::Strings(names)) => names,
        _ => Vec::new(),
    };
    similar.retain(|name| commands.iter().any(|command| command.get_name() == name && !command.is_hide_set()));
    let tip = if let Some((command, _)) = SYNONYMS.iter().find(|(_, others)| others.contains(&word)) {
        format!("that command is called '{command}'")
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
