//! Runs a whole search inside the lock-step child that serves its protocol, where no activation needs a round trip.
//!
//! The host sends one request, and then answers each line from the child until the result arrives. If the child hangs
//! or dies instead, the host searches in lock step, which can attribute that to a handler.

use std::ops::RangeInclusive;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use rumormill_core::Outcome;
use serde::{Deserialize, Serialize};

use crate::exhaustive::{self, Verdict};
use crate::search::subject::Exchange;
use crate::search::{Budgets, Finding, Findings, Gap, Part, Progress, Search, Subject};
use crate::{Report, Settings};

/// The version that both sides must have, because the lines contain this crate's internal types.
pub const SEARCH_VERSION: &str = env!("CARGO_PKG_VERSION");

/// The start of a request's line.
pub(crate) const REQUEST_PREFIX: &str = r#"{"search":"#;

/// The interval at which the child reports its progress and learns of a cancellation.
const REPORT_EVERY: Duration = Duration::from_millis(20);

#[derive(Serialize, Deserialize)]
struct Stored(#[serde(with = "crate::settings::StoredSettings")] Settings);

#[derive(Serialize, Deserialize)]
pub(crate) enum Task {
    Run,
    RunPart(RangeInclusive<u64>),
    Merge(Vec<Part>),
    Exhaust(exhaustive::Options),
}

#[derive(Serialize, Deserialize)]
struct Request {
    search: Task,
    properties: Vec<String>,
    seeds: RangeInclusive<u64>,
    /// The settings of the seeds, which repeat.
    variants: Vec<Stored>,
    threads: u32,
    time_budget: Option<Duration>,
    is_guided: bool,
    tries_all_seeds: bool,
    allowed: Vec<Gap>,
    #[serde(default)]
    seeds_min: Option<u64>,
    #[serde(default)]
    corpus: Option<std::path::PathBuf>,
}

#[derive(Serialize, Deserialize)]
enum FromChild {
    Progress { tried: Vec<(u64, Outcome)>, shrinking: Option<Box<(u32, Stored, Report)>> },
    Exhausting(Budgets, u64, u64),
    Smaller(Box<Stored>),
    Done(Output),
}

#[derive(Serialize, Deserialize)]
pub(crate) enum Output {
    Findings(Box<Findings>),
    Part(Box<Part>),
    Verdict(Box<Result<Verdict, String>>),
    /// The child has died or hung at its task.
    Lost,
}

#[derive(Default, Serialize, Deserialize)]
struct Answer {
    is_cancelled: bool,
    smaller: Vec<Stored>,
}

impl Search<'_> {
    /// Performs a task in the subject's child process. Returns `None` if that is not possible.
    pub(crate) fn in_child(&self, task: impl FnOnce() -> Task) -> Option<Output> {
        let period = self.period?;
        let mut exchange = (self.subject.search_channel.as_ref()?)()?;
        let request = Request {
            search: task(),
            properties: self.subject.names().into_iter().map(Into::into).collect(),
            seeds: self.seeds.clone(),
            variants: (0..period).map(|seed| Stored(self.settings_of(seed))).collect(),
            threads: self.threads,
            time_budget: self.time_budget,
            is_guided: self.is_guided,
            tries_all_seeds: self.tries_all_seeds,
            allowed: self.allowed.clone(),
            seeds_min: self.seeds_min,
            corpus: self.corpus.clone(),
        };
        let mut line = serde_json::to_string(&request).ok()?;
        let mut has_begun = false;
        loop {
            let mut smaller = Vec::new();
            let Some(answer) = exchange(line) else { return has_begun.then_some(Output::Lost) };
            has_begun = true;
            match serde_json::from_str(&answer).ok()? {
                FromChild::Progress { tried, shrinking } => {
                    tried.into_iter().for_each(|(seed, outcome)| (self.progress)(Progress::Tried { seed, outcome }));
                    if let Some((tries, Stored(settings), report)) = shrinking.as_deref() {
                        (self.progress)(Progress::Shrinking { tries: *tries, settings, report });
                    }
                }
                FromChild::Exhausting(budgets, states, depth) => {
                    (self.progress)(Progress::Exhausting { budgets, states, depth });
                }
                FromChild::Smaller(settings) => smaller.extend((self.smaller)(&settings.0).into_iter().map(Stored)),
                FromChild::Done(mut output) => {
                    let mut all = Vec::new();
                    match &mut output {
                        Output::Findings(findings) => {
                            if let Some(Finding::Counterexample(found)) = &mut findings.finding {
                                all.push(&mut **found);
                            }
                            all.extend(&mut findings.further);
                        }
                        Output::Verdict(result) => {
                            all.extend(result.iter_mut().filter_map(|verdict| verdict.counterexample.as_deref_mut()));
                        }
                        Output::Part(_) | Output::Lost => {}
                    }
                    for found in all {
                        found.settings.threads = 1;
                        found.settings.community = self.settings_of(found.settings.seed).community;
                    }
                    return Some(output);
                }
            }
            line = serde_json::to_string(&Answer { is_cancelled: self.is_cancelled(), smaller }).ok()?;
        }
    }
}

/// The child's connection to the host during a search.
struct Reporter<'a> {
    exchange: Exchange<'a>,
    tried: Vec<(u64, Outcome)>,
    /// The latest progress of an exhaustive check.
    exhausting: Option<FromChild>,
    reported_at: Instant,
    is_cancelled: bool,
}

impl Reporter<'_> {
    /// Sends a line, and returns the settings in its answer. Without an answer, the search is cancelled.
    fn ask(&mut self, line: &FromChild) -> Vec<Settings> {
        let answer = serde_json::to_string(line).ok().and_then(&mut self.exchange);
        let answer: Option<Answer> = answer.and_then(|answer| serde_json::from_str(&answer).ok());
        self.is_cancelled |= answer.as_ref().is_none_or(|answer| answer.is_cancelled);
        self.reported_at = Instant::now();
        answer.unwrap_or_default().smaller.into_iter().map(|stored| stored.0).collect()
    }

    fn is_due(&self) -> bool {
        self.reported_at.elapsed() >= REPORT_EVERY
    }

    fn report(&mut self, shrinking: Option<Box<(u32, Stored, Report)>>) {
        let tried = std::mem::take(&mut self.tried);
        let line = self.exhausting.take().unwrap_or(FromChild::Progress { tried, shrinking });
        self.ask(&line);
    }
}

/// The child's side: performs the host's request, and returns the last line for the host.
pub(crate) fn serve(subject: &Subject, request: &str, exchange: Exchange<'_>) -> serde_json::Result<String> {
    let Request {
        search: task,
        properties,
        seeds,
        variants,
        threads,
        time_budget,
        is_guided,
        tries_all_seeds,
        allowed,
        seeds_min,
        corpus,
    } = serde_json::from_str(request)?;
    let reporter = Mutex::new(Reporter {
        exchange,
        tried: Vec::new(),
        exhausting: None,
        reported_at: Instant::now(),
        is_cancelled: false,
    });
    let reporter = || -> MutexGuard<'_, Reporter<'_>> { reporter.lock().unwrap_or_else(PoisonError::into_inner) };
    let settings = |seed: u64| variants[(seed % variants.len() as u64) as usize].0.clone();
    let search = Search {
        smaller: Box::new(|settings| reporter().ask(&FromChild::Smaller(Stored(settings.clone()).into()))),
        progress: Box::new(|progress| match (progress, &mut reporter()) {
            (Progress::Tried { seed, outcome }, reporter) => reporter.tried.push((seed, outcome)),
            (Progress::Shrinking { tries, settings, report }, reporter) if tries == 0 || reporter.is_due() => {
                reporter.report(Some((tries, Stored(settings.clone()), report.clone()).into()));
            }
            (Progress::Exhausting { budgets, states, depth }, reporter) => {
                reporter.exhausting = Some(FromChild::Exhausting(budgets, states, depth));
            }
            _ => {}
        }),
        is_cancelled: Box::new(|| {
            let mut reporter = reporter();
            if reporter.is_due() {
                reporter.report(None);
            }
            reporter.is_cancelled
        }),
        threads,
        time_budget,
        is_guided,
        tries_all_seeds,
        allowed,
        seeds_min,
        corpus,
        ..Search::of(subject.checking(&properties), seeds, settings)
    };
    // From its first line on, the host knows that the child has understood the request.
    reporter().report(None);
    let output = match task {
        Task::Run => Output::Findings(search.run().into()),
        Task::RunPart(seeds) => Output::Part(search.run_part(seeds).into()),
        Task::Merge(parts) => Output::Findings(search.merge(parts).into()),
        Task::Exhaust(options) => Output::Verdict(exhaustive::run(&search, &options).into()),
    };
    reporter().report(None);
    serde_json::to_string(&FromChild::Done(output))
}
