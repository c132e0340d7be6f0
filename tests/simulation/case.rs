//! An experiment with parameter values and a seed, ready to simulate.

use std::time::Duration;

use rumormill_core::plan::Plan;
use rumormill_core::{Instant, Launch, Parameters, Topology, Value};
use rumormill_experiment::{Setup, Values};
use rumormill_flood_protocol::{Flood, Held};
use rumormill_sim::{Report, Settings, Simulation};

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
            rumormill::lab().gallery.find(experiment).unwrap().resolve(&values).unwrap();
        Self { seed, peers, parameters, topology, plan }
    }

    pub fn with(mut self, name: &str, value: Value) -> Self {
        self.parameters.0.insert(name.into(), value);
        self
    }

    pub fn settings(&self) -> Settings {
        Settings {
            topology: self.topology,
            plan: self.plan.clone(),
            parameters: self.parameters.clone(),
            check_codec: true,
            ..Settings::new(self.seed, self.peers)
        }
    }

    pub fn simulation(&self) -> Simulation<Flood> {
        Simulation::new(Flood::config(&self.parameters).unwrap(), self.settings()).unwrap()
    }

    pub fn run(&self) -> Report {
        self.simulation().run()
    }
}

/// The instant `millis` milliseconds after the start.
pub fn at(millis: u64) -> Instant {
    Instant::ZERO + Duration::from_millis(millis)
}

pub fn held(run: &Simulation<Flood>, peerid: u32) -> &Held {
    run.state(peerid).unwrap().held()
}

/// How many seeds to try; `RUMORMILL_SEEDS` overrides it.
pub fn seeds() -> u64 {
    std::env::var("RUMORMILL_SEEDS").map_or(rumormill_test_kit::scaled(12, 200), |seeds| seeds.parse().unwrap())
}
