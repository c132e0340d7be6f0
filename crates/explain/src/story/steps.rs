//! Tells a protocol's steps: the cause and its messages, what removes data, the last step, and the best of the rest.

use std::cmp::Reverse;

use super::{Story, rank};
use crate::journal::{Input, Step};
use crate::rank::Scores;
use crate::wording;

/// The maximum number of steps that are told.
const STEPS_MAX: usize = 12;

/// The maximum number of steps that are favoured for a lost message. Further ones would only say the same again.
const SENDERS_OF_LOST_MAX: usize = 2;

/// A value that a step gives to a field.
#[derive(PartialEq)]
struct Assignment<'a> {
    path: &'a str,
    value: &'a str,
}

impl<'a> Story<'a> {
    /// Tells the most relevant of the `shown` steps, and the suspect ones among all `candidates`.
    pub(super) fn add_steps(&mut self, shown: &[Step], candidates: &[Step], scores: &Scores) {
        let mut steps: Vec<&Step> = shown.iter().filter(|step| step.is_activation() && step.time <= self.end).collect();
        // The id of the step that reveals the violation. A cited operation tells its own end.
        let is_revealed = !self.explainer.is_at_end() && self.run.facts.operations.is_empty();
        let revealing = if is_revealed { steps.last().map(|step| step.id) } else { None };
        let context = self.context_of_cause(revealing);
        if !self.explainer.has_machines() {
            steps.extend(candidates.iter().filter(|step| self.is_suspect(step)));
            steps.extend(&context);
            steps.extend(self.cause.step.iter().filter(|step| step.is_activation()));
            steps.sort_by_key(|step| step.id);
            steps.dedup_by_key(|step| step.id);
        }
        steps.retain(|step| !is_first_start(step) || Some(step.id) == revealing);
        let senders_of_lost = steps.iter().filter(|step| self.sends_lost_message(step));
        let senders_of_lost: Vec<usize> = senders_of_lost.take(SENDERS_OF_LOST_MAX).map(|step| step.id).collect();

        let mut ranked = Vec::new();
        for step in steps {
            let is_context = context.iter().any(|other| other.id == step.id);
            ranked.push((self.rank_of(step, revealing, is_context, &senders_of_lost), step));
        }
        ranked.sort_by_cached_key(|(rank, step)| {
            (*rank, Reverse(self.harms.score(step) + scores.of(step) / 2), Reverse(step.id))
        });
        ranked.truncate(STEPS_MAX);
        for (place, (rank, step)) in ranked.into_iter().enumerate() {
            // The lesser steps rank behind the faults and the operations, in the order of their scores.
            let rank = if rank <= rank::IMPORTANT { rank } else { rank + place as u8 / 2 };
            self.add_step(step, rank);
        }
    }

    fn is_suspect(&self, step: &Step) -> bool {
        self.harms.is_suspect(step) || self.harms.is_forgetful_restart(step)
    }

    /// Returns the steps that explain the cause: the one that wrote what the harmful step overwrites, the one that goes
    /// on from the measured step, and the one that sent the message which reveals the violation.
    fn context_of_cause(&self, revealing: Option<usize>) -> Vec<&'a Step> {
        let journal = &self.run.journal;
        let mut context = Vec::new();
        if let Some(harmful) = self.harmful.filter(|step| Some(step.id) != revealing) {
            context.extend(self.harms.adjacent_writers(&harmful)[0]);
        } else if let Some(last) = revealing.and_then(|id| journal.step(id))
            && let Input::Message { .. } = last.input
        {
            context.extend(last.origin.and_then(|id| journal.step(id)));
        }
        if let Some(measured) = &self.cause.step {
            context.extend(self.harms.adjacent_writers(measured)[1].filter(|step| step.time <= self.end));
        }
        context
    }

    fn rank_of(&self, step: &Step, revealing: Option<usize>, is_context: bool, senders_of_lost: &[usize]) -> u8 {
        let is_harmful = self.harmful.is_some_and(|harmful| harmful.id == step.id);
        if Some(step.id) == revealing || is_harmful || self.is_cause(step) || self.sets_rival_value(step, revealing) {
            return rank::ESSENTIAL;
        }
        let follows_from_cause = self.cause.step.is_some_and(|cause| step.origin == Some(cause.id));
        if self.explainer.has_machines() {
            if senders_of_lost.contains(&step.id) || follows_from_cause {
                return rank::IMPORTANT;
            }
        } else if is_context || self.removes_from_view(step) || self.is_suspect(step) {
            return rank::IMPORTANT;
        }
        if self.changes_its_peer(step) { rank::DETAIL } else { rank::BACKGROUND }
    }

    /// Whether a step takes items from a view that its peer publishes, such as a log.
    fn removes_from_view(&self, step: &Step) -> bool {
        let Some(details) = self.run.journal.details.get(&step.id) else { return false };
        details.changes.iter().any(|change| wording::is_of_view(change) && wording::is_removal(change))
    }

    /// Whether a step does more than send messages.
    fn changes_its_peer(&self, step: &Step) -> bool {
        self.run.journal.details.get(&step.id).is_some_and(|details| !details.only_sends())
    }

    /// Whether a step that changes its peer sends a message that is lost. A heartbeat's loss says little.
    fn sends_lost_message(&self, step: &Step) -> bool {
        self.changes_its_peer(step)
            && self.run.journal.sends.values().any(|sent| sent.origin == Some(step.id) && sent.loss.is_some())
    }

    /// Whether a step is the first to give a field one cited value, while the `revealing` step gives it another. In
    /// "100 and 200 were both decided", that is the other decision.
    fn sets_rival_value(&self, step: &Step, revealing: Option<usize>) -> bool {
        let Some(revealing) = revealing else { return false };
        let words: Vec<&str> = self.explainer.report.failure_text().split([' ', ',', '"', '\'']).collect();
        let final_assignments = self.cited_assignments(revealing, &words);
        for assignment in self.cited_assignments(step.id, &words) {
            let is_rival =
                final_assignments.iter().any(|other| other.path == assignment.path && other.value != assignment.value);
            let mut earlier = self.run.journal.details.range(..step.id);
            if is_rival && earlier.all(|(&id, _)| !self.cited_assignments(id, &words).contains(&assignment)) {
                return true;
            }
        }
        false
    }

    /// Returns those assignments of a step whose values are among the `words` of the violation.
    fn cited_assignments(&self, id: usize, words: &[&str]) -> Vec<Assignment<'a>> {
        let Some(details) = self.run.journal.details.get(&id) else { return Vec::new() };
        let mut assignments = Vec::new();
        for change in &details.changes {
            let Some(after) = &change.after else { continue };
            let value = after.trim_matches('"');
            // A single digit may just as well be a peer's number.
            if value.len() > 1 && words.contains(&value) {
                assignments.push(Assignment { path: &change.path, value });
            }
        }
        assignments
    }
}

fn is_first_start(step: &Step) -> bool {
    step.input == Input::Start && step.activation == 0
}
