//! Finds out which part of a run a parameter reaches.
//!
//! A branch and a saved run have a finished plan, on which a parameter of the file's network or faults has no effect.

use std::time::Duration;

use rumormill_core::plan::Conditions;
use rumormill_core::{Parameters, Value};

use super::{Experiment, Notes, Parameter};

/// What another value of a parameter changes.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Reach {
    /// At most the protocol's configuration.
    Protocol,
    /// Also the usual conditions of all links, which become these.
    Conditions(Conditions),
    /// Also the peers, the topology, the latencies, the disk, the faults or the stop condition.
    Scenario,
}

impl Experiment {
    /// Returns what changes if the parameter `name` gets `value`, by evaluating the file with both values.
    #[must_use]
    pub fn reach_of_change(&self, parameters: &Parameters, name: &str, value: &Value) -> Reach {
        if self.parameter(name).is_some_and(|parameter| parameter.is_fixed) {
            return Reach::Scenario;
        }
        let Ok(old) = self.setup_with(parameters.clone(), &mut Notes::default()) else { return Reach::Protocol };
        let mut changed = parameters.clone();
        changed.0.insert(name.into(), value.clone());
        // Only a file that reads the parameter can reject its value.
        let Ok(mut new) = self.setup_with(changed, &mut Notes::default()) else { return Reach::Scenario };

        let conditions = std::mem::replace(&mut new.plan.network.conditions, old.plan.network.conditions);
        if (new.peers, new.topology, &new.plan, new.stop) != (old.peers, old.topology, &old.plan, old.stop) {
            Reach::Scenario
        } else if conditions != old.plan.network.conditions {
            Reach::Conditions(conditions)
        } else {
            Reach::Protocol
        }
    }

    /// Returns what a parameter reaches, judged by one other value.
    #[must_use]
    pub fn reach_of(&self, parameters: &Parameters, parameter: &Parameter) -> Reach {
        match parameters.0.get(&parameter.name).and_then(|value| another_value(parameter, value)) {
            Some(value) => self.reach_of_change(parameters, &parameter.name, &value),
            None => Reach::Protocol,
        }
    }
}

/// Returns a value that is far from `value`: the smallest one, if that is another.
fn another_value(parameter: &Parameter, value: &Value) -> Option<Value> {
    let min = parameter.min.unwrap_or(0.0);
    let other = |number: f64| if number > min { min } else { parameter.max.unwrap_or(f64::MAX).min(number + 1.0) };
    Some(match value {
        Value::Count(count) => Value::Count(other(*count as f64) as u64),
        Value::Number(number) => Value::Number(other(*number)),
        Value::Span(span) => Value::Span(Duration::try_from_secs_f64(other(span.as_secs_f64())).ok()?),
        Value::Flag(flag) => Value::Flag(!flag),
        Value::Text(text) => match parameter.choices.iter().find(|choice| *choice != text) {
            Some(choice) => Value::Text(choice.clone()),
            None => Value::Text(format!("{text}?")),
        },
        _ => return None,
    })
}
