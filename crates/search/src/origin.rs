//! What a saved failure records so that a new search can look for it, and can tell whether it would have seen it.

use rumormill_core::assertions::ASSERTIONS;
use rumormill_core::facts::Symptom;
use rumormill_core::plan::Plan;
use rumormill_sim::Report;
use rumormill_sim::engine::CheckedEngine;
use serde::{Deserialize, Serialize};

use crate::{Cause, Subject};

/// The prefix of the name of an `always!` in Rust. The assertion's file and line follow.
const ALWAYS: &str = "always! at ";

/// The search in which a saved failure was found.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Origin {
    /// The random faults and operations among which the failure was found.
    pub plan: Plan,
    /// The [name](Cause::name) of the failure's cause.
    pub finding: String,
    /// The assertion that has failed. Some files lack this field, and name the assertion only within `finding`.
    #[serde(default)]
    pub assertion: Option<Assertion>,
}

/// The assertion that has failed. A pass says nothing about it unless some run has reached it.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Assertion {
    /// Something else has failed, or an assertion that no run may reach.
    #[default]
    None,
    /// An assertion that has a name.
    Named(String),
    /// An `always!`. Edits move its line, so it is identified by its position in its file.
    Always {
        file: String,
        /// The number of `always!`s before this one in its file.
        place: usize,
        /// The number of `always!`s in its file.
        of_file: usize,
        /// The number of `always!`s in all files.
        of_all: usize,
    },
}

/// An `always!` in the source code.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct AlwaysSite<'a> {
    file: &'a str,
    line: u32,
    /// The number of runs that have reached it.
    runs: u64,
}

/// Returns the `always!`s among assertions with their counts of runs, ordered by file and line.
fn always_sites<'a>(assertions: &[(&'a str, u64)]) -> Vec<AlwaysSite<'a>> {
    let mut sites = Vec::new();
    for &(name, runs) in assertions {
        if let Some(location) = name.strip_prefix(ALWAYS)
            && let Some((file, line)) = location.rsplit_once(':')
            && let Ok(line) = line.parse()
        {
            sites.push(AlwaysSite { file, line, runs });
        }
    }
    sites.sort_unstable();
    sites
}

/// Whether some run has reached the assertion with this name.
fn is_reached(name: &str, assertions: &[(&str, u64)]) -> bool {
    let name = name.trim_matches('"');
    assertions.iter().any(|&(known, runs)| runs > 0 && known.trim_matches('"') == name)
}

impl Assertion {
    /// Returns the assertion that has ended a run.
    pub(crate) fn of(subject: &Subject, run: &CheckedEngine, report: &Report) -> Self {
        match report.symptom() {
            Symptom::Assertion { name, .. } if run.shards[0].assertions.has(name) => Self::Named(name.clone()),
            Symptom::Panic { location, .. } => Self::always_at(subject, location),
            _ => Self::None,
        }
    }

    /// Returns the `always!` at the location of a panic, if there is one.
    fn always_at(subject: &Subject, location: &str) -> Self {
        let Some((file, line)) = location.rsplit_once(':') else { return Self::None };
        let names: Vec<_> = subject.coverage.iter().map(|item| (item.name, 0)).collect();
        let all = always_sites(&names);
        let in_file: Vec<_> = all.iter().filter(|site| site.file == file).collect();
        match in_file.iter().position(|site| site.line.to_string() == line) {
            Some(place) => Self::Always { file: file.into(), place, of_file: in_file.len(), of_all: all.len() },
            None => Self::None,
        }
    }
}

impl Origin {
    /// Whether a failing run has the same cause as the saved failure.
    pub(crate) fn has_finding_of(&self, report: &Report) -> bool {
        Cause::of(report, 0).is_named(&self.finding)
    }

    /// Names the failed assertion if it is gone, or if no run of a new search has reached it. `assertions` are those of
    /// the new search, with their counts of runs.
    pub(crate) fn lost_assertion(&self, assertions: &[(&str, u64)]) -> Option<String> {
        let sites = always_sites(assertions);
        let name = match &self.assertion {
            Some(Assertion::None) => return None,
            Some(Assertion::Named(name)) => name,
            Some(Assertion::Always { file, place, of_file, of_all }) => {
                let in_file: Vec<_> = sites.iter().filter(|site| site.file == file).collect();
                // If only its file has fewer than before, the assertion may have moved to another file.
                let is_gone = sites.len() < *of_all && in_file.len() < *of_file;
                let is_unreached = in_file.get(*place).is_some_and(|site| site.runs == 0);
                return if is_gone || is_unreached { Some(format!("the failed always! of {file}")) } else { None };
            }
            // The finding of an `always!` has a line number, which may have changed.
            None if !sites.is_empty() => return None,
            None => self.finding.strip_prefix(ASSERTIONS)?.strip_prefix('/')?,
        };
        if is_reached(name, assertions) { None } else { Some(name.into()) }
    }
}

#[test]
fn an_always_is_lost_if_it_is_gone_or_unreached_but_not_if_it_has_moved() {
    let assertion = Some(Assertion::Always { file: "a.rs".into(), place: 1, of_file: 2, of_all: 2 });
    let origin = Origin { plan: Plan::default(), finding: String::new(), assertion };
    let is_lost = |assertions: &[(&str, u64)]| origin.lost_assertion(assertions).is_some();
    assert!(!is_lost(&[("always! at a.rs:10", 4), ("always! at a.rs:9", 0)]));
    assert!(!is_lost(&[("always! at a.rs:1", 4), ("always! at b.rs:9", 4)]));
    assert!(is_lost(&[("always! at a.rs:10", 0), ("always! at a.rs:9", 4)]));
    assert!(is_lost(&[("always! at a.rs:1", 4)]));
}
