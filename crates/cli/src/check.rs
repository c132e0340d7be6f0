//! `rumormill check`: checks properties against the trace of a recorded run.

use rumormill_core::property::label;
use rumormill_run::{Rechecked, Workbench};
use rumormill_trace::{Run, Violation};

use super::args::{CheckArgs, Folders};
use super::{CommandResult, Exit, Failure, output};

pub(crate) fn check(args: &CheckArgs, workbench: &Workbench, folders: &Folders) -> CommandResult {
    let [name] = &args.paths[..] else {
        return Err(Failure::input(anyhow::anyhow!("name one run, or the model of these histories with --model")));
    };
    let extension = std::path::Path::new(name).extension();
    if name == "-" || extension.is_some_and(|end| ["edn", "jsonl", "log", "txt"].iter().any(|it| end == *it)) {
        return Err(Failure::input(anyhow::anyhow!("{name} looks like a history; name its model with --model")));
    }
    let run = Run::open(name, &folders.runs).map_err(Failure::input)?;
    let checked = workbench.check_recorded(&run, &args.property)?;
    if args.json.json {
        output::json(&checked);
    } else {
        show(&checked);
    }
    Ok(if checked.violations.is_empty() { Exit::Success } else { Exit::Failed })
}

fn show(checked: &Rechecked) {
    let mut table = output::plain_table();
    for property in &checked.checked {
        let holds = checked.violations.iter().all(|violation| violation.property != property.name);
        let verdict = if holds { console::style("holds").green() } else { console::style("violated").red() };
        table.add_row([
            output::strong_cell(label(property.name)),
            verdict.to_string().into(),
            output::quiet_cell(property.about),
        ]);
    }
    output::print(&table);
    checked.violations.iter().for_each(violation);
    output::line(&output::quiet(&format!("{} read", output::plural(checked.events, "event"))));
    for property in &checked.not_checked {
        output::note(&format!(
            "{} is evaluated on {}: run the experiment again to check it",
            label(property.name),
            property.of
        ));
    }
}

/// Prints a violation with its time and event.
pub(crate) fn violation(violation: &Violation) {
    let Violation { property, at_s, event, peer, text } = violation;
    let place = match (event, peer) {
        (Some(event), 0) => format!("(event {})", event.0),
        (Some(event), peer) => format!("(peer {peer}, event {})", event.0),
        (None, _) => "(at the end of the run)".into(),
    };
    let property = console::style(label(property)).red().bold();
    output::line(&format!("{property} at {}: {text} {}", output::seconds(*at_s), output::quiet(&place)));
}
