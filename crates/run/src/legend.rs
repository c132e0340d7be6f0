//! The sentences under a [`Table`], which the terminal, the report and the lab share.

use rumormill_core::plan::TableFaultKind;
use rumormill_search::{Effect, Table};

/// The note for each fault whose name is not clear by itself.
const FAULTS: [(TableFaultKind, &str); 7] = [
    (TableFaultKind::Unplug, "unplug: killed without its connections being closed."),
    (TableFaultKind::PowerOff, "power off: loses what it has not synced."),
    (TableFaultKind::LateStart, "late: by 10 s."),
    (TableFaultKind::Reset, "reset: its connections are reset."),
    (TableFaultKind::Forget, "forget: a NAT forgets its connections, and resets the next sender."),
    (TableFaultKind::Recreate, "recreate: comes back at a new address."),
    (TableFaultKind::Rewind, "rewind: its wall clock is an hour behind."),
];

/// The note for each effect whose cell is not clear by itself.
const EFFECTS: [(Effect, &str); 5] = [
    (Effect::Recovers, "Seconds count from the fault's end."),
    (Effect::Restarts, "restarts: exits by itself, and works after a restart."),
    (Effect::Unchecked, "not checked: it has no health check."),
    (Effect::FailsRequests, "requests: those whose first attempt fails."),
    (Effect::Unknown, "not judged: another failure ended the run first."),
];

/// Returns the notes for the effects and the faults that occur in this table.
#[must_use]
pub fn legend(table: &Table) -> Vec<&'static str> {
    let mut notes = Vec::new();
    for (effect, note) in EFFECTS {
        if table.rows.iter().flat_map(|row| &row.cells).any(|cell| cell.effect == effect) {
            notes.push(note);
        }
    }
    for (kind, note) in FAULTS {
        if table.rows.iter().any(|row| row.kind == kind) {
            notes.push(note);
        }
    }
    notes
}
