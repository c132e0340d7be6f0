//! Simulations of storage nodes that share content and discover each other by its hash alone.

use std::time::Duration;

use rumormill_core::Rng;
use rumormill_core::plan::{DiskFate, Fault};
use rumormill_dht_protocol::StorageNode;
use rumormill_dht_protocol::content::swarm::{self, Bytes};
use rumormill_dht_protocol::content::{Builder, Entry, EntryKind, Kind, list};
use rumormill_dht_protocol::ring::Id;
use rumormill_dht_protocol::storage_node::Request;
use rumormill_sim::{Simulation, StopRule};
use rumormill_test_kit::seeds;

use rumormill_test_kit::world::{World, one};

const NODES: u32 = 16;

/// Stores `bytes` as blocks at `node` without sharing them, and returns the root hash.
fn store(simulation: &mut Simulation<StorageNode>, node: u32, kind: Kind, bytes: &[u8]) -> Id {
    let mut builder = Builder::new(kind);
    let mut blocks = builder.push(bytes);
    let (root, last) = builder.finish();
    blocks.extend(last);
    for block in blocks {
        simulation.request(node, Request::Swarm(swarm::Request::Store(Bytes(block.bytes))));
    }
    simulation.run_for(Duration::from_millis(100));
    root
}

fn random(seed: u64, length: usize) -> Vec<u8> {
    let mut rng = Rng::new(seed);
    (0..length).map(|_| rng.next_u64() as u8).collect()
}

/// Runs until these nodes have the whole content, and returns the seconds elapsed.
fn wait(simulation: &mut Simulation<StorageNode>, nodes: &[u32], root: Id) -> u64 {
    for second in 0..120 {
        if nodes.iter().all(|&node| simulation.state(node).unwrap().swarm().has(root)) {
            return second;
        }
        simulation.run_for(Duration::from_secs(1));
    }
    panic!("the download did not complete");
}

#[test]
fn shared_content_survives_a_crash_of_the_original_seeder() {
    for seed in seeds(1..=8) {
        let mut world = World::new(seed, NODES);
        world.plan.network.conditions.loss = if seed.is_multiple_of(2) { 0.03 } else { 0.0 };
        let mut simulation = world.simulation::<StorageNode>(1_000, StopRule::TimeLimit);
        simulation.run_for(Duration::from_secs(10));
        let root = store(&mut simulation, 1, Kind::File, &random(seed, 3 << 20));
        let share = |simulation: &mut Simulation<StorageNode>, node| simulation.request(node, Request::Share { root });
        share(&mut simulation, 1);
        [5, 6, 7].iter().for_each(|&node| share(&mut simulation, node));
        assert!(wait(&mut simulation, &[1, 5, 6, 7], root) < 60, "seed {seed}");
        simulation.inject(Fault::Crash { peers: one(1) }).unwrap();
        share(&mut simulation, 12);
        assert!(wait(&mut simulation, &[12], root) < 90, "seed {seed}");
        // A download resumes after a restart, and the content is still shared.
        share(&mut simulation, 13);
        simulation.run_for(Duration::from_millis(50));
        simulation.inject(Fault::Crash { peers: one(13) }).unwrap();
        simulation.inject(Fault::Restart { peers: one(13), disk: DiskFate::Kept }).unwrap();
        wait(&mut simulation, &[13], root);
        assert!(simulation.state(13).unwrap().shared().contains(&root));
    }
}

#[test]
fn a_lost_tracker_announcement_is_retried_promptly() {
    for seed in seeds(1..=4) {
        let mut simulation = World::new(seed, 6).simulation::<StorageNode>(1_000, StopRule::TimeLimit);
        simulation.run_for(Duration::from_secs(10));
        let root = store(&mut simulation, 1, Kind::File, &random(seed, 1_000));
        simulation.request(1, Request::Share { root });
        simulation.run_for(Duration::from_millis(500));
        for node in 2..=6 {
            simulation.inject(Fault::Crash { peers: one(node) }).unwrap();
            simulation.inject(Fault::Restart { peers: one(node), disk: DiskFate::Kept }).unwrap();
        }
        simulation.run_for(Duration::from_secs(1));
        simulation.request(2, Request::Share { root });
        assert!(wait(&mut simulation, &[2], root) <= 10, "seed {seed}");
    }
}

#[test]
fn a_folder_is_shared_and_unshared_recursively() {
    let mut simulation = World::new(3, NODES).simulation::<StorageNode>(1_000, StopRule::TimeLimit);
    simulation.run_for(Duration::from_secs(10));
    let files: Vec<(Id, u64)> = (0..20)
        .map(|nth| {
            let length = nth * 9_000;
            (store(&mut simulation, 2, Kind::File, &random(nth, length as usize)), length)
        })
        .collect();
    let entry = |(nth, &(root, length)): (usize, &(Id, u64))| Entry {
        name: format!("file {nth}").into_bytes(),
        kind: EntryKind::File,
        length,
        root,
    };
    let listing = list(files.iter().enumerate().map(entry).collect()).unwrap();
    let root = store(&mut simulation, 2, Kind::Directory, &listing);
    [2, 9, 10].iter().for_each(|&node| simulation.request(node, Request::Share { root }));
    files.iter().for_each(|&(file, _)| _ = wait(&mut simulation, &[9, 10], file));
    // Unsharing removes the directory and all its files.
    simulation.request(9, Request::Unshare { root });
    simulation.run_for(Duration::from_secs(1));
    let state = simulation.state(9).unwrap();
    assert!(state.shared().is_empty() && !state.swarm().has(root));
    assert!(files.iter().all(|&(file, _)| !state.swarm().has(file)));
}
