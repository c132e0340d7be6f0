//! Fits a failure onto one screen: a sentence, the few events that matter, and the cause.

use serde::{Deserialize, Serialize};

use super::{Explanation, WIDTH, wrap};
use crate::Instant;
use crate::facts::quotation::FIRST_ERROR;

/// A screen has so many lines, with what its caller adds.
pub const SCREEN_LINES: usize = 25;

/// The most lines of a sentence, of a violation's own text, and of an event.
const SENTENCE_LINES: usize = 3;
const TEXT_LINES: usize = 6;
const EVENT_LINES: usize = 2;

/// A longer name does not widen the column.
const NAME_WIDTH_MAX: usize = 16;

/// An event that matters to a failure.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Highlight {
    /// The time on the run's clock.
    pub time: Instant,
    /// The name of its peer. It is empty for the network.
    pub who: String,
    /// What that does.
    pub text: String,
    /// Events of a lower rank matter more, and are the last to be left out.
    pub rank: u8,
}

/// How many of the runs that branch off at one moment still fail.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Share {
    /// The moment.
    pub time: Instant,
    /// The runs that have failed in the same way.
    pub failures: u32,
    /// All runs.
    pub runs: u32,
}

impl Share {
    /// Returns the share, from 0 to 1.
    #[must_use]
    pub fn fraction(self) -> f64 {
        f64::from(self.failures) / f64::from(self.runs.max(1))
    }
}

/// Wraps a text into at most so many lines. Its end often has the result, so a longer one loses its middle,
/// but no part of a value.
#[doc(hidden)]
#[must_use]
pub fn fit(text: &str, width: usize, lines_max: usize) -> Vec<String> {
    let text = String::from_iter(text.trim_end().chars().map(|it| if it.is_control() { ' ' } else { it }));
    let mut lines = wrap(&text, width);
    if lines.len() <= lines_max {
        return lines;
    }
    let mut tail = "";
    for (space, _) in text.rmatch_indices(' ').take_while(|(space, _)| text[*space..].chars().count() <= width / 3) {
        if is_outside_values(&text[..space]) {
            tail = &text[space..];
        }
    }
    lines.truncate(lines_max);
    lines[lines_max - 1] = wrap(&lines[lines_max - 1], width - tail.chars().count() - 2).swap_remove(0);
    // The head ends between two values, unless it would then lose its whole first line.
    let mut whole = lines.clone();
    while !is_outside_values(&whole.join(" ")) {
        let Some(last) = whole.pop() else { break };
        whole.extend(last.rsplit_once(' ').map(|(rest, _)| rest.to_string()));
    }
    if !whole.is_empty() && wrap(&format!("{} …{tail}", whole[whole.len() - 1]), width).len() == 1 {
        lines = whole;
    }
    let last = lines.len() - 1;
    lines[last] += &format!(" …{tail}");
    lines
}

/// Returns whether a text has closed all its brackets and quotes.
fn is_outside_values(text: &str) -> bool {
    let count = |marks: &[char]| text.matches(marks).count();
    count(&['(', '[', '{', '⟨']) <= count(&[')', ']', '}', '⟩']) && count(&['"']).is_multiple_of(2)
}

/// Like [`fit`], but first leaves out whole clauses between the first and the last.
fn fit_clauses(text: &str, width: usize, lines_max: usize) -> Vec<String> {
    let clauses = Vec::from_iter(text.split("; "));
    let Some((last, leading)) = clauses.split_last() else { return Vec::new() };
    let with_last = (1..leading.len()).rev().map(|kept| format!("{}; …; {last}", leading[..kept].join("; ")));
    let only_first = leading.first().map(|first| format!("{first}; …"));
    let mut versions = [text.to_string()].into_iter().chain(with_last).chain(only_first);
    let fitting = versions.find(|version| wrap(version, width).len() <= lines_max);
    fit(fitting.as_deref().unwrap_or(text), width, lines_max)
}

/// Returns the first line of a violation's text, and the end of the log or traceback that it quotes.
fn excerpt(text: &str) -> Vec<String> {
    let lines = Vec::from_iter(text.lines().filter(|line| !line.trim().is_empty()));
    let Some((first, quoted)) = lines.split_first() else { return Vec::new() };
    let mut shown = fit(first, WIDTH, SENTENCE_LINES);
    let indented = |line: &&str| fit(line, WIDTH - 2, EVENT_LINES).into_iter().map(|part| format!("  {part}"));
    let quoted = Vec::from_iter(quoted.iter().flat_map(indented));
    let room = TEXT_LINES - shown.len();
    if quoted.len() > room {
        // A crash report has its message and its innermost frames first.
        let head = if first.ends_with(FIRST_ERROR) { room - 2 } else { 0 };
        shown.extend_from_slice(&quoted[..head]);
        shown.push("  …".into());
    }
    shown.extend_from_slice(&quoted[quoted.len().saturating_sub(TEXT_LINES - shown.len())..]);
    shown
}

impl Explanation {
    /// Formats a failure in at most `lines_max` lines: a sentence, the violation's own `text`, the events and the cause.
    #[must_use]
    pub fn screen(&self, sentence: &str, text: &str, lines_max: usize) -> Vec<String> {
        let mut lines = [fit(sentence, WIDTH, SENTENCE_LINES), excerpt(text)].concat();
        let cause = self.turning_point.iter().take(1).chain(&self.advice);
        let cause = Vec::from_iter(cause.flat_map(|sentence| fit(sentence, WIDTH, SENTENCE_LINES)));
        let room = lines_max.saturating_sub(lines.len() + cause.len() + 2);
        for section in [self.event_lines(room), cause] {
            lines.extend(section.first().map(|_| String::new()));
            lines.extend(section);
        }
        lines
    }

    /// Formats the events that fit into so many lines, in the order of their times.
    fn event_lines(&self, mut room: usize) -> Vec<String> {
        let widths = self.events.iter().map(|event| event.who.chars().count());
        let name_width = widths.filter(|width| *width <= NAME_WIDTH_MAX).max().unwrap_or(0);
        let mut by_rank = Vec::from_iter(self.events.iter().enumerate());
        by_rank.sort_by_key(|(_, event)| event.rank);
        let mut shown = std::collections::BTreeMap::new();
        for (index, Highlight { time, who, text, .. }) in by_rank {
            if room == 0 {
                break;
            }
            let who = String::from_iter(who.chars().take(2 * NAME_WIDTH_MAX));
            let head = format!("{:>8.3} s  {who:name_width$}  ", time.as_secs_f64());
            let indent = " ".repeat(head.chars().count());
            let texts = fit_clauses(text, WIDTH - indent.len(), EVENT_LINES.min(room));
            room -= texts.len();
            let heads = [&head].into_iter().chain(std::iter::repeat(&indent));
            shown.insert(index, Vec::from_iter(heads.zip(texts).map(|(head, text)| format!("{head}{text}"))));
        }
        shown.into_values().flatten().collect()
    }
}

#[test]
fn any_failure_fits_its_screen_and_keeps_what_matters_most() {
    let long = "word ".repeat(500) + &"x".repeat(500);
    let event =
        |rank: u8| Highlight { who: long.clone(), text: format!("rank {rank} {long}"), rank, ..Highlight::default() };
    let events = (0..40).rev().map(event).collect();
    let explanation = Explanation { events, turning_point: vec![long.clone()], ..Explanation::default() };
    let lines = explanation.screen(&long, &format!("{long}\n").repeat(30), 20);
    assert_eq!(lines.len(), 20, "{lines:#?}");
    assert!(lines.iter().all(|line| line.chars().count() <= WIDTH), "{lines:#?}");
    assert!(lines.concat().contains("rank 0 ") && !lines.concat().contains("rank 3 "), "{lines:#?}");
}

#[test]
fn a_crash_report_keeps_its_message() {
    let frames = String::from_iter((1..=9).map(|number| format!("\nframe {number}")));
    let shown = excerpt(&format!("db exited{FIRST_ERROR}\npanic: out of range{frames}"));
    assert_eq!(shown[1..], ["  panic: out of range", "  frame 1", "  frame 2", "  …", "  frame 9"]);
}

#[test]
fn a_long_event_loses_whole_clauses() {
    let text = "gets Vote; term: 1 → 2; votes: 0 → 1; becomes leader";
    assert_eq!(fit_clauses(text, 45, 1), ["gets Vote; term: 1 → 2; …; becomes leader"]);
    assert_eq!(fit_clauses(text, 20, 1), ["gets Vote; …"]);
}

#[test]
fn a_long_text_loses_whole_values() {
    let text = "peer 1 gets Gossip { from: 3, held: [1, 2, 3] } and then says \"no more of it\" and stops";
    assert_eq!(fit(text, 45, 1), ["peer 1 gets Gossip … and stops"]);
    assert_eq!(fit(text, 75, 1), ["peer 1 gets Gossip { from: 3, held: [1, 2, 3] } and then says … and stops"]);
}
