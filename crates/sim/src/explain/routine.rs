//! Finds the steps that repeat: heartbeats, which an explanation folds, and the cycle at the end of a liveness failure.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use rumormill_core::coverage::hash;
use rumormill_core::facts::Payload;
use rumormill_core::plan::words::span;

use super::Recorded;
use super::journal::{Input, Journal, Step};
use super::narrate::{self, seconds, shorten_to};
use super::output::pattern;
use crate::report::counted;

/// A step repeats if there are at least this many like it.
const REPEATS_MIN: usize = 4;

/// The maximum number of steps that are shown of a cycle, and of characters of each.
const CYCLE_MAX: usize = 8;
const LINE_MAX: usize = 240;

/// Groups the activations that differ only in numbers. Binary data is compared by its kind alone.
fn alike<'a>(journal: &Journal, steps: &'a [Step]) -> Vec<Vec<&'a Step>> {
    let mut groups: BTreeMap<u64, Vec<&Step>> = BTreeMap::new();
    for step in steps.iter().filter(|step| step.peer > 0 && !step.is_lifecycle()) {
        let Some(details) = journal.details.get(&step.id) else { continue };
        let source = if let Input::Message { from, kind, .. } = step.input { Some((from, kind)) } else { None };
        let text = match details.payload {
            Some(Payload::Binary(_)) => None,
            _ => Some(pattern(&details.text)),
        };
        let likeness = hash(&(step.peer, std::mem::discriminant(&step.input), source, text));
        groups.entry(likeness).or_default().push(step);
    }
    groups.into_values().filter(|group| group.len() >= REPEATS_MIN).collect()
}

/// Returns the ids of the steps that repeat, and do nothing but send messages.
pub(super) fn heartbeats(journal: &Journal) -> BTreeSet<usize> {
    let steps = alike(journal, &journal.steps).into_iter().flatten();
    let steps = steps.filter(|step| !matches!(step.input, Input::Request(_)));
    steps.map(|step| step.id).filter(|id| journal.details[id].only_sends()).collect()
}

/// Returns the ids of the steps in which machines first start up: all that precede the first call or fault, and those
/// of a server until its first message. A run without calls has none, because its programs may do their work at once.
pub(super) fn start_up(journal: &Journal, first_fault: usize) -> BTreeSet<usize> {
    let is_call = |step: &&Step| matches!(step.input, Input::Request(_));
    let Some(first_call) = journal.steps.iter().find(is_call) else { return BTreeSet::new() };
    let mut serving = BTreeSet::new();
    let mut ids = BTreeSet::new();
    for step in journal.steps.iter().take_while(|step| step.id < first_fault).filter(|step| step.peer > 0) {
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

/// Describes the kinds of `steps` that still repeat at the time `end`, each by its last occurrence. Random latencies
/// change the order from one round to the next, so a cycle is no exact sequence.
pub(super) fn cycle(run: &Recorded, steps: &[Step], named: &BTreeSet<u32>, end: u64) -> Vec<String> {
    let mut repeating = Vec::new();
    for group in alike(&run.journal, steps) {
        let first = group[0];
        let last = group[group.len() - 1];
        let longest_pause = group.windows(2).map(|pair| pair[1].time - pair[0].time).max().unwrap_or(0);
        if end.saturating_sub(last.time) <= 2 * longest_pause {
            repeating.push((last, (last.time - first.time) / (group.len() as u64 - 1)));
        }
    }
    if repeating.is_empty() {
        return Vec::new();
    }
    repeating.sort_by_key(|(step, _)| {
        let details = &run.journal.details[&step.id];
        let is_from_named = matches!(step.input, Input::Message { from, .. } if named.contains(&from));
        let is_named = is_from_named || named.contains(&step.peer);
        Reverse((is_named, !details.only_sends(), details.has_payload(), step.id))
    });
    let omitted = repeating.split_off(repeating.len().min(CYCLE_MAX)).len();
    repeating.sort_by_key(|(step, _)| step.id);
    let mut lines =
        vec!["These steps repeat until the run ends (the last of each, and its mean interval):".to_string()];
    for (step, interval) in repeating {
        let told = narrate::alone(run, step);
        let results = told.changes.iter().map(ToString::to_string).chain(told.effects.iter().cloned());
        let text =
            results.fold(shorten_to(&told.headline(), LINE_MAX * 2 / 3), |text, effect| format!("{text}; {effect}"));
        let interval = span(Duration::from_micros(interval / 1_000));
        lines.push(format!("{:>10}  every {interval}, {}", seconds(step.time), shorten_to(&text, LINE_MAX)));
    }
    if omitted > 0 {
        lines.push(format!("{:12}Left out: {}.", "", counted(omitted, "repeating step")));
    }
    lines
}
