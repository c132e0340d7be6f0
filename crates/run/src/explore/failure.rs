//! A failure that a search has shrunk and saved, and its report, which fits on one screen.

use std::path::PathBuf;

use rumormill_core::Outcome;
use rumormill_core::explanation::{Explanation, Names, SCREEN_LINES, WIDTH, fit};
use rumormill_core::plan::SERIALIZABLE;
use rumormill_search::{Counterexample, Tally};
use rumormill_trace::Violation;
use serde::Serialize;

use super::Size;
use super::prepared::NO_FAULT;

/// The number of lines that a screen leaves for the commands to type next, including the empty line before them.
const COMMAND_LINES: usize = 7;

/// A failing seed and its shrunk counterexample.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Failure {
    /// The seed.
    pub seed: u64,
    /// The [name](crate::Cause::name) of its cause.
    pub name: String,
    /// The failure in one plain sentence.
    pub headline: String,
    /// The lines of the report: the headline, the events that matter, and the cause.
    pub screen: Vec<String>,
    /// The outcome of the run.
    pub outcome: Outcome,
    /// The violation in the shrunk run, if that is why it failed.
    pub violation: Option<Violation>,
    /// The error message if the shrunk run failed, or what the run was still waiting for if it timed out.
    pub error: Option<String>,
    /// If the failure was found by branching from a passing run, the time of the branch point in seconds.
    pub branched_at_s: Option<f64>,
    /// If the failure was found in the [`Table`](crate::Table), the fault of its row.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub row: Option<String>,
    /// The experiment file of the shrunk run.
    pub file: PathBuf,
    /// The number of peers in the shrunk run.
    pub peers: u32,
    /// The number of entries in its plan: faults, recoveries and operations.
    pub faults: usize,
    /// The numbers of faults and of operations in the shrunk run.
    pub tally: Tally,
    /// The size of the failing run before shrinking.
    pub was: Size,
    /// The size of the failing run after shrinking.
    pub now: Size,
    /// The number of runs tried while shrinking.
    pub tries: u32,
    /// Whether the counterexample is locally minimal: no single shrinking step preserves the failure.
    pub minimal: bool,
    /// Whether the time was up before shrinking had ended.
    pub cut_short: bool,
    /// The faults and events that led to the failure, one per line.
    pub explanation: Vec<String>,
    /// The names of the peers that have one.
    pub names: Names,
    /// Whether the peers are hosts that run whole programs.
    #[serde(skip)]
    pub has_hosts: bool,
    /// Whether it is one of a pulled image that does not work from its own files. The search has gone on past it.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_third_party: bool,
    /// The remarks that bear on who is to blame, and on how to accept the failure.
    #[serde(skip)]
    pub advice: Vec<String>,
    /// The host that is most worth a look.
    #[serde(skip)]
    pub suspect: Option<String>,
    /// A line of code that replays the failure as a test. In Rust, it reads a JSON file next to the experiment file.
    pub test: String,
}

/// Formats a failing run for one screen, without the commands to type next. `remark` follows the headline if it fits
/// on that line, and otherwise the time of the violation.
#[must_use]
pub fn screen(
    explanation: &Explanation,
    violation: Option<&Violation>,
    error: Option<&str>,
    remark: &str,
) -> Vec<String> {
    // The interleaving of a scenario is its whole explanation.
    if violation.is_some_and(|violation| violation.property == SERIALIZABLE) {
        let mut lines = fit(&format!("FAILED: {}", explanation.headline), WIDTH, 2);
        lines.push(String::new());
        lines.extend_from_slice(&explanation.interleaving);
        return lines;
    }
    let text = match violation {
        Some(violation) => explanation.names.in_violation(violation.text.trim()),
        None => error.unwrap_or_default().into(),
    };
    let (first_line, rest) = text.split_once('\n').unwrap_or((&text, ""));
    let is_in_headline = explanation.headline.contains(first_sentence(first_line));

    let mut headline = format!("FAILED: {}", explanation.headline);
    let mut remark_after_time = "";
    if violation.is_none() || headline.chars().count() + remark.chars().count() <= WIDTH {
        headline += remark;
    } else {
        remark_after_time = remark;
    }

    let details = match violation {
        Some(violation) if is_in_headline => {
            let later_sentences = first_line.find(" Its ").map_or("", |start| &first_line[start..]);
            format!("{}.{later_sentences}\n{rest}", when_violated(violation, remark_after_time))
        }
        Some(violation) => format!("{}: {text}", when_violated(violation, remark_after_time)),
        None if is_in_headline => rest.into(),
        None => text.clone(),
    };
    let mut lines = explanation.screen(&headline, &details, SCREEN_LINES - COMMAND_LINES);
    if !explanation.interleaving.is_empty() {
        lines.push(String::new());
        lines.extend_from_slice(&explanation.interleaving);
    }
    lines
}

/// Returns the part of a message's first line that a headline repeats. A sentence such as "Its last lines: .." is not
/// part of it.
fn first_sentence(line: &str) -> &str {
    let sentence = line.split(". Its ").next().unwrap_or(line);
    sentence.trim_end_matches([':', '.'])
}

fn when_violated(violation: &Violation, remark: &str) -> String {
    let time = match violation.event {
        Some(_) => format!("{:.3} s", violation.at_s),
        None => "the end".into(),
    };
    format!("At {time}{remark}, {} was violated", violation.property)
}

/// Returns the host that is most worth a look: that of the violation, or else that of the first essential event, or
/// else the first host.
#[must_use]
pub fn suspect(explanation: &Explanation, violation: Option<&Violation>) -> Option<String> {
    let names = &explanation.names;
    if let Some(violation) = violation
        && let Some(host) = names.get(violation.peer)
    {
        return Some(host.into());
    }
    for event in &explanation.events {
        let is_essential = event.rank == 0 && !event.text.starts_with('#');
        if is_essential && names.iter().any(|(_, name)| name == event.who) {
            return Some(event.who.clone());
        }
    }
    names.get(1_u32).map(String::from)
}

impl Failure {
    /// Describes a counterexample that has no file yet. `was` is its size before shrinking.
    pub(super) fn of(found: Counterexample, was: Option<Size>, row: Option<String>) -> Self {
        let now = Size::of(&found.settings, &found.report);
        let tally = Tally::of(&found.settings.plan);
        let violation = found.report.violations.first().map(crate::checks::recorded);
        let remark = match row.as_deref() {
            Some(NO_FAULT) => " (without any fault)".into(),
            Some(fault) => format!(" (in the row `{fault}`)"),
            None => format!(" (seed {}; {})", found.settings.seed, found.shrinking()),
        };
        Self {
            seed: found.settings.seed,
            name: found.name(),
            is_third_party: found.third_party.is_some(),
            screen: screen(&found.story, violation.as_ref(), found.report.failure.as_deref(), &remark),
            suspect: suspect(&found.story, violation.as_ref()),
            headline: found.story.headline,
            advice: found.story.advice,
            row,
            outcome: found.report.outcome,
            violation,
            error: found.report.failure,
            branched_at_s: found.branched_at.map(|time| time.as_secs_f64()),
            test: String::new(),
            file: PathBuf::new(),
            peers: now.peers,
            faults: now.faults,
            tally,
            was: was.unwrap_or(now),
            now,
            tries: found.tries,
            minimal: found.is_minimal,
            cut_short: found.is_cut_short,
            explanation: found.explanation,
            names: found.story.names,
            has_hosts: false,
        }
    }
}
