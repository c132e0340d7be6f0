//! Lays out the table of faults and services for a terminal.

use console::{Alignment, Style, measure_text_width, pad_str, truncate_str};
use rumormill_run::{Cell, Effect, Row, Table, legend};

use crate::output;

/// The width of the table if the output is not a terminal, as in the log of a CI job.
const WIDTH: usize = 120;

/// The space between two columns.
const GAP: &str = "  ";

pub(super) fn print(table: &Table) {
    let width = console::Term::stdout().size_checked().map_or(WIDTH, |(_, width)| width.into());
    output::lines(lines(table, width));
}

/// Returns why a row fails, unless one of its cells shows that.
pub(super) fn hidden_failure(row: &Row) -> Option<&str> {
    if row.cells.iter().any(|cell| cell.effect == Effect::NeverRecovers) {
        return None;
    }
    row.failure.as_deref()
}

/// Returns the heading, the rows with the reasons why they fail, and the legend.
fn lines(table: &Table, width: usize) -> Vec<String> {
    let mut texts = layout(table, width).into_iter();
    let heading = texts.next();
    let mut lines = Vec::from_iter(heading);
    for (text, row) in texts.zip(&table.rows) {
        lines.push(text);
        if let Some(why) = hidden_failure(row) {
            let line = format!("{GAP}fails: {why}");
            lines.push(Style::new().red().apply_to(truncate_str(&line, width, "…")).to_string());
        }
    }
    lines.push(String::new());
    for line in wrap(legend(table), GAP, width) {
        lines.push(output::quiet(&line));
    }
    lines
}

/// Returns the heading and each row in the most explicit layout that fits: a grid, a terser grid, or a list. Each row
/// is one string, which in a list may contain line breaks.
fn layout(table: &Table, width: usize) -> Vec<String> {
    for format_cell in [Cell::to_string, terse] {
        let grid = grid(table, format_cell);
        if widest(grid.iter()) <= width {
            return grid;
        }
    }
    list(table, width)
}

/// Formats a cell as `recovers 12 s` instead of `recovers after 12 s`.
fn terse(cell: &Cell) -> String {
    cell.to_string().replace(" after", "")
}

fn painted(text: &str, effect: Effect) -> String {
    let style = match effect {
        Effect::NeverRecovers => Style::new().red().bold(),
        Effect::Restarts => Style::new().yellow(),
        Effect::Recovers | Effect::FailsRequests => Style::new(),
        _ => Style::new().dim(),
    };
    style.apply_to(text).to_string()
}

/// Returns the heading and each row, with a column for each service.
fn grid(table: &Table, format_cell: fn(&Cell) -> String) -> Vec<String> {
    let mut heading = vec![output::strong("fault")];
    heading.extend(table.services.iter().map(|service| output::strong(service)));
    let mut rows = vec![heading];
    for row in &table.rows {
        let mut cells = vec![row.fault.clone()];
        cells.extend(row.cells.iter().map(|cell| painted(&format_cell(cell), cell.effect)));
        rows.push(cells);
    }

    // Pad the cells into lines, one column at a time. Column 0 has the faults, and the services follow.
    let mut lines = vec![String::new(); rows.len()];
    for column in 0..=table.services.len() {
        let width = widest(rows.iter().filter_map(|row| row.get(column)));
        for (line, row) in lines.iter_mut().zip(&rows) {
            if let Some(text) = row.get(column) {
                line.push_str(&pad_str(text, width, Alignment::Left, None));
                line.push_str(GAP);
            }
        }
    }
    lines.iter().map(|line| line.trim_end().to_string()).collect()
}

/// Returns the heading and each row, which names only the affected services.
fn list(table: &Table, width: usize) -> Vec<String> {
    let indent = widest(table.rows.iter().map(|row| &row.fault)) + GAP.len();
    let heading = format!("{:indent$}affected services, of {}", "fault", table.services.len());
    let line_break = format!(",\n{:indent$}", "");
    let mut rows = vec![output::strong(&heading)];
    for row in &table.rows {
        let parts = affected_services(table, row);
        let lines = wrap(parts.iter().map(String::as_str), ", ", width.saturating_sub(indent + ",".len()));
        rows.push(format!("{:indent$}{}", row.fault, lines.join(&line_break)));
    }
    rows
}

/// Describes each service that a row's fault affects, the worst first, and counts those without a verdict.
fn affected_services(table: &Table, row: &Row) -> Vec<String> {
    let mut parts = Vec::new();
    for effect in [Effect::NeverRecovers, Effect::Restarts, Effect::Recovers, Effect::FailsRequests] {
        for (service, cell) in table.services.iter().zip(&row.cells) {
            if cell.effect == effect {
                parts.push(painted(&format!("{service} {cell}"), effect));
            }
        }
    }
    for (effect, words) in [(Effect::Unchecked, "not checked"), (Effect::Unknown, "not judged")] {
        let count = row.cells.iter().filter(|cell| cell.effect == effect).count();
        if count > 0 {
            parts.push(output::quiet(&format!("{count} {words}")));
        }
    }
    if parts.is_empty() {
        parts.push(output::quiet("all unaffected"));
    }
    parts
}

fn widest<'a>(texts: impl Iterator<Item = &'a String>) -> usize {
    texts.map(|text| measure_text_width(text)).max().unwrap_or(0)
}

/// Joins `parts` with `between`, and starts a new line where the next part would exceed `width`.
fn wrap<'a>(parts: impl IntoIterator<Item = &'a str>, between: &str, width: usize) -> Vec<String> {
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

    /// Renders a table of two failing rows and this many services, without colors.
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
        let mut table: Table = serde_json::from_value(table).unwrap();
        table.rows[1].kind = rumormill_core::plan::TableFaultKind::Unplug;
        console::strip_ansi_codes(&lines(&table, WIDTH).join("\n")).into()
    }

    #[test]
    fn any_number_of_services_fits_and_loses_no_cell() {
        // The cases get the grid, the terser grid and the list.
        for (services, cell) in [(2, "  recovers after 12 s"), (5, "  recovers 12 s"), (20, " recovers after 12 s")] {
            let text = shown(services);
            assert!(text.lines().all(|line| line.chars().count() <= WIDTH), "{text}");
            assert_eq!(text.matches(cell).count(), services, "{text}");
            assert!(text.contains("\n  fails: 7 is lost") && !text.contains("said by"), "{text}");
            // The legend explains only the faults that the table has.
            assert!(text.contains("unplug: killed") && !text.contains("late:"), "{text}");
        }
        assert!(shown(20).contains("  service-1 never recovers\n"));
    }
}
