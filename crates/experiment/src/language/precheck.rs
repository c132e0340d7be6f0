//! Pre-parse checks. Deep nesting would overflow the stack of the parser or evaluator, and a few Starlark operations
//! allocate before any limit is checked.

use starlark_syntax::codemap::CodeMap;
use starlark_syntax::dialect::Dialect;
use starlark_syntax::lexer::{Lexer, Token};

use super::rewrite::rewrite;
use super::scan::scan;
use crate::Problem;

/// Maximum size of an experiment file, in bytes. A failure that is saved before it is shrunk has thousands of calls.
pub(super) const BYTES_MAX: usize = 1 << 20;

/// The limit on an expression's estimated nesting depth: the number of tokens since the last comma or newline, summed
/// over all open brackets. It is high enough for any experiment and low enough to prevent a stack overflow.
const NESTING_MAX: usize = 600;

/// Maximum number of `elif` branches per file; the parser nests each one inside the previous.
const ELIF_MAX: usize = 100;

/// The string and list methods whose result can be much larger than their input.
pub(super) const GROWING: [&str; 6] = ["join", "replace", "format", "extend", "rjust", "ljust"];

/// Returns the text to parse. Rejects files that are too long or too deeply nested, or could allocate excessively.
pub(super) fn prepare(file: &str, source: &str, dialect: &Dialect) -> Result<String, Problem> {
    if source.len() > BYTES_MAX {
        let message = format!("the file has {} bytes; an experiment has at most {BYTES_MAX}", source.len());
        return Err(Problem::new(message).in_file(file));
    }
    let source = rewrite(&scan(source).map_err(|problem| problem.in_file(file))?, dialect);
    check(file, &source, dialect).map(|()| source)
}

fn check(file: &str, source: &str, dialect: &Dialect) -> Result<(), Problem> {
    let codemap = CodeMap::new(file.into(), source.into());
    let mut counts = vec![0_usize];
    let (mut elifs, mut after_dot) = (0, false);
    for lexeme in Lexer::new(source, dialect, codemap.clone()) {
        // Leave lexer errors to the parser, which reports them better.
        let Ok((start, token, _)) = lexeme else { return Ok(()) };
        let refused = match &token {
            Token::Identifier(name) if after_dot && GROWING.contains(&name.as_str()) => {
                Some((format!("{name} cannot be used as a value"), "call it, on a variable"))
            }
            _ if is_assignment(&token) => Some(("an assignment cannot stand here".into(), "put it on its own line")),
            _ => track_nesting(&token, &mut counts, &mut elifs).map(|message| (message, "simplify it")),
        };
        after_dot = token == Token::Dot;
        if let Some((message, next)) = refused {
            let before = &source[..start];
            let line = before.matches('\n').count() + 1;
            let column = before.rsplit('\n').next().unwrap_or("").chars().count() + 1;
            return Err(Problem::new(message).at(line as u32, column as u32).next(next).in_file(file));
        }
    }
    Ok(())
}

fn track_nesting(token: &Token, counts: &mut Vec<usize>, elifs: &mut usize) -> Option<String> {
    match token {
        Token::OpeningRound | Token::OpeningSquare | Token::OpeningCurly | Token::Indent => counts.push(1),
        Token::ClosingRound | Token::ClosingSquare | Token::ClosingCurly | Token::Dedent if counts.len() > 1 => {
            counts.pop();
        }
        Token::Comma | Token::Newline | Token::Semicolon => *counts.last_mut()? = 0,
        Token::Comment(_) => {}
        token => {
            *elifs += usize::from(*token == Token::Elif);
            *counts.last_mut()? += 1;
        }
    }
    if *elifs > ELIF_MAX {
        return Some(format!("there are more than {ELIF_MAX} elif branches"));
    }
    // Count each open bracket as several tokens, because the parser recurses through every precedence level for it.
    let weight = counts.iter().sum::<usize>() + 5 * counts.len();
    if weight > NESTING_MAX { Some("the code is nested too deeply".into()) } else { None }
}

/// Whether the token is an augmented assignment, which would bypass the bounded operators.
pub(super) fn is_assignment(token: &Token) -> bool {
    use Token::{
        AmpersandEqual, CaretEqual, GreaterGreaterEqual, LessLessEqual, MinusEqual, PercentEqual, PipeEqual, PlusEqual,
        SlashEqual, SlashSlashEqual, StarEqual,
    };
    matches!(
        token,
        PlusEqual
            | MinusEqual
            | StarEqual
            | SlashEqual
            | SlashSlashEqual
            | PercentEqual
            | AmpersandEqual
            | PipeEqual
            | CaretEqual
            | LessLessEqual
            | GreaterGreaterEqual
    )
}
