//! A whole job: search, then shrink and explain. It runs here, or in the child process that has the protocol.

mod merge;
pub(crate) mod remote;

use std::ops::RangeInclusive;

use crate::exhaustive::{self, Exhaustive, Verdict};
use crate::search::deadline::Deadline;
use crate::search::jobs::{Job, Worker};
use crate::search::part::{Failed, unrepeated};
use crate::search::{Finding, Findings, Part, Search, rounds};
use remote::{Output, Task};

impl Search<'_> {
    /// Runs the search.
    #[must_use]
    #[inline(never)]
    pub fn run(&self) -> Findings {
        let deadline = Deadline::of(self);
        let is_lost = match self.in_child(|| Task::Run) {
            Some(Output::Findings(findings)) => return *findings,
            other => matches!(other, Some(Output::Lost)),
        };
        let search = || self.blaming(rounds::run(self, self.seeds.clone(), deadline.budget_left()), is_lost);
        let conclude = |part| merge::merge(self, vec![part], &deadline);
        let Some(guidance) = &self.subject.code_guidance else { return conclude(search()) };
        guidance.begin();
        let part = search();
        // An audit has no breakpoints. A failing run gets one before it is shrunk, but a refused one would not.
        if let Some(Failed::Invalid { seed, .. }) = part.failure
            && guidance.has_breakpoints()
        {
            Worker { search: self, is_over: &|| self.is_cancelled() }.run_here(&Job::Audit(seed));
        }
        // A program that notices the breakpoints in its code fails from its first run on, and is not blamed for that.
        let has_tolerated_them = matches!(part.failure, Some(Failed::Run(_))) && part.has_pass();
        let findings = conclude(part);
        let have_runs_differed = matches!(findings.finding, Some(Finding::Nondeterminism { .. }));
        let may_repeat = !self.is_cancelled() && deadline.budget_left().is_none_or(|time| !time.is_zero());
        if !may_repeat || !guidance.end_if_suspect(have_runs_differed) {
            return findings;
        }
        let again = conclude(search());
        if has_tolerated_them && again.finding.is_none() { findings } else { again }
    }

    /// Makes a search in lock step fail if it has not found why the child that tried it first was lost.
    fn blaming(&self, mut part: Part, is_lost: bool) -> Part {
        if is_lost && !part.has_failure() && !self.is_cancelled() {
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
        match self.in_child(|| Task::RunPart(seeds.clone())) {
            Some(Output::Part(part)) => *part,
            other => self.blaming(rounds::run(self, seeds, self.time_budget), matches!(other, Some(Output::Lost))),
        }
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
}

impl Exhaustive<'_> {
    /// Runs the check.
    ///
    /// # Errors
    /// When the settings are invalid, or the protocol cannot be checked exhaustively.
    #[inline(never)]
    pub fn run(&self) -> Result<Verdict, String> {
        match self.search.in_child(|| Task::Exhaust(self.options.clone())) {
            Some(Output::Verdict(verdict)) => *verdict,
            _ => exhaustive::run(&self.search, &self.options),
        }
    }
}
