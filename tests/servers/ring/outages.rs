//! Simulations of outages and rollbacks that take too long for real nodes.

use std::time::Duration;

use rumormill::sim::{Simulation, StopRule};
use rumormill_core::plan::{DiskFate, DiskFault, Fault, Peers};
use rumormill_core::{Instant, Launch as _, Rng, Value};
use rumormill_dht_protocol::Dht;
use rumormill_dht_protocol::dht::{Options, Request};
use rumormill_dht_protocol::ring::Id;
use rumormill_test_kit::world::{World, one};

fn run(simulation: &mut Simulation<Dht>, seconds: u64) {
    simulation.run_for(Duration::from_secs(seconds));
}

fn skip_a_week(simulation: &mut Simulation<Dht>) {
    let offset_ns = 7 * 86_400 * 1_000_000_000;
    simulation.inject(Fault::Clock { peers: Peers::All, offset_ns, drift_ppm: 0 }).unwrap();
    run(simulation, 10);
}

fn ask(simulation: &mut Simulation<Dht>, peer: u32, line: &str) {
    simulation.request(peer, Dht::request(line).unwrap());
    run(simulation, 1);
}

fn inject(simulation: &mut Simulation<Dht>, fault: Fault) {
    simulation.inject(fault).unwrap();
    run(simulation, 1);
}

/// Returns a node to its copied disk as a virtual machine's snapshot does, without a sign.
fn roll_back(simulation: &mut Simulation<Dht>, peer: u32) {
    inject(simulation, Fault::Disk { peers: one(peer), fault: DiskFault::RollBack { detected: false } });
    inject(simulation, Fault::Restart { peers: one(peer), disk: DiskFate::Kept });
}

fn stored_values(simulation: &Simulation<Dht>, peer: u32) -> Vec<rumormill_dht_protocol::dht::Value> {
    let mut values = Vec::new();
    for (_, versions) in simulation.state(peer).unwrap().key_store().iter() {
        values.extend(versions.values(Instant::ZERO));
    }
    values
}

#[test]
fn a_snapshot_of_last_week_revives_no_deleted_value() {
    for is_signed in [false, true] {
        let mut simulation = World::new(1, 3).simulation::<Dht>(100, StopRule::TimeLimit);
        run(&mut simulation, 1);
        ask(&mut simulation, 1, "put kept kept");
        ask(&mut simulation, 1, if is_signed { "sign name deleted" } else { "put name deleted" });
        inject(&mut simulation, Fault::Disk { peers: one(3), fault: DiskFault::Copy });
        let (call, name, options) = (0, Id::of(b"name"), Options::default());
        let delete = if is_signed {
            Request::Sign { call, name, value: None, options }
        } else {
            Request::Delete { call, key: name, options }
        };
        simulation.request(1, delete);
        run(&mut simulation, 1);
        skip_a_week(&mut simulation);
        roll_back(&mut simulation, 3);
        run(&mut simulation, 15);
        for peer in 1..=3 {
            assert_eq!(stored_values(&simulation, peer), ["kept".into()], "peer {peer}, signed: {is_signed}");
        }
    }
}

#[test]
fn a_write_after_an_unnoticed_rollback_gets_a_new_dot() {
    let mut simulation = World::new(1, 1).simulation::<Dht>(100, StopRule::TimeLimit);
    let put = |simulation: &mut Simulation<Dht>| {
        ask(simulation, 1, "put key value");
        simulation.state(1).unwrap().key_store().get(Id::of(b"key")).unwrap().dots().next().unwrap()
    };
    run(&mut simulation, 1);
    put(&mut simulation);
    inject(&mut simulation, Fault::Disk { peers: one(1), fault: DiskFault::Copy });
    let lost = put(&mut simulation);
    roll_back(&mut simulation, 1);
    assert_ne!(put(&mut simulation), lost);
}

/// Six of seven nodes fail, and then three new ones join.
#[test]
fn no_node_reports_an_unreachable_key_as_missing() {
    for replication_factor in [3, 1] {
        let world = World::new(1, 10).with("bootstrap_peers", 7).with("replication_factor", replication_factor);
        let world = world.with("writers", 1).with("operations", 60).with("keys", 60);
        let world = world.set("operation_interval", Value::Span(Duration::from_millis(20)));
        let world = world.set("join_every", Value::Span(Duration::from_secs(20)));
        let world = world.at(15_000, Fault::Crash { peers: Peers::Numbers((2..=7).collect()) });
        let mut simulation = world.simulation::<Dht>(300, StopRule::TimeLimit);
        run(&mut simulation, 120);
        let keys: Vec<Id> = simulation.state(1).unwrap().load().mine().keys().copied().collect();
        assert!(keys.len() > 10 && simulation.state(10).unwrap().is_member());
        for when in ["after the joins", "a week later"] {
            for &key in &keys {
                simulation.request(1, Request::Get { call: 0, key, options: Options::default() });
            }
            run(&mut simulation, 12);
            assert_eq!(simulation.state(1).unwrap().load().false_misses(), 0, "{when}, N = {replication_factor}");
            skip_a_week(&mut simulation);
        }
    }
}

/// Writes keys while a ring grows, stops all nodes, and restarts them at different times. Returns how many reads then
/// miss a key.
fn misses_after_growth_and_restart(seed: u64, bug: &str) -> usize {
    let mut rng = Rng::new(seed);
    let peers = 5 + rng.below(4) as u32;
    let every = |ms| Value::Span(Duration::from_millis(ms));
    let world = World::new(seed, peers).with("bootstrap_peers", 1).with("write_quorum", 3).text("bug", bug);
    let world = world.with("writers", 1).with("operations", 80).with("keys", 100_000);
    let world = world.set("operation_interval", every(20)).set("join_every", every(100));
    let mut world = world.set("stabilize_every", every(100)).at(5_000, Fault::Shutdown { peers: Peers::All });
    for peer in 1..=peers {
        let late = if peer <= 2 { 0 } else { rng.below(15_000) };
        world = world.at(5_500 + late, Fault::Restart { peers: one(peer), disk: DiskFate::Kept });
    }
    let mut simulation = world.simulation::<Dht>(60, StopRule::TimeLimit);
    run(&mut simulation, 6);
    let keys: Vec<Id> = simulation.state(1).unwrap().load().mine().keys().copied().collect();
    for &key in keys.iter().cycle().take(200) {
        simulation.request(1, Request::Get { call: 0, key, options: Options::default() });
        simulation.run_for(Duration::from_millis(100));
    }
    run(&mut simulation, 12);
    simulation.state(1).unwrap().load().false_misses()
}

#[test]
fn a_former_replica_does_not_report_a_newer_key_as_missing() {
    let failing = |bug| Vec::from_iter((1..=40).filter(|&seed| misses_after_growth_and_restart(seed, bug) > 0));
    assert_eq!(failing("none"), [0; 0]);
    assert!(!failing("no-forwarding").is_empty());
}

/// No node waits for a timeout to answer, so the knowledge that a key is missing must reach every new owner.
#[test]
fn absent_keys_read_as_missing_after_many_joins() {
    for replication_factor in [3, 1] {
        let world = World::new(1, 16).with("bootstrap_peers", 1).with("replication_factor", replication_factor);
        let mut world = world.set("join_every", Value::Span(Duration::from_millis(1)));
        world.plan.network.conditions.loss = 0.02;
        let mut simulation = world.simulation::<Dht>(100, StopRule::TimeLimit);
        run(&mut simulation, 60);
        for peer in 1..=16 {
            assert!(simulation.state(peer).unwrap().covers_own_range(), "peer {peer}, N = {replication_factor}");
        }
    }
}
