//! Leader election under random faults: each term has at most one leader, and all peers eventually agree on one.

use std::collections::BTreeMap;
use std::time::Duration;

use rumormill_core::plan::{FaultKind, Nemesis, Peers, Plan};
use rumormill_core::trace::{Event, Kind};
use rumormill_core::{Launch, Outcome, Parameters, Rng, Topology, Value};
use rumormill_raft_protocol::election::Election;
use rumormill_sim::{Settings, Simulation};

const SEEDS: u64 = 150;
const NO_PEERS: Peers = Peers::Numbers(Vec::new());

/// Runs with 15 s of crashes, pauses, clock faults and partitions. Peers in `lose_disks` may also lose their disks.
fn elect(seed: u64, lose_disks: Peers) -> (Outcome, Vec<Event>) {
    let mut rng = Rng::new(seed);
    let peers = 3 + rng.below(5) as u32;
    let kinds = vec![FaultKind::Crash, FaultKind::Pause, FaultKind::Clock, FaultKind::Partition];
    let nemesis = Nemesis { kinds, lose_disks, settle: Duration::ZERO, ..Nemesis::new(Duration::from_secs(15)) };
    let plan = Plan::default().with_loss(rng.unit() * 0.05).with_nemesis(nemesis);
    let parameters = Parameters(BTreeMap::from([
        ("peers".to_string(), Value::Count(peers.into())),
        ("settle".to_string(), Value::Span(Duration::from_secs(21))),
    ]));
    let settings = Settings {
        topology: Topology::Full,
        plan,
        time_limit: Duration::from_secs(120),
        parameters: parameters.clone(),
        ..Settings::new(seed, peers)
    };
    let config = Election::config(&parameters).unwrap();
    let mut simulation = Simulation::<Election, Vec<Event>>::recorded(config, settings, Vec::new()).unwrap();
    let report = simulation.run();
    (report.outcome, simulation.into_sink())
}

/// Returns the leader of each term, or an error if a term had two.
fn elected(events: &[Event]) -> Result<BTreeMap<String, u64>, String> {
    let mut leaders = BTreeMap::new();
    for event in events.iter().filter(|event| event.kind == Kind::Indicated && event.name == "Elected") {
        if let Some(other) = leaders.insert(event.text.clone(), event.peer.0)
            && other != event.peer.0
        {
            return Err(format!("peers {other} and {} in {}", event.peer.0, event.text));
        }
    }
    Ok(leaders)
}

#[test]
fn elections_are_safe_and_live_under_faults() {
    let mut elections = 0;
    for seed in 0..SEEDS {
        let (outcome, events) = elect(seed, NO_PEERS);
        let leaders = elected(&events).unwrap_or_else(|why| panic!("seed {seed}: {why}"));
        elections += leaders.len();
        assert_eq!(outcome, Outcome::Completed, "seed {seed}");
        assert!(!events.iter().any(|event| event.name == "Misbehaved"), "seed {seed}");
    }
    assert!(elections as u64 > 3 * SEEDS, "the faults must cause elections: {elections} elections");
}

/// Shows that the election safety check can fail: a peer that loses its disk votes twice in a term.
#[test]
fn disk_loss_can_violate_election_safety() {
    let broken = (0..20 * SEEDS).find(|&seed| elected(&elect(seed, Peers::All).1).is_err());
    assert!(broken.is_some(), "no seed shows it");
}

/// In the trace, every statechart state is exited before the next one is entered.
#[test]
fn the_trace_records_every_state_change() {
    let (_, events) = elect(7, NO_PEERS);
    let mut states: BTreeMap<u64, String> = BTreeMap::new();
    for event in &events {
        match event.kind {
            Kind::Crashed => drop(states.remove(&event.peer.0)),
            Kind::Exited => assert_eq!(states.remove(&event.peer.0).unwrap(), event.name),
            Kind::Entered => assert_eq!(states.insert(event.peer.0, event.name.to_string()), None),
            _ => {}
        }
    }
    let chart = Election::chart().unwrap();
    assert!(states.values().all(|state| chart.states.iter().any(|known| known.name == *state)));
    assert!(states.values().any(|state| state == "leader"));
}
