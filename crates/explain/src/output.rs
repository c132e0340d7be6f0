//! Compares what peers print in two runs, and picks the lines that say most about a failure.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use rumormill_core::coverage::hash;
use rumormill_core::facts::Author;

/// The maximum number of distinct lines that are kept of a run. Beyond it, no line counts as lacking.
const LINES_MAX: usize = 20_000;

/// How many of each peer's last lines are kept besides.
const LAST_MAX: usize = 2;

/// The beginnings of words that report lost data.
const DAMAGE: [&str; 10] =
    ["corrupt", "truncat", "discard", "flush", "lost", "missing", "invalid", "mismatch", "panic", "assert"];

/// The beginnings of words that report a change of roles.
const ROLES: [&str; 5] = ["elect", "leader", "promot", "demot", "switch"];

/// The beginnings of words that report other trouble.
const TROUBLE: [&str; 9] = ["err", "fatal", "warn", "wrn", "cannot", "unable", "fail", "recover", "reset"];

/// A line that a peer has printed.
pub(super) struct Line {
    pub time: u64,
    pub peer: u32,
    pub author: Author,
    pub text: String,
    /// Orders the lines of one instant.
    position: usize,
}

/// What the peers of a run have printed.
#[derive(Default)]
pub(super) struct Output {
    /// The first line of each peer and [`pattern`].
    lines: BTreeMap<(u32, u64), Line>,
    /// The last lines of each peer.
    last: BTreeMap<u32, Vec<Line>>,
    /// Whether the run was cut short, so that it may have other lines too.
    pub is_partial: bool,
}

/// Hashes a text without its words that have digits, such as times, addresses and ids.
pub(super) fn pattern(text: &str) -> u64 {
    let words = text.split_inclusive(|letter: char| !letter.is_alphanumeric());
    let without_digits: Vec<&str> =
        words.filter(|word| !word.contains(|letter: char| letter.is_ascii_digit())).collect();
    hash(&without_digits)
}

/// Rates how much a line's words suggest a cause, from 0 to 2.
pub(super) fn weight(text: &str) -> usize {
    let text = text.to_lowercase();
    if has_stem(&text, &DAMAGE) || has_stem(&text, &ROLES) {
        2
    } else if has_stem(&text, &TROUBLE) {
        1
    } else {
        0
    }
}

/// Whether a word of a text begins with one of these stems.
fn has_stem(text: &str, stems: &[&str]) -> bool {
    let mut words = text.split(|letter: char| !letter.is_alphabetic());
    words.any(|word| stems.iter().any(|stem| word.starts_with(stem)))
}

impl Output {
    pub fn add(&mut self, time: u64, peer: u32, author: Author, text: &str) {
        let position = self.lines.len();
        if position < LINES_MAX
            && let Entry::Vacant(entry) = self.lines.entry((peer, pattern(text)))
        {
            entry.insert(Line { time, peer, author, text: text.into(), position });
        }
        if author == Author::Peer {
            let last = self.last.entry(peer).or_default();
            last.push(Line { time, peer, author, text: text.into(), position });
            if last.len() > LAST_MAX {
                last.remove(0);
            }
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
        let mut lines: Vec<&Line> = self.lines.values().collect();
        lines.sort_by_key(|line| line.position);
        lines
    }
}

/// A line that may still be picked.
struct Candidate<'a> {
    line: &'a Line,
    score: usize,
    pattern: u64,
}

/// Picks up to `count` lines of different patterns, and keeps their order. `bonus` is added to a line's score.
///
/// Each line that is picked raises the scores of the other peers' lines, so that a verbose peer does not crowd them
/// out.
pub(super) fn most_telling<'a>(lines: &[&'a Line], bonus: impl Fn(&Line) -> usize, count: usize) -> Vec<&'a Line> {
    let mut candidates = Vec::new();
    for &line in lines {
        let score = 3 * weight(&line.text) + bonus(line);
        candidates.push(Candidate { line, score, pattern: pattern(&line.text) });
    }
    let mut picked: Vec<&Line> = Vec::new();
    while picked.len() < count {
        // Of equal candidates, `min_by_key` takes the first.
        let best = candidates.iter().min_by_key(|candidate| {
            let picked_of_others = picked.iter().filter(|other| other.peer != candidate.line.peer).count();
            Reverse(candidate.score + picked_of_others)
        });
        let Some(&Candidate { line, pattern, .. }) = best else { break };
        candidates.retain(|candidate| candidate.pattern != pattern);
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
