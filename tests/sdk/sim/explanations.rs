//! Tests the explanations of safety violations, liveness failures and panics, on a primary with one backup.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::time::Duration;

use rumormill_core::plan::{Fault, Intercept, Latency, Messages, Peers, Plan};
use rumormill_core::property::{Monitor, Peer, Property, World};
use rumormill_core::trace::{COMPLETED, Event};
use rumormill_core::{Context, Launch, Never, ParameterError, Parameters, PeerId, Protocol, Seat, Wire};
use rumormill_explain::explain;
use rumormill_search::testing::run;
use rumormill_search::{Counterexample, Finding, Search, Subject};
use rumormill_sim::tree::Tree;
use rumormill_sim::{Settings, StopRule};
use serde::{Deserialize, Serialize};

thread_local! {
    /// How often this test has viewed the state of a [`Backup`].
    static VIEWS: Cell<usize> = const { Cell::new(0) };
}

/// Peer 1 forwards each request to peer 2, which stores whichever value arrives last. All peers send heartbeats.
#[derive(Debug, Default)]
struct Backup {
    value: u64,
    highest: u64,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
enum Message {
    Heartbeat,
    Store { padding: String, value: u64 },
}

impl Wire for Message {
    fn kind(&self) -> &'static str {
        rumormill_core::variant_name(self)
    }
}

impl Protocol for Backup {
    type Config = ();
    type Message = Message;
    type Timer = ();
    type Request = u64;
    type Indication = Never;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        self.on_timer(cx, ());
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, (): ()) {
        cx.send_all(cx.neighbors.iter().copied(), &Message::Heartbeat);
        cx.set_timer(ms(50), ());
    }

    fn on_request(&mut self, cx: &mut Context<'_, Self>, value: u64) {
        assert!(value != 98, "unlucky");
        assert!(value != 99, "unlucky");
        self.value = value;
        cx.send(PeerId(2), Message::Store { padding: "x".repeat(300), value });
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, _: PeerId, message: Message) {
        if let Message::Store { value, .. } = message {
            cx.note(format_args!("stored\n{value}"));
            cx.complete(value, "ok");
            (self.value, self.highest) = (value, self.highest.max(value));
        }
    }
}

/// Requires that at least three quarters of the calls complete.
#[derive(Default)]
struct MostComplete {
    calls: u32,
    completed: u32,
}

impl Monitor for MostComplete {
    fn event(&mut self, event: &Event) -> Result<(), String> {
        self.calls += u32::from(event.name == "request");
        self.completed += u32::from(event.name == COMPLETED);
        Ok(())
    }

    fn end(&mut self) -> Result<(), String> {
        if 4 * self.completed >= 3 * self.calls { Ok(()) } else { Err(String::new()) }
    }
}

impl Launch for Backup {
    fn config(_: &Parameters) -> Result<(), ParameterError> {
        Ok(())
    }

    fn peer((): &(), _: Seat) -> Self {
        Self::default()
    }

    fn request(text: &str) -> Option<u64> {
        text.parse().ok()
    }

    fn debug_view(&self) -> Option<String> {
        VIEWS.set(VIEWS.get() + 1);
        Some(format!("{self:?}"))
    }

    fn properties() -> Vec<Property<Self>> {
        let is_monotonic = |peer: &Peer<'_, Self>| peer.state.value >= peer.state.highest;
        vec![
            Property::always_each("monotonic", "values only grow", is_monotonic),
            Property::eventually("converges", "both copies are equal", |world: &World<'_, Self>| {
                world.peers().take(2).map(|peer| peer.state.value).collect::<BTreeSet<_>>().len() == 1
            }),
            Property::on_trace("available", "most calls complete", MostComplete::default),
        ]
    }
}

const fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

fn subject(property: &str) -> Subject {
    Subject::new(Backup::properties().into_iter().filter(|it| it.name == property).collect())
}

/// Returns settings that submit `values` as requests, one every 100 ms.
fn settings(mut plan: Plan, values: &[u64]) -> Settings {
    plan.network.latency = Latency::Constant(ms(10));
    for (index, value) in (1..).zip(values) {
        plan = plan
            .with_fault(ms(100 * index), Fault::Request { peers: Peers::Numbers(vec![1]), text: value.to_string() });
    }
    Settings { plan, stop: StopRule::TimeLimit, time_limit: ms(1_000), ..Settings::new(1, 3) }
}

fn third_store(action: Intercept) -> Plan {
    Plan::default().with_fault(ms(305), Fault::Intercept { messages: Messages::of_kind("Store"), action })
}

fn shrunk(property: &str, settings: &Settings) -> Counterexample {
    match Search::of(subject(property), 1..=50, |_| settings.clone()).run().finding {
        Some(Finding::Counterexample(found)) => *found,
        other => panic!("{other:?}"),
    }
}

#[test]
fn safety_violation_is_reduced_to_necessary_steps() {
    let settings = settings(third_store(Intercept::DelayNext(ms(150))), &[11, 12, 13, 14]);
    let story = explain(&subject("monotonic"), &settings, &|| false).unwrap().unwrap();
    let text = story.lines().join("\n").replace(&"x".repeat(300), "x");
    let steps: Vec<&str> = story.steps.iter().filter(|step| step.peer > 0).map(|step| &*step.summary).collect();
    assert_eq!(steps[..4], ["peer 1 starts", "peer 2 starts", "peer 1 is asked", "peer 1 is asked"], "{text}");
    assert!(story.is_sufficient && steps.len() == 6, "{text}");
    for part in [
        "(sent in step 3, 160 ms earlier): Store { padding: \"x\", value: 13 }",
        "value: 14 → 13",
        "note: stored 13",
        "Cause: at 0.460 s, peer 2 gets Store { value: 13, … } (from peer 1, sent at 0.300 s); value: 14 → 13",
        "just before the fault at 0.305 s, 0 of 24 fail; just after, 24 of 24.",
        "Final states  peer 1  peer 2\nvalue         14      13\n",
    ] {
        assert!(text.contains(part), "{part:?} is not in\n{text}");
    }
}

#[test]
fn a_short_failure_is_compared_with_only_the_start_of_a_long_passing_run() {
    let short = settings(third_store(Intercept::DelayNext(ms(150))), &[11, 12, 13, 14]);
    // A passing run has 9 steps in each 50 ms, and so 9,000 in all.
    let settings = Settings { time_limit: ms(50_000), ..short };
    explain(&subject("monotonic"), &settings, &|| false).unwrap().unwrap();
    assert!((4_000..6_000).contains(&VIEWS.get()), "{} views", VIEWS.get());
}

/// A peer holds a lease for 50 ms after each request.
struct Lease(bool);

impl Protocol for Lease {
    type Config = ();
    type Message = Never;
    type Timer = ();
    type Request = ();
    type Indication = Never;

    fn on_message(&mut self, _: &mut Context<'_, Self>, _: PeerId, _: Never) {}

    fn on_request(&mut self, cx: &mut Context<'_, Self>, (): ()) {
        self.0 = true;
        cx.set_timer(ms(50), ());
    }

    fn on_timer(&mut self, _: &mut Context<'_, Self>, (): ()) {
        self.0 = false;
    }
}

impl Launch for Lease {
    fn config(_: &Parameters) -> Result<(), ParameterError> {
        Ok(())
    }

    fn peer((): &(), _: Seat) -> Self {
        Self(false)
    }

    fn request(_: &str) -> Option<()> {
        Some(())
    }
}

#[test]
fn failure_reduction_keeps_the_timers_that_expire_leases() {
    let exclusive = |world: &World<'_, Lease>| world.peers().filter(|peer| peer.state.0).count() <= 1;
    let subject = Subject::new(vec![Property::always("exclusive", "one peer holds the lease", exclusive)]);
    let plan = Plan::default().with_fault(ms(320), Fault::Request { peers: Peers::Numbers(vec![2]), text: "4".into() });
    let story = explain(&subject, &settings(plan, &[1, 2, 3]), &|| false).unwrap().unwrap();
    assert_eq!(Vec::from_iter(story.steps.iter().map(|step| &step.input)), ["", "", "3", "4"]);
}

/// The borrower has a key for 100 ms, and the owner from 500 ms on. A message makes the loan endless.
#[derive(Default)]
struct Loan {
    has_key: bool,
    is_extended: bool,
}

impl Protocol for Loan {
    type Config = ();
    type Message = Message;
    type Timer = ();
    type Request = Never;
    type Indication = Never;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        self.has_key = cx.me == PeerId(2);
        cx.show_name(if self.has_key { "borrower" } else { "owner" });
        cx.set_timer(ms(if self.has_key { 100 } else { 500 }), ());
        if !self.has_key {
            cx.send(PeerId(2), Message::Heartbeat);
        }
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, _: PeerId, _: Message) {
        self.is_extended = true;
        (0..1_000).for_each(|_| cx.note("peer 1 is generous"));
        cx.write("until".into(), Some("forever".into()));
    }

    fn on_timer(&mut self, _: &mut Context<'_, Self>, (): ()) {
        self.has_key = !self.has_key || self.is_extended;
    }
}

impl Launch for Loan {
    fn config(_: &Parameters) -> Result<(), ParameterError> {
        Ok(())
    }

    fn peer((): &(), _: Seat) -> Self {
        Self::default()
    }
}

#[test]
fn a_short_explanation_skips_no_timer_and_shows_names_and_written_values() {
    let exclusive = |world: &World<'_, Loan>| world.peers().filter(|peer| peer.state.has_key).count() <= 1;
    let subject = Subject::new(vec![Property::always("exclusive", "one peer has the key", exclusive)]);
    let settings = Settings { peers: 2, ..settings(Plan::default(), &[]) };
    let steps = explain(&subject, &settings, &|| false).unwrap().unwrap().lines().join("\n");
    let text = run(&subject, &settings).unwrap_err().to_string() + &steps;
    for part in [
        "violated at 500ms on owner",
        "borrower receives from owner",
        "borrower's timer fires",
        "note: peer 1 is generous",
        "(988 more notes)",
        "writes \"until\" = forever",
    ] {
        assert!(text.contains(part), "{part:?} is not in\n{text}");
    }
}

#[test]
fn passing_run_has_no_explanation() {
    assert_eq!(explain(&subject("monotonic"), &settings(Plan::default(), &[1, 2]), &|| false), Ok(None));
}

#[test]
fn liveness_explanation_shows_the_lost_message() {
    let settings = settings(third_store(Intercept::DropNext), &[11, 12, 13]);
    let story = explain(&subject("converges"), &settings, &|| false).unwrap().unwrap();
    let text = story.lines().join("\n");
    assert!(!story.is_sufficient && text.contains("to peer 2 (lost: dropped by the plan)"), "{text}");
    assert!(text.contains("Cause: at 0.305 s, drop the next \"Store\" message."), "{text}");
    assert_eq!(story.states[0].1[..2], ["13", "12"], "{text}");
    let cycle = story.cycle.join("\n");
    assert!(cycle.contains("every 50 ms, peer ") && cycle.contains("Heartbeat") && !cycle.contains("Store"), "{text}");
}

#[test]
fn shrinking_replaces_random_loss_with_per_message_drops() {
    let found = shrunk("converges", &settings(Plan::default().with_loss(0.3), &[11]));
    let names: Vec<&str> = found.settings.plan.faults.iter().map(|timed| timed.fault.name()).collect();
    assert_eq!((found.settings.plan.network.conditions.loss, &names[..]), (0.0, &["request", "drop"][..]), "{found}");
}

#[test]
fn shrinking_a_liveness_failure_preserves_the_fault_schedule() {
    let plan = Plan::default().with_crash(ms(250)..ms(550), Peers::Numbers(vec![2]));
    let settings = settings(plan, &[1, 2, 3, 4, 5, 6, 7, 8]);
    let found = shrunk("available", &settings);
    assert_eq!(found.settings.plan.schedule(), settings.plan.schedule(), "{found}");
    assert!(found.reason.ends_with(": the check returned an error without a message"), "{found}");
}

#[test]
fn panics_are_grouped_by_location() {
    let settings = |seed| settings(Plan::default(), if seed % 2 == 1 { &[98, 99] } else { &[99] });
    let findings = Search::of(subject("monotonic"), 1..=4, settings).all_seeds(true).run();
    assert_eq!(Vec::from_iter(findings.causes.iter().map(|cause| &cause.seeds[..])), [[1, 3], [2, 4]]);
    let Some(Finding::Counterexample(found)) = findings.finding else { panic!("no counterexample") };
    assert!(found.reason.contains(findings.causes[0].location.as_ref().unwrap()), "{found}");
}

#[test]
fn backtrace_is_printed_once_per_location() {
    let mut child = std::process::Command::new(std::env::current_exe().unwrap());
    let output = child.args(["panics_are_grouped_by_location", "--nocapture"]).env("RUST_BACKTRACE", "1").output();
    assert_eq!(String::from_utf8(output.unwrap().stderr).unwrap().matches("stack backtrace:").count(), 2);
}

#[test]
fn debug_output_is_parsed_into_a_tree() {
    let value = (Backup { value: 1, highest: 2 }, BTreeSet::from(["a, \"(", "b: é"]), Some(']'));
    let tree = Tree::from_debug(&format!("{value:?}"));
    assert_eq!(tree.to_string(), r#"(Backup{value: 1, highest: 2}, ["a, \"(", "b: é"], Some(']'))"#);
    assert_eq!(Tree::from_debug(&format!("{value:#?}")), tree);
    for text in ["", "term 3", "(a) (b)", "[unclosed", "{\"}", "é(]["] {
        assert_eq!(Tree::from_debug(text), Tree::leaf(text));
    }
}
