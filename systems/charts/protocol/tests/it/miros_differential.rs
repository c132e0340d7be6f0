//! Differential test against Python's miros: random charts produce identical spy logs and traces.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::io::Write as _;
use std::path::Path;
use std::process::{Command, Stdio};

use rumormill_charts::{Answer, Chart, Cx, Event, LINES_MAX, Machine, State, To};
use rumormill_core::Rng;
use serde_json::{Value, json};

const CHARTS: u64 = 300;
const EVENTS: usize = 50;
const DEPTH_MAX: usize = 6;
const STATES_MAX: usize = 12;

/// Generates a random chart, as JSON that both implementations read.
fn draw(rng: &mut Rng) -> Value {
    let count = 1 + rng.below(STATES_MAX as u64) as usize;
    let (mut states, mut depths): (Vec<Value>, Vec<usize>) = (Vec::new(), Vec::new());
    for nth in 0..count {
        let parent = (nth > 0 && rng.chance(0.8)).then(|| rng.below(nth as u64) as usize);
        let parent = parent.filter(|&parent| depths[parent] + 1 < DEPTH_MAX);
        depths.push(parent.map_or(0, |parent| depths[parent] + 1));
        let parent = parent.map(|parent| format!("s{parent}"));
        let (entry, exit) = (rng.chance(0.7), rng.chance(0.6));
        states
            .push(json!({"name": format!("s{nth}"), "parent": parent, "entry": entry, "exit": exit, "initial": null}));
    }
    for nth in 0..count {
        let inner: Vec<usize> = (nth + 1..count).filter(|&other| lies_in(&states, other, nth)).collect();
        if let Some(&initial) = rng.choose(&inner).filter(|_| rng.chance(0.5)) {
            states[nth]["initial"] = format!("s{initial}").into();
        }
    }
    let mut rules = Vec::new();
    let start = rng.below(count as u64);
    // Make every state reachable from the initial one.
    rules.extend((0..count).map(|to| rule(start, &format!("TO{to}"), "go", &format!("s{to}"))));
    let mut taken = BTreeSet::new();
    for _ in 0..3 * count {
        let (state, signal) = (rng.below(count as u64), format!("E{}", rng.below(6)));
        if taken.insert((state, signal.clone())) {
            let does =
                *rng.choose(&["go", "go", "go", "go", "hook", "refuse", "defer", "recall", "fifo", "lifo"]).unwrap();
            let to = match does {
                "go" => format!("s{}", rng.below(count as u64)),
                _ => format!("TO{}", rng.below(count as u64)),
            };
            rules.push(rule(state, &signal, does, &to));
        }
    }
    let signals = |rng: &mut Rng| match rng.below(3) {
        0 => format!("TO{}", rng.below(count as u64)),
        _ => format!("E{}", rng.below(7)),
    };
    let events: Vec<String> = (0..EVENTS).map(|_| signals(rng)).collect();
    json!({"states": states, "on": rules, "start": format!("s{start}"), "events": events})
}

fn rule(state: u64, signal: &str, does: &str, to: &str) -> Value {
    json!({"state": format!("s{state}"), "signal": signal, "does": does, "to": to})
}

fn lies_in(states: &[Value], mut at: usize, outer: usize) -> bool {
    while let Some(parent) = states[at]["parent"].as_str() {
        at = parent[1..].parse().unwrap();
        if at == outer {
            return true;
        }
    }
    false
}

/// Leaks a name, because charts need static strings.
fn word(value: &Value) -> &'static str {
    String::leak(value.as_str().unwrap().to_string())
}

/// Builds the chart with rules, or with handler functions if `is_flat` is set.
fn declare(chart: &Value, is_flat: bool) -> Chart<()> {
    let mut builder = Chart::build("chart");
    for about in chart["states"].as_array().unwrap() {
        let mut state = State::new(word(&about["name"]));
        if about["parent"].is_string() {
            state = state.within(word(&about["parent"]));
        }
        if about["initial"].is_string() {
            state = state.initial(word(&about["initial"]));
        }
        if about["entry"] == true {
            state = state.enter(|_| ());
        }
        if about["exit"] == true {
            state = state.exit(|_| ());
        }
        let rules = chart["on"].as_array().unwrap().iter().filter(|rule| rule["state"] == about["name"]);
        if is_flat {
            let each: Vec<Value> = rules.cloned().collect();
            let names = chart["states"].as_array().unwrap();
            let targets: [_; STATES_MAX] = std::array::from_fn(|nth| word(&names[nth % names.len()]["name"]));
            builder =
                builder.state(state.handle(targets, move |cx, event, targets| answer(&each, cx, event, &targets)));
            continue;
        }
        for rule in rules {
            let (on, to) = (state.on(word(&rule["signal"])), word(&rule["to"]));
            state = match rule["does"].as_str().unwrap() {
                "go" => on.go(to),
                "refuse" => on.when(|(), _| false).go("s0"),
                "hook" => on.hook(|_, _| ()),
                "defer" => on.hook(|cx: &mut Cx<'_, ()>, event: &Event| cx.defer(event.clone()).unwrap()),
                "recall" => on.hook(|cx, _| _ = cx.recall().unwrap()),
                "fifo" => on.hook(move |cx, _| cx.post(to).unwrap()),
                "lifo" => on.hook(move |cx, _| cx.post_first(to).unwrap()),
                other => panic!("{other}"),
            };
        }
        builder = builder.state(state);
    }
    builder.begin(word(&chart["start"])).unwrap()
}

/// A state handler function that interprets the state's JSON rules.
fn answer(rules: &[Value], cx: &mut Cx<'_, ()>, event: &Event, targets: &[To]) -> Answer {
    let Some(rule) = rules.iter().find(|rule| rule["signal"] == *event.signal) else { return Answer::Super };
    match rule["does"].as_str().unwrap() {
        "go" => return Answer::Trans(targets[rule["to"].as_str().unwrap()[1..].parse::<usize>().unwrap()]),
        "refuse" => return Answer::Unhandled,
        "hook" => {}
        "defer" => cx.defer(event.clone()).unwrap(),
        "recall" => _ = cx.recall().unwrap(),
        "fifo" => cx.post(word(&rule["to"])).unwrap(),
        "lifo" => cx.post_first(word(&rule["to"])).unwrap(),
        other => panic!("{other}"),
    }
    Answer::Handled
}

fn run(chart: &Value, is_flat: bool) -> Value {
    let declared = declare(chart, is_flat);
    let mut machine = Machine::start(&declared, ());
    for event in chart["events"].as_array().unwrap() {
        machine.post(word(event)).unwrap();
        machine.run();
    }
    let trace: Vec<String> = machine.trace().iter().map(ToString::to_string).collect();
    json!({"spy": machine.spy().collect::<Vec<_>>(), "trace": trace, "state": machine.state()})
}

#[test]
fn behavior_is_independent_of_handler_style_and_instrumentation() {
    for seed in 0..CHARTS {
        let chart = draw(&mut Rng::new(seed));
        let told = run(&chart, false);
        assert_eq!(run(&chart, true), told, "seed {seed}: {chart}");
        for is_flat in [false, true] {
            let mut machine = Machine::start(&declare(&chart, is_flat), ());
            machine.instrument(false);
            chart["events"].as_array().unwrap().iter().for_each(|event| machine.handle(word(event)));
            assert_eq!(machine.state(), told["state"], "seed {seed}: {chart}");
        }
    }
}

/// The two-state example of miros's networking guide. The expected lines come from miros 4.2.1.
#[test]
fn guide_example_output_matches_miros() {
    fn outer(_: &mut Cx<'_, ()>, event: &Event, [inner]: [To; 1]) -> Answer {
        match &*event.signal {
            "to_inner" | "other_to_inner" => Answer::Trans(inner),
            _ => Answer::Super,
        }
    }
    fn inner(_: &mut Cx<'_, ()>, event: &Event, [outer]: [To; 1]) -> Answer {
        match &*event.signal {
            "to_outer" | "other_to_outer" => Answer::Trans(outer),
            "other_to_inner" => Answer::Handled,
            _ => Answer::Super,
        }
    }
    let chart = Chart::build("node").state(State::new("outer").enter(|_| ()).handle(["inner"], outer));
    let chart = chart.state(State::new("inner").within("outer").enter(|_| ()).handle(["outer"], inner));
    let mut node = Machine::start(&chart.begin("outer").unwrap(), ());
    ["to_inner", "other_to_inner", "to_outer", "to_outer"].into_iter().for_each(|event| node.handle(event));
    let theirs = "START|SEARCH_FOR_SUPER_SIGNAL:outer|ENTRY_SIGNAL:outer|INIT_SIGNAL:outer|<- Queued:(0) Deferred:(0)|\
        to_inner:outer|SEARCH_FOR_SUPER_SIGNAL:inner|ENTRY_SIGNAL:inner|INIT_SIGNAL:inner|<- Queued:(0) Deferred:(0)|\
        other_to_inner:inner|other_to_inner:inner:HOOK|<- Queued:(0) Deferred:(0)|\
        to_outer:inner|SEARCH_FOR_SUPER_SIGNAL:outer|SEARCH_FOR_SUPER_SIGNAL:inner|EXIT_SIGNAL:inner|INIT_SIGNAL:outer|\
        <- Queued:(0) Deferred:(0)|to_outer:outer|<- Queued:(0) Deferred:(0)";
    assert_eq!(node.spy().collect::<Vec<_>>().join("|"), theirs);
    let trace: Vec<String> = node.trace().iter().map(ToString::to_string).collect();
    assert_eq!(
        trace,
        ["start_at() top->outer", "to_inner() outer->inner", "to_outer() inner->outer"]
            .map(|step| format!("[node] e->{step}"))
    );
}

#[test]
fn random_charts_behave_as_in_miros() {
    let python = rumormill_test_kit::installed("miros/bin/python");
    let charts: Vec<Value> = (0..CHARTS).map(|seed| draw(&mut Rng::new(seed))).collect();
    let mut input = String::new();
    charts.iter().for_each(|chart| writeln!(input, "{chart}").unwrap());
    let oracle = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/oracle.py");
    let mut child = Command::new(python).arg(oracle).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let mut stdin = child.stdin.take().unwrap();
    let writing = std::thread::spawn(move || stdin.write_all(input.as_bytes()));
    let output = child.wait_with_output().unwrap();
    writing.join().unwrap().unwrap();
    let theirs = String::from_utf8(output.stdout).unwrap();
    assert_eq!(theirs.lines().count() as u64, CHARTS);
    for ((seed, chart), theirs) in charts.iter().enumerate().zip(theirs.lines()) {
        let (ours, theirs): (Value, Value) = (run(chart, false), serde_json::from_str(theirs).unwrap());
        for part in ["spy", "trace"] {
            let lines = |of: &Value| of[part].as_array().unwrap().clone();
            let (ours, theirs) = (lines(&ours), lines(&theirs));
            let first = (0..ours.len().max(theirs.len())).find(|&nth| ours.get(nth) != theirs.get(nth));
            let around = |lines: &[Value], nth: usize| {
                lines[nth.saturating_sub(12).min(lines.len())..].iter().take(14).cloned().collect::<Vec<_>>()
            };
            if let Some(nth) = first {
                panic!(
                    "seed {seed}, {part} line {nth}: {chart}\nours   {:?}\ntheirs {:?}",
                    around(&ours, nth),
                    around(&theirs, nth)
                );
            }
            assert!(ours.len() <= LINES_MAX);
        }
        assert_eq!(ours["state"], theirs["state"], "seed {seed}");
    }
}
