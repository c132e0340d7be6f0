//! `rumormill explore --mutate`: says which mutants of the servers a search would have noticed.

use rumormill_core::explanation::{WIDTH, fit};
use rumormill_experiment::{Problem, did_you_mean};
use rumormill_run::{Found, Mutant, MutantFate, SearchRequest, Workbench};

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

/// Refuses the pass of a mutant whose sync or lock no run has reached, as happens when its name is misspelled.
pub(crate) fn check_reached(found: &Found) -> Result<(), Problem> {
    let Some(name) = &found.mutant else { return Ok(()) };
    let has_passed = found.causes.is_empty() && !found.cancelled;
    if !has_passed || found.safeguards.contains(name) {
        return Ok(());
    }
    let advice = match did_you_mean(name, found.safeguards.iter().map(String::as_str)) {
        Some(meant) => format!("did you mean {}?", shell_word(meant)),
        None => "--mutate lists the mutants".into(),
    };
    Err(Problem::new(format!("no run has come to `{name}`")).next(advice))
}

/// The request and the result of the search of the original servers. Each mutant gets the same request.
pub(crate) struct Mutation<'a> {
    pub(crate) workbench: &'a Workbench,
    pub(crate) request: &'a SearchRequest,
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
            let exit = reporter.report(found, &[]);
            output::note("no mutant was searched, because the servers must pass first as they are");
            return exit;
        }
        let is_json = reporter.args.json.json;
        if !is_json {
            reporter.report(found, &[])?;
        }
        let mutants = self.search_all(!is_json, reporter.budget);
        if let Some(MutantFate::BreaksOriginal { found }) = mutants.last().map(|mutant| &mutant.fate) {
            return reporter.report(found, &mutants);
        }
        if is_json {
            reporter.report(found, &mutants)?;
        } else if !mutants.is_empty() {
            self.print_summary(&mutants);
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
        for (done, name) in names.iter().enumerate() {
            if self.interrupt.is_asked() {
                break;
            }
            let bar = Bar::new();
            let words = format!("mutant {} of {}: {name}", done + 1, names.len());
            bar.set(done as u64, names.len() as u64, || words.clone());
            heartbeat::say(|| words);
            let time_budget = budget.left().map(|left| left / (names.len() - done) as u32);
            let request = SearchRequest { time_budget, ..self.request.clone() };
            let mutant = self.workbench.search_mutant(name, &request, self.interrupt.flag());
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

    /// Prints how many mutants were noticed, and what to do about a missed one.
    fn print_summary(&self, mutants: &[Mutant]) {
        let noticed = mutants.iter().filter(|mutant| matches!(mutant.fate, MutantFate::Noticed { .. })).count();
        let all = output::plural(self.found.safeguards.len() as u64, "mutant");
        output::line(&output::strong(&format!("Noticed {noticed} of {all}")));

        let missed: Vec<&Mutant> = mutants.iter().filter(|mutant| mutant.fate == MutantFate::Missed).collect();
        let Some(first) = missed.first() else { return };
        output::line("A missed one is harmless, or else a bug that this test would pass.");
        let misses_sync = missed.iter().any(|mutant| !mutant.name.starts_with("lock "));
        if misses_sync && !self.has_power_cuts() {
            output::line("Only a power cut shows a missing sync, and no seed has had one.");
        }
        output::line(&format!("\nSearch one alone:\n    {}", command_for(&first.name)));
    }

    /// Whether a seed or a row of the table has cut the power of the original servers.
    fn has_power_cuts(&self) -> bool {
        if self.found.summary.activity.faults.contains_key(POWER_CUT) {
            return true;
        }
        let Some(table) = &self.found.table else { return false };
        table.rows.iter().any(|row| row.fault.starts_with("power off"))
    }

    /// Returns the exit code. A missed mutant may be harmless, and so is no failure. An undecided mutant leaves the
    /// measurement inconclusive.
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

/// Prints the line of one mutant, with its name padded to `width`.
fn print(mutant: &Mutant, width: usize) {
    let Mutant { name, fate, runs, .. } = mutant;
    let runs = output::plural(*runs, "run");
    let (word, details) = match fate {
        MutantFate::Noticed { finding } => ("noticed", format!("{finding}, after {runs}")),
        MutantFate::Missed => ("MISSED", format!("no failure in {runs}")),
        MutantFate::Undecided { why } => ("undecided", fit(why, WIDTH, 1).concat()),
        MutantFate::BreaksOriginal { .. } => ("undecided", "its faults also break the servers as they are:\n".into()),
    };
    output::line(&format!("  {word:9}  {name:width$}  {details}"));
}

/// Returns the user's command, changed to search one mutant. The report options are dropped, so that the command does
/// not overwrite the reports of the original servers.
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
