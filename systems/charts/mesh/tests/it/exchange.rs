//! Tests brokerless publish/subscribe: peer discovery, routing, flow control and size limits.

use std::time::Duration;

use rumormill_core::plan::{DiskFate, Fault, Latency, Network, Peers, Plan};
use rumormill_core::testing::{Effect, EffectOf, TestPeer};
use rumormill_core::{Launch as _, Link, Parameters, PeerId, Protocol as _, Seat, Topology, Value};
use rumormill_mesh::exchange::{Exchange, Indication, Message, Publication, Request, TOPICS_MAX, Topic, WINDOW};
use rumormill_sim::{Checks, Settings, Simulation, StopRule};

const PEERS: u32 = 9;

fn simulation(seed: u64) -> Simulation<Exchange> {
    let latency = Latency::Uniform { min: Duration::from_millis(1), max: Duration::from_millis(40) };
    let parameters = Parameters([("peers".into(), Value::Count(PEERS.into()))].into());
    let plan = Plan { network: Network { latency, ..Network::default() }, ..Plan::default() };
    let settings = Settings {
        // Each peer initially knows only two others.
        topology: Topology::Ring { reach: 1 },
        plan: if seed.is_multiple_of(2) { plan.with_sessions() } else { plan },
        parameters,
        time_limit: Duration::from_secs(100),
        stop: StopRule::TimeLimit,
        check_codec: true,
        ..Settings::new(seed, PEERS)
    };
    Simulation::checked_only((), settings, &Checks::new(Vec::new())).unwrap()
}

#[test]
fn peer_discovery_converges_after_startup_and_restarts() {
    for seed in 1..=30 {
        let mut simulation = simulation(seed);
        let know_all = |simulation: &Simulation<Exchange>| {
            (1..=PEERS).all(|peer| simulation.state(peer).is_some_and(|it| it.others() == PEERS as usize - 1))
        };
        simulation.run_for(Duration::from_secs(6));
        assert!(know_all(&simulation), "seed {seed}");
        for peer in 1..=PEERS {
            let pattern = format!("light.{peer}.#");
            simulation.request(peer, Request::Subscribe(Topic { network: 1, pattern }));
        }
        let peers = || Peers::Numbers(vec![1 + (seed % 9) as u32, 1 + (seed % 7) as u32]);
        simulation.inject(Fault::Crash { peers: peers() }).unwrap();
        simulation.run_for(Duration::from_secs(3));
        simulation.inject(Fault::Restart { peers: peers(), disk: DiskFate::Lost }).unwrap();
        simulation.run_for(Duration::from_secs(8));
        assert!(know_all(&simulation), "seed {seed}, after two peers restarted");
    }
}

fn peer(number: u64, others: &[u64]) -> TestPeer<Exchange> {
    let others: Vec<PeerId> = others.iter().copied().map(PeerId).collect();
    let state = Exchange::peer(&(), Seat { peerid: number as u32, peers: 3 });
    let mut peer = TestPeer::new(state, (), PeerId(number), &others);
    peer.start();
    peer
}

/// Delivers messages until none are in flight. Returns the publications that arrived, with their subscribers.
fn deliver(peers: &mut [TestPeer<Exchange>], from: usize, effects: Vec<EffectOf<Exchange>>) -> Vec<(u64, Publication)> {
    let (mut open, mut incoming) = (vec![(from, effects)], Vec::new());
    while let Some((from, effects)) = open.pop() {
        for effect in effects {
            match effect {
                Effect::Send { to, message } => {
                    let (by, to) = (peers[from].me, to.0 as usize - 1);
                    open.push((to, peers[to].message(by, message)));
                }
                Effect::Indicate(Indication::Deliver { publication, .. }) => {
                    incoming.push((peers[from].me.0, publication))
                }
                _ => {}
            }
        }
    }
    incoming.sort_by_key(|(peer, _)| *peer);
    incoming
}

#[test]
fn messages_are_routed_only_to_matching_subscribers() {
    let mut peers = [peer(1, &[]), peer(2, &[1]), peer(3, &[1])];
    for index in [1, 2] {
        let effects = peers[index].timer(());
        deliver(&mut peers, index, effects);
    }
    let topic = |network, pattern: &str| Topic { network, pattern: pattern.into() };
    for (index, incoming) in [(0, topic(0, "a.*")), (1, topic(0, "#.b")), (2, topic(1, "#"))] {
        let effects = peers[index].request(Request::Subscribe(incoming));
        deliver(&mut peers, index, effects);
    }
    let say = |peers: &mut [TestPeer<Exchange>], by: usize, network, key: &str| -> Vec<u64> {
        let publication = Publication { network, key: key.into(), body: b"GO".to_vec() };
        let effects = peers[by].request(Request::Publish(publication.clone()));
        let incoming = deliver(peers, by, effects);
        assert!(incoming.iter().all(|(_, got)| *got == publication));
        incoming.into_iter().map(|(peer, _)| peer).collect()
    };
    assert_eq!(say(&mut peers, 2, 0, "a.b"), [1, 2]);
    assert_eq!(say(&mut peers, 0, 0, "a.c"), [1], "the publisher receives its own message");
    assert_eq!((say(&mut peers, 0, 0, "c"), say(&mut peers, 0, 1, "c")), (vec![], vec![3]));
    let effects = peers[1].request(Request::Unsubscribe(topic(0, "#.b")));
    deliver(&mut peers, 1, effects);
    assert_eq!(say(&mut peers, 2, 0, "a.b"), [1]);
}

#[test]
fn acknowledgements_advance_the_publishers_window() {
    let mut peers = [peer(1, &[]), peer(2, &[1])];
    let effects = peers[1].timer(());
    deliver(&mut peers, 1, effects);
    let effects = peers[1].request(Request::Subscribe(Topic { network: 0, pattern: "#".into() }));
    deliver(&mut peers, 1, effects);
    let publication = Publication { network: 0, key: "a".into(), body: Vec::new() };
    let through = |effects: &[EffectOf<Exchange>]| {
        effects.iter().find_map(|effect| match effect {
            Effect::Indicate(Indication::Acknowledged(count)) => Some(*count),
            _ => None,
        })
    };
    // No message has been acknowledged yet.
    let published: Vec<_> = (0..WINDOW).map(|_| peers[0].request(Request::Publish(publication.clone()))).collect();
    assert!(published.iter().all(|effects| through(effects).is_none()));
    let mut counts = Vec::new();
    for effect in published.into_iter().flatten() {
        let Effect::Send { message, .. } = effect else { continue };
        for answer in peers[1].message(PeerId(1), message) {
            if let Effect::Send { message, .. } = answer {
                counts.extend(through(&peers[0].message(PeerId(2), message)));
            }
        }
    }
    assert_eq!((counts.first(), counts.last(), counts.len()), (Some(&64), Some(&WINDOW), 8));
    // Below the 64-message threshold, the acknowledgement is delayed until the timer fires.
    let few: Vec<_> = (0..3).flat_map(|_| peers[0].request(Request::Publish(publication.clone()))).collect();
    for effect in few {
        let Effect::Send { message, .. } = effect else { continue };
        let answers = peers[1].message(PeerId(1), message);
        assert!(answers.iter().all(|answer| !matches!(answer, Effect::Send { .. })));
    }
    let is_ack = |effect: &EffectOf<Exchange>| matches!(effect, Effect::Send { message: Message::Ack(515), .. });
    assert!(peers[1].timer(()).iter().any(is_ack));
    // A disconnected subscriber does not hold back the window.
    for _ in 0..64 {
        peers[0].request(Request::Publish(publication.clone()));
    }
    let effects = peers[0].activate(|exchange, cx| exchange.on_link(cx, PeerId(2), Link::Down));
    assert_eq!(through(&effects), Some(WINDOW + 67));
    let more: Vec<_> = (0..2 * WINDOW).flat_map(|_| peers[0].request(Request::Publish(publication.clone()))).collect();
    assert_eq!(through(&more[more.len() - 1..]), Some(3 * WINDOW + 67));
}

#[test]
fn oversized_messages_are_rejected() {
    let mut one = peer(1, &[]);
    let topics = vec![Topic { network: 0, pattern: "#".into() }; TOPICS_MAX + 1];
    let effects = one.message(PeerId(2), Message::Hello { version: 1, topics, seen: 0, asks: false });
    assert!(matches!(&effects[..], [Effect::Indicate(Indication::Misbehaved { .. })]));
    assert!(
        one.request(Request::Publish(Publication { network: 0, key: "k".repeat(300), body: Vec::new() })).is_empty()
    );
}
