//! The erased engine and the monomorphized engine produce the same run.

use std::time::Duration;

use rumormill_core::plan::{Fault, Peers, Timed};
use rumormill_core::trace::{Event, Kind, Sink};
use rumormill_core::{Instant, Outcome, Parameters, Value};
use rumormill_sim::{Report, Settings, Simulation};

use crate::gossip::{AskAll, Gossip, config};
use crate::snapshots::slow_disk;

/// Returns settings with many kinds of faults, a slow disk, a parameter change, a request and the codec check.
fn hostile(seed: u64, threads: u32) -> Settings {
    let parameters = |values: &[(&str, u64)]| {
        Parameters(values.iter().map(|&(name, value)| (name.to_string(), Value::Count(value))).collect())
    };
    let mut settings = slow_disk(seed, threads);
    settings.check_codec = true;
    settings.parameters = parameters(&[("peers", 40), ("fanout", 2)]);
    let faults = [
        (320, Fault::Set { parameters: parameters(&[("fanout", 3)]) }),
        (330, Fault::Request { peers: Peers::All, text: "ask all".into() }),
    ];
    settings.plan.faults.extend(faults.map(|(at, fault)| Timed { at: Duration::from_millis(at), fault }));
    settings
}

/// Runs to the end, submitting a request, injecting a fault, and saving and restoring the run midway.
fn drive<S: Sink>(simulation: &mut Simulation<Gossip, S>) -> (Report, Vec<u8>, Vec<u32>) {
    assert_eq!(simulation.run_until(Instant::from_nanos(450_000_000)), None);
    (1..=5).for_each(|peerid| simulation.request(peerid, AskAll));
    simulation.inject(Fault::Request { peers: Peers::All, text: "ask all".into() }).unwrap();
    let (saved, snapshot) = (simulation.save().unwrap(), simulation.snapshot());
    simulation.restore(&snapshot);
    (simulation.run(), saved, simulation.state(7).unwrap().heard.clone())
}

#[test]
fn erased_and_monomorphized_engines_are_equivalent() {
    for (seed, threads) in [(1, 1), (2, 2), (3, 3)] {
        let settings = || hostile(seed, threads);
        let config = || config(&settings());
        let expected = drive(&mut Simulation::monomorphized(config(), settings()).unwrap());
        assert_eq!(expected.0.outcome, Outcome::Completed, "seed {seed}");
        assert_eq!(drive(&mut Simulation::new(config(), settings()).unwrap()), expected, "seed {seed}");
        assert_eq!(Simulation::<Gossip>::load(config(), &expected.1, 1).unwrap().run(), expected.0, "seed {seed}");

        let mut erased = Simulation::recorded(config(), settings(), Vec::<Event>::new()).unwrap();
        let mut inline = Simulation::monomorphized_recorded(config(), settings(), Vec::<Event>::new()).unwrap();
        assert_eq!(drive(&mut erased), expected, "seed {seed}");
        assert_eq!(drive(&mut inline), expected, "seed {seed}");
        let trace = erased.into_sink();
        assert!(trace == inline.into_sink(), "seed {seed}: the traces differ");
        for kind in [Kind::Dropped, Kind::Timer, Kind::Indicated, Kind::Note, Kind::Restarted, Kind::Fault] {
            assert!(trace.iter().any(|event| event.kind == kind), "seed {seed}: no {kind:?} event was compared");
        }
    }
}
