//! Parses `.env` in the dialect of python-dotenv, which miros-rabbitmq uses.
//!
//! Compose's dialect and the shell's would change passwords: here `$word` and quotes within a value are literal.

use std::collections::BTreeMap;

/// Maximum size of a value after substitution, in bytes. Each line could otherwise double it.
const VALUE_BYTES_MAX: usize = 4_096;

/// The last assignment to a variable.
pub(crate) struct Assignment {
    /// The 1-based line number.
    pub line: usize,
    /// The value, or why it is invalid. Other programs share the file, so an error matters only if the value is used.
    pub value: Result<String, &'static str>,
}

/// Looks up a variable by name.
type Lookup<'a> = &'a dyn Fn(&str) -> Option<String>;

/// Returns the assignments by name. In `${NAME}`, `environment` wins over the earlier lines.
pub(crate) fn parse(text: &str, environment: Lookup<'_>) -> BTreeMap<String, Assignment> {
    let mut assignments: BTreeMap<String, Assignment> = BTreeMap::new();
    for (statement, line) in text.lines().map(str::trim).zip(1..) {
        let exported = statement.strip_prefix("export").filter(|rest| rest.starts_with(char::is_whitespace));
        let statement = exported.unwrap_or(statement).trim_start();
        let is_separator = |next: char| next.is_whitespace() || "=:#".contains(next);
        let Some(end @ 1..) = statement.find(is_separator) else { continue };
        let (name, rest) = statement.split_at(end);
        let lookup = |name: &str| environment(name).or_else(|| assignments.get(name)?.value.clone().ok());
        let written = rest.trim_start().strip_prefix('=').ok_or("write NAME=value");
        let value = written.and_then(unquote).and_then(|template| substitute(&template, &lookup));
        assignments.insert(name.trim_matches('\'').into(), Assignment { line, value });
    }
    assignments
}

/// Removes a value's quotes and its comment.
fn unquote(written: &str) -> Result<String, &'static str> {
    let written = written.trim_start();
    let mut characters = written.chars().peekable();
    let Some(quote) = characters.next_if(|first| matches!(first, '"' | '\'')) else {
        let mut before_hashes = written.match_indices('#').map(|(at, _)| &written[..at]);
        let value = before_hashes.find(|before| before.ends_with(char::is_whitespace)).unwrap_or(written);
        return Ok(value.trim_end().into());
    };
    let mut value = String::new();
    loop {
        match characters.next().ok_or("close the quote on the same line")? {
            '\\' => value.push(characters.next_if(|next| [quote, '\\'].contains(next)).unwrap_or('\\')),
            next if next == quote => break,
            next => value.push(next),
        }
    }
    match characters.find(|next| !next.is_whitespace()) {
        None | Some('#') => Ok(value),
        Some(_) => Err("remove the text after the closing quote"),
    }
}

/// Replaces each `${NAME}` and `${NAME:-default}`.
fn substitute(mut template: &str, lookup: Lookup<'_>) -> Result<String, &'static str> {
    let mut value = String::new();
    while let Some((before, rest)) = template.split_once("${")
        && let Some((reference, after)) = rest.split_once('}')
    {
        let (name, default) = reference.split_once(":-").unwrap_or((reference, ""));
        value += before;
        value += lookup(name).as_deref().unwrap_or(default);
        if value.len() > VALUE_BYTES_MAX {
            return Err("the value is too long; remove some ${...}");
        }
        template = after;
    }
    Ok(value + template)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn value_of_a(text: &str) -> Result<String, &'static str> {
        parse(text, &|name| (name == "OUTER").then(|| "outer".into())).remove("A").unwrap().value
    }

    #[test]
    fn values_are_read_as_python_reads_them() {
        for (text, value) in [
            ("  export A = one two  # comment", "one two"),
            ("A=b'key='", "b'key='"),
            ("A=pa$word#1", "pa$word#1"),
            (r#"A="say \"x\" # y" # z"#, "say \"x\" # y"),
            ("A=1\nA='2'\n#A=3\nnot an assignment", "2"),
            ("B=b\nOUTER=inner\nA=${B}${OUTER}${C:-c}${D}${", "bouterc${"),
        ] {
            assert_eq!(value_of_a(text).as_deref(), Ok(value), "{text}");
        }
    }

    #[test]
    fn malformed_and_exploding_values_are_errors() {
        for text in ["A: 1", "A='1", "A='1' 2", &format!("A=x\n{}", "A=${A}${A}\n".repeat(13))] {
            assert!(value_of_a(text).is_err(), "{text}");
        }
    }
}
