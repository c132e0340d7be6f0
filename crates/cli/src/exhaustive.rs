//! `rumormill explore --exhaustive`: checks every execution of a small case.

use std::path::PathBuf;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use rumormill_run::{Exhausted, SearchRequest, Workbench, available_memory_bytes};
use rumormill_search::{Budgets, Exhaustive, Progress, TIME_BUDGET, Verdict};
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

/// The numbers of peers that are interchangeable.
#[derive(Clone)]
struct Group(Vec<u32>);

fn group(text: &str) -> Result<Group, &'static str> {
    let mut peers = Vec::new();
    for number in text.split(',') {
        peers.push(number.trim().parse().map_err(|_| "write peer numbers with commas, as in 2,3,4")?);
    }
    Ok(Group(peers))
}

/// The progress bar of a check, which goes through ever larger budgets.
struct CheckBar {
    bar: Bar,
    time_budget: Option<Duration>,
    stage: Mutex<Stage>,
}

/// The part of a check with one set of budgets.
struct Stage {
    budgets: Budgets,
    began: Instant,
}

impl CheckBar {
    fn new(time_budget: Option<Duration>) -> Self {
        let stage = Stage { budgets: Budgets::default(), began: Instant::now() };
        Self { bar: Bar::new(), time_budget, stage: Mutex::new(stage) }
    }

    /// Shows `progress`, unless another thread is just updating the bar.
    fn show(&self, progress: Progress<'_>) {
        let Progress::Exhausting { budgets, states, depth } = progress else { return };
        let Ok(mut stage) = self.stage.try_lock() else { return };
        if stage.budgets != budgets {
            *stage = Stage { budgets, began: Instant::now() };
        }
        let message = || {
            let rate = output::count((states as f64 / stage.began.elapsed().as_secs_f64().max(0.01)) as u64);
            format!("{budgets}: {} states, {rate} a second, depth {depth}", output::count(states))
        };
        match self.time_budget {
            Some(budget) => self.bar.set_by_time(budget, message),
            None => self.bar.set_words(message),
        }
    }

    fn clear(&self) {
        self.bar.clear();
    }
}

impl ExhaustiveArgs {
    /// Applies the options to a check.
    fn configure<'a>(&self, mut check: Exhaustive<'a>) -> Exhaustive<'a> {
        if let Some(limit) = self.memory_limit.or(available_memory_bytes().map(|bytes| bytes / 2)) {
            check = check.memory_limit(limit);
        }
        if let Some(budgets) = self.budgets {
            check = check.budgets(budgets);
        }
        for Group(peers) in &self.symmetry {
            check = check.symmetry(peers.clone());
        }
        check
    }

    pub(crate) fn run(
        &self,
        workbench: &Workbench,
        request: &SearchRequest,
        json: JsonArgs,
        shows_steps: bool,
    ) -> CommandResult {
        let interrupt = Interrupt::listen();
        // A check of given budgets runs until it is done. Any other needs a time at which to stop raising them.
        let default_time = if self.budgets.is_some() { None } else { Some(TIME_BUDGET) };
        let bar = CheckBar::new(request.time_budget.or(default_time));
        let progress = |progress: Progress<'_>| bar.show(progress);
        let result = workbench.exhaust(request, |check| self.configure(check), progress, interrupt.flag());
        bar.clear();
        let Exhausted { mut verdict, saved, unsaved, .. } = result?;
        if json.json {
            print_json(&mut verdict, saved);
        } else {
            if shows_steps && let Some(counterexample) = &verdict.counterexample {
                output::line(&(counterexample.explanation.join("\n") + "\n"));
            }
            output::lines(verdict.to_string().lines());
            if let Some((file, test)) = &saved {
                next::print(&next::of_saved(file, test));
            }
        }
        if let Some(problem) = &unsaved {
            print_unsaved(problem);
        }
        Ok(match verdict.violation {
            Some(_) => Exit::Failed,
            None if verdict.is_cancelled => Exit::Interrupted,
            None if verdict.is_pass() => Exit::Success,
            None => INCONCLUSIVE,
        })
    }
}

/// Prints the verdict as JSON. `saved` is the file of its counterexample, and the line of code that replays that.
fn print_json(verdict: &mut Verdict, saved: Option<(PathBuf, String)>) {
    let text = verdict.to_string();
    let counterexample = verdict.counterexample.take();
    let mut document = json!(verdict);
    document["counterexample"] = match counterexample {
        Some(counterexample) => {
            let (file, test) = saved.unzip();
            json!({ "file": file, "test": test, "explanation": counterexample.explanation })
        }
        None => serde_json::Value::Null,
    };
    document["text"] = text.into();
    output::json(&document);
}
