//! The sentences under a [`Table`], which the terminal, the report and the lab share.

use rumormill_sim::search::{Effect, Table};

/// The faults that do not explain themselves, by the start of their text.
const FAULTS: [(&str, &str); 3] = [
    ("unplug ", "unplug: killed without its connections being closed."),
    ("power off ", "power off: loses what it has not synced."),
    ("start ", "late: by 10 s."),
];

const EFFECTS: [(Effect, &str); 3] = [
    (Effect::Recovers, "Seconds count from the fault's end."),
    (Effect::Restarts, "restarts: exits by itself, and works after a restart."),
    (Effect::Unknown, "not judged: another failure ended the run first."),
];

/// Explains what is not obvious in this table.
#[must_use]
pub fn legend(table: &Table) -> Vec<&'static str> {
    let cells = || table.rows.iter().flat_map(|row| &row.cells);
    let effects = EFFECTS.iter().filter(|(effect, _)| cells().any(|cell| cell.effect == *effect));
    let faults = FAULTS.iter().filter(|(start, _)| table.rows.iter().any(|row| row.fault.starts_with(start)));
    effects.map(|(_, text)| *text).chain(faults.map(|(_, text)| *text)).collect()
}
