//! Parses and formats the human-readable trace and spy lines that charts publish.

use std::fmt;

use chrono::{DateTime, Local};
use rumormill_charts::Step;

use crate::Network;

/// Whether lines are colored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Colors {
    /// Chart names are colored: blue for the local chart and purple for the others.
    On,
    /// Plain text, for files and other programs.
    Off,
}

/// A line that a chart published on a snoop network.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Line {
    /// The network.
    pub network: Network,
    /// The chart's name.
    pub name: String,
    /// The text, without line breaks and terminal control sequences.
    pub text: String,
}

impl Line {
    /// Parses a line. The chart's name is a trace line's second bracketed field, or a spy line's first word.
    #[must_use]
    pub fn read(network: Network, text: &str) -> Self {
        let text = plain(text);
        let name = match network {
            Network::Spy => text.split(' ').next(),
            _ => text.split(['[', ']']).nth(3),
        };
        Self { network, name: name.unwrap_or_default().to_string(), text }
    }

    /// Returns the signal: `GO` for the trace line `e->GO() here->there` and for the spy line `GO:here`.
    #[must_use]
    pub fn signal(&self) -> Option<&str> {
        if self.network == Network::Spy {
            return self.text.split_once(' ')?.1.split_once(':').map(|(signal, _)| signal);
        }
        self.text.split_once("e->")?.1.split_once('(').map(|(signal, _)| signal)
    }

    /// Returns the source and target states of a trace line.
    #[must_use]
    pub fn states(&self) -> Option<(&str, &str)> {
        let step = self.text.split_once("e->").filter(|_| self.network == Network::Trace)?.1;
        step.split_once("() ")?.1.split_once("->")
    }

    /// Returns the text without the timestamp and the chart's name.
    #[must_use]
    pub fn words(&self) -> &str {
        let name = &*self.name;
        let words = match self.network {
            Network::Spy => self.text.strip_prefix(name),
            _ => self.text.split_once("] [").and_then(|(_, rest)| rest.strip_prefix(name)?.strip_prefix(']')),
        };
        words.map_or(&*self.text, str::trim_start)
    }

    /// Formats the line as miros-rabbitmq prints it. The chart's name is blue if it equals `own`, and otherwise purple.
    #[must_use]
    pub fn show(&self, own: Option<&str>, colors: Colors) -> impl fmt::Display {
        let mark = if self.network == Network::Spy { "[+s]" } else { "[+t]" };
        let color = if own == Some(&self.name) { "\x1b[34m" } else { "\x1b[35m" };
        let text = match colors {
            Colors::On if !self.name.is_empty() => {
                self.text.replacen(&self.name, &format!("{color}{}\x1b[0m", self.name), 1)
            }
            _ => self.text.clone(),
        };
        format!(" {mark} {text}")
    }
}

/// Strips line breaks, colors and other control sequences (ECMA-48).
fn plain(text: &str) -> String {
    let text = text.trim_matches('\n');
    if text.bytes().all(|byte| (b' '..=b'~').contains(&byte)) {
        return text.into();
    }
    let mut plain = String::with_capacity(text.len());
    let mut rest = text.chars();
    while let Some(next) = rest.next() {
        if next == '\x1b' && rest.as_str().starts_with('[') {
            // Skip a CSI sequence up to its final byte.
            rest.by_ref().skip(1).find(|letter| ('@'..='~').contains(letter));
        } else if !next.is_control() {
            plain.push(next);
        }
    }
    plain
}

/// Formats a state transition as a trace line with the timestamp `at`.
pub(crate) fn trace(step: &Step, at: DateTime<Local>) -> String {
    let line = format!("[{}] {step}\n", at.format("%Y-%m-%d %H:%M:%S%.6f"));
    // As in Python, every trace line except that of the initial transition starts with a line break.
    if step.signal.is_some() { format!("\n{line}") } else { line }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn snoop_lines_are_parsed_and_formatted_like_miros_rabbitmq() {
        let trace =
            Line::read(Network::Trace, "\n[2026-11-20 03:01:09.771351] [0a656_ao] e->to_outer() inner->outer\n");
        assert_eq!((&*trace.name, trace.signal()), ("0a656_ao", Some("to_outer")));
        assert_eq!((trace.states(), trace.words()), (Some(("inner", "outer")), "e->to_outer() inner->outer"));
        assert_eq!(
            trace.show(Some("0a656_ao"), Colors::On).to_string(),
            " [+t] [2026-11-20 03:01:09.771351] [\x1b[34m0a656_ao\x1b[0m] e->to_outer() inner->outer"
        );
        let spy = Line::read(Network::Spy, "40024_ao other_to_inner:inner:HOOK");
        assert_eq!((&*spy.name, spy.signal()), ("40024_ao", Some("other_to_inner")));
        assert_eq!(
            (spy.words(), Line::read(Network::Trace, "no trace").words()),
            ("other_to_inner:inner:HOOK", "no trace")
        );
        assert_eq!(spy.show(None, Colors::Off).to_string(), " [+s] 40024_ao other_to_inner:inner:HOOK");
        assert_eq!(spy.show(None, Colors::On).to_string(), " [+s] \x1b[35m40024_ao\x1b[0m other_to_inner:inner:HOOK");
    }

    #[test]
    fn terminal_control_sequences_are_stripped() {
        assert_eq!(plain("a\x1b[30;1m# b\x1b[0m\r\x07\x1b]0;title\x07c\u{9b}2J"), "a# b]0;titlec2J");
        assert_eq!(plain("\x1b["), "");
    }
}
