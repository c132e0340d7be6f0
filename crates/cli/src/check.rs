//! `rumormill check`: checks properties against the trace of a recorded run.

use std::path::Path;

use rumormill_core::Outcome;
use rumormill_core::explanation::Names;
use rumormill_run::Rechecked;
use rumormill_trace::Logs;

use super::history::{self, HistoryArgs};
use super::{CommandResult, Context, Exit, Failure, JsonArgs, Run, output, run_report};

/// Check the properties of a recorded run's trace, or a Jepsen history against a model
#[derive(clap::Parser)]
#[command(after_help = "\
The exit code is 0 when everything holds, 1 on a violation, 2 for invalid input, and 3 when a
history is undecided. For several histories it is the first of 1, 2 and 3 that one of them has.

Examples:
  rumormill check 2026-11-20T03-31-07Z-flood-42
  rumormill check 2026-11-20T03-31-07Z-flood-42 --property delivered_was_sent --json
  rumormill check --model cas-register history.edn
  rumormill check --model cas-register --initial 0 store/
  rumormill check --model list-append --consistency-models snapshot-isolation history.json")]
pub(crate) struct CheckArgs {
    /// The run's name or a path to its folder; with --model, histories: files, Jepsen's store folders, or - for
    /// standard input
    #[arg(value_name = "RUN|FILE", required = true)]
    paths: Vec<String>,
    /// Check this property; repeatable [default: all trace properties]
    #[arg(long, conflicts_with = "model")]
    property: Vec<String>,
    #[command(flatten)]
    json: JsonArgs,
    #[command(flatten)]
    history: HistoryArgs,
}

impl Run for CheckArgs {
    fn run(self, context: &Context) -> CommandResult {
        if self.history.model.is_some() {
            return history::check(&self.history, &self.paths, self.json.json);
        }
        let [name] = &self.paths[..] else {
            return Err(Failure::input(anyhow::anyhow!("name one run, or the model of these histories with --model")));
        };
        let extension = Path::new(name).extension().and_then(|extension| extension.to_str());
        if name == "-" || matches!(extension, Some("edn" | "jsonl" | "log" | "txt")) {
            return Err(history::lack_of_model(name));
        }
        let may_be_history = extension == Some("json") && !name.ends_with("run.json");
        let run = match context.folders.open(name) {
            Err(_) if may_be_history => return Err(history::lack_of_model(name)),
            opened => opened?,
        };
        let checked = context.workbench()?.check_recorded(&run, &self.property)?;
        if self.json.json {
            output::json(&checked);
        } else {
            show(&checked, &Logs::host_names(&run));
        }
        Ok(if !checked.violations.is_empty() {
            Exit::Failed
        } else if checked.undecided.is_some() {
            crate::exit::INCONCLUSIVE
        } else {
            Exit::Success
        })
    }
}

fn show(checked: &Rechecked, names: &Names) {
    let mut table = output::plain_table();
    for property in &checked.checked {
        let verdict = if checked.violations.iter().any(|violation| violation.property == property.name) {
            console::style("violated").red()
        } else if checked.vacuous.contains(&property.name) {
            console::style("no evidence").yellow()
        } else {
            console::style("holds").green()
        };
        table.add_row([
            output::strong_cell(property.name),
            verdict.to_string().into(),
            output::quiet_cell(property.about),
        ]);
    }
    output::print(&table);
    run_report::print_violations(&checked.violations, names);
    output::lines(&checked.undecided);
    output::line(&output::quiet(&format!("{} read", output::plural(checked.events, "event"))));
    if !matches!(checked.outcome, Some(Outcome::Completed | Outcome::TimeLimit | Outcome::Violated)) {
        output::note("the run was cut short, so what must hold only at its end was not checked");
    }
    for property in &checked.not_checked {
        output::note(&format!(
            "{} is evaluated on {}: run the experiment again to check it",
            property.name, property.of
        ));
    }
}
