//! The functions of Python's modules `math` and `random`.
//!
//! A random draw is a function of the seed, the peer and the call's position, so adding peers changes no earlier count.

use rumormill_core::Rng;

use super::evaluate::{Items, Scope, float, int, items, number, range, truncated, wrong_arguments};
use super::parse::{Math, Random, Spanned};
use super::{ExpressionError, Number};

pub(super) fn math(function: Math, arguments: &[Spanned], at: usize, scope: &Scope) -> Result<Number, ExpressionError> {
    let values = arguments.iter().map(|one| number(one, scope).map(float)).collect::<Result<Vec<_>, _>>()?;
    let result = match (function, values.as_slice()) {
        (Math::Ceil, [value]) => return truncated(value.ceil(), at),
        (Math::Floor, [value]) => return truncated(value.floor(), at),
        (Math::Round, [value]) => return truncated(value.round_ties_even(), at),
        (Math::Exp, [value]) => value.exp(),
        (Math::Log, [value]) => value.ln(),
        (Math::Log, [value, base]) if *base > 0.0 => value.log(*base),
        (Math::Log, [_, _]) => f64::NAN,
        (Math::Log2, [value]) => value.log2(),
        (Math::Sqrt, [value]) => value.sqrt(),
        _ => return Err(wrong_arguments(arguments, at)),
    };
    finite(result, at)
}

pub(super) fn draw(
    function: Random,
    arguments: &[Spanned],
    mut rng: Rng,
    at: usize,
    scope: &Scope,
) -> Result<Number, ExpressionError> {
    let choices = match (function, arguments) {
        (Random::Unit, []) => return Ok(Number::Float(rng.unit())),
        (Random::Uniform, [low, high]) => {
            let low = float(number(low, scope)?);
            let high = float(number(high, scope)?);
            return finite(low + (high - low) * rng.unit(), at);
        }
        (Random::Integer, [low, high]) => {
            let first = int(low, scope)?;
            let len = int(high, scope)?.saturating_sub(first).saturating_add(1);
            Items::Range { first, step: 1, len }
        }
        (Random::Range, _) => range(arguments, at, scope)?,
        (Random::Choice, [list]) => items(list, scope)?,
        _ => return Err(wrong_arguments(arguments, at)),
    };
    match u64::try_from(choices.len()) {
        Ok(len @ 1..) => choices.at(rng.below(len) as i64, scope, at),
        _ => Err(ExpressionError::new(at, "there is nothing to choose from").next("for example: random.randint(1, 5)")),
    }
}

fn finite(value: f64, at: usize) -> Result<Number, ExpressionError> {
    if value.is_finite() {
        Ok(Number::Float(value))
    } else {
        Err(ExpressionError::new(at, "the result is undefined or too large"))
    }
}
