//! Tells the unusual lines that hosts have printed.

use std::collections::BTreeSet;

use rumormill_core::facts::{Author, LostChange};

use super::{Story, rank};
use crate::explain::journal::Input;
use crate::explain::output::{Line, most_telling, weight};
use crate::explain::wording;

// How many of each are told.
const OUTPUT_MAX: usize = 8;

impl<'a> Story<'a> {
    fn is_marked(&self, line: &Line) -> bool {
        self.cause.passing.as_ref().is_some_and(|run| run.facts.output.lacks(line.peer, &line.text))
    }

    /// Returns the lines that are new since the story's first entry. The passing run may share most of the faults, so
    /// its lines count too if they report trouble.
    pub(super) fn unusual_output(&self) -> Vec<&'a Line> {
        let Some(start) = self.events.iter().map(|event| event.time.as_nanos()).min().or(self
            .run
            .facts
            .calls
            .is_empty()
            .then_some(0))
        else {
            return Vec::new();
        };
        let mut lines = self.run.facts.output.lines();
        lines.retain(|line| (start..=self.end).contains(&line.time));
        // An indented line continues another.
        lines.retain(|line| !line.text.starts_with(char::is_whitespace));
        // Faults and losses have entries of their own.
        lines.retain(|line| match line.author {
            Author::Fault => false,
            Author::Disk => LostChange::parse(&line.text).is_none(),
            _ => true,
        });
        // The few lines of a quiet program need no choice.
        if lines.len() <= OUTPUT_MAX {
            return lines;
        }
        // A host that restarts has much to say that is new, and harmless.
        let restarts = self.run.journal.steps.iter().filter(|step| step.input == Input::Start && step.activation > 0);
        let restarted = BTreeSet::from_iter(restarts.map(|step| step.peer));
        let is_unusual = |line: &Line| self.cause.passing.is_none() || self.is_marked(line);
        // An assertion has few other leads.
        let may_be_harmless = |line: &Line| restarted.contains(&line.peer) && !self.explainer.is_of_assertion();
        lines.retain(|line| weight(&line.text) > 0 || is_unusual(line) && !may_be_harmless(line));
        lines
    }

    /// Tells what a quiet host has printed last before it failed, even if it has printed the like before.
    fn add_last_words(&mut self) {
        let violations = self.explainer.report.violations.first();
        let Some(violation) = violations.filter(|it| it.event.is_some() && !self.explainer.is_of_health()) else {
            return;
        };
        let is_new = |line: &&Line| !violation.text.contains(line.text.trim());
        for line in self.run.facts.output.last_of(violation.peer).iter().filter(is_new) {
            self.add(line.time, line.peer, rank::DETAIL, format!("logs: {}", wording::log_line(&line.text)));
        }
    }

    pub(super) fn add_output(&mut self) {
        let mut lines = self.unusual_output();
        let count = lines.len();
        if count <= OUTPUT_MAX {
            self.add_last_words();
        }
        // The violation of a crash quotes what matters of its report.
        if let Some(violation) = self.explainer.report.violations.first() {
            let is_quoted = |line: &Line| line.peer == violation.peer && violation.text.contains(&line.text);
            let quoted = lines.iter().find(|line| is_quoted(line)).map_or(u64::MAX, |line| line.time);
            // A service that never recovers repeats itself, and the first time is what matters.
            lines.retain(|line| line.peer != violation.peer || line.time < quoted || self.explainer.is_of_health());
        }
        let bonus =
            |line: &Line| 2 * (usize::from(self.involved.contains(&line.peer)) + usize::from(self.is_marked(line)));
        let telling = most_telling(&lines, bonus, OUTPUT_MAX);
        self.omit(count - telling.len(), "new log line");
        for line in telling {
            // The step that is the cause has told its own lines.
            if self.events.iter().any(|it| it.time.as_nanos() == line.time && it.text.contains(&line.text)) {
                continue;
            }
            let is_marked = self.is_marked(line);
            let rank = match weight(&line.text) {
                0 => rank::BACKGROUND + u8::from(!is_marked),
                _ => rank::LEAD + u8::from(!is_marked),
            };
            let verb = if line.author == Author::Disk { "" } else { "logs: " };
            self.add(line.time, line.peer, rank, format!("{verb}{}", wording::log_line(&line.text)));
        }
    }
}
