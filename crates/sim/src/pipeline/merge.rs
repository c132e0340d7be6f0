//! Merges the parts of a search, and has its failures shrunk and explained.

use rumormill_check::workload::RECOVERS;
use rumormill_core::coverage::Probe;

use crate::evidence::{self, Summary, Witnessed};
use crate::search::corpus::Corpus;
use crate::search::deadline::Deadline;
use crate::search::part::{Failed, Part};
use crate::search::{Counterexample, Finding, Findings, Growth, Search, Table};
use crate::shrinker;

pub(super) fn merge(search: &Search<'_>, parts: Vec<Part>, deadline: &Deadline<'_>) -> Findings {
    let growth = if let [only] = &parts[..] { only.growth.clone() } else { Growth::default() };
    let mut parts = parts.into_iter();
    let mut summary = Summary::default();
    let mut witnessed = Witnessed::default();
    let mut corpus = Corpus::default();
    let mut failure = None;
    let mut examples = Vec::new();
    let mut causes = Vec::new();
    let mut table = None;
    while (failure.is_none() || search.tries_all_seeds)
        && let Some(part) = parts.next()
    {
        summary.totals().into_iter().zip(part.totals).for_each(|(sum, count)| *sum += count);
        summary.activity.add(&part.activity);
        witnessed.merge(part.witnessed);
        corpus.absorb(part.covered);
        part.causes.into_iter().for_each(|cause| cause.add_to(&mut causes));
        part.examples.iter().for_each(|run| _ = run.add_to(&mut examples));
        failure = failure.or(part.failure);
        table = table.or(part.table);
    }
    // A whole table has had each kind of fault, whatever the seeds have drawn.
    if table.as_ref().is_some_and(Table::has_faults) && !search.opening.shares_time {
        witnessed.faults.clear();
    }
    let all = search.subject.names();
    let recovers = Some(RECOVERS).filter(|name| witnessed.is_known(name) && !all.contains(name));
    (summary.properties, summary.vacuous) =
        all.iter().copied().chain(recovers).partition(|name| witnessed.is_seen(name));
    // If the protocol has its own properties, the built-in ones do not count as evidence.
    let names = if search.subject.own.is_empty() { &all } else { &search.subject.own };
    let has_runs = summary.seeds > 0 || witnessed.stuck.count > 0 || table.as_ref().is_some_and(Table::has_faults);
    let inconclusive = (failure.is_none() && has_runs).then(|| {
        let mut gaps = evidence::find_gaps(names, &summary, &witnessed).into_iter();
        let unfinished = || search.opening.gap_of(table.as_ref()?).filter(|_| !search.is_cancelled());
        witnessed.stuck.gap().or_else(unfinished).or_else(|| gaps.find(|why| !search.allowed.contains(&why.gap)))
    });
    summary.message_orders = corpus.values(0);
    for (item, coverage) in (1..).zip(search.subject.coverage.iter()) {
        match coverage.probe {
            Probe::States(_) => summary.states.push((coverage.name, corpus.values(item))),
            _ => summary.assertions.push((coverage.name, corpus.runs(item))),
        }
    }
    witnessed.assertions.report_to(&mut summary);
    // The first failure is also the example of its cause.
    let further = examples.into_iter().skip(usize::from(matches!(failure, Some(Failed::Run(_)))));
    let failures = Vec::from_iter(failure.into_iter().chain(further.map(|run| Failed::Run(run.into()))));
    let left = (1..=failures.len() as u32).rev();
    let mut findings = failures.into_iter().zip(left).map(|(failure, left)| match failure {
        Failed::Run(mut run) => {
            run.settings.threads = 1;
            run.settings.community = search.settings_of(run.settings.seed).community;
            if deadline.has_passed() {
                return Finding::Counterexample(Counterexample::as_found(&search.subject, *run).into());
            }
            let share = deadline.time_left().map(|time| time / left);
            search.subject.at_home(|| shrinker::confirm(search, *run, summary.events, share, deadline))
        }
        Failed::Nondeterminism { seed, text } => Finding::Nondeterminism { seed, text },
        Failed::Invalid { seed, text } | Failed::Stuck { seed, text, .. } => Finding::Invalid { seed, text },
    });
    let finding = findings.next();
    let further =
        findings.filter_map(|finding| if let Finding::Counterexample(it) = finding { Some(*it) } else { None });
    let further = further.collect();
    Findings {
        summary,
        finding,
        further,
        causes,
        inconclusive: inconclusive.flatten(),
        is_cancelled: search.is_cancelled(),
        table,
        growth,
    }
}
