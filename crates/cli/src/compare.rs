//! `rumormill compare`: compares recorded runs.

use comfy_table::Cell;
use rumormill_lab_server::compare::{Compared, Difference, Total, compare as compare_runs};
use rumormill_lab_server::view::RunLine;
use rumormill_lab_server::view::log::LogLine;
use rumormill_trace::{Meter, Run};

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
        let ended = match run.outcome {
            Some(outcome) => output::outcome(outcome),
            None => "not ended".into(),
        };
        output::line(&format!("{}  {}  {ended}", output::strong(&letter.to_string()), run.name));
    }
    print_settings(compared);
    output::line("");
    print_totals(compared);
    for (index, letter) in ('B'..).take(compared.differences.len()).enumerate() {
        let how = output::quiet(&format!("compared {}", compared.aligned[index].name()));
        match &compared.differences[index] {
            Some(difference) => print_difference(letter, difference, &how),
            None => {
                let events = output::count(compared.same[index]);
                output::line(&format!("\nA and {letter} {}: {events} events  {how}", output::strong("agree")));
            }
        }
    }
    output::notes(&compared.notes);
}

/// Prints each total of each run, and its ratio to that of the first run.
fn print_totals(compared: &Compared) {
    let letters: Vec<String> = ('A'..).take(compared.runs.len()).map(String::from).collect();
    let mut head = vec!["".to_string()];
    head.extend(letters.iter().cloned());
    head.extend(letters.iter().skip(1).map(|letter| format!("{letter}/A")));
    let numbers: Vec<usize> = (1..head.len()).collect();
    let mut table = output::table(&head.iter().map(String::as_str).collect::<Vec<_>>(), &numbers);
    for total in &compared.totals {
        let mut row = vec![total.name.clone()];
        for &value in &total.values {
            row.push(output::or_dash(value, |value| format_total(total, value)));
        }
        for &ratio in total.ratios.iter().skip(1) {
            row.push(output::or_dash(ratio, |ratio| format!("{ratio:.3}")));
        }
        table.add_row(row);
    }
    output::print(&table);
}

fn format_total(total: &Total, value: f64) -> String {
    match total.unit {
        "s" => output::seconds(value),
        "B" => output::bytes(value as u64),
        _ if value.fract() == 0.0 => output::count(value as u64),
        _ => format!("{value:.1}"),
    }
}

/// Prints the settings in which the runs differ.
fn print_settings(compared: &Compared) {
    if compared.parameters.is_empty() {
        return;
    }
    output::line(&format!("\n{}", output::strong("differing settings")));
    let mut table = output::plain_table();
    for setting in &compared.parameters {
        let mut row = vec![output::quiet_cell(&setting.name)];
        for value in &setting.values {
            row.push(if value.is_null() { Cell::new("-") } else { Cell::new(output::unquoted(value)) });
        }
        table.add_row(row);
    }
    output::print(&table);
}

/// Prints the first event in which the run `letter` differs from run A, after the last events that they share.
fn print_difference(letter: char, difference: &Difference, how: &str) {
    let same = output::plural(difference.same, "event");
    output::line(&format!("\nA and {letter} {} after {same} in common  {how}", output::strong("differ")));
    for event in &difference.before {
        output::line(&output::quiet(&format!("    {}", format_event(event))));
    }
    for (letter, event) in [('A', &difference.left), (letter, &difference.right)] {
        let event = match event {
            Some(event) => format_event(event),
            None => "has no more events".into(),
        };
        output::line(&format!("  {} {event}", output::strong(&letter.to_string())));
    }
}

fn format_event(event: &LogLine) -> String {
    let who = if event.peer == 0 { "network".into() } else { format!("peer {}", event.peer) };
    let mut line = format!("{:>9}  {who} {}", output::seconds(event.t), event.kind);
    if !event.name.is_empty() {
        line += &format!(" {}", event.name);
    }
    if let Some(other) = event.other {
        let direction = match event.kind {
            "sent" | "dropped" => " to",
            "delivered" => " from",
            _ => "",
        };
        line += &format!("{direction} {other}");
    }
    if !event.text.is_empty() {
        line += &format!(": {}", event.text);
    }
    line
}
