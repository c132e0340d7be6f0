//! Substitutes variables, by the section "Interpolation" of the specification.

use crate::error::{Error, Result};
use crate::node::{Node, Value};
use crate::notes::Notes;

/// Defaults that are nested more deeply are refused.
pub(crate) const DEPTH_MAX: usize = 32;
/// A file whose substitutions add up to more is refused. Each line of an env file can double a value.
const SUBSTITUTED_BYTES_MAX: usize = 16 << 20;

pub(crate) type Lookup<'a> = &'a dyn Fn(&str) -> Option<String>;
type LookupAt<'a> = &'a dyn Fn(&[String], &str) -> Option<String>;

/// The substitutions in one file.
pub(crate) struct Interpolation<'a> {
    file: &'a str,
    notes: &'a Notes,
    line: u32,
    substituted_bytes: usize,
}

impl<'a> Interpolation<'a> {
    pub(crate) fn new(file: &'a str, notes: &'a Notes) -> Self {
        Self { file, notes, line: 0, substituted_bytes: 0 }
    }

    /// Substitutes in all values. Keys stay as they are. `lookup_at` is given the keys that lead to a value.
    pub(crate) fn tree(&mut self, node: &mut Node, path: &mut Vec<String>, lookup_at: LookupAt) -> Result<()> {
        match &mut node.value {
            Value::Null => {}
            Value::Text(text) => *text = self.text(text, node.line, &|name| lookup_at(path, name))?,
            Value::List(children) | Value::Map(children) => {
                for child in children {
                    path.push(child.key.clone());
                    self.tree(child, path, lookup_at)?;
                    path.pop();
                }
            }
        }
        Ok(())
    }

    pub(crate) fn text(&mut self, text: &str, line: u32, lookup: Lookup) -> Result<String> {
        self.line = line;
        self.expand(text, lookup, 0)
    }

    fn expand(&mut self, mut rest: &str, lookup: Lookup, depth: usize) -> Result<String> {
        if depth > DEPTH_MAX {
            let what = format!("variables are nested more than {DEPTH_MAX} deep");
            return Err(Error::new(self.line, what, "move some defaults to .env"));
        }
        let mut expanded = String::new();
        while let Some((before, after)) = rest.split_once('$') {
            let (value, tail) = match (split_variable(after), after.strip_prefix('{')) {
                // This is how a password with a dollar sign looks, so the warning must not quote the name.
                (Some((name, tail)), None) if before.ends_with(char::is_alphanumeric) && lookup(name).is_none() => {
                    let what = "a $ within a word begins a variable that is not set; write $$ for a dollar sign";
                    self.notes.add_at(self.file, self.line, what.to_owned());
                    (String::new(), tail)
                }
                (Some((expression, tail)), _) => (self.evaluate(expression, lookup, depth)?, tail),
                (None, Some(_)) => return Err(self.invalid()),
                (None, None) => ("$".to_owned(), after.strip_prefix('$').unwrap_or(after)),
            };
            self.substituted_bytes += value.len();
            if self.substituted_bytes > SUBSTITUTED_BYTES_MAX {
                let what = format!("variables expand to more than {} MiB", SUBSTITUTED_BYTES_MAX >> 20);
                return Err(Error::new(self.line, what, "mount large values as files"));
            }
            expanded.extend([before, &value]);
            rest = tail;
        }
        Ok(expanded + rest)
    }

    /// Evaluates what stands between `${` and `}`.
    fn evaluate(&mut self, expression: &str, lookup: Lookup, depth: usize) -> Result<String> {
        let (name, modifier) = split_name(expression).ok_or_else(|| self.invalid())?;
        let value = lookup(name);
        if modifier.is_empty() {
            if value.is_none() {
                self.notes.add_at(self.file, self.line, format!("the variable {name} is not set, and counts as empty"));
            }
            return Ok(value.unwrap_or_default());
        }
        // With a colon, an empty variable counts as unset.
        let (modifier, value) = match modifier.strip_prefix(':') {
            Some(modifier) => (modifier, value.filter(|value| !value.is_empty())),
            None => (modifier, value),
        };
        let (operator, operand) = modifier.split_at_checked(1).ok_or_else(|| self.invalid())?;
        match (operator, value) {
            ("-" | "?", Some(value)) => Ok(value),
            ("-", None) | ("+", Some(_)) => self.expand(operand, lookup, depth + 1),
            ("+", None) => Ok(String::new()),
            ("?", None) => {
                let reason = self.expand(operand, lookup, depth + 1)?;
                let separator = if reason.is_empty() { "" } else { ": " };
                let what = format!("the variable {name} needs a value{separator}{reason}");
                Err(Error::new(self.line, what, "set it in the environment or in .env"))
            }
            _ => Err(self.invalid()),
        }
    }

    /// The error does not quote the text, which may be part of a password.
    fn invalid(&self) -> Error {
        Error::new(
            self.line,
            "invalid substitution after a \"${\"",
            "write ${NAME} or ${NAME:-default}, or $$ for a dollar sign",
        )
    }
}

/// Splits what follows a dollar sign into a variable's expression, without braces, and the rest.
pub(crate) fn split_variable(text: &str) -> Option<(&str, &str)> {
    let Some(inner) = text.strip_prefix('{') else { return split_name(text) };
    let end = closing_brace(inner)?;
    Some((&inner[..end], &inner[end + 1..]))
}

pub(crate) fn split_name(text: &str) -> Option<(&str, &str)> {
    let end = text.find(|next: char| !next.is_ascii_alphanumeric() && next != '_').unwrap_or(text.len());
    let is_name = end > 0 && !text.starts_with(|first: char| first.is_ascii_digit());
    if is_name { Some(text.split_at(end)) } else { None }
}

/// The brace that matches one before `text`. If they do not balance, Compose takes the last.
fn closing_brace(text: &str) -> Option<usize> {
    let mut open = 1;
    for (index, brace) in text.match_indices(['{', '}']) {
        open += if brace == "{" { 1 } else { -1 };
        if open == 0 {
            return Some(index);
        }
    }
    text.rfind('}')
}
