//! The most recent events of a run, and queries on them.

use std::borrow::Cow;
use std::collections::VecDeque;

use rumormill_core::trace::{Event, Kind};
use serde::Serialize;

/// Maximum number of events kept in memory; older ones remain only in the run's recording, if any.
pub const LINES_MAX: usize = 10_000;

/// Number of recent events that a snapshot of the view keeps.
const TAIL: usize = 40;

/// Maximum number of lines that a query returns.
pub const ANSWER_MAX: usize = 1_000;

/// Text sent to a browser client is truncated to this many characters.
const TEXT_CHARS_MAX: usize = 300;

/// The newest events, oldest first.
#[derive(Debug, Default)]
pub struct Log {
    lines: VecDeque<Event>,
    seen: u64,
}

/// A filter for log lines.
#[derive(Clone, Debug, Default)]
pub struct Filter {
    /// Matches only events of this kind.
    pub kind: Option<Kind>,
    /// Matches only events whose name or text contains this string, ignoring ASCII case.
    pub text: Option<String>,
    /// Matches only events that involve this peer, at either end.
    pub peer: Option<u64>,
}

impl Filter {
    /// Whether the event matches the filter.
    #[must_use]
    pub fn lets_through(&self, event: &Event) -> bool {
        let about = |peer| event.peer.0 == peer || event.other.is_some_and(|other| other.0 == peer);
        let holds = |text: &str| [&*event.name, &*event.text].iter().any(|it| contains(it, text));
        self.kind.is_none_or(|kind| event.kind == kind)
            && self.peer.is_none_or(about)
            && self.text.as_deref().is_none_or(holds)
    }
}

/// The result of a log query: the newest matching lines.
#[derive(Debug, Default, Serialize)]
pub struct Answer {
    /// The lines, oldest first.
    pub events: Vec<LogLine>,
    /// Whether there are older matches.
    pub more: bool,
}

/// One event as the web UI shows it.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct LogLine {
    /// The event's ID as a decimal string, because it can exceed JavaScript's safe integers.
    pub id: String,
    /// Seconds since the start of the run.
    pub t: f64,
    /// The peer at which the event occurred; 0 for the network.
    pub peer: u64,
    /// The community.
    pub community: String,
    /// The event's kind.
    pub kind: &'static str,
    /// The other peer involved, such as the receiver of a sent message.
    pub other: Option<u64>,
    /// The name of the message kind, target, state or fault.
    pub name: String,
    /// The target's current value.
    pub value: u64,
    /// The target's goal.
    pub goal: u64,
    /// The size of a message's body.
    pub bytes: u64,
    /// A human-readable description, truncated if long.
    pub text: String,
    /// The id of the event that led to this one.
    pub cause: Option<String>,
}

impl From<&Event> for LogLine {
    fn from(event: &Event) -> Self {
        Self {
            id: event.id.0.to_string(),
            t: event.time.as_secs_f64(),
            peer: event.peer.0,
            community: event.community.clone().into_owned(),
            kind: event.kind.name(),
            other: event.other.map(|other| other.0),
            name: shorten(&event.name),
            value: event.value,
            goal: event.goal,
            bytes: event.bytes,
            text: shorten(&event.text),
            cause: event.cause.map(|cause| cause.0.to_string()),
        }
    }
}

impl Log {
    /// Appends an event. A full log evicts its oldest event and reuses that event's allocations.
    pub fn push(&mut self, event: &Event) {
        let old = if self.lines.len() == LINES_MAX { self.lines.pop_front() } else { None };
        self.lines.push_back(match old {
            Some(old) => Event {
                community: copy(&event.community, old.community),
                name: copy(&event.name, old.name),
                text: copy_text(&event.text, old.text),
                body: Vec::new(),
                ..*event
            },
            None => Event { body: Vec::new(), ..event.clone() },
        });
        self.seen += 1;
    }

    /// Appends an event. If the log is full, swaps `event` with the evicted entry to avoid a copy.
    pub(super) fn push_by_swap(&mut self, event: &mut Event) {
        if self.lines.len() < LINES_MAX {
            return self.push(event);
        }
        if let Some(mut line) = self.lines.pop_front() {
            std::mem::swap(&mut line, event);
            std::mem::swap(&mut line.body, &mut event.body);
            line.body.clear();
            self.lines.push_back(line);
            self.seen += 1;
        }
    }

    /// Returns a copy with only the newest events.
    pub(super) fn tail(&self) -> Self {
        let lines = self.lines.range(self.lines.len().saturating_sub(TAIL)..).cloned().collect();
        Self { lines, seen: self.seen }
    }

    /// Returns the newest event.
    #[must_use]
    pub fn last(&self) -> Option<&Event> {
        self.lines.back()
    }

    /// Returns the total number of events, including evicted ones.
    #[must_use]
    pub const fn seen(&self) -> u64 {
        self.seen
    }

    /// Whether any event has been evicted.
    #[must_use]
    pub fn is_cut(&self) -> bool {
        self.seen > self.lines.len() as u64
    }

    /// Returns up to `limit` of the newest events, excluding the run's first `after` events; oldest first.
    pub fn newest(&self, after: u64, limit: usize) -> impl Iterator<Item = &Event> {
        let new = usize::try_from(self.seen.saturating_sub(after)).unwrap_or(usize::MAX);
        self.lines.iter().skip(self.lines.len() - new.min(limit).min(self.lines.len()))
    }

    /// Returns the newest lines that match `filter` and precede the event with ID `before`.
    #[must_use]
    pub fn ask(&self, filter: &Filter, before: Option<u64>, limit: usize) -> Answer {
        let end = match before {
            Some(id) => self.lines.iter().rposition(|event| event.id.0 == id).unwrap_or(0),
            None => self.lines.len(),
        };
        let mut query = Question::new(filter.clone(), None, limit);
        self.lines.range(..end).for_each(|event| query.take(event));
        query.answer()
    }
}

/// A log query, evaluated in a single pass over the events, oldest first.
pub struct Question {
    filter: Filter,
    before: Option<u64>,
    limit: usize,
    found: VecDeque<LogLine>,
    more: bool,
    is_complete: bool,
}

impl Question {
    /// Creates a query for the newest `limit` lines that match `filter` and precede the event with ID `before`.
    #[must_use]
    pub fn new(filter: Filter, before: Option<u64>, limit: usize) -> Self {
        let limit = limit.clamp(1, ANSWER_MAX);
        Self { filter, before, limit, found: VecDeque::new(), more: false, is_complete: false }
    }

    /// Processes the next event.
    pub fn take(&mut self, event: &Event) {
        self.is_complete |= self.before == Some(event.id.0);
        if self.is_complete || !self.filter.lets_through(event) {
            return;
        }
        if self.found.len() == self.limit {
            self.found.pop_front();
            self.more = true;
        }
        self.found.push_back(event.into());
    }

    /// Whether the query is complete, so that later events can be skipped.
    #[must_use]
    pub const fn is_over(&self) -> bool {
        self.is_complete
    }

    /// Returns the result.
    #[must_use]
    pub fn answer(self) -> Answer {
        Answer { events: self.found.into(), more: self.more }
    }
}

#[expect(clippy::ptr_arg, reason = "a borrowed string is not copied")]
fn copy(text: &Cow<'static, str>, old: Cow<'static, str>) -> Cow<'static, str> {
    match (text, old) {
        (Cow::Borrowed(text), _) => Cow::Borrowed(text),
        (Cow::Owned(text), Cow::Owned(old)) => Cow::Owned(copy_text(text, old)),
        (Cow::Owned(text), Cow::Borrowed(_)) => Cow::Owned(text.clone()),
    }
}

fn copy_text(text: &str, mut old: String) -> String {
    old.clear();
    old.push_str(text);
    old
}

fn contains(text: &str, part: &str) -> bool {
    part.is_empty() || text.as_bytes().windows(part.len()).any(|window| window.eq_ignore_ascii_case(part.as_bytes()))
}

fn shorten(text: &str) -> String {
    match text.char_indices().nth(TEXT_CHARS_MAX) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rumormill_core::trace::EventId;
    use rumormill_core::{Instant, PeerId};

    fn log(events: u64) -> Log {
        let mut log = Log::default();
        for count in 0..events {
            let peer = PeerId(count % 10 + 1);
            let kind = if count % 2 == 0 { Kind::Sent } else { Kind::Delivered };
            let mut event = Event::new(EventId(count), Instant::from_nanos(count), peer, kind);
            event.text = format!("Line {count}");
            log.push(&event);
        }
        log
    }

    fn ids(answer: &Answer) -> Vec<u64> {
        answer.events.iter().map(|line| line.id.parse().unwrap()).collect()
    }

    #[test]
    fn the_oldest_events_are_evicted() {
        let log = log(LINES_MAX as u64 + 5);
        assert!(log.is_cut());
        assert_eq!(log.newest(0, usize::MAX).next().unwrap().id, EventId(5));
        assert_eq!(log.newest(log.seen() - 2, 40).count(), 2);
        assert_eq!(log.newest(log.seen(), 40).count(), 0);
    }

    #[test]
    fn push_by_swap_is_equivalent_to_push() {
        let (mut log, mut other) = (log(LINES_MAX as u64), log(LINES_MAX as u64));
        for count in 0..20 {
            let mut event = Event::new(EventId(90_000 + count), Instant::ZERO, PeerId(7), Kind::Note);
            event.text = format!("New {count}");
            log.push(&event);
            event.body = vec![7; 100];
            other.push_by_swap(&mut event);
        }
        assert!(log.newest(0, usize::MAX).eq(other.newest(0, usize::MAX)));
        assert_eq!(log.seen(), other.seen());
    }

    #[test]
    fn a_query_returns_the_newest_matching_lines() {
        let log = log(100);
        let sent = Filter { kind: Some(Kind::Sent), ..Filter::default() };
        let answer = log.ask(&sent, None, 3);
        assert_eq!((ids(&answer), answer.more), (vec![94, 96, 98], true));
        let older = log.ask(&sent, Some(4), 3);
        assert_eq!((ids(&older), older.more), (vec![0, 2], false));
        let text = Filter { text: Some("LINE 7".into()), peer: Some(8), kind: None };
        assert_eq!(ids(&log.ask(&text, None, 100)), [7, 77]);
    }

    #[test]
    fn querying_before_an_evicted_event_returns_nothing() {
        assert!(log(LINES_MAX as u64 + 5).ask(&Filter::default(), Some(2), 10).events.is_empty());
    }

    #[test]
    fn a_long_text_is_truncated() {
        let mut event = Event::new(EventId(1), Instant::ZERO, PeerId(1), Kind::Note);
        event.text = "é".repeat(10_000);
        assert_eq!(LogLine::from(&event).text.chars().count(), TEXT_CHARS_MAX + 1);
    }
}
