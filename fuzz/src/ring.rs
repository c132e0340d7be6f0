//! Fuzzes the decoding and handling of ring messages on both Chord and Kademlia nodes.

use rumormill_core::testing::{Effect, EffectOf, TestPeer};
use rumormill_core::{Duration, Launch, Parameters, PeerId, Seat, Value, Wire};
use rumormill_dht_protocol::ring::{Id, Message, Request, Ring, Timer};

type Node = TestPeer<Ring>;

/// The number of peers. All but the last form the initial ring, which the last one then joins.
const PEERS: u32 = 6;

/// Delivers the input as a message to nodes with requests in flight.
///
/// # Panics
/// When a decoded message does not round-trip, handling it panics, or it makes a node send more than 64 messages.
pub fn ring(bytes: &[u8]) {
    let Ok(message) = Message::decode(bytes) else { return };
    message.mentions(&mut |_| {});
    let encoded = encode(&message);
    assert_eq!(message.measure().bytes as usize, encoded.len());
    match Message::decode(&encoded) {
        Ok(again) => assert_eq!(again, message),
        Err(error) => panic!("{message:?} does not decode from {encoded:02x?}: {error}"),
    }
    for overlay in ["chord", "kademlia"] {
        let mut node = node(2, overlay);
        node.timer(Timer::Stabilize);
        node.request(Request::Lookup(Id::of(b"key")));
        for from in [1, 3, 9] {
            let effects = node.message(PeerId(from), message.clone());
            let sent = effects.iter().filter(|effect| matches!(effect, Effect::Send { .. })).count();
            assert!(sent <= 64, "{message:?} causes {sent} messages to be sent");
        }
        (1..8).for_each(|ticket| _ = node.timer(Timer::Late(ticket)));
        node.timer(Timer::Stabilize);
        node.request(Request::Leave);
    }
}

/// Returns the seed corpus: join, stabilization, lookup and leave messages.
#[must_use]
pub fn samples() -> Vec<Vec<u8>> {
    let mut samples = Vec::new();
    for overlay in ["chord", "kademlia"] {
        let mut nodes: Vec<Node> = (1..=PEERS).map(|peer| node(peer, overlay)).collect();
        for round in 0..6_u8 {
            for peer in 1..=PEERS {
                let node = &mut nodes[peer as usize - 1];
                let mut effects = node.timer(Timer::Join);
                effects.extend(node.timer(Timer::Stabilize));
                effects.extend(node.request(Request::Lookup(Id::of(&[round, peer as u8]))));
                deliver(&mut nodes, peer, effects, &mut samples);
            }
        }
        let effects = nodes[2].request(Request::Leave);
        deliver(&mut nodes, 3, effects, &mut samples);
    }
    samples.sort();
    samples.dedup();
    // Sorting groups similar messages, so about 60 evenly spaced samples cover every message kind.
    let step = samples.len().div_ceil(60).max(1);
    samples.into_iter().step_by(step).collect()
}

/// Returns a started node. All but the last peer form the initial ring.
fn node(peer: u32, overlay: &str) -> Node {
    let parameters = [
        ("peers", Value::Count(PEERS.into())),
        ("founders", Value::Count(u64::from(PEERS) - 1)),
        ("overlay", Value::Text(overlay.into())),
        ("routing", Value::Text("recursive".into())),
        ("successors", Value::Count(2)),
        ("proximity", Value::Count(2)),
        ("places", Value::PerPeer([2, 1, 1, 1, 1, 2].into())),
        ("timeout", Value::Span(Duration::from_millis(100))),
    ];
    let parameters = Parameters(parameters.map(|(name, value)| (name.into(), value)).into());
    let Ok(config) = Ring::config(&parameters) else { panic!("{parameters:?}") };
    let others: Vec<PeerId> = (1..=PEERS).filter(|&other| other != peer).map(|other| PeerId(other.into())).collect();
    let state = Ring::peer(&config, Seat { peerid: peer, peers: PEERS });
    let mut node = TestPeer::new(state, config, PeerId(peer.into()), &others);
    node.start();
    node
}

/// Delivers messages until none is left, and appends their encodings to `encodings`.
fn deliver(nodes: &mut [Node], from: u32, effects: Vec<EffectOf<Ring>>, encodings: &mut Vec<Vec<u8>>) {
    let mut open = vec![(PeerId(from.into()), effects)];
    while let Some((from, effects)) = open.pop() {
        for effect in effects {
            let Effect::Send { to, message } = effect else { continue };
            encodings.push(encode(&message));
            if let Some(receiver) = nodes.get_mut(to.0 as usize - 1) {
                open.push((to, receiver.message(from, message)));
            }
        }
    }
}

fn encode(message: &Message) -> Vec<u8> {
    let mut bytes = Vec::new();
    message.encode(&mut bytes);
    bytes
}
