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
pub(crate) fn all<P: Simulate>(mut all: Vec<Property<P>>) -> Vec<Property<P>> {
    let general = general().into_iter().filter(|one| all.iter().all(|own: &Property<P>| own.name != one.name));
    let general: Vec<Property<P>> = general.collect();
    all.extend(general);
    all
}

pub(crate) fn lines<P: Simulate>(all: Vec<Property<P>>) -> Vec<PropertyLine> {
    all.into_iter().map(|one| PropertyLine { name: one.name, about: one.about, of: one.rule.name() }).collect()
}

pub(crate) fn chosen<P: Simulate>(mut all: Vec<Property<P>>, names: &[String]) -> Vec<Property<P>> {
    let known: Vec<&str> = all.iter().map(|one| one.name).collect();
    all.retain(|one| names.iter().any(|name| select(name, &known) == Some(one.name)));
    all
}
