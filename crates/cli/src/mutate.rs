//! `rumormill explore --mutate`: says which mutants of the servers a search would have noticed.

use rumormill_core::explanation::{WIDTH, fit};
use rumormill_experiment::{Problem, did_you_mean};
use rumormill_run::{Effort, Found, Mutant, MutantFate, Order, Search, Workbench};

use super::bar::Bar;
use super::budget::Budget;
use super::exit::INCONCLUSIVE;
use super::interrupt::Interrupt;
use super::search_report::{Reporter, program, shell_word};
use super::{CommandResult, Exit, heartbeat, output};

/// The entry of a plan that cuts the power. No other fault shows a missing sync.
const POWER_CUT: &str = "crash";

const NO_MUTANTS: &str =
    "there is no mutant: no server has synced a change, or has kept another process out by a file lock";

#[derive(clap::Args, Default)]
#[command(next_help_heading = "Mutants")]
pub(crate) struct MutateArgs {
    /// After a pass, repeat the search without each sync and file lock of the servers, and print which losses it notices
    #[arg(long, conflicts_with_all = ["exhaustive", "keep_going", "accept", "on", "shard"])]
    pub(crate) mutate: bool,
    /// Search only this mutant, as in 'fsync /host/log', and explain its failure
    #[arg(long, value_name = "NAME", conflicts_with_all = ["mutate", "exhaustive", "on", "shard"])]
    pub(crate) mutant: Option<String>,
}

/// Refuses the pass of a mutant that never differed from the original, as one with a misspelled name does.
pub(crate) fn check_reached(found: &Found) -> Result<(), Problem> {
    let has_passed = found.causes.is_empty() && !found.cancelled;
    let Some(name) = found.mutant.as_ref().filter(|name| has_passed && !found.safeguards.contains(name)) else {
        return Ok(());
    };
    let advice = did_you_mean(name, found.safeguards.iter().map(String::as_str))
        .map_or("--mutate lists the mutants".into(), |meant| format!("did you mean {}?", shell_word(meant)));
    Err(Problem::new(format!("no run has come to `{name}`")).next(advice))
}

/// The search of the original servers, which each mutant gets too.
pub(crate) struct Mutation<'a> {
    pub(crate) workbench: &'a Workbench,
    pub(crate) order: &'a Order,
    pub(crate) search: &'a Search<'a>,
    pub(crate) effort: Effort,
    pub(crate) found: &'a Found,
    pub(crate) interrupt: &'a Interrupt,
}

impl Mutation<'_> {
    /// Reports the search of the original, and if that has passed, those of its mutants.
    pub(crate) fn report(&self, reporter: &Reporter<'_>) -> CommandResult {
        let found = self.found;
        if let Some(name) = &found.mutant {
            let problem = Problem::new(format!("these servers already lack `{name}`"));
            return Err(problem.next("remove `mutant` from the experiment, or search without --mutate").into());
        }
        if !found.causes.is_empty() || found.inconclusive.is_some() || found.cancelled {
            let exit = reporter.report(found);
            output::note("no mutant was searched, because the servers must pass first as they are");
            return exit;
        }
        let is_json = reporter.args.json.json;
        if !is_json {
            reporter.report(found)?;
        }
        let mutants = self.search_all(!is_json, reporter.budget);
        if let Some(MutantFate::BreaksOriginal { found }) = mutants.last().map(|mutant| &mutant.fate) {
            return reporter.report_with(found, &mutants);
        }
        if is_json {
            reporter.report_with(found, &mutants)?;
        } else if !mutants.is_empty() {
            self.advice(&mutants).iter().for_each(|line| output::line(line));
            reporter.add_to_page(found, &mutants)?;
        }
        Ok(self.exit(&mutants))
    }

    /// Searches one mutant after the other, until one reveals a bug of the original. They share the time that is left.
    fn search_all(&self, prints: bool, budget: Budget) -> Vec<Mutant> {
        let names = &self.found.safeguards;
        if prints && !names.is_empty() {
            let count = output::plural(names.len() as u64, "mutant");
            output::line(&format!("\nThe same search for {count}, in which the servers lack one sync or lock each:"));
        }
        let width = names.iter().map(|name| name.chars().count()).max().unwrap_or(0);
        let mut mutants = Vec::new();
        for (done, name) in (0..).zip(names).take_while(|_| !self.interrupt.is_asked()) {
            let (bar, words) = (Bar::new(), || format!("mutant {} of {}: {name}", done + 1, names.len()));
            bar.set(done, names.len() as u64, words);
            heartbeat::say(words);
            let mut effort = self.effort;
            effort.time_budget = budget.left().map(|left| left / (names.len() as u64 - done) as u32);
            let mutant = self.workbench.search_mutant(name, self.order, self.search, effort, self.interrupt.flag());
            bar.clear();
            if prints {
                print(&mutant, width);
            }
            let breaks_original = matches!(mutant.fate, MutantFate::BreaksOriginal { .. });
            mutants.push(mutant);
            if breaks_original {
                break;
            }
        }
        mutants
    }

    fn advice(&self, mutants: &[Mutant]) -> Vec<String> {
        let noticed = mutants.iter().filter(|mutant| matches!(mutant.fate, MutantFate::Noticed { .. })).count();
        let all = output::plural(self.found.safeguards.len() as u64, "mutant");
        let mut lines = vec![output::strong(&format!("Noticed {noticed} of {all}"))];
        let missed = Vec::from_iter(mutants.iter().filter(|mutant| mutant.fate == MutantFate::Missed));
        let Some(first) = missed.first() else { return lines };
        lines.push("A missed one is harmless, or else a bug that this test would pass.".into());
        let misses_sync = missed.iter().any(|mutant| !mutant.name.starts_with("lock "));
        let rows = self.found.table.iter().flat_map(|table| &table.rows);
        let has_power_cuts = self.found.summary.activity.faults.contains_key(POWER_CUT)
            || rows.into_iter().any(|row| row.fault.starts_with("power off"));
        if misses_sync && !has_power_cuts {
            lines.push("Only a power cut shows a missing sync, and no seed has had one.".into());
        }
        lines.push(format!("\nSearch one alone:\n    {}", command_for(&first.name)));
        lines
    }

    /// A missed mutant may be harmless, and so fails nothing. One without a verdict leaves the measurement incomplete.
    fn exit(&self, mutants: &[Mutant]) -> Exit {
        if self.interrupt.is_asked() {
            return Exit::Interrupted;
        }
        if self.found.safeguards.is_empty() {
            output::note(&format!("{}: {NO_MUTANTS}", output::strong("inconclusive")));
            return INCONCLUSIVE;
        }
        let undecided = mutants.iter().filter(|mutant| matches!(mutant.fate, MutantFate::Undecided { .. })).count();
        if undecided > 0 {
            let count = output::plural(undecided as u64, "mutant");
            output::note(&format!(
                "{}: {count} got no verdict; --mutant NAME says why",
                output::strong("inconclusive")
            ));
            return INCONCLUSIVE;
        }
        Exit::Success
    }
}

fn print(Mutant { name, fate, runs, .. }: &Mutant, width: usize) {
    let runs = output::plural(*runs, "run");
    let (word, details) = match fate {
        MutantFate::Noticed { finding } => ("noticed", format!("{finding}, after {runs}")),
        MutantFate::Missed => ("MISSED", format!("no failure in {runs}")),
        MutantFate::Undecided { why } => ("undecided", fit(why, WIDTH, 1).concat()),
        MutantFate::BreaksOriginal { .. } => ("undecided", "its faults also break the servers as they are:\n".into()),
    };
    output::line(&format!("  {word:9}  {name:width$}  {details}"));
}

/// Returns the user's own command, for one mutant. It must not overwrite the reports of the original.
fn command_for(name: &str) -> String {
    let mut words = std::env::args_os().skip(1).map(|word| word.to_string_lossy().into_owned());
    let mut command = vec![program()];
    while let Some(word) = words.next() {
        match &*word {
            "--mutate" => command.push(format!("--mutant {}", shell_word(name))),
            "--report" | "--junit" => _ = words.next(),
            _ if word.starts_with("--report=") || word.starts_with("--junit=") => {}
            _ => command.push(shell_word(&word)),
        }
    }
    command.join(" ")
}
