//! Prints the progress and result of a local or sharded search.
//!
//! A *finding* is all the failures with one cause. A search's *doubt* is the reason why it is inconclusive. The *table*
//! has a row for each single fault that the search of a Compose file tries before its random ones.

mod coverage;
mod findings;
mod former;
pub(crate) mod next;
mod page;
mod progress;
mod row_command;
mod table;

pub(crate) use rumormill_core::escape::shell_word;
use rumormill_core::plan::SERIALIZABLE;
use rumormill_core::property::listed;
use rumormill_core::secrets::Masks;
use rumormill_run::{Failure, Found, Mutant, Step, TRIES_MAX, Table, Workbench, shrinking_progress};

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

/// Shows the progress of the shrinker on `bar`. Other steps of a search are ignored.
pub(crate) fn show_shrinking(bar: &Bar, step: Step) {
    if let Step::Shrinking { seed, tries, was, now } = step {
        bar.set(tries.into(), TRIES_MAX.into(), || shrinking_progress(seed, tries, was, now));
    }
}

/// Presents the result of a search.
pub(crate) struct Reporter<'a> {
    /// The title of the experiment that was searched.
    pub(crate) title: &'a str,
    pub(crate) command: RowCommand,
    pub(crate) args: &'a ReportArgs,
    /// The findings of the last report.
    pub(crate) previous: Vec<Finding>,
    pub(crate) workbench: &'a Workbench,
    pub(crate) interrupt: &'a Interrupt,
    pub(crate) budget: Budget,
    /// Whether the table was already printed while the search ran.
    pub(crate) has_shown_table: bool,
}

impl Reporter<'_> {
    /// Rewrites the `--report` page of a search that passed, with the results of its mutants.
    pub(crate) fn add_to_page(&self, found: &Found, mutants: &[Mutant]) -> Result<(), crate::Failure> {
        let args = &self.args.findings;
        let Some(path) = &args.report else { return Ok(()) };
        let findings = findings::all(found, &self.previous, &args.accept);
        self.write_page(found, &findings, None, mutants, path)
    }

    /// Prints the result, writes the files that the options ask for, and returns the exit status. The JSON document and
    /// the page also have the results of `mutants`.
    pub(crate) fn report(&self, found: &Found, mutants: &[Mutant]) -> CommandResult {
        output::notes(&found.snapshot_obstacles);
        if found.code.is_given_up && found.nondeterminism.is_none() {
            output::note(coverage::GIVEN_UP);
        }
        let args = &self.args.findings;
        let findings = findings::all(found, &self.previous, &args.accept);
        let doubt = doubt(found, &findings);
        if self.args.json.json {
            self.print_json(found, &findings, mutants);
            if let Some(why) = doubt {
                output::note(&inconclusive_line(why));
            }
        } else {
            if let Some(table) = &found.table
                && !self.has_shown_table
            {
                print_table(table, &self.command, &found.masks);
            }
            self.print_details(found);
            print_result(found, &findings, doubt);
        }
        former::explain_unaccepted(&found.causes, &findings, &args.accept);
        if let Some(problem) = &found.unsaved {
            print_unsaved(problem);
        }

        // The files are written after an interrupt too, so that the work until then is not lost.
        let is_interrupted = found.cancelled || self.interrupt.is_asked();
        if let Some(path) = &args.junit {
            let doubt = if doubt.is_none() && is_interrupted { Some("the search was interrupted") } else { doubt };
            output::write_text(path, &findings::junit(self.title, found, &findings, doubt))?;
        }
        if let Some(path) = &args.report {
            self.write_page(found, &findings, doubt, mutants, path)?;
        }

        Ok(if is_interrupted {
            Exit::Interrupted
        } else if findings.iter().any(findings::is_open) {
            Exit::Failed
        } else if doubt.is_some() {
            INCONCLUSIVE
        } else {
            Exit::Success
        })
    }

    fn print_json(&self, found: &Found, findings: &[Finding], mutants: &[Mutant]) {
        let mut document = serde_json::json!(found);
        if !mutants.is_empty() {
            document["mutants"] = serde_json::json!(mutants);
        }
        document["findings"] = serde_json::json!(findings);
        if let Some(table) = &found.table {
            for (index, row) in table.rows.iter().enumerate() {
                document["table"]["rows"][index]["command"] = self.command.of(table, row, &found.masks).into();
            }
        }
        output::json(&document);
    }

    /// Prints what `--verbose` and `--steps` ask for. The details come first, so that the output ends with the result.
    fn print_details(&self, found: &Found) {
        let args = &self.args.findings;
        if args.verbose {
            output::line(&format!("{}\n", counters(found)));
        }
        for failure in findings::failures(found) {
            if args.verbose {
                output::line(&format!("{}\n", shrinking_summary(failure)));
            }
            if args.steps {
                output::line(&format!("{}\n", failure.explanation.join("\n")));
            }
        }
    }
}

/// Prints the table, and the command that replays one of its rows as an example.
pub(crate) fn print_table(table: &Table, command: &RowCommand, masks: &Masks) {
    let failing = table.rows.iter().find(|row| row.failure.is_some());
    // The first row has no fault, and so makes a poor example.
    let Some(example) = failing.or(table.rows.get(1)).or(table.rows.first()) else { return };
    crate::bar::clear_line();
    table::print(table);
    output::line(&format!("replay a row by its fault, as in\n\n    {}\n", command.of(table, example, masks)));
}

/// Returns why the search is inconclusive, if it is.
fn doubt<'a>(found: &'a Found, findings: &[Finding]) -> Option<&'a str> {
    if let Some(why) = &found.inconclusive {
        return Some(&why.text);
    }
    let are_all_accepted = !found.causes.is_empty() && !findings.iter().any(findings::is_open);
    if are_all_accepted && found.held == 0 {
        return Some("every seed has ended in an accepted failure, which may hide others");
    }
    None
}

/// Formats the line that says why a search or a run is inconclusive.
pub(crate) fn inconclusive_line(why: impl std::fmt::Display) -> String {
    format!("{}: {why}", output::strong("inconclusive"))
}

/// Prints the verdict, and apart from it the failures of pulled images.
fn print_result(found: &Found, findings: &[Finding], doubt: Option<&str>) {
    output::lines(untried_rows(found));
    let (apart, own): (Vec<Finding>, Vec<Finding>) =
        findings.iter().cloned().partition(|finding| findings::third_party_failure(found, finding).is_some());
    if apart.is_empty() || own.iter().any(|finding| finding.trend != Trend::Gone) {
        print_verdict(found, &own, doubt);
        output::lines(apart.first().map(|_| String::new()));
    } else {
        output::line(&output::strong(&format!(
            "No failure of your own services in {}",
            output::plural(found.runs(), "run")
        )));
    }
    findings::print_apart(found, &apart);
}

/// Prints a single new failure in full, a pass with its evidence, or else a list of the findings.
fn print_verdict(found: &Found, findings: &[Finding], doubt: Option<&str>) {
    if let [only] = findings
        && let Some(failure) = &found.failure
        && findings::is_open(only)
        && only.trend == Trend::New
    {
        print_screen(&failure.screen);
        if only.count > 1 {
            output::line(&format!("It has failed in {} of {} runs.", only.count, found.runs()));
        }
        next::print(&only.commands);
        // A race can be real but harmless, as with a view counter.
        if only.name.starts_with(SERIALIZABLE) {
            findings::print_how_to_accept(only);
        }
    } else if findings.len() == 1
        && found.failure.is_none()
        && let Some(nondeterminism) = &found.nondeterminism
    {
        output::line(&format!("{}: seed {}: {}", failed_label(), nondeterminism.seed, nondeterminism.text));
    } else if findings.iter().all(|finding| finding.trend == Trend::Gone) {
        print_no_failure(found, findings, doubt);
    } else {
        print_screen(&[headline(found, findings)]);
        output::lines(unfinished_shrinking(found));
        findings::print(found, findings);
    }

    if let Some(why) = doubt
        && !found.cancelled
    {
        output::line(&inconclusive_line(why));
    }
    if let Some(file) = &found.storm {
        next::print(&[next::command("Run it again", "run", file, "")]);
    }
}

/// Prints the result of a search in which no run failed. Its only findings are those that are gone.
fn print_no_failure(found: &Found, findings: &[Finding], doubt: Option<&str>) {
    output::line(&output::strong(&headline(found, findings)));
    output::lines(found.evidence());
    for finding in findings {
        output::line(&format!("Gone since the last report: {}", finding.name));
    }
    if doubt.is_none() && !found.cancelled {
        output::line("A rarer bug needs a longer search: give it more time with --time-budget, such as 10m or 8h.");
    }
}

fn failed_label() -> impl std::fmt::Display {
    console::style("FAILED").red().bold()
}

/// Prints the short explanation of a failure, with the leading `FAILED` in colour.
pub(crate) fn print_screen(lines: &[String]) {
    let Some((first, others)) = lines.split_first() else { return };
    match first.strip_prefix("FAILED") {
        Some(rest) => output::line(&format!("{}{rest}", failed_label())),
        None => output::line(first),
    }
    output::lines(others);
}

/// Says in one line what a search has found.
fn headline(found: &Found, findings: &[Finding]) -> String {
    if found.causes.is_empty() { found.headline_without_failure() } else { findings::headline(found, findings) }
}

/// Says for how many findings the time ran out during shrinking, if it did for any.
fn unfinished_shrinking(found: &Found) -> Option<String> {
    let count = findings::failures(found).filter(|failure| failure.cut_short).count() as u64;
    if count == 0 {
        return None;
    }
    Some(format!("The time was up while shrinking {}.", output::plural(count, "finding")))
}

/// Says how many rows of the table were not tried, if there are any.
fn untried_rows(found: &Found) -> Option<String> {
    // A failed scenario ends a search before its table.
    let table = found.table.as_ref().filter(|table| !table.rows.is_empty() || found.failure.is_none())?;
    let example = table.untried.first()?;
    let is_out_of_time =
        !found.cancelled && found.inconclusive.is_none() && table.rows.iter().all(|row| row.failure.is_none());
    let advice = if is_out_of_time { "; raise --time-budget" } else { "" };
    let rows = output::plural(table.untried.len() as u64, "more row");
    Some(format!("{rows} not tried, such as `{example}`{advice}"))
}

/// Says where a failure was found, and how far it has shrunk.
fn shrinking_summary(failure: &Failure) -> String {
    let branch = match failure.branched_at_s {
        Some(time) => format!(" in a branch with other faults from {} on", output::seconds(time)),
        None => String::new(),
    };
    format!(
        "seed {}: {}{branch}; shrunk in {} runs ({}) to peers: {}, plan entries: {}",
        failure.seed,
        output::outcome(failure.outcome),
        failure.tries,
        if failure.minimal { "none can go" } else { "stopped early" },
        shrunk_size(failure.now.peers as usize, failure.was.peers as usize),
        shrunk_size(failure.now.faults, failure.was.faults),
    )
}

/// Formats a size after shrinking, with the size before if that was larger. A size can also grow, because the shrinker
/// expands a rate of faults into single ones.
fn shrunk_size(now: usize, was: usize) -> String {
    if was > now { format!("{now} (from {was})") } else { now.to_string() }
}

/// Prints why the failure that was just reported could not be saved.
pub(crate) fn print_unsaved(problem: &str) {
    output::note(&format!("error: the failure is not saved: {problem}. Choose another folder with --failures"));
}

/// Returns the shell-quoted `argv[0]`, because a user's own binary may not be named `rumormill`.
pub(crate) fn program() -> String {
    shell_word(&std::env::args_os().next().unwrap_or_else(|| "rumormill".into()).to_string_lossy())
}

/// Returns the counters that `--verbose` prints: seeds, properties, activity, and faults that never happened.
fn counters(found: &Found) -> String {
    let mut lines = vec![format!("{} completed", found.completed_seeds())];
    if !found.checked.is_empty() {
        lines.push(format!("checked: {}", listed(&found.checked)));
    }
    lines.push(found.summary.exercised());
    let missed = found.faults_planned.saturating_sub(found.faults_applied);
    if missed > 0 {
        let missed = output::count(missed);
        let planned = output::plural(found.faults_planned, "planned fault");
        lines.push(format!(
            "{missed} of {planned} never happened: the run ended first, or the role or moment did not occur"
        ));
    }
    lines.join("\n")
}
