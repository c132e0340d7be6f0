//! Detects a table's separator, and splits lines at it.

use std::collections::BTreeMap;

use crate::Row;

/// The separators in order of preference. The comma is last because it also occurs inside numbers and titles.
const CANDIDATES: [&str; 5] = ["::", "\t", ";", "|", ","];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Separator {
    Text(&'static str),
    Spaces,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Split {
    Whole,
    /// A cell has text after its closing quote, and was taken literally.
    StrayQuote,
    /// The line ends inside a quoted cell.
    OpenQuote,
}

pub(crate) fn is_comment(line: &str) -> bool {
    let errors = ["N/A", "DIV/0!", "REF!", "VALUE!", "NAME?", "NUM!", "NULL!"];
    line.strip_prefix('#').is_some_and(|rest| !errors.iter().any(|error| rest.starts_with(error)))
}

/// Whether a line is a horizontal rule, such as the one below a Markdown table's header.
pub(crate) fn is_rule(line: &str) -> bool {
    line.starts_with("```") || line.chars().all(|c| "-=+|: ".contains(c))
}

impl Separator {
    /// Parses an Excel separator declaration such as `sep=;`.
    pub(crate) fn declared(line: &str) -> Option<Self> {
        let declared = line.trim_matches('"').strip_prefix("sep=")?;
        CANDIDATES.into_iter().find(|candidate| *candidate == declared).map(Self::Text)
    }

    /// Returns the separator that splits the most lines into the same number of cells.
    pub(crate) fn detect<'a>(lines: impl Iterator<Item = &'a str>) -> Self {
        let lines: Vec<&str> = lines.filter(|line| !is_comment(line) && !is_rule(line)).collect();
        let score = |separator: Self| {
            let (mut row, mut widths) = (Row::default(), BTreeMap::new());
            for line in &lines {
                separator.split(line, &mut row);
                *widths.entry(row.ends.len()).or_insert(0) += 1;
            }
            let consistent = widths.range(2..).map(|(_, count)| *count).max().unwrap_or(0);
            (consistent, widths.range(2..).map(|(_, count)| count).sum::<usize>())
        };
        let best = CANDIDATES.into_iter().rev().map(Self::Text).max_by_key(|&separator| score(separator));
        let best = best.unwrap_or(Self::Spaces);
        // In `0 12,5`, the comma is a decimal mark.
        let has_spaced_numbers = |line: &&str| {
            let words: Vec<&str> = line.split_whitespace().collect();
            let is_number = |word: &&str| word.split(',').all(|part| part.parse::<u64>().is_ok());
            words.len() > 1 && words.iter().all(is_number)
        };
        let is_spaced = best == Self::Text(",") && lines.iter().any(has_spaced_numbers);
        let is_rare = score(best).1 * 2 <= lines.len() && score(Self::Spaces).1 > score(best).1;
        if is_spaced || is_rare { Self::Spaces } else { best }
    }

    /// Splits off the text before the first separator.
    fn cut(self, text: &str) -> (&str, Option<&str>) {
        let cut = match self {
            Self::Text("::") => text.split_once("::"),
            Self::Text(byte) => {
                let at = text.bytes().position(|other| [other] == byte.as_bytes());
                at.map(|at| (&text[..at], &text[at + 1..]))
            }
            Self::Spaces => text.split_once(char::is_whitespace),
        };
        cut.map_or((text, None), |(cell, rest)| (cell, Some(rest)))
    }

    /// Replaces the cells of `row` with those of `line`.
    pub(crate) fn split(self, line: &str, row: &mut Row) -> Split {
        row.text.clear();
        row.ends.clear();
        // MovieLens files (`::`) and Markdown tables (`|`) do not use quoting.
        let has_quoting = !matches!(self, Self::Text("::" | "|"));
        let (mut rest, mut split) = (Some(line), Split::Whole);
        while let Some(text) = rest {
            let text = if self == Self::Spaces { text.trim_start() } else { text.trim_start_matches(' ') };
            if self == Self::Spaces && text.is_empty() {
                break;
            }
            if let Some(inner) = text.strip_prefix('"').filter(|_| has_quoting) {
                let Some(end) = closing_quote(inner) else { return Split::OpenQuote };
                let (between, after) = self.cut(&inner[end + 1..]);
                if between.trim().is_empty() {
                    row.push(&inner[..end].replace("\"\"", "\""));
                    rest = after;
                    continue;
                }
                split = Split::StrayQuote;
            }
            let (cell, after) = self.cut(text);
            row.push(cell);
            rest = after;
        }
        split
    }
}

/// Returns the position of the first quote that is not doubled.
fn closing_quote(text: &str) -> Option<usize> {
    let mut from = 0;
    loop {
        let at = from + text[from..].find('"')?;
        if !text[at + 1..].starts_with('"') {
            return Some(at);
        }
        from = at + 2;
    }
}
