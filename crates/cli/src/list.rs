//! `rumormill list`: lists the experiments, including those that fail to load.

use comfy_table::Cell;
use rumormill_experiment::{Entry, Experiment};
use serde_json::{Value as Json, json};

use super::{CommandResult, Context, Exit, JsonArgs, Run, output};

/// List the experiments
#[derive(clap::Parser)]
#[command(after_help = "\
Examples:
  rumormill list
  rumormill list --json --experiments elsewhere")]
pub(crate) struct ListArgs {
    #[command(flatten)]
    json: JsonArgs,
}

impl Run for ListArgs {
    fn run(self, context: &Context) -> CommandResult {
        let entries = context.workbench()?.gallery.entries();
        if self.json.json {
            let experiments: Vec<Json> = entries.iter().map(document).collect();
            output::json(&json!({ "experiments": experiments }));
            return Ok(Exit::Success);
        }
        let mut table = output::table(&["experiment", "title", "modes", "options"], &[]);
        for entry in &entries {
            if let Ok(experiment) = &entry.experiment {
                table.add_row(row(&entry.name, experiment));
            }
        }
        output::print(&table);
        for entry in &entries {
            if let Err(problem) = &entry.experiment {
                output::line(&format!("\n{} cannot be read\n  {problem}", output::strong(&entry.name)));
            }
        }
        Ok(Exit::Success)
    }
}

fn row(name: &str, experiment: &Experiment) -> [Cell; 4] {
    let modes: Vec<_> = experiment.modes.iter().map(|mode| mode.name()).collect();
    let options: Vec<_> =
        experiment.parameters.iter().map(|parameter| format!("--{}", parameter.name.replace('_', "-"))).collect();
    [
        output::strong_cell(name),
        Cell::new(rumormill_core::escape::terminal(&experiment.title)),
        Cell::new(modes.join(", ")),
        Cell::new(options.join(" ")),
    ]
}

fn document(entry: &Entry) -> Json {
    match &entry.experiment {
        Ok(experiment) => {
            let mut document = json!(experiment);
            document["broken"] = Json::Null;
            document
        }
        Err(problem) => json!({ "name": entry.name, "broken": problem }),
    }
}
