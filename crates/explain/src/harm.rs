//! Judges which steps of a protocol's run have done harm, and which of a step's changes say most.
//!
//! The measured moment is where a failure becomes likely, which can be a harmless message. A property is opaque code, so
//! the state that it reads is inferred: from the values that its violation names, and from the fields that the step
//! which reveals it changes. Most fields of a protocol only grow, such as terms, logs and ballots. A *setback* is a
//! change that takes such a field back.

use std::cmp::{Ordering, Reverse};
use std::collections::{BTreeMap, BTreeSet};

use rumormill_core::explanation::Change;

use super::analysis::Analysis;
use super::journal::{Input, Journal, Step};
use super::rank::{is_field_name, mentioned_values, words};
use super::wording;

/// A message is late if it has taken this many times as long as the median one.
const LATE_FACTOR: u64 = 4;

/// Something is rare if it happens at most once in this many times.
const RARE: u32 = 4;

/// A number with this many digits is a time, a hash or an identifier, which says little to a reader.
const OPAQUE_DIGITS: usize = 7;

/// The scores of what makes a step suspect. A step must reach [`SUSPECT`] to be called harmful.
const SETBACK: u32 = 8;
const SETBACK_OF_VIEW: u32 = 11;
const STALE_MESSAGE: u32 = 7;
const LOSS_BY_RESTART: u32 = 4;
const SUSPECT: u32 = 7;

/// How a field has changed in a run, apart from the starts of its peers.
#[derive(Clone, Copy, Default)]
struct Trend {
    changes: u32,
    decreases: u32,
}

/// What is usual in a run, and what the violation points to.
pub(super) struct Harms<'a> {
    analysis: &'a Analysis<'a>,
    /// The trend of each field, over the failing run and a passing one.
    trends: BTreeMap<String, Trend>,
    /// The ids of the steps that act on a stale message.
    stale: BTreeSet<usize>,
    /// The keys, values and operations that the violation mentions.
    values: BTreeSet<&'a str>,
}

impl<'a> Harms<'a> {
    pub fn new(analysis: &'a Analysis<'a>) -> Self {
        let journal = &analysis.whole.journal;
        let passing = analysis.cause.passing.as_ref().map(|run| &run.journal);
        Self {
            analysis,
            trends: trends_of([journal].into_iter().chain(passing)),
            stale: stale_steps(journal, analysis.reduced.is_some()),
            values: mentioned_values(analysis.explainer.report.failure_text()),
        }
    }

    /// Returns the one among `steps` that has done the harm, if any is suspect. Of equal ones, it is the last.
    pub fn worst(&self, steps: &[Step]) -> Option<Step> {
        let step = steps.iter().max_by_key(|step| self.score(step))?;
        if self.is_suspect(step) { Some(*step) } else { None }
    }

    pub fn is_suspect(&self, step: &Step) -> bool {
        self.score(step) >= SUSPECT
    }

    /// Scores how likely a step is to have done the harm.
    pub fn score(&self, step: &Step) -> u32 {
        let changes = self.changes_of(step);
        if changes.is_empty() || (step.input == Input::Start && step.activation == 0) {
            return 0;
        }
        let mut score = changes.iter().map(|change| self.score_setback(step, change)).max().unwrap_or(0);
        if self.stale.contains(&step.id) {
            score = score.max(STALE_MESSAGE);
        }
        if step.input == Input::Start && self.follows_decisive_crash(step) {
            score += LOSS_BY_RESTART;
        }
        score += u32::from(self.analysis.named.contains(&step.peer));
        score += u32::from(changes.iter().any(|change| self.is_mentioned(change)));
        score += u32::from(self.analysis.cause.rise.is_some_and(|rise| rise.before.time.as_nanos() <= step.time));
        score
    }

    fn score_setback(&self, step: &Step, change: &Change) -> u32 {
        if !self.is_setback(step, change) {
            0
        } else if wording::is_of_view(change) && wording::is_removal(change) {
            SETBACK_OF_VIEW
        } else if step.input == Input::Start {
            // A restart is expected to lose some fields.
            LOSS_BY_RESTART
        } else {
            SETBACK
        }
    }

    /// Whether a step's change decreases a field that otherwise grows.
    fn is_setback(&self, step: &Step, change: &Change) -> bool {
        // A handler that clears a field is done with it, but a restart has lost it.
        let is_cleared = change.after.as_ref().is_none_or(|after| numbers_in(after).all(|number| number == 0));
        if is_cleared && step.input != Input::Start && !wording::is_of_view(change) {
            return false;
        }
        let Trend { changes, decreases } = self.trends.get(&field_of(change)).copied().unwrap_or_default();
        is_decrease(change) && !is_opaque(change) && RARE * decreases <= changes
    }

    /// Whether a step is a restart that has lost something which otherwise only grows.
    pub fn is_forgetful_restart(&self, step: &Step) -> bool {
        step.input == Input::Start && self.changes_of(step).iter().any(|change| self.is_setback(step, change))
    }

    /// Whether a step is a peer's first after the fault that was measured to decide the failure, and that took it down.
    pub fn follows_decisive_crash(&self, step: &Step) -> bool {
        let Some(crash) = &self.analysis.cause.step else { return false };
        let mut later = self.analysis.whole.journal.steps.iter().filter(|other| other.id > crash.id);
        self.analysis.explainer.taken_down(crash).contains(&step.peer)
            && later.find(|it| it.peer == step.peer && it.input == Input::Start).is_some_and(|it| it.id == step.id)
    }

    fn is_mentioned(&self, change: &Change) -> bool {
        let texts = change.before.iter().chain(&change.after);
        let mut all_words = texts.flat_map(|text| words(text)).chain(change.path.split('.'));
        all_words.any(|word| self.values.contains(word) || self.values.contains(format!("#{word}").as_str()))
    }

    /// Returns a step's changes, the most telling first: setbacks, published views, values of the violation, and then
    /// the fields that change least often.
    pub fn telling_changes(&self, step: &Step) -> Vec<Change> {
        let mut changes = self.changes_of(step).to_vec();
        changes.sort_by_cached_key(|change| {
            let frequency = self.trends.get(&field_of(change)).map_or(0, |trend| trend.changes);
            let is_telling = [self.is_setback(step, change), wording::is_of_view(change), self.is_mentioned(change)];
            (Reverse(is_telling), is_opaque(change), frequency)
        });
        changes
    }

    /// Returns the steps before and after `step` that change, at the same peer, the field of its most telling change.
    pub fn adjacent_writers(&self, step: &Step) -> [Option<&'a Step>; 2] {
        let Some(change) = self.telling_changes(step).into_iter().next() else { return [None, None] };
        let mut writers = Vec::new();
        for other in self.analysis.whole.journal.steps.iter().filter(|other| other.peer == step.peer) {
            if self.changes_of(other).iter().any(|its| its.path == change.path) {
                writers.push(other);
            }
        }
        [
            writers.iter().rfind(|other| other.id < step.id).copied(),
            writers.into_iter().find(|other| other.id > step.id),
        ]
    }

    fn changes_of(&self, step: &Step) -> &'a [Change] {
        self.analysis.whole.journal.details.get(&step.id).map_or(&[], |details| &details.changes)
    }
}

/// Returns how long a step's message has taken.
fn delay_of(journal: &Journal, step: &Step) -> Option<u64> {
    let Input::Message { .. } = step.input else { return None };
    Some(step.time - journal.step(step.origin?)?.time)
}

/// Returns the ids of the steps that change their peer for a message that is late, or that has changed it before.
/// Many protocols repeat their messages, so that counts only where a reduced run says which steps are needed.
fn stale_steps(journal: &Journal, is_reduced: bool) -> BTreeSet<usize> {
    let mut delays: Vec<u64> = journal.steps.iter().filter_map(|step| delay_of(journal, step)).collect();
    delays.sort_unstable();
    let usual_delay = delays.get(delays.len() / 2).copied().unwrap_or(0);

    let mut seen = BTreeSet::new();
    let mut stale = BTreeSet::new();
    for step in &journal.steps {
        let Input::Message { from, content, .. } = step.input else { continue };
        if journal.details.get(&step.id).is_none_or(|details| details.changes.iter().all(is_opaque)) {
            continue;
        }
        let is_new = seen.insert((step.peer, from, content));
        let is_late = delay_of(journal, step).is_some_and(|delay| delay > LATE_FACTOR * usual_delay);
        if step.is_duplicate || is_late || (is_reduced && !is_new) {
            stale.insert(step.id);
        }
    }
    stale
}

fn trends_of<'a>(journals: impl Iterator<Item = &'a Journal>) -> BTreeMap<String, Trend> {
    let mut trends: BTreeMap<String, Trend> = BTreeMap::new();
    for journal in journals {
        for step in journal.steps.iter().filter(|step| !step.is_lifecycle()) {
            for change in journal.details.get(&step.id).iter().flat_map(|details| &details.changes) {
                let trend = trends.entry(field_of(change)).or_default();
                trend.changes += 1;
                trend.decreases += u32::from(is_decrease(change));
            }
        }
    }
    trends
}

/// Returns the path of a change without its keys and indices.
fn field_of(change: &Change) -> String {
    if wording::is_of_view(change) {
        return change.path.clone();
    }
    let names: Vec<&str> = change.path.split(['.', '[']).filter(|name| is_field_name(name)).collect();
    names.concat()
}

/// Whether a change removes items, or else lowers the first number that it changes.
fn is_decrease(change: &Change) -> bool {
    let (Some(before), Some(after)) = (&change.before, &change.after) else { return change.after.is_none() };
    match wording::count_items(after).cmp(&wording::count_items(before)) {
        Ordering::Equal => {}
        order if before.starts_with('[') && after.starts_with('[') => return order.is_lt(),
        _ => {}
    }
    numbers_in(after).lt(numbers_in(before))
}

fn numbers_in(text: &str) -> impl Iterator<Item = u128> {
    text.split(|letter: char| !letter.is_ascii_digit()).filter_map(|digits| digits.parse().ok())
}

/// Whether a change is only that of a time, a hash or an identifier.
fn is_opaque(change: &Change) -> bool {
    let mut values = change.before.iter().chain(&change.after);
    values.any(|value| value.len() >= OPAQUE_DIGITS && value.bytes().all(|byte| byte.is_ascii_hexdigit()))
}
