//! Classifies the cells of a latency file as times, missing values or labels.

use rumormill_table::{Notation, NumberError, Table};

use super::SITES_MAX;

/// Common placeholders for a pair of sites that was not measured. Negative numbers also count as missing.
const MISSING_MARKERS: [&str; 13] =
    ["", "-", "–", "—", "?", "na", "n/a", "#n/a", "nan", "null", "none", "inf", "infinity"];

/// The time unit of the numbers in a latency file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Unit {
    Microseconds,
    Milliseconds,
    Seconds,
}

impl Unit {
    const NAMES: [(&str, Self); 4] =
        [("us", Self::Microseconds), ("µs", Self::Microseconds), ("ms", Self::Milliseconds), ("s", Self::Seconds)];

    pub(crate) fn named(name: &str) -> Option<Self> {
        Self::NAMES.into_iter().find(|(known, _)| *known == name).map(|(_, unit)| unit)
    }
}

/// A number, with its unit if the cell names one.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Time(pub(super) f64, Option<Unit>);

impl Time {
    pub(super) fn ms(self, default: Unit) -> f64 {
        match self.1.unwrap_or(default) {
            Unit::Microseconds => self.0 / 1e3,
            Unit::Milliseconds => self.0,
            Unit::Seconds => (self.0 * 1e9).round() / 1e6,
        }
    }
}

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Cell {
    Number(Time),
    Empty,
    Gap,
    Text(Box<str>),
}

impl Cell {
    pub(super) fn integer(&self) -> Option<u64> {
        match self {
            Self::Number(Time(number, None)) if number.fract() == 0.0 => Some(*number as u64),
            _ => None,
        }
    }

    pub(super) fn text(&self) -> Option<&str> {
        if let Self::Text(text) = self { Some(text) } else { None }
    }
}

pub(super) struct Row {
    pub(super) line: u64,
    pub(super) cells: Vec<Cell>,
}

pub(super) fn read(bytes: &[u8]) -> Result<Vec<Row>, String> {
    let open = || Table::open(bytes).map_err(|error| error.to_string());
    let mut table = open()?;
    let (mut notation, mut count) = (table.notation(), 0);
    let (mut begins_with_na, mut has_row_names) = (false, false);
    while let Some(row) = table.next_row().map_err(|error| error.to_string())? {
        if !row.is_comment {
            begins_with_na |= row.cell(0) == "NA";
            has_row_names |= matches!(cell(row.cell(0), notation), Ok(Cell::Text(_)))
                && row.cells().any(|text| notation.number(text).is_ok());
            count += row.cells().len();
            if count > (SITES_MAX + 10).pow(2) {
                return Err(format!("there are more cells than {SITES_MAX} sites need, which is the limit"));
            }
            for cell in row.cells() {
                notation.learn(without_unit(cell).0);
            }
        }
    }
    // R writes NA for a missing value, but as a row name it means North America.
    let cell = |text: &str| match text {
        "NA" if begins_with_na && has_row_names => Ok(Cell::Text(text.into())),
        _ => cell(text, notation),
    };
    let (mut table, mut rows) = (open()?, Vec::new());
    while let Some(row) = table.next_row().map_err(|error| error.to_string())? {
        if !row.is_comment {
            let cells = row.cells().map(cell).collect::<Result<_, _>>();
            rows.push(Row { line: row.line, cells: cells.map_err(|why| format!("line {}: {why}", row.line))? });
        }
    }
    Ok(rows)
}

fn without_unit(text: &str) -> (&str, Option<Unit>) {
    let split =
        Unit::NAMES.into_iter().find_map(|(name, unit)| Some((text.strip_suffix(name)?.trim_end(), Some(unit))));
    split.unwrap_or((text, None))
}

fn cell(text: &str, notation: Notation) -> Result<Cell, String> {
    let (number, unit) = without_unit(text);
    match notation.number(number) {
        Ok(number) if number < 0.0 => Ok(Cell::Gap),
        Ok(number) => Ok(Cell::Number(Time(number, unit))),
        Err(NumberError::Ambiguous) => Err(format!(
            "\"{text}\" may have a decimal mark or a thousands separator; write it with a decimal point only"
        )),
        Err(_) if text.is_empty() => Ok(Cell::Empty),
        Err(_) if MISSING_MARKERS.iter().any(|gap| gap.eq_ignore_ascii_case(text)) => Ok(Cell::Gap),
        Err(_) => Ok(Cell::Text(text.chars().take(100).collect::<String>().into())),
    }
}
