//! Parses a history from EDN, JSON or Jepsen's log lines.

use std::borrow::Cow;

use super::events::{Event, Events};
use super::syntax::Reader;
use super::{BadInput, Checker, Datum, History, Model, Order, log};

/// The maximum size of a history's file.
pub const BYTES_MAX: u64 = 1 << 30;

impl History {
    /// Parses a history, and detects its format and encoding. Events of the nemesis are skipped.
    ///
    /// If `order` is given, it alone determines the order of events. Otherwise they are ordered by their `index` field,
    /// or else by file position, and if ordering them by `time` would change the verdict, the check is undecided.
    ///
    /// # Errors
    /// When the text is malformed, its events cannot be paired or lack the field of `order`, or there is no operation.
    pub fn read(bytes: &[u8], order: Option<Order>) -> Result<Self, BadInput> {
        let text = decode(bytes)?;
        let mut events = Events::default();
        let mut start = Reader::new(&text, false);
        while matches!(start.peek(), Some(b'[' | b'(')) {
            start.at += 1;
        }
        match start.rest().as_bytes() {
            [b'{', rest @ ..] => maps(&text, rest.trim_ascii_start().starts_with(b"\""), &mut events),
            [b'#', next, ..] if !matches!(next, b'#' | b' ') => maps(&text, false, &mut events),
            [b'^', ..] => maps(&text, false, &mut events),
            _ => log::read(&text, &mut events),
        }?;
        events.into_history(order)
    }

    /// Conservatively estimates the bytes needed to parse and check this input, excluding the input itself and the
    /// search. The result is at most [`History::MEMORY_PER_BYTE_MAX`] times the input's length.
    #[must_use]
    pub fn memory_needed(bytes: &[u8]) -> u64 {
        let (mut values, mut containers, mut is_in_atom) = (0, 0, false);
        // Track the size of the largest event, because a witness may hold a copy of it.
        let (mut event_start, mut largest) = (0, 0);
        for &byte in bytes {
            let is_separator = matches!(byte, b' ' | b',' | b':' | b'\t'..=b'\r' | b']' | b')' | b'}');
            let opens = matches!(byte, b'[' | b'(' | b'{' | b'\n');
            if !is_separator && !is_in_atom {
                values += if byte.is_ascii_digit() { 40 } else { 64 };
            }
            is_in_atom = !is_separator && !opens;
            containers += 200 * u64::from(opens);
            if matches!(byte, b'{' | b'\n') {
                (event_start, largest) = (values, largest.max(values - event_start));
            }
        }
        // If the file has no invocations, one is synthesized from each completion, which doubles the memory.
        let copies = if bytes.windows(6).any(|word| word == b"invoke") { 1 } else { 2 };
        copies * (values + containers + bytes.len() as u64 + 3 * largest.max(values - event_start))
    }

    /// An upper bound on [`History::memory_needed`] per byte of input.
    pub const MEMORY_PER_BYTE_MAX: u64 = 1 << 10;
}

impl Datum {
    /// Parses one value in EDN or JSON.
    ///
    /// # Errors
    /// When the text is not a single valid value in either format.
    pub fn parse(text: &str) -> Result<Self, String> {
        let parse = |is_json| {
            let mut reader = Reader::new(text, is_json);
            let value = reader.value(0)?;
            reader.peek().map_or(Ok(value), |_| Err("expected one value; put a string in double quotes".into()))
        };
        parse(true).or_else(|_: String| parse(false))
    }
}

/// Decodes UTF-8, or UTF-16 that starts with a byte-order mark.
///
/// The standard library does it, because `encoding_rs` would add five crates to every program that uses the SDK.
fn decode(bytes: &[u8]) -> Result<Cow<'_, str>, BadInput> {
    let utf16 = match bytes {
        [0xff, 0xfe, rest @ ..] => String::from_utf16le(rest),
        [0xfe, 0xff, rest @ ..] => String::from_utf16be(rest),
        [0xef, 0xbb, 0xbf, rest @ ..] | rest => {
            return str::from_utf8(rest).map(Cow::Borrowed).map_err(|error| BadInput {
                line: 1 + newlines(&rest[..error.valid_up_to()]),
                text: "this is not UTF-8 text; unpack the file, or save it as UTF-8".into(),
            });
        }
    };
    utf16.map(Cow::Owned).map_err(|error| BadInput { line: 0, text: error.to_string() })
}

fn newlines(bytes: &[u8]) -> usize {
    bytes.iter().filter(|&&byte| byte == b'\n').count()
}

/// Parses a sequence of events written as maps, either inside lists or at the top level.
fn maps(text: &str, is_json: bool, events: &mut Events) -> Result<(), BadInput> {
    let mut reader = Reader::new(text, is_json);
    let (mut close, mut counted, mut line) = (None, 0, 1);
    loop {
        let next = reader.peek_kept(0);
        line += newlines(&text.as_bytes()[counted..reader.at]);
        counted = reader.at;
        let wrong = |text| BadInput { line, text };
        match (next.map_err(wrong)?, close) {
            (None, None) => return Ok(()),
            (Some(open @ (b'[' | b'(')), None) => close = Some(if open == b'[' { b']' } else { b')' }),
            (Some(byte), Some(awaited)) if byte == awaited => close = None,
            _ => {
                let mut event = Event::new(line);
                reader.fields(|name, value| events.set(&mut event, name, value)).map_err(wrong)?;
                events.push(event)?;
                continue;
            }
        }
        reader.at += 1;
    }
}

/// A fuzz target: reads any bytes as a history, and checks it against every model.
pub fn fuzz(bytes: &[u8]) {
    assert!(History::memory_needed(bytes) <= History::MEMORY_PER_BYTE_MAX * bytes.len() as u64);
    let Ok(history) = History::read(bytes, None).or_else(|_| History::read(bytes, Some(Order::Time))) else {
        return;
    };
    for &(_, model) in Model::NAMED {
        if let Ok(analysis) = Checker::new(model).check(&history) {
            assert!(analysis.is_valid() != Some(true) || analysis.checked > 0 || !analysis.notes.is_empty());
            assert!(analysis.explain(&history).len() >= analysis.anomalies.len());
            assert!(!super::timeline("", &history, &analysis).contains("<script"));
        }
    }
}
