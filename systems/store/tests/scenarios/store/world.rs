//! Builds simulated store scenarios with faults, and checks their properties.

use std::ops::RangeInclusive;
use std::time::Duration;

use rumormill_core::plan::{Conditions, DiskFate, Fault, FaultKind, Latency, Nemesis, Network, Plan, Timed};
use rumormill_core::property::{self, Property};
use rumormill_core::{Launch, Parameters, Rng, Topology, Value};
use rumormill_search::{Search, Subject};
use rumormill_sim::{Checks, Settings, Simulation};
use rumormill_store_protocol::{Entry, Store, Workload};
use rumormill_test_kit::world::one;

use super::cells::Cells;

/// A simulated scenario.
#[derive(Clone)]
pub struct World {
    pub parameters: Parameters,
    pub plan: Plan,
    /// If set, a front end's number and the latency that none of its calls may exceed.
    pub prompt: Option<(u32, Duration)>,
}

pub const fn millis(count: u64) -> Duration {
    Duration::from_millis(count)
}

pub const fn seconds(count: u64) -> Duration {
    Duration::from_secs(count)
}

impl World {
    /// Creates a fault-free scenario: three replicas, and two front ends with three migrating clients each.
    pub fn new() -> Self {
        let latency = Latency::Uniform { min: millis(1), max: millis(30) };
        let plan = Plan { network: Network { latency, conditions: Conditions::default() }, ..Plan::default() };
        Self { parameters: Parameters::default(), plan, prompt: None }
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

    /// Adds a nemesis and skews the replicas' clocks. Front ends keep exact clocks, because they timestamp the history.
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
        let kinds = vec![FaultKind::Crash, FaultKind::Partition, FaultKind::Pause];
        self.at(millis(300), Fault::Nemesis(Nemesis { kinds, settle: Duration::ZERO, ..Nemesis::new(seconds(3)) }))
    }

    /// Wipes one replica's disk shortly after the time `after`. Sets `ack` to `f+1`, so that its updates survive.
    pub fn with_lost_disk(mut self, seed: u64, after: Duration) -> Self {
        let mut rng = Rng::new(seed ^ 0x6469_736b);
        let peers = one(1 + rng.below(3) as u32);
        let at = after + millis(rng.below(800));
        self = self.with("ack", Value::Text("f+1".into()));
        self.at(at, Fault::Crash { peers: peers.clone() })
            .at(at + millis(100 + rng.below(400)), Fault::Restart { peers, disk: DiskFate::Lost })
    }

    fn settings(&self, seed: u64) -> Settings {
        Settings {
            topology: Topology::Full,
            plan: self.plan.clone(),
            parameters: self.parameters.clone(),
            time_limit: seconds(120),
            check_codec: true,
            ..Settings::new(seed, self.parameters.peers().unwrap())
        }
    }

    fn properties<A: Workload>(&self) -> Vec<Property<Store<A>>> {
        let prompt = self.prompt.map(|(front_end, longest)| {
            Property::eventually("prompt", "no call exceeds the maximum latency", move |world| {
                let took = |entry: &Entry<A>| entry.end.as_ref().map(|end| end.returned.since(entry.invoked));
                history(world, front_end).iter().filter_map(took).all(|took| took <= longest)
            })
        });
        let clients = Property::eventually("clients", "each client makes each call once", each_call_is_made_once);
        Store::properties().into_iter().chain(prompt).chain([clients]).collect()
    }

    pub fn simulation<A: Workload>(&self, seed: u64) -> Simulation<Store<A>> {
        let config = Store::<A>::config(&self.parameters).unwrap();
        Simulation::checked_only(config, self.settings(seed), &Checks::new(self.properties())).unwrap()
    }

    /// Returns whether the run violates one of these properties. Unlike a search, it does not shrink the run.
    pub fn violates<A: Workload>(&self, seed: u64, properties: &[&str]) -> bool {
        self.simulation::<A>(seed).run().violations.iter().any(|it| properties.contains(&it.property.as_str()))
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
}

fn history<'a, A: Workload>(world: &property::World<'a, Store<A>>, front_end: u32) -> &'a [Entry<A>] {
    let Store::FrontEnd(front) = world.peer(front_end).unwrap().state else { panic!("no front end {front_end}") };
    front.history()
}

/// Checks that no call is duplicated or lost when a client moves to another front end, or in a crash.
fn each_call_is_made_once<A: Workload>(world: &property::World<'_, Store<A>>) -> Result<(), String> {
    let load = world.config.load.as_ref().unwrap();
    (1..=2 * u64::from(load.clients)).try_for_each(|client| {
        let calls = (4..=5).flat_map(|front_end| history(world, front_end)).map(|entry| entry.operation);
        let mut numbers: Vec<u64> = calls.filter(|call| call.session == client).map(|call| call.number).collect();
        numbers.sort_unstable();
        let is_right = numbers.iter().copied().eq(1..=load.calls.into());
        if is_right { Ok(()) } else { Err(format!("client {client} made the calls {numbers:?}")) }
    })
}

/// Asserts that all properties hold in the scenario of each seed.
pub fn check(seeds: RangeInclusive<u64>, world: impl Fn(u64) -> World + Sync) {
    check_with::<Cells>(seeds, &world);
}

/// Like `check`, for any application.
pub fn check_with<A: Workload>(seeds: RangeInclusive<u64>, world: &(dyn Fn(u64) -> World + Sync)) {
    let subject = Subject::new(world(*seeds.start()).properties::<A>());
    // The scenarios name peers by number, so shrinking must not remove any.
    Search::of(subject, seeds, |seed| world(seed).settings(seed)).smaller(|_| Vec::new()).check().unwrap();
}
