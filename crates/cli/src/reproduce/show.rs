//! Prints findings as text.

use comfy_table::Cell as Written;

use super::Reproduction;
use super::findings::{Cell, Findings, Table, Unit};
use crate::output;

pub(super) fn list(all: &[&Reproduction]) {
    let mut table = output::table(&["name", "source", "what it shows", "duration"], &[3]);
    for one in all {
        let takes = format!("{} s", one.seconds);
        let words = [one.source, one.about, &takes].map(Written::new);
        table.add_row([output::strong_cell(one.name)].into_iter().chain(words));
    }
    output::print(&table);
}

pub(super) fn findings(what: &Reproduction, findings: &Findings, seed: u64) {
    output::line(&format!("{}  {}", output::strong(what.title), output::quiet(&format!("seed {seed}"))));
    output::line(&output::quiet(what.source));
    for table in &findings.tables {
        print_table(table);
    }
    print_notes(&findings.notes);
    let claims = findings.tables.iter().flat_map(|table| &table.claims);
    let all = claims.clone().count();
    let held = claims.filter(|claim| claim.holds).count();
    output::line(&format!("\n{} of {all} claims hold", output::strong(&held.to_string())));
}

/// Whether a column has no text, and so is aligned to the right.
fn is_numeric(table: &Table, column: usize) -> bool {
    !table.rows.iter().any(|row| matches!(row.get(column), Some(Cell::Text(_))))
}

fn print_table(table: &Table) {
    output::line(&format!("\n{}", output::strong(&table.title)));
    let names: Vec<&str> = table.columns.iter().map(|column| column.name.as_str()).collect();
    let numbers: Vec<usize> = (0..names.len()).filter(|&column| is_numeric(table, column)).collect();
    let mut written = output::table(&names, &numbers);
    for row in &table.rows {
        let cells = row.iter().zip(&table.columns).map(|(cell, column)| words(cell, column.unit));
        written.add_row(cells.collect::<Vec<_>>());
    }
    output::print(&written);
    for claim in &table.claims {
        output::line(&format!("{} {}", if claim.holds { "✓" } else { "✗ not reproduced:" }, claim.claim));
    }
}

/// Prints the notes as a table, which wraps them at word boundaries.
fn print_notes(notes: &[String]) {
    if notes.is_empty() {
        return;
    }
    output::line("");
    let mut table = output::plain_table();
    for note in notes {
        table.add_row(["-", note]);
    }
    output::print(&table);
}

/// Formats a cell for reading, in its column's unit.
fn words(cell: &Cell, unit: Unit) -> String {
    match (cell, unit) {
        (Cell::Text(text), _) => text.clone(),
        (Cell::Count(count), _) => output::count(*count),
        (Cell::Number(seconds), Unit::Seconds) => output::seconds(*seconds),
        // A deviation that rounds to zero gets no sign.
        (Cell::Number(percent), Unit::Deviation) if percent.abs() < 0.05 => "0.0 %".into(),
        (Cell::Number(percent), Unit::Deviation) => format!("{percent:+.1} %"),
        (Cell::Number(number), _) => format!("{number:.2}"),
        (Cell::Nothing, _) => "-".into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cells_are_formatted_according_to_their_unit() {
        let written = |number: f64, unit| words(&Cell::Number(number), unit);
        assert_eq!(written(2.456, Unit::Number), "2.46");
        assert_eq!([3.123, -3.123, -0.01].map(|of| written(of, Unit::Deviation)), ["+3.1 %", "-3.1 %", "0.0 %"]);
        assert_eq!(written(0.0061, Unit::Seconds), "6.10 ms");
        assert_eq!(words(&Cell::Count(1_200), Unit::Plain), "1,200");
        assert_eq!(words(&Cell::Nothing, Unit::Number), "-");
    }
}
