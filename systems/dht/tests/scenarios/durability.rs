//! Simulations of node shutdowns and disk faults. Each injected bug disables one safeguard.

use std::time::Duration;

use rumormill_core::plan::{DiskFate, DiskFault, Fault, Latency, Peers};
use rumormill_core::{Launch as _, Rng, Value};
use rumormill_dht_protocol::Dht;
use rumormill_dht_protocol::dht::Request;
use rumormill_sim::StopRule;
use rumormill_test_kit::scaled;
use rumormill_test_kit::world::{World, one};

/// Checks that every seed passes without the bug, and that at least one fails with it.
fn holds_unless_injected(bug: &str, problems: impl Fn(u64, &str) -> Vec<String>) {
    let found: Vec<String> = (1..=scaled(12, 200)).flat_map(|seed| problems(seed, "none")).collect();
    assert_eq!(found, Vec::<String>::new());
    assert!((1..=100).any(|seed| !problems(seed, bug).is_empty()), "no seed shows {bug}");
}

/// Returns a random subset of the peers `first..=last`, with at least two elements.
fn some(rng: &mut Rng, first: u32, last: u32) -> Vec<u32> {
    let all: Vec<u32> = (first..=last).collect();
    let count = 2 + rng.below(all.len() as u64 - 1) as usize;
    rng.sample(&all, count).into_iter().collect()
}

#[test]
fn concurrent_departures_lose_no_keys() {
    holds_unless_injected("leaving-nodes-store", |seed, bug| {
        let world = World::new(seed, 5).with("operations", 10).with("keys", 100).text("flaw", bug);
        let mut simulation = world.simulation::<Dht>(60, StopRule::TimeLimit);
        simulation.run_for(Duration::from_secs(5));
        let keys = |simulation: &rumormill_sim::Simulation<Dht>| -> std::collections::BTreeSet<_> {
            (1..=5).flat_map(|peer| simulation.state(peer).unwrap().key_store().iter().map(|(key, _)| key)).collect()
        };
        let before = keys(&simulation);
        let mut rng = Rng::new(seed);
        for peer in some(&mut rng, 1, 5) {
            simulation.request(peer, Request::Leave);
            simulation.run_for(Duration::from_millis(rng.below(60)));
        }
        simulation.run_for(Duration::from_secs(35));
        before.difference(&keys(&simulation)).map(|key| format!("seed {seed}: {key} is lost")).collect()
    });
}

/// Several nodes stop together and restart at different times. Meanwhile peer 1 reads keys and, if the random seed is
/// odd, also writes them.
#[test]
fn a_restarting_ring_never_reports_a_stored_key_as_missing() {
    holds_unless_injected("no-coverage", |seed, bug| {
        let mut rng = Rng::new(seed);
        let is_writing = seed % 2 == 1;
        let operations = if is_writing { 400 } else { 100 };
        let world =
            World::new(seed, 7).with("writers", 1).with("operations", operations).with("keys", 30).with("write", 3);
        let world = world.set("own", Value::Flag(true)).set("pause", Value::Span(Duration::from_millis(20)));
        let world = world.set("patience", Value::Span(Duration::from_secs(1))).text("flaw", bug);
        let world = world.set("doubt", Value::Flag(true)); // As on real nodes.
        let stopped = some(&mut rng, 1, 7);
        let peers = Peers::Numbers(stopped.clone());
        let mut world =
            world.at(15_000, if rng.chance(0.5) { Fault::Shutdown { peers } } else { Fault::Crash { peers } });
        for peer in stopped {
            let late = if peer == 1 { 0 } else { rng.below(15_000) };
            world = world.at(15_500 + late, Fault::Restart { peers: one(peer), disk: DiskFate::Kept });
        }
        let mut simulation = world.simulation::<Dht>(75, StopRule::TimeLimit);
        simulation.run_for(Duration::from_secs(16));
        let written: Vec<_> = simulation.state(1).unwrap().load().mine().keys().copied().collect();
        for key in written.iter().cycle().take(100) {
            simulation.request(1, Request::Get { call: 0, key: *key, options: Default::default() });
            simulation.run_for(Duration::from_millis(200));
        }
        let report = simulation.run();
        let first = simulation.state(1).unwrap();
        // With a sloppy quorum, a write may not see the previous one, which then survives as a sibling.
        let violations = report.violations.iter().filter(|it| !(is_writing && it.text.ends_with("has reappeared")));
        let mut problems: Vec<_> = violations.map(|it| format!("seed {seed}: {}", it.text)).collect();
        problems
            .extend((first.load().false_misses() > 0).then(|| format!("seed {seed}: a stored key read as missing")));
        problems.extend(
            (first.ring().neighbors().successors().len() != 6).then(|| format!("seed {seed}: the ring is split")),
        );
        problems
    });
}

/// In this scenario, re-replicating the crashed node's keys takes much longer than the request timeout.
#[test]
fn new_keys_stay_available_during_slow_re_replication() {
    let mut world = World::new(1, 4).with("writers", 1).with("operations", 100).with("keys", 100_000);
    world = world.set("patience", Value::Span(Duration::from_secs(4)));
    world.plan.network.latency = Latency::Uniform { min: Duration::from_millis(55), max: Duration::from_millis(65) };
    let mut simulation = world.at(5_000, Fault::Crash { peers: one(2) }).simulation::<Dht>(150, StopRule::TimeLimit);
    simulation.run_for(Duration::from_secs(1));
    for number in 0..1_500_u32 {
        let block = number.to_le_bytes().repeat(8_192).into();
        simulation.request(1, Request::PutBlock { call: 0, block, options: Default::default() });
    }
    assert_eq!(simulation.run().violations, []);
    assert_eq!(simulation.state(1).unwrap().load().failed(), 0);
}

/// If more adjacent nodes join at once than there are replicas, some never synchronize with their range's old owner.
#[test]
fn reads_of_absent_keys_succeed_after_many_concurrent_joins() {
    for seed in 1..=scaled(2, 20) {
        let world = World::new(seed, 24).with("founders", 1).set("join_every", Value::Span(Duration::from_millis(1)));
        let world = world.with("writers", 1).with("operations", 400).with("keys", 100_000);
        let world = world.set("patience", Value::Span(Duration::from_secs(1)));
        let mut simulation = world.simulation::<Dht>(100, StopRule::TimeLimit);
        let failed = [60, 20].map(|seconds| {
            simulation.run_for(Duration::from_secs(seconds));
            simulation.state(1).unwrap().load().failed()
        });
        assert_eq!(failed[0], failed[1], "seed {seed}");
        let refused = simulation.state(1).unwrap().load().mine().values().filter(|key| key.acknowledged.is_none());
        assert!(refused.count() <= 3, "seed {seed}: writes wait for the new nodes");
    }
}

fn with_disk_faults(seed: u64) -> World {
    let mut rng = Rng::new(seed);
    let mut world = World::new(seed, 5).with("writers", 2).with("operations", 130).with("write", 3);
    for turn in 0..3 {
        let (at, peers) = (1_000 + turn * 8_000, one(3 + rng.below(3) as u32));
        let disk = |fault| Fault::Disk { peers: peers.clone(), fault };
        let fault = match rng.below(4) {
            0 => DiskFault::LoseTail { commits: 1 + rng.below(16) as u32 },
            1 => DiskFault::Corrupt,
            2 => DiskFault::Fill,
            _ => DiskFault::RollBack { detected: true },
        };
        let back = at + 4_100 + rng.below(1_000);
        world = world.at(at, disk(DiskFault::Copy)).at(at + 4_000, disk(fault)).at(back, disk(DiskFault::Free));
        world = world.at(back, Fault::Restart { peers, disk: DiskFate::Kept });
    }
    world
}

#[test]
fn disk_faults_on_one_node_at_a_time_lose_no_data() {
    for seed in 1..=scaled(6, 100) {
        assert_eq!(with_disk_faults(seed).judge::<Dht>(70), Vec::<String>::new());
    }
}

/// Property checks cannot see evicted values, so check instead that eviction leaves the run's digest unchanged.
#[test]
fn cache_eviction_does_not_change_the_run_digest() {
    for seed in 1..=scaled(3, 30) {
        let [cached, evicted] = [None, Some(0)].map(|cache_bytes| {
            let settings = with_disk_faults(seed).settings(40, StopRule::TimeLimit);
            let mut config = Dht::config(&settings.parameters).unwrap();
            config.cache_bytes = cache_bytes;
            let mut simulation = rumormill_sim::Simulation::<Dht>::new(config, settings).unwrap();
            (simulation.run().digest, simulation.state(1).unwrap().key_store().iter().count())
        });
        assert_eq!(cached.0, evicted.0, "seed {seed}");
        assert!(cached.1 > 0 && evicted.1 == 0, "seed {seed}: {cached:?}, {evicted:?}");
    }
}

#[test]
fn no_dot_is_reused_after_a_rollback() {
    let reuses = |detected| {
        let disk = |fault| Fault::Disk { peers: one(1), fault };
        let world = World::new(1, 1).at(1_500, disk(DiskFault::Copy)).at(2_500, disk(DiskFault::RollBack { detected }));
        let world = world.at(2_600, Fault::Restart { peers: one(1), disk: DiskFate::Kept });
        let mut simulation = world.simulation::<Dht>(10, StopRule::TimeLimit);
        simulation.run_for(Duration::from_secs(1));
        let dots = ["put k before", "put k lost", "put k after"].map(|line| {
            simulation.request(1, Dht::request(line).unwrap());
            simulation.run_for(Duration::from_millis(100));
            let dot = simulation.state(1).unwrap().key_store().iter().next().unwrap().1.dots().next().unwrap();
            simulation.run_for(Duration::from_millis(900));
            dot
        });
        dots[1] == dots[2]
    };
    assert_eq!([reuses(true), reuses(false)], [false, false]);
}

/// Nothing restores lost coverage but a bootstrap, so joins, departures and restarts must pass all of it on.
#[test]
fn churn_leaves_no_range_without_coverage() {
    let mut problems = Vec::new();
    for seed in 1..=scaled(12, 120) {
        let (mut rng, copies) = (Rng::new(seed), 1 + seed % 3);
        let world = World::new(seed, 14).with("founders", 1 + rng.below(4)).with("replication_factor", copies);
        let mut world = world.set("join_every", Value::Span(Duration::from_millis(1 + rng.below(1_500))));
        world = world.with("writers", 1).with("operations", rng.below(2) * 100).with("keys", 100);
        for _ in 0..2 {
            let (at, peers) = (2_000 + rng.below(30_000), one(5 + rng.below(10) as u32));
            world = world.at(at, Fault::Crash { peers: peers.clone() });
            world = world.at(at + rng.below(15_000), Fault::Restart { peers, disk: DiskFate::Kept });
        }
        let mut simulation = world.simulation::<Dht>(200, StopRule::TimeLimit);
        simulation.run_for(Duration::from_secs(10 + rng.below(60)));
        for peer in some(&mut rng, 2, 12) {
            simulation.request(peer, Request::Leave);
            simulation.run_for(Duration::from_millis(rng.below(if seed % 2 == 0 { 30 } else { 3_000 })));
        }
        simulation.run();
        let nodes: Vec<&Dht> = (1..=14).map(|peer| simulation.state(peer).unwrap()).collect();
        // Keys that a departed node could not hand off are unavailable.
        if nodes.iter().any(|node| !node.is_member() && !node.key_store().is_empty()) {
            continue;
        }
        for (peer, node) in (1..).zip(nodes) {
            if node.is_member() && !node.covers_own_range() {
                problems.push(format!("seed {seed}, N = {copies}: peer {peer}"));
            }
        }
    }
    assert_eq!(problems, Vec::<String>::new());
}
