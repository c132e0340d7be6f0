//! Mermaid state diagram export.

use std::fmt::{self, Display};

use rumormill_core::chart::{Chart, State};
use rumormill_core::escape;

use super::outline::{Outline, Part};

pub(super) struct Mermaid<'a>(pub(super) &'a Chart);

/// Words that are reserved in Mermaid's syntax or by its JavaScript implementation.
const KEYWORDS: [&str; 18] = [
    "accdescr",
    "acctitle",
    "as",
    "class",
    "classdef",
    "click",
    "constructor",
    "default",
    "direction",
    "href",
    "note",
    "root",
    "scale",
    "state",
    "statediagram",
    "style",
    "tostring",
    "valueof",
];

impl Display for Mermaid<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let outline = Outline::new(self.0);
        let id = |number| id(outline.state(number).name.as_ref(), number);
        writeln!(f, "stateDiagram-v2")?;
        if let Some(first) = outline.find(&self.0.initial) {
            writeln!(f, "    [*] --> {}", id(first))?;
        }
        let mut depth = 1;
        for part in outline.parts() {
            let indent = "    ".repeat(depth);
            match part {
                Part::State(number) => {
                    let (state, has_inner) = (outline.state(number), outline.has_inner(number));
                    let (id, end) = (id(number), if has_inner { " {" } else { "" });
                    if id != state.name || !state.hooks.is_empty() {
                        writeln!(f, "{indent}state \"{}\" as {id}{end}", label(state, has_inner))?;
                    } else {
                        writeln!(f, "{indent}{}{id}{end}", if has_inner { "state " } else { "" })?;
                    }
                    depth += usize::from(has_inner);
                }
                Part::Region(number, region) => {
                    if let Some(first) = outline.initial_state(number, region) {
                        writeln!(f, "{indent}[*] --> {}", id(first))?;
                    }
                }
                Part::RegionEnd(number, region) => {
                    if outline.regions(number).last() != Some(&region) {
                        writeln!(f, "{indent}--")?;
                    }
                }
                Part::StateEnd(number) => {
                    if outline.has_inner(number) {
                        depth -= 1;
                        writeln!(f, "{}}}", "    ".repeat(depth))?;
                    }
                    if outline.state(number).is_final {
                        writeln!(f, "{}{} --> [*]", "    ".repeat(depth), id(number))?;
                    }
                }
            }
        }
        for (from, to, label) in outline.edges() {
            let colon = if label.is_empty() { "" } else { " : " };
            writeln!(f, "    {} --> {}{colon}{}", id(from), id(to), escape::mermaid(&label))?;
        }
        Ok(())
    }
}

/// Returns a state's Mermaid ID: its name if that is a valid identifier, otherwise `state_<number>`.
fn id(name: &str, number: usize) -> String {
    let is_plain = name.starts_with(|c: char| c.is_ascii_alphabetic())
        && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
        && escape::mermaid(name).to_string() == name
        && !KEYWORDS.contains(&name.to_lowercase().as_str());
    // A name such as `state_3` could collide with a generated identifier.
    let is_number = name.strip_prefix("state_").is_some_and(|rest| rest.parse::<usize>().is_ok());
    if is_plain && !is_number { name.into() } else { format!("state_{number}") }
}

/// Returns a state's label: its name and internal transitions. A compound state's label must be one line.
fn label(state: &State, has_inner: bool) -> String {
    let hooks = state.hooks.iter().map(|hook| format!("{} /", escape::mermaid(hook))).collect::<Vec<_>>();
    match hooks.as_slice() {
        [] => escape::mermaid(&state.name).to_string(),
        hooks if has_inner => format!("{} ({})", escape::mermaid(&state.name), hooks.join(", ")),
        hooks => format!("{}<br>{}", escape::mermaid(&state.name), hooks.join("<br>")),
    }
}
