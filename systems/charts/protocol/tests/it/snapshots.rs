//! A machine restored from a snapshot taken at any point behaves as if it had never stopped.

use std::time::Duration;

use proptest::prelude::*;
use rumormill_charts::{Chart, Cx, Event, Machine, Snapshot, SnapshotError, State, TimerId};
use rumormill_core::Instant;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
struct Notes {
    count: u32,
    timer: Option<TimerId>,
}

type Here<'a> = Cx<'a, Notes, u32>;

fn count(cx: &mut Here<'_>) {
    cx.data.count += 1;
}

/// Returns a chart with regions, history, timers, deferred events, final states and outgoing events.
fn chart() -> Chart<Notes, u32> {
    let side = |name, [first, second, last]: [&'static str; 3], signal| {
        let first = State::new(first).enter(count).on(signal).go(second);
        let second = State::new(second).on(signal).go(last).on("BEAT").hook(|cx: &mut Here<'_>, _| cx.data.count += 1);
        Chart::build(name).state(first).state(second).state(State::new(last).ends()).begin(match name {
            "left" => "l1",
            _ => "r1",
        })
    };
    let set = |cx: &mut Here<'_>, event: &Event<u32>| {
        let span = Duration::from_millis(100 + u64::from(event.payload));
        cx.data.timer = cx.every(span, span, Event::new("BEAT", event.payload)).ok().or(cx.data.timer);
    };
    let cancel = |cx: &mut Here<'_>, _: &Event<u32>| _ = cx.data.timer.take().map(|timer| cx.cancel(timer));
    let work = State::new("work").initial("easy").exit(count).on("REST").go("rest").on("SET").hook(set);
    let work = work.on("CANCEL").hook(cancel).on("BEAT").hook(|cx, event| _ = cx.transmit("beats", event.clone()));
    let easy = State::new("easy").within("work").on("L").go("both");
    let both = State::new("both").within("work").enter(count);
    let both = both.region(side("left", ["l1", "l2", "l3"], "L").unwrap());
    let both = both.region(side("right", ["r1", "r2", "r3"], "R").unwrap()).on("done.state.both").go("easy");
    let rest = State::new("rest").on("BACK").go_back("work").on("BACK_DEEP").go_back_deep("work");
    let rest = rest.on("L").hook(|cx, event| _ = cx.defer(event.clone())).on("R").hook(|cx, _| _ = cx.recall());
    let rest = rest.on("BEAT").hook(|cx, event| _ = cx.post_first(Event::new("R", event.payload)));
    [work, easy, both, rest]
        .into_iter()
        .fold(Chart::build("chart"), rumormill_charts::Builder::state)
        .begin("work")
        .unwrap()
}

/// An operation on a machine.
#[derive(Clone, Debug)]
enum Act {
    Post(&'static str, u32),
    Step,
    Run,
    Advance(u64),
    Take,
}

fn acts() -> impl Strategy<Value = Vec<Act>> {
    let signals = vec!["L", "L", "R", "R", "REST", "BACK", "BACK_DEEP", "BACK_DEEP", "SET", "CANCEL", "ELSE"];
    let act = prop_oneof![
        5 => (prop::sample::select(signals), 0..50u32).prop_map(|(signal, payload)| Act::Post(signal, payload)),
        3 => Just(Act::Step),
        2 => Just(Act::Run),
        2 => (0..300u64).prop_map(Act::Advance),
        1 => Just(Act::Take),
    ];
    prop::collection::vec(act, 0..60)
}

/// Applies the operations, and returns the transmitted events.
fn act(machine: &mut Machine<Notes, u32>, acts: &[Act], now: &mut Instant) -> Vec<(String, Event<u32>)> {
    let mut sent = Vec::new();
    for act in acts {
        match act {
            Act::Post(signal, payload) => machine.post(Event::new(*signal, *payload)).unwrap(),
            Act::Step => _ = machine.step(),
            Act::Run => machine.run(),
            Act::Advance(span) => {
                *now = *now + Duration::from_millis(*span);
                machine.advance(*now);
            }
            Act::Take => sent.extend(machine.take_sent()),
        }
    }
    sent
}

proptest! {
    #[test]
    fn a_restored_machine_behaves_like_the_original(before in acts(), after in acts()) {
        let (chart, mut now) = (chart(), Instant::ZERO);
        let mut machine = Machine::named(&chart, "it", Notes::default());
        act(&mut machine, &before, &mut now);
        let text = serde_json::to_string(&machine.snapshot()).unwrap();
        let mut restored = Machine::restore(&chart, serde_json::from_str(&text).unwrap()).unwrap();
        machine.clear();
        let mut later = now;
        prop_assert_eq!(act(&mut machine, &after, &mut now), act(&mut restored, &after, &mut later));
        prop_assert_eq!(machine.spy().collect::<Vec<_>>(), restored.spy().collect::<Vec<_>>());
        prop_assert_eq!(machine.trace(), restored.trace());
        prop_assert_eq!(machine.snapshot(), restored.snapshot());
    }

    /// A corrupt snapshot is either rejected or yields a machine that runs without panicking.
    #[test]
    fn a_corrupt_snapshot_does_not_cause_a_panic(before in acts(), after in acts(), at: prop::sample::Index, with: prop::sample::Index) {
        let (chart, mut now) = (chart(), Instant::ZERO);
        let mut machine = Machine::named(&chart, "it", Notes::default());
        act(&mut machine, &before, &mut now);
        let mut snapshot = serde_json::to_value(machine.snapshot()).unwrap();
        let mut leaves = Vec::new();
        gather(&mut snapshot, &mut leaves);
        let values: Vec<Value> = leaves.iter().map(|leaf| (**leaf).clone()).chain([json!(u64::MAX), json!(0)]).collect();
        let count = leaves.len();
        *leaves[at.index(count)] = with.get(&values).clone();
        let restored = serde_json::from_value(snapshot).ok().and_then(|snapshot| Machine::restore(&chart, snapshot).ok());
        if let Some(mut machine) = restored {
            // Do not advance the time, because a corrupt timer may fire every nanosecond.
            let after: Vec<Act> = after.into_iter().filter(|act| !matches!(act, Act::Advance(_))).collect();
            act(&mut machine, &after, &mut now);
        }
    }
}

/// Collects the leaves of a JSON value.
fn gather<'a>(value: &'a mut Value, leaves: &mut Vec<&'a mut Value>) {
    match value {
        Value::Array(inner) => inner.iter_mut().for_each(|value| gather(value, leaves)),
        Value::Object(inner) => inner.values_mut().for_each(|value| gather(value, leaves)),
        leaf => leaves.push(leaf),
    }
}

#[test]
fn restoring_at_a_different_time_preserves_the_remaining_timer_delay() {
    let chart = chart();
    let mut machine = Machine::start(&chart, Notes::default());
    machine.handle(Event::new("SET", 0));
    machine.advance(Instant::ZERO + Duration::from_millis(60));
    let elsewhere = Instant::ZERO + Duration::from_secs(7);
    let restored = Machine::restore(&chart, machine.snapshot().at(elsewhere)).unwrap();
    assert_eq!(restored.due(), Some(elsewhere + Duration::from_millis(40)));
}

#[test]
fn restoring_into_a_mismatched_chart_reports_the_reason() {
    let refused =
        |chart: &Chart<(), ()>, snapshot: &Snapshot<(), ()>| Machine::restore(chart, snapshot.clone()).unwrap_err();
    let one = |name, state| Chart::build(name).state(State::new(state)).begin(state).unwrap();
    let snapshot = Machine::start(&one("lamp", "off"), ()).snapshot();
    assert_eq!(
        refused(&one("door", "off"), &snapshot).to_string(),
        "the snapshot is of the chart \"lamp\", and this is \"door\""
    );
    assert_eq!(refused(&one("lamp", "dark"), &snapshot), SnapshotError::Missing("off".into()));
    let deeper = Chart::build("lamp").state(State::new("off").initial("cold")).state(State::new("cold").within("off"));
    let passed = SnapshotError::Passed { state: "off", initial: "cold" };
    assert_eq!(refused(&deeper.begin("off").unwrap(), &snapshot), passed);
    let wider = Chart::build("lamp").state(State::new("off").region(one("side", "a"))).begin("off").unwrap();
    assert_eq!(refused(&wider, &snapshot), SnapshotError::Regions("off"));
}
