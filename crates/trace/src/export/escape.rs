//! String escaping for the export formats.

use core::fmt::NumBuffer;
use std::fmt::{self, Display, Write};
use std::io;

pub(super) use rumormill_core::escape::mermaid;
pub(crate) use rumormill_core::escape::{csv, xml};

/// Writes a number in decimal. `write!` would take most of the time of an export.
pub(super) fn write_number(out: &mut impl io::Write, number: u64) -> io::Result<()> {
    out.write_all(number.format_into(&mut NumBuffer::new()).as_bytes())
}

/// Returns a quoted JSON string.
pub(super) fn json(text: &str) -> String {
    serde_json::Value::from(text).to_string()
}

/// Returns a quoted DOT string.
pub(super) fn dot(text: &str) -> String {
    format!("\"{}\"", rumormill_core::escape::dot(text))
}

/// Replaces line breaks and other control characters with spaces.
pub(super) fn line(text: &str) -> impl Display {
    fmt::from_fn(move |f| text.chars().try_for_each(|c| f.write_char(if c.is_control() { ' ' } else { c })))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_format_escapes_its_special_characters() {
        let wild = "a<b> & \"c\", 'd'\n;#{}\\ \u{1}é";
        assert_eq!(json(wild), r#""a<b> & \"c\", 'd'\n;#{}\\ \u0001é""#);
        assert_eq!(dot("a\"b\\c\nd"), r#""a\"b\\c d""#);
        assert_eq!(csv(wild).to_string(), "\"a<b> & \"\"c\"\", 'd'\n;#{}\\ \\u0001é\"");
        assert_eq!(csv("plain text").to_string(), "plain text");
        assert_eq!(line("a\r\nb").to_string(), "a  b");
    }
}
