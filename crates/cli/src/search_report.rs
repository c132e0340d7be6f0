//! Prints the progress and result of a local or sharded search.

mod coverage;
mod findings;
mod former;
pub(crate) mod next;
mod page;
mod pass;
mod progress;
mod row_command;
mod table;

use rumormill_core::property::labels;
use rumormill_run::{Failure, Found, Mutant, Step, TRIES_MAX, Table, Workbench};
pub(crate) use rumormill_sim::search::shell_word;

use rumormill_trace::{Finding, Trend};

use super::bar::Bar;
use super::budget::Budget;
use super::cluster::args::ReportArgs;
use super::exit::INCONCLUSIVE;
use super::interrupt::Interrupt;
use super::{CommandResult, Exit, output};
pub(crate) use findings::previous as previous_findings;
pub(crate) use progress::SearchBar;
pub(crate) use row_command::RowCommand;

pub(crate) fn show_shrinking(bar: &Bar, step: Step) {
    if let Step::Shrinking { seed, tries, was, now } = step {
        bar.set(tries.into(), TRIES_MAX.into(), || {
            format!(
                "seed {seed} failed; shrinking: {} of {} faults and operations left after {tries} runs",
                now.faults, was.faults
            )
        });
    }
}

/// Presents the result of a search.
pub(crate) struct Reporter<'a> {
    /// What was searched.
    pub(crate) title: &'a str,
    pub(crate) command: RowCommand,
    pub(crate) args: &'a ReportArgs,
    /// The findings of the last report.
    pub(crate) previous: Vec<Finding>,
    pub(crate) workbench: &'a Workbench,
    pub(crate) interrupt: &'a Interrupt,
    pub(crate) budget: Budget,
    /// Whether the search has printed its table when that was done.
    pub(crate) has_shown_table: bool,
}

impl Reporter<'_> {
    pub(crate) fn report(&self, found: &Found) -> CommandResult {
        self.report_with(found, &[])
    }

    /// Writes the page of a pass again, once its mutants have been searched.
    pub(crate) fn add_to_page(&self, found: &Found, mutants: &[Mutant]) -> Result<(), crate::Failure> {
        let args = &self.args.findings;
        let findings = findings::all(found, &self.previous, &args.accept);
        args.report.iter().try_for_each(|path| self.write_page(found, &findings, None, mutants, path))
    }

    /// Adds the searches of mutants to a report in JSON, and to the page.
    pub(crate) fn report_with(&self, found: &Found, mutants: &[Mutant]) -> CommandResult {
        found.snapshot_obstacles.iter().for_each(|text| output::note(text));
        if found.code.is_given_up && found.nondeterminism.is_none() {
            output::note(coverage::GIVEN_UP);
        }
        let args = &self.args.findings;
        let findings = findings::all(found, &self.previous, &args.accept);
        let doubt = doubt(found, &findings);
        if self.args.json.json {
            self.print_json(found, &findings, mutants);
            doubt.iter().for_each(|why| output::note(&format!("{}: {why}", output::strong("inconclusive"))));
        } else {
            found.table.iter().filter(|_| !self.has_shown_table).for_each(|table| print_table(table, &self.command));
            self.print_details(found);
            print_result(found, &findings, doubt.as_deref());
        }
        former::explain_unaccepted(&found.causes, &findings, &args.accept);
        found.unsaved.iter().for_each(|problem| print_unsaved(problem));
        // An interruption has ended the search, and must not cost its report.
        let is_interrupted = found.cancelled || self.interrupt.is_asked();
        if let Some(path) = &args.junit {
            let doubt = doubt.clone().or(is_interrupted.then(|| "the search was interrupted".into()));
            output::write_text(path, &findings::junit(self.title, found, &findings, doubt))?;
        }
        if let Some(path) = &args.report {
            self.write_page(found, &findings, doubt.as_deref(), mutants, path)?;
        }
        Ok(match doubt {
            _ if is_interrupted => Exit::Interrupted,
            _ if findings.iter().any(findings::is_open) => Exit::Failed,
            Some(_) => INCONCLUSIVE,
            None => Exit::Success,
        })
    }

    fn print_json(&self, found: &Found, findings: &[Finding], mutants: &[Mutant]) {
        let mut document = serde_json::json!(found);
        if !mutants.is_empty() {
            document["mutants"] = serde_json::json!(mutants);
        }
        document["findings"] = serde_json::json!(findings);
        for (table, (index, row)) in
            found.table.iter().flat_map(|it| std::iter::repeat(it).zip(it.rows.iter().enumerate()))
        {
            document["table"]["rows"][index]["command"] = self.command.of(table, row).into();
        }
        output::json(&document);
    }

    /// Prints what `--verbose` and `--steps` ask for. It comes first, so that the screen ends with the result.
    fn print_details(&self, found: &Found) {
        let args = &self.args.findings;
        let mut sections = Vec::from_iter(args.verbose.then(|| counters(found)));
        for failure in findings::failures(found) {
            sections.extend(args.verbose.then(|| shrinking(failure)));
            sections.extend(args.steps.then(|| failure.explanation.join("\n")));
        }
        sections.iter().for_each(|section| output::line(&format!("{section}\n")));
    }
}

pub(crate) fn print_table(table: &Table, command: &RowCommand) {
    let failing = table.rows.iter().find(|row| row.failure.is_some());
    // The first row has no fault, and so makes a poor example.
    let Some(example) = failing.or(table.rows.get(1)).or(table.rows.first()) else { return };
    crate::bar::clear_line();
    table::print(table);
    output::line(&format!("replay a row by its fault, as in\n\n    {}\n", command.of(table, example)));
}

/// Says why a search without an open finding is no pass.
fn doubt(found: &Found, findings: &[Finding]) -> Option<String> {
    let is_all_accepted = !found.causes.is_empty() && !findings.iter().any(findings::is_open);
    let is_masked = is_all_accepted && found.held == 0;
    let masked = is_masked.then(|| "every seed has ended in an accepted failure, which may hide others".into());
    found.inconclusive.as_ref().map(|why| why.text.clone()).or(masked)
}

fn print_result(found: &Found, findings: &[Finding], doubt: Option<&str>) {
    untried(found).iter().for_each(|text| output::line(text));
    match (findings, &found.failure, &found.nondeterminism) {
        ([only], Some(failure), _) if findings::is_open(only) && only.trend == Trend::New => {
            print_screen(&failure.screen);
            (only.count > 1)
                .then(|| output::line(&format!("It has failed in {} of {} runs.", only.count, findings::runs(found))));
            next::print(&only.commands);
        }
        ([_], None, Some(differing)) => {
            output::line(&format!("{}: seed {}: {}", failed(), differing.seed, differing.text))
        }
        _ if found.causes.is_empty() => {
            output::line(&output::strong(&headline(found, findings)));
            pass::lines(found).iter().for_each(|line| output::line(line));
            let gone = findings.iter().map(|finding| format!("Gone since the last report: {}", finding.name));
            gone.chain(basis(found)).for_each(|line| output::line(&line));
            if doubt.is_none() && !found.cancelled {
                output::line(
                    "A rarer bug needs a longer search: give it more time with --time-budget, such as 10m or 8h.",
                );
            }
        }
        _ => {
            print_screen(&[headline(found, findings)]);
            cut_short(found).iter().for_each(|text| output::line(text));
            findings::print(found, findings);
        }
    }
    doubt
        .iter()
        .filter(|_| !found.cancelled)
        .for_each(|why| output::line(&format!("{}: {why}", output::strong("inconclusive"))));
    found.storm.iter().for_each(|file| next::print(&[next::command("Run it again", "run", file, "")]));
}

fn failed() -> impl std::fmt::Display {
    console::style("FAILED").red().bold()
}

/// Prints the lines of a failure, with its first word in colour.
pub(crate) fn print_screen(lines: &[String]) {
    for (index, line) in lines.iter().enumerate() {
        match line.strip_prefix("FAILED").filter(|_| index == 0) {
            Some(rest) => output::line(&format!("{}{rest}", failed())),
            None => output::line(line),
        }
    }
}

/// Says in one line what a search has found.
fn headline(found: &Found, findings: &[Finding]) -> String {
    if !found.causes.is_empty() {
        return findings::headline(found, findings);
    }
    let rows = found.table.as_ref().map_or(&[][..], |table| &table.rows);
    let failing = rows.iter().filter(|row| row.failure.is_some()).count();
    let all_rows = output::plural(rows.len() as u64, "row");
    let runs = output::plural(findings::runs(found), "run");
    let parts =
        if rows.is_empty() { seeds(found) } else { format!("{all_rows}, and {} with random faults", seeds(found)) };
    match (found.cancelled, &found.inconclusive) {
        (true, _) if failing > 0 => format!("Interrupted: {failing} of {all_rows} failed"),
        (true, _) => format!("Interrupted, with no failure in {runs} ({parts})"),
        (false, Some(_)) => format!("No verdict after {runs} ({parts})"),
        (false, None) => format!("No failure in {runs} ({parts})"),
    }
}

/// Counts the findings for which the time has not sufficed.
fn cut_short(found: &Found) -> Option<String> {
    let count = findings::failures(found).filter(|failure| failure.cut_short).count() as u64;
    (count > 0).then(|| format!("The time was up while shrinking {}.", output::plural(count, "finding")))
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

/// Says where a failure was found, and how far it has shrunk.
fn shrinking(failure: &Failure) -> String {
    let branch =
        failure.branched_at_s.map(|time| format!(" in a branch with other faults from {} on", output::seconds(time)));
    // Expanding a rate of faults into single ones can raise their number.
    let size = |now: usize, was: usize| if was > now { format!("{now} (from {was})") } else { now.to_string() };
    format!(
        "seed {}: {}{}; shrunk in {} runs ({}) to peers: {}, plan entries: {}",
        failure.seed,
        output::outcome(failure.outcome),
        branch.unwrap_or_default(),
        failure.tries,
        if failure.minimal { "none can go" } else { "stopped early" },
        size(failure.now.peers as usize, failure.was.peers as usize),
        size(failure.now.faults, failure.was.faults),
    )
}

/// Prints why a finding, which has been printed, has no file.
pub(crate) fn print_unsaved(problem: &str) {
    output::note(&format!("error: the failure is not saved: {problem}. Choose another folder with --failures"));
}

/// Returns the shell-quoted `argv[0]`, because a user's own binary may not be named `rumormill`.
pub(crate) fn program() -> String {
    shell_word(&std::env::args_os().next().unwrap_or_else(|| "rumormill".into()).to_string_lossy())
}

/// Formats the number of completed seeds and branches.
fn seeds(found: &Found) -> String {
    let branches = Some(found.summary.branches).filter(|branches| *branches > 0);
    let branches = branches.map(|count| format!(" and {} branches", output::count(count))).unwrap_or_default();
    output::plural(found.held, "seed") + &branches
}

/// Returns what the pass of a Compose file rests on.
fn basis(found: &Found) -> Vec<String> {
    let adds = found.summary.activity.operations.get("add").filter(|_| found.table.is_some());
    let creates = adds.map(|adds| format!("{} of {} creates were acknowledged", adds.succeeded, adds.invoked));
    creates.into_iter().chain(found.basis.iter().cloned()).collect()
}

fn counters(found: &Found) -> String {
    let mut lines = vec![format!("{} completed", seeds(found))];
    lines.extend((!found.checked.is_empty()).then(|| format!("checked: {}", labels(&found.checked))));
    lines.push(found.summary.exercised());
    let (planned, missed) = (found.faults_planned, found.faults_planned.saturating_sub(found.faults_applied));
    if missed > 0 {
        let (missed, planned) = (output::count(missed), output::plural(planned, "planned fault"));
        lines.push(format!(
            "{missed} of {planned} never happened: the run ended first, or the role or moment did not occur"
        ));
    }
    lines.join("\n")
}
