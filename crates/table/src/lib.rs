//! Reads delimited text tables, as written by hand or by spreadsheets, row by row and in bounded memory.
//!
//! A table is in UTF-8, in UTF-16 with a byte-order mark, or in Windows-1252. Its first lines decide the encoding and
//! the separator for the whole file. Cells are parsed by `csv-core`, the parser inside the `csv` crate, whose own
//! reader would not report an unclosed quote.
//!
//! [`decode`] and [`read_text`] read the user's other text files.
#![warn(clippy::disallowed_methods)]
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod lines;
mod notation;
mod separator;
#[cfg(test)]
mod tests;
mod text;

use std::io::{self, Cursor, Read};
use std::ops::Range;

use lines::Lines;
pub use notation::{Notation, NumberError};
use separator::{Split, Splitter};
pub use text::{NotText, decode, read_text};

/// Maximum length of a row, in bytes.
pub const ROW_BYTES_MAX: usize = 1 << 20;

/// The encoding and the separator are chosen from this many bytes at the start of a table.
const HEAD_BYTES: usize = 1 << 20;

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
    /// Where each cell is in `text`.
    ranges: Vec<Range<usize>>,
}

impl Row {
    /// Returns the cell in a column, or an empty string beyond the last one.
    #[must_use]
    #[inline]
    pub fn cell(&self, column: usize) -> &str {
        let cell = self.ranges.get(column).map_or("", |range| &self.text[range.clone()]);
        match cell.as_bytes() {
            [first, .., last] if first.is_ascii_graphic() && last.is_ascii_graphic() => cell,
            _ => cell.trim(),
        }
    }

    /// Iterates over all cells.
    #[inline]
    pub fn cells(&self) -> impl DoubleEndedIterator<Item = &str> + ExactSizeIterator {
        (0..self.ranges.len()).map(|column| self.cell(column))
    }

    fn push(&mut self, cell: &str) {
        self.ranges.push(self.text.len()..self.text.len() + cell.len());
        self.text.push_str(cell);
    }
}

/// A streaming table reader.
pub struct Table<'a> {
    lines: Lines<'a>,
    splitter: Splitter,
    /// The lines of the current row.
    text: String,
    row: Row,
}

impl<'a> Table<'a> {
    /// Reads the first lines to choose the encoding and the separator.
    ///
    /// # Errors
    /// When reading fails, or the file is not text.
    pub fn open(mut reader: impl Read + 'a) -> Result<Self, Error> {
        let mut head = Vec::new();
        reader.by_ref().take(HEAD_BYTES as u64).read_to_end(&mut head)?;
        // The last line is left out of a full head, because its last character may be cut in two.
        let whole_lines = match head.iter().rposition(|byte| *byte == b'\n') {
            Some(end) if head.len() == HEAD_BYTES => &head[..end],
            _ => &head,
        };
        let encoding = lines::encoding_of(whole_lines);
        let (text, ..) = encoding.decode(&head);
        if text.lines().next().is_some_and(|line| line.contains('\0')) {
            let found =
                "a spreadsheet, a compressed file, or UTF-16 without a byte-order mark; save it as CSV in UTF-8";
            return Err(Error::Line { line: 1, expected: "text", found });
        }
        let splitter = Splitter::new(separator::choose(&text));
        let lines = Lines::new(Cursor::new(head).chain(reader), encoding);
        Ok(Self { lines, splitter, text: String::new(), row: Row::default() })
    }

    /// Returns the number notation implied by the separator. [`Notation::learn`] refines it.
    #[must_use]
    pub fn notation(&self) -> Notation {
        Notation::new(self.splitter.separator == ";")
    }

    /// Returns the next row that is not blank.
    ///
    /// # Errors
    /// When reading fails, the encoding changes, a quote is not closed, or a row is longer than [`ROW_BYTES_MAX`].
    pub fn next_row(&mut self) -> Result<Option<&Row>, Error> {
        loop {
            self.text.clear();
            let Some(line) = self.lines.append_to(&mut self.text)? else { return Ok(None) };
            if separator::is_decoration(&self.text) {
                continue;
            }
            self.row.line = line;
            self.row.is_comment = separator::is_comment(&self.text);
            if self.splitter.split(&self.text, &mut self.row) == Split::OpenQuote && !self.row.is_comment {
                self.finish_quoted_row()?;
            }
            if self.row.cells().any(|cell| !cell.is_empty()) {
                return Ok(Some(&self.row));
            }
        }
    }

    /// Reads the other lines of a row whose first line ends inside a quoted cell.
    ///
    /// The row's quotes must pair up. Otherwise a forgotten quote would swallow the rows up to the next quoted cell.
    fn finish_quoted_row(&mut self) -> Result<(), Error> {
        let mut quotes = self.text.matches('"').count();
        let mut counted = self.text.len();
        while counted < ROW_BYTES_MAX && self.lines.append_to(&mut self.text)?.is_some() {
            quotes += self.text[counted..].matches('"').count();
            counted = self.text.len();
            if quotes.is_multiple_of(2) {
                match self.splitter.split(&self.text, &mut self.row) {
                    Split::Whole => return Ok(()),
                    Split::OpenQuote => break,
                }
            }
        }
        Err(Error::Line { line: self.row.line, expected: "a closing quote", found: "none" })
    }
}
