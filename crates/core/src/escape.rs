//! Escaping of text for the formats to which charts and runs are exported.

use std::fmt::{self, Display, Write};

/// Escapes text for XML or HTML, including quoted attributes. Characters that XML does not allow become �.
pub fn xml(text: &str) -> impl Display {
    fmt::from_fn(move |f| {
        text.chars().try_for_each(|c| match c {
            '&' => f.write_str("&amp;"),
            '<' => f.write_str("&lt;"),
            '>' => f.write_str("&gt;"),
            '"' => f.write_str("&quot;"),
            '\'' => f.write_str("&#39;"),
            // A reader turns a bare one into something else.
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
        text.chars().try_for_each(|c| match c {
            c if c.is_alphanumeric() || " _-.,()[]*=/+".contains(c) => f.write_char(c),
            c if c.is_control() => f.write_char(' '),
            c => write!(f, "#{};", u32::from(c)),
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_format_has_its_own_dangers() {
        let wild = "a<b> & \"c\", 'd'\n;#{}\\ \u{1}é";
        assert_eq!(xml(wild).to_string(), "a&lt;b&gt; &amp; &quot;c&quot;, &#39;d&#39;&#10;;#{}\\ \u{fffd}é");
        assert_eq!(dot("a\"b\\c\nd").to_string(), r#"a\"b\\c d"#);
        assert_eq!(mermaid("a;b#c:d\n(e)").to_string(), "a#59;b#35;c#58;d (e)");
    }
}
