//! Indents the continuation lines of brackets and quotes, and sets comments apart from them.
//!
//! YAML 1.2 wants these spaces, and our parser insists. Compose's does not, so people leave them out. They have no meaning.

use saphyr_parser::Parser;

/// Each repair parses the file again. After this many bytes in all, the remaining errors stand.
const PARSED_BYTES_MAX: usize = 16 << 20;

pub(crate) fn repair(mut text: String) -> String {
    let mut parsed_bytes = 0;
    while parsed_bytes < PARSED_BYTES_MAX
        && let Some(repaired) = repair_first(&text)
    {
        parsed_bytes += repaired.len();
        text = repaired;
    }
    text
}

/// Adds one space to the first line that needs more, if there is one.
fn repair_first(text: &str) -> Option<String> {
    let error = Parser::new_from_str(text).find_map(Result::err)?;
    let earlier_lines = text.split_inclusive('\n').take(error.marker().line().saturating_sub(1));
    let line_start: usize = earlier_lines.map(str::len).sum();
    let (before, rest) = text.split_at(line_start);
    match error.info() {
        "invalid indentation" | "invalid indentation in flow construct" => Some(format!("{before} {rest}")),
        "invalid indentation in quoted scalar" => {
            // This error points at the opening quote, so all lines of the scalar move.
            let (start, quote) = rest.char_indices().nth(error.marker().col())?;
            let (opening, rest) = rest.split_at(start + quote.len_utf8());
            let (scalar, after) = rest.split_at(closing_quote(rest, quote)?);
            Some(format!("{before}{opening}{}{after}", scalar.replace('\n', "\n ")))
        }
        "comments must be separated from other tokens by whitespace"
        | "invalid trailing content after double-quoted scalar" => {
            let (start, _) = rest.char_indices().nth(error.marker().col()).filter(|(_, next)| *next == '#')?;
            Some(format!("{before}{} {}", &rest[..start], &rest[start..]))
        }
        _ => None,
    }
}

fn closing_quote(text: &str, quote: char) -> Option<usize> {
    let escape = if quote == '"' { "\\" } else { "''" };
    let mut characters = text.char_indices();
    while let Some((index, character)) = characters.next() {
        if text[index..].starts_with(escape) {
            characters.next();
        } else if character == quote {
            return Some(index);
        }
    }
    None
}
