//! Runs a new search for a saved failure, on the current code.
//!
//! A change can take a bug beyond the reach of all neighbours: it comes 14 s later, or after one more log line a stall
//! "after the calls read, write" hits another place. New faults do not depend on such details.

use std::sync::OnceLock;

use rumormill_check::workload::RECOVERS;
use rumormill_core::plan::SERIALIZABLE;
use rumormill_sim::{Report, Settings};

use crate::part::Failed;
use crate::{Case, Findings, Gap, Part, Progress, Scenarios, Search, Subject, rounds};

/// The new search tries this many times the seeds that it took to find the failure, within the usual work.
const SEEDS_FACTOR: u64 = 4;

/// The number of seeds that a new search tries however expensive they are.
const FEW_SEEDS: u64 = 24;

/// The number of seeds that a new search tries at least, if they fit into the usual work.
const USUAL_SEEDS: u64 = 100;

/// The result of a new search.
pub(super) enum Verdict {
    /// A run has the saved finding.
    Fails(Box<Settings>, Box<Report>),
    /// No run has the saved finding.
    Passes {
        runs: u64,
        /// The names of the findings that violate other properties.
        other_findings: Vec<String>,
    },
    /// No run has the saved finding, but that proves nothing, for this reason.
    Doubt(String),
    /// The search was cancelled before its end.
    TimeIsUp,
}

impl Search<'_> {
    /// Returns the search that has found a failure, as far as its JSON file knows that.
    #[doc(hidden)]
    #[must_use]
    pub fn around(subject: Subject, case: Option<&Case>, saved: &Settings) -> Self {
        let plan = match case.and_then(Case::origin) {
            Some(origin) => origin.plan.clone(),
            None => saved.plan.clone(),
        };
        let settings = Settings { plan, ..saved.clone() };
        // The file does not say which gaps were allowed. The failed property must still have had evidence.
        let mut allowed = Gap::ALL.to_vec();
        if requires_recovery(&settings) {
            allowed.retain(|gap| *gap != Gap::NoRecovery);
        }
        Self { allowed, ..Self::of(subject, 1..=1, move |_| settings.clone()) }
    }

    /// Returns the property that a saved failure has violated, if this search does not check it.
    pub(super) fn unchecked_property<'c>(&self, case: &'c Case) -> Option<&'c str> {
        let checked = self.subject.names();
        if case.violated() == Some(RECOVERS) && !checked.contains(&RECOVERS) {
            // Required final reads check recovery too.
            return if requires_recovery(&self.settings_of(1)) { None } else { Some(RECOVERS) };
        }
        case.property().filter(|name| !checked.contains(name))
    }
}

/// Whether a run fails if its final reads get no answer.
fn requires_recovery(settings: &Settings) -> bool {
    settings.plan.final_reads().is_some_and(|reads| reads.is_required)
}

/// Runs a search past its other findings, until it has the saved one. Also gives back the search's subject.
pub(super) fn search(
    search: Search<'_>,
    case: Option<&Case>,
    is_over: &(dyn Fn() -> bool + Sync),
) -> (Subject, Verdict) {
    let same_finding = OnceLock::new();
    let seeds_wanted = case.map_or(0, |case| case.settings().seed).saturating_mul(SEEDS_FACTOR);
    // No random fault can show the failure of a scenario.
    let is_scenario = case.and_then(Case::violated) == Some(SERIALIZABLE);
    let last_seed = if is_scenario { 0 } else { seeds_wanted.max(USUAL_SEEDS) };
    let search = Search {
        seeds: 1..=last_seed,
        seeds_min: Some(seeds_wanted.clamp(FEW_SEEDS, USUAL_SEEDS)),
        tries_all_seeds: true,
        // The search stays in this process. A child that runs all of it would not report each new finding.
        period: None,
        progress: Box::new(|progress| {
            if let Progress::Found { settings, report } = progress
                && case.is_none_or(|case| case.has_finding_of(report))
            {
                _ = same_finding.set(Verdict::Fails(Box::new(settings.clone()), Box::new(report.clone())));
            }
        }),
        is_cancelled: Box::new(|| same_finding.get().is_some() || is_over()),
        ..search
    };
    let part = rounds::run(&search, search.seeds.clone(), None);
    let otherwise = if search.is_cancelled() { Verdict::TimeIsUp } else { judge(&search, case, part) };
    // The block drops the rest of the search, whose callbacks borrow `same_finding`.
    let subject = { search }.subject;
    (subject, same_finding.into_inner().unwrap_or(otherwise))
}

/// Judges a search that has run to its end without the saved finding.
fn judge(search: &Search<'_>, case: Option<&Case>, mut part: Part) -> Verdict {
    // The failures are taken out of the part, so that merging it does not shrink them.
    let failure = part.failure.take();
    let causes = std::mem::take(&mut part.causes);
    part.examples.clear();

    match failure {
        None | Some(Failed::Run(_)) => {}
        Some(
            Failed::Nondeterminism { seed, text } | Failed::Invalid { seed, text } | Failed::Stuck { seed, text, .. },
        ) => {
            return Verdict::Doubt(format!("seed {seed} of a new search has no verdict: {text}"));
        }
    }
    let violated = case.and_then(Case::violated);
    let mut other_findings = Vec::new();
    let mut failures = 0;
    for cause in causes {
        let name = cause.name();
        if violated == Some(&cause.cause) || !cause.is_of_a_run() {
            return Verdict::Doubt(format!(
                "a new search finds {name}, which may be the same bug or another; `explore` shows it"
            ));
        }
        other_findings.push(name);
        failures += cause.count;
    }

    if violated == Some(SERIALIZABLE) {
        return judge_scenarios(part.table.unwrap_or_default().scenarios, other_findings);
    }

    let findings = search.merge(vec![part]);
    let passes = findings.summary.seeds + findings.summary.branches;
    if findings.summary.seeds == 0 || failures > passes {
        let others = other_findings.join(" or ");
        return Verdict::Doubt(format!("most runs of a new search end in {others}, which may hide it; fix that first"));
    }
    if let Some(why) = missing_evidence(case, &findings) {
        return Verdict::Doubt(why);
    }
    let rows = findings.table.map_or(0, |table| table.rows.len() as u64);
    Verdict::Passes { runs: passes + rows, other_findings }
}

/// Judges the scenarios of a failure's routes, of which none has that failure.
fn judge_scenarios(scenarios: Scenarios, other_findings: Vec<String>) -> Verdict {
    if let Some(route) = scenarios.unread.first().or(scenarios.skipped.first()) {
        return Verdict::Doubt(format!("{route} could not be judged; `explore` says why"));
    }
    if scenarios.passed == 0 {
        return Verdict::Doubt("its requests have not been sent again; restore the tests that send them".into());
    }
    Verdict::Passes { runs: scenarios.passed, other_findings }
}

/// Says why the runs that have passed could not have shown the saved failure, if that is so.
fn missing_evidence(case: Option<&Case>, findings: &Findings) -> Option<String> {
    let summary = &findings.summary;
    if let Some(property) = case.and_then(Case::property)
        && !summary.properties.contains(&property)
    {
        return Some(format!("no run of a new search gave {} anything to check", property));
    }
    if let Some(origin) = case.and_then(Case::origin)
        && let Some(lost) = origin.lost_assertion(&summary.assertions)
    {
        return Some(format!("{lost} is gone, or no run of a new search has reached it; restore it"));
    }
    let mut inconclusive = findings.inconclusive.clone()?;
    inconclusive.omit_waiver();
    Some(format!("a new search is inconclusive: {}", inconclusive.text.trim_end_matches('.')))
}
