//! A builder of simulation scenarios for any protocol: peers, parameters, network and faults.

use std::collections::BTreeMap;
use std::time::Duration;

use rumormill_core::plan::{Conditions, Fault, Latency, Network, Peers, Plan, Timed};
use rumormill_core::{Parameters, Topology, Value};
use rumormill_sim::{Checks, Settings, Simulate, Simulation, StopRule};

/// A simulation scenario.
pub struct World {
    /// The seed of the run.
    pub seed: u64,
    /// The number of peers.
    pub peers: u32,
    /// The network and the faults.
    pub plan: Plan,
    parameters: BTreeMap<String, Value>,
}

impl World {
    /// Creates a fault-free scenario of fully connected peers, with latencies of 1 to 20 ms.
    pub fn new(seed: u64, peers: u32) -> Self {
        let latency = Latency::Uniform { min: Duration::from_millis(1), max: Duration::from_millis(20) };
        let network = Network { latency, conditions: Conditions::default() };
        let parameters = [("peers".into(), Value::Count(peers.into()))];
        Self { seed, peers, parameters: parameters.into(), plan: Plan { network, ..Plan::default() } }
    }

    /// Sets a count parameter.
    pub fn with(self, name: &str, count: u64) -> Self {
        self.set(name, Value::Count(count))
    }

    /// Sets a text parameter.
    pub fn text(self, name: &str, text: &str) -> Self {
        self.set(name, Value::Text(text.into()))
    }

    /// Sets a parameter of any type.
    pub fn set(mut self, name: &str, value: Value) -> Self {
        self.parameters.insert(name.into(), value);
        self
    }

    /// Schedules a fault `ms` milliseconds after the start.
    pub fn at(mut self, ms: u64, fault: Fault) -> Self {
        self.plan.faults.push(Timed { at: Duration::from_millis(ms), fault });
        self
    }

    /// Creates a simulation that checks all of the protocol's properties and, for every eighth seed, its message codec.
    pub fn simulation<P: Simulate>(self, seconds: u64, stop: StopRule) -> Simulation<P> {
        let (settings, checks) = (self.settings(seconds, stop), Checks::new(P::properties()));
        Simulation::checked_only(P::config(&settings.parameters).unwrap(), settings, &checks).unwrap()
    }

    /// Returns the simulator settings.
    pub fn settings(self, seconds: u64, stop: StopRule) -> Settings {
        Settings {
            topology: Topology::Full,
            plan: self.plan,
            parameters: Parameters(self.parameters),
            time_limit: Duration::from_secs(seconds),
            stop,
            check_codec: self.seed.is_multiple_of(8),
            ..Settings::new(self.seed, self.peers)
        }
    }

    /// Simulates `seconds` of virtual time, and returns the violations.
    pub fn judge<P: Simulate>(self, seconds: u64) -> Vec<String> {
        let seed = self.seed;
        let report = self.simulation::<P>(seconds, StopRule::TimeLimit).run();
        let wrong = report.violations.iter().map(|it| format!("seed {seed}: {}: {}", it.property, it.text));
        wrong.collect()
    }
}

/// Selects a single peer.
pub fn one(number: u32) -> Peers {
    Peers::Numbers(vec![number])
}
