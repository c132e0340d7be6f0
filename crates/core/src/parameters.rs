//! Parameters that an experiment need not declare: then the usual value holds.

use std::ops::RangeInclusive;
use std::time::Duration;

use crate::{ParameterError, Parameters};

/// Yes or no; no when it is not given.
pub fn flag(parameters: &Parameters, name: &str) -> Result<bool, ParameterError> {
    if parameters.0.contains_key(name) { parameters.flag(name) } else { Ok(false) }
}

/// A number of things in this range.
pub fn count(
    parameters: &Parameters,
    name: &str,
    usual: u64,
    range: RangeInclusive<u64>,
) -> Result<u64, ParameterError> {
    let count = if parameters.0.contains_key(name) { parameters.count(name)? } else { usual };
    if range.contains(&count) {
        return Ok(count);
    }
    let why = format!("{count} is not between {} and {}", range.start(), range.end());
    Err(ParameterError::Range { name: name.into(), why })
}

/// A span of time of at least a millisecond.
pub fn span(parameters: &Parameters, name: &str, usual: Duration) -> Result<Duration, ParameterError> {
    let span = if parameters.0.contains_key(name) { parameters.span(name)? } else { usual };
    if span >= Duration::from_millis(1) {
        return Ok(span);
    }
    Err(ParameterError::Range { name: name.into(), why: "must be at least 1ms".into() })
}
