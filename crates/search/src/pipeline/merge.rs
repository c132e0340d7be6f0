//! Merges the parts of a search, and has its failures shrunk and explained.

use rumormill_check::workload::RECOVERS;
use rumormill_core::coverage::Probe;
use rumormill_core::plan::SERIALIZABLE;
use rumormill_sim::evidence::{self, Inconclusive, Summary, Witnessed};

use crate::corpus::Corpus;
use crate::deadline::Deadline;
use crate::part::{Failed, FailedRun, Part};
use crate::{Cause, Counterexample, Finding, Findings, Growth, Search, Subject, Table, shrinker};

/// Merges parts that are in seed order. Parts after the first failure count only if the search tries all seeds.
pub(super) fn merge(search: &Search<'_>, parts: Vec<Part>, deadline: &Deadline<'_>) -> Findings {
    let growth = match &parts[..] {
        [only] => only.growth.clone(),
        _ => Growth::default(),
    };
    let mut merged = Merged::default();
    for part in parts {
        merged.add(part);
        if merged.failure.is_some() && !search.tries_all_seeds {
            break;
        }
    }
    // A table that has run on its own has had each kind of fault, whichever faults the seeds have drawn.
    if merged.has_table_with_faults() && !search.table_plan.shares_time {
        merged.witnessed.faults.clear();
    }
    merged.list_properties(&search.subject);
    let inconclusive = merged.why_inconclusive(search);
    merged.list_coverage(&search.subject);

    let Merged { mut summary, witnessed, failure, examples, third_parties, causes, mut table, .. } = merged;
    if let Some(table) = &mut table {
        search.table_plan.restore_kinds(table);
    }
    witnessed.assertions.report_to(&mut summary);
    let mut failures = one_of_each_cause(failure, examples);
    failures.extend(third_parties.into_iter().map(|run| Failed::Run(run.into())));
    let mut findings = shrink_all(search, failures, summary.events, deadline).into_iter();
    let finding = findings.next();
    let mut further = Vec::new();
    for later in findings {
        if let Finding::Counterexample(counterexample) = later {
            further.push(*counterexample);
        }
    }
    Findings { summary, finding, further, causes, inconclusive, is_cancelled: search.is_cancelled(), table, growth }
}

/// The sum of the parts so far.
#[derive(Default)]
struct Merged {
    summary: Summary,
    witnessed: Witnessed,
    corpus: Corpus,
    /// The first failure.
    failure: Option<Failed>,
    /// The first failing run of each cause.
    examples: Vec<FailedRun>,
    /// The same for each third party.
    third_parties: Vec<FailedRun>,
    causes: Vec<Cause>,
    table: Option<Table>,
}

impl Merged {
    fn add(&mut self, part: Part) {
        for (sum, count) in self.summary.totals().into_iter().zip(part.totals) {
            *sum += count;
        }
        self.summary.activity.add(&part.activity);
        self.witnessed.merge(part.witnessed);
        self.corpus.absorb(part.covered);
        for cause in part.causes {
            cause.add_to(&mut self.causes);
        }
        for run in &part.examples {
            run.add_to(&mut self.examples);
        }
        for run in &part.third_parties {
            run.add_to(&mut self.third_parties);
        }
        if self.failure.is_none() {
            self.failure = part.failure;
        }
        if self.table.is_none() {
            self.table = part.table;
        }
    }

    fn has_table_with_faults(&self) -> bool {
        self.table.as_ref().is_some_and(Table::has_faults)
    }

    /// Lists each property in the summary, as checked if some run has exercised it, and otherwise as vacuous.
    fn list_properties(&mut self, subject: &Subject) {
        let mut names = subject.names();
        if self.witnessed.is_known(RECOVERS) && !names.contains(&RECOVERS) {
            names.push(RECOVERS);
        }
        // Only a scenario checks this one.
        if self.table.as_ref().is_none_or(|table| table.scenarios.passed == 0) {
            names.retain(|name| *name != SERIALIZABLE);
        }
        for name in names {
            if name == SERIALIZABLE || self.witnessed.is_seen(name) {
                self.summary.properties.push(name);
            } else {
                self.summary.vacuous.push(name);
            }
        }
    }

    /// Lists in the summary what the runs have reached of each item of coverage. Item 0 is the order of messages.
    fn list_coverage(&mut self, subject: &Subject) {
        self.summary.message_orders = self.corpus.values(0);
        for (item, coverage) in (1..).zip(subject.coverage.iter()) {
            match coverage.probe {
                Probe::States(_) => self.summary.states.push((coverage.name, self.corpus.values(item))),
                _ => self.summary.assertions.push((coverage.name, self.corpus.runs(item))),
            }
        }
    }

    /// Returns why the search is no pass, if it has had runs and none of them has failed.
    fn why_inconclusive(&self, search: &Search<'_>) -> Option<Inconclusive> {
        let has_runs = self.summary.seeds > 0 || self.witnessed.stuck.count > 0 || self.has_table_with_faults();
        if self.failure.is_some() || !self.third_parties.is_empty() || !has_runs {
            return None;
        }
        if let Some(endless_runs) = self.witnessed.stuck.gap() {
            return Some(endless_runs);
        }
        if let Some(table) = &self.table
            && let Some(untried_rows) = search.table_plan.gap_of(table)
            && !search.is_cancelled()
        {
            return Some(untried_rows);
        }
        // If the protocol has its own properties, the built-in ones do not count as evidence.
        let subject = &search.subject;
        let names = if subject.own.is_empty() { &subject.names() } else { &subject.own };
        let gaps = evidence::find_gaps(names, &self.summary, &self.witnessed);
        gaps.into_iter().find(|why| !search.allowed.contains(&why.gap))
    }
}

/// Returns the first failure, followed by a run of each other cause.
fn one_of_each_cause(first: Option<Failed>, examples: Vec<FailedRun>) -> Vec<Failed> {
    // If the first failure is a run, it is also the first example.
    let duplicates = usize::from(matches!(first, Some(Failed::Run(_))));
    let mut failures = Vec::from_iter(first);
    for run in examples.into_iter().skip(duplicates) {
        failures.push(Failed::Run(run.into()));
    }
    failures
}

/// Turns each failure into a finding. `events` is the number of events that the search has simulated.
fn shrink_all(search: &Search<'_>, failures: Vec<Failed>, events: u64, deadline: &Deadline<'_>) -> Vec<Finding> {
    let count = failures.len();
    let mut findings = Vec::new();
    for (index, failure) in failures.into_iter().enumerate() {
        findings.push(match failure {
            Failed::Run(run) => shrink(search, *run, events, (count - index) as u32, deadline),
            Failed::Nondeterminism { seed, text } => Finding::Nondeterminism { seed, text },
            Failed::Invalid { seed, text } | Failed::Stuck { seed, text, .. } => Finding::Invalid { seed, text },
        });
    }
    findings
}

/// Shrinks and explains a failing run. The time until the deadline is divided among the `failures_left`, this one
/// included. After the deadline, the run is reported as it was found.
fn shrink(
    search: &Search<'_>,
    mut run: FailedRun,
    events: u64,
    failures_left: u32,
    deadline: &Deadline<'_>,
) -> Finding {
    search.restore_unstored(&mut run.settings);
    if deadline.has_passed() {
        return Finding::Counterexample(Counterexample::as_found(&search.subject, run).into());
    }
    let share = deadline.time_left().map(|time| time / failures_left);
    search.subject.at_home(|| shrinker::confirm(search, run, events, share, deadline))
}
