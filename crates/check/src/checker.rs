//! Checks trace properties against a stream of events.

use rumormill_core::facts::Complaint;
use rumormill_core::property::{Evidence, Monitor, Property, Rule, Violation};
use rumormill_core::trace::{Event, Kind, Sink};
use rumormill_core::{Instant, Protocol};

/// Checks trace properties against a stream of events. Reports at most one violation of each property.
pub struct TraceChecker {
    monitors: Vec<(&'static str, Option<Box<dyn Monitor + Send>>)>,
    violations: Vec<Violation>,
    undecided: Vec<(&'static str, String)>,
    vacuous: Vec<&'static str>,
    /// The kinds of the events so far, as a bit set.
    kinds: u32,
    last: Instant,
}

impl TraceChecker {
    /// Creates a checker for the trace properties among `properties`.
    #[must_use]
    pub fn new<P: Protocol>(properties: &[Property<P>]) -> Self {
        let monitor = |property: &Property<P>| match &property.rule {
            Rule::Trace(monitor) => Some((property.name, Some(monitor()))),
            _ => None,
        };
        let monitors = properties.iter().filter_map(monitor).collect();
        Self {
            monitors,
            violations: Vec::new(),
            undecided: Vec::new(),
            vacuous: Vec::new(),
            kinds: 0,
            last: Instant::ZERO,
        }
    }

    /// Returns the names of the properties that are checked.
    pub fn names(&self) -> impl Iterator<Item = &'static str> {
        self.monitors.iter().map(|(name, _)| *name)
    }

    /// Processes the next event and returns the violations that it reveals.
    pub fn read(&mut self, event: &Event) -> &[Violation] {
        self.last = self.last.max(event.time);
        self.kinds |= 1 << event.kind as u32;
        let known = self.violations.len();
        for (name, place) in &mut self.monitors {
            let Some(monitor) = place else { continue };
            if let Err(text) = monitor.event(event) {
                let peer = u32::try_from(event.peer.0).unwrap_or(0);
                let (property, event) = ((*name).to_string(), Some(event.id));
                self.violations.push(Violation { property, time: self.last, event, peer, text });
                *place = None;
            }
        }
        &self.violations[known..]
    }

    /// Runs the final checks of a run that completed or reached its time limit.
    pub fn end(&mut self) {
        for (name, place) in &mut self.monitors {
            let Some(mut monitor) = place.take() else { continue };
            let Err(complaint) = monitor.conclude() else {
                let has_read =
                    Kind::ALL.into_iter().any(|kind| self.kinds & 1 << kind as u32 != 0 && monitor.reads(kind));
                self.vacuous.extend((!has_read || monitor.evidence() != Evidence::Seen).then_some(*name));
                continue;
            };
            if let Complaint::Undecided(why) = complaint {
                self.vacuous.push(name);
                self.undecided.push((name, why));
            } else {
                let property = (*name).to_string();
                self.violations.push(Violation {
                    property,
                    time: self.last,
                    event: None,
                    peer: 0,
                    text: complaint.into(),
                });
            }
        }
    }

    /// After [`TraceChecker::end`], returns the properties that had nothing to check or got no verdict.
    #[must_use]
    pub fn vacuous(&self) -> &[&'static str] {
        &self.vacuous
    }

    /// Returns the properties whose final checks could not decide, each with the reason.
    #[must_use]
    pub fn undecided(&self) -> &[(&'static str, String)] {
        &self.undecided
    }

    /// Returns the violations in the order in which they were found.
    #[must_use]
    pub fn violations(&self) -> &[Violation] {
        &self.violations
    }
}

impl Sink for TraceChecker {
    fn event(&mut self, event: &Event) {
        self.read(event);
    }
}
