//! Leader election under faults, over many seeds: a term has at most one leader, and eventually all peers follow the
//! same one.

use std::collections::BTreeMap;
use std::time::Duration;

use rumormill_core::plan::{DiskFate, Fault, Peers, Plan, Timed};
use rumormill_core::trace::{Event, Kind};
use rumormill_core::{Launch, Outcome, Parameters, Rng, Topology, Value};
use rumormill_raft_protocol::election::Election;
use rumormill_sim::{Settings, Simulation};

const SEEDS: u64 = 150;

/// Generates crashes with restarts, pauses, clock drift and partitions within the first 20 s.
fn plan(rng: &mut Rng, peers: u32) -> Plan {
    let mut plan = Plan::default();
    plan.network.conditions.loss = rng.unit() * 0.05;
    let mut at = |seconds: f64, fault| plan.faults.push(Timed { at: Duration::from_secs_f64(seconds), fault });
    for _ in 0..8 {
        let (start, length) = (rng.unit() * 15.0, 0.1 + rng.unit() * 4.0);
        let who = Peers::Numbers(vec![1 + rng.below(peers.into()) as u32]);
        match rng.below(4) {
            0 => {
                at(start, Fault::Crash { peers: who.clone() });
                at(start + length, Fault::Restart { peers: who, disk: DiskFate::Kept });
            }
            1 => {
                at(start, Fault::Pause { peers: who.clone() });
                at(start + length, Fault::Resume { peers: who });
            }
            2 => at(start, Fault::Clock { peers: who, offset_ns: 0, drift_ppm: 200_000 }),
            _ => {
                let at_share = 0.2 + rng.unit() * 0.6;
                let groups = vec![Peers::Share { from: 0.0, to: at_share }, Peers::Share { from: at_share, to: 1.0 }];
                at(start, Fault::Partition { groups });
                at(start + length, Fault::Heal);
            }
        }
    }
    at(20.0, Fault::Heal);
    plan.faults.sort_by_key(|timed| timed.at);
    plan
}

fn elect(seed: u64, restarts: DiskFate) -> (Outcome, Vec<Event>) {
    let mut rng = Rng::new(seed);
    let peers = 3 + rng.below(5) as u32;
    let mut plan = plan(&mut rng, peers);
    for timed in &mut plan.faults {
        if let Fault::Restart { disk, .. } = &mut timed.fault {
            *disk = restarts;
        }
    }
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
fn under_faults_each_term_has_at_most_one_leader_and_peers_converge() {
    let mut elections = 0;
    for seed in 0..SEEDS {
        let (outcome, events) = elect(seed, DiskFate::Kept);
        let leaders = elected(&events).unwrap_or_else(|why| panic!("seed {seed}: {why}"));
        elections += leaders.len();
        assert_eq!(outcome, Outcome::Completed, "seed {seed}");
        assert!(!events.iter().any(|event| event.name == "Misbehaved"), "seed {seed}");
    }
    assert!(elections as u64 > 3 * SEEDS, "the faults must cause elections: {elections} elections");
}

/// Shows that the test above can fail: a peer that loses its disk votes twice in a term.
#[test]
fn a_lost_vote_can_elect_a_second_leader() {
    let broken = (0..20 * SEEDS).find(|&seed| elected(&elect(seed, DiskFate::Lost).1).is_err());
    assert!(broken.is_some(), "no seed shows it");
}

/// Every state is exited before the next one is entered.
#[test]
fn the_trace_records_every_state_change() {
    let (_, events) = elect(7, DiskFate::Kept);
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
