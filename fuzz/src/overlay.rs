//! Fuzzes the parsing and handling of overlay messages and tracker lines.

use rumormill_core::testing::{Effect, EffectOf, TestPeer};
use rumormill_core::{Duration, Instant, Launch as _, Parameters, PeerId, Seat, Value, Wire};
use rumormill_overlay_protocol::Router;
use rumormill_overlay_protocol::overlay::{Message, Timer};
use rumormill_overlay_protocol::router::{Request, StreamId};
use rumormill_overlay_protocol::tracker::{Config, LINE_BYTES, Tracker, fuzz_packet};

const PEERS: u32 = 4;

/// Sample lines of the tracker protocol.
pub const LINES: [&str; 9] = [
    "REG@10.0.0.1:7000\r\nREG@10.0.0.2:7000",
    "REG@10.0.0.1:7000@[::1]:7002#@10.0.0.1:7000@[::1]:7002@41.5|",
    "REG@a:1\nUPT@a:1@b:2@0.000007|@a:1@c:3@12|",
    "REG@a:1\nUPT@0123456789abcdef0123456789abcdef01234567@4999@a:1@b:2@3|\nUPT@0123456789abcdef0123456789abcdef01234567@0@a:1",
    "REG@a:1\nREG@b:1\nRMV@a:1@b:1\nRMV@b:1",
    "OVER@a:1@b:2SEG\nOVER@c:3",
    "NET@a:1@b:2@3|SEG\nNET",
    "TRD@",
    "NACK@UNKNOWN\nNACK@FULL",
];

/// Sends the input as lines to a tracker.
///
/// # Panics
/// When a packet does not round-trip, or handling one panics.
pub fn tracker(bytes: &[u8]) {
    fuzz_packet(bytes);
    let (mut tracker, mut now) = (Tracker::new(Config { nodes_max: 100, ..Config::default() }), Instant::ZERO);
    for line in String::from_utf8_lossy(bytes).lines() {
        let reply = tracker.hear(line, "10.0.0.1", now);
        assert!(reply.lines.iter().all(|line| line.to_string().len() <= LINE_BYTES));
        now = now + Duration::from_secs(31);
        for suspect in tracker.periodic_rmv(now) {
            tracker.probed(&suspect, line.len() % 2 == 0, now);
        }
    }
    assert!(tracker.members().len() <= 100);
}

/// Delivers the input to a node, both as a packet payload and as a whole message.
///
/// # Panics
/// When a decoded message does not round-trip, or handling it panics.
pub fn overlay(bytes: &[u8]) {
    let mut router = node(1);
    for (from, number) in [(2, 1), (3, 2), (2, 3)] {
        let path = [PeerId(1)].into_iter().collect();
        router.message(PeerId(from), Message::Packet { of: (PeerId(from), number), path, bytes: bytes.to_vec() });
        router.request(Request::Accept(StreamId { by: PeerId(from), number: 7 }));
    }
    let Ok(message) = Message::decode(bytes) else { return };
    message.mentions(&mut |_| {});
    let encoded = encode(&message);
    assert_eq!(message.measure().bytes as usize, encoded.len());
    // NaN is not equal to itself, so compare the encodings.
    match Message::decode(&encoded) {
        Ok(again) => assert_eq!(encode(&again), encoded),
        Err(error) => panic!("{message:?} does not round-trip: {error}"),
    }
    let mut node = node(1);
    for from in [2, 3, 9] {
        node.message(PeerId(from), message.clone());
        node.now = node.now + Duration::from_secs(4);
        for timer in [Timer::Late(1), Timer::Epoch, Timer::Beat] {
            node.timer(timer);
        }
    }
}

/// Returns the seed corpus: the messages that overlay nodes exchange.
#[must_use]
pub fn samples() -> Vec<Vec<u8>> {
    let mut nodes: Vec<TestPeer<Router>> = (1..=PEERS).map(node).collect();
    let mut samples = Vec::new();
    for _ in 0..4 {
        for place in 0..nodes.len() {
            for timer in [Timer::Epoch, Timer::Beat, Timer::Think] {
                let effects = nodes[place].timer(timer);
                deliver(&mut nodes, place, effects, &mut samples);
            }
            nodes[place].now = nodes[place].now + Duration::from_secs(30);
        }
    }
    let stream = StreamId { by: PeerId(1), number: 7 };
    let requests = [
        (0, Request::Open { to: PeerId(2), number: 7, service: "80".into() }),
        (1, Request::Accept(stream)),
        (0, Request::Write(stream, b"hello".to_vec())),
        (1, Request::Read(stream, 5)),
        (0, Request::Finish(stream)),
        (1, Request::Reset(stream)),
        (0, Request::Explain { node: PeerId(2), call: 3 }),
    ];
    for (place, request) in requests {
        let effects = nodes[place].request(request);
        deliver(&mut nodes, place, effects, &mut samples);
    }
    samples.sort();
    samples.dedup();
    let step = samples.len().div_ceil(60).max(1);
    samples.into_iter().step_by(step).collect()
}

fn deliver(nodes: &mut [TestPeer<Router>], from: usize, effects: Vec<EffectOf<Router>>, encodings: &mut Vec<Vec<u8>>) {
    let mut open = vec![(from, effects)];
    while let Some((from, effects)) = open.pop() {
        for effect in effects {
            let Effect::Send { to, message } = effect else { continue };
            encodings.push(encode(&message));
            if let Message::Packet { bytes, .. } = &message {
                encodings.push(bytes.clone());
            }
            let (by, to) = (nodes[from].me, to.0 as usize - 1);
            open.push((to, nodes[to].message(by, message)));
        }
    }
}

fn node(number: u32) -> TestPeer<Router> {
    let count = |count: u64| Value::Count(count);
    let parameters = Parameters(
        [("peers".into(), count(PEERS.into())), ("degree".into(), count(2)), ("parcels".into(), count(9))].into(),
    );
    let config = Router::config(&parameters).unwrap_or_else(|error| panic!("{error}"));
    let others: Vec<PeerId> = (1..=PEERS).filter(|other| *other != number).map(|other| PeerId(other.into())).collect();
    let state = Router::peer(&config, Seat { peerid: number, peers: PEERS });
    let mut node = TestPeer::new(state, config, PeerId(number.into()), &others);
    node.start();
    node
}

fn encode(message: &Message) -> Vec<u8> {
    let mut bytes = Vec::new();
    message.encode(&mut bytes);
    bytes
}
