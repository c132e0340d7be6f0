//! Fuzzes a DHT node with peer messages and disk contents.

use rumormill_core::testing::{Effect, EffectOf, TestPeer};
use rumormill_core::{Duration, Launch, Parameters, PeerId, Seat, Value, Wire};
use rumormill_dht_protocol::dht::{Dht, Message, Timer};

const PEERS: u32 = 3;

type Node = TestPeer<Dht>;

/// Delivers the input as a message to a populated ring, then boots a node with the input on its disk.
///
/// # Panics
/// When a decoded message does not round-trip, or handling it panics.
pub fn dht(bytes: &[u8]) {
    if let Ok(message) = Message::decode(bytes) {
        message.mentions(&mut |_| {});
        let encoded = encode(&message);
        assert_eq!(message.measure().bytes as usize, encoded.len());
        match Message::decode(&encoded) {
            Ok(again) => assert_eq!(again, message),
            Err(error) => panic!("{message:?} does not decode from {encoded:02x?}: {error}"),
        }
        let Some((mut nodes, _)) = populated_ring() else { return };
        for node in &mut nodes {
            for from in [2, 9] {
                let effects = node.message(PeerId(from), message.clone());
                fire_timers(node, effects);
            }
            // Check that the node can restart from the disk contents that it wrote.
            boot(node);
        }
    }
    let Some((key, value)) = bytes.split_first_chunk::<32>() else { return };
    let Some(mut node) = node(1) else { return };
    for name in [[b"key/", &key[..]].concat(), b"load".to_vec()] {
        node.host.disk.borrow_mut().insert((PeerId(1), name), value.to_vec());
    }
    boot(&mut node);
    let effects = node.activate(|dht, cx| {
        let request = Dht::request(&format!("get {}", rumormill_dht_protocol::ring::Id::from_bytes(*key)));
        request.into_iter().for_each(|request| rumormill_core::Protocol::on_request(dht, cx, request));
    });
    fire_timers(&mut node, effects);
}

/// Returns the seed corpus: write, read and anti-entropy messages, plus disk entries.
#[must_use]
pub fn samples() -> Vec<Vec<u8>> {
    let Some((nodes, mut samples)) = populated_ring() else { return Vec::new() };
    samples.sort();
    samples.dedup();
    // Sorting groups similar messages, so about 60 evenly spaced samples cover every message kind.
    let step = samples.len().div_ceil(60).max(1);
    let mut samples: Vec<Vec<u8>> = samples.into_iter().rev().step_by(step).collect();
    for node in nodes {
        let disk = node.host.disk.borrow();
        let kept = disk.iter().filter_map(|((_, key), value)| Some([key.strip_prefix(b"key/")?, value].concat()));
        samples.extend(kept.take(2));
    }
    samples
}

/// Returns the nodes of a ring that holds some keys, and the messages that they sent.
fn populated_ring() -> Option<(Vec<Node>, Vec<Vec<u8>>)> {
    let mut nodes = (1..=PEERS).map(node).collect::<Option<Vec<_>>>()?;
    let mut encodings = Vec::new();
    for turn in 0..3 {
        for number in 1..=PEERS {
            for text in ["put a one", "put b two", "get a", "delete a", "locate c"] {
                let effects = nodes[number as usize - 1].request(Dht::request(text)?);
                deliver(&mut nodes, number.into(), effects, &mut encodings);
            }
            let node = &mut nodes[number as usize - 1];
            let effects = node.start();
            node.now = node.now + Duration::from_secs(turn);
            deliver(&mut nodes, number.into(), effects, &mut encodings);
        }
    }
    Some((nodes, encodings))
}

fn node(number: u32) -> Option<Node> {
    let parameters = Parameters([("peers".into(), Value::Count(PEERS.into()))].into());
    let config = <Dht as Launch>::config(&parameters).ok()?;
    let others: Vec<PeerId> = (1..=PEERS).filter(|&it| it != number).map(|it| PeerId(it.into())).collect();
    let state = Dht::peer(&config, Seat { peerid: number, peers: PEERS });
    let mut node = TestPeer::new(state, config, PeerId(number.into()), &others);
    node.start();
    Some(node)
}

fn boot(node: &mut Node) {
    node.state = Dht::peer(&node.config, Seat { peerid: node.me.0 as u32, peers: PEERS });
    let effects = node.start();
    fire_timers(node, effects);
}

fn fire_timers(node: &mut Node, effects: Vec<EffectOf<Dht>>) {
    node.now = node.now + Duration::from_secs(20);
    for effect in effects {
        if let Effect::SetTimer { timer, .. } = effect
            && !matches!(timer, Timer::Load)
        {
            node.timer(timer);
        }
    }
}

/// Delivers messages until none is left, and appends their encodings to `encodings`.
fn deliver(nodes: &mut [Node], from: u64, effects: Vec<EffectOf<Dht>>, encodings: &mut Vec<Vec<u8>>) {
    let mut open = vec![(from, effects)];
    while let Some((from, effects)) = open.pop() {
        for effect in effects {
            let Effect::Send { to, message } = effect else { continue };
            encodings.push(encode(&message));
            if let Some(receiver) = nodes.get_mut(to.0 as usize - 1) {
                open.push((to.0, receiver.message(PeerId(from), message)));
            }
        }
    }
}

fn encode(message: &Message) -> Vec<u8> {
    let mut bytes = Vec::new();
    message.encode(&mut bytes);
    bytes
}
