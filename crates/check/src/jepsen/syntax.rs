//! A parser for JSON and for EDN (<https://github.com/edn-format/edn>) as Clojure prints it. Ignores tags and metadata.
//!
//! JSON is parsed as EDN with different delimiters and atoms. Unlike `serde_json::Value`, this keeps large integers
//! exact, exposes duplicate fields, and avoids copying values.

use std::borrow::Cow;

use super::Datum;

/// The maximum nesting depth of a value in EDN. JSON may nest twice as deep.
pub const DEPTH_MAX: usize = 64;

const ODD_MAP: &str = "a map has a key without a value";

/// A cursor over the input. After an error, `at` is the error's byte offset.
pub(super) struct Reader<'a> {
    text: &'a str,
    is_json: bool,
    pub(super) at: usize,
}

impl<'a> Reader<'a> {
    pub(super) fn new(text: &'a str, is_json: bool) -> Self {
        Self { text, is_json, at: 0 }
    }

    /// Skips white space and comments, and returns the next byte.
    pub(super) fn peek(&mut self) -> Option<u8> {
        loop {
            match *self.text.as_bytes().get(self.at)? {
                b' ' | b',' | b'\t'..=b'\r' => self.at += 1,
                b':' if self.is_json => self.at += 1,
                b';' if !self.is_json => self.at += self.rest_of_line().len(),
                byte => return Some(byte),
            }
        }
    }

    /// Like `peek`, but also skips discarded values (`#_`) and metadata.
    pub(super) fn peek_kept(&mut self, depth: usize) -> Result<Option<u8>, String> {
        loop {
            match self.peek() {
                Some(b'#') if !self.is_json && self.rest().starts_with("#_") => self.at += 2,
                Some(b'^') if !self.is_json => self.at += 1,
                next => return Ok(next),
            }
            self.value(depth + 1)?;
        }
    }

    pub(super) fn rest(&self) -> &'a str {
        &self.text[self.at..]
    }

    fn rest_of_line(&self) -> &'a str {
        self.rest().split(['\n', '\r']).next().unwrap_or_default()
    }

    /// Parses an EDN map or Clojure record, calling `field` for each entry.
    pub(super) fn fields(&mut self, mut field: impl FnMut(&str, Datum) -> Result<(), String>) -> Result<(), String> {
        let start = self.at;
        if self.peek() == Some(b'#') && !self.rest().starts_with("#{") {
            self.token();
        }
        if self.peek() != Some(b'{') {
            self.at = start;
            return Err(format!("expected an event as a map, not {}", self.value(0)?.brief()));
        }
        self.at += 1;
        loop {
            let name = match self.peek_kept(0)? {
                Some(b'}') => break,
                Some(b':') => self.token().into(),
                Some(b'"') => self.string()?,
                _ => match self.value(1)? {
                    Datum::Text(name) => name.into_string().into(),
                    Datum::Map(_) => return Err("an event begins within another; is a } missing?".into()),
                    other => other.brief().into(),
                },
            };
            if self.peek_kept(0)? == Some(b'}') {
                return Err(ODD_MAP.into());
            }
            // Some converters to JSON keep the colons of keywords.
            field(name.trim_start_matches(':'), self.value(1)?)?;
        }
        self.at += 1;
        Ok(())
    }

    pub(super) fn value(&mut self, depth: usize) -> Result<Datum, String> {
        let depth_max = DEPTH_MAX << usize::from(self.is_json);
        if depth > depth_max {
            return Err(format!("values are nested more than {depth_max} deep"));
        }
        match self.peek().ok_or("the text ends within a value; was the file cut off?")? {
            b'[' => self.items(b']', depth).map(|items| Datum::List(items.into())),
            b'{' => {
                let items = self.items(b'}', depth)?;
                if items.len() % 2 == 1 {
                    return Err(ODD_MAP.into());
                }
                let mut items = items.into_iter();
                Ok(Datum::map(std::iter::from_fn(|| items.next().zip(items.next()))))
            }
            b'"' => Ok(Datum::Text(self.string()?.into())),
            byte @ (b']' | b')' | b'}') => Err(format!("unexpected {}", char::from(byte))),
            _ if self.is_json => json_atom(self.token()),
            b'(' => self.items(b')', depth).map(|items| Datum::List(items.into())),
            b'#' => self.dispatch(depth),
            b'\\' => {
                let start = self.at + 1;
                self.at = start + self.text[start..].chars().next().map_or(0, char::len_utf8);
                self.token();
                Ok(self.text[start..self.at].into())
            }
            _ => Ok(atom(self.token())),
        }
    }

    /// Parses a `#` form: a set, a regular expression, an object, a var, a symbolic number or a tagged value.
    fn dispatch(&mut self, depth: usize) -> Result<Datum, String> {
        let start = self.at;
        self.at += 1;
        match self.rest().as_bytes().first() {
            Some(b'{') => {
                let mut members = self.items(b'}', depth)?;
                members.sort();
                return Ok(Datum::list(members));
            }
            Some(b'"') => _ = self.string()?,
            Some(b'<') => self.object()?,
            Some(b'\'') => _ = self.token(),
            Some(b'#') => return Ok(Datum::Number(format!("#{}", self.token()).into())),
            _ => {
                self.token();
                return self.value(depth + 1);
            }
        }
        Ok(self.text[start..self.at].into())
    }

    /// Skips `<Class text>`, which is how Clojure before 1.7 prints a Java object.
    fn object(&mut self) -> Result<(), String> {
        let (mut open, mut before) = (0, b'#');
        let closes = |byte| {
            open += i64::from(byte == b'<') - i64::from(byte == b'>' && before != b'-');
            before = byte;
            open == 0 || byte == b'\n'
        };
        self.at += self.rest().bytes().position(closes).filter(|_| open == 0).ok_or("#< has no closing >")? + 1;
        Ok(())
    }

    fn items(&mut self, close: u8, depth: usize) -> Result<Vec<Datum>, String> {
        self.at += 1;
        let mut items = Vec::new();
        while self.peek_kept(depth)? != Some(close) {
            items.push(self.value(depth + 1)?);
        }
        self.at += 1;
        Ok(items)
    }

    fn token(&mut self) -> &'a str {
        let ends =
            |byte| matches!(byte, b' ' | b',' | b'\t'..=b'\r' | b';' | b'"' | b'(' | b')' | b'[' | b']' | b'{' | b'}');
        let rest = self.rest();
        let length = rest.bytes().position(ends).unwrap_or(rest.len());
        self.at += length;
        &rest[..length]
    }

    fn string(&mut self) -> Result<Cow<'a, str>, String> {
        let (rest, mut is_escaped, mut has_escapes) = (self.rest(), false, false);
        let closes = |byte| {
            let closes = !is_escaped && byte == b'"';
            is_escaped = !is_escaped && byte == b'\\';
            has_escapes |= is_escaped;
            closes
        };
        let length = rest.bytes().skip(1).position(closes).ok_or("a string has no closing quote")?;
        self.at += length + 2;
        Ok(if has_escapes { unescape(&rest[1..=length]).into() } else { rest[1..=length].into() })
    }
}

/// Decodes JSON and Java escape sequences. Unknown sequences are left unchanged.
fn unescape(mut rest: &str) -> String {
    let mut units = Vec::new();
    while let Some((plain, escape)) = rest.split_once('\\') {
        let code = || u16::from_str_radix(escape.get(1..5)?, 16).ok();
        let (unit, length) = match escape.bytes().next() {
            Some(byte @ (b'"' | b'\\' | b'/')) => (byte.into(), 1),
            Some(b'b') => (8, 1),
            Some(b't') => (9, 1),
            Some(b'n') => (10, 1),
            Some(b'f') => (12, 1),
            Some(b'r') => (13, 1),
            first => code().filter(|_| first == Some(b'u')).map_or((b'\\'.into(), 0), |unit| (unit, 5)),
        };
        units.extend(plain.encode_utf16().chain([unit]));
        rest = &escape[length..];
    }
    String::from_utf16_lossy(&units) + rest
}

fn atom(token: &str) -> Datum {
    match token {
        "nil" => Datum::Nil,
        "true" | "false" => Datum::Bool(token == "true"),
        _ if token.trim_start_matches(['-', '+']).starts_with(|first: char| first.is_ascii_digit()) => {
            token.strip_suffix('N').unwrap_or(token).parse().map_or_else(|_| Datum::Number(token.into()), Datum::Int)
        }
        _ => token.strip_prefix(':').unwrap_or(token).into(),
    }
}

fn json_atom(token: &str) -> Result<Datum, String> {
    if let Ok(number) = token.parse() {
        return Ok(Datum::Int(number));
    }
    match (token, token.parse::<f64>()) {
        ("null", _) => Ok(Datum::Nil),
        ("true" | "false", _) => Ok(Datum::Bool(token == "true")),
        (_, Ok(number)) if token.contains(['.', 'e', 'E']) => Ok(Datum::Number(format!("{number:?}").into())),
        (_, Ok(_)) => Ok(Datum::Number(token.into())),
        _ => Err(format!("invalid JSON: expected a value, not {}", Datum::from(token).brief())),
    }
}
