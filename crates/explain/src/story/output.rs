//! Tells the unusual lines that hosts have printed.

use std::collections::BTreeSet;

use rumormill_core::facts::{Author, LostChange};

use super::{Story, rank};
use crate::journal::Input;
use crate::output::{Line, most_telling, weight};
use crate::wording;

/// The maximum number of unusual lines that are told.
const OUTPUT_MAX: usize = 8;

impl<'a> Story<'a> {
    /// Tells the unusual lines that say most about the failure.
    pub(super) fn add_output(&mut self) {
        let mut lines = self.unusual_output();
        let count = lines.len();
        if count <= OUTPUT_MAX {
            self.add_last_lines();
        }
        self.remove_crash_report(&mut lines);
        let telling = most_telling(&lines, |line| self.bonus(line), OUTPUT_MAX);
        self.omit(count - telling.len(), "new log line");

        for line in telling {
            // The step that is the cause has told its own lines.
            if self.events.iter().any(|event| event.time.as_nanos() == line.time && event.text.contains(&line.text)) {
                continue;
            }
            let rank = if weight(&line.text) == 0 { rank::BACKGROUND } else { rank::IMPORTANT };
            self.add_log_line(line, rank + u8::from(!self.is_absent_from_passing_run(line)));
        }
    }

    pub(super) fn add_log_line(&mut self, line: &Line, rank: u8) {
        let verb = if line.author == Author::Disk { "" } else { "logs: " };
        self.add(line.time, line.peer, rank, format!("{verb}{}", wording::log_line(&line.text)));
    }

    /// Returns the lines that are new since the story's first event. Of many lines, it returns only those that the
    /// passing run lacks or that report trouble. The passing run may share most of the faults, and so their trouble.
    pub(super) fn unusual_output(&self) -> Vec<&'a Line> {
        let start = match self.events.iter().map(|event| event.time.as_nanos()).min() {
            Some(first_event) => first_event,
            None if self.run.facts.calls.is_empty() => 0,
            None => return Vec::new(),
        };
        let mut lines = self.run.facts.output.lines();
        lines.retain(|line| (start..=self.end).contains(&line.time) && may_be_an_event(line));
        // The few lines of a quiet program need no choice.
        if lines.len() <= OUTPUT_MAX {
            return lines;
        }

        let restarts = self.run.journal.steps.iter().filter(|step| step.input == Input::Start && step.activation > 0);
        let restarted: BTreeSet<u32> = restarts.map(|step| step.peer).collect();
        lines.retain(|line| {
            if weight(&line.text) > 0 {
                return true;
            }
            // A host that restarts has much to say that is new, and harmless. But an assertion has few other clues.
            if restarted.contains(&line.peer) && !self.explainer.is_failed_assertion() {
                return false;
            }
            self.cause.passing.is_none() || self.is_absent_from_passing_run(line)
        });
        lines
    }

    fn is_absent_from_passing_run(&self, line: &Line) -> bool {
        self.cause.passing.as_ref().is_some_and(|run| run.facts.output.lacks(line.peer, &line.text))
    }

    /// Returns how much a line is favoured for other reasons than its words.
    fn bonus(&self, line: &Line) -> usize {
        let is_involved = self.involved.contains(&line.peer);
        2 * (usize::from(is_involved) + usize::from(self.is_absent_from_passing_run(line)))
    }

    /// Tells what a quiet host has printed last before it failed, even if it has printed the like before.
    fn add_last_lines(&mut self) {
        let Some(violation) = self.explainer.report.violations.first() else { return };
        if violation.event.is_none() || self.explainer.stays_unhealthy() {
            return;
        }
        for line in self.run.facts.output.last_of(violation.peer) {
            if !violation.text.contains(line.text.trim()) {
                self.add_log_line(line, rank::DETAIL);
            }
        }
    }

    /// Removes the failed host's lines from the first one that the violation quotes. The violation of a crash already
    /// has what matters of its report.
    fn remove_crash_report(&self, lines: &mut Vec<&Line>) {
        let Some(violation) = self.explainer.report.violations.first() else { return };
        // A service that stays unhealthy repeats itself, and the first time is what matters.
        if self.explainer.stays_unhealthy() {
            return;
        }
        let first_quoted = lines.iter().find(|line| line.peer == violation.peer && violation.text.contains(&line.text));
        if let Some(report_time) = first_quoted.map(|line| line.time) {
            lines.retain(|line| line.peer != violation.peer || line.time < report_time);
        }
    }
}

/// Whether a line may become an event. An indented line continues another, and faults and losses are told elsewhere.
fn may_be_an_event(line: &Line) -> bool {
    if line.text.starts_with(char::is_whitespace) {
        return false;
    }
    match line.author {
        Author::Fault => false,
        Author::Disk => LostChange::parse(&line.text).is_none(),
        _ => true,
    }
}
