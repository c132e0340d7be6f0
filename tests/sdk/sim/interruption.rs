//! A cancelled search ends even in a message storm, in which virtual time hardly advances. A time budget also bounds
//! shrinking and explaining.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use rumormill_core::plan::{Latency, Plan};
use rumormill_core::{Context, Launch, Never, Outcome, ParameterError, Parameters, PeerId, Protocol, Seat, Topology};
use rumormill_search::{Finding, Progress, Search, Subject};
use rumormill_sim::{Settings, StopRule};

use crate::beacon::{Beacon, Beat};

static DELIVERED: AtomicU64 = AtomicU64::new(0);
static CANCEL: AtomicBool = AtomicBool::new(false);

/// Answers each message with two, and cancels the search at the thousandth delivery.
#[derive(Clone)]
struct Storm;

impl Protocol for Storm {
    type Config = ();
    type Message = Beat;
    type Timer = ();
    type Request = Never;
    type Indication = Never;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        cx.send_to(1, Beat(0));
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, _: PeerId, _: Beat) {
        let delivered = DELIVERED.fetch_add(1, Ordering::Relaxed);
        CANCEL.store(delivered >= 1000, Ordering::Relaxed);
        // The storm ends by itself, so that a regression fails the test instead of exhausting the memory.
        if delivered < 100_000 {
            (1..=2).for_each(|peer| cx.send_to(peer, Beat(0)));
        }
    }
}

impl Launch for Storm {
    fn config(_: &Parameters) -> Result<(), ParameterError> {
        Ok(())
    }

    fn peer((): &(), _: Seat) -> Self {
        Self
    }
}

#[test]
fn cancellation_interrupts_a_message_storm() {
    let mut plan = Plan::default();
    plan.network.latency = Latency::Constant(Duration::from_micros(10));
    let settings = |seed| Settings { plan: plan.clone(), topology: Topology::Full, ..Settings::new(seed, 2) };
    let findings = Search::new::<Storm>(1..=1, settings).threads(1).watch(|_| {}, &CANCEL).run();
    assert!(findings.is_cancelled && findings.finding.is_none() && findings.summary.seeds == 0, "{findings:?}");
    assert!((1000..2000).contains(&DELIVERED.load(Ordering::Relaxed)), "{DELIVERED:?}");
}

#[test]
fn a_search_that_is_cut_short_counts_no_seed_after_an_unfinished_one() {
    let cancel = AtomicBool::new(false);
    // Seed 2 cannot end before seed 3 has passed on the other thread, which cancels the search.
    let settings = |seed| {
        for _ in 0..60_000 {
            if seed != 2 || cancel.load(Ordering::Relaxed) {
                break;
            }
            std::thread::sleep(Duration::from_millis(1));
        }
        Settings { stop: StopRule::TimeLimit, time_limit: Duration::from_secs(1), ..Settings::new(seed, 2) }
    };
    let passed = std::sync::Mutex::new(Vec::new());
    let cancel_after_seed_3 = |progress: Progress<'_>| {
        if let Progress::Tried { seed, outcome: Outcome::Completed } = progress {
            passed.lock().unwrap().push(seed);
            cancel.store(seed == 3, Ordering::Relaxed);
        }
    };
    let subject = Subject::new::<Beacon>(Vec::new());
    let findings = Search::of(subject, 1..=4, settings).threads(2).watch(cancel_after_seed_3, &cancel).run();
    assert_eq!(*passed.lock().unwrap(), [1, 3]);
    assert_eq!(findings.summary.seeds, 1);
}

thread_local! {
    static STARTS: std::cell::Cell<u64> = const { std::cell::Cell::new(0) };
}

/// Panics at one of three places.
#[derive(Clone)]
struct Brittle;

impl Protocol for Brittle {
    type Config = ();
    type Message = Beat;
    type Timer = ();
    type Request = Never;
    type Indication = Never;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        STARTS.set(STARTS.get() + 1);
        match cx.rng.below(3) {
            0 => panic!("apples"),
            1 => panic!("pears"),
            _ => panic!("plums"),
        }
    }

    fn on_message(&mut self, _: &mut Context<'_, Self>, _: PeerId, _: Beat) {}
}

impl Launch for Brittle {
    fn config(_: &Parameters) -> Result<(), ParameterError> {
        Ok(())
    }

    fn peer((): &(), _: Seat) -> Self {
        Self
    }
}

fn brittle<'a>() -> Search<'a> {
    Search::new::<Brittle>(1..=20, |seed| Settings::new(seed, 1)).threads(1).all_seeds(true)
}

#[test]
fn no_failure_runs_again_once_the_time_is_up() {
    let part = brittle().run_part(1..=20);
    let (never, starts_in_time) = (AtomicBool::new(false), std::sync::OnceLock::new());
    let use_up_the_time = |progress: Progress<'_>| {
        if matches!(progress, Progress::Shrinking { .. }) && starts_in_time.set(STARTS.get()).is_ok() {
            std::thread::sleep(Duration::from_secs(2));
        }
    };
    let findings = brittle().time_budget(Some(Duration::ZERO)).watch(use_up_the_time, &never).merge(vec![part]);
    assert_eq!(starts_in_time.get(), Some(&STARTS.get()));
    let Some(Finding::Counterexample(first)) = findings.finding else { panic!("no counterexample") };
    assert_eq!((findings.causes.len(), findings.further.len()), (3, 2));
    for found in findings.further.iter().chain([&*first]) {
        let text = found.to_string();
        assert!(text.contains("panicked at") && text.contains("the time was up before it was shrunk"), "{text}");
    }
}

#[test]
fn a_cause_that_was_not_measured_says_that_the_time_was_up() {
    let (part, cancelled) = (brittle().run_part(1..=1), AtomicBool::new(true));
    let findings = brittle().watch(|_| {}, &cancelled).merge(vec![part]);
    let Some(Finding::Counterexample(found)) = findings.finding else { panic!("no counterexample") };
    assert_eq!(found.story.turning_point, ["The time was up before its cause was found."]);
}
