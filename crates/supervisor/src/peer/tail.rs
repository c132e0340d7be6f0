//! The end of a host's output, which is shown when it fails. Of a long crash report, it shows the error and the stack.

use std::collections::{BTreeSet, VecDeque};

use rumormill_core::escape::terminal;
use rumormill_core::facts::Place;
use rumormill_core::facts::quotation::{FIRST_ERROR, LAST_LINES};

/// The number of lines that are kept. A crash report can go on for hundreds after its error.
const KEPT_MAX: usize = 2_000;
const CHARS_MAX: usize = 1_000;

/// How many of the last lines are shown, without and with a stack before them.
const LAST: usize = 6;
const LAST_AFTER_STACK: usize = 2;

/// How many lines are shown from the error on, and how many frames. A single line between two is shown too.
const ERROR_LINES: usize = 3;
const FRAMES: usize = 6;

/// A traceback of Python is shown whole if it has at most this many lines.
const TRACEBACK_LINES: usize = 24;

/// Errors and frames belong to one report if at most this many lines apart.
const REPORT_GAP: usize = 20;

/// The same after an error with a stack, since a program can crash again while it reports.
const NESTED_GAP: usize = 200;

/// The words that announce an error, in two degrees. The second counts only in output without the first.
const ALARMS: [&[&str]; 2] = [
    &["panic", "panicked", "fatal", "assertion", "traceback", "crashed", "segmentation", "unrecoverable"],
    &["error", "exception"],
];

#[derive(Default)]
pub(crate) struct Tail {
    lines: VecDeque<String>,
    /// The latest answers that Linux might not have given.
    pub omissions: Vec<String>,
}

impl Tail {
    pub fn push(&mut self, line: &str) {
        self.lines.drain(..self.lines.len().saturating_sub(KEPT_MAX - 1));
        self.lines.push_back(line.chars().take(CHARS_MAX).collect());
    }

    /// Returns a continuation of the sentence that says how the host has failed.
    pub fn describe(&self) -> String {
        match self.omissions.join(", and before that ") {
            none if none.is_empty() => self.quote(),
            some => {
                format!(
                    "{}\n    (Just before, the simulated Linux {some}. A real Linux may answer otherwise.)",
                    self.quote()
                )
            }
        }
    }

    /// Returns where its last report of an error says that the program has failed.
    pub fn place(&self) -> Option<Place> {
        let lines = Vec::from_iter(self.lines.iter().map(|line| line.trim_end_matches('\r').to_string()));
        let start = first_error(&lines).unwrap_or(lines.len().saturating_sub(REPORT_GAP));
        Place::parse(&lines[start..].join("\n"))
    }

    fn quote(&self) -> String {
        let lines = Vec::from_iter(self.lines.iter().map(|line| terminal(line.trim_end_matches('\r')).to_string()));
        let shown = select(&lines);
        let Some(&first) = shown.first() else { return String::new() };
        let has_gaps = first + shown.len() < lines.len();
        let mut text = String::from(if has_gaps { FIRST_ERROR } else { LAST_LINES });
        let mut next = first;
        for index in shown {
            match index - next {
                0 => {}
                1 => text += &format!("\n    {}", lines[next]),
                count => text += &format!("\n    ({count} lines are cut)"),
            }
            text += &format!("\n    {}", lines[index]);
            next = index + 1;
        }
        text
    }
}

/// Returns the indices of the lines to show.
fn select(lines: &[String]) -> BTreeSet<usize> {
    let last = |count: usize| lines.len().saturating_sub(count)..lines.len();
    let Some(error) = first_error(lines) else { return last(LAST).collect() };
    let from = |start: usize, count: usize| (start..lines.len()).take(count);
    let stack = stack_of(lines, error);
    // Python prints the innermost frame last, and the one that matters can be any.
    if lines[error].starts_with("Traceback") && lines.len() - error <= TRACEBACK_LINES {
        return from(error, TRACEBACK_LINES).chain(last(LAST)).collect();
    }
    let has_footer = stack.is_some() && !last(LAST).any(|index| is_frame(&lines[index]));
    let stack = stack.into_iter().flat_map(|start| from(start, NESTED_GAP));
    let stack = stack.filter(|&index| is_frame(&lines[index])).take(FRAMES);
    from(error, ERROR_LINES).chain(stack).chain(last(if has_footer { LAST_AFTER_STACK } else { LAST })).collect()
}

/// Returns the index of the first error of the last report. The program has survived any earlier one.
fn first_error(lines: &[String]) -> Option<usize> {
    ALARMS.iter().find_map(|alarms| {
        let is_alarm = |word: &str| alarms.iter().any(|alarm| word.eq_ignore_ascii_case(alarm));
        let is_error =
            |line: &str| line.split(|letter: char| !letter.is_alphanumeric() && !"_-".contains(letter)).any(is_alarm);
        let errors = (0..lines.len()).rev().filter(|&index| is_error(&lines[index]) && !is_frame(&lines[index]));
        let gap = |error: usize| if stack_of(lines, error).is_some() { NESTED_GAP } else { REPORT_GAP };
        errors.reduce(|first, earlier| if first - earlier <= gap(earlier) { earlier } else { first })
    })
}

/// Returns the index of the first frame that follows an error.
fn stack_of(lines: &[String], error: usize) -> Option<usize> {
    (error + 1..lines.len()).take(REPORT_GAP).find(|&index| is_frame(&lines[index]))
}

/// Whether a line looks like a part of a stack of C, Go, Java, JavaScript, Python or Rust.
fn is_frame(line: &str) -> bool {
    ["at ", "File \"", "goroutine ", "#0 ", "0: "].iter().any(|start| line.trim_start().starts_with(start))
        || line.contains("+0x")
        || line.contains("[0x")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn describe(output: &str) -> String {
        let mut tail = Tail::default();
        output.lines().for_each(|line| tail.push(&rumormill_core::escape::without_colours(line)));
        tail.describe().replace("\n    ", "|")
    }

    #[test]
    fn a_long_report_shows_its_first_error_and_its_stack() {
        let noise = "noise\n".repeat(100);
        let stack = "db(load+0x1)\n".repeat(6);
        let text =
            describe(&format!("FATAL: survived\n{noise}PANIC: bad\nfatal too\na\nb\nc\n{stack}{noise}crashed again"));
        let expected =
            format!("PANIC: bad|fatal too|a|(2 lines are cut)|{stack}(99 lines are cut)|noise|crashed again");
        assert_eq!(text, format!(". Its first error, and its last lines:|{}", expected.replace('\n', "|")));
    }

    #[test]
    fn other_output_shows_its_end_as_plain_text() {
        assert_eq!(describe(""), "");
        assert_eq!(describe("1\n2\n3\n4\n5\n\x1b[1;31m6\x1b[0m\n\x1b[2J"), r". Its last lines:|2|3|4|5|6|\u001b[2J");
    }
}
