//! Fuzzes a store replica with peer messages and disk contents.

use std::time::Duration;

use rumormill_core::testing::{Effect, EffectOf, TestPeer};
use rumormill_core::{Instant, PeerId, Rng, Seat, Wire};
use rumormill_store_protocol::apps::KeyValue;
use rumormill_store_protocol::{
    Ack, Call, CallId, Calls, Config, Message, Op, Order, Request, SessionId, Store, Timestamp, Workload,
};

type Replica = TestPeer<Store<KeyValue>>;
type Effects = Vec<EffectOf<Store<KeyValue>>>;

/// The key prefixes for the entries of a fuzzer-generated disk. The empty prefix allows arbitrary keys.
const PREFIXES: [&[u8]; 6] = [b"meta", b"life", b"floor", b"log/", b"state/", b""];

const MAX_SAMPLES: usize = 80;

/// An entry of a generated disk: the index of its prefix, the rest of its key, and its value.
type Entry = (u8, Vec<u8>, Vec<u8>);

const FRONT: PeerId = PeerId(9);

/// Uses the input as a message to a replica, and as the disk contents at boot.
///
/// # Panics
/// When a decoded message does not round-trip, or handling it panics.
pub fn replica(bytes: &[u8]) {
    if let Ok(message) = Message::<KeyValue>::decode(bytes) {
        let encoded = encode(&message);
        match Message::<KeyValue>::decode(&encoded) {
            Ok(again) => assert_eq!(encode(&again), encoded),
            Err(error) => panic!("{message:?} does not decode from {encoded:02x?}: {error}"),
        }
        for ack in [Ack::Fsync, Ack::Replicas(1)] {
            let mut replica = founder(1, ack);
            drive(&mut replica, Vec::new());
            let effects = replica.message(PeerId(2), message.clone());
            drive(&mut replica, effects);
            // Also deliver the message to a replica with an empty disk, because such a replica accepts snapshots.
            let mut lost = booted_at(1, ack, Instant::from_nanos(2));
            lost.message(PeerId(2), message.clone());
        }
    }
    if let Ok(entries) = postcard::from_bytes::<Vec<Entry>>(bytes) {
        let mut replica = founder(1, Ack::Fsync);
        for (kind, rest, value) in entries {
            let key = [PREFIXES[usize::from(kind) % PREFIXES.len()], &rest].concat();
            replica.host.disk.borrow_mut().insert((PeerId(1), key), value);
        }
        let effects = boot(&mut replica);
        drive(&mut replica, effects);
    }
}

/// Returns the seed corpus: the messages and disks of correct replicas.
#[must_use]
pub fn samples() -> Vec<Vec<u8>> {
    let mut replicas = [1, 2, 3].map(|number| founder(number, Ack::Fsync));
    let (mut samples, mut open) = (Vec::new(), Vec::new());
    for nth in 1..=12 {
        let session = SessionId(7);
        let op = KeyValue::draw(&mut Rng::new(nth), session, nth, 0.8, 0..4);
        let id = CallId { session, number: nth };
        let call = Call { id, label: 0, time: 1, order: Order::Causal, wait: true, op };
        let finished = vec![CallId { session, number: nth - 1 }];
        let message = Message::Calls(Calls { labels: vec![Timestamp::new()], calls: vec![call], finished, knows: 0 });
        samples.push(encode(&message));
        open.push((0, replicas[0].message(FRONT, message)));
    }
    open.push((0, replicas[0].request(Request::Gossip)));
    // A replica that has lost its disk asks for a snapshot.
    replicas[2].host.disk.borrow_mut().clear();
    replicas[2].now = Instant::from_nanos(2);
    open.push((2, boot(&mut replicas[2])));
    while let Some((from, effects)) = open.pop() {
        for effect in effects {
            let Effect::Send { to, message } = effect else { continue };
            samples.push(encode(&message));
            if let Some(place) = (1..=3).position(|peer| to == PeerId(peer)) {
                let sender = replicas[from].me;
                open.push((place, replicas[place].message(sender, message)));
            }
        }
    }
    for replica in &mut replicas {
        replica.now = replica.now + Duration::from_secs(10);
        drive(replica, Vec::new());
        let disk = replica.host.disk.borrow();
        let entries = disk.iter().filter_map(|((_, key), value)| {
            let kind = PREFIXES.iter().position(|prefix| key.starts_with(prefix))?;
            Some((kind as u8, key[PREFIXES[kind].len()..].to_vec(), value.clone()))
        });
        samples.push(postcard::to_vec(&entries.collect::<Vec<Entry>>()).unwrap_or_default());
    }
    samples.sort();
    samples.dedup();
    // Sorting groups similar messages, so evenly spaced samples cover every message kind.
    let step = samples.len().div_ceil(MAX_SAMPLES).max(1);
    samples.into_iter().rev().step_by(step).collect()
}

/// Fires the timers in `effects`, then sends a status request and a query. Reboots first if `effects` is empty.
fn drive(replica: &mut Replica, effects: Effects) {
    let effects = if effects.is_empty() { boot(replica) } else { effects };
    for effect in effects {
        if let Effect::SetTimer { timer, .. } = effect {
            replica.timer(timer);
        }
    }
    replica.request(Request::Status);
    let query = (1..20).map(|nth| KeyValue::draw(&mut Rng::new(nth), SessionId(1), nth, 0.0, 0..4)).find(is_query);
    if let Some(op) = query {
        let id = CallId { session: SessionId(1), number: 1 };
        let call = Call { id, label: 0, time: 1, order: Order::Causal, wait: true, op };
        let labels = vec![Timestamp::new()];
        replica.message(FRONT, Message::Calls(Calls { labels, calls: vec![call], finished: Vec::new(), knows: 0 }));
    }
}

fn is_query<U, Q>(op: &Op<U, Q>) -> bool {
    matches!(op, Op::Query(_))
}

fn encode(message: &Message<KeyValue>) -> Vec<u8> {
    let mut bytes = Vec::new();
    message.encode(&mut bytes);
    bytes
}

fn boot(replica: &mut Replica) -> Effects {
    replica.state = Store::new(&replica.config, Seat { peerid: replica.me.0 as u32, peers: 3 });
    replica.start()
}

/// Returns a replica that booted at time zero, as one of the cluster's initial members.
fn founder(number: u32, ack: Ack) -> Replica {
    booted_at(number, ack, Instant::ZERO)
}

fn booted_at(number: u32, ack: Ack, now: Instant) -> Replica {
    let config = Config {
        replicas: 3,
        front_ends: 0,
        spares: 0,
        bootstrap_until: Instant::from_nanos(1),
        gossip_every: Duration::from_millis(100),
        gossip_after: 100,
        checkpoint_after: 1,
        delta: Duration::from_secs(60),
        ack,
        consensus: rumormill_raft_protocol::Config::default(),
        lease: None,
        retry_after: Duration::from_millis(400),
        overload: 0.0,
        load: None,
        flaw: None,
    };
    let others: Vec<PeerId> = (1..=3).filter(|&other| other != u64::from(number)).map(PeerId).collect();
    let state = Store::new(&config, Seat { peerid: number, peers: 3 });
    let mut replica = TestPeer::new(state, config, PeerId(number.into()), &others);
    replica.now = now;
    replica.start();
    replica
}
