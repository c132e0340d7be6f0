//! `rumormill explore`: searches many seeds for a failure and shrinks it.

use std::sync::atomic::{AtomicU64, Ordering};

use clap::Command;
use rumormill_run::{Effort, Failure, Found, Search, Step, TRIES_MAX, Workbench};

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
    let (first, last) = args.seeds.unwrap_or((1, if args.time_budget.is_some() { u64::MAX } else { 100 }));
    let began = std::time::Instant::now();
    let tried = AtomicU64::new(0);
    let progress = |step| match step {
        Step::Tried { .. } => {
            let tried = tried.fetch_add(1, Ordering::Relaxed) + 1;
            let (done, all) = match args.time_budget {
                Some(budget) => (began.elapsed().as_millis() as u64, budget.as_millis() as u64),
                None => (tried, (last - first).saturating_add(1)),
            };
            bar.set(done, all, || format!("{} seeds tried", output::count(tried)));
        }
        Step::Shrinking { seed, tries, .. } => {
            bar.set(tries.into(), TRIES_MAX.into(), || format!("seed {seed} failed; {tries} smaller runs tried"));
        }
        _ => {}
    };
    workbench.gallery.find(&order.experiment).iter().for_each(|it| super::run::print_notes(it, &order.values));
    let search = Search { seeds: first..=last, threads, folder: &args.failures, all: false };
    let mut effort = Effort::default();
    (effort.time_budget, effort.is_guided) = (args.time_budget, !args.no_guidance);
    let found = workbench.explore_with(&order, &search, effort, progress, interrupt.flag());
    bar.clear();
    let found = found.map_err(|problems| meant(problems, table))?;
    if args.json.json {
        output::json(&found);
    } else if let Some(failure) = &found.failure {
        counterexample(failure, found.held);
    } else if let Some(found) = &found.nondeterminism {
        output::line(&format!("seed {}: {}", output::strong(&found.seed.to_string()), found.text));
    } else {
        summary(&found);
    }
    match found.failure {
        _ if found.cancelled || interrupt.is_asked() => Ok(Exit::Interrupted),
        Some(_) => Ok(Exit::Failed),
        None if found.nondeterminism.is_some() => Ok(Exit::Failed),
        None if found.held == 0 => {
            Err(super::Failure::Run(anyhow::anyhow!("nothing was checked: no run ended in time; raise --time-budget")))
        }
        None => Ok(Exit::Success),
    }
}

/// Prints a failure, its explanation, and how to run it again.
fn counterexample(failure: &Failure, held: u64) {
    let (seed, outcome) = (output::strong(&failure.seed.to_string()), output::outcome(failure.outcome));
    output::line(&format!("seed {seed}: {outcome}; {} completed before it", output::plural(held, "seed")));
    failure.violation.iter().for_each(check::violation);
    failure.error.iter().for_each(|error| output::line(error));
    let size = |size: rumormill_run::Size| {
        format!("{} and {}", output::plural(size.peers.into(), "peer"), output::plural(size.faults as u64, "fault"))
    };
    let end = if failure.minimal { "a local minimum" } else { "stopped early" };
    output::line(&format!(
        "shrunk from {} to {} in {} runs ({end}):\n",
        size(failure.was),
        size(failure.now),
        failure.tries
    ));
    failure.explanation.iter().for_each(|line| output::line(line));
    // As this program was started: a user's crate is not installed as `rumormill`.
    let program = std::env::args_os().next().unwrap_or_else(|| "rumormill".into());
    let (program, file) = (shell_word(&program.to_string_lossy()), shell_word(&failure.file.to_string_lossy()));
    output::line(&format!("\nrun it again with\n\n    {program} run {file}\n"));
    if !failure.test.is_empty() {
        output::line(&format!("or keep it as a test:\n\n    {}", failure.test));
    }
}

fn shell_word(text: &str) -> String {
    let is_plain = text.chars().all(|letter| letter.is_alphanumeric() || "/._-+".contains(letter));
    if is_plain { text.into() } else { format!("'{}'", text.replace('\'', r"'\''")) }
}

/// Says what a search without a failure has shown, and what not.
fn summary(found: &Found) {
    let branches = Some(found.summary.branches).filter(|branches| *branches > 0);
    let branches = branches.map(|count| format!(" and {} branches", output::count(count))).unwrap_or_default();
    output::line(&format!("{}{branches} completed", output::plural(found.held, "seed")));
    if found.checked.is_empty() {
        output::line("no property was checked; add --check all");
    } else {
        output::line(&format!("checked: {}", found.checked.join(", ")));
        output::line(&format!("{}; {}", output::plural(found.summary.events, "event"), found.summary.coverage()));
    }
    let (planned, missed) = (found.faults_planned, found.faults_planned.saturating_sub(found.faults_applied));
    if missed > 0 {
        let (missed, planned) = (output::count(missed), output::plural(planned, "planned fault"));
        output::line(&format!(
            "{missed} of {planned} never happened: the run ended first, or the role or moment did not occur"
        ));
    }
}
