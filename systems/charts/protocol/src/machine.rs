//! A running instance of a chart, with its event queue. Each event is processed to completion before the next.

use std::borrow::Cow;
use std::fmt;

use rumormill_core::Instant;
use serde::ser::SerializeStruct as _;
use serde::{Serialize, Serializer};

use crate::chart::Chart;
use crate::context::{Cx, Full, Queues, put};
use crate::event::Event;
use crate::processor::{self, Configuration};
use crate::spy::{Spy, Step};
use crate::timers::Timers;

/// A running instance of a chart.
pub struct Machine<D, P = ()> {
    pub(crate) chart: Chart<D, P>,
    pub(crate) configuration: Configuration,
    pub(crate) data: D,
    pub(crate) queues: Queues<P>,
    pub(crate) timers: Timers<P>,
    pub(crate) spy: Spy,
}

impl<D, P> Machine<D, P> {
    /// Starts a machine in the chart's initial state, and names it after the chart.
    #[must_use]
    pub fn start(chart: &Chart<D, P>, data: D) -> Self {
        Self::named(chart, chart.name(), data)
    }

    /// Like `start`, but names the machine `name`.
    #[must_use]
    pub fn named(chart: &Chart<D, P>, name: impl Into<Cow<'static, str>>, data: D) -> Self {
        Self::named_at(chart, name, data, Instant::ZERO)
    }

    /// Like `named`, but starts the machine's clock at `now`.
    #[must_use]
    pub fn named_at(chart: &Chart<D, P>, name: impl Into<Cow<'static, str>>, data: D, now: Instant) -> Self {
        let (mut data, mut queues, mut timers, mut spy) =
            (data, Queues::new(), Timers::new(now), Spy::new(name.into()));
        spy.log_text("START");
        let mut cx = Cx { data: &mut data, queues: &mut queues, timers: &mut timers, spy: &mut spy };
        let configuration = processor::start(chart, &mut cx);
        spy.step(None, "top", chart.node(configuration.state).name);
        let mut machine = Self { chart: chart.clone(), configuration, data, queues, timers, spy };
        machine.end_step();
        machine
    }

    /// Returns the innermost active state.
    #[must_use]
    pub fn state(&self) -> &'static str {
        self.chart.node(self.configuration.state).name
    }

    /// Returns whether this state is active, as the innermost state, as an ancestor or in a region.
    #[must_use]
    pub fn is_in(&self, state: &str) -> bool {
        self.chart.is_at(&self.configuration, state)
    }

    /// Returns whether the machine is in a top-level [final](crate::State::ends) state.
    #[must_use]
    pub fn has_ended(&self) -> bool {
        self.chart.has_ended(&self.configuration)
    }

    /// Returns the machine's name.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.spy.machine
    }

    /// Returns the machine's data.
    #[must_use]
    pub const fn data(&self) -> &D {
        &self.data
    }

    /// Appends an event to the queue.
    ///
    /// # Errors
    /// If the queue is full.
    pub fn post(&mut self, event: impl Into<Event<P>>) -> Result<(), Full> {
        put(&mut self.queues.next, event.into())
    }

    /// Processes the next event to completion. Returns false if the queue is empty.
    pub fn step(&mut self) -> bool {
        let event = self.queues.pop();
        event.map(|event| self.take(&event)).is_some()
    }

    /// Processes an event immediately, and then all queued events, including those that it caused.
    pub fn handle(&mut self, event: impl Into<Event<P>>) {
        self.take(&event.into());
        self.run();
    }

    fn take(&mut self, event: &Event<P>) {
        let Self { chart, configuration, data, queues, timers, spy } = self;
        processor::dispatch(chart, configuration, event, &mut Cx { data, queues, timers, spy });
        self.end_step();
    }

    /// Processes events until the queue is empty. It never returns if the machine keeps posting events to itself.
    pub fn run(&mut self) {
        while self.step() {}
    }

    /// Returns when the next timer is due.
    #[must_use]
    pub fn due(&self) -> Option<Instant> {
        self.timers.due()
    }

    /// Removes and returns the transmitted events, with their routing keys.
    pub fn take_sent(&mut self) -> Vec<(String, Event<P>)> {
        std::mem::take(&mut self.queues.sent)
    }

    /// Drains the recorded state entries and exits, as `(is_entry, state)`.
    pub(crate) fn take_moves(&mut self) -> Vec<(bool, &'static str)> {
        std::mem::take(&mut self.spy.moves)
    }

    fn end_step(&mut self) {
        self.spy.log_step_end(self.queues.waiting(), self.queues.deferred.len());
    }

    /// Returns the spy log: one line per handler call, in miros's format.
    pub fn spy(&self) -> impl Iterator<Item = String> {
        self.spy.lines()
    }

    /// Returns the recorded transitions.
    #[must_use]
    pub fn trace(&self) -> Vec<&Step> {
        self.spy.steps().collect()
    }

    /// Clears the spy log and the trace.
    pub fn clear(&mut self) {
        self.spy.clear();
    }

    /// Turns the spy log and the trace on or off. Without them the machine is several times faster.
    pub fn instrument(&mut self, is_on: bool) {
        self.spy.is_on = is_on;
    }
}

impl<D, P: Clone> Machine<D, P> {
    /// Advances the time to `now`, firing due timers in order. The clock is set to each timer's deadline as it fires.
    pub fn advance(&mut self, now: Instant) {
        // Queued events go first, because they may cancel a timer.
        self.run();
        while let Some(event) = self.timers.next(now) {
            self.queues.next.push_back(event);
            self.run();
        }
        self.timers.now = self.timers.now.max(now);
    }

    /// Advances the time to `now`, and queues the event of the first due timer, if any.
    pub(crate) fn wake(&mut self, now: Instant) {
        self.queues.next.extend(self.timers.next(now));
        self.timers.now = self.timers.now.max(now);
    }
}

impl<D: Clone, P: Clone> Clone for Machine<D, P> {
    fn clone(&self) -> Self {
        Self {
            chart: self.chart.clone(),
            configuration: self.configuration.clone(),
            data: self.data.clone(),
            queues: self.queues.clone(),
            timers: self.timers.clone(),
            spy: self.spy.clone(),
        }
    }
}

/// Serializes the machine's state and data for inspection.
impl<D: Serialize, P: Serialize> Serialize for Machine<D, P> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut fields = serializer.serialize_struct("Machine", 5)?;
        fields.serialize_field("state", self.state())?;
        fields.serialize_field("place", &self.configuration)?;
        fields.serialize_field("data", &self.data)?;
        fields.serialize_field("queues", &self.queues)?;
        fields.serialize_field("timers", &self.timers)?;
        fields.end()
    }
}

impl<D: fmt::Debug, P> fmt::Debug for Machine<D, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let data = &self.data;
        f.debug_struct("Machine")
            .field("name", &self.spy.machine)
            .field("state", &self.state())
            .field("data", data)
            .finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{QUEUE_MAX, State};

    #[test]
    fn full_event_queue_rejects_new_events() {
        let chart = Chart::<u32>::build("counter");
        let counting = State::new("counting").on("ONE").hook(|cx, _| *cx.data += 1);
        let chart = chart.state(counting).begin("counting").unwrap();
        let mut machine = Machine::start(&chart, 0);
        let taken = (0..2 * QUEUE_MAX).filter(|_| machine.post("ONE").is_ok()).count();
        machine.run();
        assert_eq!((taken, *machine.data() as usize), (QUEUE_MAX, QUEUE_MAX));
        assert!(machine.spy().count() <= crate::LINES_MAX);
    }

    #[test]
    fn queued_event_can_cancel_an_overdue_timer() {
        let second = std::time::Duration::from_secs(1);
        let state = State::<u32>::new("it").enter(move |cx| _ = cx.after(second, "LATE"));
        let state = state.on("STOP").hook(|cx, _| _ = cx.cancel_all("LATE")).on("LATE").hook(|cx, _| *cx.data += 1);
        let chart = Chart::build("it").state(state).begin("it").unwrap();
        let mut machine = Machine::start(&chart, 0);
        machine.post("STOP").unwrap();
        machine.advance(Instant::ZERO + 2 * second);
        assert_eq!(*machine.data(), 0);
    }

    #[test]
    fn deferred_events_are_recalled_in_order() {
        type Words = Vec<String>;
        let busy = State::<Words>::new("busy").on("WORK").hook(|cx, event| cx.defer(event.clone()).unwrap());
        let busy = busy.on("MORE").hook(|cx, event| cx.defer(event.clone()).unwrap()).on("REST").go("free");
        let recall = |cx: &mut Cx<'_, Words>| _ = cx.recall();
        let free = State::new("free").enter(recall);
        let note = |cx: &mut Cx<'_, Words>, event: &Event| {
            cx.data.push(event.signal.to_string());
            cx.recall().unwrap();
        };
        let chart = Chart::build("it").state(busy).state(free.on("WORK").hook(note).on("MORE").hook(note));
        let chart = chart.begin("busy").unwrap();
        let mut machine = Machine::start(&chart, Words::new());
        ["WORK", "MORE", "WORK", "REST"].iter().for_each(|&event| machine.post(event).unwrap());
        machine.run();
        assert_eq!(*machine.data(), ["WORK", "MORE", "WORK"]);
    }
}
