//! Cooperative fault points: aimed, fired by a nemesis, and in a counterexample.

use std::time::Duration;

use rumormill_core::plan::{Fault, FaultKind, Nemesis, Plan};
use rumormill_core::property::Property;
use rumormill_core::trace::Event;
use rumormill_core::{Context, Instant, Launch, Never, ParameterError, Parameters, PeerId, Protocol, Seat};
use rumormill_search::{Finding, Search};
use rumormill_sim::{Settings, Simulation};
use serde::{Deserialize, Serialize};

use crate::beacon::peers;

const fn ms(count: u64) -> Duration {
    Duration::from_millis(count)
}

/// Ticks ten times. Its bug is to skip a tick while it uses a small buffer.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
struct Ticker {
    has_small_buffer: bool,
    skipped: Vec<u32>,
}

impl Protocol for Ticker {
    type Config = ();
    type Message = Never;
    type Timer = u32;
    type Request = Never;
    type Indication = Never;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        self.has_small_buffer = cx.fault_point("small-buffer");
        cx.set_timer(ms(100), 1);
    }

    fn on_message(&mut self, _: &mut Context<'_, Self>, _: PeerId, _: Never) {}

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, tick: u32) {
        while cx.fault_point("skip") {
            self.skipped.push(tick);
        }
        if tick < 10 { cx.set_timer(ms(100), tick + 1) } else { cx.done() }
    }
}

impl Launch for Ticker {
    fn config(_: &Parameters) -> Result<(), ParameterError> {
        Ok(())
    }

    fn peer((): &(), _: Seat) -> Self {
        Self::default()
    }

    fn properties() -> Vec<Property<Self>> {
        vec![Property::<Self>::always_each("keeps_up", "a small buffer loses no tick", |peer| {
            !peer.state.has_small_buffer || peer.state.skipped.is_empty()
        })]
    }
}

fn under_nemesis(seed: u64) -> Settings {
    let nemesis = Nemesis { kinds: vec![FaultKind::Crash], ..Nemesis::new(ms(500)) };
    Settings { plan: Plan::default().with_nemesis(nemesis), ..Settings::new(seed, 2) }
}

#[test]
fn an_aimed_fault_point_fires_once_at_the_next_visit_and_survives_saving() {
    let skip = Fault::FaultPoint { peers: peers([2]), name: "skip".into() };
    let plan = Plan::default().with_fault(ms(250), skip.clone()).with_fault(ms(260), skip);
    let mut simulation = Simulation::<Ticker>::new((), Settings { plan, threads: 2, ..Settings::new(1, 2) }).unwrap();
    simulation.run_until(Instant::ZERO + ms(350));
    let mut loaded = Simulation::<Ticker>::load((), &simulation.save().unwrap(), 2).unwrap();
    assert_eq!(loaded.run(), simulation.run());
    assert_eq!(loaded.state(1), Some(&Ticker::default()));
    assert_eq!(loaded.state(2), Some(&Ticker { has_small_buffer: false, skipped: vec![3, 4] }));
}

#[test]
fn concrete_plan_reproduces_the_points_that_a_nemesis_fired() {
    let mut fired = Vec::new();
    for seed in 1..=40 {
        let mut adaptive = Simulation::<Ticker, Vec<Event>>::recorded((), under_nemesis(seed), Vec::new()).unwrap();
        let (digest, plan) = (adaptive.run().digest, adaptive.concrete_plan());
        let points = plan.faults.iter().filter(|timed| matches!(timed.fault, Fault::FaultPoint { .. }));
        fired.push(points.inspect(|timed| assert!(timed.at < ms(500), "the nemesis has ended")).count());
        let settings = Settings { plan, ..under_nemesis(seed) };
        let mut concrete = Simulation::<Ticker, Vec<Event>>::recorded((), settings, Vec::new()).unwrap();
        assert_eq!(concrete.run().digest, digest, "seed {seed}");
        assert_eq!(concrete.sink(), adaptive.sink(), "seed {seed}");
    }
    assert!(fired.contains(&0) && fired.iter().any(|&count| count > 3), "{fired:?}");
}

#[test]
fn a_search_shrinks_to_the_necessary_fault_points_and_names_them() {
    let search = Search::new::<Ticker>(1..=100, under_nemesis).guided(false);
    let Some(Finding::Counterexample(found)) = search.run().finding else {
        panic!("the bug was not found");
    };
    let faults = found.settings.plan.faults.iter().map(|timed| timed.fault.name()).filter(|name| *name != "wait");
    assert_eq!(faults.collect::<Vec<_>>(), ["fault_point"; 2], "{found}");
    let text = found.explanation.join("\n");
    for line in [
        r#"the fault point "small-buffer" fires"#,
        r#"the fault point "skip" fires"#,
        "Cause: at 0.100 s, the fault point",
    ] {
        assert!(text.contains(line), "{text}");
    }
}
