//! Lays out the table of faults and services for a terminal.

use console::{Alignment, Style, measure_text_width, pad_str, truncate_str};
use rumormill_run::{Cell, Effect, Row, Table, legend};

use crate::output;

/// The width if the output is no terminal, as in the log of a CI job.
const WIDTH: usize = 120;

const GAP: &str = "  ";

pub(super) fn print(table: &Table) {
    let width = console::Term::stdout().size_checked().map_or(WIDTH, |(_, width)| width.into());
    lines(table, width).iter().for_each(|line| output::line(line));
}

/// Returns why a row fails, unless one of its cells shows that.
pub(super) fn hidden_failure(row: &Row) -> Option<&str> {
    row.failure.as_deref().filter(|_| row.cells.iter().all(|cell| cell.effect != Effect::NeverRecovers))
}

/// Uses the most explicit layout that fits.
fn lines(table: &Table, width: usize) -> Vec<String> {
    let grids = [grid(table, Cell::to_string), grid(table, |cell| cell.to_string().replace(" after", ""))];
    let fitting = grids.into_iter().find(|grid| grid.iter().all(|line| measure_text_width(line) <= width));
    let mut rows = fitting.unwrap_or_else(|| list(table, width)).into_iter();
    let mut lines = Vec::from_iter(rows.next());
    for (text, row) in rows.zip(&table.rows) {
        lines.push(text);
        if let Some(why) = hidden_failure(row) {
            let line = format!("{GAP}fails: {why}");
            lines.push(Style::new().red().apply_to(truncate_str(&line, width, "…")).to_string());
        }
    }
    lines.push(String::new());
    lines.extend(filled(legend(table), GAP, width).iter().map(|line| output::quiet(line)));
    lines
}

fn painted(text: &str, effect: Effect) -> String {
    let style = match effect {
        Effect::NeverRecovers => Style::new().red().bold(),
        Effect::Restarts => Style::new().yellow(),
        Effect::Recovers => Style::new(),
        _ => Style::new().dim(),
    };
    style.apply_to(text).to_string()
}

/// Returns the heading and each row, with a column for each service.
fn grid(table: &Table, words: fn(&Cell) -> String) -> Vec<String> {
    let names = ["fault"].into_iter().chain(table.services.iter().map(String::as_str));
    let mut rows = vec![Vec::from_iter(names.map(output::strong))];
    for row in &table.rows {
        let cells = row.cells.iter().map(|cell| painted(&words(cell), cell.effect));
        rows.push([row.fault.clone()].into_iter().chain(cells).collect());
    }
    let width_of = |column: usize| widest(rows.iter().filter_map(|row| row.get(column)));
    let widths = Vec::from_iter((0..=table.services.len()).map(width_of));
    let line = |row: &Vec<String>| {
        let cells = row.iter().zip(&widths).map(|(text, width)| pad_str(text, *width, Alignment::Left, None));
        Vec::from_iter(cells).join(GAP).trim_end().to_string()
    };
    rows.iter().map(line).collect()
}

/// Returns the heading and each row, which names only the affected services, the worst first.
fn list(table: &Table, width: usize) -> Vec<String> {
    let indent = widest(table.rows.iter().map(|row| &row.fault)) + GAP.len();
    let heading = format!("{:indent$}affected services, of {}", "fault", table.services.len());
    let mut rows = vec![output::strong(&heading)];
    for row in &table.rows {
        let with = |effect| table.services.iter().zip(&row.cells).filter(move |(_, cell)| cell.effect == effect);
        let affected = [Effect::NeverRecovers, Effect::Restarts, Effect::Recovers].into_iter().flat_map(with);
        let mut parts = Vec::from_iter(affected.map(|(name, cell)| painted(&format!("{name} {cell}"), cell.effect)));
        match with(Effect::Unknown).count() {
            0 if parts.is_empty() => parts.push(output::quiet("all unaffected")),
            0 => {}
            count => parts.push(output::quiet(&format!("{count} not judged"))),
        }
        let lines = filled(parts.iter().map(String::as_str), ", ", width.saturating_sub(indent + ",".len()));
        rows.push(format!("{:indent$}{}", row.fault, lines.join(&format!(",\n{:indent$}", ""))));
    }
    rows
}

fn widest<'a>(texts: impl Iterator<Item = &'a String>) -> usize {
    texts.map(|text| measure_text_width(text)).max().unwrap_or(0)
}

/// Puts as many whole parts on each line as fit.
fn filled<'a>(parts: impl IntoIterator<Item = &'a str>, between: &str, width: usize) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for part in parts {
        match lines.last_mut() {
            Some(line) if measure_text_width(line) + between.len() + measure_text_width(part) <= width => {
                line.extend([between, part]);
            }
            _ => lines.push(part.into()),
        }
    }
    lines
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn shown(services: usize) -> String {
        let recovering = vec![json!({ "effect": "recovers", "seconds": 12.2 }); services];
        let mut broken = vec![json!({ "effect": "unaffected" }); services];
        broken[1] = json!({ "effect": "never_recovers" });
        let table = json!({
            "seed": 1,
            "services": Vec::from_iter((0..services).map(|number| format!("service-{number}"))),
            "rows": [
                { "fault": "kill worker and proxy for 2s", "cells": recovering, "failure": "7 is lost; ".repeat(30) },
                { "fault": "unplug db for 2s", "cells": broken, "failure": "said by its cell" },
            ],
            "untried": [],
        });
        console::strip_ansi_codes(&lines(&serde_json::from_value(table).unwrap(), WIDTH).join("\n")).into()
    }

    #[test]
    fn any_number_of_services_fits_and_loses_no_cell() {
        for (services, cell) in [(2, "  recovers after 12 s"), (5, "  recovers 12 s"), (20, " recovers after 12 s")] {
            let text = shown(services);
            assert!(text.lines().all(|line| line.chars().count() <= WIDTH), "{text}");
            assert_eq!(text.matches(cell).count(), services, "{text}");
            assert!(text.contains("\n  fails: 7 is lost") && !text.contains("said by"), "{text}");
            assert!(text.contains("unplug: killed") && !text.contains("late:"), "{text}");
        }
        assert!(shown(20).contains("  service-1 never recovers\n"));
    }
}
