//! Searches today's code anew for a saved failure.
//!
//! A change can take a bug beyond the reach of all neighbours: it comes 14 s later, or after one more log line a stall
//! "after the calls read, write" hits another place. New faults do not depend on such details.

use std::sync::OnceLock;

use rumormill_check::workload::RECOVERS;
use rumormill_core::property::label;

use crate::search::part::Failed;
use crate::search::{Case, Gap, Part, Progress, Search, Subject, rounds};
use crate::{Report, Settings};

/// The search tries so many times the seeds that have found the failure, within the usual work.
const SEEDS_FACTOR: u64 = 4;

/// Cheap runs get at least the larger of these numbers of seeds, and the dearest at least the smaller.
const FEW_SEEDS: u64 = 24;
const USUAL_SEEDS: u64 = 100;

pub(super) enum Afresh {
    /// A run has the saved finding.
    Fails(Box<Settings>, Box<Report>),
    Passes {
        runs: u64,
        other_findings: Vec<String>,
    },
    /// No run has the saved finding, but that says nothing, for this reason.
    Doubt(String),
    TimeIsUp,
}

impl Search<'_> {
    /// Returns the search that has found a failure, as far as its JSON file knows that.
    #[doc(hidden)]
    #[must_use]
    pub fn around(subject: Subject, case: Option<&Case>, saved: &Settings) -> Self {
        let plan = case.and_then(Case::origin).map_or(&saved.plan, |origin| &origin.plan).clone();
        let settings = Settings { plan, ..saved.clone() };
        // The file does not say which gaps were allowed. The failed property must still have had evidence.
        let needs_recovery = settings.plan.final_reads().is_some_and(|reads| reads.is_required);
        let mut allowed = Gap::ALL.to_vec();
        allowed.retain(|gap| *gap != Gap::NoRecovery || !needs_recovery);
        Self { allowed, ..Self::of(subject, 1..=1, move |_| settings.clone()) }
    }

    /// Returns the property of a failure, if this search does not check it.
    pub(super) fn unchecked<'c>(&self, case: &'c Case) -> Option<&'c str> {
        let is_checked = |name: &str| self.subject.names().contains(&name);
        if case.violated() == Some(RECOVERS) && !is_checked(RECOVERS) {
            let has_reads = self.settings_of(1).plan.final_reads().is_some_and(|reads| reads.is_required);
            return (!has_reads).then_some(RECOVERS);
        }
        case.property().filter(|name| !is_checked(name))
    }
}

/// Runs a search past its other findings, until it has the saved one. Also returns its subject.
pub(super) fn search(
    search: Search<'_>,
    case: Option<&Case>,
    is_over: &(dyn Fn() -> bool + Sync),
) -> (Subject, Afresh) {
    let same = OnceLock::new();
    let watch = |progress: Progress<'_>| {
        if let Progress::Found { settings, report } = progress
            && case.is_none_or(|case| case.has_finding_of(report))
        {
            _ = same.set(Afresh::Fails(settings.clone().into(), report.clone().into()));
        }
    };
    let wanted = case.map_or(0, |case| case.settings().seed).saturating_mul(SEEDS_FACTOR);
    let search = Search {
        seeds: 1..=wanted.max(USUAL_SEEDS),
        seeds_min: Some(wanted.clamp(FEW_SEEDS, USUAL_SEEDS)),
        tries_all_seeds: true,
        // A child that runs the whole search would not report each new finding.
        period: None,
        progress: Box::new(watch),
        is_cancelled: Box::new(|| same.get().is_some() || is_over()),
        ..search
    };
    let part = rounds::run(&search, search.seeds.clone(), None);
    let otherwise = if search.is_cancelled() { Afresh::TimeIsUp } else { judge(&search, case, part) };
    let subject = { search }.subject;
    (subject, same.into_inner().unwrap_or(otherwise))
}

/// Judges a whole search that lacks the saved finding.
fn judge(search: &Search<'_>, case: Option<&Case>, mut part: Part) -> Afresh {
    if let Some(
        Failed::Nondeterminism { seed, text } | Failed::Invalid { seed, text } | Failed::Stuck { seed, text, .. },
    ) = part.failure.take()
    {
        return Afresh::Doubt(format!("seed {seed} of a new search has no verdict: {text}"));
    }
    let violated = case.and_then(Case::violated);
    let (mut other_findings, mut failures) = (Vec::new(), 0);
    for cause in std::mem::take(&mut part.causes) {
        if violated == Some(&cause.cause) || !cause.is_of_a_run() {
            let name = cause.name();
            return Afresh::Doubt(format!(
                "a new search finds {name}, which may be the same bug or another; `explore` shows it"
            ));
        }
        other_findings.push(cause.name());
        failures += cause.count;
    }
    part.examples.clear();
    let findings = search.merge(vec![part]);
    let summary = &findings.summary;
    if summary.seeds == 0 || failures > summary.seeds + summary.branches {
        let others = other_findings.join(" or ");
        return Afresh::Doubt(format!("most runs of a new search end in {others}, which may hide it; fix that first"));
    }
    if let Some(name) = case.and_then(Case::property).filter(|name| !summary.properties.contains(name)) {
        return Afresh::Doubt(format!("no run of a new search gave {} anything to check", label(name)));
    }
    if let Some(lost) = case.and_then(Case::origin).and_then(|origin| origin.lost_assertion(&summary.assertions)) {
        return Afresh::Doubt(format!("{lost} is gone, or no run of a new search has reached it; restore it"));
    }
    if let Some(mut why) = findings.inconclusive {
        why.omit_waiver();
        return Afresh::Doubt(format!("a new search is inconclusive: {}", why.text.trim_end_matches('.')));
    }
    let rows = findings.table.map_or(0, |table| table.rows.len() as u64);
    Afresh::Passes { runs: summary.seeds + summary.branches + rows, other_findings }
}
