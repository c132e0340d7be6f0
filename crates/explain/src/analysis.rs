//! Gathers what is known about a failing run, and narrows its steps down to those that the explanation lists.

use std::collections::BTreeSet;
use std::ops::Range;

use rumormill_core::explanation::named_peers;
use rumormill_core::facts::Symptom;

use super::cause::{self, Cause};
use super::harm::Harms;
use super::journal::{Journal, Step};
use super::rank::{Clues, Scores};
use super::runs::{Depth, Recorded};
use super::script::Matching;
use super::{ExplainError, Explainer, REDUCED_MAX, STEPS_MAX, reduce, select, story};

/// The maximum number of consecutive steps that are described and ranked.
const DESCRIBED_MAX: usize = 5_000;

/// The same for machines, most of whose steps are their kernels'.
const MACHINE_STEPS_MAX: usize = 20_000;

/// The results of all the runs that an explanation needs.
pub(super) struct Analysis<'a> {
    pub explainer: &'a Explainer<'a>,
    /// The failing run.
    pub whole: Recorded,
    /// The indices of the steps that `whole` describes.
    pub window: Range<usize>,
    /// A replay of fewer steps that ends in the same violation.
    pub reduced: Option<Recorded>,
    pub cause: Cause,
    /// The relevance of each step of `whole`.
    pub scores: Scores,
    /// The peers that the violation names.
    pub named: BTreeSet<u32>,
    /// The ids of the steps that are of special interest: see [`Clues::targeted`].
    targeted: BTreeSet<usize>,
    /// The steps of the whole run that may be shown.
    all_candidates: Vec<Step>,
    /// The steps of the reduced run that may be shown, or `all_candidates` if there is no reduced run.
    pub candidates: Vec<Step>,
}

/// The steps that an explanation lists, and how they were chosen.
pub(super) struct Selection {
    /// The steps, in order.
    pub steps: Vec<Step>,
    /// The peers that the violation names, or that have completed an operation which it cites.
    pub peers: BTreeSet<u32>,
    /// The step that has done the harm, if that is known. Machines have no fields by which to tell.
    pub harmful: Option<Step>,
    /// The step that stands for the cause: the harmful one, or else the one that was measured.
    pub decisive: Option<Step>,
    /// Whether the steps include every candidate of the whole run.
    pub is_complete: bool,
    /// Whether the run was reduced, and the steps include all its candidates except folded ones.
    pub is_sufficient: bool,
    /// The number of candidates, including the folded ones.
    pub count_before_folding: usize,
    /// The routine that is left out, such as `12 steps of start-up`.
    pub folded: Vec<String>,
}

impl<'a> Analysis<'a> {
    /// Reduces the run if possible, records it, and measures its cause.
    pub fn new(explainer: &'a Explainer<'a>) -> Result<Self, ExplainError> {
        let needed = explainer.needed_steps();
        let window = if needed.is_some() { 0..usize::MAX } else { explainer.described_window() };
        let whole = explainer.record(&explainer.settings, window.clone(), explainer.end(), Depth::Details)?;
        let journal = &whole.journal;
        let named = explainer.named_peers(&whole);
        let reduced = match &needed {
            Some(steps) => explainer.replay_reduced(steps, journal),
            None => None,
        };

        let all_candidates = explainer.candidates(journal, &named);
        let candidates = match &reduced {
            Some(replay) => originals(&explainer.candidates(&replay.journal, &named), journal),
            None => all_candidates.clone(),
        };
        let cause = cause::find(explainer, &whole, &candidates, story::end_of(explainer, &whole));

        let mut targeted = explainer.intercepted(journal);
        targeted.extend(explainer.cited(&whole));
        if let Some(step) = &cause.step {
            targeted.extend(explainer.interrupted(journal, step));
        }
        let needed_ids = needed.iter().flatten().filter(|step| !step.is_lifecycle()).map(|step| step.id).collect();
        let clues = Clues {
            text: explainer.report.failure_text(),
            peers: &named,
            needed: &needed_ids,
            targeted: &targeted,
            passing: cause.passing.as_ref().map(|run| &run.journal),
            ends_with_violation: !explainer.is_at_end() || reduced.is_some(),
        };
        let scores = Scores::new(journal, &clues);
        Ok(Self { explainer, whole, window, reduced, cause, scores, named, targeted, all_candidates, candidates })
    }

    /// Whether the run has more steps than are described.
    pub fn is_partial(&self) -> bool {
        self.whole.journal.count > self.window.len()
    }

    /// Returns the steps of the reduced run, or else those of the whole run.
    pub fn into_explained_steps(self) -> Vec<Step> {
        self.reduced.unwrap_or(self.whole).journal.steps
    }

    /// Returns the step that has done the harm. Only a step that the violation needs can be blamed. If none of those
    /// is suspect, and no fault decides the failure, it is the step that has changed the state last.
    fn harmful_step(&self, harms: &Harms<'_>) -> Option<Step> {
        if self.explainer.has_machines() || self.reduced.is_none() {
            return None;
        }
        if let Some(step) = harms.worst(&self.candidates) {
            return Some(step);
        }
        // Without a suspect or a decisive fault, the step that reveals the violation has done the harm.
        if self.cause.step.is_some_and(|step| step.is_fault()) || self.explainer.is_at_end() {
            return None;
        }
        self.candidates.last().copied()
    }

    /// Chooses the steps to list.
    pub fn select(&self, harms: &Harms<'_>) -> Selection {
        let explainer = self.explainer;
        let journal = &self.whole.journal;

        let mut steps = self.candidates.clone();
        if explainer.stays_unhealthy() {
            explainer.keep_onset(&self.whole, &mut steps);
        }
        let count_before_folding = steps.len();
        let folded = explainer.fold(journal, &self.targeted, &mut steps);
        let is_sufficient = self.reduced.is_some() && steps.len() <= STEPS_MAX;
        if steps.len() > STEPS_MAX {
            steps = select::best(&steps, &self.scores);
        }

        let mut peers = self.named.clone();
        let replies = self.whole.facts.operations.values().filter_map(|operation| operation.reply.as_ref());
        peers.extend(replies.map(|reply| reply.peer));
        match &self.reduced {
            Some(replay) => {
                select::add_named(&replay.journal, &peers, &mut steps);
                explainer.add_context(journal, &mut steps);
            }
            None => select::add_named(journal, &peers, &mut steps),
        }

        // The cause is listed only as a candidate. A per-message fault is none, because it may be scheduled long before
        // the message that it affects.
        let measured = self.cause.step.and_then(|step| explainer.shown_as(&step, &self.all_candidates));
        let harmful = self.harmful_step(harms);
        let decisive = harmful.or(measured);
        if steps.len() < STEPS_MAX {
            steps.extend(decisive);
        }

        let mut steps = originals(&steps, journal);
        steps.sort_by_key(|step| step.id);
        steps.dedup_by_key(|step| step.id);
        let is_complete = self.all_candidates.iter().all(|candidate| steps.iter().any(|step| step.id == candidate.id));
        Selection { steps, peers, harmful, decisive, is_complete, is_sufficient, count_before_folding, folded }
    }
}

/// Returns the steps of the `whole` run that correspond to these, which may be those of a replay.
fn originals(steps: &[Step], whole: &Journal) -> Vec<Step> {
    steps.iter().filter_map(|step| whole.step(step.id)).copied().collect()
}

impl Explainer<'_> {
    /// Returns steps that suffice for the violation, if the run can be reduced.
    fn needed_steps(&self) -> Option<Vec<Step>> {
        if !self.is_reducible() || (self.is_cancelled)() {
            return None;
        }
        let run = self.record(&self.settings, 0..usize::MAX, self.end(), Depth::Steps).ok()?;
        reduce::reduce(self, &run.journal.steps)
    }

    /// Whether it is affordable and meaningful to remove steps from the run.
    ///
    /// If a program has hung, every replay would wait for the timeout. A run that exceeds the event limit needs all of
    /// its events for that. And a program's assertion may be false for any missing step.
    fn is_reducible(&self) -> bool {
        let report = &self.report;
        !report.violations.is_empty()
            && !self.subject.reuses_work()
            && !self.is_failed_assertion()
            && !matches!(report.symptom(), Symptom::Hang | Symptom::EventLimit | Symptom::Unrecovered { .. })
            && report.events.max(report.messages.sent) <= REDUCED_MAX
    }

    /// Replays the `needed` steps with their details. Returns `None` unless they show the failure of the `whole` run.
    fn replay_reduced(&self, needed: &[Step], whole: &Journal) -> Option<Recorded> {
        if self.is_at_end() && !self.is_permanent(needed, whole) {
            return None;
        }
        let replay = self.replay(&self.settings, needed, Matching::Exact, Depth::Details)?;
        if self.is_same_failure(&replay) { Some(replay) } else { None }
    }

    /// Returns the number of steps to describe in a run that is not reduced.
    pub(super) fn described_max(&self) -> usize {
        if self.has_machines() { MACHINE_STEPS_MAX } else { DESCRIBED_MAX }
    }

    /// Returns the indices of those steps.
    fn described_window(&self) -> Range<usize> {
        let length = self.described_max();
        // A run that fails an end-of-run check usually went wrong early, and then idled until its time limit.
        if self.is_at_end() || self.stays_unhealthy() {
            return 0..length;
        }
        let total = (self.report.events + self.report.faults) as usize;
        let first = total.saturating_sub(length);
        first..first + length
    }

    /// Returns the peer of the violation, and those that its text has by number or by name.
    fn named_peers(&self, whole: &Recorded) -> BTreeSet<u32> {
        let text = self.report.failure_text();
        let words: BTreeSet<&str> =
            text.split(|letter: char| !letter.is_alphanumeric() && !"_-".contains(letter)).collect();
        let mut peers = named_peers(text);
        for (peer, name) in whole.facts.names.iter() {
            if words.contains(name) {
                peers.insert(peer as u32);
            }
        }
        if let Some(violation) = self.report.violations.first() {
            peers.insert(violation.peer);
        }
        peers.retain(|peer| (1..=self.settings.peers).contains(peer));
        peers
    }
}
