//! Tests that `check_seeds` accepts a correct protocol and explains each kind of failure.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use rumormill_core::plan::{Fault, Peers, Plan};
use rumormill_core::property::{Monitor, Peer, Property};
use rumormill_core::trace::{Event, Kind};
use rumormill_core::{Context, Launch, Never, ParameterError, Parameters, PeerId, Protocol, Seat, Value, Wire};
use rumormill_search::testing::{Failure, check_seeds};
use rumormill_search::{Activity, Gap, Search, Subject};
use rumormill_sim::Settings;
use serde::{Deserialize, Serialize};

use crate::beacon::Beacon;

/// A global counter that stands in for the wall clock, as a source of nondeterminism.
static TICKS: AtomicU64 = AtomicU64::new(0);

/// Peer 1 starts a rumor, and every peer that has heard it repeats it. The parameter `bug` injects a bug.
struct Rumor {
    heard: u32,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Tell;

impl Wire for Tell {}

impl Protocol for Rumor {
    type Config = String;
    type Message = Tell;
    type Timer = ();
    type Request = Never;
    type Indication = Never;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        if cx.me == PeerId(1) || cx.config == "done at once" {
            self.on_message(cx, cx.me, Tell);
        }
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, _: PeerId, Tell: Tell) {
        assert!(cx.config != "panic", "injected panic");
        match cx.config.as_str() {
            "storm" => return (0..10).for_each(|_| cx.send_all(cx.neighbors.iter().copied(), &Tell)),
            "clock" => cx.set_timer(Duration::from_nanos(TICKS.fetch_add(1, Ordering::Relaxed) % 99_991 + 1_000), ()),
            _ => {}
        }
        if self.heard == 0 || cx.config == "no deduplication" {
            self.heard += 1;
            self.on_timer(cx, ());
            if cx.config != "never done" {
                cx.done();
            }
        }
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, (): ()) {
        cx.send_all(cx.neighbors.iter().copied(), &Tell);
        if cx.config == "loop" {
            (0..2).for_each(|_| cx.set_timer(Duration::ZERO, ()));
        } else if cx.config != "no retry" {
            cx.set_timer(ms(200), ());
        }
    }
}

impl Launch for Rumor {
    fn config(parameters: &Parameters) -> Result<String, ParameterError> {
        parameters.peers()?;
        parameters.text("bug").map(str::to_string)
    }

    fn peer(_: &String, _: Seat) -> Self {
        Self { heard: 0 }
    }

    fn properties() -> Vec<Property<Self>> {
        vec![
            Property::always_each("once", "a peer delivers at most once", |peer: &Peer<'_, Self>| {
                peer.state.heard <= 1
            }),
            Property::eventually_each("heard", "every peer delivers", |peer: &Peer<'_, Self>| peer.state.heard > 0),
        ]
    }
}

const fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

fn settings(seed: u64, bug: &str) -> Settings {
    let plan = Plan::default()
        .with_loss(0.1)
        .with_partition(ms(0)..ms(500), Peers::Share { from: 0.0, to: 0.5 })
        .with_crash(ms(100)..ms(700), Peers::Random { count: 3, draw: 0 })
        .with_fault(ms(50_000), Fault::Heal);
    let parameters = Parameters([("bug".to_string(), Value::Text(bug.into()))].into());
    Settings { plan, parameters, time_limit: ms(3_000), ..Settings::new(seed, 20) }
}

fn failure(settings: impl Fn(u64) -> Settings + Sync) -> String {
    format!("{:?}", check_seeds::<Rumor>(5..=9, settings).unwrap_err())
}

#[test]
fn passing_search_summarizes_faults_and_activity() {
    let summary = check_seeds::<Rumor>(1..=20, |seed| settings(seed, "none")).unwrap();
    assert_eq!((summary.seeds, summary.crashes, summary.faults_applied, summary.faults_planned), (20, 60, 80, 100));
    assert!(0 < summary.dropped && summary.dropped < summary.sent, "{summary}");
    let Activity { handlers, faults, .. } = &summary.activity;
    assert_eq!((handlers.start, handlers.start + handlers.message + handlers.timer), (20 * 23, summary.events));
    assert_eq!(*faults, ["crash", "heal", "partition", "restart"].map(|name| (name.to_string(), 20)).into());
    let text = summary.to_string();
    assert!(text.starts_with("20 seeds passed: ") && text.contains("properties checked: once, heard\n"), "{text}");
    assert_eq!(check_seeds::<Rumor>(1..=20, |_| settings(0, "none")), Ok(summary), "the range decides the seed");
}

#[test]
fn a_safety_violation_names_the_seed_and_the_property() {
    let text = failure(|seed| settings(seed, "no deduplication"));
    assert!(
        text.starts_with("seed 5 failed: at peer 1") && text.contains("\nproperty once was violated at "),
        "{text}"
    );
    assert!(
        text.contains("(shrunk to 0 faults and 0 operations)") && text.contains("gets Tell (from peer 3"),
        "{text}"
    );
}

#[test]
fn liveness_violation_is_reproducible_from_seed() {
    let settings = |seed| settings(seed, if seed < 7 { "none" } else { "no retry" });
    let text = failure(settings);
    assert!(text.starts_with("seed 7 failed: ") && text.contains("\nproperty heard was violated at "), "{text}");
    assert!(text.contains("Cause: at 0.000 s, partition"), "a fault at the very start is a fault: {text}");
    assert_eq!(check_seeds::<Rumor>(7..=7, settings).unwrap_err().to_string(), text);
}

#[test]
fn check_seeds_reports_why_a_run_failed() {
    let fails_with = |text: String, expected: &str| assert!(text.contains(expected), "{text}");
    fails_with(
        failure(|seed| settings(seed, "never done")),
        "time limit of 3s was reached with 0 of 2 peers done: no peer called done",
    );
    fails_with(failure(|seed| settings(seed, "panic")), "no_panic was violated at 0ns on peer 1: panicked at ");
    fails_with(failure(|seed| Settings::new(seed, 20)), "invalid Settings::parameters: bug: ");
    let with_plan = |plan: Plan| failure(|seed| Settings { plan: plan.clone(), ..settings(seed, "none") });
    fails_with(with_plan(Plan::default().with_loss(2.0)), "invalid settings: plan.network.conditions.loss");
    fails_with(
        with_plan(Plan::default().with_fault(ms(1), Fault::Crash { peers: Peers::All })),
        "all peers are permanently down",
    );
}

#[test]
fn timer_loops_and_message_storms_are_detected() {
    // Start from minimal settings, so that there is nothing to shrink.
    let mut plan = Plan::default();
    plan.network.latency = rumormill_core::plan::Latency::Constant(ms(10));
    for (bug, expected) in [("loop", "no_livelock was violated at 0ns on peer 1"), ("storm", "no_storm was violated")] {
        let settings = |seed| Settings { peers: 2, plan: plan.clone(), ..settings(seed, bug) };
        let text = check_seeds::<Rumor>(1..=1, settings).unwrap_err().to_string();
        assert!(text.contains(expected), "{text}");
    }
}

#[test]
fn nondeterminism_is_reported_with_the_first_differing_event() {
    let text =
        check_seeds::<Rumor>(1..=1, |seed| Settings { time_limit: ms(1), ..settings(seed, "clock") }).unwrap_err();
    assert!(text.to_string().contains("nondeterministic") && text.to_string().contains("on peer 1: Timer"), "{text}");
}

#[test]
fn check_seeds_fails_without_seeds_or_properties() {
    let empty = std::ops::RangeInclusive::new(1, 0);
    assert_eq!(check_seeds::<Rumor>(empty, |seed| settings(seed, "none")), Err(Failure::NoSeeds));
    assert_eq!(check_seeds::<Beacon>(1..=3, |seed| Settings::new(seed, 4)), Err(Failure::NoProperties));
}

#[test]
fn zero_length_runs_are_inconclusive_by_default() {
    let settings = |seed| Settings { plan: Plan::default(), ..settings(seed, "done at once") };
    let error = check_seeds::<Rumor>(1..=3, settings).unwrap_err();
    assert!(matches!(&error, Failure::Inconclusive(why) if why.gap == Gap::Idle), "{error}");
    assert!(error.to_string().contains("Search::allow(Gap::Idle)"), "{error}");
    let allowed = Search::of(Subject::new(Rumor::properties()), 1..=3, settings).allow(Gap::Idle).check().unwrap();
    assert_eq!(allowed.activity.ended_at_zero, 3);
}

#[test]
fn a_trace_property_without_relevant_events_is_vacuous() {
    struct Restarts;

    impl Monitor for Restarts {
        fn event(&mut self, _: &Event) -> Result<(), String> {
            Ok(())
        }

        fn reads(&self, kind: Kind) -> bool {
            kind == Kind::Restarted
        }
    }

    let search = |plan: Plan| {
        let subject = Subject::new::<Rumor>(vec![Property::on_trace("restarts", "", || Restarts)]);
        Search::of(subject, 1..=2, move |seed| Settings { plan: plan.clone(), ..settings(seed, "none") }).run()
    };
    let calm = search(Plan::default());
    assert_eq!((calm.summary.vacuous, calm.inconclusive.unwrap().gap), (vec!["restarts"], Gap::NoEvidence));
    let faulty = search(settings(0, "none").plan);
    assert_eq!((faulty.summary.properties, faulty.inconclusive), (vec!["restarts"], None));
}
