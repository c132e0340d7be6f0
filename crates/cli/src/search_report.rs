//! Prints the progress and result of a local or sharded search.

use rumormill_core::property::{label, labels};
use rumormill_run::{Cause, Failure, Found, Step, TRIES_MAX};
pub(crate) use rumormill_sim::search::shell_word;

use super::bar::Bar;
use super::exit::INCONCLUSIVE;
use super::interrupt::Interrupt;
use super::{CommandResult, Exit, JsonArgs, output, run_report};

pub(crate) fn show_shrinking(bar: &Bar, step: Step) {
    if let Step::Shrinking { seed, tries, was, now } = step {
        bar.set(tries.into(), TRIES_MAX.into(), || {
            let (faults, peers) =
                (output::plural(now.faults as u64, "fault"), output::plural(now.peers.into(), "peer"));
            format!("seed {seed} failed; {faults} (from {}) and {peers} after {tries} runs", was.faults)
        });
    }
}

pub(crate) fn report(found: &Found, json: JsonArgs, interrupt: &Interrupt) -> CommandResult {
    let has_several = found.causes.iter().map(|cause| cause.count).sum::<u64>() > 1;
    for Cause { cause, location, count, seeds, .. } in found.causes.iter().filter(|_| has_several && !json.json) {
        let (more, seeds) = (if *count > seeds.len() as u64 { ", …" } else { "" }, seeds.iter().map(u64::to_string));
        let seeds = seeds.collect::<Vec<_>>().join(", ");
        let location = location.as_ref().map(|location| format!(" at {location}")).unwrap_or_default();
        output::line(&format!(
            "{}{location}: {} ({seeds}{more})",
            output::strong(label(cause)),
            output::plural(*count, "seed")
        ));
    }
    if json.json {
        output::json(found);
    } else if let Some(failure) = &found.failure {
        counterexample(failure, found, has_several);
    } else if let Some(found) = &found.nondeterminism {
        output::line(&format!("seed {}: {}", output::strong(&found.seed.to_string()), found.text));
    } else {
        summary(found);
    }
    found.unsaved.iter().for_each(|problem| print_unsaved(problem));
    found.snapshot_obstacles.iter().for_each(|text| output::note(text));
    match found.failure {
        _ if found.cancelled || interrupt.is_asked() => Ok(Exit::Interrupted),
        Some(_) => Ok(Exit::Failed),
        None if found.nondeterminism.is_some() => Ok(Exit::Failed),
        None => {
            let exit = found.inconclusive.as_ref().map_or(Ok(Exit::Success), |why| inconclusive(&why.text, json));
            found.storm.iter().filter(|_| !json.json).for_each(|file| print_saved(file, ""));
            exit
        }
    }
}

fn inconclusive(why: &str, json: JsonArgs) -> CommandResult {
    let print = if json.json { output::note } else { output::line };
    print(&format!("{}: {why}", output::strong("inconclusive")));
    Ok(INCONCLUSIVE)
}

/// Prints a failure, its explanation, and how to run it again.
fn counterexample(failure: &Failure, found: &Found, has_several: bool) {
    let (seed, outcome) = (output::strong(&failure.seed.to_string()), output::outcome(failure.outcome));
    // With --keep-going, the count of completed seeds also includes those after the failing seed.
    let before = if has_several { "" } else { " before it" };
    output::line(&match failure.branched_at_s {
        Some(time) => format!(
            "seed {seed}: {outcome} in a branch with other faults from {} on; the search had completed {}",
            output::seconds(time),
            runs(found)
        ),
        None => format!("seed {seed}: {outcome}; {} completed{before}", output::plural(found.held, "seed")),
    });
    failure.violation.iter().for_each(|violation| run_report::violation(violation, &failure.names));
    failure.error.iter().for_each(|error| output::line(error));
    // Show the original count only if shrinking reduced it: expanding a fault rate into single faults can raise it.
    let size = |now: usize, was: usize, noun| {
        output::plural(now as u64, noun) + &if was > now { format!(" (from {was})") } else { String::new() }
    };
    let end = if failure.minimal { "a local minimum" } else { "stopped early" };
    output::line(&format!(
        "shrunk to {} and {} in {} runs ({end})\n",
        size(failure.now.peers as usize, failure.was.peers as usize, "peer"),
        size(failure.now.faults, failure.was.faults, "fault"),
        failure.tries
    ));
    failure.explanation.iter().for_each(|line| output::line(line));
    if found.unsaved.is_some() {
        return;
    }
    if failure.has_hosts {
        print_tools(&failure.file);
    }
    print_saved(&failure.file, &failure.test);
}

/// Prints why a finding, which has been printed, has no file.
pub(crate) fn print_unsaved(problem: &str) {
    output::note(&format!("error: the failure is not saved: {problem}. Choose another folder with --failures"));
}

/// Prints how to look inside the hosts of a saved or recorded failure.
pub(crate) fn print_tools(failure: &std::path::Path) {
    let (program, failure) = (program(), shell_word(&failure.to_string_lossy()));
    output::line(&format!("\nlook inside with\n\n    {program} logs {failure}\n    {program} debug {failure} HOST"));
}

/// Prints how to run a saved failure again.
pub(crate) fn print_saved(file: &std::path::Path, test: &str) {
    let (program, file) = (program(), shell_word(&file.to_string_lossy()));
    output::line(&format!("\nrun it again with\n\n    {program} run {file}\n"));
    if !test.is_empty() {
        output::line(&format!("or keep it as a test:\n\n    {test}"));
    }
}

/// Returns the shell-quoted `argv[0]`, because a user's own binary may not be named `rumormill`.
pub(crate) fn program() -> String {
    shell_word(&std::env::args_os().next().unwrap_or_else(|| "rumormill".into()).to_string_lossy())
}

/// Formats the number of completed seeds and branches.
fn runs(found: &Found) -> String {
    let branches = Some(found.summary.branches).filter(|branches| *branches > 0);
    let branches = branches.map(|count| format!(" and {} branches", output::count(count))).unwrap_or_default();
    output::plural(found.held, "seed") + &branches
}

/// Prints the coverage of a search that found no failure.
fn summary(found: &Found) {
    output::line(&format!("{} completed", runs(found)));
    if !found.checked.is_empty() {
        output::line(&format!("checked: {}", labels(&found.checked)));
    }
    found.summary.exercised().lines().for_each(output::line);
    let (planned, missed) = (found.faults_planned, found.faults_planned.saturating_sub(found.faults_applied));
    if missed > 0 {
        let (missed, planned) = (output::count(missed), output::plural(planned, "planned fault"));
        output::line(&format!(
            "{missed} of {planned} never happened: the run ended first, or the role or moment did not occur"
        ));
    }
}
