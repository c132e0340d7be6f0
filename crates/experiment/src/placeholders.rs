//! Warns of a placeholder that is probably misspelt. It is no error, since braces can belong to a script.

use std::collections::BTreeSet;

use rumormill_core::plan::{Fault, Plan};
use serde_json::Value;

use crate::{Parameter, Program, ProgramKind};

/// The placeholders that every host has, besides the experiment's parameters.
const BUILT_IN: [&str; 4] = ["host", "host_number", "address", "folder"];

/// What other tools call them.
const SYNONYMS: [(&str, &str); 4] =
    [("hostname", "host"), ("host_name", "host"), ("ip", "address"), ("addr", "address")];

pub(crate) fn warnings(program: &Program, plan: &Plan, parameters: &[Parameter]) -> Vec<String> {
    let mut texts = Vec::new();
    let hosts = program.arguments.get("hosts").and_then(Value::as_array).into_iter().flatten();
    for host in hosts.filter(|host| program.kind == ProgramKind::Servers && host["from_compose"] != true) {
        collect_texts(host, &mut texts);
    }
    for timed in plan.faults.iter().filter(|_| program.kind == ProgramKind::Servers) {
        match &timed.fault {
            Fault::SetCommand { command, .. } => texts.extend(command.iter().map(String::as_str)),
            Fault::Request { text, .. } => texts.push(text),
            _ => {}
        }
    }
    let known = Vec::from_iter(BUILT_IN.into_iter().chain(parameters.iter().map(|parameter| &*parameter.name)));
    let typed = BTreeSet::from_iter(texts.into_iter().flat_map(names_in_braces).filter(|name| !known.contains(name)));
    let warning = |typed: &str| {
        let synonym = SYNONYMS.iter().find(|(other, _)| *other == typed).map(|(_, ours)| ours);
        let meant = synonym.or_else(|| known.iter().find(|name| is_slip(typed, name)))?;
        Some(format!("{{{typed}}} is no placeholder, and is passed on as it is; did you mean {{{meant}}}?"))
    };
    typed.into_iter().filter_map(warning).collect()
}

fn collect_texts<'a>(value: &'a Value, texts: &mut Vec<&'a str>) {
    match value {
        Value::String(text) => texts.push(text),
        Value::Array(items) => {
            for item in items {
                collect_texts(item, texts);
            }
        }
        Value::Object(fields) => {
            for field in fields.values() {
                collect_texts(field, texts);
            }
        }
        _ => {}
    }
}

/// Returns the names in `{name}` and `{name:..}`, but not those in a shell's `${name}`.
fn names_in_braces(text: &str) -> impl Iterator<Item = &str> {
    text.match_indices('{').filter(|(start, _)| !text[..*start].ends_with('$')).filter_map(|(start, _)| {
        let rest = &text[start + 1..];
        let end = rest.find(|letter: char| !letter.is_ascii_alphanumeric() && !"_-".contains(letter))?;
        if rest[end..].starts_with(['}', ':']) { Some(&rest[..end]) } else { None }
    })
}

/// Whether one wrong letter, or two swapped ones, explain the difference. More would take `{port}` for `{host}`.
fn is_slip(typed: &str, name: &str) -> bool {
    const LETTERS_MIN: usize = 3;
    let letters = |word: &str| BTreeSet::from_iter(word.bytes());
    let typed = typed.to_ascii_lowercase();
    let distance = strsim::levenshtein(&typed, name);
    typed.len() >= LETTERS_MIN && (distance <= 1 || distance == 2 && letters(&typed) == letters(name))
}
