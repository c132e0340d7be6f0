//! `rumormill compare`: compares recorded runs.

use comfy_table::Cell;
use rumormill_lab_server::compare::{Compared, Difference, Total, compare as compare_runs};
use rumormill_lab_server::view::RunLine;
use rumormill_lab_server::view::log::LogLine;
use rumormill_trace::{Meter, Run};
use serde_json::Value;

use super::{CommandResult, Context, Exit, Failure, Folders, JsonArgs, output};

/// Compare recorded runs: totals, settings, and the first event that differs
#[derive(clap::Parser)]
#[command(after_help = "\
The exit code is 0 when nothing differs, 1 when something does, 2 when a run cannot be read.

Examples:
  rumormill compare 2026-11-20T03-31-07Z-flood-42 2026-11-20T03-35-40Z-flood-43
  rumormill compare --json 2026-11-20T03-31-07Z-flood-42 latest")]
pub(crate) struct CompareArgs {
    /// The names or folders of 2 to 8 runs; the others are compared with the first
    #[arg(required = true, num_args = 2..=rumormill_lab_server::compare::RUNS_MAX, value_name = "RUN")]
    names: Vec<String>,
    #[command(flatten)]
    json: JsonArgs,
}

impl crate::Run for CompareArgs {
    fn run(self, context: &Context) -> CommandResult {
        let runs = self.names.iter().map(|name| open(name, &context.folders)).collect::<Result<Vec<_>, _>>()?;
        let mut meters: Vec<Meter> = runs.iter().map(|(_, run)| Meter::of(run)).collect();
        let compared = compare_runs(&runs, &mut meters);
        if self.json.json {
            output::json(&compared);
        } else {
            show(&compared);
        }
        Ok(if compared.difference.is_none() { Exit::Success } else { Exit::Failed })
    }
}

fn open(name: &str, folders: &Folders) -> Result<(RunLine, Run), Failure> {
    let run = folders.open(name)?;
    Ok((RunLine::recorded(run.file(), run.folder().display().to_string()), run))
}

fn show(compared: &Compared) {
    for (run, letter) in compared.runs.iter().zip('A'..) {
        let ended = run.outcome.map_or_else(|| "not ended".to_string(), output::outcome);
        output::line(&format!("{}  {}  {ended}", output::strong(&letter.to_string()), run.name));
    }
    asked(compared);
    output::line("");
    totals(compared);
    for (letter, ((difference, same), aligned)) in
        ('B'..).zip(compared.differences.iter().zip(&compared.same).zip(&compared.aligned))
    {
        let how = output::quiet(&format!("compared {}", aligned.name()));
        match difference {
            Some(difference) => differ(letter, difference, &how),
            None => output::line(&format!(
                "\nA and {letter} {}: {} events  {how}",
                output::strong("agree"),
                output::count(*same)
            )),
        }
    }
    compared.notes.iter().for_each(|note| output::note(note));
}

fn totals(compared: &Compared) {
    let letters: Vec<String> = ('A'..).take(compared.runs.len()).map(String::from).collect();
    let mut head = vec!["".to_string()];
    head.extend(letters.iter().cloned());
    head.extend(letters.iter().skip(1).map(|letter| format!("{letter}/A")));
    let numbers: Vec<usize> = (1..head.len()).collect();
    let mut table = output::table(&head.iter().map(String::as_str).collect::<Vec<_>>(), &numbers);
    for total in &compared.totals {
        let values = total.values.iter().map(|value| value.map_or_else(|| "-".into(), |value| figure(total, value)));
        let ratio = |ratio: &Option<f64>| ratio.map_or_else(|| "-".to_string(), |ratio| format!("{ratio:.3}"));
        let ratios = total.ratios.iter().skip(1).map(ratio);
        let row = std::iter::once(total.name.clone()).chain(values).chain(ratios);
        table.add_row(row.map(Cell::new).collect::<Vec<_>>());
    }
    output::print(&table);
}

fn figure(total: &Total, value: f64) -> String {
    match total.unit {
        "s" => output::seconds(value),
        "B" => output::bytes(value as u64),
        _ if value.fract() == 0.0 => output::count(value as u64),
        _ => format!("{value:.1}"),
    }
}

fn asked(compared: &Compared) {
    if compared.parameters.is_empty() {
        return;
    }
    output::line(&format!("\n{}", output::strong("differing settings")));
    let mut table = output::plain_table();
    for asked in &compared.parameters {
        let words = |value: &Value| match value {
            Value::Null => "-".to_string(),
            Value::String(text) => text.clone(),
            other => other.to_string(),
        };
        let row = std::iter::once(output::quiet_cell(&asked.name)).chain(asked.values.iter().map(words).map(Cell::new));
        table.add_row(row.collect::<Vec<_>>());
    }
    output::print(&table);
}

fn differ(letter: char, difference: &Difference, how: &str) {
    let same = output::plural(difference.same, "event");
    output::line(&format!("\nA and {letter} {} after {same} in common  {how}", output::strong("differ")));
    for event in &difference.before {
        output::line(&output::quiet(&format!("    {}", words(event))));
    }
    for (letter, event) in [('A', &difference.left), (letter, &difference.right)] {
        let event = event.as_ref().map_or_else(|| "has no more events".into(), words);
        output::line(&format!("  {} {event}", output::strong(&letter.to_string())));
    }
}

fn words(event: &LogLine) -> String {
    let who = if event.peer == 0 { "network".into() } else { format!("peer {}", event.peer) };
    let other = event.other.map(|other| format!(" {other}")).unwrap_or_default();
    let way = match event.kind {
        "sent" | "dropped" => " to",
        "delivered" => " from",
        _ => "",
    };
    let way = if event.other.is_some() { way } else { "" };
    let text = if event.text.is_empty() { String::new() } else { format!(": {}", event.text) };
    let name = if event.name.is_empty() { String::new() } else { format!(" {}", event.name) };
    format!("{:>9}  {who} {}{name}{way}{other}{text}", output::seconds(event.t), event.kind)
}
