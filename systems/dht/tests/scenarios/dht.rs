//! Simulations of the hash table: no acknowledged write is lost.

use std::time::Duration;

use rumormill_core::plan::{Conditions, DiskFate, Fault};
use rumormill_core::{Instant, Outcome, Rng, Value};
use rumormill_dht_protocol::Dht;
use rumormill_dht_protocol::dht::{KeyStore, Request};
use rumormill_sim::StopRule;
use rumormill_test_kit::seeds;

use rumormill_test_kit::world::{World, one};

#[test]
fn every_operation_succeeds_in_a_fault_free_run() {
    for (seed, peers) in [(1, 1), (2, 2), (3, 3), (4, 24), (8, 60)] {
        let mut simulation =
            World::new(seed, peers).with("operations", 40).simulation::<Dht>(120, StopRule::TargetsMet);
        let report = simulation.run();
        assert_eq!((report.outcome, report.violations.len()), (Outcome::Completed, 0), "{:?}", report.violations);
        for peer in 1..=peers {
            let load = simulation.state(peer).unwrap().load();
            assert_eq!((load.failed(), load.mine().is_empty()), (0, false));
        }
    }
}

/// Nodes restart with or without their disks, but never so many at once that a key loses all its replicas.
#[test]
fn rolling_crashes_lose_no_data() {
    for seed in seeds(1..=24) {
        let mut rng = Rng::new(seed ^ 0xd47);
        let mut world = World::new(seed, 16).with("operations", 80);
        world.plan.network.conditions.loss = if seed.is_multiple_of(2) { 0.02 } else { 0.0 };
        for turn in 0..5 {
            let (at, peers) = (3_000 + turn * 15_000, one(1 + rng.below(16) as u32));
            let disk = if rng.chance(0.5) { DiskFate::Kept } else { DiskFate::Lost };
            let length = 200 + rng.below(8_000);
            world = world.at(at, Fault::Crash { peers: peers.clone() }).at(at + length, Fault::Restart { peers, disk });
        }
        world = world.at(80_000, Fault::Conditions(Conditions::default()));
        assert_eq!(world.judge::<Dht>(130), Vec::<String>::new());
    }
}

#[test]
fn keys_are_handed_off_when_nodes_join_and_leave() {
    for seed in seeds(1..=12) {
        let mut rng = Rng::new(seed ^ 0x1ea7e);
        let world = World::new(seed, 18).with("founders", 9).with("operations", 60);
        let world = world.set("join_every", Value::Span(Duration::from_secs(1)));
        let mut simulation = world.simulation::<Dht>(130, StopRule::TimeLimit);
        simulation.run_for(Duration::from_secs(15));
        for _ in 0..4 {
            simulation.request(1 + rng.below(9) as u32, Request::Leave);
            simulation.run_for(Duration::from_secs(rng.below(8)));
        }
        let report = simulation.run();
        assert!(report.violations.is_empty(), "seed {seed}: {:?}", report.violations);
    }
}

/// A node that has just joined a single-node ring must not acknowledge a write until both nodes have it.
#[test]
fn a_write_right_after_a_join_reaches_both_replicas() {
    for seed in seeds(1..=20) {
        let world = World::new(seed, 2).with("founders", 1).with("operations", 40).with("keys", 40);
        let world = world.set("pause", Value::Span(Duration::from_millis(1)));
        let world = world.set("sync_every", Value::Span(Duration::from_secs(100)));
        let mut simulation = world.simulation::<Dht>(30, StopRule::TimeLimit);
        let mut acknowledged = 0;
        for _ in 0..3_000 {
            simulation.run_for(Duration::from_millis(1));
            let [first, second] = [1, 2].map(|peer| simulation.state(peer).unwrap());
            let written = second.load().mine().iter().filter(|(_, mine)| matches!(mine.acknowledged, Some(Some(_))));
            let written: Vec<_> = written.map(|(key, _)| *key).collect();
            for &key in &written {
                let holders = [first, second].map(|it| it.key_store().get(key).is_some());
                assert_eq!(holders, [true; 2], "seed {seed}, at {:?}: {key}", simulation.now());
            }
            acknowledged = written.len();
        }
        assert!(acknowledged > 0, "seed {seed}");
    }
}

/// The injected bug acknowledges a write before replicating it, so a disk failure loses the write.
#[test]
fn the_loss_of_an_unreplicated_write_is_detected() {
    let violations_with = |seed: u64, bug: &str| {
        let peers = one(1 + (seed % 16) as u32);
        let mut world = World::new(seed, 16).with("operations", 40).with("keys", 1_000);
        world = world.text("flaw", bug).at(5_000, Fault::Crash { peers: peers.clone() });
        world.at(10_000, Fault::Restart { peers, disk: DiskFate::Lost }).judge::<Dht>(60)
    };
    (1..=8).for_each(|seed| assert_eq!(violations_with(seed, "none"), Vec::<String>::new()));
    // Only some random seeds leave the node with an unreplicated write at the time of the crash.
    assert!(
        (1..=8).any(|seed| violations_with(seed, "answers-alone").iter().any(|why| why.contains("nothing_is_lost")))
    );
}

/// Malicious replicas can withhold a signed value but not alter it, whereas any attacker can replace an unsigned value.
#[test]
fn malicious_replicas_can_forge_only_unsigned_values() {
    let wrong = |signed: bool| {
        let world = World::new(3, 30).with("operations", 30).set("signed", Value::Flag(signed));
        let world = world.set("own", Value::Flag(true)).text("attack", "forge").set("attackers", Value::Number(0.2));
        let mut simulation = world.simulation::<Dht>(30, StopRule::TimeLimit);
        simulation.run();
        let stores = (1..=24).map(|peer| simulation.state(peer).unwrap().key_store().clone()).collect::<Vec<_>>();
        let values = |store: &KeyStore| {
            let all = store.iter().flat_map(|(_, versions)| versions.values(Instant::ZERO)).collect::<Vec<_>>();
            all.iter().filter(|value| **value == "forged".into()).count()
        };
        stores.iter().map(values).sum::<usize>()
    };
    assert!(wrong(false) > 20, "no value was forged");
    assert_eq!(wrong(true), 0);
}

#[test]
fn the_rate_limit_throttles_a_write_flood() {
    let kept = |intake: u64| {
        let world = World::new(5, 20).with("operations", 5).with("intake", intake);
        let world = world.text("attack", "flood").set("attackers", Value::Number(0.05));
        let mut simulation = world.simulation::<Dht>(10, StopRule::TimeLimit);
        simulation.run();
        (1..=19).map(|peer| simulation.state(peer).unwrap().key_store().bytes()).sum::<u64>()
    };
    let (free, limited) = (kept(0), kept(5_000));
    assert!(free > 10 << 20 && limited < free / 3, "{free} and {limited} bytes");
}
