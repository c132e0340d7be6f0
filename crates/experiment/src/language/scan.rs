//! Rewrites the source before lexing, preserving line numbers. Tabs, which Starlark rejects, become spaces. F-strings
//! become calls of `_format`, which bounds their length.

use crate::Problem;

pub(super) fn scan(source: &str) -> Result<String, Problem> {
    let (mut out, mut rest) = (String::new(), source.trim_start_matches('\u{feff}'));
    let (mut depth, mut indents_with_tabs) = (0_usize, None);
    while let Some(c) = rest.chars().next() {
        let line = || source[..source.len() - rest.len()].matches('\n').count() as u32 + 1;
        let mut length = c.len_utf8();
        match c {
            '#' => {
                length = rest.find('\n').unwrap_or(rest.len());
                out += &rest[..length];
            }
            '"' | '\'' => {
                let quote = if rest.as_bytes().starts_with(&[c as u8; 3]) { &rest[..3] } else { &rest[..1] };
                // Leave an unterminated string for the parser to report.
                let Some(body) = body(&rest[quote.len()..], quote) else { return Ok(out + rest) };
                length = body.len() + 2 * quote.len();
                let word = out.trim_end_matches(|c: char| c.is_alphanumeric() || c == '_').len();
                if ["f", "fr", "rf"].contains(&&out[word..]) {
                    let raw = if out.split_off(word).len() == 2 { "r" } else { "" };
                    let (template, arguments) = fields(body).map_err(|why| Problem::new(why).at(line(), 1))?;
                    out += &format!("_format({raw}{quote}{template}{quote}{arguments})");
                } else {
                    out += &rest[..length];
                }
            }
            '\n' if depth == 0 && !out.ends_with('\\') => {
                let code = rest[1..].trim_start_matches([' ', '\t']);
                let indent = &rest[1..rest.len() - code.len()];
                let has_tabs = indent.contains('\t');
                if !indent.is_empty()
                    && !code.is_empty()
                    && !code.starts_with(['#', '\r', '\n'])
                    && (*indents_with_tabs.get_or_insert(has_tabs) != has_tabs || has_tabs && indent.contains(' '))
                {
                    let problem = Problem::new("the indentation mixes tabs and spaces").at(line() + 1, 1);
                    return Err(problem.next("use only one of them"));
                }
                out.push(c);
            }
            '\t' | '\u{a0}' => out.push(' '),
            _ => {
                depth = (depth + usize::from("([{".contains(c))).saturating_sub(usize::from(")]}".contains(c)));
                out.push(c);
            }
        }
        rest = &rest[length..];
    }
    Ok(out)
}

/// Returns a string literal's contents up to its closing quote, or `None` if it is unterminated.
fn body<'a>(text: &'a str, quote: &str) -> Option<&'a str> {
    let mut is_escaped = false;
    let end = text.char_indices().find(|&(at, c)| {
        let ends = !is_escaped && text[at..].starts_with(quote);
        is_escaped = !is_escaped && c == '\\';
        ends
    });
    end.map(|(at, _)| &text[..at])
}

/// Splits `a {x + 1:.1f}` into the template `a {:.1f}` and the arguments `, (x + 1)`.
fn fields(mut text: &str) -> Result<(String, String), &'static str> {
    let (mut template, mut arguments) = (String::new(), String::new());
    while let Some((before, field)) = text.split_once('{') {
        template += before;
        if let Some(after) = field.strip_prefix('{') {
            template += "{{";
            text = after;
            continue;
        }
        let (mut depth, mut quote) = (0, None);
        let end = field.char_indices().find(|&(at, c)| {
            match (quote, c) {
                (Some(open), _) => quote = Some(open).filter(|open| *open != c),
                (None, '"' | '\'') => quote = Some(c),
                (None, '}' | ':' | '!') if depth == 0 => return !field[at..].starts_with("!="),
                (None, '(' | '[' | '{') => depth += 1,
                (None, ')' | ']' | '}') => depth -= 1,
                _ => {}
            }
            false
        });
        let (expression, after) = field.split_at(end.ok_or("a { in this f-string is not closed")?.0);
        // As in Python, `{x=}` prints the expression before its value.
        let value = expression.trim_end().strip_suffix('=').inspect(|_| template += expression).unwrap_or(expression);
        arguments += &format!(", ({value})");
        template.push('{');
        text = after;
    }
    Ok((template + text, arguments))
}
