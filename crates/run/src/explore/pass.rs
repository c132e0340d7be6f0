//! The evidence for a pass: what a search has checked and tried, and what it has not.

use rumormill_check::RUNTIME_PROPERTIES;
use rumormill_core::explanation::WIDTH;
use rumormill_core::property::listed;
use rumormill_trace::formatting::{count, plural};

use super::Found;
use crate::FileReached;

/// The maximum number of lines of one labelled row.
const ROW_LINES_MAX: usize = 3;

/// The maximum number of files that are named on the terminal.
const FILES_MAX: usize = 3;

/// The kinds of faults that are listed as tried or not tried, each with the names of its entries in a plan.
const KINDS: [(&str, &[&str]); 6] = [
    ("crashes", &["crash", "kill", "shutdown", "recreate"]),
    ("partitions", &["partition", "cut"]),
    ("lost, late or repeated messages", &["link", "conditions", "drop", "delay_next", "duplicate_next", "hold"]),
    ("pauses", &["pause", "freeze", "stall", "slow", "slow_thread"]),
    ("wrong clocks", &["clock"]),
    ("disk faults", &["fail", "fill_disk", "flip_bit", "truncate", "roll_back_disk", "lose_tail", "corrupt_record"]),
];

/// Whether a property checks the simulator, and not the user's system.
fn is_built_in(name: &str) -> bool {
    RUNTIME_PROPERTIES.contains(&name) || name == "done_means_targets_met"
}

/// Returns the properties that had nothing to check. The simulator's own do not apply to every protocol.
pub(super) fn unchecked(found: &Found) -> Vec<&'static str> {
    found.summary.vacuous.iter().copied().filter(|name| !is_built_in(name)).collect()
}

/// What the seeds that passed have exercised, as phrases.
#[derive(Default)]
struct Exercised {
    tried: Vec<String>,
    untried: Vec<String>,
}

impl Exercised {
    fn of(found: &Found) -> Self {
        let activity = &found.summary.activity;
        let mut exercised = Self::default();
        for (kind, entries) in KINDS {
            if has_tried(found, kind, entries) {
                exercised.tried.push(kind.into());
            } else {
                exercised.untried.push(kind.into());
            }
        }
        exercised.untried.extend(activity.unchecked_steps());

        let invoked = activity.operations.values().map(|counts| counts.invoked).sum();
        let succeeded = activity.operations.values().map(|counts| counts.succeeded).sum();
        if invoked > 0 {
            let invoked = plural(invoked, "operation");
            exercised.tried.push(format!("{invoked}, of which {} succeeded", count(succeeded)));
        }
        exercised
    }
}

/// Whether any run had a fault of `kind`, which has these `entries` in [`KINDS`].
fn has_tried(found: &Found, kind: &str, entries: &[&str]) -> bool {
    let summary = &found.summary;
    let faults = &summary.activity.faults;
    let planned: u64 = entries.iter().filter_map(|name| faults.get(*name)).sum();
    // Churn and a lossy network cause faults without being entries of a plan.
    let has_churn = kind == "crashes" && summary.crashes > 0;
    let has_lossy_network = entries.contains(&"drop") && summary.dropped > 0 && faults.is_empty();
    planned > 0 || has_churn || has_lossy_network
}

/// Names the checked properties and counts the assertions. Built-in properties are named only if there are no others.
fn checked(found: &Found) -> String {
    let own: Vec<String> = found.checked.iter().filter(|name| !is_built_in(name)).cloned().collect();
    let mut text = listed(if own.is_empty() { &found.checked } else { &own });
    let declared = found.summary.assertions.len();
    if declared > 0 {
        if !text.is_empty() {
            text += "; ";
        }
        let reached = declared - found.summary.never_reached().len();
        text += &format!("{reached} of {declared} assertions reached");
    }
    text
}

/// Formats how many of a file's functions were reached.
#[must_use]
pub fn share_of_functions(file: &FileReached) -> String {
    format!("{} of {}", count(file.reached), plural(file.functions, "function"))
}

/// Summarizes the coverage in one line, which is empty if no program's coverage was measured. Edges are those of the
/// control flow, and are counted only in programs that are instrumented for Antithesis.
fn code_reached(found: &Found) -> String {
    let mut parts = Vec::new();
    for file in found.code.files.iter().take(FILES_MAX) {
        let name = file.path.rsplit('/').next().unwrap_or_default();
        parts.push(format!("{} of {name}", share_of_functions(file)));
    }
    if found.code.edges > 0 {
        parts.push(plural(found.code.edges, "edge"));
    }
    let mut line = parts.join(", ");
    if !line.is_empty()
        && let Some((last_run_with_new_code, _)) = found.growth.code.0.last()
    {
        line += &format!("; the last new code in run {}", count(*last_run_with_new_code));
    }
    line
}

/// Returns the lines below the verdict.
pub(super) fn lines(found: &Found) -> Vec<String> {
    let summary = &found.summary;
    // For a Compose file, the table already shows what was tried.
    let mut exercised =
        if found.table.is_none() && summary.seeds > 0 { Exercised::of(found) } else { Exercised::default() };
    exercised.untried.extend(summary.hidden_races.map(String::from));
    let abandoned = match summary.abandoned {
        0 => String::new(),
        runs => format!("{} with too many events", plural(runs, "run")),
    };
    let mut rows = vec![
        ("Checked", checked(found)),
        ("Tried", exercised.tried.join("; ")),
        ("Not tried", exercised.untried.join("; ")),
        ("Code reached", code_reached(found)),
        ("Not checked", listed(&unchecked(found))),
        ("Given up", abandoned),
        ("Never reached", summary.never_reached().join("; ")),
        ("Simulated Linux", Vec::from_iter(summary.activity.omitted.iter().cloned()).join("; ")),
    ];
    rows.retain(|(_, text)| !text.is_empty());
    in_two_columns(&rows)
}

/// Lays out rows of a label and a text. A long text wraps within its column.
fn in_two_columns(rows: &[(&str, String)]) -> Vec<String> {
    let width = rows.iter().map(|(label, _)| label.len() + ": ".len()).max().unwrap_or(0);
    let mut lines = Vec::new();
    for (label, text) in rows {
        let mut label = format!("{label}:");
        for part in rumormill_core::explanation::fit(text, WIDTH - width, ROW_LINES_MAX) {
            lines.push(format!("{label:width$}{part}"));
            label.clear();
        }
    }
    lines
}
