//! Splits a text into its secrets and the rest, around what is only filled in later.

use super::credentials::{self, BETWEEN_WORDS};
use super::reference::OPENING;

/// Stands for a [`Part::Hole`] while credentials are looked for.
const HOLE: char = '\x01';

pub(super) enum Part {
    Plain(String),
    /// With the name that receives it.
    Secret {
        name: String,
        value: String,
    },
    /// A variable or a reference, as it is written. It has a `receiver` if it is within a secret.
    Hole {
        text: String,
        receiver: Option<String>,
    },
    /// The border between two words of a list.
    Border,
}

impl Part {
    pub(super) fn hole(text: &str) -> Self {
        Self::Hole { text: text.into(), receiver: None }
    }
}

/// Splits a text at its references.
pub(super) fn around_references(mut text: &str) -> Vec<Part> {
    let mut parts = Vec::new();
    while let Some(start) = text.find(OPENING)
        && let Some(length) = text[start..].find('}')
    {
        parts.push(Part::Plain(text[..start].into()));
        parts.push(Part::hole(&text[start..=start + length]));
        text = &text[start + length + 1..];
    }
    parts.push(Part::Plain(text.into()));
    parts
}

/// Joins the words of a list, so that a flag's value is found in the next word.
pub(super) fn of_words(words: impl Iterator<Item = Vec<Part>>) -> Vec<Part> {
    let mut parts = vec![Part::Border];
    for word in words {
        parts.extend(word);
        parts.push(Part::Border);
    }
    parts
}

/// Finds the secrets in the plain parts of the value of `name`.
pub(super) fn find_secrets(name: &str, parts: Vec<Part>) -> Vec<Part> {
    let mut text = String::new();
    let mut starts = Vec::new();
    for part in &parts {
        starts.push(text.len());
        match part {
            Part::Plain(value) | Part::Secret { value, .. } => text.push_str(value),
            Part::Hole { .. } => text.push(HOLE),
            Part::Border => text.push(BETWEEN_WORDS),
        }
    }
    let all = credentials::find_in(name, &text);
    let mut split = Vec::new();
    for (part, mut start) in parts.into_iter().zip(starts) {
        match part {
            Part::Plain(plain) => {
                let end = start + plain.len();
                for found in &all {
                    let within = found.range.start.max(start)..found.range.end.min(end);
                    // What only joins two variables is no secret.
                    if within.is_empty() || within != found.range && is_punctuation(&text[within.clone()]) {
                        continue;
                    }
                    split.push(Part::Plain(text[start..within.start].into()));
                    start = within.end;
                    split.push(Part::Secret { name: found.name.clone(), value: text[within].into() });
                }
                split.push(Part::Plain(text[start..end].into()));
            }
            Part::Hole { text, .. } => {
                let around = all.iter().find(|found| found.range.contains(&start));
                split.push(Part::Hole { text, receiver: around.map(|found| found.name.clone()) });
            }
            other => split.push(other),
        }
    }
    split
}

fn is_punctuation(text: &str) -> bool {
    !text.contains(char::is_alphanumeric)
}

/// Whether a value has a secret besides its references.
pub(super) fn has_secret(name: &str, value: &str) -> bool {
    find_secrets(name, around_references(value)).iter().any(|part| matches!(part, Part::Secret { .. }))
}

/// Joins adjacent plain parts, so that a secret that spans them is one value.
pub(super) fn merged(parts: Vec<Part>) -> Vec<Part> {
    let mut merged = Vec::new();
    for part in parts {
        match (merged.last_mut(), part) {
            (Some(Part::Plain(last)), Part::Plain(next)) => *last += &next,
            (_, part) => merged.push(part),
        }
    }
    merged
}
