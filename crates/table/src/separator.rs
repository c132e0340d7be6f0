//! Chooses a table's separator, and splits rows at it.

use std::collections::BTreeMap;

use csv_core::{ReadFieldResult, ReaderBuilder};

use crate::Row;

/// The separators in order of preference. The comma is last because it also occurs inside numbers and titles.
const CANDIDATES: [&str; 5] = ["::", "\t", ";", "|", ","];

/// The separator that stands for any run of white space.
const SPACES: &str = " ";

/// It begins a line where files were concatenated. The parser of CSV skips it.
const BYTE_ORDER_MARK: char = '\u{feff}';

/// Maximum number of lines from which the separator is chosen.
const SAMPLE_LINES: usize = 30;

/// What spreadsheets write after `#` in a cell whose formula failed.
const SPREADSHEET_ERRORS: [&str; 7] = ["N/A", "DIV/0!", "REF!", "VALUE!", "NAME?", "NUM!", "NULL!"];

pub(crate) fn is_comment(line: &str) -> bool {
    line.strip_prefix('#').is_some_and(|rest| !SPREADSHEET_ERRORS.iter().any(|error| rest.starts_with(error)))
}

/// Whether a line has no cells: it is blank, declares the separator, or is a rule or a fence of Markdown.
pub(crate) fn is_decoration(line: &str) -> bool {
    // Most rows of large tables begin with a number.
    if line.as_bytes().first().is_some_and(u8::is_ascii_digit) {
        return false;
    }
    line.trim_start().is_empty()
        || line.bytes().all(|byte| matches!(byte, b'-' | b'=' | b'+' | b'|' | b':' | b' ' | b'\n'))
        || line.starts_with("```")
        || declared_in(line).is_some()
}

/// Returns the separator that a line such as Excel's `sep=;` declares.
fn declared_in(line: &str) -> Option<&'static str> {
    let declared = line.trim_start_matches('"').strip_prefix("sep=")?.trim_end_matches(['"', '\n']);
    CANDIDATES.into_iter().find(|candidate| *candidate == declared)
}

/// Returns the separator that the first lines of a table declare, or else the one that fits them best.
pub(crate) fn choose(head: &str) -> &'static str {
    let lines = head.split(['\n', '\r']);
    if let Some(declared) = lines.clone().next().and_then(declared_in) {
        return declared;
    }
    let rows = lines.filter(|line| !is_comment(line) && !is_decoration(line));
    let sample: Vec<&str> = rows.take(SAMPLE_LINES).collect();

    let mut best = SPACES;
    let mut best_fit = Fit::default();
    for candidate in CANDIDATES {
        let fit = Fit::of(candidate, &sample);
        if fit > best_fit {
            best = candidate;
            best_fit = fit;
        }
    }

    // Spaces also occur inside names, so they separate only if most rows have nothing else that could.
    let is_rare = best_fit.split * 2 <= sample.len() && Fit::of(SPACES, &sample).split > best_fit.split;
    let is_decimal_mark = best == "," && sample.iter().any(|line| is_spaced_numbers(line));
    if is_rare || is_decimal_mark { SPACES } else { best }
}

/// Whether a line consists of several numbers between spaces, such as `0 12,5`.
fn is_spaced_numbers(line: &str) -> bool {
    let mut parts = line.split_whitespace().flat_map(|word| word.split(','));
    line.split_whitespace().count() > 1 && parts.all(|part| part.parse::<u64>().is_ok())
}

/// How well a separator fits some lines. Greater is better.
#[derive(Default, PartialEq, PartialOrd)]
struct Fit {
    /// The most lines that it splits into the same number of cells.
    alike: usize,
    /// The number of lines that it splits at all.
    split: usize,
}

impl Fit {
    fn of(separator: &'static str, lines: &[&str]) -> Self {
        let mut splitter = Splitter::new(separator);
        let mut row = Row::default();
        let mut lines_by_width = BTreeMap::new();
        for line in lines {
            splitter.split(&format!("{line}\n"), &mut row);
            if row.cells().len() > 1 {
                *lines_by_width.entry(row.cells().len()).or_insert(0) += 1;
            }
        }
        Self { alike: lines_by_width.values().copied().max().unwrap_or(0), split: lines_by_width.values().sum() }
    }
}

/// Whether a text holds a whole row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Split {
    Whole,
    /// The text ends inside a quoted cell.
    OpenQuote,
}

/// Splits rows into cells.
pub(crate) struct Splitter {
    pub(crate) separator: &'static str,
    csv: csv_core::Reader,
    cell: Vec<u8>,
}

impl Splitter {
    pub(crate) fn new(separator: &'static str) -> Self {
        let csv = ReaderBuilder::new().delimiter(separator.as_bytes()[0]).build();
        Self { separator, csv, cell: Vec::new() }
    }

    /// Replaces the cells of `row` with those of `text`, which ends with LF.
    pub(crate) fn split(&mut self, text: &str, row: &mut Row) -> Split {
        row.text.clear();
        row.ranges.clear();
        match self.separator {
            // MovieLens files do not use quoting.
            "::" => {
                for cell in text.split(self.separator) {
                    row.push(cell);
                }
                Split::Whole
            }
            SPACES => self.split_csv(&(text.trim().replace(char::is_whitespace, SPACES) + "\n"), row),
            _ if split_unquoted(text, self.separator.as_bytes()[0], row) => Split::Whole,
            _ => self.split_csv(text, row),
        }
    }

    fn split_csv(&mut self, mut text: &str, row: &mut Row) -> Split {
        self.csv.reset();
        self.cell.resize(text.len(), 0);
        loop {
            // The parser sees a quote only at the very start of a cell, and people write `a, "b"`.
            text = text.trim_start_matches(' ');
            let (result, read, written) = self.csv.read_field(text.as_bytes(), &mut self.cell);
            let ReadFieldResult::Field { record_end } = result else { return Split::OpenQuote };
            let written_cell = text[..read - 1].trim_end();
            if is_partly_quoted(written_cell) {
                row.push(written_cell);
            } else {
                row.push(str::from_utf8(&self.cell[..written]).expect("the parser removes only ASCII characters"));
            }
            if record_end {
                return Split::Whole;
            }
            text = &text[read..];
        }
    }
}

/// Splits a line if it needs no parser, as most lines of large tables do not. Otherwise leaves `row` empty.
fn split_unquoted(line: &str, separator: u8, row: &mut Row) -> bool {
    if line.starts_with(BYTE_ORDER_MARK) {
        return false;
    }
    let mut start = 0;
    for (end, byte) in line.bytes().enumerate() {
        if byte == separator {
            row.ranges.push(start..end);
            start = end + 1;
        } else if byte == b'"' {
            row.ranges.clear();
            return false;
        }
    }
    row.ranges.push(start..line.len());
    row.text.push_str(line);
    true
}

/// Whether text follows a cell's closing quote, as in `"Weird Al" Yankovic`. Such quotes are part of the text.
fn is_partly_quoted(cell: &str) -> bool {
    let Some(rest) = cell.strip_prefix('"') else { return false };
    rest.replace("\"\"", "").split_once('"').is_some_and(|(_, after)| !after.is_empty())
}
