//! A search finds, shrinks, explains and replays a failure, and reports its coverage.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use rumormill_core::coverage::Coverage;
use rumormill_core::plan::{Fault, FaultKind, Nemesis, Plan};
use rumormill_core::property::{Monitor, Property};
use rumormill_core::trace::Event;
use rumormill_core::{Context, Launch, Never, Outcome, ParameterError, Parameters, PeerId, Protocol, Seat, Topology};
use rumormill_search::testing::replay;
use rumormill_search::{Counterexample, Finding, Progress, Search, Subject};
use rumormill_sim::{Checks, Settings, Simulation, StopRule};

use crate::beacon::Beat;

/// Persists a counter. Each restart increments it with probability 1/8 or else resets it. It must stay below `LIMIT`.
#[derive(Clone)]
struct Ladder<const LIMIT: u8>(u8);

impl<const LIMIT: u8> Protocol for Ladder<LIMIT> {
    type Config = ();
    type Message = Beat;
    type Timer = ();
    type Request = Never;
    type Indication = Never;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        let is_lucky = rumormill_core::rng::mix(cx.now.as_nanos()).is_multiple_of(8);
        self.0 = cx.stored(b"rung").filter(|_| is_lucky).map_or(0, |rung| rung[0] + 1);
        cx.persist(b"rung", &[self.0]);
        cx.set_timer(Duration::from_millis(500), ());
        cx.done();
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, (): ()) {
        cx.reach("a timer fires");
        cx.set_timer(Duration::from_millis(500), ());
    }

    fn on_message(&mut self, _: &mut Context<'_, Self>, _: PeerId, _: Beat) {}
}

impl<const LIMIT: u8> Launch for Ladder<LIMIT> {
    fn config(_: &Parameters) -> Result<(), ParameterError> {
        Ok(())
    }

    fn peer((): &(), _: Seat) -> Self {
        Self(0)
    }

    fn properties() -> Vec<Property<Self>> {
        vec![Property::<Self>::always_each("is_low", "no peer reaches the top", |peer| peer.state.0 < LIMIT)]
    }

    fn coverage() -> Vec<Coverage<Self>> {
        vec![
            Coverage::<Self>::states("rung", |peer, _| peer.state.0),
            Coverage::reachable("a timer fires"),
            Coverage::<Self>::sometimes("all are down", |world| world.peers().count() == 0),
        ]
    }
}

fn settings(seed: u64) -> Settings {
    let nemesis = Nemesis { kinds: vec![FaultKind::Crash, FaultKind::Pause], ..Nemesis::new(Duration::from_secs(3)) };
    Settings { plan: Plan::default().with_nemesis(nemesis), topology: Topology::Full, ..Settings::new(seed, 5) }
}

fn found(search: &Search<'_>) -> Counterexample {
    let Some(Finding::Counterexample(found)) = search.run().finding else { panic!("no counterexample") };
    *found
}

#[test]
fn nemesis_generates_varied_recoverable_fault_plans() {
    let mut mixes = std::collections::BTreeSet::new();
    for seed in 1..=30 {
        let plan = Plan::default().with_nemesis(Nemesis::new(Duration::from_secs(3)));
        let mut simulation = Simulation::<Ladder<9>>::new((), Settings { plan, ..settings(seed) }).unwrap();
        let (report, plan) = (simulation.run(), simulation.concrete_plan());
        assert!(report.outcome == Outcome::Completed && (1..=5).all(|peer| simulation.is_up(peer)), "seed {seed}");
        assert!(report.virtual_time.as_secs_f64() >= 6.0, "the run includes the settling period");
        mixes.insert(plan.faults.iter().map(|timed| timed.fault.name()).collect::<std::collections::BTreeSet<_>>());
        let mut again = Simulation::<Ladder<9>>::new((), Settings { plan, ..settings(seed) }).unwrap();
        assert_eq!(again.run().digest, report.digest, "seed {seed}");
    }
    assert!(mixes.len() >= 15, "{mixes:?}");
}

#[test]
fn guided_search_finds_a_bug_that_random_search_misses() {
    let guided = Search::new::<Ladder<7>>(1..=1000, settings).run();
    assert!(guided.summary.branches > 0, "{guided:?}");
    let Some(Finding::Counterexample(found)) = &guided.finding else { panic!("{guided:?}") };
    assert!(found.branched_at.is_some(), "{found}");
    let random = Search::new::<Ladder<7>>(1..=1000, settings).guided(false).check().unwrap();
    assert!(random.branches == 0 && random.events > guided.summary.events, "{random}\n{}", guided.summary);
}

#[test]
fn a_search_is_guided_although_its_first_seed_has_no_nemesis() {
    let sometimes_calm = |seed| if seed == 1 { Settings::new(seed, 5) } else { settings(seed) };
    assert!(Search::new::<Ladder<99>>(1..=8, sometimes_calm).run().summary.branches > 0);
}

#[test]
fn counterexample_is_independent_of_thread_count() {
    let json = found(&Search::new::<Ladder<3>>(1..=1000, settings).threads(1)).json;
    assert_eq!(found(&Search::new::<Ladder<3>>(1..=1000, settings).threads(3)).json, json);
    let opaque = |threads| Search::of(Subject::new(Ladder::<3>::properties()), 1..=1000, settings).threads(threads);
    assert_eq!(found(&opaque(1)).json, found(&opaque(2)).json);
}

#[test]
fn shrunk_counterexample_is_locally_minimal() {
    let found = found(&Search::new::<Ladder<2>>(1..=1000, settings));
    let faults = &found.settings.plan.faults;
    let crashes = faults.iter().filter(|timed| matches!(timed.fault, Fault::Crash { .. })).count();
    assert!(found.is_minimal && crashes == 2, "{found}");
    let peer = found.report.violations[0].peer;
    assert!(found.explanation.iter().any(|line| line.contains(&format!("peer {peer}"))), "{found}");
    for index in (0..faults.len()).filter(|index| faults[*index].fault != Fault::Wait) {
        let mut fewer = found.settings.clone();
        fewer.plan.faults.remove(index);
        let mut run = Simulation::checked((), fewer, &Checks::new(Ladder::<2>::properties()), Vec::new()).unwrap();
        assert_eq!(run.run().violations, [], "without fault {index} of {found}");
    }
}

#[test]
fn a_saved_counterexample_fails_until_the_protocol_is_fixed() {
    let folder = tempfile::tempdir().unwrap();
    let text = Search::new::<Ladder<3>>(1..=1000, settings).save_to(folder.path()).check().unwrap_err().to_string();
    let file = std::fs::read_dir(folder.path()).unwrap().next().unwrap().unwrap().path();
    assert!(text.contains(&format!("replay::<Ladder<3>>({file:?})")), "{text}");
    assert!(replay::<Ladder<3>>(&file).unwrap_err().to_string().contains("property is_low was violated"));
    assert!(replay::<Ladder<4>>(&file).unwrap_err().to_string().contains("a new search has the same finding"));
    assert_eq!(replay::<Ladder<200>>(&file).unwrap().outcome, Outcome::Completed);

    let other_protocol = replay::<crate::beacon::Beacon>(&file).unwrap_err().to_string();
    assert!(other_protocol.contains("is_low, which is not a property of"), "{other_protocol}");
    let json = std::fs::read_to_string(&file).unwrap();
    let edits = [
        (format!("\u{feff}{}", json.replace('\n', "\r\n")), "is_low was violated"),
        (json.replace("\"format\":1", "\"format\":2"), "upgrade Rumormill"),
        (json[..json.len() / 2].into(), "pass a .json file that a search saved"),
    ];
    for (edited, expected) in edits {
        std::fs::write(&file, edited).unwrap();
        let text = replay::<Ladder<3>>(&file).unwrap_err().to_string();
        assert!(text.contains(expected), "{text}");
    }
}

#[test]
fn the_summary_reports_coverage_and_unreached_assertions() {
    let summary = Search::new::<Ladder<99>>(1..=8, settings).check().unwrap();
    assert_eq!(summary.never_reached(), ["all are down"]);
    assert!(summary.states[0].1 >= 2 && summary.assertions[0].1 >= 8, "{summary}");
    assert!(summary.to_string().ends_with("1 of 2 assertions reached\nnever reached: all are down"), "{summary}");
    let unbounded = Search::new::<Ladder<99>>(1..=u64::MAX, settings).time_budget(Some(Duration::ZERO));
    assert_eq!(unbounded.check(), Err(rumormill_search::testing::Failure::NoSeeds));
}

/// A trace property that always holds, and counts the calls of `end`.
#[derive(Clone)]
struct Ends(Arc<AtomicU64>);

impl Monitor for Ends {
    fn event(&mut self, _: &Event) -> Result<(), String> {
        Ok(())
    }

    fn end(&mut self) -> Result<(), String> {
        self.0.fetch_add(1, Ordering::Relaxed);
        Ok(())
    }

    fn fork(&self) -> Option<Box<dyn Monitor + Send>> {
        Some(Box::new(self.clone()))
    }
}

#[test]
fn a_branch_that_is_cut_short_still_has_its_history_checked() {
    let ends = Arc::new(AtomicU64::new(0));
    let monitor = Ends(Arc::clone(&ends));
    let mut properties = Ladder::<200>::properties();
    properties.push(Property::on_trace("history", "it holds", move || monitor.clone()));
    let summary = Search::of(Subject::new(properties), 1..=32, settings).check().unwrap();
    assert!(summary.branches > 50 && ends.load(Ordering::Relaxed) >= summary.seeds + summary.branches, "{summary}");
}

#[test]
fn a_violation_is_reported_although_the_search_ends_as_it_appears() {
    let never = Property::<Ladder<9>>::eventually("never", "it never holds", |_| false);
    let long =
        |seed| Settings { stop: StopRule::TimeLimit, time_limit: Duration::from_secs(9999), ..Settings::new(seed, 5) };
    let cancel = AtomicBool::new(false);
    let cancel_at_once = |_: Progress<'_>| cancel.store(true, Ordering::Relaxed);
    let found = found(&Search::of(Subject::new(vec![never]), 1..=1, long).watch(cancel_at_once, &cancel));
    assert_eq!((&*found.report.violations[0].property, found.is_minimal), ("never", false));
}
