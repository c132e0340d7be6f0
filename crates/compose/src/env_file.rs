//! Parses `.env` and the files of `env_file`, by the section "Env_file format" of the specification.

use std::collections::BTreeMap;

use crate::error::{Error, Result};
use crate::interpolation::{Interpolation, Lookup};
use crate::notes::Notes;

pub(crate) type Variables = BTreeMap<String, String>;

/// Adds the variables of the text of `file` to `variables`. In substitutions, `outer` wins over them.
pub(crate) fn parse(text: &str, file: &str, outer: Lookup, variables: &mut Variables, notes: &Notes) -> Result<()> {
    let mut interpolation = Interpolation::new(file, notes);
    let (mut rest, mut line) = (text, 1);
    while !rest.is_empty() {
        let (statement, next_lines) = rest.split_once('\n').unwrap_or((rest, ""));
        let (name, value) = assignment(statement, &['=', ':'], line)?.unzip();
        let (template, after) = match value.flatten().map(str::trim_start) {
            // A value in quotes can have several lines, and another statement can follow it.
            Some(value) if value.starts_with(['"', '\'']) => {
                let unclosed = || {
                    let what = format!("the value of {} does not end", name.unwrap_or_default());
                    Error::new(line, what, format!("add {}", &value[..1]))
                };
                let (value, after) = unquote(&rest[statement.len() - value.len()..]).ok_or_else(unclosed)?;
                (Some(value), after)
            }
            Some(value) => {
                let value = value.split_once(" #").map_or(value, |(value, _comment)| value);
                (Some(value.trim_end().to_owned()), next_lines)
            }
            None => (None, next_lines),
        };
        let lookup = |name: &str| outer(name).or_else(|| variables.get(name).cloned());
        let value = template.map(|template| interpolation.text(&template, line, &lookup)).transpose()?;
        variables.extend(name.and_then(|name| Some((name.to_owned(), value.or_else(|| outer(name))?))));
        line += rest[..rest.len() - after.len()].matches('\n').count() as u32;
        rest = after;
    }
    Ok(())
}

/// The same for `format: raw`, where quotes and dollar signs have no meaning.
pub(crate) fn parse_raw(text: &str, outer: Lookup, variables: &mut Variables) -> Result<()> {
    for (statement, line) in text.lines().zip(1..) {
        if let Some((name, value)) = assignment(statement, &['='], line)?
            && let Some(value) = value.map(str::to_owned).or_else(|| outer(name))
        {
            variables.insert(name.to_owned(), value);
        }
    }
    Ok(())
}

/// The name and the value, unless the line is blank or a comment.
fn assignment<'a>(statement: &'a str, separators: &[char], line: u32) -> Result<Option<(&'a str, Option<&'a str>)>> {
    let statement = statement.trim_start();
    if statement.is_empty() || statement.starts_with('#') {
        return Ok(None);
    }
    let (name, value) = statement.split_once(separators).map_or((statement, None), |(name, value)| (name, Some(value)));
    let exported = name.strip_prefix("export").filter(|rest| rest.starts_with(char::is_whitespace));
    let name = exported.unwrap_or(name).trim();
    if name.is_empty() || !name.chars().all(|next| next.is_alphanumeric() || "_.-[]".contains(next)) {
        return Err(Error::new(line, "the line does not start with a variable's name", "write NAME=value"));
    }
    Ok(Some((name, value)))
}

/// Returns the value in the quotes with which `text` starts, and the rest. Doubles the dollar signs that are literal.
fn unquote(text: &str) -> Option<(String, &str)> {
    let mut characters = text.chars();
    let quote = characters.next()?;
    let is_literal = quote == '\'';
    let mut value = String::new();
    loop {
        match characters.next()? {
            '\\' => match characters.next()? {
                escaped if escaped == quote => value.push(quote),
                escaped if is_literal => value.extend(['\\', escaped]),
                'a' => value.push('\x07'),
                'b' => value.push('\x08'),
                'f' => value.push('\x0c'),
                'n' => value.push('\n'),
                'r' => value.push('\r'),
                't' => value.push('\t'),
                'v' => value.push('\x0b'),
                '\\' => value.push('\\'),
                '$' => value.push_str("$$"),
                escaped => value.extend(['\\', escaped]),
            },
            next if next == quote => {
                return Some((if is_literal { value.replace('$', "$$") } else { value }, characters.as_str()));
            }
            next => value.push(next),
        }
    }
}
