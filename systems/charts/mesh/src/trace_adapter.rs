//! Converts snoop messages to trace events, so that networked charts are recorded and drawn like any other run.

use std::collections::{BTreeMap, VecDeque};
use std::time::{Duration, SystemTime};

use rumormill_core::trace::{Event, EventId, Kind, Sink};
use rumormill_core::{Instant, PeerId};

use crate::causal_metadata::{AHEAD_MAX, Cause, Stamp, micros};
use crate::{ChartDescriptor, Line, Network, SnoopEvent, descriptor};

/// Maximum number of charts. Further ones are ignored.
const CHARTS_MAX: usize = 10_000;

/// Maximum length of a chart, state or signal name, in characters.
const NAME_CHARS_MAX: usize = 100;
/// Maximum length of a trace or spy line, in characters.
const LINE_CHARS_MAX: usize = 1_000;

/// Number of recent deliveries kept per chart for deduplication, because the trace and spy networks both report them.
const CAUSES_MAX: usize = 16;

/// A chart is considered stopped if it has not published a descriptor for this long.
const GONE_AFTER: Duration = descriptor::EVERY.saturating_mul(3);

/// The name of the note event that sets a peer's label in the web UI.
pub(crate) const LABEL: &str = "label";

/// Converts snoop messages to trace events. Each chart becomes a peer, and the cause of a transition becomes a message.
#[derive(Clone, Debug)]
pub struct TraceAdapter {
    started: u64,
    charts: BTreeMap<String, Chart>,
    /// Number of notes emitted about the network itself, used to assign their event IDs.
    note_count: u64,
    /// Whether the snoop is disconnected, in which case a silent chart may still be running.
    is_disconnected: bool,
}

#[derive(Clone, Debug, Default)]
struct Chart {
    number: u32,
    events: u64,
    /// The statechart definition's name, used to group peers. Defaults to the chart's own name.
    community: String,
    /// The chart's current state, and when it was entered.
    state: Option<(String, u64)>,
    /// The messages that the chart received most recently, with the IDs of their delivery events.
    deliveries: VecDeque<(Cause, EventId)>,
    /// The local time at which the chart's last descriptor arrived. `None` if the chart sends none or has stopped.
    last_descriptor: Option<u64>,
    is_gone: bool,
}

impl TraceAdapter {
    /// Creates an adapter whose run starts at `now`.
    #[must_use]
    pub fn new(now: SystemTime) -> Self {
        Self { started: micros(now), charts: BTreeMap::new(), note_count: 0, is_disconnected: false }
    }

    /// Returns the number of charts seen so far.
    #[must_use]
    pub fn charts(&self) -> u32 {
        self.charts.len() as u32
    }

    /// Converts a snoop event.
    pub fn take(&mut self, now: SystemTime, incoming: &SnoopEvent, out: &mut impl Sink) {
        match incoming {
            SnoopEvent::Line(line, stamp) => self.add(now, line, stamp.as_ref(), out),
            SnoopEvent::Descriptor(descriptor, stamp) => self.show(now, descriptor, stamp, out),
            SnoopEvent::Refused(why) => self.note(now, "refused", &format!("refused a message: {why}"), out),
            SnoopEvent::Disconnected(why) => {
                self.is_disconnected = true;
                self.note(now, "away", &format!("{why}; trying again"), out);
            }
            SnoopEvent::Alone => self.note(now, "away", "no other program responds; trying again", out),
            SnoopEvent::Connected => {
                self.is_disconnected = false;
                self.note(now, "here", "listening to the network", out);
                let now = micros(now);
                self.charts.values_mut().filter_map(|chart| chart.last_descriptor.as_mut()).for_each(|at| *at = now);
            }
        }
    }

    /// Converts a trace or spy line. A line without a `Stamp`, such as one from Python, is recorded at `now`.
    pub fn add(&mut self, now: SystemTime, line: &Line, stamp: Option<&Stamp>, out: &mut impl Sink) {
        let (name, time) = (truncate(&line.name, NAME_CHARS_MAX), time_of(now, stamp));
        if name.is_empty() || !self.touch(name, time, out) {
            return;
        }
        self.set_definition(name, stamp);
        let delivery = stamp.and_then(|stamp| self.deliver(name, time, stamp.cause.as_ref()?, out));
        let words = truncate(line.words(), LINE_CHARS_MAX);
        let Some((from, to)) = line.states() else {
            let network = if line.network == Network::Spy { "spy" } else { "trace" };
            self.emit(name, time, Kind::Note, out, |event| {
                (event.cause, event.name, event.text) = (delivery, network.into(), words.into());
            });
            return;
        };
        // An event without an external cause was posted by the chart itself.
        let own = line.signal().filter(|_| delivery.is_none() && from != "top");
        let cause = delivery.or_else(|| {
            let signal = truncate(own?, NAME_CHARS_MAX).to_string();
            self.emit(name, time, Kind::Indicated, out, |event| event.name = signal.into())
        });
        self.transition(name, time, (from, to), (cause, words), out);
    }

    /// Handles a chart descriptor, which proves that the chart is running and carries its current state.
    fn show(&mut self, now: SystemTime, descriptor: &ChartDescriptor, stamp: &Stamp, out: &mut impl Sink) {
        let (name, time) = (truncate(&stamp.by, NAME_CHARS_MAX), time_of(now, Some(stamp)));
        if name.is_empty() || !self.touch(name, time, out) {
            return;
        }
        self.set_definition(name, Some(stamp));
        let Some(chart) = self.charts.get_mut(name) else { return };
        chart.last_descriptor = Some(micros(now));
        let before = chart.state.clone();
        let has_changed = before.as_ref().is_none_or(|(state, since)| *state != descriptor.state && *since < time);
        if has_changed {
            let from = before.map_or_else(|| "top".into(), |(state, _)| state);
            self.transition(name, time, (&from, &descriptor.state), (None, ""), out);
        }
    }

    /// Marks charts as stopped if their descriptors are overdue. Call this periodically.
    pub fn pass(&mut self, now: SystemTime, out: &mut impl Sink) {
        let time = micros(now);
        let is_late = |last_descriptor: u64| time.saturating_sub(last_descriptor) > GONE_AFTER.as_micros() as u64;
        if self.is_disconnected {
            return;
        }
        let late = self.charts.iter().filter(|(_, chart)| chart.last_descriptor.is_some_and(is_late));
        for name in late.map(|(name, _)| name.clone()).collect::<Vec<_>>() {
            self.emit(&name, time, Kind::Stopped, out, |event| event.text = "it no longer announces itself".into());
            if let Some(chart) = self.charts.get_mut(&name) {
                (chart.last_descriptor, chart.state, chart.is_gone) = (None, None, true);
            }
        }
    }

    /// Emits a note event that concerns the network rather than a particular chart.
    fn note(&mut self, now: SystemTime, name: &'static str, text: &str, out: &mut impl Sink) {
        self.note_count += 1;
        let mut event = Event::new(EventId::new(0, self.note_count), self.instant(micros(now)), PeerId(0), Kind::Note);
        (event.name, event.text) = (name.into(), text.into());
        out.event(&event);
    }

    /// Marks a chart as active, starting or restarting its peer if needed. Returns false if there are too many charts.
    fn touch(&mut self, name: &str, time: u64, out: &mut impl Sink) -> bool {
        if self.charts.get_mut(name).is_some_and(|chart| std::mem::take(&mut chart.is_gone)) {
            self.emit(name, time, Kind::Restarted, out, |_| {});
        }
        self.register(name, time, out)
    }

    /// Registers a new chart as a peer. Returns false if the chart limit is reached.
    fn register(&mut self, name: &str, time: u64, out: &mut impl Sink) -> bool {
        if self.charts.contains_key(name) {
            return true;
        }
        if self.charts.len() >= CHARTS_MAX {
            return false;
        }
        let number = self.charts() + 1;
        self.charts.insert(name.into(), Chart { number, ..Chart::default() });
        self.emit(name, time, Kind::Started, out, |_| {});
        self.emit(name, time, Kind::Note, out, |event| (event.name, event.text) = (LABEL.into(), name.into()));
        true
    }

    /// Records which statechart definition a chart uses, unless it is already known.
    fn set_definition(&mut self, name: &str, stamp: Option<&Stamp>) {
        let Some(chart) = self.charts.get_mut(name).filter(|chart| chart.community.is_empty()) else { return };
        let definition = stamp.and_then(|stamp| stamp.chart.as_deref()).filter(|definition| !definition.is_empty());
        chart.community = truncate(definition.unwrap_or(name), NAME_CHARS_MAX).into();
    }

    fn transition(
        &mut self,
        name: &str,
        time: u64,
        (from, to): (&str, &str),
        (cause, words): (Option<EventId>, &str),
        out: &mut impl Sink,
    ) {
        let [from, to] = [from, to].map(|state| truncate(state, NAME_CHARS_MAX).to_string());
        let state = self.charts.get_mut(name).and_then(|chart| chart.state.replace((to.clone(), time)));
        match state {
            Some(_) if from == "top" => {
                self.emit(name, time, Kind::Stopped, out, |_| {});
                self.emit(name, time, Kind::Restarted, out, |_| {});
            }
            // The line that reported the transition into `from` was lost, so exit the stale state.
            Some((state, _)) if state != from => {
                _ = self.emit(name, time, Kind::Exited, out, |event| event.name = state.into())
            }
            _ => {}
        }
        if from != "top" {
            self.emit(name, time, Kind::Exited, out, |event| (event.cause, event.name) = (cause, from.into()));
        }
        self.emit(name, time, Kind::Entered, out, |event| {
            (event.cause, event.name, event.text) = (cause, to.into(), words.into());
        });
    }

    /// Emits a message's send and delivery events, unless already emitted. Returns the delivery event.
    fn deliver(&mut self, name: &str, time: u64, cause: &Cause, out: &mut impl Sink) -> Option<EventId> {
        let [by, signal] = [&cause.by, &cause.signal].map(|text| truncate(text, NAME_CHARS_MAX).to_string());
        let cause = Cause { by, time: cause.time, signal };
        let deliveries = self.charts.get(name).into_iter().flat_map(|chart| &chart.deliveries);
        if let Some((_, event)) = deliveries.into_iter().find(|(known, _)| *known == cause) {
            return Some(*event);
        }
        // Clock skew must not order the send event after the delivery.
        let sent_at = cause.time.min(time);
        if !self.register(&cause.by, sent_at, out) {
            return None;
        }
        let [from, to] = [&*cause.by, name].map(|name| self.charts.get(name).map(|chart| PeerId(chart.number.into())));
        let sent = self.emit(&cause.by, sent_at, Kind::Sent, out, |event| {
            (event.other, event.name) = (to, cause.signal.clone().into());
        });
        let event = self.emit(name, time, Kind::Delivered, out, |event| {
            (event.other, event.cause, event.name) = (from, sent, cause.signal.clone().into());
        })?;
        let deliveries = &mut self.charts.get_mut(name)?.deliveries;
        deliveries.truncate(CAUSES_MAX - 1);
        deliveries.push_front((cause, event));
        Some(event)
    }

    fn emit(
        &mut self,
        name: &str,
        time: u64,
        kind: Kind,
        out: &mut impl Sink,
        fill: impl FnOnce(&mut Event),
    ) -> Option<EventId> {
        let time = self.instant(time);
        let chart = self.charts.get_mut(name)?;
        chart.events += 1;
        let id = EventId::new(chart.number, chart.events);
        let mut event = Event::new(id, time, PeerId(chart.number.into()), kind);
        // Leave a message's community unset, because its sender and receiver may use different statechart definitions.
        if !matches!(kind, Kind::Sent | Kind::Delivered) {
            event.community = chart.community.clone().into();
        }
        fill(&mut event);
        out.event(&event);
        Some(id)
    }

    /// Converts a timestamp to the time since the start of the run.
    const fn instant(&self, time: u64) -> Instant {
        Instant::from_nanos(time.saturating_sub(self.started).saturating_mul(1_000))
    }
}

/// Returns a message's time. The sender's timestamp is capped at an hour ahead of the local clock.
fn time_of(now: SystemTime, stamp: Option<&Stamp>) -> u64 {
    stamp.map_or_else(|| micros(now), |stamp| stamp.time.min(micros(now).saturating_add(AHEAD_MAX)))
}

fn truncate(text: &str, chars_max: usize) -> &str {
    text.char_indices().nth(chars_max).map_or(text, |(end, _)| &text[..end])
}

#[cfg(test)]
mod tests {
    use std::time::UNIX_EPOCH;

    use super::*;

    /// An adapter and the events that it has emitted. Times are in seconds.
    struct Fixture(TraceAdapter, Vec<Event>);

    impl Fixture {
        fn new() -> Self {
            Self(TraceAdapter::new(UNIX_EPOCH), Vec::new())
        }

        fn take(&mut self, seconds: u64, incoming: &SnoopEvent) -> Vec<(Kind, String)> {
            let before = self.1.len();
            self.0.take(at(seconds), incoming, &mut self.1);
            self.since(before)
        }

        fn pass(&mut self, seconds: u64) -> Vec<(Kind, String)> {
            let before = self.1.len();
            self.0.pass(at(seconds), &mut self.1);
            self.since(before)
        }

        fn since(&self, before: usize) -> Vec<(Kind, String)> {
            self.1[before..].iter().map(|event| (event.kind, event.name.to_string())).collect()
        }
    }

    fn at(seconds: u64) -> SystemTime {
        UNIX_EPOCH + Duration::from_secs(seconds)
    }

    fn stamp(seconds: u64) -> Stamp {
        Stamp { by: "east".into(), time: seconds * 1_000_000, cause: None, chart: Some("light".into()) }
    }

    fn descriptor(seconds: u64, state: &str) -> SnoopEvent {
        let chart = rumormill_core::chart::Chart::new("light", "red").state("red").state("green");
        SnoopEvent::Descriptor(Box::new(ChartDescriptor { chart, state: state.into() }), stamp(seconds))
    }

    fn line(network: Network, seconds: u64, text: &str, cause: Option<u64>) -> SnoopEvent {
        let cause = cause.map(|time| Cause { by: "north".into(), time, signal: "GO".into() });
        SnoopEvent::Line(Line::read(network, text), Some(Stamp { cause, ..stamp(seconds) }))
    }

    fn entered(state: &str) -> (Kind, String) {
        (Kind::Entered, state.into())
    }

    #[test]
    fn chart_is_marked_stopped_after_descriptor_timeout() {
        let mut fixture = Fixture::new();
        assert_eq!(fixture.take(1, &descriptor(1, "red")).last(), Some(&entered("red")));
        assert_eq!(fixture.1.last().unwrap().community, "light");
        assert!(fixture.take(4, &descriptor(4, "red")).is_empty() && fixture.pass(10).is_empty());
        // A descriptor that is older than the last transition is ignored.
        fixture.take(6, &line(Network::Trace, 6, "[now] [east] e->TIME() red->green", None));
        assert!(fixture.take(6, &descriptor(5, "red")).is_empty());
        assert_eq!(fixture.pass(16), [(Kind::Stopped, String::new())]);
        assert!(fixture.pass(17).is_empty());
        assert_eq!(fixture.take(20, &descriptor(20, "red")), [(Kind::Restarted, String::new()), entered("red")]);
        // No chart is marked as stopped while the snoop is disconnected.
        fixture.take(21, &SnoopEvent::Disconnected("no broker".into()));
        assert!(fixture.pass(90).is_empty());
        fixture.take(100, &SnoopEvent::Connected);
        assert!(fixture.pass(105).is_empty());
        assert_eq!(fixture.pass(110), [(Kind::Stopped, String::new())]);
    }

    #[test]
    fn a_chart_has_one_active_state_even_if_trace_lines_are_lost() {
        let mut fixture = Fixture::new();
        let exited = |state: &str| (Kind::Exited, state.to_string());
        let mut step = |text: &str| {
            let emitted = fixture.take(1, &line(Network::Trace, 1, &format!("[now] [east] {text}"), Some(1)));
            emitted.into_iter().filter(|(kind, _)| !matches!(kind, Kind::Sent | Kind::Delivered)).collect::<Vec<_>>()
        };
        assert_eq!(step("e->start_at() top->red").last(), Some(&entered("red")));
        assert_eq!(step("e->GO() green->yellow"), [exited("red"), exited("green"), entered("yellow")]);
        let again = [(Kind::Stopped, String::new()), (Kind::Restarted, String::new()), entered("red")];
        assert_eq!(step("e->start_at() top->red"), again);
    }

    #[test]
    fn a_message_reported_by_both_snoop_networks_is_emitted_once() {
        let mut fixture = Fixture::new();
        for (time, text) in [(1, "red->green"), (2, "green->red"), (3, "red->green")] {
            fixture.take(9, &line(Network::Trace, 9, &format!("[now] [east] e->GO() {text}"), Some(time)));
        }
        for time in [1, 1, 2, 3] {
            fixture.take(9, &line(Network::Spy, 9, "east GO:red", Some(time)));
        }
        let count = |kind| fixture.1.iter().filter(|event| event.kind == kind).count();
        assert_eq!((count(Kind::Sent), count(Kind::Delivered), count(Kind::Entered)), (3, 3, 3));
        let spied = fixture.1.iter().rfind(|event| event.kind == Kind::Note && event.name == "spy").unwrap();
        assert_eq!((&*spied.text, fixture.0.charts()), ("GO:red", 2));
    }

    #[test]
    fn long_names_and_lines_are_truncated() {
        let mut fixture = Fixture::new();
        let long = "ü".repeat(5_000);
        fixture.take(1, &line(Network::Trace, 1, &format!("[now] [{long}] e->{long}() {long}->{long}"), None));
        let lengths = fixture.1.iter().map(|event| event.name.chars().count().max(event.community.chars().count()));
        assert_eq!(lengths.max(), Some(NAME_CHARS_MAX));
        assert!(fixture.1.iter().all(|event| event.text.chars().count() <= LINE_CHARS_MAX));
    }
}
