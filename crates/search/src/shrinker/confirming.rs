//! Turns a failed run into a finding. The run must replay from a cold start, which reuses no work of earlier runs, both
//! before and after it is shrunk.

use std::time::Duration;

use rumormill_core::{Instant, Outcome};
use rumormill_sim::director::Style;
use rumormill_sim::engine::{CheckedEngine, Control};
use rumormill_sim::recoveries::remove_redundant_recoveries;
use rumormill_sim::shard::activity::names_of;
use rumormill_sim::subject::RunError;
use rumormill_sim::subject::liveness::is_liveness_failure;
use rumormill_sim::subject::{Purpose, advance, guarded, reason, with_grace};
use rumormill_sim::{Report, Settings};

use super::Shrinker;
use crate::deadline::Deadline;
use crate::part::FailedRun;
use crate::{Counterexample, Finding, Progress, Search, rounds};

/// Checks that a failure replays from its concrete plan, then shrinks and explains it.
///
/// `events` is the cost of the search so far, which sets the budget for retrying with fewer peers. `share` is this
/// failure's part of the time that is left, of which shrinking may take three fifths.
pub(crate) fn confirm(
    search: &Search<'_>,
    failed: FailedRun,
    events: u64,
    share: Option<Duration>,
    deadline: &Deadline<'_>,
) -> Finding {
    debug_assert!(!failed.settings.plan.is_adaptive(), "only a concrete plan is shrunk");
    let confirmation = Confirmation {
        search,
        search_events: events,
        is_shrinking_cancelled: &rounds::deadline(search, share.map(|share| share / 5 * 3)),
        share,
        deadline,
        time_left_at_start: deadline.time_left(),
    };
    let seed = failed.settings.seed;
    match guarded(|| confirmation.run(failed)) {
        Ok(finding) => finding,
        Err(error) => Finding::Invalid { seed, text: error.to_string() },
    }
}

/// The limits within which one failure is confirmed.
struct Confirmation<'a> {
    search: &'a Search<'a>,
    /// The cost of the search so far.
    search_events: u64,
    is_shrinking_cancelled: &'a dyn Fn() -> bool,
    /// The time that this failure may take.
    share: Option<Duration>,
    /// The deadline of the whole search.
    deadline: &'a Deadline<'a>,
    time_left_at_start: Option<Duration>,
}

impl<'a> Confirmation<'a> {
    /// Replays, shrinks and explains a failure. An error says why the run is invalid.
    fn run(&self, failed: FailedRun) -> Result<Finding, RunError> {
        let subject = &self.search.subject;
        let mut replay = with_names(subject.start_cold(&failed.settings, Purpose::Audit)?);
        if advance(&mut replay, Instant::MAX, &mut |_| {}, &with_grace(&|| self.must_stop())).is_none() {
            return Ok(Finding::Counterexample(Counterexample::as_found(subject, failed).into()));
        }
        let report = replay.report();
        report.check_accepted()?;
        let original_digest = failed.report.digest;
        if report.digest != original_digest || report.outcome == Outcome::Completed {
            return Ok(self.nondeterminism(failed.settings.seed, &failed.settings));
        }

        // A scenario has one fault, and at most two requests.
        if report.unserializable().is_some() {
            return Ok(Finding::Counterexample(Counterexample::of(subject, failed.settings, report, &|| false).into()));
        }

        (self.search.progress)(Progress::Shrinking { tries: 0, settings: &failed.settings, report: &report });
        let mut shrinker = self.shrinker(&failed, &replay, report);
        let names = names_of(&replay.shards);
        drop(replay);
        shrinker.shrink(self.search_events);
        let is_minimal = !shrinker.is_exhausted();
        let is_cut_short = (self.is_shrinking_cancelled)();
        let Shrinker { best: settings, report, reason, tries, .. } = shrinker;
        debug_assert_ne!(report.outcome, Outcome::Completed, "shrinking keeps the failure");
        debug_assert!(!settings.plan.is_adaptive(), "a counterexample replays without a nemesis");

        let may_depend_on_earlier_runs = subject.reuses_work() && report.digest != original_digest;
        if may_depend_on_earlier_runs && !self.deadline.has_passed() && !self.repeats_cold(&settings, &report)? {
            return Ok(self.nondeterminism(failed.settings.seed, &settings));
        }
        let shrunk = FailedRun { settings, report, reason, names, ..failed };
        let found =
            Counterexample::explained(self.search, shrunk, self.rest_of_share(), &|| self.deadline.has_passed());
        Ok(Finding::Counterexample(Counterexample { tries, is_minimal, is_cut_short, ..found }.into()))
    }

    /// Creates the shrinker for a failure. `report` is that of its `replay`.
    fn shrinker(&self, failed: &FailedRun, replay: &CheckedEngine, report: Report) -> Shrinker<'a> {
        let subject = &self.search.subject;
        let settings = &failed.settings;
        Shrinker {
            search: self.search,
            is_cancelled: self.is_shrinking_cancelled,
            purpose: Purpose::Check,
            property: report.violations.first().map(|violation| violation.property.clone()),
            unrecovered: remove_redundant_recoveries(&mut settings.clone()),
            adaptive: Settings { parameters: settings.parameters.clone(), ..self.search.origin_of(settings) },
            is_liveness: is_liveness_failure(subject, settings, &report, self.is_shrinking_cancelled),
            best: settings.clone(),
            original: report.clone(),
            report,
            reason: reason(replay),
            unapplied: replay.unapplied_faults(),
            needs_liveness: false,
            keeps_peers: false,
            style: if failed.branched_at.is_some() { Style::Long } else { Style::Seed },
            observations: None,
            tries: 0,
            spent: 0,
            budget: subject.shrink_budget / 4 * 3,
        }
    }

    /// Whether the shrunk run has the same digest from a cold start. If the search is cancelled, that is assumed.
    fn repeats_cold(&self, settings: &Settings, report: &Report) -> Result<bool, RunError> {
        let mut run = self.search.subject.start_cold(settings, Purpose::Audit)?;
        let is_cancelled = advance(&mut run, Instant::MAX, &mut |_| {}, &|| self.search.is_cancelled()).is_none();
        let cold = run.report();
        cold.check_accepted()?;
        Ok(is_cancelled || cold.digest == report.digest)
    }

    fn nondeterminism(&self, seed: u64, settings: &Settings) -> Finding {
        Finding::Nondeterminism { seed, text: self.search.subject.describe_nondeterminism(settings) }
    }

    fn must_stop(&self) -> bool {
        self.search.is_cancelled() || self.deadline.has_passed()
    }

    /// Returns what is left of this failure's time, if that is limited.
    fn rest_of_share(&self) -> Option<Duration> {
        let share = self.share?;
        let elapsed = self.time_left_at_start?.saturating_sub(self.deadline.time_left()?);
        Some(share.saturating_sub(elapsed))
    }
}

/// Makes a run keep its peers' names, for the [reason] of its failure.
pub(super) fn with_names(mut run: Box<CheckedEngine>) -> Box<CheckedEngine> {
    run.shards[0].activity = Some(Box::default());
    run
}
