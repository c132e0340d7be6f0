//! Test harness: simulates a group of peers and collects their indications.

use std::collections::BTreeMap;
use std::time::Duration;

use rumormill_core::plan::{Conditions, Fault, Peers, Plan, Timed};
use rumormill_core::property::Property;
use rumormill_core::trace::{Event, Kind, Sink};
use rumormill_core::{Launch, Parameters, Topology, Value};
use rumormill_membership_protocol::Swim;
use rumormill_sim::{Checks, Report, Settings, Simulation, StopRule};

/// The protocol period of all scenarios, in seconds.
pub const PERIOD: f64 = 1.0;

#[derive(Clone)]
pub struct Scenario {
    pub peers: u32,
    pub parameters: BTreeMap<String, Value>,
    pub plan: Plan,
    pub seconds: u64,
    /// The names of the properties to check.
    pub checks: Vec<&'static str>,
}

/// An indication that one peer reported about another.
#[derive(Clone, Debug, PartialEq)]
pub struct Reported {
    /// Seconds since the start.
    pub at: f64,
    pub by: u32,
    pub about: u32,
    /// The indication's name.
    pub what: String,
}

pub struct RunResult {
    pub report: Report,
    pub reported: Vec<Reported>,
    pub simulation: Simulation<Swim, Reports>,
}

/// A trace sink that collects indications and counts each peer's messages.
#[derive(Default)]
pub struct Reports {
    reported: Vec<Reported>,
    pub sent: BTreeMap<u64, u64>,
    pub misbehaved: u64,
    /// The size of the largest message.
    pub bytes_max: u64,
}

impl Sink for Reports {
    fn event(&mut self, event: &Event) {
        match event.kind {
            Kind::Sent => {
                *self.sent.entry(event.peer.0).or_default() += 1;
                self.bytes_max = self.bytes_max.max(event.bytes);
            }
            Kind::Indicated => {
                self.misbehaved += u64::from(event.name == "Misbehaved");
                let digits = event.text.split("peer: #").nth(1).unwrap_or_default();
                let digits: String = digits.chars().take_while(char::is_ascii_digit).collect();
                self.reported.push(Reported {
                    at: event.time.as_secs_f64(),
                    by: event.peer.0 as u32,
                    about: digits.parse().unwrap(),
                    what: event.name.to_string(),
                });
            }
            _ => {}
        }
    }
}

impl Scenario {
    /// Returns a scenario without faults on the default network.
    pub fn new(peers: u32, seconds: u64) -> Self {
        Self { peers, parameters: BTreeMap::new(), plan: Plan::default(), seconds, checks: Vec::new() }
    }

    pub fn with(mut self, name: &str, value: Value) -> Self {
        self.parameters.insert(name.into(), value);
        self
    }

    pub fn flag(self, name: &str, value: bool) -> Self {
        self.with(name, Value::Flag(value))
    }

    /// Turns all of Lifeguard on or off.
    pub fn lifeguard(self, on: bool) -> Self {
        ["lha_probe", "lha_suspicion", "buddy"].into_iter().fold(self, |group, name| group.flag(name, on))
    }

    pub fn loss(mut self, loss: f64) -> Self {
        self.plan.network.conditions.loss = loss;
        self
    }

    pub fn at(mut self, seconds: f64, fault: Fault) -> Self {
        self.plan.faults.push(Timed { at: Duration::from_secs_f64(seconds), fault });
        self
    }

    pub fn crash(self, seconds: f64, peers: Peers) -> Self {
        self.at(seconds, Fault::Crash { peers })
    }

    /// Delays all messages to and from these peers by `by` seconds for `length` seconds, as under CPU starvation.
    pub fn slow(self, seconds: f64, length: f64, who: &[u32], by: f64) -> Self {
        let who = Peers::Numbers(who.to_vec());
        let late = Conditions { delay: Duration::from_secs_f64(by), ..Conditions::default() };
        let links = |conditions| {
            [(who.clone(), Peers::All), (Peers::All, who.clone())].map(|(from, to)| Fault::Link {
                from,
                to,
                conditions,
            })
        };
        let begun = links(Some(late)).into_iter().fold(self, |group, fault| group.at(seconds, fault));
        links(None).into_iter().fold(begun, |group, fault| group.at(seconds + length, fault))
    }

    /// Checks all properties.
    pub fn checked(mut self) -> Self {
        self.checks = Swim::properties().iter().map(|property| property.name).collect();
        self
    }

    pub fn check(mut self, names: &[&'static str]) -> Self {
        self.checks = names.to_vec();
        self
    }

    /// Runs the scenario and asserts that no property is violated.
    pub fn run(&self, seed: u64) -> RunResult {
        let result = self.simulate(seed);
        assert!(result.report.violations.is_empty(), "seed {seed}: {:?}", result.report.violations);
        result
    }

    pub fn simulate(&self, seed: u64) -> RunResult {
        let mut parameters = self.parameters.clone();
        parameters.insert("peers".into(), Value::Count(self.peers.into()));
        let parameters = Parameters(parameters);
        let mut plan = self.plan.clone();
        plan.faults.sort_by_key(|timed| timed.at);
        let settings = Settings {
            topology: Topology::Full,
            plan,
            time_limit: Duration::from_secs(self.seconds),
            stop: StopRule::TimeLimit,
            check_codec: self.peers < 32,
            parameters: parameters.clone(),
            ..Settings::new(seed, self.peers)
        };
        let config = Swim::config(&parameters).unwrap();
        let is_wanted = |property: &Property<Swim>| self.checks.contains(&property.name);
        let checks = Checks::new(Swim::properties().into_iter().filter(is_wanted).collect());
        let mut simulation = Simulation::checked(config, settings, &checks, Reports::default()).unwrap();
        let report = simulation.run();
        let reported = std::mem::take(&mut simulation.sink().reported);
        assert_eq!(simulation.sink().misbehaved, 0, "seed {seed}");
        RunResult { report, reported, simulation }
    }
}

impl RunResult {
    /// Returns the time of each peer's first `what` indication about the peer `about`, from time `after` on.
    pub fn reports(&self, what: &str, about: u32, after: f64) -> BTreeMap<u32, f64> {
        let mut first = BTreeMap::new();
        for reported in self
            .reported
            .iter()
            .filter(|reported| reported.what == what && reported.about == about && reported.at >= after)
        {
            first.entry(reported.by).or_insert(reported.at);
        }
        first
    }

    /// Counts the failure reports about peers that are not in `down`.
    pub fn false_failures(&self, down: &[u32]) -> usize {
        self.reported.iter().filter(|reported| reported.what == "Failed" && !down.contains(&reported.about)).count()
    }

    /// Returns the number of other members that a peer knows.
    pub fn member_count(&self, peerid: u32) -> usize {
        self.simulation.state(peerid).unwrap().membership().count()
    }
}
