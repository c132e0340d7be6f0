//! The stages of a search in order: run the seeds, then shrink and explain the failures.
//!
//! The stages run in the child process that serves the protocol, if there is one, and otherwise in this process.

mod merge;
pub(crate) mod remote;

use std::ops::RangeInclusive;
use std::time::Duration;

use rumormill_sim::Settings;
use rumormill_sim::subject::code::CodeGuidance;

use crate::ExhaustiveError;
use crate::deadline::Deadline;
use crate::exhaustive::{self, Exhaustive, Verdict};
use crate::jobs::{Job, Worker};
use crate::part::{Failed, unrepeated};
use crate::{Finding, Findings, Part, Search, rounds};
use remote::{Output, Task};

impl Search<'_> {
    /// Runs the search.
    #[must_use]
    #[inline(never)]
    pub fn run(&self) -> Findings {
        let deadline = Deadline::of(self);
        let was_child_lost = match self.in_child(|| Task::Run) {
            Some(Output::Findings(findings)) => return *findings,
            Some(Output::Lost) => true,
            _ => false,
        };
        if let Some(guidance) = &self.subject.code_guidance {
            return self.run_with_code_guidance(&**guidance, &deadline, was_child_lost);
        }
        let part = self.run_seeds(self.seeds.clone(), deadline.budget_left(), was_child_lost);
        merge::merge(self, vec![part], &deadline)
    }

    /// Runs the search with breakpoints that measure code coverage. If these may have caused its failure, the search is
    /// repeated without them.
    fn run_with_code_guidance(
        &self,
        guidance: &dyn CodeGuidance,
        deadline: &Deadline<'_>,
        was_child_lost: bool,
    ) -> Findings {
        guidance.begin();
        let part = self.run_seeds(self.seeds.clone(), deadline.budget_left(), was_child_lost);
        // An audit repeats a run without breakpoints. A failing run gets one before shrinking, a refused one here.
        if let Some(Failed::Invalid { seed, .. }) = part.failure
            && guidance.has_breakpoints()
        {
            Worker { search: self, is_over: &|| self.is_cancelled() }.run_here(&Job::Audit(seed));
        }
        // A program that notices the breakpoints fails from its first run on. A failure after a pass is its own.
        let has_failed_after_pass = matches!(part.failure, Some(Failed::Run(_))) && part.has_pass();
        let findings = merge::merge(self, vec![part], deadline);

        if self.is_cancelled() || deadline.budget_left() == Some(Duration::ZERO) {
            return findings;
        }
        let have_runs_differed = matches!(findings.finding, Some(Finding::Nondeterminism { .. }));
        if !guidance.end_if_suspect(have_runs_differed) {
            return findings;
        }
        let part = self.run_seeds(self.seeds.clone(), deadline.budget_left(), was_child_lost);
        let without_breakpoints = merge::merge(self, vec![part], deadline);
        if has_failed_after_pass && without_breakpoints.finding.is_none() { findings } else { without_breakpoints }
    }

    /// Runs seeds from this process. If a child has died or hung at the same seeds and none of them fails now, the
    /// result is a failure for nondeterminism.
    fn run_seeds(&self, seeds: RangeInclusive<u64>, time_budget: Option<Duration>, was_child_lost: bool) -> Part {
        let mut part = rounds::run(self, seeds, time_budget);
        if was_child_lost && !part.has_failure() && !self.is_cancelled() {
            let text = unrepeated("its process died, or a handler did not return within the experiment's timeout");
            let failure = Failed::Nondeterminism { seed: *self.seeds.start(), text };
            part.causes.push(failure.cause());
            part.failure = Some(failure);
        }
        part
    }

    /// Searches some of the seeds, without shrinking a failure.
    #[must_use]
    #[inline(never)]
    pub fn run_part(&self, seeds: RangeInclusive<u64>) -> Part {
        let was_child_lost = match self.in_child(|| Task::RunPart(seeds.clone())) {
            Some(Output::Part(part)) => return *part,
            Some(Output::Lost) => true,
            _ => false,
        };
        self.run_seeds(seeds, self.time_budget, was_child_lost)
    }

    /// Merges partial results, which must be in seed order, and shrinks the first failure. Without branching, the
    /// result equals that of [`Search::run`]. With branching it may differ, because parts do not share coverage.
    /// The time budget counts from this call.
    #[must_use]
    #[inline(never)]
    pub fn merge(&self, parts: Vec<Part>) -> Findings {
        match self.in_child(|| Task::Merge(parts.clone())) {
            Some(Output::Findings(findings)) => *findings,
            _ => merge::merge(self, parts, &Deadline::of(self)),
        }
    }

    /// Sets the fields that settings lose when a shard or a child process serializes them.
    fn restore_unstored(&self, settings: &mut Settings) {
        settings.threads = 1;
        settings.community = self.settings_of(settings.seed).community;
    }
}

impl Exhaustive<'_> {
    /// Runs the check.
    ///
    /// # Errors
    /// When the settings are invalid, or the protocol cannot be checked exhaustively.
    #[inline(never)]
    pub fn run(&self) -> Result<Verdict, ExhaustiveError> {
        match self.search.in_child(|| Task::Exhaust(self.options.clone())) {
            Some(Output::Verdict(verdict)) => verdict.map_err(ExhaustiveError::InChild),
            _ => exhaustive::run(&self.search, &self.options),
        }
    }
}
