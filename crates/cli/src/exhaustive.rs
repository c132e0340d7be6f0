//! `rumormill explore --exhaustive`: checks every execution of a small case.

use std::time::Instant;

use rumormill_run::{Exhausted, SearchRequest, Workbench, available_memory_bytes};
use rumormill_sim::search::{Budgets, Exhaustive, Progress, TIME_BUDGET};
use serde_json::json;

use super::bar::Bar;
use super::exit::INCONCLUSIVE;
use super::interrupt::Interrupt;
use super::search_report::{next, print_unsaved};
use super::{CommandResult, Exit, JsonArgs, output, size};

#[derive(clap::Args)]
#[command(next_help_heading = "Exhaustive check")]
pub(crate) struct ExhaustiveArgs {
    /// Check every order of events of a few peers, raising the budgets until the time budget ends [default: 30s]
    #[arg(long, conflicts_with_all = ["seeds", "no_guidance", "corpus", "keep_going", "on", "shard", "report", "junit", "accept", "previous"])]
    pub(crate) exhaustive: bool,
    /// Check exactly these budgets, as in timeouts=2,crashes=1,duplicates=1,operations=3; the others are 0
    #[arg(long, value_name = "KIND=N,...", requires = "exhaustive")]
    budgets: Option<Budgets>,
    /// Treat these peers as interchangeable, as in 2,3,4; repeat it for another group
    #[arg(long, value_name = "PEERS", requires = "exhaustive", value_parser = group)]
    symmetry: Vec<Group>,
    /// Stop before the check needs more memory than this, as in 4GB [default: half of what is available]
    #[arg(long, value_name = "SIZE", requires = "exhaustive", value_parser = size::recording)]
    memory_limit: Option<u64>,
}

#[derive(Clone)]
struct Group(Vec<u32>);

fn group(text: &str) -> Result<Group, String> {
    let numbers = text.split(',').map(|number| number.trim().parse());
    numbers.collect::<Result<_, _>>().map(Group).map_err(|_| "write peer numbers with commas, as in 2,3,4".into())
}

impl ExhaustiveArgs {
    fn configure<'a>(&self, check: Exhaustive<'a>) -> Exhaustive<'a> {
        let limit = self.memory_limit.or(available_memory_bytes().map(|bytes| bytes / 2));
        let check = limit.into_iter().fold(check, Exhaustive::memory_limit);
        let check = self.budgets.into_iter().fold(check, Exhaustive::budgets);
        self.symmetry.iter().map(|group| group.0.clone()).fold(check, Exhaustive::symmetry)
    }

    pub(crate) fn run(
        &self,
        workbench: &Workbench,
        request: &SearchRequest,
        json: JsonArgs,
        shows_steps: bool,
    ) -> CommandResult {
        let (interrupt, bar) = (Interrupt::listen(), Bar::new());
        let began = std::sync::Mutex::new((Budgets::default(), Instant::now()));
        let progress = |progress: Progress<'_>| {
            let (Progress::Exhausting { budgets, states, depth }, Ok(mut began)) = (progress, began.try_lock()) else {
                return;
            };
            *began = (budgets, if began.0 == budgets { began.1 } else { Instant::now() });
            let words = || {
                let rate = output::count((states as f64 / began.1.elapsed().as_secs_f64().max(0.01)) as u64);
                format!("{budgets}: {} states, {rate} a second, depth {depth}", output::count(states))
            };
            match request.time_budget.or(self.budgets.is_none().then_some(TIME_BUDGET)) {
                Some(budget) => bar.set_by_time(budget, words),
                None => bar.set_words(words),
            }
        };
        let result = workbench.exhaust(request, |check| self.configure(check), progress, interrupt.flag());
        bar.clear();
        let Exhausted { mut verdict, saved, unsaved, .. } = result?;
        let text = verdict.to_string();
        if json.json {
            let explanation = verdict.counterexample.take().map(|found| found.explanation);
            let (file, test) = saved.unzip();
            let mut document = json!(verdict);
            document["counterexample"] =
                json!(explanation.map(|it| json!({ "file": file, "test": test, "explanation": it })));
            document["text"] = text.into();
            output::json(&document);
        } else {
            let steps = verdict.counterexample.iter().filter(|_| shows_steps);
            steps.for_each(|found| output::line(&(found.explanation.join("\n") + "\n")));
            text.lines().for_each(output::line);
            saved.iter().for_each(|(file, test)| next::print(&next::of_saved(file, test)));
        }
        unsaved.iter().for_each(|problem| print_unsaved(problem));
        Ok(match verdict.violation {
            Some(_) => Exit::Failed,
            None if verdict.is_cancelled => Exit::Interrupted,
            None if verdict.is_pass() => Exit::Success,
            None => INCONCLUSIVE,
        })
    }
}
