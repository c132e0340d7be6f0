//! Puts a step into one sentence of the story.

use rumormill_core::plan::Fault;

use super::Story;
use crate::abridge::split;
use crate::cause::Lead;
use crate::details::Details;
use crate::journal::{Input, Step};
use crate::narrate;
use crate::wording::{self, Room};

/// The maximum number of characters shown of the cause.
const CAUSE_MAX: usize = 220;

/// A sentence whose subject is kept apart.
pub(super) struct Sentence {
    /// The peer that is the subject, or 0 if `text` is the whole sentence.
    pub peer: u32,
    pub text: String,
}

impl Story<'_> {
    pub(super) fn sentence(&self, step: &Step, room: Room) -> Sentence {
        match self.explainer.fault(step) {
            Some(fault) => self.sentence_of_fault(step, fault),
            None => Sentence { peer: step.peer, text: self.describe_activation(step, room) },
        }
    }

    fn describe_activation(&self, step: &Step, room: Room) -> String {
        let names = &self.run.facts.names;
        let details = self.run.journal.details.get(&step.id);
        let mut told = narrate::alone(self.run, step);
        if let Some(details) = details
            && details.payload.is_some()
        {
            told.input = details.payload().into();
        }

        let mut text = if self.explainer.has_machines() {
            let is_empty_segment = step.input.is_transport() && !details.is_some_and(Details::has_payload);
            if is_empty_segment || matches!(step.input, Input::Timer { .. }) {
                wording::hide_input(&mut told);
            }
            // Output has events of its own, but the cause tells its own lines.
            if !self.is_cause(step) {
                wording::hide_output(&mut told);
            }
            wording::step_of_machine(&told, names)
        } else {
            told.changes = self.harms.telling_changes(step);
            wording::step_of_protocol(&told, names, room)
        };
        // The violation has the traceback.
        if let Some(start) = text.find(": Traceback") {
            text.truncate(start);
        }
        text
    }

    /// Describes a fault. If it hits a single peer, that peer becomes the subject.
    fn sentence_of_fault(&self, step: &Step, fault: &Fault) -> Sentence {
        let settings = &self.explainer.settings;
        let applied = fault.as_applied(step.time, &settings.plan.situation(settings.seed));
        let text = self.run.facts.names.in_fault(&applied.describe(settings.peers));
        let hit = fault.peers().first().map(|peers| self.explainer.resolve(peers)).unwrap_or_default();
        let [peer] = hit[..] else { return Sentence { peer: 0, text } };

        let name = self.name(peer);
        let rest = text.strip_prefix(&format!("{name} ")).or_else(|| text.strip_prefix(&format!("at {name}, ")));
        let Some(rest) = rest else { return Sentence { peer: 0, text } };

        let is_power_cut = matches!(fault, Fault::Crash { .. })
            && (self.explainer.has_machines() || self.loses_file_change(peer, step.time));
        let text = if is_power_cut && (self.explainer.subject.traits_of)(peer).keeps_files {
            "is killed".into()
        } else if is_power_cut {
            "loses power".into()
        } else if fault.waits_for_a_visit() {
            format!("gets a fault: {}", wording::with_relative_paths(rest))
        } else {
            rest.into()
        };
        Sentence { peer, text }
    }

    /// Whether a peer has made a change of a file by this time, and finds it lost at a boot from this time on.
    fn loses_file_change(&self, peer: u32, time: u64) -> bool {
        self.losses()
            .any(|loss| loss.peer == peer && loss.written.is_none_or(|written| written <= time) && time <= loss.booted)
    }

    /// Returns the step that leads the cause: the harmful one, or else the one that was measured. If the harm is what
    /// a restart has lost, that is the crash before it.
    pub(super) fn lead(&self) -> Option<Lead> {
        if let (Some(crash), Some(restart)) = (self.cause.step, &self.harmful)
            && self.harms.follows_decisive_crash(restart)
        {
            let restart = self.sentence(restart, Room::TWO_LINES).text;
            return Some(Lead { step: crash, text: format!("{}, and {restart}", self.whole_sentence(&crash)) });
        }
        let step = self.harmful.or(self.cause.step)?;
        Some(Lead { step, text: self.whole_sentence(&step) })
    }

    /// Returns the sentence of a step with its subject, short enough to quote it as the cause.
    fn whole_sentence(&self, step: &Step) -> String {
        let Sentence { peer, text } = self.sentence(step, Room::TWO_LINES);
        let text = if peer == 0 {
            text
        } else if text.starts_with("timer ") {
            format!("{}'s {text}", self.name(peer))
        } else {
            format!("{} {text}", self.name(peer))
        };
        // The step's own event has the clauses that do not fit.
        leading_clauses(&wording::without_line_ends(&text), CAUSE_MAX).into()
    }
}

/// Returns as many whole clauses of a text as fit in `limit` bytes, and at least the first.
fn leading_clauses(text: &str, limit: usize) -> &str {
    let mut end = 0;
    for clause in split(text, "; ") {
        let next = if end == 0 { clause.len() } else { end + "; ".len() + clause.len() };
        if end > 0 && next > limit {
            break;
        }
        end = next;
    }
    &text[..end]
}
