//! Selects the properties that a run checks, and converts violations to their recorded form.

use crate::PropertyLine;
use rumormill_core::property;
use rumormill_trace::Violation;

use rumormill_experiment::{ALL_PROPERTIES as ALL, Problem, did_you_mean};

/// Returns the names of the `wanted` properties without duplicates, in the protocol's order.
///
/// # Errors
/// When a name is not among the `known` properties. The error suggests the closest name.
pub fn resolve(wanted: &[String], known: &[PropertyLine]) -> Result<Vec<String>, Problem> {
    let names = || known.iter().map(|one| one.name);
    for name in wanted.iter().filter(|name| *name != ALL) {
        if !names().any(|known| known == name) {
            let next = match did_you_mean(name, names()) {
                Some(meant) => format!("did you mean {meant}?"),
                None => format!("available: {}", names().collect::<Vec<_>>().join(", ")),
            };
            return Err(Problem::field("check", format!("unknown property \"{name}\"")).next(next));
        }
    }
    let is_wanted = |known: &&str| wanted.iter().any(|name| name == ALL || name == known);
    Ok(names().filter(is_wanted).map(String::from).collect())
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
        assert_eq!(resolve(&["everyone_has_all", "everyone_has_all"]).unwrap(), ["everyone_has_all"]);
        assert!(resolve(&[]).unwrap().is_empty());
        let text = resolve(&["everyone_has_al"]).unwrap_err().to_string();
        assert_eq!(text, "check: unknown property \"everyone_has_al\" (did you mean everyone_has_all?)");
        assert!(resolve(&["zzz"]).unwrap_err().to_string().contains("(available: "));
    }
}
