//! A simulated store with every kind of fault, whose properties are checked at the end.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use rumormill_core::plan::{Conditions, DiskFate, Fault, Latency, Network, Peers, Plan, Timed};
use rumormill_core::{Launch, Outcome, Parameters, Rng, Topology, Value};
use rumormill_sim::{Checks, Settings, Simulation, Verdict, explore};
use rumormill_store_protocol::{Store, Workload};

use super::cells::Cells;
use rumormill_test_kit::world::one;

/// A simulated scenario.
#[derive(Clone)]
pub struct World {
    pub parameters: Parameters,
    pub plan: Plan,
    /// Limit on the virtual time.
    pub limit: Duration,
    /// A front end, and the maximum latency of its calls.
    pub prompt: Option<(u32, Duration)>,
}

pub const fn millis(count: u64) -> Duration {
    Duration::from_millis(count)
}

pub const fn seconds(count: u64) -> Duration {
    Duration::from_secs(count)
}

impl World {
    /// Creates three replicas and two front ends, each with three clients that migrate occasionally, without faults.
    pub fn new() -> Self {
        let latency = Latency::Uniform { min: millis(1), max: millis(30) };
        let plan = Plan { network: Network { latency, conditions: Conditions::default() }, ..Plan::default() };
        Self { parameters: Parameters::default(), plan, limit: seconds(120), prompt: None }
            .with("peers", Value::Count(5))
            .with("clients", Value::Count(3))
            .with("calls", Value::Count(25))
            .with("keys", Value::Count(6))
            .with("think", Value::Span(millis(60)))
            .with("gossip_every", Value::Span(millis(200)))
            .with("retry_after", Value::Span(millis(100)))
            .with("delta", Value::Span(seconds(8)))
            .with("roam_after", Value::Count(7))
    }

    pub fn with(mut self, name: &str, value: Value) -> Self {
        self.parameters.0.insert(name.into(), value);
        self
    }

    pub fn with_bug(self, bug: &str) -> Self {
        self.with("flaw", Value::Text(bug.into()))
    }

    pub fn at(mut self, at: Duration, fault: Fault) -> Self {
        self.plan.faults.push(Timed { at, fault });
        self
    }

    /// Adds message loss, duplication and reordering.
    pub fn with_unreliable_network(mut self) -> Self {
        self.plan.network.conditions = Conditions {
            loss: 0.08,
            duplication: 0.1,
            reordering: 0.2,
            reordering_by: millis(400),
            ..Conditions::default()
        };
        self
    }

    /// Adds random partitions, crashes, pauses and clock skew. In the end the network is healed and all peers are up.
    pub fn with_random_faults(mut self, seed: u64) -> Self {
        let mut rng = Rng::new(seed ^ 0x0073_746f_7265);
        let ms = 1_000_000_i64;
        // Widen the bootstrap window so that clock skew does not make an initial replica miss it.
        self = self.with("founding", Value::Span(seconds(3)));
        for replica in 1..=3 {
            let offset_ns = rng.below(3_000) as i64 * ms - 1_500 * ms;
            let drift_ppm = rng.below(400) as i32 - 200;
            self = self.at(Duration::ZERO, Fault::Clock { peers: one(replica), offset_ns, drift_ppm });
        }
        let mut now = millis(300);
        for _ in 0..6 {
            now += millis(rng.below(500));
            let span = millis(100 + rng.below(900));
            let (from, to) = match rng.below(5) {
                0 => {
                    let groups = vec![Peers::Random { count: 2, draw: rng.below(99) as u32 }];
                    (Fault::Partition { groups }, Fault::Heal)
                }
                1 => {
                    let (from, to) = (one(1 + rng.below(5) as u32), one(1 + rng.below(5) as u32));
                    (Fault::Cut { from, to, both: rng.chance(0.5) }, Fault::Heal)
                }
                2 => {
                    let peers = one(1 + rng.below(5) as u32);
                    (Fault::Pause { peers: peers.clone() }, Fault::Resume { peers })
                }
                // Three of the five peers are replicas.
                _ => {
                    let peers = one(1 + rng.below(5) as u32);
                    (Fault::Crash { peers: peers.clone() }, Fault::Restart { peers, disk: DiskFate::Kept })
                }
            };
            self = self.at(now, from).at(now + span, to);
        }
        self
    }

    /// Makes one replica lose its disk some time after `after`, and uses `f+1` so that its updates survive.
    pub fn with_lost_disk(mut self, seed: u64, after: Duration) -> Self {
        let mut rng = Rng::new(seed ^ 0x6469_736b);
        let peers = one(1 + rng.below(3) as u32);
        let at = after + millis(rng.below(800));
        self = self.with("ack", Value::Text("f+1".into()));
        self.at(at, Fault::Crash { peers: peers.clone() })
            .at(at + millis(100 + rng.below(400)), Fault::Restart { peers, disk: DiskFate::Lost })
    }

    pub fn simulation<A: Workload>(&self, seed: u64) -> Simulation<Store<A>> {
        let config = Store::<A>::config(&self.parameters).unwrap();
        let settings = Settings {
            topology: Topology::Full,
            plan: self.plan.clone(),
            parameters: self.parameters.clone(),
            time_limit: self.limit,
            check_codec: true,
            ..Settings::new(seed, self.parameters.peers().unwrap())
        };
        let checks = Checks::new(Store::<A>::properties());
        Simulation::checked_only(config, settings, &checks).unwrap()
    }

    /// The three replicas' states at the end of a run.
    pub fn values_at_the_end<A: Workload>(&self, seed: u64) -> [A; 3] {
        let mut simulation = self.simulation::<A>(seed);
        simulation.run();
        [1, 2, 3].map(|peer| match simulation.state(peer) {
            Some(Store::Replica(replica)) => replica.value().clone(),
            _ => panic!("peer {peer} is no replica"),
        })
    }

    /// Runs the scenario with this seed and describes any violations.
    pub fn check<A: Workload>(&self, seed: u64) -> Result<(), String> {
        let mut simulation = self.simulation::<A>(seed);
        let report = simulation.run();
        let wrong = report.violations.iter().map(|violation| format!("{}: {}", violation.property, violation.text));
        let wrong: Vec<String> = wrong.chain(self.late(&simulation)).chain(self.miscounted(&simulation)).collect();
        match report.outcome {
            Outcome::Completed if wrong.is_empty() => Ok(()),
            outcome => Err(format!("seed {seed}: {outcome} after {:?}\n{}", report.virtual_time, wrong.join("\n"))),
        }
    }
}

impl World {
    /// Describes a call that exceeded the maximum latency, if any.
    fn late<A: Workload>(&self, simulation: &Simulation<Store<A>>) -> Option<String> {
        let (front_end, longest) = self.prompt?;
        let Some(Store::FrontEnd(front)) = simulation.state(front_end) else { panic!("no front end {front_end}") };
        front.history().iter().find_map(|entry| {
            let took = entry.end.as_ref()?.returned.since(entry.invoked);
            (took > longest).then(|| format!("prompt: call {} took {took:?}: {:?}", entry.operation, entry.op))
        })
    }
}

impl World {
    /// Describes a client that did not make each call exactly once, as when a migration duplicates or loses it.
    fn miscounted<A: Workload>(&self, simulation: &Simulation<Store<A>>) -> Option<String> {
        let mut made: BTreeMap<u64, Vec<u64>> = BTreeMap::new();
        for front_end in 4..=5 {
            let Some(Store::FrontEnd(front)) = simulation.state(front_end) else { panic!("no front end {front_end}") };
            for entry in front.history() {
                made.entry(entry.operation.session).or_default().push(entry.operation.number);
            }
        }
        let calls = self.parameters.count("calls").unwrap();
        (1..=6).find_map(|client| {
            let numbers = made.entry(client).or_default();
            numbers.sort_unstable();
            let is_right = numbers.iter().copied().eq(1..=calls);
            (!is_right).then(|| format!("clients: {client} made the calls {numbers:?}"))
        })
    }
}

/// Runs the scenario of each seed, on two threads, and describes the failure of the lowest failing seed.
pub fn first_failure(seeds: RangeInclusive<u64>, world: impl Fn(u64) -> World + Sync) -> Option<String> {
    first_failure_of::<Cells>(seeds, world)
}

/// Like `first_failure`, for any application.
pub fn first_failure_of<A: Workload>(
    seeds: RangeInclusive<u64>,
    world: impl Fn(u64) -> World + Sync,
) -> Option<String> {
    let check = |seed| match world(seed).check::<A>(seed) {
        Ok(()) => Verdict::Holds,
        Err(why) => Verdict::Fails(why),
    };
    explore(seeds, 2, check, |_| {}, &AtomicBool::new(false)).failing.map(|(_, why)| why)
}
