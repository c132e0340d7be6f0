//! A Mermaid sequence diagram of the events that charts exchanged.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use rumormill_core::escape::mermaid;
use rumormill_core::trace::{Event, Kind, Sink};
use rumormill_core::{Instant, PeerId};

use crate::trace_adapter::LABEL;

/// Maximum number of messages and states drawn. Browsers cannot render larger diagrams.
const STEPS_MAX: usize = 400;

/// A sequence diagram of the messages between charts and the resulting state changes. Events are drawn in time order,
/// regardless of the order in which they are added.
#[derive(Clone, Debug, Default)]
pub struct Diagram {
    names: BTreeMap<PeerId, String>,
    /// Ordered by time, then by arrival.
    steps: BTreeMap<(Instant, usize), Step>,
    left_out: usize,
}

#[derive(Clone, Debug)]
enum Step {
    Message(PeerId, PeerId, String),
    State(PeerId, String),
}

impl Sink for Diagram {
    fn event(&mut self, event: &Event) {
        let step = match (event.kind, event.other) {
            (Kind::Note, _) if event.name == LABEL => {
                self.names.insert(event.peer, event.text.clone());
                return;
            }
            (Kind::Delivered, Some(from)) => Step::Message(from, event.peer, event.name.to_string()),
            (Kind::Entered, _) => Step::State(event.peer, event.name.to_string()),
            _ => return,
        };
        if self.steps.len() < STEPS_MAX {
            self.steps.insert((event.time, self.steps.len()), step);
        } else {
            self.left_out += 1;
        }
    }
}

impl fmt::Display for Diagram {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.left_out > 0 {
            writeln!(f, "%% the first {STEPS_MAX} steps; the other {} are omitted", self.left_out)?;
        }
        writeln!(f, "sequenceDiagram")?;
        let peers = self.steps.values().flat_map(|step| match step {
            Step::Message(from, to, _) => [*from, *to],
            Step::State(peer, _) => [*peer; 2],
        });
        for PeerId(number) in peers.collect::<BTreeSet<_>>() {
            let name = self.names.get(&PeerId(number)).map_or("?", String::as_str);
            writeln!(f, "    participant p{number} as {}", mermaid(name))?;
        }
        self.steps.values().try_for_each(|step| match step {
            Step::Message(from, to, name) => writeln!(f, "    p{}->>p{}: {}", from.0, to.0, mermaid(name)),
            Step::State(peer, name) => writeln!(f, "    Note over p{}: {}", peer.0, mermaid(name)),
        })
    }
}

#[cfg(test)]
mod tests {
    use std::time::{Duration, UNIX_EPOCH};

    use super::*;
    use crate::{Cause, Line, Network, Stamp, TraceAdapter};

    /// Returns a trace line sent at time `seconds`. `cause` is an optional `(sender, time in seconds, signal)`.
    fn traced_line(seconds: u64, text: &str, cause: Option<(&str, u64, &str)>) -> (Line, Option<Stamp>) {
        let line = Line::read(Network::Trace, text);
        let cause =
            cause.map(|(by, time, signal)| Cause { by: by.into(), time: time * 1_000_000, signal: signal.into() });
        let stamp = Stamp { by: line.name.clone(), time: seconds * 1_000_000, cause, chart: None };
        (line, Some(stamp))
    }

    #[test]
    fn messages_and_states_are_drawn_in_time_order() {
        let started = UNIX_EPOCH;
        let (mut adapter, mut events) = (TraceAdapter::new(started), Vec::new());
        let python = Line::read(Network::Trace, "[now] [a;b] e->WAKE() up->top");
        let lines = [
            // Lines of different charts can arrive in any order.
            traced_line(5, "[now] [east] e->GO() red->green", Some(("north", 4, "GO"))),
            traced_line(1, "[now] [north] e->start_at() top->green", None),
            traced_line(3, "[now] [north] e->TIME() green->red", None),
            traced_line(5, "[now] [east] e->MORE() green->flashing", Some(("north", 4, "GO"))),
            (python, None),
        ];
        for (line, stamp) in &lines {
            adapter.add(started + Duration::from_secs(9), line, stamp.as_ref(), &mut events);
        }
        let mut diagram = Diagram::default();
        events.iter().for_each(|event| diagram.event(event));
        let right = "sequenceDiagram
    participant p1 as east
    participant p2 as north
    participant p3 as a#59;b
    Note over p2: green
    Note over p2: red
    p2->>p1: GO
    Note over p1: green
    Note over p1: flashing
    Note over p3: top
";
        assert_eq!(diagram.to_string(), right);

        let sent = events.iter().find(|event| event.kind == Kind::Sent).unwrap();
        let deliveries: Vec<&Event> = events.iter().filter(|event| event.kind == Kind::Delivered).collect();
        assert_eq!((deliveries.len(), deliveries[0].cause, sent.time.as_secs_f64()), (1, Some(sent.id), 4.0));
        let caused = events.iter().filter(|event| event.cause == Some(deliveries[0].id));
        assert_eq!(caused.map(|event| &*event.name).collect::<Vec<_>>(), ["red", "green", "green", "flashing"]);
        assert_eq!(events.iter().map(|event| event.id).collect::<BTreeSet<_>>().len(), events.len());
    }
}
