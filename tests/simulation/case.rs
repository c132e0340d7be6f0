//! An experiment with parameter values and a seed, ready to simulate.

use std::sync::atomic::AtomicBool;
use std::time::Duration;

use rumormill_core::plan::Plan;
use rumormill_core::{Instant, Launch, Outcome, Parameters, PeerId, Topology, Value};
use rumormill_experiment::{Gallery, Setup, Values};
use rumormill_flood_protocol::Flood;
use rumormill_flood_protocol::{Held, ItemId};
use rumormill_sim::{Explored, Report, Settings, Simulation, Verdict, explore};

/// The inputs of a flood simulation.
#[derive(Clone, Debug)]
pub struct Case {
    pub seed: u64,
    pub peers: u32,
    pub parameters: Parameters,
    pub topology: Topology,
    pub plan: Plan,
}

impl Case {
    /// Creates a case with `messages` signed, durable messages per peer on a fault-free network.
    pub fn new(seed: u64, peers: u32, messages: u64) -> Self {
        let parameters = [
            ("peers", Value::Count(peers.into())),
            ("messages", Value::PerPeer(vec![messages; peers as usize].into())),
            ("signed", Value::Text("yes".into())),
            ("durable", Value::Text("yes".into())),
        ];
        let parameters = Parameters(parameters.map(|(name, value)| (name.to_string(), value)).into());
        Self { seed, peers, parameters, topology: Topology::Random { degree: 6 }, plan: Plan::default() }
    }

    /// Creates a case from a built-in experiment, overriding these values.
    pub fn of(experiment: &str, seed: u64, values: serde_json::Value) -> Self {
        let values: Values = serde_json::from_value(values).unwrap();
        let Setup { parameters, peers, topology, plan, .. } =
            Gallery::new().find(experiment).unwrap().resolve(&values).unwrap();
        Self { seed, peers, parameters, topology, plan }
    }

    /// Sets a parameter.
    pub fn with(mut self, name: &str, value: Value) -> Self {
        self.parameters.0.insert(name.into(), value);
        self
    }

    pub fn simulation(&self) -> Simulation<Flood> {
        let mut settings = Settings::new(self.seed, self.peers);
        settings.topology = self.topology;
        settings.plan = self.plan.clone();
        settings.check_codec = true;
        Simulation::new(Flood::config(&self.parameters).unwrap(), settings).unwrap()
    }

    pub fn run(&self) -> Report {
        self.simulation().run()
    }

    /// The number of messages that this peer creates.
    pub fn share(&self, peerid: u32) -> u32 {
        self.parameters.per_peer("messages").unwrap()[peerid as usize - 1].try_into().unwrap()
    }

    /// The ids of all messages that the run creates.
    pub fn items(&self) -> Vec<ItemId> {
        let of =
            |peerid: u32| (1..=self.share(peerid)).map(move |number| ItemId { author: PeerId(peerid.into()), number });
        (1..=self.peers).flat_map(of).collect()
    }
}

/// The instant `millis` milliseconds after the start.
pub fn at(millis: u64) -> Instant {
    Instant::ZERO + Duration::from_millis(millis)
}

/// The messages that a peer currently holds.
pub fn held(run: &Simulation<Flood>, peerid: u32) -> &Held {
    run.state(peerid).unwrap().held()
}

/// How many seeds to try; `RUMORMILL_SEEDS` overrides it.
pub fn seeds() -> u64 {
    std::env::var("RUMORMILL_SEEDS").map_or(rumormill_test_kit::scaled(12, 200), |seeds| seeds.parse().unwrap())
}

/// Holds if the run completed.
pub fn completed(report: &Report) -> Verdict {
    match report.outcome {
        Outcome::Completed => Verdict::Holds,
        outcome => Verdict::Fails(format!("{outcome} after {:?}: {:?}", report.virtual_time, report.targets)),
    }
}

/// Runs `check` for many seeds. Panics with the lowest failing seed and the command that replays it.
#[track_caller]
pub fn holds_for_all_seeds(replay: &str, check: impl Fn(u64) -> Verdict + Sync) {
    let seeds = seeds();
    let found = explore(1..=seeds, 2, check, |_: Explored| {}, &AtomicBool::new(false));
    if let Some((seed, why)) = found.failing {
        panic!("seed {seed}: {why}\nreplay: {}", replay.replace("SEED", &seed.to_string()));
    }
    assert_eq!(found.held, seeds, "not all seeds were tried");
}
