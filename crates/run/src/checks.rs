//! Selects the properties that a run checks, and converts violations to their recorded form.

use crate::PropertyLine;
use rumormill_core::property::{self, label, labels, select};
use rumormill_trace::Violation;

use rumormill_experiment::{ALL_PROPERTIES as ALL, Problem, did_you_mean};

/// Precedes the name of a property that is not to be checked.
pub(crate) const EXCEPT: char = '-';

/// The property that comes with a plan's final reads.
pub(crate) const RECOVERS: &str = "recovers";

/// Returns the names of the `wanted` properties without duplicates, in the protocol's order.
/// A property can be given by its name or its label.
///
/// # Errors
/// When a name is not among the `known` properties. The error suggests the closest name.
pub fn resolve(wanted: &[String], known: &[PropertyLine]) -> Result<Vec<String>, Problem> {
    let names: Vec<&str> = known.iter().map(|one| one.name).collect();
    let excepted = || wanted.iter().filter_map(|name| name.strip_prefix(EXCEPT));
    let listed = wanted.iter().map(String::as_str).filter(|name| *name != ALL && !name.starts_with(EXCEPT));
    for name in listed.chain(excepted().filter(|name| *name != RECOVERS)) {
        if select(name, &names).is_none() {
            let next = match did_you_mean(name, names.iter().flat_map(|&known| [known, label(known)])) {
                Some(suggestion) => format!("did you mean {}?", label(suggestion)),
                None => format!("available: {}", labels(&names)),
            };
            return Err(Problem::field("check", format!("unknown property \"{name}\"")).next(next));
        }
    }
    let is_wanted = |known: &&str| wanted.iter().any(|name| name == ALL || select(name, &names) == Some(*known));
    let is_kept = |known: &&str| excepted().all(|name| select(name, &names) != Some(*known));
    Ok(names.iter().copied().filter(is_wanted).filter(is_kept).map(String::from).collect())
}

/// Converts a violation to the form stored in `run.json`.
pub fn recorded(violation: &property::Violation) -> Violation {
    let property::Violation { property, time, event, peer, text } = violation.clone();
    Violation { property, at_s: time.as_secs_f64(), event, peer, text }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn properties_are_chosen_by_name() {
        let known = crate::Registry::new().properties("flood");
        let resolve = |wanted: &[&str]| resolve(&wanted.iter().map(ToString::to_string).collect::<Vec<_>>(), &known);
        let all = resolve(&[ALL]).unwrap();
        assert!(all.len() > 4 && all.contains(&"delivered_was_sent".to_string()), "{all:?}");
        assert_eq!(resolve(&["everyone_has_all", "eventual_delivery"]).unwrap(), ["everyone_has_all"]);
        assert_eq!(resolve(&["inactive_while_down"]).unwrap(), ["down_is_silent"]);
        assert!(resolve(&[]).unwrap().is_empty());
        let text = resolve(&["everyone_has_al"]).unwrap_err().to_string();
        assert_eq!(text, "check: unknown property \"everyone_has_al\" (did you mean eventual_delivery?)");
        assert!(resolve(&["zzz"]).unwrap_err().to_string().contains("(available: "));
    }
}
