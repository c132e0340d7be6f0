//! A failure that a search has shrunk and saved, and its one screen.

use std::path::PathBuf;

use rumormill_core::Outcome;
use rumormill_core::explanation::{Explanation, Names, SCREEN_LINES, WIDTH};
use rumormill_core::property::label;
use rumormill_sim::search::{Counterexample, Tally};
use rumormill_trace::Violation;
use serde::Serialize;

use super::Size;

/// The lines of a screen that say what to type next, with the empty one before them.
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
    /// That sentence, the events that matter and the cause, as lines.
    pub screen: Vec<String>,
    /// The outcome of the run.
    pub outcome: Outcome,
    /// The violation in the shrunk run, if that is why it failed.
    pub violation: Option<Violation>,
    /// The error message if the shrunk run failed, or what the run was still waiting for if it timed out.
    pub error: Option<String>,
    /// If the failure was found by branching from a passing run, the time of the branch point in seconds.
    pub branched_at_s: Option<f64>,
    /// If it was found in the [`Table`](crate::Table), the fault of its row.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub row: Option<String>,
    /// The experiment file of the shrunk run.
    pub file: PathBuf,
    /// The number of peers in the shrunk run.
    pub peers: u32,
    /// The number of entries in its plan: faults, recoveries and operations.
    pub faults: usize,
    /// Its faults and its operations, counted apart.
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
    /// The host that is most worth a look.
    #[serde(skip)]
    pub suspect: Option<String>,
    /// A line of code that replays the failure as a test. In Rust, it reads a JSON file next to the experiment file.
    pub test: String,
}

/// Formats a failing run for one screen, but for what to type next. `remark` follows its first sentence.
#[must_use]
pub fn screen(
    explanation: &Explanation,
    violation: Option<&Violation>,
    error: Option<&str>,
    remark: &str,
) -> Vec<String> {
    let text = violation.map(|it| explanation.names.in_violation(it.text.trim()));
    let text = text.as_deref().or(error).unwrap_or_default();
    // The headline may already have the first line.
    let (first, rest) = text.split_once('\n').unwrap_or((text, ""));
    let is_told =
        explanation.headline.contains(first.split(". Its ").next().unwrap_or(first).trim_end_matches([':', '.']));
    let sentence = format!("FAILED: {}", explanation.headline);
    let has_room = violation.is_none() || sentence.chars().count() + remark.chars().count() <= WIDTH;
    let (remark, late_remark) = if has_room { (remark, "") } else { ("", remark) };
    let violates = |it: &Violation| {
        let time = it.event.map_or("the end".into(), |_| format!("{:.3} s", it.at_s));
        format!("At {time}{late_remark}, {} was violated", label(&it.property))
    };
    let text = match violation.map(violates) {
        Some(violates) if is_told => {
            format!("{violates}.{}\n{rest}", first.find(" Its ").map_or("", |at| &first[at..]))
        }
        Some(violates) => format!("{violates}: {text}"),
        None => if is_told { rest } else { text }.into(),
    };
    explanation.screen(&(sentence + remark), &text, SCREEN_LINES - COMMAND_LINES)
}

/// Returns the host of the cause, or else of the violation, or else the first.
#[must_use]
pub fn suspect(explanation: &Explanation, violation: Option<&Violation>) -> Option<String> {
    let names = &explanation.names;
    let is_host = |who: &&String| names.iter().any(|(_, name)| name == *who);
    let mut essential = explanation.events.iter().filter(|event| event.rank == 0 && !event.text.starts_with('#'));
    let of_event = || essential.find_map(|event| Some(&event.who).filter(is_host)).cloned();
    let of_violation = violation.and_then(|violation| names.get(violation.peer)).map(String::from);
    of_violation.or_else(of_event).or_else(|| names.get(1_u32).map(String::from))
}

impl Failure {
    /// Describes a counterexample that has no file yet. `was` is its size before shrinking.
    pub(super) fn of(found: Counterexample, was: Option<Size>, row: Option<String>) -> Self {
        let now = Size::of(&found.settings, &found.report);
        let tally = Tally::of(&found.settings.plan);
        let violation = found.report.violations.first().map(crate::checks::recorded);
        let remark = match row.as_deref() {
            Some("none") => " (without any fault)".into(),
            Some(fault) => format!(" (in the row `{fault}`)"),
            None => format!(" (seed {}; {})", found.settings.seed, found.shrinking()),
        };
        Self {
            seed: found.settings.seed,
            name: found.name(),
            screen: screen(&found.story, violation.as_ref(), found.report.failure.as_deref(), &remark),
            suspect: suspect(&found.story, violation.as_ref()),
            headline: found.story.headline,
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
