//! Simulator and statechart snapshots from an earlier release resume with unchanged behavior.

use std::fs;
use std::time::Duration;

use rumormill::core::{Instant, Launch as _, Outcome, Parameters, Value};
use rumormill::protocols::Flood;
use rumormill::sim::Simulation;
use rumormill_charts::{Chart, Cx, Event, Machine, Snapshot, State};

use crate::fixture;

fn load(name: &str, format: u8, threads: u32) -> Simulation<Flood> {
    let bytes = fs::read(fixture::path(name)).unwrap();
    assert_eq!(bytes[0], format, "the format version");
    let values = [("peers", Value::Count(6)), ("messages", Value::PerPeer([2; 6].into()))];
    let parameters = Parameters(values.map(|(name, value)| (name.into(), value)).into());
    Simulation::load(Flood::config(&parameters).unwrap(), &bytes, threads).unwrap()
}

#[test]
fn a_simulator_snapshot_resumes_to_the_same_digest() {
    for threads in [1, 2] {
        let mut simulation = load("flood.snapshot", 2, threads);
        assert_eq!(simulation.now(), Instant::ZERO + Duration::from_millis(60));
        assert_eq!((simulation.is_up(1), simulation.is_up(2)), (true, false));
        assert_eq!(simulation.state(1).unwrap().held().len(), 10);
        let report = simulation.run();
        assert_eq!(
            (report.outcome, report.digest.to_string()),
            (Outcome::Completed, "ba5556f4ff0ab7b14e96324ace2a4b45".into())
        );
        assert!((1..=6).all(|peer| simulation.state(peer).unwrap().held().len() == 12));
    }
}

#[test]
fn v3_simulator_snapshot_resumes_to_completion() {
    let mut simulation = load("flood-3.snapshot", 3, 1);
    assert_eq!(simulation.run().outcome, Outcome::Completed);
    assert!((1..=6).all(|peer| simulation.state(peer).unwrap().held().len() == 12));
}

#[test]
fn v4_simulator_snapshot_preserves_held_messages() {
    let mut simulation = load("flood-4.snapshot", 4, 1);
    let report = simulation.run();
    assert!(report.outcome == Outcome::Completed && report.virtual_time.as_secs_f64() > 9.0, "{report:?}");
}

#[test]
fn old_counterexample_still_reproduces_violation() {
    let failure = rumormill::sim::testing::replay::<Flood>(fixture::path("counterexample.json")).unwrap_err();
    assert!(failure.to_string().contains("property eventual_delivery was violated"), "{failure}");
}

/// Builds the fixture's chart, with a region, a history state, a periodic timer, and deferred and outgoing events.
fn oven() -> Chart<u32, u32> {
    let lamp = Chart::build("lamp").state(State::new("dark").on("LIGHT").go("lit")).state(State::new("lit"));
    let start_timer = |cx: &mut Cx<'_, u32, u32>, event: &Event<u32>| {
        cx.every(Duration::from_secs(1), Duration::from_secs(1), Event::new("TICK", event.payload)).unwrap();
        cx.transmit("kitchen", Event::new("STARTED", event.payload)).unwrap();
    };
    let open = State::new("open").region(lamp.begin("dark").unwrap()).on("CLOSE").go_back_deep("closed");
    let closed = State::new("closed").initial("idle").on("OPEN").go("open");
    Chart::build("oven")
        .state(closed.on("TICK").hook(|cx, event| *cx.data += event.payload))
        .state(State::new("idle").within("closed").on("BAKE").run(start_timer).go("baking"))
        .state(State::new("baking").within("closed").on("RECALL").hook(|cx, _| assert!(cx.recall().unwrap())))
        .state(open.on("TICK").hook(|cx, event| cx.defer(event.clone()).unwrap()))
        .begin("closed")
        .unwrap()
}

#[test]
fn a_chart_snapshot_is_restored_from_json_and_from_postcard() {
    let json: Snapshot<u32, u32> = serde_json::from_str(&fixture::text("chart.json")).unwrap();
    let binary: Snapshot<u32, u32> = postcard::from_bytes(&fs::read(fixture::path("chart.postcard")).unwrap()).unwrap();
    assert_eq!(json, binary);

    let mut oven = Machine::restore(&oven(), json).unwrap();
    assert_eq!((oven.name(), oven.state(), *oven.data()), ("left oven", "open", 5));
    assert!(oven.is_in("lit"));
    assert_eq!(oven.take_sent(), [("kitchen".into(), Event::new("STARTED", 5))]);
    oven.run();
    assert_eq!(oven.state(), "baking", "the queued CLOSE returns to the history state");
    oven.handle(Event::new("RECALL", 0));
    oven.run();
    assert_eq!(*oven.data(), 10, "the deferred TICK");
    assert_eq!(oven.due(), Some(Instant::ZERO + Duration::from_secs(3)));
}
