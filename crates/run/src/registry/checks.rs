//! The properties against which a protocol can be checked.

use rumormill_check::general;
use rumormill_core::property::Property;
use rumormill_sim::Simulate;
use serde::Serialize;

/// A property, for a person.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct PropertyLine {
    /// How experiments call it.
    pub name: &'static str,
    /// What it says.
    pub about: &'static str,
    /// Of what: `each peer`, `all peers`, `the end` or `the trace`. Those of the trace can be checked in every
    /// mode, and of recorded runs.
    pub of: &'static str,
}

/// Which properties to check in a simulation.
#[derive(Clone, Copy, Debug)]
pub struct Checked<'a> {
    /// Their names.
    pub names: &'a [String],
    /// See [`Checks::exactly_from`](rumormill_sim::Checks::exactly_from).
    pub exactly_from: Option<u64>,
}

/// All properties of a protocol: its own, and those that every protocol has.
pub(crate) fn all<P: Simulate>(mut all: Vec<Property<P>>) -> Vec<Property<P>> {
    let general = general().into_iter().filter(|one| all.iter().all(|own: &Property<P>| own.name != one.name));
    let general: Vec<Property<P>> = general.collect();
    all.extend(general);
    all
}

/// The properties of a protocol, for a person.
pub(crate) fn lines<P: Simulate>(all: Vec<Property<P>>) -> Vec<PropertyLine> {
    all.into_iter().map(|one| PropertyLine { name: one.name, about: one.about, of: one.rule.name() }).collect()
}

pub(crate) fn chosen<P: Simulate>(mut all: Vec<Property<P>>, names: &[String]) -> Vec<Property<P>> {
    all.retain(|one| names.iter().any(|name| name == one.name));
    all
}
