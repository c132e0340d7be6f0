//! `rumormill explore`: searches many seeds for a failure and shrinks it.

use std::sync::atomic::{AtomicU64, Ordering};

use clap::Command;
use rumormill_run::{Found, Search, Step, TRIES_MAX, Workbench};

use super::args::ExploreArgs;
use super::bar::Bar;
use super::interrupt::Interrupt;
use super::run::{chosen, meant};
use super::{CommandResult, Exit, check, output};

/// Runs an experiment with many seeds.
pub(crate) fn explore(args: &ExploreArgs, workbench: &Workbench, table: &Command) -> CommandResult {
    let order = chosen(&args.choice)?;
    let cores = || std::thread::available_parallelism().map_or(1, |cores| u32::try_from(cores.get()).unwrap_or(1));
    let threads = args.choice.threads.unwrap_or_else(cores).clamp(1, 256);
    let (interrupt, bar) = (Interrupt::listen(), Bar::new());
    let (first, last) = args.seeds;
    let tried = AtomicU64::new(0);
    let progress = |step| match step {
        Step::Tried { .. } => {
            let tried = tried.fetch_add(1, Ordering::Relaxed) + 1;
            bar.set(tried, (last - first).saturating_add(1), || format!("{} seeds tried", output::count(tried)));
        }
        Step::Shrinking { seed, tries, .. } => {
            bar.set(tries.into(), TRIES_MAX.into(), || format!("seed {seed} failed; {tries} smaller runs tried"));
        }
        _ => {}
    };
    let search = Search { seeds: first..=last, threads, folder: &args.failures, all: false };
    let found = workbench.explore(&order, &search, progress, interrupt.flag());
    bar.clear();
    let found = found.map_err(|problems| meant(problems, table))?;
    if args.json.json {
        output::json(&found);
    } else if let Some(failure) = &found.failure {
        let (seed, outcome) = (failure.seed, output::outcome(failure.outcome));
        output::line(&format!(
            "seed {} ends as {outcome}; {} before it completed",
            output::strong(&seed.to_string()),
            output::plural(found.held, "seed")
        ));
        failure.violation.iter().for_each(check::violation);
        failure.error.iter().for_each(|error| output::line(error));
        let minimal = if failure.minimal { "nothing smaller fails" } else { "a smaller one may fail too" };
        let (peers, faults) =
            (output::plural(failure.peers.into(), "peer"), output::plural(failure.faults as u64, "fault"));
        let tries = failure.tries;
        output::line(&format!("the smallest run found has {peers} and {faults} ({tries} tried; {minimal})"));
        output::line(&format!("it is kept; run it with\n\n    rumormill run {} --seed {seed}", failure.file.display()));
    } else if let Some(found) = &found.nondeterminism {
        output::line(&format!("seed {}: {}", output::strong(&found.seed.to_string()), found.text));
    } else {
        summary(&found);
    }
    match found.failure {
        _ if found.cancelled || interrupt.is_asked() => Ok(Exit::Interrupted),
        Some(_) => Ok(Exit::Failed),
        None if found.nondeterminism.is_some() => Ok(Exit::Failed),
        None => Ok(Exit::Success),
    }
}

/// Says what a search without a failure has shown, and what not.
fn summary(found: &Found) {
    output::line(&format!("{} completed", output::plural(found.held, "seed")));
    if found.checked.is_empty() {
        output::line("no property was checked; add --check all");
    } else {
        output::line(&format!("checked: {}", found.checked.join(", ")));
    }
    let (planned, missed) = (found.faults_planned, found.faults_planned.saturating_sub(found.faults_applied));
    if missed > 0 {
        let (missed, planned) = (output::count(missed), output::plural(planned, "planned fault"));
        output::line(&format!("{missed} of {planned} never happened, because the runs ended first"));
    }
}
