//! Collects warnings, each once with all its lines.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

/// The lines of each warning about one file.
#[derive(Default)]
pub(crate) struct Notes(RefCell<BTreeMap<String, BTreeSet<u32>>>);

impl Notes {
    pub(crate) fn add(&self, line: u32, text: impl Into<String>) {
        self.0.borrow_mut().entry(text.into()).or_default().insert(line);
    }

    pub(crate) fn ignore(&self, line: u32, what: &str) {
        self.add(line, format!("{what} is ignored"));
    }

    /// The warnings in the order of their first lines, as in `compose.yaml:4,9: ports is ignored`.
    pub(crate) fn into_texts(self, file: &str) -> Vec<String> {
        let mut notes = Vec::from_iter(self.0.into_inner());
        notes.sort_by_key(|(_, lines)| lines.first().copied());
        let joined = |lines: &BTreeSet<u32>| Vec::from_iter(lines.iter().map(u32::to_string)).join(",");
        notes.iter().map(|(text, lines)| format!("{file}:{}: {text}", joined(lines))).collect()
    }
}
