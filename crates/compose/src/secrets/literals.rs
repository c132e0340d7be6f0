//! Replaces the secrets that are written in a Compose file or an experiment file with references.
//!
//! Each gets a name from its place, such as `DB_POSTGRES_PASSWORD`. A Compose file's names depend on nothing but its own
//! text, so a replay finds the values by parsing that file alone, whatever its variables and options.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value as Json;

use super::copies::{self, Ordinary};
use super::parts::{self, Part};
use super::reference::{Reference, WRITTEN};
use crate::interpolation::{DEPTH_MAX, split_name, split_variable};
use crate::node::{Node, Value};
use crate::options::EXTENSION;

/// The keys of a service whose texts its programs get.
const OF_SERVICE: [&str; 4] = ["command", "entrypoint", "environment", "post_start"];

/// The same under `x-rumormill`.
const OF_EXTENSION: [&str; 7] = ["create", "fetch", "headers", "list", "login", "test_command", "test-command"];

/// Whether a host gets the value at these keys of a Compose file as it is. Only then can a reference stand for a part of it.
pub(crate) fn is_passed_on(path: &[String]) -> bool {
    match path {
        [top, key, ..] if top == EXTENSION => OF_EXTENSION.contains(&key.as_str()),
        [top, _, key] if top == "secrets" || top == "configs" => key == "content",
        [top, _, key, inner, ..] if top == "services" && key == "healthcheck" => inner == "test",
        [top, _, key, ..] if top == "services" => OF_SERVICE.contains(&key.as_str()),
        _ => false,
    }
}

/// The secrets that are written in one file.
#[derive(Default)]
pub struct Literals {
    /// The file, as a reference has it. Those of the command line have none.
    file: Option<String>,
    /// The values by their names. A value has a name for each place.
    pub(crate) values: BTreeMap<String, String>,
    /// The reference of each value, which has its first name.
    pub(super) references: BTreeMap<String, String>,
    /// The variables whose values become part of a secret, as in `ADMIN_PASSWORD: ${ADMIN}`.
    pub(super) variables: BTreeSet<String>,
}

/// Where a text stands.
#[derive(Clone, Copy)]
struct Place<'a> {
    /// The service, or what takes its place in a name.
    owner: &'a str,
    /// Whether the text is later split into words or written as JSON. Its quotes and backslashes must stay then.
    is_parsed: bool,
    /// The number of defaults around it.
    depth: usize,
}

impl Literals {
    fn new(file: &str) -> Self {
        Self { file: Some(format!("{WRITTEN}{file}")), ..Self::default() }
    }

    /// Conceals those of a Compose file, before its variables are substituted.
    pub(crate) fn of_compose(documents: &mut [Node], file: &str) -> Self {
        let mut literals = Self::new(file);
        for document in documents {
            literals.conceal_node(document, &mut Vec::new());
        }
        literals
    }

    /// Conceals those in the `hosts` of `servers(..)`, which the experiment file `file` has declared.
    pub fn of_hosts(hosts: &mut [Json], file: &str) -> Self {
        let mut literals = Self::new(file);
        for host in hosts.iter_mut() {
            let owner = host["name"].as_str().unwrap_or_default().to_owned();
            for value in copies::passed_on(host) {
                literals.conceal_json(Place { owner: &owner, is_parsed: false, depth: 0 }, "", value);
            }
        }
        let ordinary = Ordinary::of(hosts);
        for host in hosts {
            for value in copies::passed_on(host) {
                copies::replace(value, &literals.references, &ordinary);
            }
        }
        literals
    }

    /// Conceals those in the values of `--test-command`.
    pub(crate) fn of_test_commands(commands: &mut [String]) -> Self {
        let mut literals = Self::default();
        for command in commands {
            *command = literals.conceal_option(command);
        }
        literals
    }

    /// Returns the source of their file with `***` in their place.
    #[must_use]
    pub fn mask(&self, source: &str, hosts: &[Json]) -> String {
        copies::mask(source, self.references.keys(), &Ordinary::of(hosts))
    }

    /// Conceals those in a value of `--test-command`.
    fn conceal_option(&mut self, text: &str) -> String {
        let Some((service, command)) = text.split_once(':') else { return text.into() };
        let place = Place { owner: "test-command", is_parsed: false, depth: 0 };
        format!("{service}:{}", self.conceal(place, "", parts::around_references(command), false).concat())
    }

    fn conceal_node(&mut self, node: &mut Node, path: &mut Vec<String>) {
        let is_text = |node: &Node| matches!(node.value, Value::Text(_));
        let is_command = node.key != "environment" && !node.key.starts_with("test_") && !node.key.starts_with("test-");
        let owner =
            path.get(usize::from(path.first().is_some_and(|top| top != EXTENSION))).cloned().unwrap_or_default();
        match &mut node.value {
            Value::List(words) if is_passed_on(path) && is_command && words.iter().all(is_text) => {
                let parts = parts::of_words(words.iter().map(|word| around_variables(word.text().unwrap_or_default())));
                let concealed = self.conceal(Place { owner: &owner, is_parsed: false, depth: 0 }, "", parts, true);
                for (word, text) in words.iter_mut().zip(concealed.into_iter().skip(1)) {
                    word.value = Value::Text(text);
                }
            }
            Value::List(children) | Value::Map(children) => {
                for child in children {
                    path.push(child.key.clone());
                    self.conceal_node(child, path);
                    path.pop();
                }
            }
            // A number in the body of a request must stay one.
            Value::Text(_) if node.is_literal && path.iter().any(|key| key == "body") => {}
            Value::Text(text) if is_passed_on(path) => *text = self.conceal_scalar(text, &owner, path),
            Value::Text(_) | Value::Null => {}
        }
    }

    fn conceal_scalar(&mut self, text: &str, owner: &str, path: &[String]) -> String {
        let key = path.last().map_or("", String::as_str);
        let is_test_command = owner == "test_command" || owner == "test-command";
        // An item such as `NAME=value` or `SERVICE: COMMAND` begins with a name, which stays.
        let (start, name) = match key {
            "environment" if let Some((name, _)) = text.split_once('=') => (name.len() + 1, name),
            _ if is_test_command && key == owner => (text.find(':').unwrap_or(0), ""),
            _ if is_test_command => (0, ""),
            "content" if path[0] == "secrets" => (0, "secret"),
            _ => (0, key),
        };
        let is_parsed = ["command", "entrypoint"].contains(&key) || path.iter().any(|key| key == "body");
        let concealed =
            self.conceal(Place { owner, is_parsed, depth: 0 }, name, around_variables(&text[start..]), true);
        format!("{}{}", &text[..start], concealed.concat())
    }

    fn conceal_json(&mut self, place: Place, name: &str, value: &mut Json) {
        match value {
            Json::String(text) => *text = self.conceal(place, name, parts::around_references(text), false).concat(),
            Json::Array(words) if words.iter().all(Json::is_string) => {
                let texts = words.iter().filter_map(Json::as_str);
                let concealed = self.conceal(place, "", parts::of_words(texts.map(parts::around_references)), false);
                for (word, text) in words.iter_mut().zip(concealed.into_iter().skip(1)) {
                    *word = text.into();
                }
            }
            Json::Array(items) => {
                for item in items {
                    self.conceal_json(place, "", item);
                }
            }
            Json::Object(fields) => {
                for (key, field) in fields {
                    self.conceal_json(place, key, field);
                }
            }
            _ => {}
        }
    }

    /// Returns the texts between the borders of `parts`, with references. A template has Compose's variables as its holes.
    fn conceal(&mut self, place: Place, name: &str, parts: Vec<Part>, is_template: bool) -> Vec<String> {
        let escaped = |text: String| if is_template { text.replace('$', "$$") } else { text };
        let (mut texts, mut text) = (Vec::new(), String::new());
        for part in parts::find_secrets(name, parts) {
            match part {
                Part::Plain(plain) => text += &escaped(plain),
                Part::Secret { name, value } => text += &escaped(self.add(place, &name, &value)),
                Part::Hole { text: variable, receiver } if is_template => {
                    text += &self.conceal_default(place, &variable, receiver.as_deref());
                }
                Part::Hole { text: reference, .. } => text += &reference,
                Part::Border => texts.push(std::mem::take(&mut text)),
            }
        }
        texts.push(text);
        texts
    }

    /// Conceals the default in `${NAME:-default}`. `receiver` is the credential of which the variable is a part.
    fn conceal_default(&mut self, place: Place, variable: &str, receiver: Option<&str>) -> String {
        let Some((name, modifier)) = split_name(variable.trim_start_matches(['$', '{'])) else {
            return variable.into();
        };
        if receiver.is_some() {
            self.variables.insert(name.into());
        }
        let operation = modifier.strip_prefix(':').unwrap_or(modifier).strip_suffix('}').unwrap_or_default();
        let (receiver, operand) = match operation.split_at_checked(1) {
            // The substitution refuses it.
            _ if place.depth > DEPTH_MAX => return variable.into(),
            Some(("-", operand)) => (receiver.unwrap_or(name), operand),
            Some(("+", operand)) => (receiver.unwrap_or_default(), operand),
            _ => return variable.into(),
        };
        let place = Place { depth: place.depth + 1, ..place };
        let opening = &variable[..variable.len() - operand.len() - 1];
        format!("{opening}{}}}", self.conceal(place, receiver, around_variables(operand), true).concat())
    }

    /// Returns what takes the place of a secret.
    fn add(&mut self, place: Place, name: &str, value: &str) -> String {
        let syntax: &[char] = if place.is_parsed { &['"', '\'', '\\'] } else { &[] };
        let mut concealed = String::new();
        for piece in value.split_inclusive(syntax) {
            let secret = piece.trim_end_matches(syntax);
            if !secret.is_empty() {
                concealed += &self.reference_of(place.owner, name, secret);
            }
            concealed += &piece[secret.len()..];
        }
        concealed
    }

    fn reference_of(&mut self, owner: &str, name: &str, value: &str) -> String {
        let stem = format!("{owner}_{}", name.trim_start_matches('-')).to_ascii_uppercase();
        let stem = stem.replace(|letter: char| !letter.is_ascii_alphanumeric(), "_");
        let mut name = stem.clone();
        let mut number = 1;
        while self.values.get(&name).is_some_and(|other| other != value) {
            number += 1;
            name = format!("{stem}_{number}");
        }
        let reference = Reference { name: &name, number: None, file: self.file.as_deref() }.in_braces();
        self.values.insert(name, value.into());
        self.references.entry(value.into()).or_insert(reference).clone()
    }
}

/// Splits a text of a Compose file at its variables.
fn around_variables(mut text: &str) -> Vec<Part> {
    let mut parts = Vec::new();
    while let Some(start) = text.find('$') {
        let (before, rest) = text.split_at(start);
        parts.push(Part::Plain(before.into()));
        text = match split_variable(&rest[1..]) {
            Some((_, after)) => {
                parts.push(Part::hole(&rest[..rest.len() - after.len()]));
                after
            }
            // An unclosed variable stays, so that its substitution reports it.
            None if rest.starts_with("${") => {
                parts.push(Part::hole(rest));
                ""
            }
            None => {
                parts.push(Part::Plain("$".into()));
                rest.strip_prefix("$$").unwrap_or(&rest[1..])
            }
        };
    }
    parts.push(Part::Plain(text.into()));
    parts::merged(parts)
}
