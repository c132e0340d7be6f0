//! Says what a search has checked, what it has tried, and what not.

use rumormill_check::RUNTIME_PROPERTIES;
use rumormill_core::explanation::WIDTH;
use rumormill_core::property::labels;
use rumormill_run::Found;

use crate::output;

/// The kinds of faults that a pass is about, each with the names of its entries in a plan.
const KINDS: [(&str, &[&str]); 6] = [
    ("crashes", &["crash", "kill", "shutdown"]),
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

/// Returns the faults and operations of the seeds that have passed, and the kinds of faults that none of them had.
fn tried_and_not(found: &Found) -> (Vec<String>, Vec<String>) {
    let (summary, activity) = (&found.summary, &found.summary.activity);
    let (mut tried, mut untried) = (Vec::new(), Vec::new());
    for (kind, names) in KINDS {
        let planned: u64 = names.iter().filter_map(|name| activity.faults.get(*name)).sum();
        // Churn and a lossy network are no entries of a plan.
        let is_in_effect = kind == "crashes" && summary.crashes > 0
            || names.contains(&"drop") && summary.dropped > 0 && activity.faults.is_empty();
        if planned > 0 || is_in_effect { tried.push(kind.to_string()) } else { untried.push(kind.to_string()) }
    }
    untried.extend(activity.unchecked_steps());
    let (invoked, succeeded) =
        activity.operations.values().fold((0, 0), |sum, it| (sum.0 + it.invoked, sum.1 + it.succeeded));
    tried.extend(
        (invoked > 0).then(|| {
            format!("{}, of which {} succeeded", output::plural(invoked, "operation"), output::count(succeeded))
        }),
    );
    (tried, untried)
}

/// Returns the lines below the verdict.
pub(super) fn lines(found: &Found) -> Vec<String> {
    let summary = &found.summary;
    let own = Vec::from_iter(found.checked.iter().filter(|name| !is_built_in(name)).cloned());
    let mut checked = labels(if own.is_empty() { &found.checked } else { &own });
    let (declared, missed) = (summary.assertions.len(), summary.never_reached());
    if declared > 0 {
        checked += &format!("; {} of {declared} assertions reached", declared - missed.len());
    }
    let mut rows = vec![("Checked", checked.trim_start_matches("; ").to_string())];
    // The table and its basis say this of a Compose file.
    let (tried, mut untried) =
        if found.table.is_none() && summary.seeds > 0 { tried_and_not(found) } else { Default::default() };
    untried.extend(summary.hidden_races.map(String::from));
    rows.extend([("Tried", tried.join("; ")), ("Not tried", untried.join("; "))]);
    let abandoned =
        (summary.abandoned > 0).then(|| format!("{} with too many events", output::plural(summary.abandoned, "run")));
    rows.extend([
        ("Code reached", super::coverage::line(found)),
        ("Not checked", labels(&unchecked(found))),
        ("Given up", abandoned.unwrap_or_default()),
        ("Never reached", missed.join("; ")),
        ("Simulated Linux", Vec::from_iter(summary.activity.omitted.iter().cloned()).join("; ")),
    ]);
    rows.retain(|(_, text)| !text.is_empty());
    let width = rows.iter().map(|(name, _)| name.len() + 2).max().unwrap_or(0);
    let row = |(name, text): &(&str, String)| {
        let heads = [format!("{name}:")].into_iter().chain(std::iter::repeat(String::new()));
        let texts = rumormill_core::explanation::fit(text, WIDTH - width, 3);
        Vec::from_iter(heads.zip(texts).map(|(head, text)| format!("{head:width$}{text}")))
    };
    rows.iter().flat_map(row).collect()
}
