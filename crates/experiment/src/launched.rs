//! Generates the experiment of a Python file with VisualDispersy's five-argument `main`.
//!
//! The file is recognized by its text, because listing experiments must not execute them.

use std::path::Path;

use crate::gallery::{read_text, stem};
use crate::program::resolved;
use crate::write::quote;
use crate::{Experiment, Problem};

pub(crate) const SIGNATURE: &str = "main(peerid, totalpeers, mymessagecount, totalmessagecount, visualserverport)";
const ARGUMENTS: usize = 5;

/// The base classes of the Python SDK. A file that derives from one is simulated, whatever else it defines.
const SIMULATED: [&str; 3] = ["Protocol", "Roles", "Host"];

/// Whether this is a Python file whose `main` can be launched.
pub(crate) fn is_launchable(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "py")
        && path.is_file()
        && read_text(path, 16).is_ok_and(|source| has_launchable_main(&source))
}

pub(crate) fn experiment(path: &Path) -> Result<Experiment, Problem> {
    let file = quote(&resolved(path).file_name().unwrap_or_default().to_string_lossy());
    let source = format!(
        r#"experiment(
    title = {file},
    about = "A Python program with its own sockets, started once for each peer.",
    protocol = program([{file}], function = "main"),
    parameters = [
        count("peers", 3, min = 1, help = "Number of processes"),
        expression("messages", "1", variables = ["peerid", "peers"], help = "Messages per peer, as in 10 if peerid == 1 else 0"),
    ],
    stop = targets_met(within = "10m"),
)
"#
    );
    Experiment::read(&stem(path), source, Some(path.into()))
}

fn has_launchable_main(source: &str) -> bool {
    let outline = outline(source);
    let mut mains = outline.lines().filter_map(|line| {
        let line = line.strip_prefix("async ").unwrap_or(line);
        let (name, parameters) = header(line.strip_prefix("def ")?)?;
        if name == "main" { Some(parameters) } else { None }
    });
    mains.next_back().is_some_and(|parameters| takes_the_arguments(&parameters)) && !has_simulated_class(&outline)
}

fn takes_the_arguments(parameters: &[&str]) -> bool {
    let positional = parameters.iter().take_while(|it| !it.starts_with('*')).filter(|it| **it != "/");
    let required = positional.clone().filter(|it| !it.contains('=')).count();
    (required..=positional.count()).contains(&ARGUMENTS)
}

/// `typing` and Twisted also have a `Protocol`, so the name must come from the SDK.
fn has_simulated_class(outline: &str) -> bool {
    let imports = outline.lines().filter(|line| line.starts_with("from rumormill"));
    let imported: Vec<&str> = imports.flat_map(|line| line.split([' ', ',', '(', ')'])).collect();
    let mut bases = outline.lines().filter_map(|line| header(line.strip_prefix("class ")?)).flat_map(|it| it.1);
    bases.any(|base| match base.rsplit_once('.') {
        Some((module, name)) => module.starts_with("rumormill") && SIMULATED.contains(&name),
        None => SIMULATED.contains(&base) && (imported.contains(&base) || imported.contains(&"*")),
    })
}

/// Splits `name(one, other): ...` into the name and the items.
fn header(text: &str) -> Option<(&str, Vec<&str>)> {
    let (name, rest) = text.split_once('(')?;
    let (items, _) = rest.split_once(')')?;
    Some((name.trim(), items.split(',').map(str::trim).filter(|item| !item.is_empty()).collect()))
}

/// Returns Python source with each statement on one line, and without comments, strings and nested brackets.
fn outline(source: &str) -> String {
    let mut outline = String::new();
    let mut depth = 0_usize;
    let mut rest = source;
    while let Some(first) = rest.chars().next() {
        let mut length = first.len_utf8();
        match first {
            '#' => length = rest.find(['\n', '\r']).unwrap_or(rest.len()),
            '"' | '\'' => length = string_length(rest),
            '(' | '[' | '{' => {
                if depth == 0 {
                    outline.push(first);
                }
                depth += 1;
            }
            ')' | ']' | '}' => {
                depth = depth.saturating_sub(1);
                if depth == 0 {
                    outline.push(first);
                }
            }
            _ if depth > 1 => {}
            '\n' | '\r' if depth == 0 => outline.push('\n'),
            '\n' | '\r' | '\t' | '\\' => outline.push(' '),
            _ => outline.push(first),
        }
        rest = &rest[length..];
    }
    outline
}

/// Returns the length in bytes of the string literal at the start of `text`.
fn string_length(text: &str) -> usize {
    let delimiter = ["\"\"\"", "'''"].into_iter().find(|it| text.starts_with(it)).unwrap_or(&text[..1]);
    let mut characters = text.char_indices().skip(delimiter.len());
    while let Some((at, character)) = characters.next() {
        if character == '\\' {
            characters.next();
        } else if text[at..].starts_with(delimiter) {
            return at + delimiter.len();
        }
    }
    text.len()
}

#[cfg(test)]
mod tests {
    use super::has_launchable_main;

    #[test]
    fn main_is_recognized_however_it_is_laid_out() {
        for source in [
            "def main(a,b,c,d,e): pass",
            "async def main (\r\n a: dict[int, int], # it's (one\r\n b, c, d, e = ',',\r\n) -> None:",
            "def main(a, b, c, d, e, /, f = (1, 2), *, g = 1):",
            "from typing import Protocol\nclass A(Protocol): 'é\\''\ndef main(a, b, c, d, e):",
        ] {
            assert!(has_launchable_main(source), "{source}");
        }
        for source in [
            "def main(a, b, c, d):",
            "def main(a, b, c, d, e, f):",
            "def mainly(a, b, c, d, e):",
            "class A:\n    def main(self, b, c, d, e):",
            "'''\ndef main(a, b, c, d, e):\n'''",
            "from rumormill import Protocol\nclass A(Protocol): pass\ndef main(a, b, c, d, e):",
        ] {
            assert!(!has_launchable_main(source), "{source}");
        }
    }
}
