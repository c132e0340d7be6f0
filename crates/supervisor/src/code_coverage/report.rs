//! Says which functions a search has reached, and which not.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use rumormill_sim::subject::code::{CodeGuidance, CodeReached, FileReached};

use super::{CoveredFile, Keys, names};
use crate::{Deployment, PROJECT, lock};

/// A program of the system with fewer functions is taken for a tool such as `mkdir`.
const TOOL_FUNCTIONS_MAX: usize = 1000;

fn is_tool(file: &CoveredFile) -> bool {
    names::is_in_system_folder(&file.path_in_host) && file.functions.len() < TOOL_FUNCTIONS_MAX
}

fn describe(file: &CoveredFile, keys: &Keys) -> FileReached {
    // A function counts as reached if any of its parts or instances is.
    let mut named = BTreeMap::<String, bool>::new();
    let mut unnamed = Vec::new();
    for function in &file.functions {
        let is_reached = keys.reached.contains(&function.key);
        match &function.name {
            Some(symbol) => *named.entry(names::in_source(symbol)).or_default() |= is_reached,
            None => unnamed.push(is_reached),
        }
    }
    let all = || named.values().chain(&unnamed);
    FileReached {
        path: file.path_in_server.get().unwrap_or(&file.path_in_host).replace(PROJECT, "."),
        functions: all().count() as u64,
        reached: all().filter(|is_reached| **is_reached).count() as u64,
        never_reached: named.into_iter().filter(|(_, is_reached)| !is_reached).map(|(name, _)| name).collect(),
    }
}

impl Deployment {
    /// Returns that with which a search records the code that its programs reach.
    #[must_use]
    pub fn code_guidance(&self) -> Arc<dyn CodeGuidance> {
        self.code_coverage.clone()
    }

    /// Returns the code that its searches have reached so far.
    #[must_use]
    pub fn code_reached(&self) -> CodeReached {
        let coverage = &self.code_coverage;
        let mut files = Vec::from_iter(lock(&coverage.files).values().flatten().cloned());
        if !coverage.is_on() {
            return CodeReached { is_given_up: !files.is_empty(), ..CodeReached::default() };
        }
        let has_server = coverage.has_server.load(Relaxed);
        files.retain(|file| if has_server { file.path_in_server.get().is_some() } else { !is_tool(file) });
        let keys = lock(&coverage.keys);
        let mut files = Vec::from_iter(files.iter().map(|file| describe(file, &keys)).filter(|file| file.reached > 0));
        files.sort_by(|one, other| other.reached.cmp(&one.reached).then_with(|| one.path.cmp(&other.path)));
        files.dedup();
        CodeReached { files, edges: keys.edges.len() as u64, is_given_up: false }
    }
}
