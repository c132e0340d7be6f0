//! Simulations of the ring: lookups find a key's owner, and the ring recovers from every fault.

use std::time::Duration;

use rumormill_core::plan::{Conditions, Fault, FaultKind, Nemesis, Peers};
use rumormill_core::{Outcome, PeerId, Value};
use rumormill_dht_protocol::ring::{Id, Node, Phase, Request, Ring};
use rumormill_sim::StopRule;
use rumormill_test_kit::seeds;
use rumormill_test_kit::world::World;

fn kademlia(world: World) -> World {
    world.text("overlay", "kademlia")
}

/// Runs until all lookups have finished. Their results are verified by the protocol's property checks.
fn lookups(world: World, count: usize) {
    let (seed, peers) = (world.seed, world.peers);
    let mut simulation = world.with("lookups", count as u64).simulation::<Ring>(120, StopRule::TargetsMet);
    let report = simulation.run();
    assert_eq!((report.outcome, &report.violations[..]), (Outcome::Completed, &[][..]), "seed {seed}");
    for peer in 1..=peers {
        assert_eq!(simulation.state(peer).unwrap().found().len(), count);
    }
}

#[test]
fn every_lookup_finds_the_owner() {
    let recursive = |world: World| world.text("routing", "recursive");
    for (seed, peers) in [(1, 1), (2, 2), (3, 3), (4, 24), (5, rumormill_test_kit::scaled(64, 256))] {
        lookups(World::new(seed, peers), 40);
        lookups(recursive(World::new(seed, peers).with("successors", 2)), 40);
        lookups(kademlia(World::new(seed, peers)), 20);
    }
    for seed in seeds(6..=8) {
        let virtual_nodes = Value::PerPeer((0..30).map(|peer| 1 + peer % 7).collect());
        lookups(recursive(World::new(seed, 30).set("places", virtual_nodes.clone())).with("proximity", 4), 40);
        lookups(World::new(seed, 30).set("places", virtual_nodes), 40);
        lookups(kademlia(World::new(seed, 100)).with("paths", 4).with("bucket", 8), 20);
    }
}

#[test]
fn ring_converges_after_sequential_or_concurrent_joins() {
    for seed in seeds(1..=40) {
        let mut world = World::new(seed, 30).with("founders", if seed.is_multiple_of(2) { 1 } else { 9 });
        if seed.is_multiple_of(3) {
            world = world.set("join_every", Value::Span(Duration::from_millis(1)));
        }
        world = match seed % 4 {
            0 => world.with("places", 5),
            1 => kademlia(world),
            _ => world,
        };
        assert_eq!(world.judge::<Ring>(60), Vec::<String>::new());
    }
}

#[test]
fn the_ring_recovers_from_crashes_pauses_and_message_loss() {
    for seed in seeds(1..=60) {
        let mut world = World::new(seed, 24).with("founders", 12).with("lookups", 20).with("tries", 3);
        world = match seed % 5 {
            0 => world.with("places", 3).with("successors", 16),
            1 => kademlia(world),
            2 => world.text("routing", "recursive").with("proximity", 4),
            _ => world,
        };
        world.plan.network.conditions.loss = 0.05;
        let kinds = vec![FaultKind::Crash, FaultKind::Pause];
        let nemesis = Nemesis { kinds, down_max: Some(4), ..Nemesis::new(Duration::from_secs(28)) };
        world = world.at(2_000, Fault::Nemesis(nemesis));
        world = world.at(35_000, Fault::Conditions(Conditions::default()));
        assert_eq!(world.judge::<Ring>(120), Vec::<String>::new());
    }
}

#[test]
fn the_rings_merge_after_a_partition_heals() {
    for seed in seeds(1..=10) {
        let half = |from| Peers::Numbers((from..=24).step_by(2).collect());
        let world = World::new(seed, 24).with("successors", 4);
        let world = if seed % 3 == 0 { kademlia(world) } else { world };
        let split = Fault::Partition { groups: vec![half(1), half(2)] };
        assert_eq!(world.at(3_000, split).at(60_000, Fault::Heal).judge::<Ring>(180), Vec::<String>::new());
    }
}

#[test]
fn the_ring_stays_correct_when_nodes_leave_and_rejoin() {
    let world = World::new(7, 16);
    let mut simulation = world.simulation::<Ring>(100, StopRule::TimeLimit);
    for peer in [3, 9, 4] {
        simulation.run_for(Duration::from_secs(2));
        simulation.request(peer, Request::Leave);
    }
    simulation.run_for(Duration::from_secs(5));
    simulation.request(9, Request::Join);
    simulation.request(1, Request::Lookup(Id::of(b"key")));
    let report = simulation.run();
    assert!(report.violations.is_empty(), "{:?}", report.violations);
    let is_member = |peer| simulation.state(peer).unwrap().phase() == Phase::Member;
    assert!(is_member(9) && !is_member(3) && !is_member(4));
}

/// The lookups run before stabilization has repaired anything.
#[test]
fn lookups_succeed_right_after_half_the_nodes_crash() {
    const PEERS: u32 = 400;
    for seed in seeds(1..=4) {
        let world = World::new(seed, PEERS).with("successors", 20).with("lookups", 5).with("tries", 1);
        let world = world.set("load_after", Value::Span(Duration::from_secs(2)));
        let world = world.set("stabilize_every", Value::Span(Duration::from_secs(36_000)));
        // Ring positions are independent of peer numbers, so the odd-numbered peers are a random half of the ring.
        let dead = Peers::Numbers((1..=PEERS).step_by(2).collect());
        let mut simulation = world.at(1_000, Fault::Crash { peers: dead }).simulation::<Ring>(120, StopRule::TimeLimit);
        simulation.run();
        let mut living: Vec<Node> = (2..=PEERS).step_by(2).map(|peer| Node::new(PeerId(peer.into()), 0)).collect();
        living.sort();
        for peer in (2..=PEERS).step_by(2) {
            let found = simulation.state(peer).unwrap().found();
            assert_eq!(found.len(), 5, "seed {seed}: peer {peer}");
            for (key, owner) in found {
                assert_eq!(Some(owner), living.iter().find(|node| node.id() >= *key).or(living.first()));
            }
        }
    }
}
