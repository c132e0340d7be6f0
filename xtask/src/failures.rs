//! Extracts failing tests and their messages from a command's output, and formats a report of bounded size.

use crate::tally::{nextest_status, strip_colors};

/// The maximum number of failures that a report names.
const FAILURES_MAX: usize = 30;

/// The total line budget for all messages in a report.
const LINES_MAX: usize = 120;

/// The maximum number of lines of one message.
const MESSAGE_LINES_MAX: usize = 40;

const LINE_CHARS_MAX: usize = 400;

/// Prefixes of lines that are irrelevant to a failure.
const NOISE: [&str; 11] = [
    "Checking ",
    "Compiling ",
    "Downloaded ",
    "running 1 test",
    "failures:",
    "test result:",
    "stdout ───",
    "stderr ───",
    "note: run with `RUST_BACKTRACE",
    "note: Some details are omitted",
    "error: test run failed",
];

/// A failed test, a compile error, or a command that failed outside any test.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    /// The name of the test, the first line of the error, or the command.
    pub title: String,
    message: Vec<String>,
}

impl Failure {
    /// Takes the first line of `text` as the title and the rest as the message.
    pub fn from_text(text: &str) -> Self {
        let mut lines = text.lines();
        Self::new(lines.next().unwrap_or_default(), lines)
    }

    fn new<'a>(title: &str, lines: impl Iterator<Item = &'a str>) -> Self {
        let mut is_backtrace = false;
        let mut is_noise = |line: &str| {
            let is_frame = line.starts_with("at ") || line.starts_with(|c: char| c.is_ascii_digit());
            is_backtrace = line == "stack backtrace:" || is_backtrace && is_frame;
            is_backtrace || line.is_empty() || NOISE.iter().any(|noise| line.starts_with(noise))
        };
        let message = lines.filter(|line| !is_noise(line.trim())).map(|line| line.trim_end().to_owned()).collect();
        Self { title: title.trim().to_owned(), message }
    }

    /// Returns at most `count` lines from the start and end of the message. The excerpt of a long message starts at its
    /// panic, if there is one.
    fn excerpt(&self, count: usize) -> Vec<String> {
        let panic = self.message.iter().position(|line| line.contains(" panicked at ")).unwrap_or(0);
        let lines = &self.message[panic.min(self.message.len().saturating_sub(count))..];
        if lines.len() <= count {
            return lines.to_vec();
        }
        let tail = (count - 1) / 2;
        let omitted = format!("[{} lines omitted]", lines.len() - count + 1);
        [&lines[..count - 1 - tail], &[omitted], &lines[lines.len() - tail..]].concat()
    }
}

/// How a tool reports failures.
struct Format {
    /// Returns the failure's title if this line starts a failure report.
    title: fn(&str) -> Option<&str>,
    /// Returns whether a line ends the current failure's message.
    is_end: fn(&str) -> bool,
}

/// The recognized formats. Only the first that matches is used, because a failure may quote another tool's output.
const FORMATS: [Format; 6] = [
    // nextest. It prints a failed test's status line twice: when the test ends, and with its output after the summary.
    Format {
        title: |line| {
            let (status, seconds, name) = nextest_status(line)?;
            (seconds.is_some() && !["PASS", "LEAK", "SLOW"].contains(&status)).then_some(name)
        },
        is_end: |line| nextest_status(line).is_some() || line.trim_start().starts_with("Summary ["),
    },
    // libtest
    Format {
        title: |line| line.strip_prefix("---- ")?.strip_suffix(" stdout ----"),
        is_end: |line| line == "failures:",
    },
    // pytest. The frames of a traceback are separated by `_ _ _`.
    Format {
        title: |line| {
            let name = line.strip_prefix('_')?.strip_suffix('_')?.trim_matches('_');
            name.strip_prefix(' ')?.strip_suffix(' ').filter(|name| name.contains(char::is_alphabetic))
        },
        is_end: |line| line.starts_with("=="),
    },
    // vitest
    Format { title: |line| line.strip_prefix(" FAIL  "), is_end: |line| line.starts_with('⎯') },
    // The browser tests
    Format {
        title: |line| line.strip_prefix("FAILED  ").filter(|rest| rest.contains(".e2e.mjs: ")),
        is_end: |line| !line.starts_with(' '),
    },
    // rustc, clippy, rustdoc, cargo and cargo-deny
    Format {
        title: |line| (line.starts_with("error:") || line.starts_with("error[")).then_some(line),
        is_end: |line| line.starts_with("warning"),
    },
];

/// Extracts the failures from a failed command's output. Unrecognized output, such as a linter's, becomes one message.
pub fn find(command: &str, output: &str) -> Vec<Failure> {
    let lines: Vec<String> = output.lines().map(strip_colors).collect();
    for Format { title, is_end } in FORMATS {
        let mut failures: Vec<Failure> = Vec::new();
        for (index, name) in lines.iter().enumerate().filter_map(|(index, line)| Some((index, title(line)?))) {
            let rest = lines[index + 1..].iter().map(String::as_str);
            let failure = Failure::new(name, rest.take_while(|line| title(line).is_none() && !is_end(line)));
            failures.retain(|earlier| earlier.title != failure.title || !earlier.message.is_empty());
            failures.push(failure);
        }
        if !failures.is_empty() {
            return failures;
        }
    }
    vec![Failure::new(command, lines.iter().map(String::as_str))]
}

/// Formats failures, each with the name of its step. Messages get shorter as the number of failures grows.
pub fn report(failures: &[(String, Failure)]) -> String {
    let named = &failures[..failures.len().min(FAILURES_MAX)];
    let mut lines = Vec::new();
    for (step, failure) in named {
        lines.push(format!("FAILED {step}: {}", failure.title));
        let excerpt = failure.excerpt(MESSAGE_LINES_MAX.min(LINES_MAX / named.len()));
        lines.extend(excerpt.iter().map(|line| format!("  {line}")));
    }
    if named.len() < failures.len() {
        lines.push(format!("and {} more; see the output above", failures.len() - named.len()));
    }
    lines.into_iter().map(shorten).collect::<Vec<_>>().join("\n")
}

/// Cuts the middle out of a long line.
fn shorten(line: String) -> String {
    let chars: Vec<char> = line.chars().collect();
    if chars.len() <= LINE_CHARS_MAX {
        return line;
    }
    let half = LINE_CHARS_MAX / 2;
    chars[..half].iter().chain(&['…']).chain(&chars[chars.len() - half + 1..]).collect()
}

#[cfg(test)]
mod tests;
