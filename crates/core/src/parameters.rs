//! Reads optional parameters with their defaults, also under the names that stored experiments have.

use std::ops::RangeInclusive;
use std::time::Duration;

use crate::{ParameterError, Parameters};

/// The parameters that were renamed after a release, as (former name, current name). Current names are unique.
const RENAMED: &[(&str, &str)] = &[
    ("answer_within", "response_timeout"),
    ("beat", "heartbeat_every"),
    ("chance", "optimistic_unchoke_every"),
    ("copies", "disjoint_paths"),
    ("copies", "duplication"),
    ("copies", "replication_factor"),
    ("council_timeout", "election_timeout"),
    ("doubt", "verify_successors"),
    ("flaw", "bug"),
    ("founders", "bootstrap_peers"),
    ("founding", "bootstrap_window"),
    ("holders", "seeders"),
    ("intake", "rate_limit"),
    ("lines", "entries"),
    ("parcels", "packets"),
    ("patience", "request_timeout"),
    ("pause", "operation_interval"),
    ("places", "virtual_nodes"),
    ("read", "read_quorum"),
    ("remember_deleted", "tombstone_ttl"),
    ("roam_after", "migrate_after"),
    ("round", "rechoke_every"),
    ("selfish", "free_riders"),
    ("write", "write_quorum"),
];

/// Returns the parameter's former name if an older experiment or recording still uses it, and `name` otherwise.
#[must_use]
pub fn declared_name<'a>(parameters: &Parameters, name: &'a str) -> &'a str {
    let has = |name: &str| parameters.0.contains_key(name);
    let former = RENAMED.iter().find(|&&(former, current)| current == name && has(former) && !has(current));
    former.map_or(name, |&(former, _)| former)
}

/// Returns a boolean parameter, or false if it is absent.
pub fn flag(parameters: &Parameters, name: &str) -> Result<bool, ParameterError> {
    let name = declared_name(parameters, name);
    if parameters.0.contains_key(name) { parameters.flag(name) } else { Ok(false) }
}

/// Returns an integer parameter, or `default` if it is absent. The result must be in `range`.
pub fn count(
    parameters: &Parameters,
    name: &str,
    default: u64,
    range: RangeInclusive<u64>,
) -> Result<u64, ParameterError> {
    let name = declared_name(parameters, name);
    let count = if parameters.0.contains_key(name) { parameters.count(name)? } else { default };
    if range.contains(&count) {
        return Ok(count);
    }
    let why = format!("{count} is not between {} and {}", range.start(), range.end());
    Err(ParameterError::Range { name: name.into(), why })
}

/// Returns a duration, or `default` if the parameter is absent. The result must be at least one millisecond.
pub fn span(parameters: &Parameters, name: &str, default: Duration) -> Result<Duration, ParameterError> {
    let name = declared_name(parameters, name);
    let span = if parameters.0.contains_key(name) { parameters.span(name)? } else { default };
    if span >= Duration::from_millis(1) {
        return Ok(span);
    }
    Err(ParameterError::Range { name: name.into(), why: "must be at least 1ms".into() })
}

/// Looks up a text parameter's value among the choices in `named`. Returns `None` if it is absent or is `none`.
pub fn choice<T: Copy>(parameters: &Parameters, name: &str, named: &[(T, &str)]) -> Result<Option<T>, ParameterError> {
    let name = declared_name(parameters, name);
    let given = if parameters.0.contains_key(name) { parameters.text(name)? } else { "none" };
    let found = named.iter().find(|(_, known)| *known == given).map(|(value, _)| *value);
    if found.is_some() || given == "none" {
        return Ok(found);
    }
    let names: Vec<&str> = named.iter().map(|(_, known)| *known).collect();
    Err(ParameterError::Range { name: name.into(), why: format!("{given:?} is not one of {}", names.join(", ")) })
}
