//! Per-peer numeric expressions over `peerid`, such as `100 if peerid == 1 else 0`.
//!
//! The language is a subset of Python's expressions: no loops, no strings, and only a few numeric functions.
//! Evaluation is therefore linear in the length of the text, takes a fraction of a second for a million peers, and
//! needs no timeout.

mod evaluate;
mod lexer;
mod modules;
mod parse;

use std::sync::Arc;

use evaluate::Scope;
use parse::Spanned;

use super::Problem;
use super::parameter::COUNT_MAX;

/// Maximum length of an expression, in bytes.
pub const LENGTH_MAX: usize = 1_000;

/// A parsed expression.
#[derive(Debug)]
pub struct Expression {
    source: String,
    root: Spanned,
    scope: Scope,
}

/// An intermediate value of an evaluation.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Number {
    Int(i64),
    Float(f64),
    Bool(bool),
}

/// An error message and its byte offset in the expression.
#[derive(Debug)]
pub(crate) struct ExpressionError {
    at: usize,
    message: String,
    next: Option<String>,
}

impl ExpressionError {
    fn new(at: usize, message: impl Into<String>) -> Self {
        Self { at, message: message.into(), next: None }
    }

    fn next(self, next: impl Into<String>) -> Self {
        Self { next: Some(next.into()), ..self }
    }
}

impl Expression {
    /// Parses an expression that may use these variables.
    ///
    /// # Errors
    /// Fails if the source is not a valid expression; the problem gives the line and column.
    pub fn parse(source: &str, variables: &[String]) -> Result<Self, Problem> {
        if source.len() > LENGTH_MAX {
            let message = format!("the expression is longer than {LENGTH_MAX} characters");
            return Err(Problem::new(message));
        }
        let mut scope = Scope::new(variables);
        let root = parse::parse(source, &mut scope).map_err(|error| problem(source, error))?;
        Ok(Self { source: source.into(), root, scope })
    }

    /// Returns the source with this seed written into it, if it draws random numbers and sets no seed of its own.
    pub(crate) fn seeded(&self, seed: u64) -> Option<String> {
        if self.scope.draws == 0 || self.scope.seed.is_some() {
            return None;
        }
        Some(format!("random.seed({seed}); {}", self.source))
    }

    /// Binds a variable other than `peerid`. Names that were not passed to `parse` are ignored.
    pub fn bind(&mut self, variable: &str, value: f64, whole: bool) {
        let number = if whole { Number::Int(value as i64) } else { Number::Float(value) };
        self.scope.bind(variable, number);
    }

    /// Evaluates the expression for each of `peers` peers, starting with peer 1.
    ///
    /// # Errors
    /// Fails if a peer's value is not an integer from 0 to [`COUNT_MAX`]; the problem names the first such peer.
    pub fn values(&mut self, peers: u32) -> Result<Arc<[u64]>, Problem> {
        if !self.scope.used("peerid") && self.scope.draws == 0 {
            let value = self.value(1)?;
            return Ok(std::iter::repeat_n(value, peers as usize).collect());
        }
        (1..=peers).map(|peerid| self.value(peerid)).collect()
    }

    fn value(&mut self, peerid: u32) -> Result<u64, Problem> {
        self.scope.peer = peerid;
        self.scope.bind("peerid", Number::Int(i64::from(peerid)));
        let with_peerid = |error: ExpressionError| {
            let message = format!("{} (for peerid {peerid})", error.message);
            problem(&self.source, ExpressionError { message, ..error })
        };
        let number = evaluate::number(&self.root, &self.scope).map_err(with_peerid)?;
        count(number).map_err(|message| with_peerid(ExpressionError::new(self.root.start, message)))
    }
}

fn count(number: Number) -> Result<u64, String> {
    let whole = match number {
        Number::Int(int) => int,
        Number::Bool(bool) => i64::from(bool),
        Number::Float(float) if float.fract() == 0.0 && float.abs() < 1e15 => float as i64,
        Number::Float(float) => return Err(format!("the value is {float}, not a whole number; use // or int()")),
    };
    match u64::try_from(whole) {
        Err(_) => Err(format!("the value is {whole}, less than 0")),
        Ok(count) if count > COUNT_MAX => Err(format!("the value is {count}, more than {COUNT_MAX}")),
        Ok(count) => Ok(count),
    }
}

/// Converts an error's byte offset to a line and column, and returns it as a `Problem`.
fn problem(source: &str, error: ExpressionError) -> Problem {
    let before = &source[..source.floor_char_boundary(error.at)];
    let line = before.matches('\n').count() + 1;
    let column = before.rsplit('\n').next().unwrap_or("").chars().count() + 1;
    Problem { next: error.next, ..Problem::new(error.message).at(line as u32, column as u32) }
}

/// The fuzz target for expressions: parses and evaluates arbitrary bytes, which must never panic.
pub fn fuzz_expression(bytes: &[u8]) {
    let source = String::from_utf8_lossy(bytes);
    let variables = ["peerid".to_string(), "peers".to_string()];
    if let Ok(mut expression) = Expression::parse(&source, &variables) {
        expression.bind("peers", 10.0, true);
        if let Ok(values) = expression.values(10) {
            assert!(values.iter().all(|&value| value <= COUNT_MAX), "{source}: {values:?}");
        }
    }
}

#[cfg(test)]
mod tests;
