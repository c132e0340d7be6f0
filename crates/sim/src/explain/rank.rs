//! Ranks steps by relevance, for failures that cannot be reduced to a few steps.
//!
//! Most steps of a long run repeat earlier ones. A step ranks high if it is the first of its kind, has no counterpart
//! in the nearest passing run, was affected by a fault, or handles a value that the violation mentions.

use std::collections::{BTreeMap, BTreeSet};

use rumormill_core::coverage::hash;

use super::details::Details;
use super::journal::{Input, Journal, Step};

/// The facts about a failure that are used to rank its steps.
pub(super) struct Clues<'a> {
    /// The description of the violation.
    pub text: &'a str,
    /// The peers that the violation names.
    pub peers: &'a BTreeSet<u32>,
    /// The ids of the steps that are needed to reproduce the violation with the same text.
    pub needed: &'a BTreeSet<usize>,
    /// The ids of the steps that deliver an intercepted message or its retransmission, serve a cited operation,
    /// or come just before the decisive crash.
    pub targeted: &'a BTreeSet<usize>,
    pub passing: Option<&'a Journal>,
    /// Whether the last step revealed the violation.
    pub ends_with_violation: bool,
}

/// Hashes a step's behaviour, ignoring values: the kinds of its input and outputs, and the fields that it changed.
fn behaviour(step: &Step, details: &Details) -> u64 {
    let kind = |input: Input| match input {
        Input::Message { kind, .. } => hash(kind),
        Input::Timer { kind, .. } => kind,
        other => hash(&std::mem::discriminant(&other)),
    };
    let changes = details.changes.iter().map(|change| {
        let names = change.path.split('.').take_while(|name| name.chars().all(|c| c.is_alphabetic() || c == '_'));
        let items = |value: &Option<String>| value.as_ref().map(|value| value.matches(", ").count());
        hash(&(names.collect::<Vec<_>>(), items(&change.before).cmp(&items(&change.after))))
    });
    let notes = details
        .notes
        .iter()
        .map(|note| hash(&words(&note.describe()).filter(|word| !is_value(word)).take(2).collect::<Vec<_>>()));
    let parts: BTreeSet<u64> = changes.chain(notes).chain(details.sends.iter().map(|send| kind(send.1))).collect();
    hash(&(kind(step.input), parts))
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_alphanumeric() && !matches!(c, '#' | '.'))
        .map(|word| word.trim_matches('.'))
        .filter(|word| !word.is_empty())
}

/// Whether a word may identify a key, a value or an operation. Single digits are too common for that.
fn is_value(word: &str) -> bool {
    word.len() > 1 && word.contains(|c: char| c.is_ascii_digit())
}

/// Returns a relevance score for each step of the journal. Zero means that the step adds no information.
pub(super) fn scores(journal: &Journal, clues: &Clues<'_>) -> Vec<u32> {
    let behaviours = |journal: &Journal| -> Vec<u64> {
        journal
            .steps
            .iter()
            .map(|step| journal.details.get(&step.id).map_or(0, |details| behaviour(step, details)))
            .collect()
    };
    let own = behaviours(journal);
    let passing = clues.passing.map(|passing| BTreeSet::from_iter(behaviours(passing)));
    let quoted = clues.text.split('"').skip(1).step_by(2);
    let values: BTreeSet<&str> = words(clues.text).filter(|word| is_value(word)).chain(quoted).collect();
    let lost: BTreeSet<usize> =
        journal.sends.values().filter(|send| send.loss.is_some()).filter_map(|send| send.origin).collect();
    let mut seen = BTreeSet::new();
    let mut latest_origins = BTreeMap::new();
    let mut faults = 0;
    let mut scores = Vec::new();
    for (step, &behaviour) in journal.steps.iter().zip(&own) {
        let Some(details) = journal.details.get(&step.id).filter(|_| step.peer > 0) else {
            faults += 1;
            scores.push(0);
            continue;
        };
        let mut first = |weight: u32, feature: u64| if seen.insert(feature) { weight } else { 0 };
        let is_named = clues.peers.contains(&step.peer);
        let is_unusual = passing.as_ref().is_some_and(|passing| !passing.contains(&behaviour));
        let mut score = first(if is_unusual { 6 } else { 3 }, behaviour);
        score += first(if is_named { 2 } else { 1 }, hash(&(behaviour, step.peer)));
        score += first(u32::from(is_named), hash(&(behaviour, step.peer, faults)));
        let is_overtaken = matches!(step.input, Input::Message { from, .. } if {
            let latest = latest_origins.entry((from, step.peer)).or_insert(step.origin);
            *latest = step.origin.max(*latest);
            step.origin < *latest
        });
        for (index, holds) in [lost.contains(&step.id), step.is_duplicate, is_overtaken].into_iter().enumerate() {
            score += if holds { first(2, hash(&("network", index, behaviour))) } else { 0 };
        }
        let changes = details.changes.iter();
        let texts = changes.flat_map(|change| {
            [("path", Some(&change.path)), ("old", change.before.as_ref()), ("new", change.after.as_ref())]
        });
        let texts = texts
            .chain([("input", Some(&details.text))])
            .chain(details.notes.iter().map(|note| ("note", Some(note.text()))));
        let mut mentions = 0;
        for (role, text) in texts {
            for value in text
                .into_iter()
                .flat_map(|text| words(text).chain(text.split('.')))
                .filter(|word| values.contains(word))
            {
                mentions = mentions.max(first(if is_named { 8 } else { 5 }, hash(&(role, value, step.peer))));
            }
        }
        score += mentions + if clues.needed.contains(&step.id) { 3 } else { 0 };
        if score > 0 && !(details.notes.is_empty() && details.writes.is_empty()) {
            score += 2;
        }
        if step.activation > 0 && step.is_lifecycle() || clues.targeted.contains(&step.id) {
            score += 8;
        }
        // An invariant is usually violated soon after the root cause, so favor the last steps.
        if clues.ends_with_violation && journal.steps.len() - scores.len() <= super::STEPS_MAX / 2 {
            score += 3;
        }
        scores.push(score);
    }
    if let Some(last) = scores.last_mut().filter(|_| clues.ends_with_violation) {
        *last = 100;
    }
    // Propagate relevance from each delivery back to the step that sent the message.
    for (index, step) in journal.steps.iter().enumerate().rev() {
        if let (Input::Message { .. }, Some(origin)) = (step.input, step.origin.and_then(|id| journal.position(id))) {
            scores[origin] = scores[origin].max(scores[index] / 2);
        }
    }
    scores
}
