//! Fuzzes brokerless mesh messages against a peer that both subscribes and publishes.

use rumormill_core::testing::{Effect, EffectOf, TestPeer};
use rumormill_core::{Launch as _, PeerId, Seat, Wire};
use rumormill_mesh::exchange::{Exchange, Message, Publication, Request, Topic};

const PEERS: u32 = 3;

/// Delivers the input as a message to a peer.
///
/// # Panics
/// When a decoded message does not round-trip, or handling it panics.
pub fn exchange(bytes: &[u8]) {
    let Ok(message) = Message::decode(bytes) else { return };
    message.mentions(&mut |_| {});
    let encoded = encode(&message);
    assert_eq!(message.measure().bytes as usize, encoded.len());
    match Message::decode(&encoded) {
        Ok(again) => assert_eq!(again, message),
        Err(error) => panic!("{message:?} does not round-trip: {error}"),
    }
    let mut peer = peer(1);
    for from in [2, 3, 9] {
        peer.request(hear("a.#"));
        peer.request(say("a.b"));
        peer.message(PeerId(from), message.clone());
        peer.request(say("a.b"));
        peer.timer(());
    }
}

/// Returns the seed corpus: the messages of peers that subscribe and publish.
#[must_use]
pub fn samples() -> Vec<Vec<u8>> {
    let (mut peers, mut samples): (Vec<_>, _) = ((1..=PEERS).map(peer).collect(), Vec::new());
    for place in 0..PEERS as usize {
        for request in [hear("light.*"), hear("#.east"), say("light.east")] {
            let effects = peers[place].request(request);
            deliver(&mut peers, place, effects, &mut samples);
        }
        let effects = peers[place].timer(());
        deliver(&mut peers, place, effects, &mut samples);
    }
    samples.push(encode(&Message::Ack(64)));
    samples.sort();
    samples.dedup();
    samples
}

fn deliver(
    peers: &mut [TestPeer<Exchange>],
    from: usize,
    effects: Vec<EffectOf<Exchange>>,
    encodings: &mut Vec<Vec<u8>>,
) {
    let mut open = vec![(from, effects)];
    while let Some((from, effects)) = open.pop() {
        for effect in effects {
            let Effect::Send { to, message } = effect else { continue };
            encodings.push(encode(&message));
            let (by, to) = (peers[from].me, to.0 as usize - 1);
            open.push((to, peers[to].message(by, message)));
        }
    }
}

fn hear(pattern: &str) -> Request {
    Request::Subscribe(Topic { network: 0, pattern: pattern.into() })
}

fn say(key: &str) -> Request {
    Request::Publish(Publication { network: 0, key: key.into(), body: b"GO".to_vec() })
}

fn peer(number: u32) -> TestPeer<Exchange> {
    let others: Vec<PeerId> = (1..=PEERS).filter(|other| *other != number).map(|other| PeerId(other.into())).collect();
    let state = Exchange::peer(&(), Seat { peerid: number, peers: PEERS });
    let mut peer = TestPeer::new(state, (), PeerId(number.into()), &others);
    peer.start();
    peer
}

fn encode(message: &Message) -> Vec<u8> {
    let mut bytes = Vec::new();
    message.encode(&mut bytes);
    bytes
}
