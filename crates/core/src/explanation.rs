//! The explanation of a failed run. The simulator computes it, and the terminal and the web UI display it.

mod names;
mod screen;

use std::collections::BTreeSet;
use std::fmt;

use serde::{Deserialize, Serialize};

use crate::Instant;
use crate::trace::EventId;
pub use names::Names;
pub use screen::{Highlight, SCREEN_LINES, Share, fit};

/// The columns of a screen. [`Explanation::lines`] wraps state changes and final states at it too.
pub const WIDTH: usize = 120;

/// The indentation of a step's details.
const INDENT: usize = 18;

/// Describes a failure: what has happened, its cause, the steps that led to it, and the peers' final states.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Explanation {
    /// The failure in one plain sentence, without a capital or a full stop.
    pub headline: String,
    /// The events that matter, in the order of their times.
    pub events: Vec<Highlight>,
    /// For some moments, the share of the runs that branch off there with another timing, and still fail.
    pub curve: Vec<Share>,
    /// The event at which that share jumps, if it does.
    pub cause: Option<EventId>,
    /// Those of the `remarks` that bear on whether the program is to blame.
    pub advice: Vec<String>,
    /// A sentence that describes how the steps were selected.
    pub method: String,
    /// Whether replaying only these steps reproduces the violation.
    pub is_sufficient: bool,
    /// The steps in order. Descriptions refer to a step by its 1-based position.
    pub steps: Vec<Step>,
    /// Says what the `curve` shows. In explanations of release 0.1.3 and earlier, it compares the run with a passing one.
    pub turning_point: Vec<String>,
    /// The index of the step that is the cause.
    pub turning_step: Option<usize>,
    /// The peers involved, in ascending order.
    pub peers: Vec<u32>,
    /// The peers' final states, as pairs of a field's path and its value at each of `peers`.
    pub states: Vec<(String, Vec<String>)>,
    /// Notes on what the explanation omits.
    pub remarks: Vec<String>,
    /// A heading and all `events`, as lines. It is empty if the steps say as much.
    pub story: Vec<String>,
    /// HTTP requests side by side with their statements, as lines. For a race, a crash or a retry of the requests of a
    /// team's tests, this is the whole explanation.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub interleaving: Vec<String>,
    /// For a liveness failure, a heading and the steps that repeat until the run ends.
    pub cycle: Vec<String>,
    /// The peers' names, which the texts use instead of their numbers.
    pub names: Names,
}

/// One step of an explanation: an activation of a peer, or a fault.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Step {
    /// The time on the run's clock.
    pub time: Instant,
    /// The activated peer, or 0 for a fault.
    pub peer: u32,
    /// The ID of this step's event in a recording of the whole run.
    pub event: EventId,
    /// What happened, such as `peer 2 receives from peer 1 (step 4)`.
    pub summary: String,
    /// The whole message, timer or request.
    pub input: String,
    /// For a delivery: the sender, the time of the sending step, and the message's kind.
    pub sent: Option<(u32, Instant, String)>,
    /// The fields of the state that changed.
    pub changes: Vec<Change>,
    /// Descriptions of the step's notes, disk writes and sent messages, including which messages were lost.
    pub effects: Vec<String>,
}

/// A change to one field of a peer's state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    /// The dot-separated path of the field. Published [views](crate::view) are under `view`. If only part of a list
    /// changed, the path ends with that part's first index, as in `log[3..]`.
    pub path: String,
    /// The old value, or `None` if the change added a value.
    pub before: Option<String>,
    /// The new value, or `None` if the change removed a value.
    pub after: Option<String>,
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (&self.before, &self.after) {
            (Some(before), Some(after)) => write!(f, "{}: {before} → {after}", self.path),
            (Some(before), None) => write!(f, "{}: removed {before}", self.path),
            (None, Some(after)) if self.path.ends_with("..]") => write!(f, "{}: added {after}", self.path),
            (None, after) => write!(f, "{} = {}", self.path, after.as_deref().unwrap_or_default()),
        }
    }
}

impl Step {
    /// Returns the summary, followed by the input if there is one.
    #[must_use]
    pub fn headline(&self) -> String {
        if self.input.is_empty() { self.summary.clone() } else { format!("{}: {}", self.summary, self.input) }
    }
}

impl Explanation {
    /// Formats the explanation for a terminal. Control characters become spaces.
    #[must_use]
    pub fn lines(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for section in [&self.interleaving, &self.story, &self.cycle] {
            lines.extend_from_slice(section);
            lines.extend(section.first().map(|_| String::new()));
        }
        lines.push(self.method.clone());
        for (index, step) in self.steps.iter().enumerate() {
            let mark = if self.turning_step == Some(index) { '>' } else { ' ' };
            lines.push(format!("{mark}{:>2} {:>8.3} s  {}", index + 1, step.time.as_secs_f64(), step.headline()));
            for items in [step.changes.iter().map(Change::to_string).collect(), step.effects.clone()] {
                lines.extend(fill(items, "; ", WIDTH - INDENT).iter().map(|line| format!("{:INDENT$}{line}", "")));
            }
        }
        for section in [self.turning_point.clone(), self.table(), self.remarks.clone()] {
            lines.extend(section.first().map(|_| String::new()));
            lines.extend(section);
        }
        lines.iter().map(|line| line.trim_end().replace(char::is_control, " ")).collect()
    }

    /// Formats the final states with a column for each peer.
    fn table(&self) -> Vec<String> {
        if self.states.is_empty() {
            return Vec::new();
        }
        let head = ("Final states".into(), self.peers.iter().map(|&peer| self.names.of(peer)).collect());
        let rows = || std::iter::once(&head).chain(&self.states);
        let first = rows().map(|(path, _)| path.chars().count()).max().unwrap_or(0).min(WIDTH / 3);
        let widest = rows().flat_map(|(_, cells)| cells).map(|cell| cell.chars().count()).max().unwrap_or(0);
        let width = ((WIDTH - first) / self.peers.len().max(1)).saturating_sub(2).max(12).min(widest);
        let mut lines = Vec::new();
        for (path, cells) in rows() {
            let cells: Vec<_> = cells.iter().map(|cell| wrap(cell, width)).collect();
            let path = wrap(path, first);
            for row in 0..cells.iter().map(Vec::len).fold(path.len(), usize::max) {
                let pad = |cell: &[String], width: usize| format!("{:width$}  ", cell.get(row).map_or("", |it| it));
                lines.push(cells.iter().fold(pad(&path, first), |line, cell| line + &pad(cell, width)));
            }
        }
        lines
    }
}

/// Wraps text at spaces, and breaks words that are wider than a line.
fn wrap(text: &str, width: usize) -> Vec<String> {
    let words: Vec<Vec<char>> = text.split(' ').map(|word| word.chars().collect()).collect();
    fill(words.iter().flat_map(|word| word.chunks(width.max(1))).map(String::from_iter).collect(), " ", width)
}

/// Joins items into lines of at most `width` characters, without splitting an item.
fn fill(items: Vec<String>, separator: &str, width: usize) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for item in items {
        match lines.last_mut() {
            Some(line) if line.chars().count() + separator.len() + item.chars().count() <= width => {
                line.extend([separator, &item]);
            }
            _ => lines.push(item),
        }
    }
    lines
}

/// Extracts the ids of the operations that a text cites as `#ID`.
#[must_use]
pub fn named_operations(text: &str) -> BTreeSet<u64> {
    text.split('#').skip(1).filter_map(|rest| rest.split(|c: char| !c.is_ascii_digit()).next()?.parse().ok()).collect()
}

/// Extracts the peer numbers from phrases such as "peer 3", "replica 2's" and "nodes 1, 2 and 4".
#[must_use]
pub fn named_peers(text: &str) -> BTreeSet<u32> {
    let (mut peers, mut expected) = (BTreeSet::new(), 0);
    for word in text.split_whitespace().map(|word| word.trim_matches(|c: char| !c.is_alphanumeric())) {
        match (word.to_ascii_lowercase().as_str(), word.trim_end_matches("'s").parse()) {
            ("peer" | "node" | "replica", _) => expected = 1,
            ("peers" | "nodes" | "replicas", _) => expected = usize::MAX,
            (_, Ok(peer)) if expected > 0 => {
                peers.insert(peer);
                expected -= 1;
            }
            ("and", _) => {}
            _ => expected = 0,
        }
    }
    peers
}
