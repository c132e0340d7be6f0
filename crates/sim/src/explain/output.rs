//! Compares what peers print in two runs, and picks the lines that say most about a failure.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use rumormill_core::coverage::hash;
use rumormill_core::facts::Author;

/// The maximum number of distinct lines that are kept of a run. Beyond it, no line counts as lacking.
const LINES_MAX: usize = 20_000;

/// How many of each peer's last lines are kept besides.
const LAST_MAX: usize = 2;

/// The beginnings of words that report lost data.
const DAMAGE: [&str; 10] =
    ["corrupt", "truncat", "discard", "flush", "lost", "missing", "invalid", "mismatch", "panic", "assert"];

/// The same for a change of roles, and for other trouble.
const ROLES: [&str; 5] = ["elect", "leader", "promot", "demot", "switch"];
const TROUBLE: [&str; 9] = ["err", "fatal", "warn", "wrn", "cannot", "unable", "fail", "recover", "reset"];

/// The first line of a pattern that a peer has printed.
pub(super) struct Line {
    pub time: u64,
    pub peer: u32,
    pub author: Author,
    pub text: String,
    /// Orders the lines of one instant.
    position: usize,
}

/// The distinct lines of a run, by peer and pattern.
#[derive(Default)]
pub(super) struct Output {
    lines: BTreeMap<(u32, u64), Line>,
    last: BTreeMap<u32, Vec<Line>>,
    /// Whether the run was cut short, so that it may have other lines too.
    pub is_partial: bool,
}

/// Hashes a text without its words that have digits, such as times, addresses and ids.
pub(super) fn pattern(text: &str) -> u64 {
    let words = text.split_inclusive(|letter: char| !letter.is_alphanumeric());
    hash(&Vec::from_iter(words.filter(|word| !word.contains(|letter: char| letter.is_ascii_digit()))))
}

/// Rates how much a line's words suggest a cause, from 0 to 2.
pub(super) fn weight(text: &str) -> usize {
    let text = text.to_lowercase();
    let words = || text.split(|letter: char| !letter.is_alphabetic());
    let has = |stems: &[&str]| words().any(|word| stems.iter().any(|stem| word.starts_with(stem)));
    if has(&DAMAGE) || has(&ROLES) { 2 } else { has(&TROUBLE).into() }
}

impl Output {
    pub fn add(&mut self, time: u64, peer: u32, author: Author, text: &str) {
        let position = self.lines.len();
        let line = || Line { time, peer, author, text: text.into(), position };
        if position < LINES_MAX {
            self.lines.entry((peer, pattern(text))).or_insert_with(line);
        }
        if author == Author::Peer {
            let last = self.last.entry(peer).or_default();
            last.push(line());
            last.drain(..last.len().saturating_sub(LAST_MAX));
        }
    }

    /// Returns a peer's last lines, even if it has printed others like them before.
    pub fn last_of(&self, peer: u32) -> &[Line] {
        self.last.get(&peer).map_or(&[], Vec::as_slice)
    }

    /// Whether the peer is known to have printed no line like this one.
    pub fn lacks(&self, peer: u32, text: &str) -> bool {
        !self.is_partial && self.lines.len() < LINES_MAX && !self.lines.contains_key(&(peer, pattern(text)))
    }

    /// Returns the lines in the order in which they were printed.
    pub fn lines(&self) -> Vec<&Line> {
        let mut lines = Vec::from_iter(self.lines.values());
        lines.sort_by_key(|line| line.position);
        lines
    }
}

/// Picks up to `count` lines, and keeps their order. Each line that is picked lowers the rank of its peer's others, so
/// that a verbose peer does not crowd out the rest. `bonus` is added to a line's rank.
pub(super) fn most_telling<'a>(lines: &[&'a Line], bonus: impl Fn(&Line) -> usize, count: usize) -> Vec<&'a Line> {
    let rank = |line: &Line| 3 * weight(&line.text) + bonus(line);
    let mut left = Vec::from_iter(lines.iter().map(|&line| (line, rank(line), pattern(&line.text))));
    let mut picked: Vec<&Line> = Vec::new();
    while picked.len() < count {
        let of_others = |line: &Line| picked.iter().filter(|other| other.peer != line.peer).count();
        let best = left.iter().min_by_key(|(line, rank, _)| Reverse(rank + of_others(line)));
        let Some(&(line, _, pattern)) = best else { break };
        left.retain(|other| other.2 != pattern);
        picked.push(line);
    }
    picked.sort_by_key(|line| line.position);
    picked
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_are_compared_by_peer_and_without_their_numbers() {
        let mut output = Output::default();
        output.add(0, 1, Author::Peer, "00:01.5 +down node 7fa3");
        assert!(!output.lacks(1, "00:12.25 +down node b2"));
        assert!(output.lacks(1, "00:01.5 -down node 7fa3"));
        assert!(output.lacks(2, "00:01.5 +down node 7fa3"));
    }
}
