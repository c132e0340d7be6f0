//! The verdicts and counterexamples of exhaustive checks.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};

use rumormill_core::coverage::Coverage;
use rumormill_core::plan::{Fault, Peers, Plan};
use rumormill_core::property::{Monitor, Peer, Property, World};
use rumormill_core::{
    Context, Duration, Launch, Never, ParameterError, Parameters, PeerId, Protocol, Seat, Value, Wire,
};
use rumormill_search::{Exhaustive, Progress, Search, Subject, Verdict};
use rumormill_sim::Settings;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Ping(u32);

impl Wire for Ping {}

/// Every peer pings peer 1. The parameter `mode` selects what else happens.
#[derive(Clone, Default, Serialize)]
struct Toy {
    me: u32,
    heard: Vec<u32>,
    is_ready: bool,
    is_wrong: bool,
    #[serde(skip)]
    hidden: u8,
}

const fn ms(milliseconds: u64) -> Duration {
    Duration::from_millis(milliseconds)
}

impl Protocol for Toy {
    type Config = String;
    type Message = Ping;
    type Timer = u64;
    type Request = ();
    type Indication = Never;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        self.is_wrong = cx.stored(b"a") != cx.stored(b"b");
        match (&**cx.config, self.me) {
            ("late" | "clock" | "endless", 1) => cx.set_timer(ms(100), 100),
            ("timers", 1) => [100, 200].into_iter().for_each(|after| cx.set_timer(ms(after), after)),
            ("own", 1) | (_, 2..) => cx.send_to(1, Ping(self.me)),
            _ => {}
        }
        cx.done();
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, _: PeerId, Ping(from): Ping) {
        match &**cx.config {
            "late" if !self.is_ready => return,
            "duplicate" => self.is_wrong = self.heard.contains(&from),
            "own" => self.is_wrong = from == 1 && self.heard.len() == 2,
            "rare" => self.is_wrong = cx.rng.chance(0.002),
            "slots" => self.is_wrong = cx.now.as_nanos() / 1_000_000_000 % 3 == 1,
            "window" => self.is_wrong = (2..4).contains(&(cx.now.as_nanos() / 1_000_000_000)),
            "moment" => self.is_wrong = cx.now.as_nanos() / 1_000_000 == 7_777_777,
            "point" => self.is_wrong = cx.fault_point("skip") && from == 3,
            "torn" => [b"a", b"b"].into_iter().for_each(|key| cx.persist(key, b"1")),
            "stale" if self.heard.is_empty() => cx.write_behind(b"c".into(), Some(Vec::new())),
            "stale" => self.is_wrong = cx.stored(b"c").is_some(),
            "panic" => assert!(self.heard != [3], "out of order"),
            "skipped" | "ghost" => {
                self.hidden += 1;
                return self.is_wrong = self.hidden == 2 && cx.config == "skipped";
            }
            "ordered" if self.heard.iter().any(|other| *other > from) => return,
            _ => cx.reach("a ping"),
        }
        self.heard.push(from);
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, after: u64) {
        match &**cx.config {
            "timers" => self.is_wrong = after == 200 && !self.is_ready,
            "clock" => self.is_wrong = cx.now.as_nanos() >= 200_000_000,
            _ => self.heard.extend((cx.config == "endless").then_some(0)),
        }
        self.is_ready = true;
        if ["clock", "endless"].contains(&&**cx.config) {
            cx.set_timer(ms(after), after);
        }
    }

    fn on_request(&mut self, _: &mut Context<'_, Self>, (): ()) {
        self.is_wrong = self.heard.len() == 1;
    }
}

impl Launch for Toy {
    fn config(parameters: &Parameters) -> Result<String, ParameterError> {
        parameters.text("mode").map(Into::into)
    }

    fn peer(_: &String, seat: Seat) -> Self {
        Self { me: seat.peerid, ..Self::default() }
    }

    fn request(_: &str) -> Option<()> {
        Some(())
    }

    fn properties() -> Vec<Property<Self>> {
        vec![Property::never_each("right", "", |peer: &Peer<'_, Self>| {
            peer.state.is_wrong || peer.config == "ghost" && peer.state.hidden == 2
        })]
    }

    fn coverage() -> Vec<Coverage<Self>> {
        let hears = |name, count| {
            Coverage::<Self>::sometimes(name, move |world| world.all().any(|it| it.state.heard.len() == count))
        };
        vec![
            Coverage::reachable("a ping"),
            Coverage::reachable("nowhere"),
            hears("two pings", 2),
            hears("nine pings", 9),
        ]
    }
}

fn settings(mode: &str, peers: u32) -> Settings {
    Settings { parameters: Parameters([("mode".into(), Value::Text(mode.into()))].into()), ..Settings::new(1, peers) }
}

fn check(mode: &str, budgets: &str) -> Exhaustive<'static> {
    Exhaustive::new::<Toy>(settings(mode, 3)).budgets(budgets.parse().unwrap())
}

fn search<'a>(settings: Settings, property: Property<Toy>) -> Search<'a> {
    let subject = Subject::new(vec![property.clone()]).configured_by(Toy::config, &[property]);
    Search::of(subject.with_snapshots::<Toy>().with_serialized_states::<Toy>(), 1..=1, move |_| settings.clone())
}

fn with_property(settings: Settings, property: Property<Toy>) -> Verdict {
    Exhaustive::of(search(settings, property)).budgets("timeouts=1".parse().unwrap()).run().unwrap()
}

/// Asserts that the simulator has reproduced a violation, and returns the steps to it.
#[track_caller]
fn steps(verdict: &Verdict) -> &[String] {
    let (path, found) =
        verdict.violation.as_ref().zip(verdict.counterexample.as_ref()).unwrap_or_else(|| panic!("{verdict}"));
    assert_eq!(found.report.violations[0].property, path.property);
    &path.steps
}

#[test]
fn a_proof_states_its_extent_and_the_assertions_that_were_reached() {
    let verdict = check("plain", "timeouts=1").check().unwrap();
    // Peer 1 has heard nothing, one of two pings, or both in one of two orders.
    let extent = &verdict.completed[0];
    assert_eq!((extent.states, extent.transitions, extent.depth), (5, 4, 2));
    assert_eq!(verdict.reached, ["a ping", "two pings"]);
    assert_eq!(verdict.unreached, ["nowhere", "nine pings"]);
    let text = verdict.to_string();
    assert!(text.starts_with("proved for 3 peers") && text.contains("any        0           0           0"), "{text}");
    assert!(text.contains("collision is about 1e-18") && !text.contains("sampled: a handler"), "{text}");
}

#[test]
fn each_kind_of_step_is_found_by_a_shortest_path_and_replays() {
    for (mode, budgets, length, last) in [
        ("duplicate", "duplicates=1", 2, "peer 1 receives from peer"),
        ("own", "", 3, "peer 1 receives from peer 1"),
        ("rare", "", 1, "peer 1 receives"),
        ("point", "", 1, "peer 1 receives from peer 3"),
        ("torn", "crashes=1", 2, "peer 1 restarts without the last 1 of its pending writes"),
        ("stale", "", 2, "peer 1 receives"),
        ("panic", "", 2, "peer 1 receives from peer 2"),
        ("clock", "timeouts=2", 2, "peer 1 handles its timer 100"),
    ] {
        let verdict = check(mode, budgets).run().unwrap();
        assert!(
            steps(&verdict).len() == length && steps(&verdict)[length - 1].starts_with(last),
            "{mode}: {verdict:?}"
        );
        if !budgets.is_empty() {
            // A pause makes even the first timer late, which the model's clock does not show.
            let lower = check(mode, "timeouts=1").run().unwrap();
            assert!(if mode == "clock" { lower.is_found_by_cross_check } else { lower.is_proof() }, "{lower}");
        }
    }
    let plan =
        Plan::default().with_fault(ms(5_000), Fault::Request { peers: Peers::Numbers(vec![1]), text: "go".into() });
    let verdict = Exhaustive::new::<Toy>(Settings { plan, ..settings("plain", 3) }).run().unwrap();
    assert_eq!(steps(&verdict)[1..], ["peer 1 is asked: go"]);
}

#[test]
fn a_counterexample_is_saved_and_fails_again() {
    let folder = tempfile::tempdir().unwrap();
    let text = Exhaustive::new::<Toy>(settings("torn", 2)).save_to(folder.path()).check().unwrap_err().to_string();
    assert!(text.contains("within timeouts=0,crashes=1,duplicates=0,operations=0 has 2 steps"), "{text}");
    let again =
        rumormill_search::testing::replay::<Toy>(folder.path().join("toy-seed-1.json")).unwrap_err().to_string();
    assert!(again.contains("property right was violated") && again.contains("peer 1  restarts"), "{again}");
}

#[test]
fn a_path_without_a_real_timing_says_so() {
    let verdict = check("timers", "timeouts=1").run().unwrap();
    assert!(verdict.counterexample.is_none() && !verdict.is_proof());
    assert!(verdict.to_string().contains("  1  peer 1 handles its timer 200\n\nNo real timing was found"), "{verdict}");
}

#[test]
fn eventually_is_checked_in_final_states_with_the_losses_of_the_plan() {
    let heard = || {
        Property::eventually("heard", "", |world: &World<'_, Toy>| world.all().any(|it| it.state.heard.contains(&2)))
    };
    let verdict = with_property(settings("plain", 2), heard());
    assert!(verdict.is_proof() && verdict.completed[0].final_states == 1, "{verdict}");
    // The ping changes nothing if it comes too early.
    assert_eq!(steps(&with_property(settings("late", 2), heard())).len(), 2);
    let lossy = Settings { plan: Plan::default().with_loss(0.01), ..settings("plain", 2) };
    assert_eq!(steps(&with_property(lossy, heard())).len(), 0);
    let verdict = with_property(settings("endless", 2), heard());
    assert!(!verdict.is_proof() && verdict.to_string().contains("heard, because no final state"), "{verdict}");
}

#[test]
fn the_state_of_an_invariant_is_part_of_the_global_state() {
    // The ignored ping leaves the peers as they were, and only the invariant remembers it.
    let check = |count: &mut u32, peer: &Peer<'_, Toy>, _: &World<'_, Toy>| {
        *count += u32::from(peer.seat.peerid == 1);
        *count < 3 || !peer.state.heard.is_empty()
    };
    assert_eq!(steps(&with_property(settings("late", 2), Property::stateful("few", "", check))).len(), 2);
    let verdict = with_property(settings("late", 2), Property::incremental("few", "", check));
    assert!(!verdict.is_proof() && verdict.to_string().contains("use Property::stateful"), "{verdict}");
}

#[test]
fn a_property_that_needs_the_trace_or_the_time_is_not_proved() {
    struct Passing;

    impl Monitor for Passing {
        fn event(&mut self, _: &rumormill_core::trace::Event) -> Result<(), String> {
            Ok(())
        }
    }

    let in_time = Property::always("in_time", "", |world: &World<'_, Toy>| world.time.as_secs_f64() < 5.0);
    for (property, why) in
        [(Property::on_trace("traced", "", || Passing), "it reads the trace"), (in_time, "it depends on the time")]
    {
        let verdict = with_property(settings("plain", 2), property.clone());
        assert_eq!((verdict.is_proof(), verdict.unchecked), (false, vec![(property.name.into(), why.into())]));
    }
}

#[test]
fn a_property_that_needs_the_time_only_in_a_rare_state_is_not_proved() {
    // Only one of the 5,040 orders of the pings makes the time matter.
    fn holds(peer: &Peer<'_, Toy>) -> bool {
        peer.state.heard != [5, 3, 8, 2, 7, 4, 6] || peer.time.as_secs_f64() < 5.0
    }
    let stateful = |(): &mut (), peer: &Peer<'_, Toy>, _: &World<'_, Toy>| holds(peer);
    // This one fails only when the timer fires for the second time.
    let window = |peer: &Peer<'_, Toy>| peer.time.as_nanos() == 200_000_000;
    for (settings, property) in [
        (settings("plain", 8), Property::never_each("timed", "", |peer: &Peer<'_, Toy>| !holds(peer))),
        (
            settings("plain", 8),
            Property::always("timed", "", |world: &World<'_, Toy>| world.all().all(|it| holds(&it))),
        ),
        (settings("plain", 8), Property::stateful("timed", "", stateful)),
        (settings("clock", 1), Property::never_each("timed", "", window)),
    ] {
        let verdict = Exhaustive::of(search(settings, property)).budgets("timeouts=2".parse().unwrap()).run().unwrap();
        assert!(!verdict.is_proof(), "{verdict}");
        assert_eq!(verdict.unchecked, [("timed".into(), "it depends on the time".into())]);
    }
}

#[test]
fn a_handler_that_depends_on_a_period_or_a_window_of_time_is_said_to_read_the_clock() {
    for mode in ["slots", "window", "moment"] {
        let verdict = check(mode, "").run().unwrap();
        let says_so = matches!(&verdict.limits[..], [limit] if limit.starts_with("sampled: a handler reads the clock"));
        assert!(says_so && !verdict.is_proof(), "{mode}: {verdict}");
    }
    assert_eq!(check("plain", "").run().unwrap().limits, [""; 0]);
}

#[test]
fn a_skipped_field_that_matters_is_an_error() {
    for (mode, why) in [("skipped", "behave differently when it receives"), ("ghost", "differ for the property right")]
    {
        let error = check(mode, "").run().unwrap_err().to_string();
        assert!(error.contains(why) && error.contains("serde(skip)"), "{error}");
    }
}

#[test]
fn budgets_are_raised_until_a_limit_ends_the_check_which_is_then_no_proof_of_them() {
    let (cancel, seen) = (AtomicBool::new(false), std::sync::Mutex::new(BTreeSet::new()));
    let progress = |progress: Progress<'_>| {
        if let Progress::Exhausting { budgets, .. } = progress {
            seen.lock().unwrap().insert(budgets.to_string());
            cancel.store(budgets.timeouts == 3, Ordering::Relaxed);
        }
    };
    let search = search(settings("endless", 3), Toy::properties().remove(0)).watch(progress, &cancel);
    let verdict = Exhaustive::of(search).time_budget(Duration::MAX).run().unwrap();
    assert!(verdict.is_cancelled && verdict.completed.iter().all(|it| it.budgets.timeouts < 3), "{verdict}");
    assert!(
        verdict
            .to_string()
            .contains("not proved: timeouts=3,crashes=0,duplicates=0,operations=0, which an interruption")
    );
    assert!(
        ["timeouts=0,crashes=1", "timeouts=1,crashes=0,duplicates=1"].iter().all(|it| seen
            .lock()
            .unwrap()
            .iter()
            .any(|seen| seen.starts_with(it)))
    );

    let large = || check("endless", "timeouts=20,duplicates=20");
    for (check, limit) in [
        (large().memory_limit(2_000_000), "the memory limit"),
        (large().time_budget(Duration::ZERO), "the time budget"),
    ] {
        let text = check.check().unwrap_err().to_string();
        assert!(text.starts_with("not proved") && text.contains(limit) && text.contains("inconclusive"), "{text}");
    }
}

#[test]
fn symmetry_counts_each_orbit_once_and_is_verified() {
    let five = |mode| Exhaustive::new::<Toy>(settings(mode, 5)).budgets("".parse().unwrap());
    let states = |check: Exhaustive<'_>| check.check().unwrap().completed[0].states;
    // The sequences of different pings, and their shapes.
    assert_eq!(states(five("plain")), 1 + 4 + 12 + 24 + 24);
    assert_eq!(states(five("plain").symmetry(2..=5)), 5);
    assert_eq!(states(five("plain").symmetry([2, 3]).symmetry([5, 4])), 1 + 2 + 4 + 6 + 6);
    assert_eq!(
        steps(&five("duplicate").budgets("duplicates=1".parse().unwrap()).symmetry(2..=5).run().unwrap()).len(),
        2
    );
    for (check, why) in [
        (five("ordered").symmetry(2..=5), "not interchangeable"),
        (five("plain").symmetry([1, 2]), "not interchangeable"),
        (five("plain").symmetry([2, 6]), "peers from 1 to 5"),
        (Exhaustive::new::<Toy>(settings("plain", 7)).symmetry(2..=7), "at most five peers"),
    ] {
        assert!(check.run().unwrap_err().to_string().contains(why));
    }
}

#[test]
fn the_extent_is_the_same_for_any_number_of_threads() {
    let extent = |threads| {
        let check = Exhaustive::new::<Toy>(settings("plain", 8)).budgets("".parse().unwrap()).threads(threads);
        check.check().unwrap().completed.remove(0)
    };
    let one = extent(1);
    assert_eq!(one.states, (0..=7).map(|count| (8 - count..=7).product::<u64>()).sum::<u64>());
    assert_eq!(extent(3), one);
}

#[test]
fn what_cannot_be_modelled_is_refused() {
    let sessions = Settings { plan: Plan::default().with_sessions(), ..settings("plain", 2) };
    for (check, why) in [
        (Exhaustive::new::<Toy>(sessions), "cannot model sessions"),
        (Exhaustive::new::<Toy>(settings("plain", 17)), "at most 16 peers"),
        (check("plain", "operations=1"), "no workload"),
        (Exhaustive::of(Search::new::<Toy>(1..=1, |_| settings("plain", 2))), "Clone + Serialize"),
    ] {
        assert!(check.run().unwrap_err().to_string().contains(why));
    }
}
