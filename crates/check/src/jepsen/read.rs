//! Parses a history from EDN, JSON or Jepsen's log lines.

use std::borrow::Cow;

use serde_json::value::RawValue;

use super::edn::Reader;
use super::{BadInput, Checker, Datum, History, Model, Operation, Outcome};

/// The maximum size of a history's file.
pub const BYTES_MAX: u64 = 1 << 30;

const TYPES: [&str; 4] = [":invoke", ":ok", ":fail", ":info"];

impl History {
    /// Parses a history, and detects its format and encoding. Events of the nemesis are skipped.
    ///
    /// # Errors
    /// When the text is malformed, an event has no counterpart, or there is no operation.
    pub fn read(bytes: &[u8]) -> Result<Self, BadInput> {
        let text = decode(bytes)?;
        let mut parser = Parser { text: &text, history: Self::default(), counted: (0, 1), has_invocations: None };
        let mut start = Reader::new(&text);
        while matches!(start.peek(), Some(b'[' | b'(')) {
            start.at += 1;
        }
        match start.peek() {
            Some(b'{') if text[start.at + 1..].trim_start().starts_with('"') => parser.json(),
            Some(b'{' | b'#') => parser.edn(),
            _ => parser.log(),
        }?;
        parser.history.is_unordered = parser.has_invocations == Some(false);
        if parser.history.operations.is_empty() {
            let text = "there is no client operation; expected events such as \
                        {:process 0, :type :invoke, :f :read, :value nil} in EDN or JSON, or Jepsen's log lines";
            return Err(BadInput { line: 0, text: text.into() });
        }
        Ok(parser.history)
    }
}

fn decode(bytes: &[u8]) -> Result<Cow<'_, str>, BadInput> {
    let utf16 = |bytes: &[u8], unit: fn([u8; 2]) -> u16| {
        let units: Vec<u16> = bytes.as_chunks().0.iter().copied().map(unit).collect();
        String::from_utf16(&units).map(Cow::Owned).map_err(|error| BadInput { line: 0, text: error.to_string() })
    };
    match bytes {
        [0xff, 0xfe, rest @ ..] => utf16(rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => utf16(rest, u16::from_be_bytes),
        [0xef, 0xbb, 0xbf, rest @ ..] | rest => str::from_utf8(rest).map(Cow::Borrowed).map_err(|error| BadInput {
            line: 1 + rest[..error.valid_up_to()].iter().filter(|&&byte| byte == b'\n').count(),
            text: "this is not UTF-8 text; unpack the file, or save it as UTF-8".into(),
        }),
    }
}

struct Parser<'a> {
    text: &'a str,
    history: History,
    /// An offset and its line.
    counted: (usize, usize),
    /// Whether the first event of a client was an invocation. Elle also takes histories of completions alone.
    has_invocations: Option<bool>,
}

impl Parser<'_> {
    /// Returns the line of an offset. Offsets must not decrease.
    fn line(&mut self, at: usize) -> usize {
        let (from, line) = self.counted;
        self.counted = (at, line + self.text.as_bytes()[from..at].iter().filter(|&&byte| byte == b'\n').count());
        self.counted.1
    }

    fn edn(&mut self) -> Result<(), BadInput> {
        let mut reader = Reader::new(self.text);
        let mut close = None;
        loop {
            let next = reader.peek_kept(0).map_err(|text| BadInput { line: self.line(reader.at), text })?;
            match (next, close) {
                (None, None) => return Ok(()),
                (Some(open @ (b'[' | b'(')), None) => close = Some(if open == b'[' { b']' } else { b')' }),
                (Some(byte), Some(awaited)) if byte == awaited => close = None,
                _ => {
                    let line = self.line(reader.at);
                    let event = reader.value(0).map_err(|text| BadInput { line, text })?;
                    self.event(event, line)?;
                    continue;
                }
            }
            reader.at += 1;
        }
    }

    fn json(&mut self) -> Result<(), BadInput> {
        let text = self.text;
        let malformed = |error: serde_json::Error| BadInput { line: 0, text: format!("invalid JSON: {error}") };
        let events: Result<Vec<&RawValue>, _> = if text.trim_start().starts_with('[') {
            serde_json::from_str(text)
        } else {
            serde_json::Deserializer::from_str(text).into_iter().collect()
        };
        for event in events.map_err(malformed)? {
            let line = self.line(event.get().as_ptr().addr() - text.as_ptr().addr());
            let event = serde_json::from_str(event.get()).map_err(|error| BadInput { line, ..malformed(error) })?;
            self.event(event, line)?;
        }
        Ok(())
    }

    /// Reads the lines that contain `process :type :f value`, and skips all others.
    fn log(&mut self) -> Result<(), BadInput> {
        for (text, line) in self.text.lines().flat_map(|line| line.split('\r')).zip(1..) {
            let words = || text.split_ascii_whitespace();
            let Some((process, kind)) = words().zip(words().skip(1)).find(|(_, kind)| TYPES.contains(kind)) else {
                continue;
            };
            let Ok(process) = process.parse().map(Datum::Int) else {
                self.history.events += usize::from(process == ":nemesis");
                continue;
            };
            let mut reader = Reader::new(&text[kind.as_ptr().addr() - text.as_ptr().addr()..]);
            let mut field = |name| Ok((name, reader.value(0).map_err(|text| BadInput { line, text })?));
            let fields = [("process", process), field("type")?, field("f")?, field("value")?];
            self.event(Datum::map(fields), line)?;
        }
        Ok(())
    }

    fn event(&mut self, event: Datum, line: usize) -> Result<(), BadInput> {
        let wrong = |text: String| BadInput { line, text };
        let Datum::Map(mut fields) = event else {
            return Err(wrong(format!("expected an event as a map, not {}", event.brief())));
        };
        let mut take =
            |name| fields.iter_mut().find(|(key, _)| key.text() == Some(name)).map(|(_, value)| std::mem::take(value));
        let process = match take("process") {
            Some(Datum::Int(process)) => process,
            Some(Datum::Text(name)) if name.contains("nemesis") => {
                self.history.events += 1;
                return Ok(());
            }
            _ => return Err(wrong("an event needs a process, which is an integer or nemesis".into())),
        };
        // Some converters to JSON keep the colons of keywords.
        let mut name = |field| Some(take(field)?.text()?.trim_start_matches(':').to_string());
        let outcome = match name("type").as_deref() {
            Some("invoke") => None,
            Some("ok") => Some(Outcome::Ok),
            Some("fail") => Some(Outcome::Fail),
            Some("info") => Some(Outcome::Info),
            _ => return Err(wrong("an event needs a type, which is invoke, ok, fail or info".into())),
        };
        let f = name("f");
        let (key, value) = (take("key"), take("value").unwrap_or_default());
        let time = take("time").and_then(|time| time.int()?.try_into().ok()).unwrap_or(0);
        let has_invocations = *self.has_invocations.get_or_insert(outcome.is_none());
        let invoke = |history: &mut History, value| {
            let operation = history.invoke(process, f.as_deref().unwrap_or("txn"), value, time);
            (operation.key, operation.line) = (key.clone(), line);
        };
        match (outcome, self.history.in_flight(process)) {
            (None, _) if !has_invocations => {
                let line = self.history.operations[0].line;
                return Err(BadInput { line, text: "this completion has no invocation; is the start missing?".into() });
            }
            (None, None) => invoke(&mut self.history, value),
            (Some(outcome), None) if !has_invocations => {
                invoke(&mut self.history, value.clone());
                self.history.complete(process, outcome, value, time);
            }
            (Some(outcome), Some(open)) if f.as_ref().is_none_or(|f| *f == open.f) => {
                self.history.complete(process, outcome, value, time);
            }
            (_, Some(Operation { f, line, .. })) => {
                return Err(wrong(format!("process {process} must first complete its {f} of line {line}")));
            }
            (Some(_), None) => return Err(wrong(format!("process {process} completes without an invocation"))),
        }
        Ok(())
    }
}

/// A fuzz target: reads any bytes as a history, and checks it against every model.
pub fn fuzz(bytes: &[u8]) {
    let Ok(history) = History::read(bytes) else { return };
    for (_, model) in Model::ALL {
        if let Ok(analysis) = Checker::new(model).check(&history) {
            assert!(analysis.explain(&history).len() >= analysis.anomalies.len());
            assert!(!super::timeline("", &history, &analysis).contains("<script"));
        }
    }
}
