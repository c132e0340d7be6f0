//! Puts operations and node failures into the trace, and links each anomaly to them.

use std::collections::BTreeMap;

use rumormill_check::jepsen::{Analysis, Anomaly, Datum, Operation, Outcome};
use rumormill_core::Instant;
use rumormill_core::property::Violation;
use rumormill_core::trace::{EventId, Kind};
use rumormill_core::view::{FAILED, INVOKED, RETURNED};

use super::network::Network;
use super::{Options, Results, Workload};
use crate::emitter::Emitter;

/// The maximum number of operations that a violation's text lists. Earlier ones appear only in the full results.
const NAMED_MAX: usize = 12;

/// The time and id of a trace event.
pub(super) type Mark = (Instant, EventId);

/// Node failures that are not visible in the history.
#[derive(Default)]
pub(super) struct Failures {
    pub(super) analysis: Analysis,
    /// The trace event at which each anomaly first occurred.
    pub(super) marks: BTreeMap<&'static str, Mark>,
}

impl Failures {
    /// Reports a node failure as an anomaly. `operations` are the operations that were in flight at the time.
    pub(super) fn report(&mut self, name: &'static str, mark: Mark, operations: Vec<usize>, text: String) {
        self.marks.entry(name).or_insert(mark);
        self.analysis.report(name, operations, || text);
    }
}

pub(super) fn note(emitter: &mut Emitter<'_>, peer: u32, kind: Kind, text: &str) -> Mark {
    let event = emitter.emit(peer, kind, |event| event.text = text.into());
    (emitter.now, event)
}

/// Emits a trace event for an operation's completion or, if it is still pending, for its invocation.
pub(super) fn record(network: &mut Network<'_>, client: usize, workload: Workload, operation: &Operation) -> Mark {
    let (name, text) = match operation.outcome {
        _ if operation.completed.is_none() => (INVOKED, request(workload, operation)),
        Outcome::Ok => (RETURNED, result(workload, operation)),
        _ => (FAILED, result(workload, operation)),
    };
    let peer = network.peer(client);
    let event = network.emitter.emit(peer, Kind::Note, |event| {
        event.name = name.into();
        event.value = operation.id;
        event.text = text;
    });
    (network.emitter.now, event)
}

fn request(workload: Workload, Operation { f, argument, .. }: &Operation) -> String {
    let call = |value: &Datum| if *value == Datum::Nil { f.clone() } else { format!("{f} {}", value.brief()) };
    match argument.pair().filter(|_| workload == Workload::LinKv || f == "send") {
        Some((key, value)) => format!("key {key}: {}", call(value)),
        None => call(argument),
    }
}

fn result(workload: Workload, Operation { f, argument, result, outcome, .. }: &Operation) -> String {
    let value = result.pair().filter(|_| workload == Workload::LinKv).map_or(result, |(_, value)| value);
    match outcome {
        Outcome::Ok if f == "read" || result != argument && *result != Datum::Nil => format!("ok {}", value.brief()),
        _ => outcome.name().into(),
    }
}

/// Converts each anomaly to a violation, with the time of its node failure or, if it has none, of its last operation.
pub(super) fn violations(
    options: &Options,
    results: &Results,
    network: &Network<'_>,
    operations: &[Mark],
    failures: &BTreeMap<&str, Mark>,
) -> Vec<Violation> {
    let describe = |&index: &usize| {
        let operation = &results.history.operations[index];
        let client = network.peer_name(operations[index].1.peerid());
        let node = options.node_of(operation.process);
        format!("#{} {} from {client} to {}", operation.id, operation.f, options.nodes[node])
    };
    let violation = |anomaly: &Anomaly| {
        let named = &anomaly.operations[anomaly.operations.len().saturating_sub(NAMED_MAX)..];
        let failure = failures.get(&*anomaly.name).copied();
        let (time, event) = failure.or(named.iter().map(|&index| operations[index]).max()).unzip();
        let mut text = anomaly.text.clone();
        if !named.is_empty() {
            let list = named.iter().map(describe).collect::<Vec<_>>().join(", ");
            text += &if failure.is_some() { format!("\nin flight: {list}") } else { format!(" ({list})") };
        }
        Violation { property: anomaly.name.clone(), time: time.unwrap_or(network.emitter.now), event, peer: 0, text }
    };
    results.analysis.anomalies.iter().map(violation).collect()
}
