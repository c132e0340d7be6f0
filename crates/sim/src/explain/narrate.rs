//! Formats steps and final states as text.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use rumormill_core::explanation::{self, Change, Explanation};
use rumormill_core::plan::words::span;
use rumormill_core::plan::{DiskFate, Fault, Peers};
use rumormill_core::{Instant, Link};

use super::Recorded;
use super::details::{Details, Note, Write};
use super::journal::{Input, Step};
use super::output::Output;
use crate::engine::{Control, TypedControl};
use crate::report::counted;
use crate::tree::Tree;

/// The maximum number of state changes listed per step. The same limit applies to notes, and to other effects.
const ITEMS_MAX: usize = 12;

/// The maximum number of consecutive writes that are listed.
const WRITES_MAX: usize = 4;

/// What precedes a note that the nearest passing run lacks.
const MARK: &str = "! ";

/// The maximum number of characters shown of a field's value, or of a message whose delivery is not shown.
const VALUE_MAX: usize = 240;

/// The maximum number of rows in the table of final states.
const ROWS_MAX: usize = 20;

/// A value longer than this is split into one table row per field.
const CELL_WIDTH: usize = 40;

pub(super) fn seconds(time: u64) -> String {
    format!("{:.3} s", Instant::from_nanos(time).as_secs_f64())
}

fn shorten(text: &str) -> String {
    shorten_to(text, VALUE_MAX)
}

pub(super) fn shorten_to(text: &str, limit: usize) -> String {
    text.char_indices().nth(limit).map_or_else(|| text.into(), |(end, _)| format!("{}…", &text[..end]))
}

/// Describes a single step, without cross-references to other steps.
pub(super) fn alone(run: &Recorded, step: &Step) -> explanation::Step {
    narrate(run, None, &[], step)
}

/// Describes one of the `shown` steps of `run`. Notes that the `passing` run lacks are marked.
pub(super) fn narrate(run: &Recorded, passing: Option<&Output>, shown: &[Step], step: &Step) -> explanation::Step {
    let names = &run.facts.names;
    let name = names.of(step.peer);
    let peer = step.peer;
    let journal = &run.journal;
    let timeline = &run.engine.shards[0].timeline;
    let details = journal.details.get(&step.id).cloned().unwrap_or_default();
    let mut told = explanation::Step::default();
    told.time = Instant::from_nanos(step.time);
    told.peer = peer;
    told.event = step.event;
    if !matches!((step.input, details.text.as_str()), (Input::Timer { .. }, "()" | "null")) {
        told.input.clone_from(&details.text);
    }
    told.summary = match step.input {
        Input::Fault(index) => names.in_fault(&timeline[index].fault.describe(run.engine.settings.peers)),
        Input::Start if step.activation == 0 => format!("{name} starts"),
        Input::Start => {
            let mut faults = timeline.iter().filter(|entry| entry.at == step.time && entry.names(peer));
            let is_empty = faults.any(|entry| matches!(entry.fault, Fault::Restart { disk: DiskFate::Lost, .. }));
            format!("{name} restarts{}", if is_empty { " with an empty disk" } else { "" })
        }
        Input::Stop => {
            let mut faults = timeline.iter().filter(|entry| entry.at == step.time && entry.names(peer));
            let is_killed = faults.any(|entry| matches!(entry.fault, Fault::Kill { .. }));
            format!("{name} {}", if is_killed { "is killed" } else { "shuts down" })
        }
        Input::Link(other, Link::Up) => format!("{name} is connected to {}", names.of(other)),
        Input::Link(other, Link::Down) => format!("{name} notices that it is not connected to {}", names.of(other)),
        // A machine also waits for its disk with a timer, which its program knows nothing of.
        Input::Timer { .. } if details.writes.iter().any(|(kind, ..)| *kind == Write::OfFiles) => {
            format!("{name} goes on")
        }
        Input::Timer { .. } => format!("{name}'s timer fires"),
        Input::Request(index) => {
            if let Fault::Request { text, .. } = &timeline[index].fault {
                told.input.clone_from(text);
            }
            format!("{name} is asked")
        }
        Input::Message { from, kind, .. } => {
            let origin = step.origin.and_then(|id| journal.position(id)).map(|index| journal.steps[index]);
            told.sent = origin.map(|origin| (from, Instant::from_nanos(origin.time), kind.into()));
            let sent = origin.map(|origin| {
                let number = shown.iter().position(|other| other.id == origin.id);
                let number = number.map(|index| format!(" in step {},", index + 1)).unwrap_or_default();
                let age = Duration::from_micros((step.time - origin.time) / 100_000 * 100);
                format!(" (sent{number} {} earlier)", span(age))
            });
            let again = if step.is_duplicate { " a duplicate" } else { "" };
            format!("{name} receives{again} from {}{}", names.of(from), sent.unwrap_or_default())
        }
    };
    told.effects = effects(&details, run, shown, step);
    let more = [(details.changes.len(), "changes"), (told.effects.len(), "effects")];
    told.effects.truncate(ITEMS_MAX);
    let more = more.iter().filter(|(count, _)| *count > ITEMS_MAX);
    told.effects.extend(more.map(|(count, items)| format!("({} more {items})", count - ITEMS_MAX)));
    told.effects.splice(..0, notes(&details, passing, peer));
    let short = |value: Option<String>| value.as_deref().map(shorten);
    let changes = details.changes.into_iter().take(ITEMS_MAX);
    told.changes = changes
        .map(|change| Change { path: change.path, before: short(change.before), after: short(change.after) })
        .collect();
    told
}

/// Returns a step's notes. Of too many, it cuts ordinary output first, and then marked output.
fn notes(details: &Details, passing: Option<&Output>, peer: u32) -> Vec<String> {
    let mut notes = Vec::from_iter(details.notes.iter().enumerate());
    notes.sort_by_key(|(_, note)| (matches!(note, Note::Line(_)), !is_marked(note, passing, peer)));
    let cut = details.cut_notes + notes.len().saturating_sub(ITEMS_MAX);
    notes.truncate(ITEMS_MAX);
    notes.sort_by_key(|(position, _)| *position);
    let mark = |note: &Note| if is_marked(note, passing, peer) { MARK } else { "" };
    let mut lines = Vec::from_iter(notes.into_iter().map(|(_, note)| format!("{}{}", mark(note), note.describe())));
    if cut > 0 {
        lines.push(format!("({})", counted(cut, "more note")));
    }
    lines
}

fn is_marked(note: &Note, passing: Option<&Output>, peer: u32) -> bool {
    matches!((note, passing), (Note::Line(line), Some(passing)) if passing.lacks(peer, line))
}

/// Whether a step has a note that the `passing` run lacks.
pub(super) fn has_marks(run: &Recorded, passing: Option<&Output>, step: &Step) -> bool {
    let mut notes = run.journal.details.get(&step.id).into_iter().flat_map(|details| &details.notes);
    notes.any(|note| is_marked(note, passing, step.peer))
}

fn effects(details: &Details, whole: &Recorded, shown: &[Step], step: &Step) -> Vec<String> {
    let mut effects = Vec::new();
    for writes in details.writes.chunk_by(|one, other| one.0 == other.0) {
        let mut listed = Vec::from_iter(writes.iter().take(WRITES_MAX).map(|write| write.1.clone()));
        if writes.len() > WRITES_MAX {
            listed.push(format!("and {} more", writes.len() - WRITES_MAX));
        }
        effects.push(format!("{} {}", writes[0].0.verb(), listed.join(", ")));
    }
    let sent: Vec<_> = whole.journal.sends.values().filter(|sent| sent.origin == Some(step.id)).collect();
    for sends in details.sends.chunk_by(|one, other| one.1 == other.1) {
        let (_, input @ Input::Message { kind, .. }, text) = &sends[0] else { continue };
        let is_shown = shown.iter().any(|other| other.origin == Some(step.id) && other.input == *input);
        let mut fates: BTreeMap<Option<&str>, Vec<u32>> = BTreeMap::new();
        for (to, ..) in sends {
            let lost = sent.iter().find(|sent| sent.to == *to && sent.input == *input && !sent.is_delivered);
            fates.entry(lost.and_then(|sent| sent.loss.as_deref())).or_default().push(*to as u32);
        }
        let message = match *kind {
            _ if !is_shown && (text.len() <= CELL_WIDTH || fates.keys().all(Option::is_some)) => shorten(text),
            "message" => "a message".into(),
            kind => kind.into(),
        };
        let fates = fates.into_iter().map(|(loss, to)| {
            let to = whole.facts.names.in_fault(&Peers::Numbers(to).to_string());
            format!("to {to}{}", loss.map(|why| format!(" (lost: {why})")).unwrap_or_default())
        });
        effects.push(format!("sends {message} {}", fates.collect::<Vec<_>>().join(" and ")));
    }
    effects
}

/// Fills in the final states of the explanation's peers. If there are too many rows, the protocol's published views
/// take priority, followed by the fields that the last steps changed.
pub(super) fn add_states(run: &Recorded, explanation: &mut Explanation) {
    let (Some(describer), peers) = (&run.journal.describer, &explanation.peers) else { return };
    let mut rows = Vec::new();
    if peers.iter().any(|&peer| !run.engine.is_up(peer)) {
        let status = |&peer: &u32| if run.engine.is_up(peer) { "up" } else { "down" }.into();
        rows.push(("(process)".into(), peers.iter().map(status).collect()));
    }
    let views = describer.published.keys().filter(|(_, peer)| peers.contains(peer));
    for path in views.map(|(path, _)| path).collect::<BTreeSet<_>>().into_iter().take(ROWS_MAX / 2) {
        let value = |&peer: &u32| describer.published.get(&(path.clone(), peer)).cloned().unwrap_or_default();
        rows.push((path.clone(), peers.iter().map(value).collect()));
    }
    let trees: Vec<_> = peers.iter().map(|&peer| describer.state(peer, run.engine.state(peer)?)).collect();
    let mut fields = Vec::new();
    add_rows("", &trees.iter().map(Option::as_ref).collect::<Vec<_>>(), &mut fields);
    let mut order: Vec<usize> = (0..fields.len()).collect();
    order.sort_by_cached_key(|&index| {
        let (path, cells) = &fields[index];
        let touches = |change: &Change| change.path.starts_with(path) || path.starts_with(&change.path);
        let age = explanation.steps.iter().rev().position(|step| step.changes.iter().any(touches));
        (age.unwrap_or(usize::MAX), cells.iter().all(|cell| *cell == cells[0]))
    });
    order.truncate(ROWS_MAX - rows.len());
    order.sort_unstable();
    rows.extend(order.iter().map(|&index| fields[index].clone()));
    if order.len() < fields.len() {
        explanation
            .remarks
            .push(format!("The states have {} more fields, which the lab shows.", fields.len() - order.len()));
    } else if !trees.is_empty() && trees.iter().all(Option::is_none) {
        explanation.remarks.push("To see the fields of the state here, implement Launch::debug_view.".into());
    }
    explanation.states = rows;
}

/// Adds one row for the value at `path` or, if the value is long, one row for each of its fields.
fn add_rows(path: &str, trees: &[Option<&Tree>], rows: &mut Vec<(String, Vec<String>)>) {
    let present = || trees.iter().flatten();
    let Some(first) = present().next() else { return };
    let cells: Vec<String> = trees
        .iter()
        .map(|tree| {
            tree.map(|tree| shorten_to(&tree.to_string(), VALUE_MAX.min(3 * VALUE_MAX / 2 / trees.len())))
                .unwrap_or_default()
        })
        .collect();
    // The entries of a large map would crowd out the other fields.
    let is_large = present().any(|tree| matches!(tree, Tree::Map { entries, .. } if entries.len() > ROWS_MAX / 4));
    let is_long = path.is_empty() || !is_large && cells.iter().any(|cell| cell.len() > CELL_WIDTH);
    if is_long && present().all(|tree| tree.has_shape_of(first)) {
        let mut seen = BTreeSet::new();
        for (name, _) in present().flat_map(|tree| tree.fields()).filter(|(name, _)| seen.insert(name)) {
            let fields: Vec<_> = trees.iter().map(|tree| (*tree)?.field(name)).collect();
            add_rows(&first.path_of(path, name), &fields, rows);
        }
    } else if path.is_empty() && present().all(|tree| !tree.fields().is_empty()) {
        // The peers' states are different variants of an enum, such as client and server.
        let (same, others): (Vec<_>, Vec<_>) = trees
            .iter()
            .map(
                |&tree| if tree.is_some_and(|shaped| shaped.has_shape_of(first)) { (tree, None) } else { (None, tree) },
            )
            .unzip();
        add_rows(path, &same, rows);
        add_rows(path, &others, rows);
    } else {
        rows.push((if path.is_empty() { "state" } else { path }.into(), cells));
    }
}
