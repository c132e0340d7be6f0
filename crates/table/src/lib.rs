//! Reads delimited text tables, as written by hand or by spreadsheets, row by row and in bounded memory.
//!
//! The encoding is UTF-8, UTF-16 or Windows-1252, with or without a byte-order mark. The separator is detected from the
//! first lines. Quoting follows RFC 4180. Unlike the `csv` crate, this reader rejects unclosed quotes and accepts `::`
//! and runs of spaces as separators.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod lines;
mod notation;
mod separator;
#[cfg(test)]
mod tests;

use std::collections::VecDeque;
use std::io::{self, Read};

use lines::Lines;
pub use lines::read_text;
pub use notation::{Notation, NumberError};
use separator::{Separator, Split};

/// Maximum length of a row, in bytes.
pub const ROW_BYTES_MAX: usize = 1 << 20;

/// Maximum number of lines sampled to detect the separator.
const SAMPLE_LINES: usize = 30;

/// Why a table cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// Reading failed.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// The text is not a table.
    #[error("line {line}: expected {expected}, found {found}")]
    Line {
        /// The 1-based line number.
        line: u64,
        /// A description of the expected input.
        expected: &'static str,
        /// A description of the actual input.
        found: &'static str,
    },
}

/// A row of cells, without their quotes and surrounding spaces.
#[derive(Clone, Debug, Default)]
pub struct Row {
    /// The 1-based number of the line on which the row begins.
    pub line: u64,
    /// Whether the line starts with `#`, excluding spreadsheet errors like `#N/A`. Callers may still treat it as data.
    pub is_comment: bool,
    text: String,
    ends: Vec<usize>,
}

impl Row {
    /// Returns the cell in a column, or an empty string beyond the last one.
    #[must_use]
    pub fn cell(&self, column: usize) -> &str {
        let start = column.checked_sub(1).and_then(|previous| self.ends.get(previous)).map_or(0, |end| *end);
        self.ends.get(column).map_or("", |&end| self.text[start..end].trim())
    }

    /// Iterates over all cells.
    pub fn cells(&self) -> impl DoubleEndedIterator<Item = &str> + ExactSizeIterator {
        (0..self.ends.len()).map(|column| self.cell(column))
    }

    fn push(&mut self, cell: &str) {
        self.text.push_str(cell);
        self.ends.push(self.text.len());
    }
}

/// A streaming table reader.
pub struct Table<'a> {
    lines: Lines<'a>,
    sample: VecDeque<(u64, String)>,
    separator: Separator,
    line: String,
    row: Row,
}

impl<'a> Table<'a> {
    /// Reads the first lines to detect the encoding and the separator.
    ///
    /// # Errors
    /// When reading fails, or the file is not text.
    pub fn open(reader: impl Read + 'a) -> Result<Self, Error> {
        let (mut lines, mut sample, mut line) = (Lines::open(reader)?, VecDeque::new(), String::new());
        while sample.len() < SAMPLE_LINES
            && let Some(number) = lines.next(&mut line)?
        {
            sample.push_back((number, std::mem::take(&mut line)));
            // Skip leading comments: they do not reveal the separator, and a long licence could fill the sample.
            if sample.len() == SAMPLE_LINES && number < 1_000 && separator::is_comment(&sample[0].1) {
                sample.pop_front();
            }
        }
        let declared = sample.front().and_then(|(_, first)| Separator::declared(first));
        let separator = declared.inspect(|_| drop(sample.pop_front()));
        let separator = separator.unwrap_or_else(|| Separator::detect(sample.iter().map(|(_, line)| line.as_str())));
        Ok(Self { lines, sample, separator, line, row: Row::default() })
    }

    /// Returns the number notation implied by the separator. [`Notation::learn`] refines it.
    #[must_use]
    pub fn notation(&self) -> Notation {
        Notation::new(self.separator == Separator::Text(";"))
    }

    /// Returns the next row that is not blank.
    ///
    /// # Errors
    /// When reading fails, a quote is not closed, or a row is longer than [`ROW_BYTES_MAX`].
    pub fn next_row(&mut self) -> Result<Option<&Row>, Error> {
        let mut text = std::mem::take(&mut self.line);
        while let Some(line) = self.next_line(&mut text)? {
            (self.row.line, self.row.is_comment) = (line, separator::is_comment(&text));
            let mut split = self.separator.split(&text, &mut self.row);
            if split == Split::OpenQuote && !self.row.is_comment {
                let mut more = String::new();
                while split == Split::OpenQuote && text.len() < ROW_BYTES_MAX && self.next_line(&mut more)?.is_some() {
                    text.extend(["\n", &more]);
                    if more.contains('"') {
                        split = self.separator.split(&text, &mut self.row);
                    }
                }
                if split != Split::Whole {
                    return Err(Error::Line { line, expected: "a closing quote", found: "none" });
                }
            }
            if !self.row.text.trim().is_empty() && !separator::is_rule(&text) {
                self.line = text;
                return Ok(Some(&self.row));
            }
        }
        Ok(None)
    }

    fn next_line(&mut self, text: &mut String) -> Result<Option<u64>, Error> {
        let Some((number, line)) = self.sample.pop_front() else { return self.lines.next(text) };
        *text = line;
        Ok(Some(number))
    }
}
