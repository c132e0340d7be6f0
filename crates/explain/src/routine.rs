//! Finds the steps that repeat: heartbeats, which an explanation folds, and the cycle at the end of a liveness failure.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use rumormill_core::coverage::hash;
use rumormill_core::facts::Payload;
use rumormill_core::plan::words::span;
use rumormill_sim::report::counted;

use super::Recorded;
use super::journal::{Input, Journal, Step};
use super::narrate::{self, left_out, seconds, shorten_to};
use super::output::pattern;

/// A step repeats if there are at least this many like it.
const REPEATS_MIN: usize = 4;

/// The maximum number of steps that are shown of a cycle.
const CYCLE_MAX: usize = 8;

/// The maximum number of characters shown of each of them.
const LINE_MAX: usize = 240;

/// Returns the groups of activations that repeat, and differ only in numbers. Binary data is compared by its kind
/// alone.
fn repeating_groups<'a>(journal: &Journal, steps: &'a [Step]) -> Vec<Vec<&'a Step>> {
    let mut groups: BTreeMap<u64, Vec<&Step>> = BTreeMap::new();
    for step in steps.iter().filter(|step| step.is_activation() && !step.is_lifecycle()) {
        let Some(details) = journal.details.get(&step.id) else { continue };
        let source = if let Input::Message { from, kind, .. } = step.input { Some((from, kind)) } else { None };
        let text = match details.payload {
            Some(Payload::Binary(_)) => None,
            _ => Some(pattern(&details.text)),
        };
        let key = hash(&(step.peer, std::mem::discriminant(&step.input), source, text));
        groups.entry(key).or_default().push(step);
    }
    groups.into_values().filter(|group| group.len() >= REPEATS_MIN).collect()
}

/// Returns the ids of the steps that repeat, and do nothing but send messages.
pub(super) fn heartbeats(journal: &Journal) -> BTreeSet<usize> {
    let mut ids = BTreeSet::new();
    for step in repeating_groups(journal, &journal.steps).into_iter().flatten() {
        if !is_call(step) && journal.details[&step.id].only_sends() {
            ids.insert(step.id);
        }
    }
    ids
}

fn is_call(step: &Step) -> bool {
    matches!(step.input, Input::Request(_))
}

/// Returns the ids of the steps in which machines first start up: all that precede the first call or fault, and those
/// of a server until its first message. A run without calls has none, because its programs may do their work at once.
pub(super) fn start_up(journal: &Journal, first_fault: usize) -> BTreeSet<usize> {
    let Some(first_call) = journal.steps.iter().find(|step| is_call(step)) else { return BTreeSet::new() };
    let mut serving = BTreeSet::new();
    let mut ids = BTreeSet::new();
    for step in journal.steps.iter().take_while(|step| step.id < first_fault).filter(|step| step.is_activation()) {
        if !matches!(step.input, Input::Start | Input::Timer { .. }) {
            serving.insert(step.peer);
        }
        let changes_state = journal.details.get(&step.id).is_some_and(|details| !details.changes.is_empty());
        if !changes_state && (step.id < first_call.id || !serving.contains(&step.peer)) {
            ids.insert(step.id);
        }
    }
    ids
}

/// A kind of step that repeats until the run ends.
struct Repetition<'a> {
    /// The last occurrence.
    last: &'a Step,
    mean_interval: u64,
}

impl<'a> Repetition<'a> {
    /// Returns the repetition of a group of steps, unless the group has fallen silent well before the time `end`.
    fn of(group: &[&'a Step], end: u64) -> Option<Self> {
        let first = group.first()?;
        let last = group.last()?;
        let longest_pause = group.array_windows().map(|[earlier, later]| later.time - earlier.time).max()?;
        if end.saturating_sub(last.time) > 2 * longest_pause {
            return None;
        }
        Some(Self { last, mean_interval: (last.time - first.time) / (group.len() as u64 - 1) })
    }

    fn describe(&self, run: &Recorded) -> String {
        let told = narrate::alone(run, self.last);
        let mut text = shorten_to(&told.headline(), LINE_MAX * 2 / 3);
        for change in &told.changes {
            text += &format!("; {change}");
        }
        for effect in &told.effects {
            text += &format!("; {effect}");
        }
        let interval = span(Duration::from_micros(self.mean_interval / 1_000));
        format!("{:>10}  every {interval}, {}", seconds(self.last.time), shorten_to(&text, LINE_MAX))
    }
}

/// Describes the kinds of `steps` that still repeat at the time `end`, each by its last occurrence. Random latencies
/// change the order from one round to the next, so a cycle is no exact sequence.
pub(super) fn cycle(run: &Recorded, steps: &[Step], named: &BTreeSet<u32>, end: u64) -> Vec<String> {
    let groups = repeating_groups(&run.journal, steps);
    let mut repetitions: Vec<_> = groups.iter().filter_map(|group| Repetition::of(group, end)).collect();
    if repetitions.is_empty() {
        return Vec::new();
    }

    // Prefer the steps of named peers, then those with an effect, then those with data, and then the latest.
    repetitions.sort_by_key(|Repetition { last, .. }| {
        let details = &run.journal.details[&last.id];
        let is_from_named = matches!(last.input, Input::Message { from, .. } if named.contains(&from));
        let is_named = is_from_named || named.contains(&last.peer);
        Reverse((is_named, !details.only_sends(), details.has_payload(), last.id))
    });
    let omitted = repetitions.len().saturating_sub(CYCLE_MAX);
    repetitions.truncate(CYCLE_MAX);
    repetitions.sort_by_key(|repetition| repetition.last.id);

    let mut lines =
        vec!["These steps repeat until the run ends (the last of each, and its mean interval):".to_string()];
    lines.extend(repetitions.iter().map(|repetition| repetition.describe(run)));
    if omitted > 0 {
        lines.push(left_out(&counted(omitted, "repeating step")));
    }
    lines
}
