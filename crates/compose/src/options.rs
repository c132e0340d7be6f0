//! What the command line and `x-rumormill` choose: the files, the services that start, and their tests.

use std::collections::BTreeMap;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use crate::error::{Error, Result, suggest};
use crate::host::Test;
use crate::node::Node;
use crate::secrets::{Concealer, Literals};
use crate::words;

/// The key of our own settings, at the top of a file and in a service.
pub(crate) const EXTENSION: &str = "x-rumormill";

/// How a Compose file is read. Relative paths start at its folder.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Options {
    /// The files that are merged into it, in order. `None` stands for those that Compose finds without `-f`.
    pub overrides: Option<Vec<PathBuf>>,
    /// The files that take the place of `.env`.
    pub env_files: Vec<PathBuf>,
    /// The profiles that take the place of `COMPOSE_PROFILES`.
    pub profiles: Vec<String>,
    /// The services that run the team's tests.
    pub tests: Vec<String>,
    /// The commands that do, each as `SERVICE: COMMAND`.
    pub test_commands: Vec<String>,
    /// The HAR file whose requests are raced, crashed and retried in place of those of the tests.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub har: Option<PathBuf>,
    /// The services that are left out.
    pub without: Vec<String>,
}

impl Options {
    /// The keys of `x-rumormill` that the reader applies itself, and that therefore become no [`Setting`].
    pub const KEYS: [&str; 5] = ["har", "profile", "test", "test_command", "without"];

    /// Whether nothing is chosen.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Returns the secrets in the test commands, by their references. No file has them, so they must be
    /// [given](crate::Sources::given).
    #[must_use]
    pub fn secrets(&self) -> BTreeMap<String, String> {
        Literals::of_test_commands(&mut self.test_commands.clone()).values
    }
}

/// An entry of the top-level `x-rumormill`.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Setting {
    /// Its key, with underscores for dashes.
    pub name: String,
    /// Its value.
    pub value: serde_json::Value,
    /// The path of its file.
    pub file: String,
    /// Its line, from 1.
    pub line: u32,
}

pub(crate) fn settings(root: &Node) -> Result<Vec<Setting>> {
    let entries = root.get(EXTENSION).map(Node::entries).transpose()?.unwrap_or_default();
    let others = entries.iter().filter(|entry| !entry.is_null() && !Options::KEYS.contains(&&*entry.key));
    let setting = |entry: &Node| Setting {
        name: entry.key.clone(),
        value: entry.to_json(),
        file: entry.source.path.display().to_string(),
        line: entry.line,
    };
    Ok(others.map(setting).collect())
}

/// Respells the keys of a mapping's `x-rumormill` with underscores.
pub(crate) fn respell(mapping: &mut Node) {
    for entry in mapping.get_mut(EXTENSION).into_iter().flat_map(Node::children_mut) {
        entry.key = entry.key.replace('-', "_");
    }
}

/// What an option says of one service.
#[derive(PartialEq)]
enum Role {
    LeftOut,
    Tests,
    RunsCommand(String),
}

/// The services that the options name, with their roles.
pub(crate) struct Selection(Vec<(String, Role)>);

impl Selection {
    /// An option of the command line replaces that of the file, except that `without` adds to it.
    pub(crate) fn new(root: &Node, options: &Options) -> Result<Self> {
        let services = root.require("services")?.entries()?;
        let given = [("without", &options.without), ("test", &options.tests), ("test_command", &options.test_commands)];
        let mut selection = Self(Vec::new());
        for (key, values) in given {
            for value in values {
                let as_option = |it: Error| Error { what: format!("--{}: {}", key.replace('_', "-"), it.what), ..it };
                parse(key, value, services).and_then(|choice| selection.add(choice)).map_err(as_option)?;
            }
        }
        let decided = Vec::from_iter(selection.0.iter().map(|(name, _)| name.clone()));
        for (key, _) in given.into_iter().filter(|(key, values)| *key == "without" || values.is_empty()) {
            for item in root.get(EXTENSION).into_iter().flat_map(|extension| extension.items_at(key)) {
                let at_item = |error: Error| item.error(error.what, error.advice);
                for value in values_of(item)? {
                    let (name, role) = parse(key, &value, services).map_err(at_item)?;
                    if !decided.contains(&name) {
                        selection.add((name, role)).map_err(at_item)?;
                    }
                }
            }
        }
        Ok(selection)
    }

    fn add(&mut self, (name, role): (String, Role)) -> Result<()> {
        match (self.0.iter_mut().find(|(earlier, _)| *earlier == name), role) {
            (None, role) => self.0.push((name, role)),
            (Some((_, earlier)), role) if *earlier == role => {}
            (Some((_, Role::RunsCommand(first))), Role::RunsCommand(second)) => {
                *first = format!("( {first}\n) && ( {second}\n)");
            }
            _ => {
                let what = format!("{name} is named by more than one of test, test-command and without");
                return Err(Error::new(None, what, "keep one"));
            }
        }
        Ok(())
    }

    fn role_of(&self, service: &str) -> Option<&Role> {
        self.0.iter().find(|(name, _)| name == service).map(|(_, role)| role)
    }

    pub(crate) fn leaves_out(&self, service: &str) -> bool {
        self.role_of(service) == Some(&Role::LeftOut)
    }

    pub(crate) fn has_test(&self, service: &str) -> bool {
        self.role_of(service).is_some_and(|role| *role != Role::LeftOut)
    }

    pub(crate) fn test_of(&self, service: &str, concealer: &Concealer) -> Option<Test> {
        match self.role_of(service)? {
            Role::LeftOut => None,
            Role::Tests => Some(Test::Own(true)),
            Role::RunsCommand(command) => Some(Test::Command(words::of_script(command, &concealer.reveal(command)))),
        }
    }
}

/// Without quotes, `SERVICE: COMMAND` is a mapping to YAML.
fn values_of(item: &Node) -> Result<Vec<String>> {
    if !item.is_map() {
        return item.texts();
    }
    item.entries()?.iter().map(|entry| Ok(format!("{}: {}", entry.key, entry.text()?))).collect()
}

fn parse(key: &str, value: &str, services: &[Node]) -> Result<(String, Role)> {
    let (name, role) = match (key, value.split_once(':')) {
        ("without", _) => (value, Role::LeftOut),
        ("test", _) => (value, Role::Tests),
        (_, Some((name, command))) if !command.trim().is_empty() => (name, Role::RunsCommand(command.trim().into())),
        _ => {
            let what = format!("\"{value}\" is not of the form SERVICE: COMMAND");
            return Err(Error::new(None, what, "write for example 'api: pytest tests/'"));
        }
    };
    let name = name.trim();
    let known = Vec::from_iter(services.iter().map(|service| service.key.as_str()));
    if !known.contains(&name) {
        let all = format!("they are {}", known.join(", "));
        return Err(Error::new(None, format!("{name} is not one of the file's services"), suggest(name, known, &all)));
    }
    Ok((name.into(), role))
}
