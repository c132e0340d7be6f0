//! Text escaping for terminals and export formats.

use std::borrow::Cow;
use std::fmt::{self, Display, Write};

/// Quotes a word for a POSIX shell, if necessary.
#[must_use]
pub fn shell_word(text: &str) -> String {
    shlex::Quoter::new().allow_nul(true).quote(text).expect("only a NUL is refused").into_owned()
}

/// Escapes text for XML or HTML, including quoted attributes. Characters that XML does not allow become �.
pub fn xml(text: &str) -> impl Display {
    fmt::from_fn(move |f| {
        text.chars().try_for_each(|c| match c {
            '&' => f.write_str("&amp;"),
            '<' => f.write_str("&lt;"),
            '>' => f.write_str("&gt;"),
            '"' => f.write_str("&quot;"),
            '\'' => f.write_str("&#39;"),
            // An XML parser would normalize these if they were not escaped.
            '\n' | '\r' | '\t' => write!(f, "&#{};", u32::from(c)),
            '\0'..='\x1f' | '\u{fffe}' | '\u{ffff}' => f.write_char('\u{fffd}'),
            c => f.write_char(c),
        })
    })
}

/// Escapes text for a quoted DOT string.
pub fn dot(text: &str) -> impl Display {
    fmt::from_fn(move |f| {
        text.chars().try_for_each(|c| match c {
            '"' | '\\' => write!(f, "\\{c}"),
            c if c.is_control() => f.write_char(' '),
            c => f.write_char(c),
        })
    })
}

/// Escapes text for a Mermaid diagram. Punctuation that may be syntax becomes a numeric entity.
pub fn mermaid(text: &str) -> impl Display {
    fmt::from_fn(move |f| {
        let is_word = |c: Option<char>| c.is_some_and(char::is_alphanumeric);
        text.char_indices().try_for_each(|(at, c)| match c {
            // Labels are Markdown, in which an underscore is literal only inside a word.
            '_' if is_word(text[..at].chars().next_back()) && is_word(text[at + 1..].chars().next()) => f.write_char(c),
            c if c.is_alphanumeric() || " -.,()[]=/+".contains(c) => f.write_char(c),
            c if c.is_control() => f.write_char(' '),
            c => write!(f, "#{};", u32::from(c)),
        })
    })
}

/// Escapes a CSV field (RFC 4180). Text that a spreadsheet would evaluate as a formula gets a leading apostrophe.
#[must_use]
pub fn csv(text: &str) -> Cow<'_, str> {
    if text.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_') {
        return text.into();
    }
    let is_formula = text.trim_start().starts_with(['=', '+', '-', '@']) && !text.parse().is_ok_and(f64::is_finite);
    // Spreadsheets may also split at semicolons and tabs.
    let has_separator = text.bytes().any(|byte| matches!(byte, b',' | b';' | b'\t' | b'"' | b'\n' | b'\r'));
    let quote = if has_separator || text.starts_with(' ') || text.ends_with(' ') { "\"" } else { "" };
    let mut field = String::with_capacity(text.len() + 4);
    field.extend([quote, if is_formula { "'" } else { "" }]);
    for c in text.chars() {
        match c {
            '"' => field.push_str("\"\""),
            // The file may be shown in a terminal too.
            c if c.is_control() && c != '\r' => _ = write!(field, "{}", terminal(c.encode_utf8(&mut [0; 4]))),
            c => field.push(c),
        }
    }
    field.push_str(quote);
    field.into()
}

/// Escapes the control characters that a terminal would interpret, except for line feeds and tabs.
pub fn terminal(text: &str) -> impl Display {
    fmt::from_fn(move |f| {
        text.chars().try_for_each(|c| match c {
            c if c.is_control() && c != '\n' && c != '\t' => write!(f, "\\u{:04x}", u32::from(c)),
            c => f.write_char(c),
        })
    })
}

/// Removes the codes that colour a program's output: SGR and "erase in line" of ECMA-48, and the reset of `tput sgr0`.
#[must_use]
pub fn without_colours(line: &str) -> Cow<'_, str> {
    let Some((first, rest)) = line.split_once('\x1b') else { return line.into() };
    let mut text = first.to_string();
    for piece in rest.split('\x1b') {
        let codes =
            piece.strip_prefix('[').map(|codes| codes.trim_start_matches(|c| matches!(c, '0'..='9' | ';' | ':')));
        match codes.and_then(|codes| codes.strip_prefix(['m', 'K'])).or_else(|| piece.strip_prefix("(B")) {
            Some(rest) => text += rest,
            None => text.extend(["\x1b", piece]),
        }
    }
    text.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_format_escapes_its_special_characters() {
        let wild = "a<b> & \"c\", 'd'\n;#{}\\ \u{1}é";
        assert_eq!(xml(wild).to_string(), "a&lt;b&gt; &amp; &quot;c&quot;, &#39;d&#39;&#10;;#{}\\ \u{fffd}é");
        assert_eq!(dot("a\"b\\c\nd").to_string(), r#"a\"b\\c d"#);
        assert_eq!(mermaid("a;b#c:d\n(e)").to_string(), "a#59;b#35;c#58;d (e)");
        assert_eq!(mermaid("__init__ a_b *c*").to_string(), "#95;#95;init#95;#95; a_b #42;c#42;");
        assert_eq!(terminal("a\x1b[2J\u{9b}\r\nb").to_string(), "a\\u001b[2J\\u009b\\u000d\nb");
        assert_eq!(without_colours("\x1b[1;31ma\x1b[K\x1b(B\x1b[m \x1b[2J"), "a \x1b[2J");
        assert_eq!(csv("a\x1b[2J").to_string(), "a\\u001b[2J");
        let fields = ["=1+1", " @a", "-1+1", "-1.5", "a;=1", "plain", "a\"b"].map(|text| csv(text).to_string());
        assert_eq!(fields, ["'=1+1", "\"' @a\"", "'-1+1", "-1.5", "\"a;=1\"", "plain", "\"a\"\"b\""]);
    }
}
