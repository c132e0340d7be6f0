//! A reader of EDN (<https://github.com/edn-format/edn>) as Clojure prints it. Tags are ignored.

use super::Datum;

/// The maximum nesting depth of a value in a history.
pub const DEPTH_MAX: usize = 64;

/// A position in EDN text.
pub(super) struct Reader<'a> {
    text: &'a str,
    pub(super) at: usize,
}

impl<'a> Reader<'a> {
    pub(super) fn new(text: &'a str) -> Self {
        Self { text, at: 0 }
    }

    /// Skips white space and comments, and returns the next byte.
    pub(super) fn peek(&mut self) -> Option<u8> {
        loop {
            match *self.text.as_bytes().get(self.at)? {
                b' ' | b',' | b'\t'..=b'\r' => self.at += 1,
                b';' => self.at += self.rest().find(['\n', '\r']).unwrap_or(self.rest().len()),
                byte => return Some(byte),
            }
        }
    }

    fn rest(&self) -> &'a str {
        &self.text[self.at..]
    }

    /// Reads the next value. After an error, `at` is its position.
    pub(super) fn value(&mut self, depth: usize) -> Result<Datum, String> {
        if depth > DEPTH_MAX {
            return Err(format!("values are nested more than {DEPTH_MAX} deep"));
        }
        match self.peek().ok_or("the text ends within a value; was the file cut off?")? {
            b'[' => self.items(b']', depth).map(Datum::list),
            b'(' => self.items(b')', depth).map(Datum::list),
            b'{' => {
                let items = self.items(b'}', depth)?;
                if items.len() % 2 == 1 {
                    return Err("a map has a key without a value".into());
                }
                let mut items = items.into_iter();
                Ok(Datum::map(std::iter::from_fn(|| items.next().zip(items.next()))))
            }
            b'"' => self.string(),
            b'#' => self.dispatch(depth),
            b'\\' => {
                let start = self.at + 1;
                self.at = start + self.text[start..].chars().next().map_or(0, char::len_utf8);
                self.token();
                Ok(self.text[start..self.at].into())
            }
            byte @ (b']' | b')' | b'}') => Err(format!("unexpected {}", char::from(byte))),
            _ => Ok(atom(self.token())),
        }
    }

    /// Reads what begins with `#`: a set, a symbolic number or a tagged value.
    fn dispatch(&mut self, depth: usize) -> Result<Datum, String> {
        self.at += 1;
        if self.rest().starts_with('{') {
            let mut members = self.items(b'}', depth)?;
            members.sort();
            return Ok(Datum::list(members));
        }
        match self.token() {
            symbolic if symbolic.starts_with('#') => Ok(Datum::Number(format!("#{symbolic}").into())),
            _ => self.value(depth + 1),
        }
    }

    /// Skips discarded values (`#_`), and returns the next byte.
    pub(super) fn peek_kept(&mut self, depth: usize) -> Result<Option<u8>, String> {
        while self.peek() == Some(b'#') && self.rest().starts_with("#_") {
            self.at += 2;
            self.value(depth + 1)?;
        }
        Ok(self.peek())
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

    fn string(&mut self) -> Result<Datum, String> {
        let (rest, mut is_escaped) = (self.rest(), false);
        let closes = |byte| {
            let closes = !is_escaped && byte == b'"';
            is_escaped = !is_escaped && byte == b'\\';
            closes
        };
        let length = rest.bytes().skip(1).position(closes).ok_or("a string has no closing quote")?;
        let inner = &rest[1..=length];
        // The escapes are JSON's, but a string may span lines.
        let text = if inner.contains('\\') {
            let json = rest[..length + 2].replace('\n', "\\n").replace('\r', "\\r").replace('\t', "\\t");
            serde_json::from_str(&json).map_err(|_| "a string has an invalid escape")?
        } else {
            inner.into()
        };
        self.at += length + 2;
        Ok(Datum::Text(text))
    }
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
