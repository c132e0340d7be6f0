//! Ranks steps by relevance, for failures that cannot be reduced to a few steps.
//!
//! Most steps of a long run repeat earlier ones. A step ranks high if it is the first of its kind, has no counterpart
//! in the nearest passing run, was affected by a fault, or handles a value that the violation mentions.

use std::collections::{BTreeMap, BTreeSet};

use rumormill_core::coverage::hash;
use rumormill_core::explanation::Change;

use super::STEPS_MAX;
use super::details::{Details, Note};
use super::journal::{Input, Journal, Step};

/// The score of the step that reveals the violation, which exceeds all others.
const VIOLATION_SCORE: u32 = 100;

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
    /// The journal of a similar run that passes.
    pub passing: Option<&'a Journal>,
    /// Whether the last step revealed the violation.
    pub ends_with_violation: bool,
}

/// The relevance of each step of a journal, by its id. Zero means that the step adds no information.
pub(super) struct Scores(BTreeMap<usize, u32>);

impl Scores {
    pub fn new(journal: &Journal, clues: &Clues<'_>) -> Self {
        let mut scorer = Scorer::new(journal, clues);
        let mut scores = Vec::new();
        for (index, step) in journal.steps.iter().enumerate() {
            let details = match journal.details.get(&step.id) {
                Some(details) if step.is_activation() => details,
                _ => {
                    scorer.faults += 1;
                    scores.push(0);
                    continue;
                }
            };
            let mut score = scorer.score(step, details);
            // An invariant is usually violated soon after the root cause, so favor the last steps.
            if clues.ends_with_violation && journal.steps.len() - index <= STEPS_MAX / 2 {
                score += 3;
            }
            scores.push(score);
        }
        if clues.ends_with_violation
            && let Some(last) = scores.last_mut()
        {
            *last = VIOLATION_SCORE;
        }
        propagate_to_senders(journal, &mut scores);
        Self(journal.steps.iter().map(|step| step.id).zip(scores).collect())
    }

    pub fn of(&self, step: &Step) -> u32 {
        self.0.get(&step.id).copied().unwrap_or(0)
    }
}

/// Gives the step that sent a message at least half the score of its delivery.
fn propagate_to_senders(journal: &Journal, scores: &mut [u32]) {
    for (index, step) in journal.steps.iter().enumerate().rev() {
        if let Input::Message { .. } = step.input
            && let Some(sender) = step.origin.and_then(|id| journal.position(id))
        {
            scores[sender] = scores[sender].max(scores[index] / 2);
        }
    }
}

/// Scores the activations of a journal, in order.
struct Scorer<'a> {
    clues: &'a Clues<'a>,
    /// The behaviours that occur in the passing run.
    passing_behaviours: Option<BTreeSet<u64>>,
    /// The keys, values and operations that the violation mentions.
    values: BTreeSet<&'a str>,
    /// The ids of the steps that sent a message which was lost.
    senders_of_lost: BTreeSet<usize>,
    /// The hashes of the features that earlier steps have had. A feature scores only once.
    seen: BTreeSet<u64>,
    /// For each sender and receiver, the latest step whose message has been delivered.
    latest_origins: BTreeMap<(u32, u32), Option<usize>>,
    /// The number of faults so far.
    faults: u32,
}

impl<'a> Scorer<'a> {
    fn new(journal: &Journal, clues: &'a Clues<'a>) -> Self {
        let lost = journal.sends.values().filter(|sent| sent.loss.is_some());
        Self {
            clues,
            passing_behaviours: clues.passing.map(behaviours),
            values: mentioned_values(clues.text),
            senders_of_lost: lost.filter_map(|sent| sent.origin).collect(),
            seen: BTreeSet::new(),
            latest_origins: BTreeMap::new(),
            faults: 0,
        }
    }

    fn score(&mut self, step: &Step, details: &Details) -> u32 {
        let behaviour = behaviour(step, details);
        let mut score = self.score_novelty(step, behaviour);
        score += self.score_network(step, behaviour);
        score += self.score_mentions(step, details);
        if self.clues.needed.contains(&step.id) {
            score += 3;
        }
        if score > 0 && (!details.notes.is_empty() || !details.writes.is_empty()) {
            score += 2;
        }
        let is_restart_or_stop = step.activation > 0 && step.is_lifecycle();
        if is_restart_or_stop || self.clues.targeted.contains(&step.id) {
            score += 8;
        }
        score
    }

    /// Returns `weight` the first time that a feature occurs, and 0 afterwards.
    fn once(&mut self, weight: u32, feature: u64) -> u32 {
        if self.seen.insert(feature) { weight } else { 0 }
    }

    /// Scores a behaviour that is new in the run, new at its peer, or new at that peer since the last fault.
    fn score_novelty(&mut self, step: &Step, behaviour: u64) -> u32 {
        let is_named = self.clues.peers.contains(&step.peer);
        let is_unusual = self.passing_behaviours.as_ref().is_some_and(|passing| !passing.contains(&behaviour));
        let in_run = self.once(if is_unusual { 6 } else { 3 }, behaviour);
        let at_peer = self.once(if is_named { 2 } else { 1 }, hash(&(behaviour, step.peer)));
        let since_fault = self.once(u32::from(is_named), hash(&(behaviour, step.peer, self.faults)));
        in_run + at_peer + since_fault
    }

    /// Scores a step that sends a lost message, or receives a duplicate or an overtaken one.
    fn score_network(&mut self, step: &Step, behaviour: u64) -> u32 {
        let mishaps = [self.senders_of_lost.contains(&step.id), step.is_duplicate, self.note_delivery(step)];
        let mut score = 0;
        for (mishap, has_happened) in mishaps.into_iter().enumerate() {
            if has_happened {
                score += self.once(2, hash(&("network", mishap, behaviour)));
            }
        }
        score
    }

    /// Tracks the order of deliveries. Returns whether a later message of the same sender has overtaken this step's.
    fn note_delivery(&mut self, step: &Step) -> bool {
        let Input::Message { from, .. } = step.input else { return false };
        let latest = self.latest_origins.entry((from, step.peer)).or_insert(step.origin);
        *latest = step.origin.max(*latest);
        step.origin < *latest
    }

    /// Scores a step in which its peer first handles one of the violation's values in some role.
    fn score_mentions(&mut self, step: &Step, details: &Details) -> u32 {
        let mut texts = Vec::new();
        for change in &details.changes {
            texts.push(("path", &change.path));
            texts.extend(change.before.iter().map(|before| ("old", before)));
            texts.extend(change.after.iter().map(|after| ("new", after)));
        }
        texts.push(("input", &details.text));
        texts.extend(details.notes.iter().map(|note| ("note", note.text())));

        let weight = if self.clues.peers.contains(&step.peer) { 8 } else { 5 };
        let mut score = 0;
        for (role, text) in texts {
            for word in words(text).chain(text.split('.')) {
                if self.values.contains(word) {
                    score = score.max(self.once(weight, hash(&(role, word, step.peer))));
                }
            }
        }
        score
    }
}

/// Returns the keys, values and operations in the text of a violation.
pub(super) fn mentioned_values(text: &str) -> BTreeSet<&str> {
    let quoted = text.split('"').skip(1).step_by(2);
    words(text).filter(|word| is_value(word)).chain(quoted).collect()
}

/// Returns the behaviours of all described steps of a journal.
fn behaviours(journal: &Journal) -> BTreeSet<u64> {
    let mut behaviours = BTreeSet::new();
    for step in &journal.steps {
        if let Some(details) = journal.details.get(&step.id) {
            behaviours.insert(behaviour(step, details));
        }
    }
    behaviours
}

/// Hashes a step's behaviour, ignoring values: the kinds of its input and outputs, and the fields that it changed.
fn behaviour(step: &Step, details: &Details) -> u64 {
    let mut parts = BTreeSet::new();
    parts.extend(details.changes.iter().map(kind_of_change));
    parts.extend(details.notes.iter().map(kind_of_note));
    parts.extend(details.sends.iter().map(|send| kind_of_input(send.input)));
    hash(&(kind_of_input(step.input), parts))
}

fn kind_of_input(input: Input) -> u64 {
    match input {
        Input::Message { kind, .. } => hash(kind),
        Input::Timer { kind, .. } => kind,
        other => hash(&std::mem::discriminant(&other)),
    }
}

/// Hashes the field of a change, without any keys or indices, and whether its value has grown or shrunk.
fn kind_of_change(change: &Change) -> u64 {
    let names: Vec<&str> = change.path.split('.').take_while(|name| is_field_name(name)).collect();
    let commas_before = change.before.as_deref().map(count_commas);
    let commas_after = change.after.as_deref().map(count_commas);
    hash(&(names, commas_before.cmp(&commas_after)))
}

pub(super) fn is_field_name(name: &str) -> bool {
    name.chars().all(|letter| letter.is_alphabetic() || letter == '_')
}

fn count_commas(value: &str) -> usize {
    value.matches(", ").count()
}

/// Hashes the first two words of a note that are no values.
fn kind_of_note(note: &Note) -> u64 {
    let text = note.describe();
    let first_words: Vec<&str> = words(&text).filter(|word| !is_value(word)).take(2).collect();
    hash(&first_words)
}

pub(super) fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|letter: char| !letter.is_alphanumeric() && !matches!(letter, '#' | '.'))
        .map(|word| word.trim_matches('.'))
        .filter(|word| !word.is_empty())
}

/// Whether a word may identify a key, a value or an operation. Single digits are too common for that.
fn is_value(word: &str) -> bool {
    word.len() > 1 && word.contains(|letter: char| letter.is_ascii_digit())
}
