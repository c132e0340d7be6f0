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

/// A machine in one state of a chart.
pub struct Machine<D, P = ()> {
    pub(crate) chart: Chart<D, P>,
    pub(crate) place: Configuration,
    pub(crate) data: D,
    pub(crate) queues: Queues<P>,
    pub(crate) timers: Timers<P>,
    pub(crate) spy: Spy,
}

impl<D, P> Machine<D, P> {
    /// A machine called as its chart, which has entered the state in which the chart begins.
    #[must_use]
    pub fn start(chart: &Chart<D, P>, data: D) -> Self {
        Self::named(chart, chart.name(), data)
    }

    /// The same, with a name of its own.
    #[must_use]
    pub fn named(chart: &Chart<D, P>, name: impl Into<Cow<'static, str>>, data: D) -> Self {
        Self::named_at(chart, name, data, Instant::ZERO)
    }

    /// The same, at this time.
    #[must_use]
    pub fn named_at(chart: &Chart<D, P>, name: impl Into<Cow<'static, str>>, data: D, now: Instant) -> Self {
        let (mut data, mut queues, mut timers, mut spy) =
            (data, Queues::new(), Timers::new(now), Spy::new(name.into()));
        spy.say("START");
        let mut cx = Cx { data: &mut data, queues: &mut queues, timers: &mut timers, spy: &mut spy };
        let place = processor::start(chart, &mut cx);
        spy.step(None, "top", chart.node(place.state).name);
        let mut machine = Self { chart: chart.clone(), place, data, queues, timers, spy };
        machine.end_step();
        machine
    }

    /// The innermost state in which it is.
    #[must_use]
    pub fn state(&self) -> &'static str {
        self.chart.node(self.place.state).name
    }

    /// Is it in this state, or in one that lies in it? That may also be one of a region.
    #[must_use]
    pub fn is_in(&self, state: &str) -> bool {
        self.chart.is_at(&self.place, state)
    }

    /// Has it come to its end: is it in a [final](crate::State::ends) state that lies in no other?
    #[must_use]
    pub fn has_ended(&self) -> bool {
        self.chart.has_ended(&self.place)
    }

    /// What it is called.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.spy.machine
    }

    /// Its data.
    #[must_use]
    pub const fn data(&self) -> &D {
        &self.data
    }

    /// An event waits for its turn, after all others.
    ///
    /// # Errors
    /// When too many wait.
    pub fn post(&mut self, event: impl Into<Event<P>>) -> Result<(), Full> {
        put(&mut self.queues.next, event.into())
    }

    /// Takes the next event and does all that follows from it. False when none waits.
    pub fn step(&mut self) -> bool {
        let event = self.queues.pop();
        event.map(|event| self.take(&event)).is_some()
    }

    /// Takes an event at once, and then all that wait: those of the machine's own that follow from it.
    pub fn handle(&mut self, event: impl Into<Event<P>>) {
        self.take(&event.into());
        self.run();
    }

    fn take(&mut self, event: &Event<P>) {
        let Self { chart, place, data, queues, timers, spy } = self;
        processor::dispatch(chart, place, event, &mut Cx { data, queues, timers, spy });
        self.end_step();
    }

    /// Takes events until none waits. Those that a machine posts to itself count, so one that always does never ends.
    pub fn run(&mut self) {
        while self.step() {}
    }

    /// When the next of its timers is due.
    #[must_use]
    pub fn due(&self) -> Option<Instant> {
        self.timers.due()
    }

    /// What it has sent to others since this was last asked, with the keys.
    pub fn take_sent(&mut self) -> Vec<(String, Event<P>)> {
        std::mem::take(&mut self.queues.sent)
    }

    /// The states that it has entered (true) or left since this was last asked.
    pub(crate) fn take_moves(&mut self) -> Vec<(bool, &'static str)> {
        std::mem::take(&mut self.spy.moves)
    }

    fn end_step(&mut self) {
        self.spy.over(self.queues.waiting(), self.queues.deferred.len());
    }

    /// What its states were asked, a line each, in the words of miros's spy.
    pub fn spy(&self) -> impl Iterator<Item = String> {
        self.spy.lines()
    }

    /// The steps that led from a state to another.
    #[must_use]
    pub fn trace(&self) -> Vec<&Step> {
        self.spy.steps().collect()
    }

    /// Forgets what it has told so far.
    pub fn clear(&mut self) {
        self.spy.clear();
    }

    /// Whether it tells what it does. Without that it is several times faster.
    pub fn instrument(&mut self, is_on: bool) {
        self.spy.is_on = is_on;
    }
}

impl<D, P: Clone> Machine<D, P> {
    /// It is this late now: the events of all timers that are due come one after the other, each when it was due.
    pub fn advance(&mut self, now: Instant) {
        // What waits comes before any timer, and may end it.
        self.run();
        while let Some(event) = self.timers.next(now) {
            self.queues.next.push_back(event);
            self.run();
        }
        self.timers.now = self.timers.now.max(now);
    }

    /// It is this late now: the event of the first timer that is due, if one is, waits for its turn.
    pub(crate) fn wake(&mut self, now: Instant) {
        self.queues.next.extend(self.timers.next(now));
        self.timers.now = self.timers.now.max(now);
    }
}

impl<D: Clone, P: Clone> Clone for Machine<D, P> {
    fn clone(&self) -> Self {
        Self {
            chart: self.chart.clone(),
            place: self.place.clone(),
            data: self.data.clone(),
            queues: self.queues.clone(),
            timers: self.timers.clone(),
            spy: self.spy.clone(),
        }
    }
}

/// What it is in and what it knows, for whoever looks at it.
impl<D: Serialize, P: Serialize> Serialize for Machine<D, P> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut fields = serializer.serialize_struct("Machine", 5)?;
        fields.serialize_field("state", self.state())?;
        fields.serialize_field("place", &self.place)?;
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
    fn a_full_queue_takes_nothing_and_loses_nothing() {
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
    fn what_waits_comes_before_a_timer_and_may_end_it() {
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
    fn what_was_put_off_comes_back_in_its_order() {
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
