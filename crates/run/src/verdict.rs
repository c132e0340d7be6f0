//! Determines which properties a run violated, in simulation or from the trace of real peers.

use std::time::Duration;

use rumormill_check::TraceChecker;
use rumormill_core::trace::{Event, EventId, Kind, Sink};
use rumormill_core::{Instant, Outcome, PeerId};
use rumormill_search::Assessment;
use rumormill_sim::Report;
use rumormill_trace::Violation;

use super::start::{End, EventSinks, Running};
use crate::Checked;
use crate::checks::recorded;

/// The virtual time between checks for a stop request while a run is replayed to locate a violation.
const SLICE: Duration = Duration::from_millis(100);

impl Running {
    /// Returns a simulation's violations. If a periodic check found one, reruns the simulation with a check after every
    /// activation to locate the exact event.
    pub(super) fn violations(&self, report: &Report) -> Vec<Violation> {
        match self.locate_violations(report) {
            Some(exact) if !exact.violations.is_empty() => exact.violations.iter().map(recorded).collect(),
            _ => report.violations.iter().map(recorded).collect(),
        }
    }

    /// Reruns a simulation with a check after every activation since the last periodic check that passed. Returns
    /// `None` if the report is exact already, or the rerun fails or is stopped.
    fn locate_violations(&self, report: &Report) -> Option<Report> {
        let last_passed = report.well_at?;
        let mut settings = self.resolved.settings();
        settings.plan = self.file.plan.clone();
        let checked = Checked { names: &self.file.checks, exactly_from: Some(last_passed + 1) };
        let mut rerun =
            self.protocol.simulate_checked(&self.resolved.setup.parameters, settings, None, checked).ok()?;
        let mut until = Instant::ZERO + SLICE;
        while rerun.run_until(until).is_none() {
            if self.control.is_stopped() {
                return None;
            }
            until = until + SLICE;
        }
        Some(rerun.report())
    }

    /// Starts checking the trace properties of a run of real peers. Other properties are not checked.
    pub(super) fn start_checker(&mut self) {
        let checker = self.protocol.trace_checker(&self.file.checks);
        self.file.checks = checker.names().map(String::from).collect();
        if !self.file.checks.is_empty() {
            self.sinks.lock().trace_checker = Some(OnlineChecker { checker, count: 0 });
        }
    }

    /// Applies the trace checker's verdict to a run of real peers. A run that dropped events is recorded as unchecked.
    pub(super) fn finish_checking(&mut self, end: End) -> End {
        let Some(mut trace_checker) = self.sinks.lock().trace_checker.take() else { return end };
        if self.control.lock().progress.trace_dropped > 0 {
            self.file.checks.clear();
            return end;
        }
        if let Outcome::Completed | Outcome::TimeLimit = end.outcome {
            for violation in trace_checker.end() {
                self.sinks.event(&violation);
            }
            self.control.lock().assessment = Some(Assessment::of_trace(&trace_checker.checker));
        }
        self.file.violations = trace_checker.checker.violations().iter().map(recorded).collect();
        let outcome = if self.file.violations.is_empty() { end.outcome } else { Outcome::Violated };
        End { outcome, ..end }
    }
}

impl EventSinks {
    pub(super) fn is_violated(&self) -> bool {
        self.lock().trace_checker.as_ref().is_some_and(|trace_checker| !trace_checker.checker.violations().is_empty())
    }
}

/// Checks the trace of real peers as it arrives.
pub(super) struct OnlineChecker {
    checker: TraceChecker,
    /// The number of violation events emitted.
    count: u64,
}

/// The first sequence number of violation events. Faults and measurements are also recorded under peer 0, but their
/// sequence numbers never get this high.
const FIRST_VIOLATION: u64 = 1 << (EventId::COUNT_BITS - 1);

impl OnlineChecker {
    /// Checks an event, and returns the violation events to emit after it.
    pub(super) fn read(&mut self, event: &Event) -> Vec<Event> {
        let new = self.checker.read(event).to_vec();
        new.iter().map(|violation| self.emit(violation, event.time)).collect()
    }

    fn end(&mut self) -> Vec<Event> {
        let known = self.checker.violations().len();
        self.checker.end();
        let new = self.checker.violations()[known..].to_vec();
        new.iter().map(|violation| self.emit(violation, violation.time)).collect()
    }

    fn emit(&mut self, violation: &rumormill_core::property::Violation, time: Instant) -> Event {
        let id = EventId::new(0, FIRST_VIOLATION + self.count);
        self.count += 1;
        let mut event = Event::new(id, time, PeerId(0), Kind::Violated);
        if violation.peer > 0 {
            event.other = Some(PeerId(violation.peer.into()));
        }
        event.cause = violation.event;
        event.name = violation.property.clone().into();
        event.text.clone_from(&violation.text);
        event
    }
}

#[cfg(test)]
mod tests {
    use rumormill_core::property::{Monitor, Property};
    use rumormill_flood_protocol::Flood;

    use super::*;

    /// A test monitor that requires that no timer fires and that some peer finishes.
    #[derive(Default)]
    struct Rules {
        is_done: bool,
    }

    impl Monitor for Rules {
        fn event(&mut self, event: &Event) -> Result<(), String> {
            self.is_done |= event.kind == Kind::Done;
            if event.kind == Kind::Timer { Err("it is late".into()) } else { Ok(()) }
        }

        fn end(&mut self) -> Result<(), String> {
            if self.is_done { Ok(()) } else { Err("no peer is done".into()) }
        }
    }

    fn trace_checker() -> OnlineChecker {
        let property = |name| Property::<Flood>::on_trace(name, "", Rules::default);
        OnlineChecker { checker: TraceChecker::new(&[property("one"), property("two")]), count: 0 }
    }

    fn event(kind: Kind) -> Event {
        Event::new(EventId::new(3, 7), Instant::from_nanos(5), PeerId(3), kind)
    }

    #[test]
    fn a_violation_is_emitted_once_after_the_violating_event() {
        let mut trace_checker = trace_checker();
        assert_eq!(trace_checker.read(&event(Kind::Sent)), []);
        let emitted = trace_checker.read(&event(Kind::Timer));
        assert_eq!(emitted.iter().map(|emitted| &*emitted.name).collect::<Vec<_>>(), ["one", "two"]);
        assert!(emitted[0].id < emitted[1].id, "{emitted:?}");
        let emitted = &emitted[0];
        assert_eq!(
            (emitted.kind, emitted.cause, emitted.other),
            (Kind::Violated, Some(EventId::new(3, 7)), Some(PeerId(3)))
        );
        assert_eq!((&*emitted.text, emitted.peer), ("it is late", PeerId(0)));
        assert_eq!(trace_checker.read(&event(Kind::Timer)), [], "each property once");
        assert!(trace_checker.end().is_empty());
    }

    #[test]
    fn end_of_run_violations_are_emitted() {
        let mut late = trace_checker();
        let emitted: Vec<_> =
            late.end().iter().map(|emitted| (emitted.name.clone(), emitted.text.clone(), emitted.cause)).collect();
        let wrong = |name: &'static str| (name.into(), "no peer is done".to_string(), None);
        assert_eq!(emitted, [wrong("one"), wrong("two")]);
        let mut done = trace_checker();
        done.read(&event(Kind::Done));
        assert!(done.end().is_empty());
    }
}
