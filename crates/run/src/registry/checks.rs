//! The properties against which a protocol can be checked.

use rumormill_check::general;
use rumormill_core::property::{Property, select};
use rumormill_sim::Simulate;
use serde::Serialize;

/// The description of a property, for display.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct PropertyLine {
    /// The name that experiments use.
    pub name: &'static str,
    /// The statement of the property.
    pub about: &'static str,
    /// The property's scope: `each peer`, `all peers`, `the end` or `the trace`. Trace properties can be checked in
    /// every mode and on recorded runs.
    pub of: &'static str,
}

/// The properties to check in a simulation.
#[derive(Clone, Copy, Debug)]
pub struct Checked<'a> {
    /// The property names.
    pub names: &'a [String],
    /// See [`Checks::exactly_from`](rumormill_sim::Checks::exactly_from).
    pub exactly_from: Option<u64>,
}

/// Appends the built-in properties to a protocol's own. If names collide, the protocol's property wins.
pub(crate) fn all<P: Simulate>(mut properties: Vec<Property<P>>) -> Vec<Property<P>> {
    let own_names: Vec<&str> = properties.iter().map(|property| property.name).collect();
    for built_in in general::<P>() {
        if !own_names.contains(&built_in.name) {
            properties.push(built_in);
        }
    }
    properties
}

/// Describes properties for display.
pub(crate) fn lines<P: Simulate>(properties: Vec<Property<P>>) -> Vec<PropertyLine> {
    let mut lines = Vec::new();
    for property in properties {
        lines.push(PropertyLine { name: property.name, about: property.about, of: property.rule.name() });
    }
    lines
}

/// Keeps the properties that `names` selects.
pub(crate) fn chosen<P: Simulate>(mut properties: Vec<Property<P>>, names: &[String]) -> Vec<Property<P>> {
    let known: Vec<&str> = properties.iter().map(|property| property.name).collect();
    properties.retain(|property| names.iter().any(|name| select(name, &known) == Some(property.name)));
    properties
}
