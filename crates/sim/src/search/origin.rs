//! What a saved failure records so that a new search can look for it, and can tell whether it would have seen it.

use rumormill_core::assertions::ASSERTIONS;
use rumormill_core::facts::Symptom;
use rumormill_core::plan::Plan;
use serde::{Deserialize, Serialize};

use super::{Cause, Subject};
use crate::Report;
use crate::engine::CheckedEngine;

/// How the name of an `always!` of Rust begins. Its file and its line follow.
const ALWAYS: &str = "always! at ";

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Origin {
    /// The random faults and operations among which the failure was found.
    pub plan: Plan,
    /// The [name](Cause::name) of the failure's cause.
    pub finding: String,
    /// Some files lack this, and have the assertion's name only in that of the finding.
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
    Named(String),
    /// An `always!`. Lines move, so it is known by its place among the `of_file` of its file, and the `of_all`.
    Always {
        file: String,
        place: usize,
        of_file: usize,
        of_all: usize,
    },
}

/// Returns the file and the line of each `always!` among these assertions, in their order, with its count.
fn sites<'a>(assertions: &[(&'a str, u64)]) -> Vec<(&'a str, u32, u64)> {
    let mut sites = Vec::new();
    for (name, runs) in assertions {
        if let Some((file, line)) = name.strip_prefix(ALWAYS).and_then(|place| place.rsplit_once(':'))
            && let Ok(line) = line.parse()
        {
            sites.push((file, line, *runs));
        }
    }
    sites.sort_unstable();
    sites
}

impl Assertion {
    pub(crate) fn of(subject: &Subject, run: &CheckedEngine, report: &Report) -> Self {
        let location = match report.symptom() {
            Symptom::Assertion { name, .. } if run.shards[0].assertions.has(name) => return Self::Named(name.clone()),
            Symptom::Panic { location, .. } => location,
            _ => return Self::None,
        };
        let mut sites = sites(&Vec::from_iter(subject.coverage.iter().map(|item| (item.name, 0))));
        let of_all = sites.len();
        let Some((file, _)) = location.rsplit_once(':') else { return Self::None };
        sites.retain(|site| site.0 == file);
        match sites.iter().position(|(file, line, _)| format!("{file}:{line}") == *location) {
            Some(place) => Self::Always { file: file.into(), place, of_file: sites.len(), of_all },
            None => Self::None,
        }
    }
}

impl Origin {
    pub(crate) fn has_finding_of(&self, report: &Report) -> bool {
        Cause::of(report, 0).is_named(&self.finding)
    }

    /// Names the failed assertion, unless a search with these counts of runs has reached it.
    pub(crate) fn lost_assertion(&self, assertions: &[(&str, u64)]) -> Option<String> {
        let name = match &self.assertion {
            None => {
                self.finding.strip_prefix(ASSERTIONS)?.strip_prefix('/').filter(|_| sites(assertions).is_empty())?
            }
            Some(Assertion::None) => return None,
            Some(Assertion::Named(name)) => name,
            Some(Assertion::Always { file, place, of_file, of_all }) => {
                let all = sites(assertions);
                let in_file = Vec::from_iter(all.iter().filter(|site| site.0 == file));
                let is_gone = all.len() < *of_all && in_file.len() < *of_file;
                let is_unreached = in_file.get(*place).is_some_and(|(.., runs)| *runs == 0);
                return (is_gone || is_unreached).then(|| format!("the failed always! of {file}"));
            }
        };
        let is_it = |known: &str| known.trim_matches('"') == name.trim_matches('"');
        (!assertions.iter().any(|(known, runs)| is_it(known) && *runs > 0)).then(|| name.into())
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
