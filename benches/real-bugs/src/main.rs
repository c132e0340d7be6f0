//! Searches unmodified published libraries for their known bugs, and checks that the fixed versions raise no such alarm.

mod catalogue;
mod raft;
mod replica;
#[cfg(test)]
mod tests;
mod versions;

use std::process::ExitCode;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};

use rumormill_search::{Finding, Progress, Search};
use rumormill_sim::Settings;
use rustix::time::{ClockId, clock_gettime};

use catalogue::{BUGS, Bug, LATEST, Version};

const USAGE: &str = "\
usage: cargo run --release -- [NUMBER..] [--seconds=S] [--fixed=S] [--seed=N] [--explain]
       cargo run --release -- --hunt=LIBRARY [--seconds=S] [--seed=N] [--explain]
  NUMBER       search only for these bugs, 1 to 7
  --seconds=S  the CPU seconds for each buggy version (120)
  --fixed=S    the CPU seconds for each fixed version (20); 0 skips these versions
  --hunt=LIBRARY  search the latest version of omnipaxos, noraft, raft or foca for S seconds, and list its failures
  --seed=N     the first seed (1)
  --explain    shrink and explain each failure, which is not counted as search time";

struct Options {
    numbers: Vec<u32>,
    seconds: f64,
    fixed_seconds: f64,
    seed: u64,
    explain: bool,
    /// The index in `LATEST` of the library to search instead of the known bugs.
    hunt: Option<usize>,
}

fn parse(arguments: impl Iterator<Item = String>) -> Result<Options, String> {
    let mut options =
        Options { numbers: Vec::new(), seconds: 120.0, fixed_seconds: 20.0, seed: 1, explain: false, hunt: None };
    for argument in arguments {
        let invalid = || format!("invalid argument {argument:?}\n{USAGE}");
        let seconds = |text: &str| text.parse().ok().filter(|seconds| *seconds >= 0.0).ok_or_else(invalid);
        match argument.split_once('=') {
            Some(("--seconds", text)) => options.seconds = seconds(text)?,
            Some(("--fixed", text)) => options.fixed_seconds = seconds(text)?,
            Some(("--seed", text)) => {
                options.seed = text.parse().ok().filter(|seed| *seed < 1 << 62).ok_or_else(invalid)?
            }
            Some(("--hunt", library)) => {
                let is_named = |((name, _), _): &(Version, _)| name.split(' ').next() == Some(library);
                options.hunt = Some(LATEST.iter().position(is_named).ok_or_else(invalid)?);
            }
            None if argument == "--explain" => options.explain = true,
            _ => {
                let bug = BUGS.iter().find(|bug| bug.number.to_string() == argument);
                options.numbers.push(bug.ok_or_else(invalid)?.number);
            }
        }
    }
    Ok(options)
}

fn cpu_seconds() -> f64 {
    let time = clock_gettime(ClockId::ProcessCPUTime);
    time.tv_sec as f64 + time.tv_nsec as f64 / 1e9
}

/// The result of searching one version for one bug.
#[derive(Default)]
struct Outcome {
    /// The seed and the description of the bug's failure, if it was found.
    found: Option<(u64, String)>,
    /// The failures that do not have the bug's symptoms. The search continues after them with the next seed.
    others: Vec<(u64, String)>,
    events: u64,
    seconds: f64,
}

/// Runs the default search on one thread until a failure has one of the symptoms, or for `budget` CPU seconds.
fn search(
    (name, subject): Version,
    settings: fn(u64) -> Settings,
    symptoms: &[&str],
    budget: f64,
    options: &Options,
) -> Result<Outcome, String> {
    let (mut outcome, mut seed) = (Outcome::default(), options.seed);
    while outcome.found.is_none() && outcome.seconds < budget {
        let (began, failed, cancel) = (cpu_seconds(), OnceLock::new(), AtomicBool::new(false));
        let progress = |progress: Progress<'_>| {
            let is_over = if let Progress::Shrinking { .. } = progress {
                failed.get_or_init(cpu_seconds);
                !options.explain
            } else {
                outcome.seconds + cpu_seconds() - began >= budget
            };
            cancel.store(is_over, Ordering::Relaxed);
        };
        let findings = Search::of(subject(), seed..=1 << 63, settings).threads(1).watch(progress, &cancel).run();
        outcome.seconds += failed.get().copied().unwrap_or_else(cpu_seconds) - began;
        outcome.events += findings.summary.events;
        match (findings.finding, findings.inconclusive) {
            (Some(Finding::Counterexample(failure)), _) => {
                if options.explain {
                    eprintln!("{name}, seed {}: {failure}\n", failure.settings.seed);
                }
                seed = failure.settings.seed + 1;
                if symptoms.iter().any(|symptom| failure.reason.contains(symptom)) {
                    outcome.found = Some((failure.settings.seed, failure.reason));
                } else {
                    outcome.others.push((failure.settings.seed, failure.reason));
                }
            }
            (Some(Finding::Nondeterminism { seed, text } | Finding::Invalid { seed, text }), _) => {
                return Err(format!("{name}, seed {seed}: {text}"));
            }
            (None, Some(why)) if outcome.others.is_empty() => return Err(format!("{name}: inconclusive: {why}")),
            (None, _) => {}
        }
    }
    Ok(outcome)
}

/// Prints a table and then the failures. Returns whether every bug was found, and only in its buggy version.
fn run(options: &Options) -> Result<bool, String> {
    let (mut has_passed, mut failures) = (true, String::new());
    println!("| bug | version | result | events | CPU s | other failures |\n|-|-|-|-|-|-|");
    for bug in BUGS.iter().filter(|bug| options.numbers.is_empty() || options.numbers.contains(&bug.number)) {
        let fixed = bug.fixed.filter(|_| options.fixed_seconds > 0.0).map(|it| (it, options.fixed_seconds, false));
        for (version, budget, is_buggy) in [(bug.buggy, options.seconds, true)].into_iter().chain(fixed) {
            let Outcome { found, others, events, seconds } =
                search(version, bug.settings, bug.symptoms, budget, options)?;
            let result = match (is_buggy, found.is_some()) {
                (true, true) => "found",
                (true, false) => "MISSED",
                (false, true) => "ALARM",
                (false, false) => "no such alarm",
            };
            has_passed &= is_buggy == found.is_some();
            let (Bug { number, effect, .. }, name) = (bug, version.0);
            println!("| {number}: {effect} | {name} | {result} | {events} | {seconds:.2} | {} |", others.len());
            for (seed, reason) in found.iter().chain(others.iter().take(3)) {
                failures += &format!("\n{number}: {name}, seed {seed}: {reason}\n");
            }
        }
    }
    print!("{failures}");
    Ok(has_passed)
}

/// Searches a library for the whole time, prints every failure, and returns whether there was none.
fn hunt((version, settings): (Version, fn(u64) -> Settings), options: &Options) -> Result<bool, String> {
    let Outcome { others, events, seconds, .. } = search(version, settings, &[], options.seconds, options)?;
    if events == 0 {
        return Err(format!("{}: nothing was searched; give --seconds a value above 0", version.0));
    }
    others.iter().for_each(|(seed, reason)| println!("seed {seed}: {reason}"));
    println!("{}: {} failures in {events} events and {seconds:.0} CPU seconds", version.0, others.len());
    Ok(others.is_empty())
}

fn main() -> ExitCode {
    match parse(std::env::args().skip(1))
        .and_then(|options| options.hunt.map_or_else(|| run(&options), |index| hunt(LATEST[index], &options)))
    {
        Ok(has_passed) => ExitCode::from(u8::from(!has_passed)),
        Err(error) => {
            eprintln!("{error}");
            ExitCode::from(2)
        }
    }
}
