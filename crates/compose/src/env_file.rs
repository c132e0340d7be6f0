//! Parses `.env` and the files of `env_file`, by the section "Env_file format" of the specification.

use std::collections::BTreeMap;

use crate::error::{Error, Result};
use crate::interpolation::{Interpolation, Lookup};
use crate::notes::Notes;

pub(crate) type Variables = BTreeMap<String, String>;

/// Adds the file's variables to `variables`. In substitutions, `outer` wins over them.
pub(crate) fn parse(text: &str, outer: Lookup, variables: &mut Variables, notes: &Notes) -> Result<()> {
    let mut interpolation = Interpolation::new(notes);
    let mut lines = text.lines().zip(1..);
    while let Some((statement, line)) = lines.next() {
        let Some((name, value)) = assignment(statement, &['=', ':'], line)? else { continue };
        let Some(value) = value else {
            variables.extend(outer(name).map(|value| (name.to_owned(), value)));
            continue;
        };
        let value = value.trim_start();
        let template = match value.chars().next() {
            Some(quote @ ('"' | '\'')) => {
                let continuation = lines.by_ref().flat_map(|(text, _)| "\n".chars().chain(text.chars()));
                let unclosed = || Error::new(line, format!("the value of {name} does not end"), format!("add {quote}"));
                unquote(value.chars().skip(1).chain(continuation), quote).ok_or_else(unclosed)?
            }
            _ => value.split_once(" #").map_or(value, |(value, _comment)| value).trim_end().to_owned(),
        };
        let lookup = |name: &str| outer(name).or_else(|| variables.get(name).cloned());
        let value = interpolation.text(&template, line, &lookup)?;
        variables.insert(name.to_owned(), value);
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

/// Reads up to the closing quote, and doubles the dollar signs that are meant literally.
fn unquote(mut characters: impl Iterator<Item = char>, quote: char) -> Option<String> {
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
            next if next == quote => return Some(if is_literal { value.replace('$', "$$") } else { value }),
            next => value.push(next),
        }
    }
}
