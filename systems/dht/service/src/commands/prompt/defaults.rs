//! The defaults of the prompt's commands, which BitDrizzle's `config.py` can change. That file is never executed.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail, ensure};

use super::command::{node_count, piece_size};
use super::test_file::TestFile;
use crate::ring::Id;
use rumormill_cli::output;

const FILE: &str = "config.py";

pub(super) struct Defaults {
    /// The number of nodes that a bare `MM` starts.
    pub(super) nodes: usize,
    pub(super) test_file: TestFile,
}

impl Default for Defaults {
    fn default() -> Self {
        Self { nodes: 24, test_file: TestFile::default() }
    }
}

impl Defaults {
    /// Reads the working directory's file, and prints what it took. A problem is no error, because the file may belong
    /// to another program.
    pub(super) fn load() -> Self {
        let mut defaults = Self::default();
        if !Path::new(FILE).is_file() {
            return defaults;
        }
        match fs::File::open(FILE).and_then(rumormill_table::read_text) {
            Ok(source) => defaults.apply(&source),
            Err(error) => output::warning(&format!("cannot read {FILE}: {error}")),
        }
        defaults
    }

    fn apply(&mut self, source: &str) {
        let mut taken = Vec::new();
        for (name, assignment) in assignments(source) {
            match self.set(name, &assignment) {
                Ok(Some(value)) => taken.push(format!("{name} = {value}")),
                Ok(None) => {}
                Err(why) => output::note(&format!("{FILE}, line {}: {name} is ignored: {why}", assignment.line)),
            }
        }
        let taken = if taken.is_empty() { "no settings".into() } else { taken.join(", ") };
        output::note(&format!("taken from {FILE}: {taken}"));
    }

    /// Returns the value that was taken, or `None` if the name is not one of BitDrizzle's settings.
    fn set<'a>(&mut self, name: &str, assignment: &Assignment<'a>) -> anyhow::Result<Option<&'a str>> {
        let value = || assignment.literal();
        match name {
            "net_size" => self.nodes = node_count(&value()?.replace('_', ""))?,
            "piece_size" => self.test_file.piece_bytes = piece_size(&value()?.replace('_', ""))?,
            "data_file" => self.test_file.path = PathBuf::from(value()?),
            "test_key" => {
                let key = value()?.parse::<Id>().ok().context("it is not a key that W prints")?;
                self.test_file.key = Some(key);
            }
            "host" | "base_peer_port" | "base_local_port" | "search_for_open_port" => {
                bail!("the prompt chooses loopback ports; `rumormill ring node` has --listen")
            }
            _ => return Ok(None),
        }
        value().map(Some)
    }
}

struct Assignment<'a> {
    line: usize,
    is_indented: bool,
    /// The rest of the line after `=`.
    expression: &'a str,
}

impl<'a> Assignment<'a> {
    /// Returns the digits of a whole number, or the contents of a string without escapes.
    fn literal(&self) -> anyhow::Result<&'a str> {
        ensure!(!self.is_indented, "the line is indented, and the file is not executed");
        let text = self.expression;
        let (value, rest) = match text.chars().next() {
            Some(quote @ ('"' | '\'')) => text[1..].split_once(quote).unwrap_or_default(),
            _ => text.split_at(text.find(|it: char| !it.is_ascii_digit() && it != '_').unwrap_or(text.len())),
        };
        let ends_line = rest.is_empty() || rest.trim_start().starts_with('#');
        let is_plain = !value.is_empty() && !value.contains(|it: char| it == '\\' || it.is_control());
        ensure!(ends_line && is_plain, "write a plain number or string, because the file is not executed");
        Ok(value)
    }
}

/// Returns the last assignment to each name, outside of triple-quoted strings.
fn assignments(source: &str) -> BTreeMap<&str, Assignment<'_>> {
    let mut found = BTreeMap::new();
    let mut open_quote = None;
    for (line, text) in (1..).zip(source.lines()) {
        if let Some(quote) = open_quote {
            if text.contains(quote) {
                open_quote = None;
            }
            continue;
        }
        let code = text.split('#').next().unwrap_or_default();
        let opens = |quote: &&str| code.contains(quote) && text.matches(quote).count() % 2 == 1;
        open_quote = ["\"\"\"", "'''"].into_iter().find(opens);
        if let Some((target, expression)) = text.split_once('=') {
            let name = target.split_once(':').map_or(target, |(name, _annotation)| name).trim();
            let is_indented = text.starts_with([' ', '\t']);
            found.insert(name, Assignment { line, is_indented, expression: expression.trim() });
        }
    }
    found
}
