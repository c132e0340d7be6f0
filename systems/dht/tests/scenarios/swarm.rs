//! Simulations of swarms: every peer downloads the file intact, as fast as bandwidth allows.

use std::time::Duration;

use rumormill_core::plan::{Conditions, Fault, FaultKind, Latency, Nemesis, Peers};
use rumormill_core::{Outcome, Rng};
use rumormill_dht_protocol::content::Swarm;
use rumormill_sim::{Report, Simulation, StopRule};
use rumormill_test_kit::seeds;

use rumormill_test_kit::world::World;

const MBIT: u64 = 1_000_000;

/// Creates a swarm in which one seeder has a file of `kib` KiB, and each peer uploads `upload` bits per second.
fn swarm(seed: u64, peers: u32, kib: u64, upload: u64) -> World {
    let mut world = World::new(seed, peers).with("kib", kib);
    world.plan.network.latency = Latency::Uniform { min: Duration::from_millis(10), max: Duration::from_millis(30) };
    world.plan.network.conditions.upload = Some(upload);
    world
}

/// Runs until all peers have the file, for at most `seconds`.
fn run(world: World, seconds: u64) -> (Simulation<Swarm>, Report) {
    let mut simulation = world.simulation(seconds, StopRule::TargetsMet);
    let report = simulation.run();
    (simulation, report)
}

/// Returns the time in seconds at which the last peer completed.
fn finished(simulation: &Simulation<Swarm>, peers: u32) -> f64 {
    let times = (1..=peers).map(|peer| simulation.state(peer).unwrap().complete_at().unwrap().as_secs_f64());
    times.fold(0.0, f64::max)
}

#[test]
fn swarm_download_time_approaches_the_bandwidth_bound() {
    // A slow seeder should send each block only once, and rely on the downloaders to pass it on.
    let cases = [(3, 5 * MBIT), (1, 20 * MBIT), (2, 20 * MBIT), (4, 100 * MBIT)];
    for (seed, source) in cases.into_iter().take(rumormill_test_kit::scaled(1, cases.len())) {
        let mib = 64;
        let mut world = swarm(seed, 9, mib << 10, 20 * MBIT);
        let conditions = Some(Conditions { upload: Some(source), ..Conditions::default() });
        world = world.at(0, Fault::Link { from: Peers::Numbers(vec![1]), to: Peers::All, conditions });
        let (simulation, report) = run(world, 1_000);
        assert_eq!((report.outcome, report.violations.len()), (Outcome::Completed, 0), "{:?}", report.violations);
        let bits = (mib << 23) as f64;
        let bound = (bits / source as f64).max(8.0 * bits / (source + 8 * 20 * MBIT) as f64);
        let ratio = finished(&simulation, 9) / bound;
        assert!(ratio < 1.3, "seed {seed}: {ratio} times the lower bound");
    }
}

#[test]
fn downloads_stay_intact_despite_faults_and_malicious_peers() {
    for seed in seeds(1..=24) {
        let mut rng = Rng::new(seed ^ 0x5a17);
        let peers = 4 + rng.below(9) as u32;
        let (liars, selfish) = (rng.below(3), rng.below(2));
        let mut world = swarm(seed, peers, rng.below(3_000), 20 * MBIT);
        world = world.with("liars", liars).with("selfish", selfish).with("slots", 1 + rng.below(4)).with("holders", 2);
        world.plan.network.conditions.loss = rng.unit() * 0.1;
        world.plan.network.conditions.duplication = rng.unit() * 0.1;
        world = world.at(1_500, Fault::Join { peers: Peers::Numbers(vec![peers]) });
        let nemesis = Nemesis {
            kinds: vec![FaultKind::Crash],
            settle: Duration::ZERO,
            peers: Peers::Numbers((1..peers).collect()),
            // Peer 1, one of the two seeders, always keeps its disk.
            lose_disks: Peers::Numbers((2..peers).collect()),
            ..Nemesis::new(Duration::from_secs(6))
        };
        world = world.at(500, Fault::Nemesis(nemesis));
        let (_, report) = run(world, 600);
        let wrong = &report.violations;
        assert_eq!((report.outcome, wrong.len()), (Outcome::Completed, 0), "seed {seed}: {wrong:?}");
    }
}

/// The injected bug skips block verification, so a single malicious peer can corrupt a download.
#[test]
fn checker_detects_skipped_block_verification() {
    let violations_with = |bug: &str| {
        let world = swarm(1, 6, 1_000, 20 * MBIT).with("liars", 1).text("flaw", bug);
        let (_, report) = run(world, 60);
        report.violations.iter().map(|violation| violation.property.to_string()).collect::<Vec<_>>()
    };
    assert_eq!(violations_with("none"), Vec::<String>::new());
    assert!(violations_with("trusts-blocks").iter().any(|property| property == "no_byte_is_wrong"));
}
