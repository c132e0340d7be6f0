//! The search language: matches one event, or an event that is or is not followed by another.
//!
//! ```text
//! search  = part [ "then" part | "not followed by" part ] [ "within" span ] [ "on" ( "the same peer" | "any peer" ) ]
//! part    = [ kind ] [ name ] { text } [ "peer" ( number | host ) ]        at least one of them
//! ```
//!
//! Examples: `sent push then delivered digest within 500ms on the same peer` and
//! `crashed not followed by restarted within 2s`. Without "on", both events must be on the same peer.

use std::collections::HashSet;
use std::fmt;
use std::time::Duration;

use rumormill_core::explanation::Names;
use rumormill_core::trace::{EventId, Kind};

use crate::batch::{Batch, EventRef};

/// Maximum length of a pattern, in bytes.
pub const PATTERN_BYTES_MAX: usize = 1_000;

/// Maximum number of quoted strings in the description of one event.
const TEXTS_MAX: usize = 8;

const EXAMPLE: &str = "sent push then delivered digest within 500ms on the same peer";

/// A search pattern: an event, and optionally a second event that does or does not follow it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Pattern {
    /// The first event.
    pub first: Part,
    /// The condition on a following event, if there is one.
    pub second: Option<Follow>,
}

/// A condition that a second event does, or does not, follow the pattern's first event.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Follow {
    /// The second event.
    pub part: Part,
    /// Whether the second event must be absent.
    pub is_absent: bool,
    /// The maximum time after the first event.
    pub within: Option<Duration>,
    /// Whether the second event may be at any peer, rather than at the same one.
    pub on_any_peer: bool,
}

/// The conditions on one event.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Part {
    /// Its kind.
    pub kind: Option<Kind>,
    /// Its name, ignoring ASCII case.
    pub name: Option<String>,
    /// Substrings that must all occur in the event's name or text, ignoring ASCII case. For a `Related` event, a number
    /// must exactly match one of the listed peers.
    pub texts: Vec<String>,
    /// The peer at which the event occurred.
    pub peer: Option<u32>,
    /// The peer at the other end of the message.
    pub other: Option<u32>,
}

/// A syntax error in a pattern.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{why}")]
#[non_exhaustive]
pub struct PatternError {
    /// The 1-based position in characters.
    pub column: u32,
    /// A description of the error.
    pub why: String,
}

impl PatternError {
    /// Returns an example of a valid pattern.
    #[must_use]
    pub fn example() -> &'static str {
        EXAMPLE
    }
}

impl Pattern {
    /// Creates a pattern that matches a single event.
    #[must_use]
    pub fn of(first: Part) -> Self {
        Self { first, second: None }
    }

    /// Parses a pattern, in which a peer may have its name among `hosts`.
    ///
    /// # Errors
    /// When the pattern is too long or has a syntax error.
    pub fn parse(text: &str, hosts: &Names) -> Result<Self, PatternError> {
        if text.len() > PATTERN_BYTES_MAX {
            let why = format!("the pattern has {} bytes, and the limit is {PATTERN_BYTES_MAX}", text.len());
            return Err(PatternError { column: 1, why });
        }
        let tokens = tokens(text)?;
        let mut parser = Parser { tokens: &tokens, hosts, next: 0, end: text.chars().count() as u32 + 1 };
        let pattern = parser.pattern()?;
        match parser.peek() {
            None => Ok(pattern),
            Some(_) => Err(parser.wrong("then, not followed by, within, on, or the end")),
        }
    }
}

impl Part {
    /// Whether the part looks for a text in messages that arrive or are lost. Only the event that sends one has that.
    pub(super) fn reads_sends(&self) -> bool {
        matches!(self.kind, Some(Kind::Delivered | Kind::Dropped)) && !self.texts.is_empty()
    }

    /// Whether a [`Matcher`] needs to see this row. It reads only columns of numbers, and so is much faster.
    #[inline]
    pub(super) fn may_concern(&self, batch: &Batch, row: usize) -> bool {
        let kind = batch.kinds[row];
        let has_peer = self.peer.is_none_or(|peer| batch.peers[row] == u64::from(peer));
        has_peer && self.kind.is_none_or(|wanted| kind == wanted) || self.reads_sends() && kind == Kind::Sent
    }
}

/// Tests the events of one scan against a part.
pub(super) struct Matcher<'a> {
    part: &'a Part,
    /// The events so far that have sent a message with the part's texts.
    sends: HashSet<EventId>,
}

impl<'a> Matcher<'a> {
    pub(super) fn new(part: &'a Part) -> Self {
        Self { part, sends: HashSet::new() }
    }

    /// Whether the next event matches.
    pub(super) fn matches(&mut self, event: &EventRef<'_>) -> bool {
        let part = self.part;
        if event.kind == Kind::Sent && part.reads_sends() && self.has_texts(event) {
            self.sends.insert(event.id);
        }
        part.kind.is_none_or(|kind| event.kind == kind)
            && part.peer.is_none_or(|peer| event.peer.0 == u64::from(peer))
            && part.other.is_none_or(|peer| event.other.is_some_and(|other| other.0 == u64::from(peer)))
            && part.name.as_deref().is_none_or(|name| event.name.eq_ignore_ascii_case(name))
            && (self.has_texts(event) || event.cause.is_some_and(|sent| self.sends.contains(&sent)))
    }

    fn has_texts(&self, event: &EventRef<'_>) -> bool {
        self.part.texts.iter().all(|text| has(event, text))
    }
}

/// Whether `text` occurs in the event's text or name. For a `Related` event, a number must match a listed peer exactly.
fn has(event: &EventRef<'_>, text: &str) -> bool {
    if event.kind == Kind::Related && text.parse::<u64>().is_ok() {
        return event.text.split(' ').any(|number| number == text);
    }
    contains(event.text, text) || contains(event.name, text)
}

/// Whether `text` contains `part`, ignoring ASCII case.
fn contains(text: &str, part: &str) -> bool {
    let (text, part) = (text.as_bytes(), part.as_bytes());
    let Some((first, _)) = part.split_first() else { return true };
    let is_there =
        |&at: &usize| text[at].eq_ignore_ascii_case(first) && text[at..at + part.len()].eq_ignore_ascii_case(part);
    (0..(text.len() + 1).saturating_sub(part.len())).find(is_there).is_some()
}

/// A word or a quoted string, with its column.
struct Token {
    column: u32,
    text: String,
    is_quoted: bool,
}

fn tokens(text: &str) -> Result<Vec<Token>, PatternError> {
    let mut tokens = Vec::new();
    let mut letters = (1..).zip(text.chars()).peekable();
    while let Some((column, letter)) = letters.next() {
        if letter.is_whitespace() {
            continue;
        }
        let mut token = Token { column, text: String::new(), is_quoted: letter == '"' };
        if token.is_quoted {
            loop {
                match letters.next() {
                    Some((_, '"')) => break,
                    Some((_, '\\')) => token.text.extend(letters.next().map(|(_, escaped)| escaped)),
                    Some((_, letter)) => token.text.push(letter),
                    None => return Err(PatternError { column, why: "this quotation mark is never closed".into() }),
                }
            }
        } else {
            token.text.push(letter);
            let is_part = |(_, letter): &(u32, char)| !letter.is_whitespace() && *letter != '"';
            while let Some((_, letter)) = letters.next_if(is_part) {
                token.text.push(letter);
            }
        }
        tokens.push(token);
    }
    Ok(tokens)
}

/// The keywords that end the description of one event in a pattern.
const KEYWORDS: [&str; 4] = ["then", "not", "within", "on"];

struct Parser<'a> {
    tokens: &'a [Token],
    hosts: &'a Names,
    next: usize,
    /// The column after the last character.
    end: u32,
}

impl<'a> Parser<'a> {
    fn pattern(&mut self) -> Result<Pattern, PatternError> {
        let first = self.part()?;
        let is_absent = self.takes("not");
        if is_absent {
            self.expect("followed")?;
            self.expect("by")?;
        } else if !self.takes("then") {
            return Ok(Pattern { first, second: None });
        }
        let mut follow = Follow { part: self.part()?, is_absent, within: None, on_any_peer: false };
        if self.takes("within") {
            follow.within = Some(self.span()?);
        }
        if self.takes("on") {
            follow.on_any_peer = self.takes("any");
            if !follow.on_any_peer {
                self.takes("the");
                self.expect("same")?;
            }
            self.expect("peer")?;
        }
        Ok(Pattern { first, second: Some(follow) })
    }

    fn part(&mut self) -> Result<Part, PatternError> {
        let (mut part, start) = (Part::default(), self.next);
        while let Some(token) = self.peek() {
            if token.is_quoted {
                if part.texts.len() == TEXTS_MAX {
                    return Err(self.wrong(&format!("at most {TEXTS_MAX} quoted strings")));
                }
                part.texts.push(token.text.clone());
            } else if KEYWORDS.contains(&token.text.as_str()) {
                break;
            } else if token.text == "peer" {
                if part.peer.is_some() {
                    return Err(self.wrong("only one peer"));
                }
                self.next += 1;
                part.peer = Some(self.peer()?);
                continue;
            } else if let Some(kind) =
                Kind::from_name(&token.text).filter(|_| part.kind.is_none() && part.name.is_none())
            {
                part.kind = Some(kind);
            } else if part.name.is_none() {
                part.name = Some(token.text.clone());
            } else {
                return Err(self.second_name(start));
            }
            self.next += 1;
        }
        if self.next == start { Err(self.wrong("an event kind, a name or a \"text\"")) } else { Ok(part) }
    }

    /// Returns the error for an event description with two names. The first is most likely a misspelled event kind.
    fn second_name(&self, start: usize) -> PatternError {
        let first = &self.tokens[start];
        if first.is_quoted || Kind::from_name(&first.text).is_some() {
            return self.wrong("then, not followed by, within, on, or the end");
        }
        let kinds: Vec<&str> = Kind::ALL.iter().map(|kind| kind.name()).collect();
        let why = format!("unknown event kind \"{}\"; choose one of: {}", first.text, kinds.join(", "));
        PatternError { column: first.column, why }
    }

    fn peer(&mut self) -> Result<u32, PatternError> {
        let word = self.peek().map_or("", |token| &token.text);
        let named = self.hosts.iter().find(|(_, name)| *name == word).map(|(peer, _)| peer as u32);
        let Some(peer) = named.or(word.parse().ok()) else {
            let hosts: String = self.hosts.iter().map(|(_, name)| format!(" or {name}")).collect();
            return Err(self.wrong(&format!("a peer number{hosts}")));
        };
        self.next += 1;
        Ok(peer)
    }

    fn span(&mut self) -> Result<Duration, PatternError> {
        let span = self.peek().and_then(|token| humantime::parse_duration(&token.text).ok());
        let span = span.ok_or_else(|| self.wrong("a duration such as 500ms or 2s"))?;
        self.next += 1;
        Ok(span)
    }

    fn peek(&self) -> Option<&'a Token> {
        self.tokens.get(self.next)
    }

    fn takes(&mut self, word: &str) -> bool {
        let is_next = self.peek().is_some_and(|token| !token.is_quoted && token.text == word);
        self.next += usize::from(is_next);
        is_next
    }

    fn expect(&mut self, word: &str) -> Result<(), PatternError> {
        if self.takes(word) { Ok(()) } else { Err(self.wrong(&format!("\"{word}\""))) }
    }

    fn wrong(&self, expected: &str) -> PatternError {
        match self.peek() {
            Some(token) => {
                let text: String = token.text.chars().take(40).collect();
                PatternError { column: token.column, why: format!("expected {expected}, not \"{text}\"") }
            }
            None => PatternError { column: self.end, why: format!("expected {expected}, but the pattern ends") },
        }
    }
}

/// Formats the pattern so that it can be parsed again.
impl fmt::Display for Pattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.first.fmt(f)?;
        let Some(follow) = &self.second else { return Ok(()) };
        f.write_str(if follow.is_absent { " not followed by " } else { " then " })?;
        follow.part.fmt(f)?;
        if let Some(within) = follow.within {
            // A duration must be one token, but `humantime` separates units with spaces.
            write!(f, " within {}", humantime::format_duration(within).to_string().replace(' ', ""))?;
        }
        f.write_str(if follow.on_any_peer { " on any peer" } else { "" })
    }
}

impl fmt::Display for Part {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut words: Vec<String> = self.kind.iter().map(|kind| kind.name().to_owned()).collect();
        words.extend(self.name.clone());
        let quoted = |text: &String| format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\""));
        words.extend(self.texts.iter().map(quoted));
        words.extend(self.peer.map(|peer| format!("peer {peer}")));
        f.write_str(&words.join(" "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn error(text: &str) -> (u32, String) {
        let error = Pattern::parse(text, &Default::default()).unwrap_err();
        (error.column, error.why)
    }

    #[test]
    fn patterns_are_parsed_into_their_parts() {
        let pattern = Pattern::parse(EXAMPLE, &Default::default()).unwrap();
        assert_eq!((pattern.first.kind, pattern.first.name.as_deref()), (Some(Kind::Sent), Some("push")));
        let follow = pattern.second.unwrap();
        assert_eq!((follow.part.kind, follow.part.name.as_deref()), (Some(Kind::Delivered), Some("digest")));
        assert_eq!((follow.within, follow.is_absent), (Some(Duration::from_millis(500)), false));
        let lost = Pattern::parse(
            "crashed peer 3 not followed by \"up \\\"again\\\"\" within 1m on any peer",
            &Default::default(),
        )
        .unwrap();
        assert_eq!((lost.first.peer, lost.first.name.clone()), (Some(3), None));
        let follow = lost.second.unwrap();
        assert!(follow.is_absent && follow.on_any_peer);
        assert_eq!(follow.part.texts, ["up \"again\""]);
        assert_eq!(Pattern::parse("push", &Default::default()).unwrap().first.name.as_deref(), Some("push"));
    }

    #[test]
    fn syntax_errors_report_their_column() {
        assert_eq!(error(""), (1, "expected an event kind, a name or a \"text\", but the pattern ends".into()));
        assert_eq!(error("sent push then within 2s").0, 16);
        assert_eq!(error("sent push then \"é").0, 16);
        assert_eq!(error("sent then sent within soon").0, 23);
        assert_eq!(error("sent not sent"), (10, "expected \"followed\", not \"sent\"".into()));
        assert_eq!(error("sent then done on the other peer").0, 23);
        assert_eq!(error("sent push more").0, 11);
        assert_eq!(error("sent peer many").0, 11);
        assert_eq!(error("peer 7 peer").0, 8);
        assert_eq!(error("sent within 2s").0, 6);
        let (column, why) = error("note then delivred push");
        assert!(column == 11 && why.starts_with("unknown event kind \"delivred\"; choose one of: started"), "{why}");
        assert!(error(&"x".repeat(2000)).1.contains("the limit is"));
    }

    proptest! {
        #[test]
        fn any_pattern_either_round_trips_or_fails_at_a_valid_column(
            words in prop::collection::vec(prop_oneof![
                Just("sent".to_string()), Just("then".into()), Just("not".into()), Just("followed".into()),
                Just("by".into()), Just("within".into()), Just("2s".into()), Just("on".into()), Just("any".into()),
                Just("same".into()), Just("peer".into()), Just("7".into()), Just("push".into()), "\"\\PC{0,4}\"", "\\PC{0,6}",
            ], 0..14)
        ) {
            let text = words.join(" ");
            match Pattern::parse(&text, &Default::default()) {
                Ok(pattern) => prop_assert_eq!(Pattern::parse(&pattern.to_string(), &Default::default()).unwrap(), pattern),
                Err(error) => prop_assert!((1..=text.chars().count() as u32 + 1).contains(&error.column)),
            }
        }
    }
}
