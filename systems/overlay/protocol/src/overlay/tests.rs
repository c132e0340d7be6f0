//! Tests of single overlay nodes and of simulated overlays.

use std::sync::Arc;
use std::time::Duration;

use rumormill_core::plan::{Conditions, DiskFate, Fault, Latency, Matrix, Network, Peers, Plan, Timed};
use rumormill_core::testing::{Effect, EffectOf, TestPeer};
use rumormill_core::{Launch, Outcome, Parameters, Rng, Topology, Value};
use rumormill_sim::{Checks, Report, Settings, Simulation, StopRule};

use super::*;

struct Scenario {
    seed: u64,
    peers: u32,
    parameters: BTreeMap<String, Value>,
    plan: Plan,
    seconds: u64,
}

fn scenario(seed: u64, peers: u32, seconds: u64) -> Scenario {
    // Delays are distances between random points in a plane.
    let mut rng = Rng::new(seed ^ 0x0e1a);
    let points: Vec<[f64; 2]> = (0..peers).map(|_| [rng.unit(), rng.unit()]).collect();
    let micros = |one: &[f64; 2], other: &[f64; 2]| {
        10_000 + (libm::hypot(one[0] - other[0], one[1] - other[1]) * 150_000.0) as u32
    };
    let round_trip_us = points.iter().flat_map(|one| points.iter().map(move |other| micros(one, other))).collect();
    let latency = Latency::Matrix(Arc::new(Matrix { sites: peers, round_trip_us }));
    let plan = Plan { network: Network { latency, conditions: Conditions::default() }, ..Plan::default() };
    Scenario { seed, peers, parameters: [("peers".into(), Value::Count(peers.into()))].into(), plan, seconds }
}

impl Scenario {
    fn with(mut self, name: &str, value: Value) -> Self {
        self.parameters.insert(name.into(), value);
        self
    }

    fn at(mut self, seconds: u64, fault: Fault) -> Self {
        self.plan.faults.push(Timed { at: Duration::from_secs(seconds), fault });
        self
    }

    fn run(self, stop: StopRule) -> (Simulation<Overlay>, Report) {
        let parameters = Parameters(self.parameters);
        let settings = Settings {
            topology: Topology::Full,
            plan: self.plan,
            parameters: parameters.clone(),
            time_limit: Duration::from_secs(self.seconds),
            stop,
            check_codec: true,
            ..Settings::new(self.seed, self.peers)
        };
        let checks = Checks::new(Overlay::properties());
        let mut simulation =
            Simulation::checked_only(Overlay::config(&parameters).unwrap(), settings, &checks).unwrap();
        let report = simulation.run();
        (simulation, report)
    }

    fn holds(self) -> Simulation<Overlay> {
        let seed = self.seed;
        let (simulation, report) = self.run(StopRule::TimeLimit);
        assert_eq!(report.violations, [], "seed {seed}");
        simulation
    }
}

fn one(number: u32) -> Peers {
    Peers::Numbers(vec![number])
}

#[test]
fn every_policy_converges_and_routes_packets() {
    for (seed, policy) in (1..).zip(["best-response", "min-max", "random", "regular", "closest", "mesh", "coverage"]) {
        let scenario =
            scenario(seed, 16, 3_600).with("parcels", Value::Count(5)).with("policy", Value::Text(policy.into()));
        let (simulation, report) = scenario.run(StopRule::TargetsMet);
        assert_eq!((report.outcome, &report.violations[..]), (Outcome::Completed, &[][..]), "{policy}");
        let links = (1..=16).map(|peer| simulation.state(peer).unwrap().links().len()).max();
        assert_eq!(links, Some(if policy == "mesh" { 15 } else { 3 }));
    }
}

#[test]
fn an_overlay_heals_after_crashes_partitions_and_loss() {
    for seed in 1..=12 {
        let mut scenario = scenario(seed, 20, 900);
        scenario.plan.network.conditions.loss = 0.02;
        let (left, right) = (Peers::Share { from: 0.0, to: 0.5 }, Peers::Share { from: 0.5, to: 1.0 });
        let scenario = scenario
            .at(130, Fault::Crash { peers: one(3) })
            .at(170, Fault::Crash { peers: one(4) })
            .at(290, Fault::Restart { peers: one(3), disk: DiskFate::Lost })
            .at(300, Fault::Partition { groups: vec![left, right] })
            .at(500, Fault::Heal)
            .at(600, Fault::Conditions(Conditions::default()));
        let simulation = if seed % 2 == 0 { scenario.with("donated", Value::Count(2)) } else { scenario }.holds();
        assert!((1..=20).all(|peer| !simulation.state(peer).unwrap().links().contains(&PeerId(4))));
    }
}

#[test]
fn audits_detect_inflated_link_costs() {
    let (simulation, _) = scenario(3, 20, 600).with("cheaters", Value::Count(2)).run(StopRule::TimeLimit);
    for cheater in [19, 20] {
        let linked = simulation.state(cheater).unwrap().links().to_vec();
        let failed_audits = linked.iter().filter(|peer| {
            simulation.state(peer.0 as u32).unwrap().suspected_cheaters.contains_key(&PeerId(cheater.into()))
        });
        assert!(failed_audits.count() > 0);
    }
    let mut suspected_cheaters = (1..=20).flat_map(|peer| simulation.state(peer).unwrap().suspected_cheaters.keys());
    assert!(suspected_cheaters.all(|peer| peer.0 > 18), "honest nodes pass the audit");
}

#[test]
fn nodes_measure_bandwidth_and_choose_the_widest_paths() {
    let reached = |policy: &str| {
        let mut scenario = scenario(5, 12, 900).with("metric", Value::Text("bandwidth".into()));
        // Every third node has a 2 Mbit/s access link. Links between the others have 20 Mbit/s.
        let narrow = || Peers::Numbers(vec![3, 6, 9, 12]);
        let carries = |bits| Conditions { bandwidth: Some(bits), ..Conditions::default() };
        scenario.plan.network.conditions = carries(20_000_000);
        for (from, to) in [(narrow(), Peers::All), (Peers::All, narrow())] {
            scenario = scenario.at(0, Fault::Link { from, to, conditions: Some(carries(2_000_000)) });
        }
        let simulation = scenario.with("policy", Value::Text(policy.into())).holds();
        let wide = |peer: u64| !peer.is_multiple_of(3);
        let mut paths: BTreeSet<(u64, u64)> = (1..=12).map(|peer| (peer, peer)).collect();
        let mut links = Vec::new();
        for peer in 1..=12_u32 {
            for &(to, kbits) in &simulation.state(peer).unwrap().states().get(PeerId(peer.into())).unwrap().links {
                let truth = if wide(peer.into()) && wide(to.0) { 20_000 } else { 2_000 };
                assert!(
                    kbits.abs_diff(truth) < truth / 20,
                    "{peer} announces {kbits} kbit/s to {to}, but the link has {truth}"
                );
                links.extend((truth == 20_000).then_some((u64::from(peer), to.0)));
            }
        }
        // Compute the transitive closure of the fast links.
        for _ in 0..12 {
            for &(from, by) in &links {
                let further: Vec<_> = paths.iter().filter(|pair| pair.0 == by).map(|pair| (from, pair.1)).collect();
                paths.extend(further);
            }
        }
        paths.len() - 12
    };
    assert_eq!(reached("best-response"), 8 * 7, "all fast nodes reach each other over fast links");
    assert!(reached("random") < 8 * 7);
}

#[test]
fn a_node_rewires_for_small_gains_only_during_warm_up() {
    let rewired = |seconds| {
        let scenario = scenario(2, 16, seconds).with("epsilon", Value::Number(10.0));
        let (simulation, _) = scenario.run(StopRule::TimeLimit);
        (1..=16).map(|peer| simulation.state(peer).unwrap().rewired).sum::<u64>()
    };
    // `rewired` includes each node's three initial links.
    let young = rewired(60 * (WARM_UP_EPOCHS + 1));
    assert!(young > 16 * 3, "{young}");
    assert_eq!(rewired(60 * 3 * WARM_UP_EPOCHS), young);
}

#[test]
fn neighbor_selection_is_not_biased_towards_the_first_nodes_to_respond() {
    let policy = ("policy".into(), Value::Text("random".into()));
    let parameters = Parameters([("peers".into(), Value::Count(40)), policy].into());
    let config = <Overlay as Launch>::config(&parameters).unwrap();
    let others: Vec<PeerId> = (2..=40).map(PeerId).collect();
    let mut node = TestPeer::new(Overlay::peer(&config, Seat { peerid: 1, peers: 40 }), config, PeerId(1), &others);
    node.start();
    let mut epoch = |round, answering: &[PeerId]| {
        for &from in answering {
            node.message(from, Message::Pong { round, coordinates: Coordinates::default() });
        }
        node.timer(Timer::Epoch);
        node.state.links().to_vec()
    };
    let first = [11, 22, 33].map(PeerId);
    assert_eq!(BTreeSet::from_iter(epoch(1, &first)), first.into());
    let links = epoch(2, &others);
    assert!(links.len() == 3 && links.iter().all(|link| !first.contains(link)), "{links:?}");
}

#[test]
fn old_link_state_is_superseded_after_a_clock_rollback() {
    let config = <Overlay as Launch>::config(&Parameters([("peers".into(), Value::Count(3))].into())).unwrap();
    let state = Overlay::peer(&config, Seat { peerid: 1, peers: 3 });
    let mut node = TestPeer::new(state, config, PeerId(1), &[2, 3].map(PeerId));
    node.start();
    node.timer(Timer::Epoch);
    let own = |node: &TestPeer<Overlay>| node.state.states.get(PeerId(1)).unwrap().number;
    assert!(own(&node) < 9_000);
    let old = LinkState { node: PeerId(1), number: 9_000, links: [(PeerId(2), 7)].into_iter().collect() };
    node.message(PeerId(2), Message::Links(vec![old.into()]));
    assert_eq!((own(&node), node.state.links()), (9_001, &[][..]));
    // A node that lacks link states replies to a summary with its own, unless that summary was itself a reply.
    let have = |is_answer| Message::Have { states: vec![(PeerId(3), 5)], is_answer };
    let n_sent = |effects: Vec<_>| {
        effects.iter().filter(|it| matches!(it, Effect::Send { message: Message::Have { .. }, .. })).count()
    };
    assert_eq!((n_sent(node.message(PeerId(2), have(false))), n_sent(node.message(PeerId(2), have(true)))), (1, 0));
}

/// Node 1 reaches node 4 through 2 and through 3, but has no direct link to it.
#[test]
fn redundant_and_retransmitted_packets_take_node_disjoint_paths() {
    let node = |copies: u64| {
        let parameters = [("peers".into(), Value::Count(4)), ("copies".into(), Value::Count(copies))];
        let config = <Overlay as Launch>::config(&Parameters(parameters.into())).unwrap();
        let state = Overlay::peer(&config, Seat { peerid: 1, peers: 4 });
        let mut node = TestPeer::new(state, config, PeerId(1), &[2, 3, 4].map(PeerId));
        node.start();
        for (of, links) in [(1, &[(2, 10), (3, 20)][..]), (2, &[(4, 10)]), (3, &[(4, 10)])] {
            let links = links.iter().map(|&(to, cost)| (PeerId(to), cost)).collect();
            assert!(node.state.states.take(&Arc::new(LinkState { node: PeerId(of), number: 1, links })));
        }
        node
    };
    let paths = |effects: Vec<EffectOf<Overlay>>| -> Vec<Vec<u64>> {
        let packets = effects.into_iter().filter_map(|effect| match effect {
            Effect::Send { message: Message::Packet { path, .. }, .. } => Some(path),
            _ => None,
        });
        packets.map(|path| path.iter().map(|peer| peer.0).collect()).collect()
    };
    let carry = || Request::Carry { to: PeerId(4), bytes: b"hello".to_vec() };
    let mut one = node(1);
    let sent = one.request(carry());
    let number = sent.iter().find_map(|effect| match effect {
        Effect::Send { message: Message::Packet { of, .. }, .. } => Some(of.1),
        _ => None,
    });
    let number = number.unwrap();
    assert_eq!(paths(sent), [[2, 4]]);
    let again: Vec<_> = (0..3).map(|_| paths(one.timer(Timer::Parcel(number)))).collect();
    assert_eq!(again, [[[3, 4]], [[2, 4]], [[3, 4]]]);
    assert_eq!(paths(node(3).request(carry())), [[2, 4], [3, 4]]);
}

#[test]
fn a_ping_triggers_rediscovery_of_a_forgotten_node() {
    let parameters = [("peers".into(), Value::Count(1)), ("open".into(), Value::Flag(true))];
    let config = <Overlay as Launch>::config(&Parameters(parameters.into())).unwrap();
    let state = Overlay::peer(&config, Seat { peerid: 1, peers: 1 });
    let mut node = TestPeer::new(state, config, PeerId(1), &[]);
    node.start();
    let pings = |effects: Vec<EffectOf<Overlay>>| {
        effects.iter().filter(|it| matches!(it, Effect::Send { message: Message::Ping { .. }, .. })).count()
    };
    let ping = || Message::Ping { round: 1, sum: None };
    assert_eq!((pings(node.message(PeerId(9), ping())), pings(node.message(PeerId(9), ping()))), (1, 0));
    // Node 9 stays silent until it is forgotten.
    node.timer(Timer::Late(1));
    for _ in 0..100 {
        for effect in node.timer(Timer::Epoch) {
            if let Effect::SetTimer { timer: late @ Timer::Late(_), .. } = effect {
                node.timer(late);
            }
        }
    }
    assert!(node.state.discovered.is_empty());
    assert_eq!(pings(node.message(PeerId(9), ping())), 1);
}

#[test]
fn the_topology_view_orders_nodes_by_peer_number() {
    let parameters =
        [("peers", Value::Count(4)), ("degree", Value::Count(1)), ("policy", Value::Text("regular".into()))];
    let parameters = Parameters(parameters.map(|(name, value)| (name.to_string(), value)).into());
    let config = <Overlay as Launch>::config(&parameters).unwrap();
    let ids = [9, 5, 3, 7].map(PeerId);
    for (peerid, next) in [(1, 5), (2, 3), (3, 7), (4, 9)] {
        let me = ids[peerid - 1];
        let others: Vec<PeerId> = ids.into_iter().filter(|id| *id != me).collect();
        let state = Overlay::peer(&config, Seat { peerid: peerid as u32, peers: 4 });
        let mut node = TestPeer::new(state, config.clone(), me, &others);
        node.start();
        for other in others {
            node.message(other, Message::Pong { round: 1, coordinates: Coordinates::default() });
        }
        node.timer(Timer::Epoch);
        assert_eq!(node.state.links(), [PeerId(next)]);
    }
}

#[test]
fn nodes_link_to_a_restarted_node_despite_rewiring_backoff() {
    let rewirings = |quiet: std::ops::Range<u64>| quiet.filter(|&quiet| rewires_after(quiet)).count();
    assert_eq!([rewirings(0..8), rewirings(64..128), rewirings(600..1_200)], [8, 4, 9]);
    let hour = 3_600;
    let scenario = scenario(5, 20, 5 * hour + 180).at(4 * hour, Fault::Crash { peers: one(3) });
    let simulation = scenario.at(5 * hour, Fault::Restart { peers: one(3), disk: DiskFate::Lost }).holds();
    assert!((1..=20).any(|peer| simulation.state(peer).unwrap().links().contains(&PeerId(3))));
}

#[test]
fn text_requests_are_parsed() {
    assert_eq!(Overlay::request("explain"), Some(Request::Explain));
    assert_eq!(Overlay::request("send 7 hello there"), Some(Request::Send { to: 7, bytes: b"hello there".to_vec() }));
    assert_eq!(["", "send", "send x", "explain 3"].map(Overlay::request), [const { None }; 4]);
}
