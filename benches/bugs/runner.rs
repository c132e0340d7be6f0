//! Measures how long the default search takes to find known bugs of protocols, and checks that correct versions raise
//! no alarm. `benches/real-bugs` uses it too.
//!
//! The arguments are options, and filters. A filter is part of a name such as `raft/forgets-votes`.
//!
//! | Option | Meaning |
//! |-|-|
//! | `--seconds=S` | the time that one search for a bug may take; 60 by default |
//! | `--unguided=S` | also search for S seconds without guidance |
//! | `--correct=S` | the seconds for which each correct version is searched; 60 by default |
//! | `--starts=N` | take the median of N searches from different seeds |
//! | `--explain` | shrink and print the first counterexample of each bug |

use std::ops::RangeInclusive;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use rumormill_search::{Counterexample, Finding, Progress, Search};

/// The offset between the seed ranges of consecutive searches for one bug.
const SEED_STRIDE: u64 = 1_000_000_000;

/// A protocol with one bug, or with none.
pub struct Version<'a> {
    pub name: String,
    pub is_correct: bool,
    /// A failure counts only if its description contains one of these texts. Without any, every failure counts.
    pub symptoms: &'a [&'a str],
    pub search: Box<dyn Fn(RangeInclusive<u64>) -> Search<'static> + 'a>,
}

impl Version<'_> {
    fn shows(&self, failure: &Counterexample) -> bool {
        self.symptoms.is_empty() || self.symptoms.iter().any(|symptom| failure.reason.contains(symptom))
    }
}

/// The value of `--NAME=VALUE`. The last one counts, so that a user can override those of `cargo xtask bench`.
pub fn option(name: &str) -> Option<f64> {
    let value = std::env::args().rev().find_map(|word| Some(word.strip_prefix(&format!("--{name}="))?.to_string()))?;
    Some(value.parse().unwrap_or_else(|_| panic!("--{name} takes a number, not {value}")))
}

pub fn has_flag(flag: &str) -> bool {
    std::env::args().any(|word| word == flag)
}

/// Whether the filters select this name.
fn is_wanted(name: &str) -> bool {
    let filters = Vec::from_iter(std::env::args().skip(1).filter(|word| !word.starts_with("--")));
    filters.is_empty() || filters.iter().any(|filter| name.contains(filter))
}

/// How one search is made.
#[derive(Clone, Copy)]
struct Trial {
    is_guided: bool,
    seconds: f64,
    /// Selects the first seed.
    start: u64,
    shrinks: bool,
}

#[derive(Default)]
struct Outcome {
    failure: Option<Box<Counterexample>>,
    /// The time and the events until the failure or the end, without shrinking.
    seconds: f64,
    events: u64,
}

/// Searches on one thread, until a failure has a symptom of the version.
fn search(version: &Version<'_>, trial: Trial) -> Outcome {
    let mut outcome = Outcome::default();
    let mut seed = trial.start * SEED_STRIDE + 1;
    while outcome.failure.is_none() && outcome.seconds < trial.seconds {
        let (began, found_after, cancel) = (Instant::now(), OnceLock::new(), AtomicBool::new(false));
        let progress = |progress: Progress<'_>| {
            if let Progress::Shrinking { .. } = progress {
                found_after.get_or_init(|| began.elapsed());
                cancel.store(!trial.shrinks, Ordering::Relaxed);
            }
        };
        let search = (version.search)(seed..=(trial.start + 1) * SEED_STRIDE).guided(trial.is_guided).threads(1);
        let budget = Duration::from_secs_f64(trial.seconds - outcome.seconds);
        let findings = search.time_budget(Some(budget)).watch(progress, &cancel).run();
        outcome.seconds += found_after.get().copied().unwrap_or_else(|| began.elapsed()).as_secs_f64();
        outcome.events += findings.summary.events;
        match findings.finding {
            Some(Finding::Counterexample(failure)) if version.shows(&failure) => outcome.failure = Some(failure),
            Some(Finding::Counterexample(failure)) => {
                eprintln!("{}: another failure, in seed {}: {}", version.name, failure.settings.seed, failure.reason);
                seed = failure.settings.seed + 1;
            }
            Some(other) => panic!("{}: {other:?}", version.name),
            None if version.is_correct
                && let Some(why) = findings.inconclusive =>
            {
                panic!("{}: inconclusive: {why}", version.name)
            }
            None => break,
        }
    }
    outcome
}

/// Returns the cells with the median search, the number of finds and the slowest find. A miss counts as the slowest.
fn summarize(outcomes: &mut [Outcome]) -> [String; 3] {
    outcomes.sort_by_key(|it| (it.failure.is_none(), Duration::from_secs_f64(it.seconds)));
    let finds = outcomes.partition_point(|it| it.failure.is_some());
    let median = &outcomes[outcomes.len() / 2];
    let bound = if median.failure.is_some() { "" } else { "> " };
    [
        format!("{bound}{:.2} s, {}k", median.seconds, median.events / 1000),
        format!("{finds} of {}", outcomes.len()),
        outcomes[..finds].last().map_or_else(String::new, |slowest| format!("{:.1} s", slowest.seconds)),
    ]
}

/// Prints a bug's row. Returns the counterexample of its first search, if that was to be explained.
fn measure(version: &Version<'_>) -> Option<Box<Counterexample>> {
    let starts = option("starts").map_or(1, |starts| starts as u64).max(1);
    let explains = has_flag("--explain");
    let outcomes_of = |is_guided, seconds| {
        let trial = |start| Trial { is_guided, seconds, start, shrinks: explains && is_guided && start == 0 };
        Vec::from_iter((0..starts).map(|start| search(version, trial(start))))
    };
    let [unguided, ..] = option("unguided").map(|it| summarize(&mut outcomes_of(false, it))).unwrap_or_default();
    let mut guided = outcomes_of(true, option("seconds").unwrap_or(60.0));
    let explained = if explains { guided[0].failure.clone() } else { None };
    println!("| {} | {unguided} | {} |", version.name, summarize(&mut guided).join(" | "));
    explained
}

/// Searches a correct version, and returns whether it passes.
fn passes(version: &Version<'_>, seconds: f64) -> bool {
    let Outcome { failure, events, .. } = search(version, Trial { is_guided: true, seconds, start: 0, shrinks: true });
    match &failure {
        Some(failure) => println!("{}: seed {}: {failure}", version.name, failure.settings.seed),
        None => println!("{}: no alarm in {seconds} s and {}k events", version.name, events / 1000),
    }
    failure.is_none()
}

/// Removes the versions that the filters do not select.
///
/// # Panics
/// If none is left.
pub fn select(versions: &mut Vec<Version<'_>>) {
    let names = Vec::from_iter(versions.iter().map(|version| version.name.clone()));
    versions.retain(|version| is_wanted(&version.name));
    assert!(!versions.is_empty(), "no version matches; they are {}", names.join(", "));
}

/// Measures the versions that the filters select. Returns each explained counterexample with its version's name.
///
/// # Panics
/// If no version is selected, or a correct one fails.
pub fn run(mut versions: Vec<Version<'_>>) -> Vec<(String, Box<Counterexample>)> {
    select(&mut versions);
    let (correct, buggy): (Vec<_>, Vec<_>) = versions.into_iter().partition(|version| version.is_correct);

    println!("| Bug | Without guidance | Found after: time, events | Finds | Slowest find |\n|-|-|-|-|-|");
    let mut explained = Vec::new();
    for version in buggy {
        explained.extend(measure(&version).map(|failure| (version.name, failure)));
    }
    for (name, failure) in &explained {
        println!("\n{name}, seed {}: {failure}", failure.settings.seed);
    }

    println!();
    let seconds = option("correct").unwrap_or(60.0);
    let alarms = correct.iter().filter(|version| seconds > 0.0 && !passes(version, seconds)).count();
    assert_eq!(alarms, 0, "correct versions have raised an alarm");
    explained
}
