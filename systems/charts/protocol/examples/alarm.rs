//! An alarm clock: a statechart with an orthogonal component. The display mode and the alarm's on/off state are
//! independent, so two two-state charts replace one four-state chart.
//!
//! `cargo run --release -p rumormill-charts --example alarm` simulates three days. The component is a machine stored in
//! its container's data; the container dispatches events to it and receives its output. If the component needs no
//! independent lifetime, `State::region` models both in one chart.

use std::error::Error;

use rumormill_charts::{Chart, ChartError, Cx, Event, Machine, State};

/// Minutes per day.
const DAY: u16 = 24 * 60;

/// The clock's data.
pub struct Clock {
    minute: u16,
    alarm: Machine<Alarm, u16>,
    /// The display's output so far, one string per line.
    shown: Vec<String>,
}

/// The alarm's data: the minute at which it rings.
pub struct Alarm {
    at: u16,
}

/// Returns the alarm's chart, which is either off or armed.
fn alarm() -> Result<Chart<Alarm, u16>, ChartError> {
    let off = State::<Alarm, u16>::new("off").on("ON").run(|cx, event| cx.data.at = event.payload).go("on");
    let on = State::<Alarm, u16>::new("on").on("OFF").go("off");
    let ring =
        |cx: &mut Cx<'_, Alarm, u16>, event: &Event<u16>| _ = cx.transmit("clock", Event::new("RING", event.payload));
    let on = on.on("TIME").when(|data, event| event.payload == data.at).hook(ring);
    Chart::build("alarm").state(off).state(on).begin("off")
}

/// Dispatches an event to the alarm, and posts the events that it emits to the front of the clock's queue.
fn dispatch_to_alarm(cx: &mut Cx<'_, Clock, u16>, event: Event<u16>) {
    cx.data.alarm.handle(event);
    for (_, said) in cx.data.alarm.take_sent() {
        let _ = cx.post_first(said);
    }
}

/// Returns the clock's chart, which has a 24-hour and a 12-hour mode.
fn clock() -> Result<Chart<Clock, u16>, ChartError> {
    let tick = |cx: &mut Cx<'_, Clock, u16>, _: &Event<u16>| {
        cx.data.minute = (cx.data.minute + 1) % DAY;
        dispatch_to_alarm(cx, Event::new("TIME", cx.data.minute));
    };
    let running = State::<Clock, u16>::new("running").initial("24 hours").on("TICK").hook(tick);
    // Alarm events are forwarded in every state of the clock.
    let running = running.on("ON").hook(|cx, event| dispatch_to_alarm(cx, event.clone()));
    let running = running.on("OFF").hook(|cx, event| dispatch_to_alarm(cx, event.clone()));
    let of_24 = State::<Clock, u16>::new("24 hours").within("running").on("BUTTON").go("12 hours");
    let of_24 = of_24.on("RING").hook(|cx, event| show(cx, event.payload / 60, event.payload % 60, ""));
    let of_12 = State::<Clock, u16>::new("12 hours").within("running").on("BUTTON").go("24 hours");
    let of_12 = of_12.on("RING").hook(|cx, event| {
        let (hour, half) = (event.payload / 60, if event.payload < DAY / 2 { " am" } else { " pm" });
        show(cx, (hour + 11) % 12 + 1, event.payload % 60, half);
    });
    Chart::build("clock").state(running).state(of_24).state(of_12).begin("running")
}

fn show(cx: &mut Cx<'_, Clock, u16>, hour: u16, minute: u16, half: &str) {
    cx.data.shown.push(format!("{hour}:{minute:02}{half}: it rings"));
}

/// Simulates three days. The alarm rings at 14:30, first in 24-hour and then in 12-hour mode, and is off on day three.
///
/// # Errors
/// If a chart is invalid.
pub fn days() -> Result<Vec<String>, Box<dyn Error>> {
    let alarm = Machine::start(&alarm()?, Alarm { at: 0 });
    let mut clock = Machine::start(&clock()?, Clock { minute: 0, alarm, shown: Vec::new() });
    clock.handle(Event::new("ON", 14 * 60 + 30));
    for press in ["BUTTON", "OFF", "BUTTON"] {
        (0..DAY).for_each(|_| clock.handle("TICK"));
        clock.handle(press);
    }
    let Clock { alarm, shown, .. } = clock.data();
    let steps = clock.trace().into_iter().chain(alarm.trace()).map(ToString::to_string);
    Ok(shown.iter().cloned().chain(steps).collect())
}

#[allow(dead_code, reason = "unused in the test that includes this file")]
fn main() -> Result<(), Box<dyn Error>> {
    days()?.iter().for_each(|line| println!("{line}"));
    Ok(())
}
