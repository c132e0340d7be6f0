//! The lexer of per-peer expressions.

use super::ExpressionError;

/// A token and its byte offset.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Token<'a> {
    pub(super) kind: Kind,
    pub(super) text: &'a str,
    pub(super) start: usize,
}

/// The kind of a token. Operators and keywords are distinguished by their text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Number,
    Name,
    Operator,
    End,
}

/// The operator tokens, longest first, so that `//` is not lexed as two divisions.
const OPERATORS: [&str; 27] = [
    "**", "//", "<<", ">>", "<=", ">=", "==", "!=", "+", "-", "*", "/", "%", "&", "|", "^", "~", "<", ">", "(", ")",
    "[", "]", ",", ".", ":", ";",
];

/// How a single Python expression reaches a module. Each of these is read as the module's name.
const IMPORTS: [(&str, &str); 4] = [
    ("__import__('random')", "random"),
    ("__import__(\"random\")", "random"),
    ("__import__('math')", "math"),
    ("__import__(\"math\")", "math"),
];

/// Splits `source` into tokens, ending with [`Kind::End`].
pub(super) fn tokens(source: &str) -> Result<Vec<Token<'_>>, ExpressionError> {
    let mut tokens = Vec::new();
    let mut start = 0;
    while let Some(first) = source[start..].chars().next() {
        let rest = &source[start..];
        if let Some((operator, advice)) = crate::foreign_operators::operator(rest) {
            return Err(ExpressionError::new(start, format!("unexpected \"{operator}\"")).next(advice));
        }
        if let Some((call, module)) = IMPORTS.into_iter().find(|(call, _)| rest.starts_with(call)) {
            tokens.push(Token { kind: Kind::Name, text: module, start });
            start += call.len();
            continue;
        }
        let (kind, len) = match first {
            space if space.is_whitespace() => {
                start += space.len_utf8();
                continue;
            }
            '#' => {
                start += rest.find('\n').unwrap_or(rest.len());
                continue;
            }
            _ if rest.strip_prefix('.').unwrap_or(rest).starts_with(|c: char| c.is_ascii_digit()) => {
                (Kind::Number, run(rest, |c| c.is_ascii_alphanumeric() || c == '.' || c == '_'))
            }
            letter if letter.is_ascii_alphabetic() || letter == '_' => {
                (Kind::Name, run(rest, |c| c.is_ascii_alphanumeric() || c == '_'))
            }
            '"' | '\'' => {
                return Err(ExpressionError::new(start, "strings are not allowed: the value must be a number"));
            }
            _ => match OPERATORS.iter().find(|operator| rest.starts_with(**operator)) {
                Some(operator) => (Kind::Operator, operator.len()),
                None => return Err(ExpressionError::new(start, format!("unexpected character \"{first}\""))),
            },
        };
        tokens.push(Token { kind, text: &rest[..len], start });
        start += len;
    }
    tokens.push(Token { kind: Kind::End, text: "", start: source.trim_end().len() });
    Ok(tokens)
}

fn run(text: &str, inside: impl Fn(char) -> bool) -> usize {
    text.find(|c| !inside(c)).unwrap_or(text.len())
}
