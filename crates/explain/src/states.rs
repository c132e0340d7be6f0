//! Builds the table of final states, which has a column for each peer and a row for each view or field.

use std::collections::BTreeSet;

use rumormill_core::explanation::{Explanation, Step};
use rumormill_sim::engine::{Control, TypedControl};
use rumormill_sim::tree::Tree;

use super::Recorded;
use super::details::Describer;
use super::narrate::{VALUE_MAX, shorten_to};

/// The maximum number of rows in the table.
const ROWS_MAX: usize = 20;

/// A value longer than this is split into one table row per field.
const CELL_WIDTH: usize = 40;

/// The maximum number of characters in the cells of one row.
const ROW_WIDTH_MAX: usize = 3 * VALUE_MAX / 2;

struct Row {
    path: String,
    /// The value at each peer.
    cells: Vec<String>,
}

/// Fills in the final states of the explanation's peers. If there are too many rows, the protocol's published views
/// take priority, followed by the fields that the last steps changed.
pub(super) fn add_final_states(run: &Recorded, explanation: &mut Explanation) {
    let Some(describer) = &run.journal.describer else { return };
    let peers = &explanation.peers;

    let mut rows = Vec::new();
    if peers.iter().any(|&peer| !run.engine.is_up(peer)) {
        let cells = peers.iter().map(|&peer| if run.engine.is_up(peer) { "up" } else { "down" }.into()).collect();
        rows.push(Row { path: "(process)".into(), cells });
    }
    rows.extend(view_rows(describer, peers));

    let states: Vec<Option<Tree>> = peers.iter().map(|&peer| describer.state(peer, run.engine.state(peer)?)).collect();
    let mut fields = Vec::new();
    add_rows("", &states.iter().map(Option::as_ref).collect::<Vec<_>>(), &mut fields);
    let room = ROWS_MAX - rows.len();
    if fields.len() > room {
        explanation.remarks.push(format!("The states have {} more fields, which the lab shows.", fields.len() - room));
    } else if !states.is_empty() && states.iter().all(Option::is_none) {
        explanation.remarks.push("To see the fields of the state here, implement Launch::debug_view.".into());
    }
    rows.extend(most_relevant(fields, room, &explanation.steps));
    explanation.states = rows.into_iter().map(|row| (row.path, row.cells)).collect();
}

/// Returns the rows of the views that `peers` have published.
fn view_rows(describer: &Describer, peers: &[u32]) -> Vec<Row> {
    let views = describer.published.keys().filter(|(_, peer)| peers.contains(peer));
    let paths: BTreeSet<&String> = views.map(|(path, _)| path).collect();
    let mut rows = Vec::new();
    for path in paths.into_iter().take(ROWS_MAX / 2) {
        let values = peers.iter().map(|&peer| describer.published.get(&(path.clone(), peer)));
        rows.push(Row { path: path.clone(), cells: values.map(|value| value.cloned().unwrap_or_default()).collect() });
    }
    rows
}

/// Keeps `count` rows, in their order: those that the latest `steps` have changed, and then those in which peers
/// differ.
fn most_relevant(rows: Vec<Row>, count: usize, steps: &[Step]) -> Vec<Row> {
    let mut rows: Vec<(usize, Row)> = rows.into_iter().enumerate().collect();
    rows.sort_by_cached_key(|(_, row)| {
        let steps_since_change = steps.iter().rev().position(|step| changes_path(step, &row.path));
        let is_uniform = row.cells.iter().all(|cell| *cell == row.cells[0]);
        (steps_since_change.unwrap_or(usize::MAX), is_uniform)
    });
    rows.truncate(count);
    rows.sort_by_key(|(position, _)| *position);
    rows.into_iter().map(|(_, row)| row).collect()
}

/// Whether a step changes the value at `path`, a part of that value, or a value that contains it.
fn changes_path(step: &Step, path: &str) -> bool {
    step.changes.iter().any(|change| change.path.starts_with(path) || path.starts_with(&change.path))
}

/// Adds one row for the value at `path` or, if the value is long, one row for each of its fields. `values` has that
/// value for each peer, if the peer has it. The empty path stands for the whole state.
fn add_rows(path: &str, values: &[Option<&Tree>], rows: &mut Vec<Row>) {
    let present: Vec<&Tree> = values.iter().flatten().copied().collect();
    let Some(&first) = present.first() else { return };
    let cell_max = VALUE_MAX.min(ROW_WIDTH_MAX / values.len());
    let cells: Vec<String> = values.iter().map(|&value| cell(value, cell_max)).collect();

    // The entries of a large map would crowd out the other fields.
    let is_large_map =
        present.iter().any(|tree| matches!(tree, Tree::Map { entries, .. } if entries.len() > ROWS_MAX / 4));
    let is_long = !is_large_map && cells.iter().any(|cell| cell.len() > CELL_WIDTH);

    if (path.is_empty() || is_long) && present.iter().all(|tree| tree.has_shape_of(first)) {
        let mut seen = BTreeSet::new();
        for (name, _) in present.iter().flat_map(|tree| tree.fields()) {
            if seen.insert(name) {
                let fields: Vec<_> = values.iter().map(|&value| value?.field(name)).collect();
                add_rows(&first.path_of(path, name), &fields, rows);
            }
        }
    } else if path.is_empty() && present.iter().all(|tree| !tree.fields().is_empty()) {
        // The peers' states are different variants of an enum, such as client and server.
        let like_first: Vec<_> = values.iter().map(|value| value.filter(|tree| tree.has_shape_of(first))).collect();
        let others: Vec<_> = values.iter().map(|value| value.filter(|tree| !tree.has_shape_of(first))).collect();
        add_rows(path, &like_first, rows);
        add_rows(path, &others, rows);
    } else {
        let path = if path.is_empty() { "state" } else { path };
        rows.push(Row { path: path.into(), cells });
    }
}

fn cell(value: Option<&Tree>, length_max: usize) -> String {
    match value {
        Some(tree) => shorten_to(&tree.to_string(), length_max),
        None => String::new(),
    }
}
