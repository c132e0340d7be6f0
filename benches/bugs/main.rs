//! Measures how long each search strategy takes to find each known bug, and checks for false positives.
//!
//! Usage: `cargo xtask bench bugs [FILTER..] [OPTION..]`. A filter is part of a name such as `raft/forgets-votes`.
//!
//! | Option | Meaning |
//! |-|-|
//! | `--guided=S` | the seconds that one default search may take; 60 by default |
//! | `--random=S`, `--listed=S` | also search for S seconds without guidance, or with a fixed list of faults |
//! | `--correct=S` | the seconds for which each correct version is searched; 60 by default |
//! | `--starts=N` | take the median of N searches from different seeds |
//! | `--explain` | print each counterexample |
//! | `--save` | write it to `counterexamples/`, from where the tests replay the bugs that are slow to find |
//! | `--deep` | search for the bugs of `benches/deep` instead |
//! | `--sessions` | search the correct versions over links with sessions |
//! | `--exhaustive=S` | instead check each version exhaustively for S seconds |

mod catalogue;

use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use rumormill_core::plan::Fault;
use rumormill_search::{Counterexample, Exhaustive, Finding, Progress, Verdict};

use catalogue::{Strategy, System, counterexample_file, deep_systems, systems};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// The offset between the seed ranges of consecutive searches for one bug.
const SEED_STRIDE: u64 = 1_000_000_000;

/// The value of `--NAME=VALUE`. The last one counts, so that a user can override those of `cargo xtask bench`.
fn option(name: &str) -> Option<f64> {
    let value = std::env::args().rev().find_map(|word| Some(word.strip_prefix(&format!("--{name}="))?.to_string()))?;
    Some(value.parse().unwrap_or_else(|_| panic!("--{name} takes a number, not {value}")))
}

/// One search that found its bug.
struct Hit {
    seconds: f64,
    events: u64,
    /// The number of seeds that the search needed.
    seeds: u64,
    /// The formatted table cells that describe the shrunk counterexample; `None` if it was not shrunk.
    shrunk: Option<String>,
}

/// Runs one search. If it finds no bug, the error holds the number of events simulated. Only the first guided search
/// for a bug shrinks its counterexample.
fn search(system: &System, bug: &str, strategy: Strategy, start: u64, budget: f64) -> Result<Hit, u64> {
    let search = system.search(bug, strategy, start * SEED_STRIDE + 1..=(start + 1) * SEED_STRIDE);
    let (began, found, cancel) = (Instant::now(), OnceLock::new(), AtomicBool::new(false));
    let progress = |progress: Progress<'_>| {
        if let Progress::Shrinking { .. } = progress {
            found.get_or_init(|| began.elapsed());
            cancel.store(strategy != Strategy::Guided || start > 0, Ordering::Relaxed);
        }
    };
    let findings = search.time_budget(Some(Duration::from_secs_f64(budget))).watch(progress, &cancel).run();
    let shrinking = found.get().map_or(0.0, |found| (began.elapsed() - *found).as_secs_f64());
    let counterexample = match findings.finding {
        Some(Finding::Counterexample(counterexample)) => counterexample,
        Some(other) => panic!("{}/{bug}: {other:?}", system.name),
        None => return Err(findings.summary.events),
    };
    if bug == "none" || std::env::args().any(|word| word == "--explain") {
        println!("seed {}: {counterexample}", counterexample.settings.seed);
    }
    if !findings.is_cancelled && std::env::args().any(|word| word == "--save") {
        let file = counterexample_file(system.name, bug);
        std::fs::write(&file, &counterexample.json).unwrap_or_else(|error| panic!("{}: {error}", file.display()));
    }
    let faults = counterexample.settings.plan.faults.iter().filter(|timed| timed.fault != Fault::Wait).count();
    let Counterexample { settings, story, .. } = &*counterexample;
    let shrunk = (!findings.is_cancelled).then(|| {
        let all = if story.is_sufficient { ", sufficient" } else { "" };
        let missed = if system.shows_cause(settings, story) { "" } else { ", cause missed" };
        format!(" {}, {faults} | {}{all}{missed} | {shrinking:.1} s |", settings.peers, story.steps.len())
    });
    let seconds = found.get().map_or(0.0, Duration::as_secs_f64);
    Ok(Hit { seconds, events: findings.summary.events, seeds: findings.summary.seeds + 1, shrunk })
}

/// Returns the upper median over `starts` searches. A search without a value counts as infinite.
fn median(values: impl Iterator<Item = f64>, starts: u64) -> Option<f64> {
    let mut values: Vec<f64> = values.collect();
    values.sort_by(f64::total_cmp);
    values.get(starts as usize / 2).copied()
}

/// Prints one table cell, and returns the median number of events, or a lower bound for it.
fn measure(system: &System, bug: &str, strategy: Strategy, budget: f64, starts: u64) -> f64 {
    let (mut hits, mut misses) = (Vec::new(), Vec::new());
    // Stop once half of the searches have missed the bug, because the median then exceeds the budget.
    while ((hits.len() + misses.len()) as u64) < starts && (misses.len() as u64) < starts.div_ceil(2) {
        match search(system, bug, strategy, (hits.len() + misses.len()) as u64, budget) {
            Ok(hit) => hits.push(hit),
            Err(events) => misses.push(events),
        }
    }
    let of = |value: fn(&Hit) -> f64| median(hits.iter().map(value), starts);
    let Some((seconds, events)) = of(|hit| hit.seconds).zip(of(|hit| hit.events as f64)) else {
        let events = misses.into_iter().min().unwrap_or_default() as f64;
        print!(" > {budget} s, > {:.0}k |", events / 1e3);
        return events;
    };
    let missed = if misses.is_empty() { String::new() } else { format!(" ({} missed)", misses.len()) };
    print!(" {seconds:.2} s, {:.0}k{missed} |", events / 1e3);
    if strategy == Strategy::Guided {
        print!(" {:.1} s |", hits.iter().map(|hit| hit.seconds).fold(0.0, f64::max));
        print!(" {} |", hits[0].seeds);
        hits[0].shrunk.iter().for_each(|cells| print!("{cells}"));
    }
    events
}

/// Prints what an exhaustive check with the default budgets finds or proves.
fn check_exhaustively(system: &System, bug: &str, seconds: f64) {
    let (began, check) = (Instant::now(), Exhaustive::of(system.search(bug, Strategy::Random, 0..=0)));
    let result = match check.time_budget(Duration::from_secs_f64(seconds)).memory_limit(8 << 30).run() {
        Ok(Verdict { violation: Some(path), unfinished: Some((extent, _)), counterexample, peers, .. }) => {
            let timing = if counterexample.is_some() { "" } else { ", without a real timing" };
            let steps = path.steps.len();
            format!("{peers} peers violate {} in {steps} steps with {}{timing}", path.property, extent.budgets)
        }
        Ok(verdict) if bug == "none" => format!("\n{verdict}"),
        Ok(verdict) => {
            format!("not found with {} peers, in {} sets of budgets", verdict.peers, verdict.completed.len())
        }
        Err(error) => error.to_string(),
    };
    println!("{}/{bug} after {:.1} s: {result}", system.name, began.elapsed().as_secs_f64());
}

fn main() {
    let filters: Vec<String> = std::env::args().skip(1).filter(|word| !word.starts_with("--")).collect();
    let is_wanted = |name: &str| filters.is_empty() || filters.iter().any(|filter| name.contains(filter));
    let is_deep = std::env::args().any(|word| word == "--deep");
    let systems = if is_deep { deep_systems() } else { systems() };
    let versions = systems.iter().flat_map(|it| it.bugs.iter().chain(&["none"]).map(move |bug| (it, bug)));
    let wanted: Vec<_> = versions.filter(|(system, bug)| is_wanted(&format!("{}/{bug}", system.name))).collect();
    assert!(!wanted.is_empty(), "no bug matches {filters:?}; docs/results/figures.md has their names");
    if let Some(seconds) = option("exhaustive") {
        return wanted.into_iter().for_each(|(system, bug)| check_exhaustively(system, bug, seconds));
    }
    let budget = |name| option(name).unwrap_or(0.0);
    let strategies = [
        (Strategy::Listed, if is_deep { 0.0 } else { budget("listed") }),
        (Strategy::Random, budget("random")),
        (Strategy::Guided, option("guided").unwrap_or(60.0)),
    ];
    let starts = option("starts").map_or(1, |starts| starts as u64).max(1);
    println!("Median time and events to find a bug, over {starts} starting seeds\n");
    println!(
        "| bug | listed faults | unguided nemesis | default | slowest | seeds | shrunk: peers, faults | steps | shrinking |\n|-|-|-|-|-|-|-|-|-|"
    );
    let (mut events, mut has_alarm) = (Vec::new(), false);
    for system in &systems {
        for bug in system.bugs.iter().filter(|bug| is_wanted(&format!("{}/{bug}", system.name))) {
            print!("| {}/{bug} |", system.name);
            let [listed, random, guided] = strategies.map(|(strategy, budget)| {
                if budget == 0.0 {
                    print!(" |");
                    return None;
                }
                Some(measure(system, bug, strategy, budget, starts))
            });
            events.push([listed, random, guided].map(|events| events.unwrap_or(f64::NAN)));
            println!();
        }
    }
    events.sort_by(|one, other| other[1].total_cmp(&one[1]));
    let hardest = &events[..events.len().div_ceil(3)];
    let total = |strategy: usize| hardest.iter().map(|events| events[strategy]).sum::<f64>();
    let typical = median(hardest.iter().map(|events| events[2] / events[1]), hardest.len() as u64);
    if let Some(typical) = typical.filter(|ratio| ratio.is_finite()) {
        let (count, overall) = (hardest.len(), total(2) / total(1));
        println!(
            "\nGuided events over random events on the {count} hardest bugs: {overall:.2} in total, {typical:.2} in the median"
        );
    }
    for system in systems.iter().filter(|system| is_wanted(&format!("{}/none", system.name))) {
        let (seconds, threads) =
            (option("correct").unwrap_or(60.0), std::thread::available_parallelism().map_or(1, usize::from));
        let has_sessions = std::env::args().any(|word| word == "--sessions");
        match search(system, "none", if has_sessions { Strategy::Sessions } else { Strategy::Guided }, 0, seconds) {
            Ok(_) => has_alarm = true,
            Err(events) => {
                let rate = events as f64 / seconds / threads as f64 / 1e6;
                println!(
                    "{}/none: no alarm in {seconds} s, at {rate:.2} million events a second on each core",
                    system.name
                );
            }
        }
    }
    assert!(!has_alarm, "a correct version raised an alarm");
}
