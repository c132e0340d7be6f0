//! Rewrites augmented assignments and value-growing methods into [bounded](super::bounded) function calls, preserving
//! line numbers. This works on source text because the `starlark` crate cannot replace them in the AST.

use std::ops::Range;

use starlark_syntax::codemap::CodeMap;
use starlark_syntax::dialect::Dialect;
use starlark_syntax::lexer::{Lexer, Token};

use super::precheck::{GROWING, is_assignment};

/// `x += e` becomes `x = _add_to(x, (e))`, `x *= e` becomes `x = x * (e)`, and `a.join(b)` becomes `_join(a, b)`.
pub(super) fn rewrite(source: &str, dialect: &Dialect) -> String {
    let lexer = Lexer::new(source, dialect, CodeMap::new(String::new(), source.into()));
    let tokens: Vec<_> =
        lexer.map_while(Result::ok).filter(|(_, token, _)| !matches!(token, Token::Comment(_))).collect();
    let mut edits: Vec<(Range<usize>, String)> = Vec::new();
    // For each bracket level, the start offset of the most recent operand.
    let mut operands = vec![0];
    let (mut statement, mut closing, mut previous) = (0, "", (&Token::Newline, 0));
    for (index, (start, token, end)) in tokens.iter().enumerate() {
        let (start, end, is_outermost) = (*start, *end, operands.len() == 1);
        let Some(operand) = operands.last_mut() else { break };
        let is_suffix = is_operand_end(previous.0) && matches!(token, Token::OpeningRound | Token::OpeningSquare);
        if !is_suffix && *token != Token::Dot && *previous.0 != Token::Dot {
            *operand = start;
        }
        if is_outermost
            && matches!(previous.0, Token::Newline | Token::Semicolon | Token::Indent | Token::Dedent | Token::Colon)
        {
            statement = start;
        }
        match (token, &tokens[index + 1..]) {
            (Token::Dot, [(_, Token::Identifier(name), _), (_, Token::OpeningRound, open), ..])
                if GROWING.contains(&name.as_str()) =>
            {
                edits.push((*operand..*operand, format!("_{name}(")));
                edits.push((start..*open, format!(", {}", "\n".repeat(source[start..*open].matches('\n').count()))));
            }
            (Token::OpeningRound | Token::OpeningSquare | Token::OpeningCurly, _) => operands.push(end),
            (Token::ClosingRound | Token::ClosingSquare | Token::ClosingCurly, _) if !is_outermost => {
                _ = operands.pop()
            }
            (Token::Newline | Token::Semicolon, _) if !closing.is_empty() => {
                edits.push((previous.1..previous.1, std::mem::take(&mut closing).into()));
            }
            _ if is_outermost && closing.is_empty() && is_assignment(token) => {
                let target = source.get(statement..start).unwrap_or_default().replace('\n', " ");
                let opening;
                (opening, closing) = match &source[start..end - 1] {
                    "+" => (format!("= _add_to({target}, ("), "))"),
                    operator => (format!("= {target} {operator} ("), ")"),
                };
                edits.push((start..end, opening));
            }
            _ => {}
        }
        previous = (token, end);
    }
    edits.push((previous.1..previous.1, closing.into()));
    // In a method chain, the last method call becomes the outermost function call.
    edits.reverse();
    edits.sort_by_key(|(range, _)| (range.start, range.end));
    let (mut out, mut done) = (String::new(), 0);
    for (range, text) in edits {
        out.extend([source.get(done..range.start).unwrap_or_default(), &text]);
        done = done.max(range.end);
    }
    out + source.get(done..).unwrap_or_default()
}

fn is_operand_end(token: &Token) -> bool {
    use Token::{ClosingCurly, ClosingRound, ClosingSquare, Identifier, String};
    matches!(token, Identifier(_) | String(_) | ClosingRound | ClosingSquare | ClosingCurly)
}
