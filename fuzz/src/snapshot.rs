//! Fuzzes statechart snapshots: each is restored, run and saved again.

use rumormill_charts::{Builder, Chart, Machine, Snapshot, State};

/// Restores a machine from the input, and runs it.
///
/// # Panics
/// When a restored machine does not round-trip through its own snapshot, or running it panics.
pub fn snapshot(bytes: &[u8]) {
    let Ok(snapshot) = postcard::from_bytes::<Snapshot<u32, u32>>(bytes) else { return };
    let chart = chart();
    let Ok(mut machine) = Machine::restore(&chart, snapshot) else { return };
    let again = machine.snapshot();
    assert_eq!(Machine::restore(&chart, again.clone()).map(|machine| machine.snapshot()), Ok(again));
    for signal in SIGNALS {
        let _ = machine.post(signal);
        machine.step();
        if let Some(due) = machine.due() {
            machine.advance(due);
        }
    }
}

/// Returns the seed corpus: snapshots of a running machine.
#[must_use]
pub fn samples() -> Vec<Vec<u8>> {
    let mut machine = Machine::start(&chart(), 0);
    let mut samples = Vec::new();
    for signal in SIGNALS {
        let _ = machine.post(signal);
        samples.extend(postcard::to_vec(&machine.snapshot()));
        machine.run();
        samples.extend(postcard::to_vec(&machine.snapshot()));
    }
    samples.sort();
    samples.dedup();
    samples
}

const SIGNALS: [&str; 6] = ["WORK", "LATER", "ON", "REST", "WORK", "NOW"];

/// A chart with a region, history, a timer and deferred events.
pub(crate) fn chart() -> Chart<u32, u32> {
    let side = Chart::build("side")
        .state(State::new("first").on("ON").go("second"))
        .state(State::new("second").ends())
        .begin("first")
        .unwrap_or_else(|error| panic!("the chart is invalid: {error}"));
    let work = State::new("work").enter(|cx| _ = cx.every(SECOND, SECOND, "ON")).region(side).on("REST").go("rest");
    let work = work.on("LATER").hook(|cx, event| _ = cx.defer(event.clone()));
    let rest = State::new("rest").on("WORK").go_back_deep("work").on("NOW").hook(|cx, _| _ = cx.recall());
    let states = [work, rest, State::new("begin").on("WORK").go("work")];
    let chart = states.into_iter().fold(Chart::build("chart"), Builder::state).begin("begin");
    chart.unwrap_or_else(|error| panic!("the chart is invalid: {error}"))
}

const SECOND: std::time::Duration = std::time::Duration::from_secs(1);
