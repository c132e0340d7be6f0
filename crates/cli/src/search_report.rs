//! Prints the progress and result of a local or sharded search.

mod page;
mod progress;
mod row_command;
mod table;

use rumormill_core::property::{label, labels};
use rumormill_run::{Cause, Failure, Found, Step, TRIES_MAX, Table, Workbench};
pub(crate) use rumormill_sim::search::shell_word;

use super::bar::Bar;
use super::cluster::args::ReportArgs;
use super::exit::INCONCLUSIVE;
use super::interrupt::Interrupt;
use super::{CommandResult, Exit, JsonArgs, output, run_report};
pub(crate) use progress::SearchBar;
pub(crate) use row_command::RowCommand;

pub(crate) fn show_shrinking(bar: &Bar, step: Step) {
    if let Step::Shrinking { seed, tries, was, now } = step {
        bar.set(tries.into(), TRIES_MAX.into(), || {
            let (faults, peers) =
                (output::plural(now.faults as u64, "fault"), output::plural(now.peers.into(), "peer"));
            format!("seed {seed} failed; {faults} (from {}) and {peers} after {tries} runs", was.faults)
        });
    }
}

/// Presents the result of a search.
pub(crate) struct Reporter<'a> {
    /// What was searched.
    pub(crate) title: &'a str,
    pub(crate) command: RowCommand,
    pub(crate) args: &'a ReportArgs,
    pub(crate) workbench: &'a Workbench,
    pub(crate) interrupt: &'a Interrupt,
}

impl Reporter<'_> {
    pub(crate) fn report(&self, found: &Found) -> CommandResult {
        found.snapshot_obstacles.iter().for_each(|text| output::note(text));
        if self.args.json.json {
            self.print_json(found);
        } else {
            found.table.iter().for_each(|table| self.print_table(table));
            print_result(found);
        }
        found.unsaved.iter().for_each(|problem| print_unsaved(problem));
        let exit = conclude(found, self.args.json, self.interrupt);
        if let Some(path) = &self.args.report {
            self.write_page(found, path)?;
        }
        exit
    }

    fn print_json(&self, found: &Found) {
        let Some(table) = &found.table else { return output::json(found) };
        let mut document = serde_json::json!(found);
        for (index, row) in table.rows.iter().enumerate() {
            document["table"]["rows"][index]["command"] = self.command.of(table, row).into();
        }
        output::json(&document);
    }

    fn print_table(&self, table: &Table) {
        let failing = table.rows.iter().find(|row| row.failure.is_some());
        // The first row has no fault, and so makes a poor example.
        let Some(example) = failing.or(table.rows.get(1)).or(table.rows.first()) else { return };
        table::print(table);
        output::line(&format!("replay a row by its fault, as in\n\n    {}\n", self.command.of(table, example)));
    }
}

fn has_several_failures(found: &Found) -> bool {
    found.causes.iter().map(|cause| cause.count).sum::<u64>() > 1
}

fn print_result(found: &Found) {
    for Cause { cause, location, count, seeds, .. } in found.causes.iter().filter(|_| has_several_failures(found)) {
        let (more, seeds) = (if *count > seeds.len() as u64 { ", …" } else { "" }, seeds.iter().map(u64::to_string));
        let seeds = seeds.collect::<Vec<_>>().join(", ");
        let location = location.as_ref().map(|location| format!(" at {location}")).unwrap_or_default();
        output::line(&format!(
            "{}{location}: {} ({seeds}{more})",
            output::strong(label(cause)),
            output::plural(*count, "seed")
        ));
    }
    output::line(&headline(found));
    untried(found).iter().for_each(|text| output::line(text));
    match &found.failure {
        Some(failure) => counterexample(failure, found),
        None if found.nondeterminism.is_none() => summary(found),
        None => {}
    }
}

/// Returns the exit code, and says why if the search is inconclusive.
fn conclude(found: &Found, json: JsonArgs, interrupt: &Interrupt) -> CommandResult {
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

/// Says in one line what has failed, or what has completed.
fn headline(found: &Found) -> String {
    let rows = found.table.as_ref().map_or(&[][..], |table| &table.rows);
    let all_rows = output::plural(rows.len() as u64, "row");
    match (&found.failure, &found.nondeterminism) {
        (Some(Failure { row: Some(fault), outcome, .. }), _) => {
            let fault = output::strong(if fault == "none" { "without any fault" } else { fault });
            let failing = rows.iter().filter(|row| row.failure.is_some()).count();
            format!("{fault}: {}; {failing} of {all_rows} failed", output::outcome(*outcome))
        }
        (Some(failure), _) => failing_seed(failure, found),
        (None, Some(found)) => format!("seed {}: {}", output::strong(&found.seed.to_string()), found.text),
        (None, None) if found.table.is_none() => format!("{} completed", runs(found)),
        (None, None) => {
            let failing = rows.iter().filter(|row| row.failure.is_some()).count();
            let completed = format!("{all_rows} completed, and {} with random faults", runs(found));
            match (found.cancelled, &found.inconclusive) {
                (true, _) if failing > 0 => {
                    format!("{}: {failing} of {all_rows} failed", output::strong("interrupted"))
                }
                (true, _) => format!("{}: {completed}", output::strong("interrupted")),
                (false, None) => format!("{}: {completed}", console::style("passed").green().bold()),
                (false, Some(_)) => completed,
            }
        }
    }
}

/// Counts the rows that the table lacks.
fn untried(found: &Found) -> Option<String> {
    let table = found.table.as_ref().filter(|table| !table.untried.is_empty())?;
    let is_out_of_time =
        !found.cancelled && found.inconclusive.is_none() && table.rows.iter().all(|row| row.failure.is_none());
    let advice = if is_out_of_time { "; raise --time-budget" } else { "" };
    let rows = output::plural(table.untried.len() as u64, "more row");
    Some(format!("{rows} not tried, such as `{}`{advice}", table.untried[0]))
}

fn failing_seed(failure: &Failure, found: &Found) -> String {
    let (seed, outcome) = (output::strong(&failure.seed.to_string()), output::outcome(failure.outcome));
    // With --keep-going, the count of completed seeds also includes those after the failing seed.
    let before = if has_several_failures(found) { "" } else { " before it" };
    match failure.branched_at_s {
        Some(time) => format!(
            "seed {seed}: {outcome} in a branch with other faults from {} on; the search had completed {}",
            output::seconds(time),
            runs(found)
        ),
        None => format!("seed {seed}: {outcome}; {} completed{before}", output::plural(found.held, "seed")),
    }
}

/// Prints a failure, its explanation, and how to run it again.
fn counterexample(failure: &Failure, found: &Found) {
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

/// Prints what a search without a failure has covered, and last what its pass rests on.
fn summary(found: &Found) {
    // The simulator's counters mean little to a team that has written no assertion.
    if found.table.is_some() && found.summary.assertions.is_empty() {
        if let Some(adds) = found.summary.activity.operations.get("add") {
            output::line(&format!("{} of {} creates were acknowledged", adds.succeeded, adds.invoked));
        }
        let omitted = &found.summary.activity.omitted;
        omitted.iter().for_each(|what| output::line(&output::quiet(&format!("the simulated Linux: {what}"))));
    } else {
        counters(found);
    }
    if !found.basis.is_empty() {
        output::line(&format!("\n{}", found.basis.join("\n")));
    }
}

fn counters(found: &Found) {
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
