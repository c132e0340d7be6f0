//! Unit tests of ring nodes with manually delivered messages.

use rumormill_core::testing::{Effect, TestPeer};
use rumormill_core::{Launch, Parameters, PeerId, Seat, Value};

use super::*;

fn config(founders: u64, more: &[(&str, Value)]) -> Config {
    let own = [("peers", Value::Count(3)), ("founders", Value::Count(founders))];
    let parameters = own.iter().chain(more).map(|(name, value)| ((*name).into(), value.clone()));
    Config::from_parameters(&Parameters(parameters.collect())).unwrap()
}

fn peer(number: u32, founders: u64) -> TestPeer<Ring> {
    peer_with(number, founders, &[])
}

fn peer_with(number: u32, founders: u64, more: &[(&str, Value)]) -> TestPeer<Ring> {
    let others: Vec<PeerId> = (1..=3).filter(|&other| other != u64::from(number)).map(PeerId).collect();
    let config = config(founders, more);
    let state = Ring::peer(&config, Seat { peerid: number, peers: 3 });
    let mut peer = TestPeer::new(state, config, PeerId(number.into()), &others);
    peer.start();
    peer
}

fn sent(effects: &[rumormill_core::testing::EffectOf<Ring>]) -> Vec<(PeerId, Message)> {
    let sends = effects.iter().filter_map(|effect| match effect {
        Effect::Send { to, message } => Some((*to, message.clone())),
        _ => None,
    });
    sends.collect()
}

#[test]
fn bootstrap_nodes_know_each_other() {
    let peers = [1, 2, 3].map(|number| peer(number, 3));
    for peer in &peers {
        let ring = &peer.state;
        assert_eq!((ring.phase(), ring.neighbors().successors().len()), (Phase::Member, 2));
        assert!(ring.fingers().nodes().all(|node| node != ring.node()));
        assert_eq!(ring.neighbors().predecessor(), ring.neighbors().successors().last().copied());
    }
}

#[test]
fn a_non_member_ignores_requests() {
    let mut newcomer = peer(2, 1);
    assert_eq!(sent(&newcomer.message(PeerId(1), Message::Stabilize { ticket: 1, place: 0 })), []);
    assert_eq!(sent(&newcomer.message(PeerId(1), Message::Lookup { ticket: 1, key: Id::of(b"key") })), []);
}

#[test]
fn a_response_is_accepted_only_from_the_queried_node() {
    let mut founder = peer(1, 3);
    let asked = sent(&founder.timer(Timer::Stabilize));
    let Some((to, Message::Stabilize { ticket, place: 0 })) = asked.first().cloned() else { panic!("{asked:?}") };
    let tell = Message::SuccessorList { ticket, predecessor: None, successors: Vec::new() };
    let other = if to == PeerId(2) { PeerId(3) } else { PeerId(2) };
    let misbehaved = |effects: &[rumormill_core::testing::EffectOf<Ring>]| {
        effects.iter().any(|effect| matches!(effect, Effect::Indicate(Indication::Misbehaved { .. })))
    };
    assert!(misbehaved(&founder.message(other, tell.clone())));
    let effects = founder.message(to, tell);
    assert!(!misbehaved(&effects));
    assert_eq!(sent(&effects), [(to, Message::Notify { place: 0, to: 0 })]);
    let many = vec![Node::new(PeerId(9), 0); chord::SUCCESSORS_MAX + 1];
    let long = Message::SuccessorList { ticket: 99, predecessor: None, successors: many };
    assert!(misbehaved(&founder.message(to, long)));
}

#[test]
fn a_leaving_node_notifies_its_neighbors() {
    let mut founder = peer(1, 3);
    let announcements = sent(&founder.request(Request::Leave));
    assert_eq!(announcements.len(), 2);
    assert_eq!(founder.state.phase(), Phase::Away);
    let mut other = peer(2, 3);
    let effects = other.message(PeerId(1), announcements[0].1.clone());
    assert_eq!(other.state.neighbors().successors(), [Node::new(PeerId(3), 0)]);
    assert_eq!(sent(&effects).len(), 1, "it stabilizes immediately");
}

#[test]
fn a_peer_leaves_with_all_its_virtual_nodes() {
    let virtual_nodes = [("places", Value::PerPeer([4, 1, 1].into()))];
    let mut founder = peer_with(1, 3, &virtual_nodes);
    assert_eq!(founder.state.virtual_nodes().count(), 4);
    assert!(founder.state.virtual_nodes().all(|place| place.successors().len() == 5), "there are six virtual nodes");
    let announcements = sent(&founder.request(Request::Leave));
    for (_, message) in &announcements {
        let Message::Leaving { predecessor, successors, .. } = message else { panic!("{message:?}") };
        assert!(successors.iter().chain(predecessor).all(|node| node.peer() != PeerId(1)), "{message:?}");
    }
    let mut other = peer_with(2, 3, &virtual_nodes);
    announcements
        .into_iter()
        .filter(|(to, _)| *to == PeerId(2))
        .for_each(|(_, message)| _ = other.message(PeerId(1), message));
    let known = other.state.neighbors();
    let third = Node::new(PeerId(3), 0);
    assert_eq!((known.successors().first(), known.predecessor()), (Some(&third), Some(third)));
}

#[test]
fn a_node_that_knows_the_whole_ring_resolves_lookups_locally() {
    let mut founder = peer(1, 3);
    let mut all = [1, 2, 3].map(|peer| Node::new(PeerId(peer), 0));
    all.sort();
    for key in (0..50_u8).map(|key| Id::of(&[key])) {
        let effects = founder.request(Request::Lookup(key));
        let Some(Effect::Indicate(Indication::Found { owners, hops: 0, .. })) = effects.first() else {
            panic!("{effects:?}")
        };
        let owner = all.iter().find(|node| node.id() >= key).unwrap_or(&all[0]);
        assert_eq!((owners.first(), owners.len(), effects.len()), (Some(owner), 3, 1));
    }
}

#[test]
fn last_hop_of_recursive_lookup_replies_to_the_initiator() {
    let one_successor = [("successors", Value::Count(1))];
    let mut all = [1, 2, 3].map(|peer| Node::new(PeerId(peer), 0));
    all.sort();
    let mut before = peer_with(all[0].peer().0 as u32, 3, &one_successor);
    let errand = RecursiveLookup { origin: all[2].peer(), number: 7, key: all[1].id(), hops: 1, timeouts: 0 };
    let replies = sent(&before.message(all[2].peer(), Message::RecursiveLookup { ticket: 5, errand }));
    let arrived =
        Message::RecursiveLookupResponse { errand: RecursiveLookup { hops: 2, ..errand }, owners: vec![all[1]] };
    assert_eq!(replies, [(all[2].peer(), Message::Pong { ticket: 5 }), (all[2].peer(), arrived.clone())]);
    let mut other = peer_with(all[2].peer().0 as u32, 3, &one_successor);
    assert_eq!(other.message(all[0].peer(), arrived), [], "the peer did not send that request");
}

#[test]
fn partition_recovery_notifies_the_owner_in_a_foreign_ring() {
    let mut founder = peer(1, 3);
    let (me, neighbors) = (founder.state.node(), founder.state.neighbors().clone());
    let foreign = (4..).map(|peer| Node::new(PeerId(peer), 0)).find(|&node| !neighbors.is_better(node)).unwrap();
    let mut probes = (0..1_000).flat_map(|_| sent(&founder.timer(Timer::Stabilize)));
    let probe = probes.find(|(_, message)| matches!(message, Message::Lookup { key, .. } if *key == me.id()));
    let Some((asked, Message::Lookup { ticket, .. })) = probe else { panic!("no partition recovery") };
    let found = Message::LookupResponse { ticket, place: 0, step: Step::Owners(vec![foreign]) };
    assert_eq!(sent(&founder.message(asked, found)), [(foreign.peer(), Message::Notify { place: 0, to: 0 })]);
}

#[test]
fn text_requests_are_parsed() {
    let key = Id::of(b"key");
    assert_eq!(Ring::request("lookup key"), Some(Request::Lookup(key)));
    assert_eq!(Ring::request(&format!(" lookup {key} ")), Some(Request::Lookup(key)));
    assert_eq!(Ring::request("leave"), Some(Request::Leave));
    assert_eq!(Ring::request("lookup"), None);
}

#[test]
fn routing_state_is_traced_only_on_change() {
    let config = || config(3, &[]);
    let state = Ring::peer(&config(), Seat { peerid: 1, peers: 3 });
    let mut founder = TestPeer::new(state, config(), PeerId(1), &[PeerId(2), PeerId(3)]);
    let trace_events = |effects: Vec<rumormill_core::testing::EffectOf<Ring>>| {
        let observed = effects.into_iter().filter_map(|effect| match effect {
            Effect::Observed(text) if !text.starts_with("measured") => Some(text),
            _ => None,
        });
        observed.collect::<Vec<_>>()
    };
    let first = trace_events(founder.start());
    let begins = |start: &str| first.iter().filter(|text| text.starts_with(start)).count();
    for start in ["placed ", "covers [(", "related successor [#", "related predecessor [#"] {
        assert_eq!(begins(start), 1, "{start} in {first:?}");
    }
    // In a ring this small, a node may need no finger beyond its first successor.
    let fingers = usize::from(founder.state.fingers().nodes().next().is_some());
    assert_eq!(begins("related finger [#"), fingers);
    assert_eq!(trace_events(founder.request(Request::Stabilize)), [""; 0], "nothing is new");
    let left = trace_events(founder.request(Request::Leave));
    let all = ["related successor []", "related predecessor []", "covers []", "related finger []"];
    assert_eq!(left, all[..3 + fingers]);
}
