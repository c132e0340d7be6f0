//! SCXML conformance: ports of the applicable tests in the W3C implementation report, under their original numbers.
//! `EXCLUDED` gives the reason for omitting each of the rest.
//!
//! Two behaviors follow Samek rather than SCXML. A transition's action runs before any state is exited, not between
//! exit and entry. A state that contains the target is not exited unless the transition requests it.

use std::collections::BTreeSet;
use std::time::Duration;

use rumormill_charts::{Builder, Chart, Cx, Event, Machine, State};
use rumormill_core::Instant;

/// The actions that ran, in order.
type Log = Vec<String>;

/// The numbers of the W3C tests that do not apply, by reason.
const EXCLUDED: [(&str, &str); 12] = [
    (
        "data, conditions and actions are Rust here: no data model, no script, no system variables",
        "147 148 149 150 151 152 153 155 156 159 172 173 174 175 176 178 179 183 210 277 278 279 280 286 287 294 298 301 302 303 304
         307 309 310 311 312 313 314 319 321 322 323 324 325 326 329 330 331 332 333 335 337 342 343 344 346 444 445 446 448 449 451
         452 453 456 457 459 460 487 488 525 527 528 529 550 551 552 557 558 560 561 562 569 578",
    ),
    (
        "machines do not invoke each other: they communicate over a bus",
        "187 215 216 220 223 224 225 226 228 229 230 232 233 234 235 236 237 239 240 241 242 243 244 245 247 250 252 253 276 338 339
         347 422 530 554",
    ),
    (
        "events for others have topics: no targets, no I/O processors",
        "190 191 192 193 194 198 199 200 201 205 336 348 349 350 351 352 354 495 496 500 501 509 510 518 519 520 521 522 531 532 534
         553 567 577",
    ),
    ("an error is a value, and not an event", "376 378 401 402"),
    ("a rule is for one signal, by its whole name", "399"),
    ("there are no eventless transitions", "419"),
    ("initial states are explicit, and initial transitions have no actions", "355 412 579"),
    ("transitions do not cross the border of a region", "403c 413 504 533 576"),
    ("each region processes an event to completion before the next region receives it", "405"),
    ("actions cannot query the active states", "409 411"),
    ("entry and exit actions do not see the event", "318"),
    ("history is a kind of transition, not a pseudostate", "580"),
];

/// The size of the suite: 159 mandatory automatic tests, 8 manual ones and 33 optional ones.
const SUITE: usize = 159 + 8 + 33;

#[test]
fn every_w3c_test_is_ported_or_excluded_with_a_reason() {
    let here = include_str!("scxml.rs").lines().filter_map(|line| line.strip_prefix("fn w3c_")?.split('_').next());
    let left_out = EXCLUDED.iter().flat_map(|(_, numbers)| numbers.split_whitespace());
    let all: Vec<&str> = here.chain(left_out).collect();
    assert_eq!(all.iter().collect::<BTreeSet<_>>().len(), all.len(), "a test is listed twice");
    assert_eq!(all.len(), SUITE);
}

/// Returns a state that logs its entries and exits.
fn state(name: &'static str) -> State<Log> {
    State::new(name).enter(move |cx| note(cx, name)).exit(move |cx| cx.data.push(format!("-{name}")))
}

fn note(cx: &mut Cx<'_, Log>, what: &str) {
    cx.data.push(what.into());
}

fn log_event(cx: &mut Cx<'_, Log>, event: &Event) {
    note(cx, &event.signal);
}

/// An action that must not run.
fn never(_: &mut Cx<'_, Log>, event: &Event) {
    panic!("{} came here", event.signal);
}

fn chart<const N: usize>(start: &'static str, states: [State<Log>; N]) -> Chart<Log> {
    states.into_iter().fold(Chart::build("chart"), Builder::state).begin(start).unwrap()
}

/// Returns a region that goes from its initial state `{name}1` to its final state `{name}2` on `signal`.
fn region(name: &'static str, signal: &'static str) -> Chart<Log> {
    let [first, last] = ["1", "2"].map(|nth| &*String::leak(format!("{name}{nth}")));
    Chart::build(name).state(state(first).on(signal).go(last)).state(state(last).ends()).begin(first).unwrap()
}

/// Starts a machine and handles `events`. Returns its log and the state that it ends up in.
fn run(chart: &Chart<Log>, events: &[&'static str]) -> (Log, &'static str) {
    let mut machine = Machine::start(chart, Log::new());
    machine.run();
    for event in events {
        machine.handle(*event);
    }
    (machine.data().clone(), machine.state())
}

#[test]
fn w3c_144_raised_events_are_processed_in_order() {
    let raise = |cx: &mut Cx<'_, Log>| ["foo", "bar"].into_iter().for_each(|signal| cx.post(signal).unwrap());
    let s0 = State::new("s0").enter(raise).on("foo").hook(log_event).on("bar").hook(log_event);
    assert_eq!(run(&chart("s0", [s0]), &[]).0, ["foo", "bar"]);
}

#[test]
fn w3c_158_an_action_executes_sequentially() {
    let both = |cx: &mut Cx<'_, Log>, _: &Event| ["1", "2"].into_iter().for_each(|signal| cx.post(signal).unwrap());
    let s0 = State::new("s0").on("go").hook(both).on("1").hook(log_event).on("2").hook(log_event);
    assert_eq!(run(&chart("s0", [s0]), &["go"]).0, ["1", "2"]);
}

/// Starts a machine whose entry action sets timers, and returns the events that fire within a second.
fn timed(set: impl Fn(&mut Cx<'_, Log>) + Send + Sync + 'static) -> Log {
    let s0 = State::new("s0").enter(set).on("event1").hook(log_event).on("event2").hook(log_event);
    let mut machine = Machine::start(&chart("s0", [s0]), Log::new());
    machine.advance(Instant::ZERO + Duration::from_secs(1));
    machine.data().clone()
}

#[test]
fn w3c_185_delayed_events_fire_in_time_order() {
    let set = |cx: &mut Cx<'_, Log>| {
        cx.after(Duration::from_millis(500), "event2").unwrap();
        cx.after(Duration::from_millis(100), "event1").unwrap();
    };
    assert_eq!(timed(set), ["event1", "event2"]);
}

#[test]
fn w3c_186_a_delayed_event_keeps_its_original_payload() {
    let set = |cx: &mut Cx<'_, u32, u32>| {
        cx.after(Duration::from_millis(1), Event::new("event1", *cx.data)).unwrap();
        *cx.data += 1;
    };
    let s0 = State::new("s0")
        .enter(set)
        .on("event1")
        .hook(|cx, event: &Event<u32>| *cx.data = 10 * *cx.data + event.payload);
    let mut machine = Machine::start(&Chart::build("s0").state(s0).begin("s0").unwrap(), 1);
    machine.advance(Instant::ZERO + Duration::from_secs(1));
    assert_eq!(*machine.data(), 21);
}

#[test]
fn w3c_189_internal_events_precede_queued_events() {
    let both = |cx: &mut Cx<'_, Log>, _: &Event| {
        cx.post("external").unwrap();
        cx.post_first("internal").unwrap();
    };
    let s0 = State::new("s0").on("go").hook(both).on("external").hook(log_event).on("internal").hook(log_event);
    assert_eq!(run(&chart("s0", [s0]), &["go"]).0, ["internal", "external"]);
}

#[test]
fn w3c_207_timer_cancellation_is_per_machine() {
    let set = |cx: &mut Cx<'_, Log>| _ = cx.after(Duration::from_millis(1), "foo").unwrap();
    let s0 = State::new("s0").enter(set).on("foo").hook(log_event).on("cancel").hook(|cx, _| _ = cx.cancel_all("foo"));
    let chart = chart("s0", [s0]);
    let [mut one, mut other] = [(); 2].map(|()| Machine::start(&chart, Log::new()));
    one.handle("cancel");
    [&mut one, &mut other].into_iter().for_each(|machine| machine.advance(Instant::ZERO + Duration::from_secs(1)));
    assert_eq!((one.data().len(), other.data().len()), (0, 1));
}

#[test]
fn w3c_208_a_canceled_timer_does_not_fire() {
    let set = |cx: &mut Cx<'_, Log>| {
        let first = cx.after(Duration::from_millis(100), "event1").unwrap();
        cx.after(Duration::from_millis(200), "event2").unwrap();
        assert!(cx.cancel(first));
    };
    assert_eq!(timed(set), ["event2"]);
}

#[test]
fn w3c_364_entering_a_state_enters_its_initial_substate() {
    let states = [
        state("s0").initial("s01"),
        state("s01").within("s0").initial("s0112"),
        state("s011").within("s01"),
        state("s0112").within("s011"),
    ];
    assert_eq!(run(&chart("s0", states), &[]), (["s0", "s01", "s011", "s0112"].map(String::from).to_vec(), "s0112"));
}

#[test]
fn w3c_372_completion_event_follows_final_state_entry() {
    let last = State::new("last").within("s0").enter(|cx| note(cx, "entered")).exit(|cx| note(cx, "left")).ends();
    let s0 = State::new("s0").initial("last").on("done.state.s0").run(log_event).go("over");
    assert_eq!(run(&chart("s0", [s0, last, State::new("over")]), &[]).0, ["entered", "done.state.s0", "left"]);
}

#[test]
fn w3c_375_events_raised_on_entry_keep_their_order() {
    let raise = |cx: &mut Cx<'_, Log>| ["1", "2"].into_iter().for_each(|signal| cx.post(signal).unwrap());
    let s1 = State::new("s1").enter(raise).on("1").hook(log_event).on("2").hook(log_event);
    assert_eq!(run(&chart("s0", [State::new("s0").on("go").go("s1"), s1]), &["go"]).0, ["1", "2"]);
}

#[test]
fn w3c_377_events_raised_on_exit_keep_their_order() {
    let raise = |cx: &mut Cx<'_, Log>| ["1", "2"].into_iter().for_each(|signal| cx.post(signal).unwrap());
    let s1 = State::new("s1").on("1").hook(log_event).on("2").hook(log_event);
    assert_eq!(run(&chart("s0", [State::new("s0").exit(raise).on("go").go("s1"), s1]), &["go"]).0, ["1", "2"]);
}

/// Returns a chart with two levels of substates in `s0`, and a state `s1` with history transitions to it.
fn history_chart() -> Chart<Log> {
    let s0 = State::new("s0").initial("s01").on("to s012").go("s012").on("to s022").go("s022").on("leave").go("s1");
    let pair = |name, first| State::new(name).within("s0").initial(first);
    let inner = |name, around| state(name).within(around);
    let s1 = State::new("s1").on("back").go_back("s0").on("back deep").go_back_deep("s0");
    let [s01, s02] = [pair("s01", "s011"), pair("s02", "s021")];
    let [s011, s012] = [inner("s011", "s01"), inner("s012", "s01")];
    chart("s1", [s0, s01, s02, s011, s012, inner("s021", "s02"), inner("s022", "s02"), s1])
}

#[test]
fn w3c_387_an_empty_history_enters_the_initial_state() {
    assert_eq!(run(&history_chart(), &["back"]).1, "s011");
    assert_eq!(run(&history_chart(), &["back deep"]).1, "s011");
}

#[test]
fn w3c_388_history_restores_the_last_active_state() {
    let there = |state, back| run(&history_chart(), &["back", state, "leave", back]).1;
    assert_eq!((there("to s012", "back deep"), there("to s012", "back")), ("s012", "s011"));
    assert_eq!((there("to s022", "back deep"), there("to s022", "back")), ("s022", "s021"));
    assert_eq!(
        run(&history_chart(), &["back", "to s022", "leave", "back", "leave", "back deep"]).1,
        "s021",
        "the last time counts"
    );
}

#[test]
fn w3c_396_an_action_sees_the_name_of_its_event() {
    assert_eq!(run(&chart("s0", [State::new("s0").on("foo").hook(log_event)]), &["foo", "bar"]).0, ["foo"]);
}

#[test]
fn w3c_403a_the_first_enabled_rule_of_the_innermost_state_wins() {
    let s0 = State::new("s0").initial("s01").on("event1").hook(never).on("event2").go("pass");
    let s01 = State::new("s01").within("s0").on("event1").go("s02").on("event1").hook(never);
    let s02 = State::new("s02").within("s0").on("event2").when(|_, _| false).hook(never);
    assert_eq!(run(&chart("s0", [s0, s01, s02, State::new("pass")]), &["event1", "event2"]).1, "pass");
}

#[test]
fn w3c_403b_unhandled_event_propagates_to_parent_once() {
    let p0 =
        State::new("p0").within("s0").region(region("a", "A")).region(region("b", "B")).on("event1").hook(log_event);
    let s0 = State::new("s0").initial("p0").on("event1").hook(never);
    let (log, _) = run(&chart("s0", [s0, p0]), &["event1"]);
    assert_eq!(log, ["a1", "b1", "event1"]);
}

#[test]
fn w3c_404_exit_order_is_reverse_document_order() {
    let p = state("p").region(region("a", "A")).region(region("b", "B")).on("go").run(log_event).go("s");
    assert_eq!(run(&chart("p", [p, state("s")]), &["go"]).0[3..], ["go", "-b1", "-a1", "-p", "s"]);
}

#[test]
fn w3c_406_entry_order_is_document_order() {
    let p = state("p").region(region("a", "A")).region(region("b", "B"));
    let s = State::new("s").on("go").run(log_event).go("p");
    assert_eq!(run(&chart("s", [s, p]), &["go"]).0, ["go", "p", "a1", "b1"]);
}

#[test]
fn w3c_407_the_exit_action_runs() {
    assert_eq!(run(&chart("s0", [state("s0").on("go").go("s1"), state("s1")]), &["go"]).0, ["s0", "-s0", "s1"]);
}

#[test]
fn w3c_415_a_top_level_final_state_ends_the_machine() {
    let chart = chart("s0", [State::new("s0").on("go").go("last"), State::new("last").ends()]);
    let mut machine = Machine::start(&chart, Log::new());
    assert!(!machine.has_ended());
    machine.handle("go");
    assert!(machine.has_ended() && !machine.step(), "no completion event is raised");
}

#[test]
fn w3c_416_final_substate_raises_a_completion_event() {
    let [s0, s1] = [State::new("s0").initial("s1"), State::new("s1").within("s0").initial("s11")];
    let s11 = State::new("s11").within("s1").on("go").go("s12");
    let states =
        [s0.on("done.state.s1").go("pass"), s1, s11, State::new("s12").within("s1").ends(), State::new("pass")];
    assert_eq!(run(&chart("s0", states), &["go"]).1, "pass");
}

#[test]
fn w3c_417_a_state_completes_when_all_its_regions_have_completed() {
    let p = State::new("p").region(region("a", "A")).region(region("b", "B")).on("done.state.p").go("pass");
    let chart = chart("p", [p, State::new("pass")]);
    assert_eq!(run(&chart, &["A"]).1, "p");
    assert_eq!(run(&chart, &["A", "B"]).1, "pass");
}

#[test]
fn w3c_421_internal_events_are_drained_before_external_events() {
    let raise = |cx: &mut Cx<'_, Log>, _: &Event| {
        cx.post("external").unwrap();
        ["internal3", "internal2", "internal1"].into_iter().for_each(|signal| cx.post_first(signal).unwrap());
    };
    let s0 = State::new("s0").on("go").hook(raise).on("internal3").go("s1").on("external").hook(never);
    assert_eq!(run(&chart("s0", [s0, State::new("s1").on("external").hook(log_event)]), &["go"]).0, ["external"]);
}

#[test]
fn w3c_423_unhandled_events_are_discarded() {
    assert_eq!(run(&chart("s0", [State::new("s0").on("two").go("s1"), State::new("s1")]), &["one", "two"]).1, "s1");
}

#[test]
fn w3c_503_an_internal_transition_does_not_exit_its_state() {
    let s0 = state("s0").on("foo").hook(log_event).on("bar").go("s1");
    assert_eq!(run(&chart("s0", [s0, state("s1")]), &["foo", "bar"]).0, ["s0", "foo", "-s0", "s1"]);
}

#[test]
fn w3c_505_a_transition_to_a_substate_does_not_exit_its_source() {
    let states = [state("s1").initial("s11").on("foo").go("s11"), state("s11").within("s1")];
    assert_eq!(run(&chart("s1", states), &["foo"]).0, ["s1", "s11", "-s11", "s11"]);
}

#[test]
fn w3c_506_a_self_transition_exits_and_reenters_its_state() {
    let states = [state("s1").initial("s11").on("foo").go("s1"), state("s11").within("s1")];
    assert_eq!(run(&chart("s1", states), &["foo"]).0, ["s1", "s11", "-s11", "-s1", "s1", "s11"]);
}

#[test]
fn w3c_570_regions_complete_before_their_parent_state() {
    let p0 = State::new("p0").region(region("a", "A")).region(region("b", "B"));
    let p0 =
        p0.on("done.state.a").hook(log_event).on("done.state.b").hook(log_event).on("done.state.p0").hook(log_event);
    let (log, _) = run(&chart("p0", [p0]), &["A", "B"]);
    let done: Vec<&String> = log.iter().filter(|line| line.starts_with("done")).collect();
    assert_eq!(done, ["done.state.a", "done.state.b", "done.state.p0"]);
}

#[test]
fn deep_history_restores_regions() {
    let p = State::new("p").region(region("a", "A")).region(region("b", "B")).on("leave").go("s");
    let s = State::new("s").on("back deep").go_back_deep("p").on("back").go_back("p");
    let chart = chart("p", [p, s]);
    assert_eq!(run(&chart, &["A", "leave", "back deep"]).0[6..], ["a2", "b1"]);
    assert_eq!(run(&chart, &["A", "leave", "back"]).0[6..], ["a1", "b1"]);
}

#[test]
fn a_history_transition_restores_the_substate_that_it_just_exited() {
    let top = state("top").initial("work").on("again").go_back("work");
    let work = state("work").within("top").initial("a").on("self").go_back("work");
    let [a, b] = [("a", "b"), ("b", "a")].map(|(name, other)| state(name).within("work").on("other").go(other));
    let chart = chart("top", [top, work, a, b]);
    for again in ["again", "self"] {
        let (log, _) = run(&chart, &["other", again, "other", again]);
        assert_eq!(log[5..9], ["-b", "-work", "work", "b"], "{again}");
        assert_eq!(log[11..], ["-a", "-work", "work", "a"], "{again}");
    }
}
