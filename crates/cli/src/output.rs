//! Command output: formatted text, numbers and tables for people, and JSON for programs.

use std::io::{IsTerminal, Write};

use comfy_table::{Attribute, Cell, CellAlignment, ContentArrangement, Table, presets};
use console::style;
use rumormill_core::Outcome;
pub use rumormill_trace::formatting::{count, plural};
use serde::Serialize;

use crate::Failure;

/// The table width when output is not a terminal, large enough to avoid wrapping.
const NO_TERMINAL: u16 = 4_000;

/// Prints a line on standard output. A closed pipe is not an error.
pub fn line(text: &str) {
    raw(terminated(text, std::io::stdout().is_terminal()).as_bytes());
}

/// Prints each of `texts` as a line on standard output.
pub(crate) fn lines(texts: impl IntoIterator<Item: AsRef<str>>) {
    for text in texts {
        line(text.as_ref());
    }
}

/// Returns `text` with a trailing newline. For a terminal, also escapes control characters, except ANSI style codes.
fn terminated(text: &str, is_terminal: bool) -> String {
    if !is_terminal {
        return format!("{text}\n");
    }
    let mut escaped = String::new();
    for (index, piece) in text.split('\x1b').enumerate() {
        if index > 0 {
            escaped += if starts_with_style(piece) { "\x1b" } else { "\\u001b" };
        }
        escaped += &rumormill_core::escape::terminal(piece).to_string();
    }
    escaped + "\n"
}

/// Whether the text that follows an escape character is a style code, such as `[1;31m`.
fn starts_with_style(text: &str) -> bool {
    let Some(codes) = text.strip_prefix('[') else { return false };
    codes.trim_start_matches(|letter: char| letter.is_ascii_digit() || letter == ';').starts_with('m')
}

/// Prints bytes on standard output.
pub fn raw(bytes: &[u8]) {
    let mut out = std::io::stdout().lock();
    // A reader such as `head` may close the pipe early.
    let _ = out.write_all(bytes).and_then(|()| out.flush());
}

/// Prints one JSON document on standard output.
pub fn json(document: &impl Serialize) {
    match serde_json::to_string_pretty(document) {
        Ok(text) => line(&text),
        Err(error) => note(&format!("cannot encode JSON: {error}")),
    }
}

/// Prints a JSON document on a single line, for consumers of JSON Lines.
pub fn json_line(document: &impl Serialize) {
    match serde_json::to_string(document) {
        Ok(text) => line(&text),
        Err(error) => note(&format!("cannot encode JSON: {error}")),
    }
}

/// Prints a line on standard error.
pub fn note(text: &str) {
    let mut out = std::io::stderr().lock();
    let _ = out.write_all(terminated(text, out.is_terminal()).as_bytes());
}

/// Prints each of `texts` as a line on standard error.
pub(crate) fn notes(texts: impl IntoIterator<Item: AsRef<str>>) {
    for text in texts {
        note(text.as_ref());
    }
}

/// Prints a warning on standard error, even with `--json`.
pub fn warning(text: &str) {
    note(&format!("{} {text}", console::Style::new().yellow().bold().for_stderr().apply_to("warning:")));
}

/// Prints a command's error and its chain of causes.
pub fn error(error: &anyhow::Error) {
    let label = console::Style::new().red().bold().for_stderr().apply_to("error:");
    let mut text = String::new();
    for cause in error.chain().map(ToString::to_string) {
        // Some errors already include their cause in their message.
        if !text.contains(&cause) {
            text = if text.is_empty() { cause } else { format!("{text}: {cause}") };
        }
    }
    note(&format!("{label} {text}"));
}

/// Hides the password in a URL such as `amqp://user:password@host`, even if the URL is malformed.
pub fn without_password(url: &str) -> String {
    let Some((credentials, host)) = url.rsplit_once('@') else { return url.into() };
    let user_start = credentials.find("://").map_or(0, |scheme_end| scheme_end + "://".len());
    match credentials[user_start..].find(':') {
        Some(user_length) => format!("{}:***@{host}", &url[..user_start + user_length]),
        None => url.into(),
    }
}

/// Formats an outcome, coloured on a terminal.
pub fn outcome(outcome: Outcome) -> String {
    match outcome {
        Outcome::Completed => style(outcome).green().bold().to_string(),
        Outcome::Stopped => style(outcome).yellow().bold().to_string(),
        _ => style(outcome).red().bold().to_string(),
    }
}

/// Dims text when it is printed to a terminal.
pub fn quiet(text: &str) -> String {
    style(text).dim().to_string()
}

/// Emphasises text when it is printed to a terminal.
pub fn strong(text: &str) -> String {
    style(text).bold().to_string()
}

/// Formats a JSON value as plain text: a string has no quotes.
pub(crate) fn unquoted(value: &serde_json::Value) -> String {
    match value {
        serde_json::Value::String(text) => text.clone(),
        other => other.to_string(),
    }
}

/// Formats a table's cell with `format`, or as a dash if it has no value.
pub(crate) fn or_dash<T>(value: Option<T>, format: impl FnOnce(T) -> String) -> String {
    match value {
        Some(value) => format(value),
        None => "-".into(),
    }
}

/// Formats a size in decimal units: `1.23 GB`.
pub fn bytes(bytes: u64) -> String {
    let units = [("GB", 1e9), ("MB", 1e6), ("kB", 1e3)];
    match units.into_iter().find(|(_, size)| bytes as f64 >= *size) {
        Some((unit, size)) => format!("{} {unit}", three_digits(bytes as f64 / size)),
        None => format!("{bytes} B"),
    }
}

/// Formats a duration with three significant digits: `1.23 s`, `45.6 ms`.
pub fn seconds(seconds: f64) -> String {
    match seconds {
        none if none <= 0.0 => "0 s".into(),
        small if small < 1e-3 => format!("{} µs", three_digits(small * 1e6)),
        small if small < 1.0 => format!("{} ms", three_digits(small * 1e3)),
        some => format!("{} s", three_digits(some)),
    }
}

fn three_digits(number: f64) -> String {
    let decimals = if number >= 100.0 {
        0
    } else if number >= 10.0 {
        1
    } else {
        2
    };
    format!("{number:.decimals$}")
}

/// Creates a borderless table. Cell styles apply only on a terminal.
pub(crate) fn plain_table() -> Table {
    let mut table = Table::new();
    table.load_style(presets::NOTHING).set_content_arrangement(ContentArrangement::Dynamic);
    if !console::colors_enabled() {
        table.force_no_tty();
        table.set_width(console::Term::stdout().size_checked().map_or(NO_TERMINAL, |(_, width)| width));
    }
    table
}

/// Creates a table with the header `head`. The columns whose indices are in `numbers` are right-aligned.
pub fn table(head: &[&str], numbers: &[usize]) -> Table {
    let mut table = plain_table();
    table.set_header(head.iter().map(|word| quiet_cell(word)).collect::<Vec<_>>());
    for &place in numbers {
        if let Some(column) = table.column_mut(place) {
            column.set_cell_alignment(CellAlignment::Right);
        }
    }
    table
}

/// Creates a cell of secondary text.
pub(crate) fn quiet_cell(text: &str) -> Cell {
    Cell::new(text).add_attribute(Attribute::Dim)
}

/// Creates a cell of emphasised text.
pub fn strong_cell(text: &str) -> Cell {
    Cell::new(text).add_attribute(Attribute::Bold)
}

/// Adds a row with a dimmed label and its value to a table of two columns.
pub(crate) fn add_labelled_row(table: &mut Table, label: &str, value: String) {
    table.add_row([quiet_cell(label), value.into()]);
}

/// Prints a table without trailing spaces.
pub fn print(table: &Table) {
    for row in table.lines() {
        line(row.trim_end().strip_prefix(' ').unwrap_or(""));
    }
}

/// Replaces a file with this text, atomically.
pub fn write_text(path: &std::path::Path, text: &str) -> Result<(), Failure> {
    rumormill_fs::replace(path, text)
        .map_err(|error| Failure::run(anyhow::Error::new(error).context(format!("cannot write {}", path.display()))))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn terminal_output_escapes_control_characters_except_styles() {
        let text = "\x1b[1ma\x1b[0m \x1b]0;title\x07\x1b[2J";
        assert_eq!(terminated(text, true), "\x1b[1ma\x1b[0m \\u001b]0;title\\u0007\\u001b[2J\n");
        assert_eq!(terminated(text, false), format!("{text}\n"));
    }

    #[test]
    fn numbers_are_formatted_with_separators_and_units() {
        assert_eq!([plural(1, "peer"), plural(2_000, "peer")], ["1 peer", "2,000 peers"]);
        assert_eq!([0, 999, 1_000, 1_234_567].map(count), ["0", "999", "1,000", "1,234,567"]);
        assert_eq!([12, 1_500, 2_500_000, 123_000_000_000].map(bytes), ["12 B", "1.50 kB", "2.50 MB", "123 GB"]);
        assert_eq!([0.0, 5e-6, 0.0123, 1.234, 61.25].map(seconds), ["0 s", "5.00 µs", "12.3 ms", "1.23 s", "61.2 s"]);
    }
}
