//! Turns a failed run into a finding: it must replay from nothing, both before and after it is shrunk.

use std::time::Duration;

use rumormill_core::{Instant, Outcome};

use super::Shrinker;
use crate::director::Style;
use crate::engine::{CheckedEngine, Control};
use crate::recoveries::remove_redundant_recoveries;
use crate::search::deadline::Deadline;
use crate::search::liveness::is_liveness_failure;
use crate::search::part::FailedRun;
use crate::search::subject::{Purpose, advance, guarded, reason, with_grace};
use crate::search::{Counterexample, Finding, Progress, Search, rounds};
use crate::shard::activity::names_of;
use crate::{Report, Settings};

/// Checks that a failure replays from its concrete plan, then shrinks and explains it. `events` is the cost of the
/// search so far, which sets the budget for retrying with fewer peers. `share` is its part of the time that is left,
/// of which shrinking may take three fifths.
pub(crate) fn confirm(
    search: &Search<'_>,
    failed: FailedRun,
    events: u64,
    share: Option<Duration>,
    deadline: &Deadline<'_>,
) -> Finding {
    let is_cancelled = &rounds::deadline(search, share.map(|share| share / 5 * 3));
    let before = deadline.time_left();
    let rest_of_share = || Some(share?.saturating_sub(before?.saturating_sub(deadline.time_left()?)));
    let is_late = || deadline.has_passed();
    let FailedRun { settings, report: first_report, reason: first_reason, names, branched_at, .. } = failed;
    let digest = first_report.digest;
    debug_assert!(!settings.plan.is_adaptive(), "only a concrete plan is shrunk");
    let seed = settings.seed;
    let subject = &search.subject;
    let found = guarded(|| {
        let mut run = with_names(subject.start_cold(&settings, Purpose::Audit)?);
        if advance(&mut run, Instant::MAX, &mut |_| {}, &with_grace(&|| search.is_cancelled() || is_late())).is_none() {
            let failed = FailedRun { settings, report: first_report, reason: first_reason, names, branched_at };
            return Ok(Finding::Counterexample(Counterexample::as_found(subject, failed).into()));
        }
        let report = run.report();
        if let Some(why) = report.refusal() {
            return Err(why.into());
        }
        if report.digest != digest || report.outcome == Outcome::Completed {
            return Ok(Finding::Nondeterminism { seed, text: subject.describe_nondeterminism(&settings) });
        }
        (search.progress)(Progress::Shrinking { tries: 0, settings: &settings, report: &report });
        let active = remove_redundant_recoveries(&mut settings.clone());
        let origin = search.origin_of(&settings);
        let mut shrinker = Shrinker {
            search,
            is_cancelled,
            purpose: Purpose::Check,
            property: report.violations.first().map(|violation| violation.property.clone()),
            adaptive: Settings { parameters: settings.parameters.clone(), ..origin },
            is_liveness: is_liveness_failure(subject, &settings, &report, is_cancelled),
            best: settings,
            original: report.clone(),
            report,
            reason: reason(&run),
            unapplied: run.unapplied_faults(),
            active,
            needs_liveness: false,
            keeps_peers: false,
            style: if branched_at.is_some() { Style::Long } else { Style::Seed },
            heard: None,
            tries: 0,
            events: 0,
            budget: subject.shrink_budget / 4 * 3,
        };
        let names = names_of(&run.shards);
        drop(run);
        shrinker.shrink(events);
        let (is_minimal, is_cut_short) = (!shrinker.is_exhausted(), is_cancelled());
        let Shrinker { best: settings, report, reason, tries, .. } = shrinker;
        debug_assert_ne!(report.outcome, Outcome::Completed, "shrinking keeps the failure");
        debug_assert!(!settings.plan.is_adaptive(), "a counterexample replays without a nemesis");
        if subject.reuses_work() && report.digest != digest && !is_late() && !repeats_cold(search, &settings, &report)?
        {
            return Ok(Finding::Nondeterminism { seed, text: subject.describe_nondeterminism(&settings) });
        }
        let shrunk = FailedRun { settings, report, reason, names, branched_at };
        let found = Counterexample::explained(search, shrunk, rest_of_share(), &is_late);
        Ok(Finding::Counterexample(Counterexample { tries, is_minimal, is_cut_short, ..found }.into()))
    });
    found.unwrap_or_else(|text| Finding::Invalid { seed, text })
}

/// Makes a run keep its peers' names, for the [reason] of its failure.
pub(super) fn with_names(mut run: Box<CheckedEngine>) -> Box<CheckedEngine> {
    run.shards[0].activity = Some(Box::default());
    run
}

/// Checks that the run which will be saved owes nothing to earlier ones, unless the search is cancelled.
fn repeats_cold(search: &Search<'_>, settings: &Settings, report: &Report) -> Result<bool, String> {
    let mut run = search.subject.start_cold(settings, Purpose::Audit)?;
    let is_cancelled = advance(&mut run, Instant::MAX, &mut |_| {}, &|| search.is_cancelled()).is_none();
    let cold = run.report();
    cold.refusal().map_or(Ok(is_cancelled || cold.digest == report.digest), |why| Err(why.into()))
}
