//! Splits a command into words as Compose does.
//!
//! These are not a shell's rules: `#` starts no comment, a backslash escapes anything also in double quotes, and an
//! operator ends the command.

use crate::error::Result;
use crate::node::{Node, Value};
use crate::notes::Notes;
use crate::secrets::OPENING;

/// Commands of the shell that an image need not have as programs.
const BUILT_INS: [&str; 14] =
    [".", ":", "cd", "command", "echo", "eval", "exec", "exit", "false", "kill", "printf", "source", "test", "true"];

/// The command that runs a line of shell. It has no shell unless it needs one, since some images have none.
/// `revealed` is the line with the values of its secrets.
pub(crate) fn of_script(script: &str, revealed: &str) -> Vec<String> {
    let words = Vec::from_iter(script.split_whitespace().map(str::to_owned));
    let is_plain = revealed.chars().all(|next| next.is_alphanumeric() || " _-./:,@+=%".contains(next));
    let is_program = words.first().is_some_and(|first| !first.contains('=') && !BUILT_INS.contains(&first.as_str()));
    if is_plain && is_program { words } else { ["/bin/sh", "-c", script].map(str::to_owned).into() }
}

/// The words of a list or a text.
pub(crate) fn read(command: &Node, notes: &Notes) -> Result<Vec<String>> {
    let Value::Text(text) = &command.value else { return command.texts() };
    let Some((words, operator)) = split(text) else {
        let what = format!("{} ends within quotes or after a backslash", command.key);
        return Err(command.error(what, "close the quotes, or write a list of words"));
    };
    if let Some(operator) = operator {
        notes.add(command, format!("{} ends at \"{operator}\", as in Compose; use sh -c", command.key));
    }
    Ok(words)
}

/// The words, and the operator that ended them, if any.
fn split(text: &str) -> Option<(Vec<String>, Option<char>)> {
    let mut words = Vec::new();
    let mut word: Option<String> = None;
    let mut closer = None;
    let mut characters = text.chars();
    while let Some(next) = characters.next() {
        match (closer, next) {
            (_, '\\') if closer != Some('\'') => word.get_or_insert_default().push(unescape(characters.next()?)),
            (None, ' ' | '\t' | '\r' | '\n') => words.extend(word.take()),
            (None, ';' | '&' | '|' | '<' | '>') => {
                let is_descriptor = |word: &str| next == '>' && word.parse::<u32>().is_ok();
                words.extend(word.filter(|word| !is_descriptor(word)));
                return Some((words, Some(next)));
            }
            // The path in a secret's reference can have any character.
            (_, '{') if let Some((reference, rest)) = after_brace_of_reference(characters.as_str()) => {
                word.get_or_insert_default().extend(["{", reference]);
                characters = rest.chars();
            }
            (None, '"' | '\'') => {
                closer = Some(next);
                word.get_or_insert_default();
            }
            (Some('"'), '"') | (Some('\''), '\'') => closer = None,
            _ => {
                // A command substitution stays one word, with its delimiters.
                closer = match (closer, next) {
                    (None, '`') => Some('`'),
                    (None, '(') => Some(')'),
                    _ => closer.filter(|closer| *closer != next),
                };
                word.get_or_insert_default().push(next);
            }
        }
    }
    words.extend(word);
    if closer.is_none() { Some((words, None)) } else { None }
}

/// Splits what follows an opening brace after the closing one, if the two enclose a reference.
fn after_brace_of_reference(text: &str) -> Option<(&str, &str)> {
    if text.starts_with(&OPENING[1..]) { Some(text.split_at(text.find('}')? + 1)) } else { None }
}

fn unescape(escaped: char) -> char {
    match escaped {
        'n' => '\n',
        't' => '\t',
        other => other,
    }
}
