//! Runs a whole search inside the lock-step child that serves its protocol, where no activation needs a round trip.
//!
//! The host sends one request, and then answers each line from the child until the result arrives. If the child hangs
//! or dies instead, the host searches in lock step, which can attribute that to a handler.

use std::ops::RangeInclusive;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use rumormill_core::Outcome;
use rumormill_sim::subject::Exchange;
use rumormill_sim::{Report, Settings};
use serde::{Deserialize, Serialize};

use crate::exhaustive::{self, Verdict};
use crate::{Budgets, Counterexample, Finding, Findings, Gap, Part, Progress, Search, Subject};

/// The version that both sides must have, because the lines contain this crate's internal types.
pub const SEARCH_VERSION: &str = env!("CARGO_PKG_VERSION");

/// The start of a request's line.
pub(crate) const REQUEST_PREFIX: &str = r#"{"search":"#;

/// The interval at which the child reports its progress and learns of a cancellation.
const REPORT_EVERY: Duration = Duration::from_millis(20);

/// Settings in their serialized form.
#[derive(Serialize, Deserialize)]
struct Stored(#[serde(with = "rumormill_sim::settings::StoredSettings")] Settings);

/// The method that the child is to call: one of [`Search`], or the exhaustive check.
#[derive(Serialize, Deserialize)]
pub(crate) enum Task {
    Run,
    RunPart(RangeInclusive<u64>),
    Merge(Vec<Part>),
    Exhaust(rumormill_exhaustive::Options),
}

/// The host's first line: the task, and the fields of the [`Search`] that can be serialized.
#[derive(Serialize, Deserialize)]
struct Request {
    /// The task. This field comes first, because the child recognizes a request by [`REQUEST_PREFIX`].
    search: Task,
    properties: Vec<String>,
    seeds: RangeInclusive<u64>,
    /// The settings of the seeds. A seed's remainder by their number is its index.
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

/// A line from the child.
#[derive(Serialize, Deserialize)]
enum FromChild {
    /// The seeds that have run since the last line, and how far shrinking is.
    Progress { tried: Vec<(u64, Outcome)>, shrinking: Option<Box<Shrinking>> },
    /// The budgets, the number of states and the depth of an exhaustive check.
    Exhausting(Budgets, u64, u64),
    /// Asks for the shrinking candidates of these settings, which only the host can compute.
    Smaller(Box<Stored>),
    /// The last line.
    Done(Output),
}

/// The number of shrinking attempts so far, and the settings and the report of the smallest failing run.
type Shrinking = (u32, Stored, Report);

/// The result of a [`Task`].
#[derive(Serialize, Deserialize)]
pub(crate) enum Output {
    Findings(Box<Findings>),
    Part(Box<Part>),
    Verdict(Box<Result<Verdict, String>>),
    /// The child has died or hung at its task.
    Lost,
}

impl Output {
    fn counterexamples(&mut self) -> Vec<&mut Counterexample> {
        let mut all = Vec::new();
        match self {
            Self::Findings(findings) => {
                if let Some(Finding::Counterexample(first)) = &mut findings.finding {
                    all.push(&mut **first);
                }
                all.extend(&mut findings.further);
            }
            Self::Verdict(result) => {
                if let Ok(verdict) = &mut **result {
                    all.extend(verdict.counterexample.as_deref_mut());
                }
            }
            Self::Part(_) | Self::Lost => {}
        }
        all
    }
}

/// The host's answer to a line from the child.
#[derive(Serialize, Deserialize)]
struct Answer {
    is_cancelled: bool,
    /// The shrinking candidates, if the child has asked for them.
    smaller: Vec<Stored>,
}

impl Search<'_> {
    /// Performs a task in the subject's child process. Returns `None` if that is not possible.
    pub(crate) fn in_child(&self, task: impl FnOnce() -> Task) -> Option<Output> {
        let period = self.period?;
        let mut exchange = (self.subject.search_channel.as_ref()?)()?;
        let mut line = serde_json::to_string(&self.request(task(), period)).ok()?;
        let mut has_child_begun = false;
        loop {
            let Some(reply) = exchange(line) else {
                return if has_child_begun { Some(Output::Lost) } else { None };
            };
            has_child_begun = true;
            let mut smaller = Vec::new();
            match serde_json::from_str(&reply).ok()? {
                FromChild::Progress { tried, shrinking } => {
                    for (seed, outcome) in tried {
                        (self.progress)(Progress::Tried { seed, outcome });
                    }
                    if let Some((tries, Stored(settings), report)) = shrinking.as_deref() {
                        (self.progress)(Progress::Shrinking { tries: *tries, settings, report });
                    }
                }
                FromChild::Exhausting(budgets, states, depth) => {
                    (self.progress)(Progress::Exhausting { budgets, states, depth });
                }
                FromChild::Smaller(settings) => smaller.extend((self.smaller)(&settings.0).into_iter().map(Stored)),
                FromChild::Done(mut output) => {
                    for counterexample in output.counterexamples() {
                        self.restore_unstored(&mut counterexample.settings);
                    }
                    return Some(output);
                }
            }
            line = serde_json::to_string(&Answer { is_cancelled: self.is_cancelled(), smaller }).ok()?;
        }
    }

    fn request(&self, task: Task, period: u64) -> Request {
        Request {
            search: task,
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
        }
    }
}

/// The child's connection to the host during a search.
struct Reporter<'a> {
    exchange: Exchange<'a>,
    /// The seeds that have run since the last report.
    tried: Vec<(u64, Outcome)>,
    /// The latest progress of an exhaustive check.
    exhausting: Option<FromChild>,
    reported_at: Instant,
    is_cancelled: bool,
}

impl<'a> Reporter<'a> {
    fn new(exchange: Exchange<'a>) -> Self {
        Self { exchange, tried: Vec::new(), exhausting: None, reported_at: Instant::now(), is_cancelled: false }
    }

    /// Sends a line, and returns the settings in its answer. Without an answer, the search is cancelled.
    fn ask(&mut self, line: &FromChild) -> Vec<Settings> {
        let answer = self.send(line).unwrap_or(Answer { is_cancelled: true, smaller: Vec::new() });
        self.is_cancelled |= answer.is_cancelled;
        self.reported_at = Instant::now();
        answer.smaller.into_iter().map(|stored| stored.0).collect()
    }

    fn send(&mut self, line: &FromChild) -> Option<Answer> {
        let answer = (self.exchange)(serde_json::to_string(line).ok()?)?;
        serde_json::from_str(&answer).ok()
    }

    fn is_due(&self) -> bool {
        self.reported_at.elapsed() >= REPORT_EVERY
    }

    /// Sends the progress since the last report.
    fn report(&mut self, shrinking: Option<Box<Shrinking>>) {
        let tried = std::mem::take(&mut self.tried);
        let line = self.exhausting.take().unwrap_or(FromChild::Progress { tried, shrinking });
        self.ask(&line);
    }

    /// Keeps progress for the next report. Progress in shrinking is reported at once, or dropped if no report is due.
    fn record(&mut self, progress: Progress<'_>) {
        match progress {
            Progress::Tried { seed, outcome } => self.tried.push((seed, outcome)),
            Progress::Shrinking { tries, settings, report } if tries == 0 || self.is_due() => {
                self.report(Some(Box::new((tries, Stored(settings.clone()), report.clone()))));
            }
            Progress::Exhausting { budgets, states, depth } => {
                self.exhausting = Some(FromChild::Exhausting(budgets, states, depth));
            }
            _ => {}
        }
    }

    /// Whether the host has cancelled the search. Sends a report if one is due, since only its answer can tell.
    fn poll_cancelled(&mut self) -> bool {
        if self.is_due() {
            self.report(None);
        }
        self.is_cancelled
    }
}

fn lock<'a, 'e>(reporter: &'a Mutex<Reporter<'e>>) -> MutexGuard<'a, Reporter<'e>> {
    reporter.lock().unwrap_or_else(PoisonError::into_inner)
}

fn settings_of(variants: &[Stored], seed: u64) -> Settings {
    variants[(seed % variants.len() as u64) as usize].0.clone()
}

/// The child's side: performs the host's request, and returns the last line for the host.
pub(crate) fn serve(subject: &Subject, request: &str, exchange: Exchange<'_>) -> serde_json::Result<String> {
    let request: Request = serde_json::from_str(request)?;
    let variants = request.variants;
    let reporter = Mutex::new(Reporter::new(exchange));
    let search = Search {
        smaller: Box::new(|settings| lock(&reporter).ask(&FromChild::Smaller(Stored(settings.clone()).into()))),
        progress: Box::new(|progress| lock(&reporter).record(progress)),
        is_cancelled: Box::new(|| lock(&reporter).poll_cancelled()),
        threads: request.threads,
        time_budget: request.time_budget,
        is_guided: request.is_guided,
        tries_all_seeds: request.tries_all_seeds,
        allowed: request.allowed,
        seeds_min: request.seeds_min,
        corpus: request.corpus,
        ..Search::of(subject.checking(&request.properties), request.seeds, |seed| settings_of(&variants, seed))
    };
    // From its first line on, the host knows that the child has understood the request.
    lock(&reporter).report(None);
    let output = match request.search {
        Task::Run => Output::Findings(search.run().into()),
        Task::RunPart(seeds) => Output::Part(search.run_part(seeds).into()),
        Task::Merge(parts) => Output::Findings(search.merge(parts).into()),
        Task::Exhaust(options) => {
            Output::Verdict(Box::new(exhaustive::run(&search, &options).map_err(|error| error.to_string())))
        }
    };
    lock(&reporter).report(None);
    serde_json::to_string(&FromChild::Done(output))
}
