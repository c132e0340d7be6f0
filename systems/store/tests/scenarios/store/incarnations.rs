//! Runs with hundreds of incarnations. The members must agree on which updates each incarnation lost, prune its
//! vector-clock entry, and satisfy the properties throughout.

use std::time::Duration;

use rumormill_core::plan::{Conditions, DiskFate, Fault, Latency, Network, Peers, Plan};
use rumormill_core::{Launch, Parameters, Rng, Topology, Value};
use rumormill_sim::{Checks, Settings, Simulation};
use rumormill_store_protocol::{MAX_SLOTS, Replica, Slot, Store};
use rumormill_test_kit::scaled;

use super::cells::Cells;

const REPLICAS: u32 = 3;

/// Returns how many crashes to inject. With `--full`, there are enough to overflow a vector clock that is never pruned.
fn crashes() -> usize {
    scaled(MAX_SLOTS / 2, 2 * MAX_SLOTS)
}

/// A store with two front ends whose clients keep calling until the last crash.
fn store(seed: u64, ack: &str) -> Simulation<Store<Cells>> {
    let conditions = Conditions { loss: 0.03, duplication: 0.03, ..Conditions::default() };
    let latency = Latency::Uniform { min: Duration::from_millis(1), max: Duration::from_millis(20) };
    let plan = Plan { network: Network { latency, conditions }, ..Plan::default() };
    let parameters = [
        ("peers", Value::Count(u64::from(REPLICAS) + 2)),
        ("ack", Value::Text(ack.into())),
        ("clients", Value::Count(2)),
        ("calls", Value::Count(scaled(250, 1_000))),
        ("keys", Value::Count(6)),
        ("think", Value::Span(Duration::from_secs(2))),
        ("gossip_every", Value::Span(Duration::from_millis(200))),
        ("council_timeout", Value::Span(Duration::from_millis(400))),
        ("delta", Value::Span(Duration::from_secs(8))),
        ("roam_after", Value::Count(50)),
    ];
    let parameters = Parameters(parameters.into_iter().map(|(name, value)| (name.into(), value)).collect());
    let settings = Settings {
        topology: Topology::Full,
        plan,
        parameters: parameters.clone(),
        time_limit: Duration::from_secs(20_000),
        ..Settings::new(seed, REPLICAS + 2)
    };
    let checks = Checks::new(Store::<Cells>::properties());
    Simulation::checked_only(Store::<Cells>::config(&parameters).unwrap(), settings, &checks).unwrap()
}

fn replica(simulation: &Simulation<Store<Cells>>, peer: u32) -> &Replica<Cells> {
    match simulation.state(peer) {
        Some(Store::Replica(replica)) => replica,
        other => panic!("peer {peer} is no replica: {other:?}"),
    }
}

/// Crashes replicas one at a time, waiting for recovery in between. Returns the peak vector-clock size.
fn crash(simulation: &mut Simulation<Store<Cells>>, seed: u64, disk: DiskFate) -> usize {
    let (mut rng, mut most) = (Rng::new(seed ^ 0x11_7e5), 0);
    for crash_number in 0..crashes() {
        let peers = Peers::Numbers(vec![1 + rng.below(REPLICAS.into()) as u32]);
        simulation.inject(Fault::Crash { peers: peers.clone() }).unwrap();
        assert_eq!(simulation.run_for(Duration::from_millis(rng.below(1_000))), None);
        simulation.inject(Fault::Restart { peers, disk }).unwrap();
        let is_recovered = |simulation: &Simulation<_>| {
            (1..=REPLICAS).all(|peer| simulation.is_up(peer) && !replica(simulation, peer).is_recovering())
        };
        let span = Duration::from_millis(4_000 + rng.below(2_000));
        let mut rests = (0..30).map(|_| simulation.run_for(span).is_none() && is_recovered(simulation));
        assert!(rests.any(|is_recovered| is_recovered), "seed {seed}: all have recovered after crash {crash_number}");
        let parts = (1..=REPLICAS).map(|peer| replica(simulation, peer).replica_timestamp().len());
        most = most.max(parts.max().unwrap());
    }
    most
}

/// Finishes the run and returns its violations. Asserts that more than `incarnations` incarnations have retired.
fn end(simulation: &mut Simulation<Store<Cells>>, seed: u64, incarnations: usize) -> Vec<String> {
    let report = simulation.run();
    for peer in 1..=REPLICAS {
        let (one, first) = (replica(simulation, peer), replica(simulation, 1));
        assert_eq!(one.value(), first.value(), "seed {seed}: replica {peer} has another state than replica 1");
        assert_eq!(one.log_len(), 0, "seed {seed}: replica {peer}'s log");
        assert!(one.replica_timestamp().len() <= REPLICAS as usize + 4, "seed {seed}: {:?}", one.replica_timestamp());
        assert!(one.value_timestamp().len() <= REPLICAS as usize + 4, "seed {seed}: {:?}", one.value_timestamp());
        let ended = one.value_timestamp().get(Slot::RETIRED);
        assert!(ended > incarnations as u64, "seed {seed}: only {ended} incarnations have retired");
    }
    let wrong = report.violations.iter().map(|violation| format!("{}: {}", violation.property, violation.text));
    // Causal delivery may be undecided: the earliest execution history is gone once every replica has lost its disk.
    wrong.filter(|wrong| !wrong.starts_with("causal_delivery: undecided")).collect()
}

#[test]
fn the_store_survives_many_successive_disk_losses() {
    let mut simulation = store(1, "f+1");
    let most = crash(&mut simulation, 1, DiskFate::Lost);
    assert!(most < 20, "timestamps had up to {most} parts");
    assert_eq!(end(&mut simulation, 1, crashes() / 2), Vec::<String>::new());
}

#[test]
fn replicas_converge_after_repeated_crashes_with_memory_acks() {
    for seed in rumormill_test_kit::seeds(2..6) {
        let mut simulation = store(seed, "memory");
        let most = crash(&mut simulation, seed, DiskFate::Kept);
        assert!(most < 20, "seed {seed}: timestamps had up to {most} parts");
        // A client stops at its first call that depends on an update lost in a crash, so expect fewer incarnations.
        let wrong = end(&mut simulation, seed, scaled(3, 12));
        // Updates that were only in memory are lost while their dependents may survive, which breaks the session
        // guarantees. Replicas must still converge and execute nothing twice.
        let is_kept = |wrong: &&String| ["convergence", "forced_order"].iter().any(|name| wrong.starts_with(name));
        assert_eq!(wrong.iter().find(is_kept), None, "seed {seed}");
        let is_twice = |wrong: &&String| wrong.starts_with("exactly_once: ") && !wrong.contains("Lost: ");
        assert_eq!(wrong.iter().find(is_twice), None, "seed {seed}");
    }
}
