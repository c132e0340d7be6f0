//! Selects the properties that a run checks, and converts violations to their recorded form.

use crate::PropertyLine;
use rumormill_core::property::{self, listed, select};
use rumormill_trace::Violation;

use rumormill_experiment::{ALL_PROPERTIES as ALL, Problem, did_you_mean};

/// Precedes the name of a property that is not to be checked.
pub(crate) const EXCEPT: char = '-';

/// The property that comes with a plan's final reads.
pub(crate) const RECOVERS: &str = "recovers";

/// Returns the names of the `wanted` properties without duplicates, in the protocol's order.
///
/// # Errors
/// When a name is not among the `known` properties. The error suggests the closest name.
pub fn resolve(wanted: &[String], known: &[PropertyLine]) -> Result<Vec<String>, Problem> {
    let names: Vec<&str> = known.iter().map(|property| property.name).collect();
    let mut included = Vec::new();
    for name in wanted {
        if name == ALL {
            included.extend(names.iter().copied());
        } else if !name.starts_with(EXCEPT) {
            included.push(select(name, &names).ok_or_else(|| unknown_property(name, &names))?);
        }
    }
    let mut excluded = Vec::new();
    for name in wanted.iter().filter_map(|name| name.strip_prefix(EXCEPT)) {
        match select(name, &names) {
            Some(selected) => excluded.push(selected),
            // `recovers` comes with a plan, so the protocol need not know it.
            None if name == RECOVERS => {}
            None => return Err(unknown_property(name, &names)),
        }
    }
    let chosen = names.iter().filter(|name| included.contains(name) && !excluded.contains(name));
    Ok(chosen.map(ToString::to_string).collect())
}

fn unknown_property(name: &str, known: &[&str]) -> Problem {
    let advice = match did_you_mean(name, known.iter().copied()) {
        Some(suggestion) => format!("did you mean {}?", suggestion),
        None => format!("available: {}", listed(known)),
    };
    Problem::field("check", format!("unknown property \"{name}\"")).next(advice)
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
        let known = crate::tests::workbench().registry.properties("flood");
        let resolve = |wanted: &[&str]| resolve(&wanted.iter().map(ToString::to_string).collect::<Vec<_>>(), &known);
        let all = resolve(&[ALL]).unwrap();
        assert!(all.len() > 4 && all.contains(&"delivered_was_sent".to_string()), "{all:?}");
        assert_eq!(resolve(&["everyone_has_all", "eventual_delivery"]).unwrap(), ["eventual_delivery"]);
        assert_eq!(resolve(&["inactive_while_down"]).unwrap(), ["inactive_while_down"]);
        assert!(resolve(&[]).unwrap().is_empty());
        let text = resolve(&["eventual_deliver"]).unwrap_err().to_string();
        assert_eq!(text, "check: unknown property \"eventual_deliver\" (did you mean eventual_delivery?)");
        assert!(resolve(&["zzz"]).unwrap_err().to_string().contains("(available: "));
    }
}
