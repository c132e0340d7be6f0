//! Splits a history into independent histories, one for each key.

use std::collections::BTreeMap;

use super::{BadInput, Checker, Datum, Entry, History, Model, Operation};

/// Groups the operations by key. The `key` field is used only for `kv` or if keys are declared independent. In other
/// histories its meaning is unknown, and a wrong split would hide anomalies.
pub(super) fn partition<'a>(
    checker: &Checker,
    history: &'a History,
    notes: &mut Vec<String>,
) -> Result<Vec<Vec<Entry<'a>>>, BadInput> {
    let (model, operations) = (checker.model, &history.operations);
    let has_field = operations.iter().any(|operation| operation.key.is_some());
    let is_by_field = has_field && (checker.is_independent || model == Model::Kv);
    let is_detected = || model.is_register() && !operations.is_empty() && operations.iter().all(is_pair);
    let is_by_pair = !is_by_field && (checker.is_independent || is_detected());
    let is_ambiguous = has_field && !is_by_field && !is_by_pair && !model.is_transactional();
    let mut parts: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for (index, operation) in operations.iter().enumerate() {
        let mut entry = Entry { index, operation, argument: &operation.argument, result: &operation.result };
        let mut key = None;
        if is_by_field {
            key = Some(operation.key.as_ref().ok_or_else(|| entry.refuse("it has no field `key`, but others do"))?);
        } else if is_by_pair {
            let (own, argument) = entry.argument.pair().ok_or_else(|| entry.expected("a pair [key value]"))?;
            let result = entry.result.pair().filter(|(key, _)| *key == own).map(|(_, result)| result);
            if model.is_register() && entry.is_ok() && result.is_none() && entry.result.pair().is_some() {
                return Err(entry.refuse(&format!("it was invoked with the key {}", own.brief())));
            }
            (key, entry.argument, entry.result) = (Some(own), argument, result.unwrap_or(entry.result));
        } else if is_ambiguous && operation.key != operations[0].key {
            return Err(entry.refuse(
                "its field `key` differs from the first operation's; use --independent to check each key by itself, \
                 or remove the field",
            ));
        }
        parts.entry(key).or_default().push(entry);
    }
    if is_by_field || is_by_pair {
        let by = if is_by_field { "the field `key`" } else { "the values [key value]" };
        notes.push(format!("independent keys, from {by}: {}", parts.len()));
    }
    if has_field && !is_by_field {
        notes.push("ignored field: `key`".into());
    }
    Ok(parts.into_values().collect())
}

/// Whether a register operation's argument is a `[key value]` pair.
fn is_pair(operation: &Operation) -> bool {
    operation.argument.pair().is_some_and(|(_, value)| match &*operation.f {
        "cas" => value.pair().is_some(),
        _ => !operation.is_read() || *value == Datum::Nil,
    })
}
