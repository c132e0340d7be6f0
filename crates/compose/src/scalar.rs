//! Resolves unquoted scalars as Compose does, which parses them with go-yaml and prints them with Go's `%v`.

use std::ops::Range;

use crate::node::Value;

/// The exponents for which Go prints a float without one.
const PLAIN_EXPONENTS: Range<i32> = -4..6;

pub(crate) fn resolve(text: &str) -> Value {
    match text {
        "" | "~" | "null" | "Null" | "NULL" => Value::Null,
        "True" | "TRUE" | "False" | "FALSE" => Value::Text(text.to_lowercase()),
        _ => Value::Text(number(text).unwrap_or_else(|| text.to_owned())),
    }
}

pub(crate) fn is_literal(text: &str) -> bool {
    ["true", "false"].contains(&&*text.to_lowercase()) || number(text).is_some()
}

fn number(text: &str) -> Option<String> {
    if !text.starts_with(|first| matches!(first, '0'..='9' | '+' | '-' | '.')) {
        return None;
    }
    let text = text.replace('_', "").to_lowercase();
    integer(&text).or_else(|| float(&text))
}

fn integer(text: &str) -> Option<String> {
    let unsigned = text.strip_prefix(['+', '-']).unwrap_or(text);
    let (digits, radix) = [("0x", 16), ("0o", 8), ("0b", 2), ("0", 8), ("", 10)]
        .into_iter()
        .find_map(|(prefix, radix)| Some((unsigned.strip_prefix(prefix)?, radix)))?;
    if digits.starts_with('+') {
        return None;
    }
    let magnitude = i128::from(u64::from_str_radix(digits, radix).ok()?);
    let sign = if text.starts_with('-') { -1 } else { 1 };
    Some((sign * magnitude).to_string())
}

fn float(text: &str) -> Option<String> {
    let value = text.parse::<f64>().ok().filter(|value| value.is_finite())?;
    let scientific = format!("{value:e}");
    let (mantissa, exponent) = scientific.split_once('e')?;
    let exponent: i32 = exponent.parse().ok()?;
    Some(if PLAIN_EXPONENTS.contains(&exponent) { value.to_string() } else { format!("{mantissa}e{exponent:+03}") })
}
