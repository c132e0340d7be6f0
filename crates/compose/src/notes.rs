//! Collects warnings, each once with all its lines, and what cannot be simulated.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use crate::error::Error;
use crate::node::Node;

#[derive(Default)]
pub(crate) struct Notes {
    /// The lines of each warning, by its file and text.
    warnings: RefCell<BTreeMap<(String, String), BTreeSet<u32>>>,
    refusals: RefCell<Vec<Error>>,
}

impl Notes {
    pub(crate) fn add_at(&self, file: &str, line: u32, text: impl Into<String>) {
        self.warnings.borrow_mut().entry((file.into(), text.into())).or_default().insert(line);
    }

    pub(crate) fn add(&self, place: &Node, text: impl Into<String>) {
        self.add_at(&place.source.name, place.line, text);
    }

    pub(crate) fn ignore(&self, place: &Node, what: &str) {
        self.add(place, format!("{what} is ignored"));
    }

    /// Records what is valid, but cannot be simulated. Reading goes on, so that the user learns of all at once.
    pub(crate) fn refuse(&self, place: &Node, what: impl Into<String>, advice: &str) {
        self.refusals.borrow_mut().push(place.error(what, advice));
    }

    pub(crate) fn take_refusals(&self) -> Vec<Error> {
        self.refusals.take()
    }

    /// The warnings in the order of their first lines, as in `compose.yaml:4,9: sysctls is ignored`.
    pub(crate) fn texts(&self) -> Vec<String> {
        let warnings = self.warnings.borrow();
        let mut sorted = Vec::from_iter(warnings.iter());
        sorted.sort_by_key(|((file, _), lines)| (file, lines.first()));
        let joined = |lines: &BTreeSet<u32>| Vec::from_iter(lines.iter().map(u32::to_string)).join(",");
        sorted.iter().map(|((file, text), lines)| format!("{file}:{}: {text}", joined(lines))).collect()
    }
}
