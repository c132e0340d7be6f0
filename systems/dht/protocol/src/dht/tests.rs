//! Unit tests of hash table nodes with manually delivered messages.

use rumormill_core::Parameters;
use std::time::Duration;

use rumormill_core::testing::{Effect, EffectOf, TestPeer};

mod space;

use super::*;
use crate::content::{Builder, Kind, Reader};

/// A bootstrapped ring of test nodes, and the indications that they have emitted.
struct Table {
    nodes: Vec<TestPeer<Dht>>,
    heard: Vec<(u64, Indication)>,
    /// The number of digests and fingerprints exchanged.
    hashes: usize,
    /// The effects that each node emitted on startup.
    started: Vec<Vec<EffectOf<Dht>>>,
}

impl Table {
    fn new(peers: u32) -> Self {
        Self::with(peers, &[])
    }

    fn with(peers: u32, counts: &[(&str, u64)]) -> Self {
        let counts = [&[("peers", u64::from(peers))], counts].concat();
        let count = |(name, count): &(&str, u64)| ((*name).into(), rumormill_core::Value::Count(*count));
        let parameters = || Parameters(counts.iter().map(count).collect());
        let node = |number: u32| {
            let config = <Dht as Launch>::config(&parameters()).unwrap();
            let others: Vec<PeerId> =
                (1..=peers).filter(|&other| other != number).map(|it| PeerId(it.into())).collect();
            let state = Dht::peer(&config, Seat { peerid: number, peers });
            let mut node = TestPeer::new(state, config, PeerId(number.into()), &others);
            let effects = node.start();
            (node, effects)
        };
        let (nodes, started) = (1..=peers).map(node).unzip();
        Self { nodes, started, heard: Vec::new(), hashes: 0 }
    }

    /// Completes the first round of anti-entropy, without which no node can report a key as missing.
    fn synchronized(mut self) -> Self {
        (1..).zip(std::mem::take(&mut self.started)).for_each(|(peer, effects)| self.deliver(peer, effects));
        self.heard.clear();
        self
    }

    /// Sends a request to a node, delivers all resulting messages, and returns the node's indications.
    fn ask(&mut self, peer: u64, request: Request) -> Vec<Indication> {
        let effects = self.nodes[peer as usize - 1].request(request);
        self.deliver(peer, effects);
        self.heard.drain(..).filter(|(by, _)| *by == peer).map(|(_, heard)| heard).collect()
    }

    fn deliver(&mut self, by: u64, effects: Vec<EffectOf<Dht>>) {
        let mut open = VecDeque::from([(by, effects)]);
        while let Some((by, effects)) = open.pop_front() {
            for effect in effects {
                match effect {
                    Effect::Send { to, message } => {
                        self.hashes += match &message {
                            Message::Compare { .. } => 1,
                            Message::CompareResponse { answer: Compared::Parts(parts), .. } => parts.len(),
                            Message::CompareResponse { answer: Compared::Keys { keys, .. }, .. } => keys.len(),
                            _ => 0,
                        };
                        open.push_back((to.0, self.nodes[to.0 as usize - 1].message(PeerId(by), message)));
                    }
                    Effect::Indicate(indication) => self.heard.push((by, indication)),
                    _ => {}
                }
            }
        }
    }

    fn put(
        &mut self,
        peer: u64,
        name: &str,
        value: &str,
        seen: Option<VersionVector>,
    ) -> Result<Option<VersionVector>, Failure> {
        let options = Options { seen, ..Options::default() };
        let request = Request::Put { call: 7, key: Id::of(name.as_bytes()), value: value.into(), options };
        match self.ask(peer, request).as_slice() {
            [Indication::Done { call: 7, result, .. }] => result.clone(),
            other => panic!("{other:?}"),
        }
    }

    fn get(&mut self, peer: u64, name: &str) -> Content {
        match self.ask(peer, Dht::request(&format!("get {name}")).unwrap()).as_slice() {
            [Indication::Got { call: 0, result: Ok(content), .. }] => content.clone(),
            other => panic!("{other:?}"),
        }
    }
}

fn values(content: Content) -> Vec<String> {
    let Content::Values { values, .. } = content else { panic!("{content:?}") };
    let text = |value: &Value| match value {
        Value::Bytes(bytes) => String::from_utf8_lossy(bytes).into_owned(),
        Value::Content { root, .. } => root.to_string(),
    };
    values.iter().map(text).collect()
}

#[test]
fn a_write_is_readable_from_every_node() {
    for peers in [1, 2, 3, 9] {
        let mut table = Table::new(peers).synchronized();
        for peer in 1..=u64::from(peers) {
            table.put(peer, &format!("key {peer}"), &format!("value {peer}"), None).unwrap();
        }
        for peer in 1..=u64::from(peers) {
            for of in 1..=u64::from(peers) {
                assert_eq!(values(table.get(peer, &format!("key {of}"))), [format!("value {of}")]);
            }
        }
        let copies: usize = table.nodes.iter().map(|node| node.state.key_store().len()).sum();
        assert_eq!(copies as u32, peers * peers.min(3));
    }
}

#[test]
fn a_blind_write_waits_for_a_replica_with_complete_data() {
    let put = || Dht::request("put key value").unwrap();
    assert_eq!(Table::new(5).ask(1, put()), []);
    assert!(matches!(Table::new(5).synchronized().ask(1, put())[..], [Indication::Done { result: Ok(_), .. }]));
}

/// Right after joining a single-node ring, a node does not know its predecessor yet.
#[test]
fn a_joining_node_defers_writes_until_replicas_are_known() {
    let mut table = Table::with(2, &[("founders", 1)]);
    let joins = table.nodes[1].timer(Timer::Ring(ring::Timer::Join));
    table.deliver(2, joins);
    table.heard.clear();
    assert_eq!(table.nodes[1].state.ring().neighbors().predecessor(), None);
    let mut done = 0;
    for key in 0..20 {
        let options = Options { seen: Some(VersionVector::default()), ..Options::default() };
        let put = Request::Put { call: 0, key: Id::of(format!("key{key}").as_bytes()), value: "value".into(), options };
        done += table.ask(2, put).len();
    }
    assert!((1..20).contains(&done), "it knows the replicas of only some keys: {done}");
    assert_eq!([0, 1].map(|node| table.nodes[node].state.key_store().len()), [done; 2]);
    // Each node stabilizes once.
    for peer in [2, 1] {
        let looks = table.nodes[peer as usize - 1].timer(Timer::Ring(ring::Timer::Stabilize));
        table.deliver(peer, looks);
    }
    table.heard.clear();
    (0..20).for_each(|key| _ = table.put(2, &format!("later {key}"), "value", Some(VersionVector::default())).unwrap());
    assert_eq!([0, 1].map(|node| table.nodes[node].state.key_store().len()), [done + 20; 2]);
}

#[test]
fn listing_the_keys_of_a_node_is_paginated() {
    let mut table = Table::new(1);
    for number in 0..HELD_MAX + 7 {
        table.put(1, &format!("key {number}"), "value", None).unwrap();
    }
    let (mut all, mut after) = (Vec::new(), None);
    loop {
        let [Indication::Held { call: 3, held }] = &table.ask(1, Request::Held { call: 3, after })[..] else {
            panic!()
        };
        all.extend(held.iter().map(|held| (held.key, held.values.clone(), held.block)));
        after = held.last().map(|held| held.key);
        if held.len() < HELD_MAX {
            break;
        }
    }
    assert_eq!(all.len(), HELD_MAX + 7);
    assert!(all.is_sorted_by(|one, next| one.0 < next.0));
    assert!(all.iter().all(|(_, values, block)| *values == ["value".into()] && block.is_none()));
}

#[test]
fn missing_empty_and_deleted_keys_are_distinct() {
    let mut table = Table::new(5).synchronized();
    assert_eq!(table.get(1, "key"), Content::Missing);
    table.put(2, "key", "", None).unwrap();
    assert_eq!(values(table.get(3, "key")), [""]);
    assert!(matches!(table.ask(4, Dht::request("delete key").unwrap())[..], [Indication::Done { result: Ok(_), .. }]));
    assert!(matches!(table.get(5, "key"), Content::Tombstone { .. }));
}

#[test]
fn concurrent_writes_remain_siblings_until_superseded() {
    let mut table = Table::new(5).synchronized();
    let seen = table.put(1, "key", "old", None).unwrap();
    assert!(seen.is_some());
    table.put(2, "key", "one", seen.clone()).unwrap();
    assert_eq!(table.put(3, "key", "other", seen).unwrap(), None, "the writer has not seen the sibling");
    let content = table.get(4, "key");
    let Content::Values { seen, .. } = content.clone() else { panic!("{content:?}") };
    assert_eq!(values(content), ["one", "other"]);
    table.put(5, "key", "new", Some(seen)).unwrap();
    assert_eq!(values(table.get(1, "key")), ["new"]);
}

#[test]
fn only_the_author_can_write_a_signed_key() {
    let mut table = Table::new(5).synchronized();
    let sign = |table: &mut Table, peer: u64, value: Option<&str>| {
        let (name, value) = (Id::of(b"page"), value.map(Value::from));
        let request = Request::Sign { call: 1, name, value, options: Options::default() };
        match table.ask(peer, request)[..] {
            [Indication::Done { key, result: Ok(_), .. }] => key,
            ref other => panic!("{other:?}"),
        }
    };
    let key = sign(&mut table, 1, Some("first"));
    assert_eq!(sign(&mut table, 1, Some("second")), key);
    assert_ne!(sign(&mut table, 2, Some("theirs")), key);
    let name = key.to_string();
    assert_eq!(values(table.get(3, &name)), ["second"]);
    let refused = table.ask(2, Dht::request(&format!("put {name} mine")).unwrap());
    assert!(matches!(refused[..], [Indication::Done { result: Err(Failure::Authors), .. }]), "{refused:?}");

    // Writes sent directly to the replicas are rejected too.
    let write =
        Write { call: CallId(1), again: false, seen: VersionVector::default(), value: Some(("mine".into(), None)) };
    let mut versions = Versions::default();
    versions.write(Actor::for_replica(7), write.clone(), Instant::ZERO).unwrap();
    let copy = ReplicaState { versions, now: Instant::ZERO };
    for node in &mut table.nodes {
        let effects =
            node.message(PeerId(2), Message::Write { ticket: 1, key, write: write.clone(), others: Vec::new() });
        assert!(matches!(effects[..], [Effect::Indicate(Indication::Misbehaved { .. })]), "{effects:?}");
        node.message(PeerId(2), Message::Replicate { call: (PeerId(2), 1), key, copy: copy.clone() });
    }
    assert_eq!(values(table.get(4, &name)), ["second"]);

    sign(&mut table, 1, None);
    assert!(matches!(table.get(5, &name), Content::Tombstone { .. }));
    sign(&mut table, 1, Some("third"));
    assert_eq!(values(table.get(5, &name)), ["third"]);
}

#[test]
fn a_restarted_node_recovers_its_keys_from_disk() {
    let mut table = Table::new(3).synchronized();
    table.put(1, "key", "value", None).unwrap();
    for node in &mut table.nodes {
        let before = node.state.key_store().clone();
        node.state = Dht::peer(&node.config, Seat { peerid: node.me.0 as u32, peers: 3 });
        node.start();
        assert_eq!(node.state.key_store().iter().collect::<Vec<_>>(), before.iter().collect::<Vec<_>>());
        assert_eq!((node.state.key_store().bytes(), before.bytes()), (5, 5));
    }
}

#[test]
fn text_requests_are_parsed() {
    let put = Dht::request("put some-key  two  words ").unwrap();
    let Request::Put { key, value, .. } = put else { panic!("{put:?}") };
    assert_eq!((key, value), (Id::of(b"some-key"), " two  words".into()));
    assert_eq!(Dht::request("leave"), Some(Request::Leave));
    for wrong in ["", "get", "put key", "take key"] {
        assert_eq!(Dht::request(wrong), None);
    }
}

#[test]
fn blocks_are_stored_under_their_hashes() {
    let mut table = Table::new(6);
    let (mut builder, options) = (Builder::new(Kind::File), Options::default());
    let bytes: Vec<u8> = (0..100_000_u32).map(|place| (place % 251) as u8).collect();
    let mut blocks = builder.push(&bytes);
    let (root, last) = builder.finish();
    blocks.extend(last);
    for block in blocks {
        let request = Request::PutBlock { call: 1, block: block.bytes.into(), options: options.clone() };
        assert!(
            matches!(&table.ask(2, request)[..], [Indication::Done { key, result: Ok(_), .. }] if *key == block.hash)
        );
    }
    let get = |table: &mut Table, hash| match &table
        .ask(5, Request::GetBlock { call: 2, hash, options: options.clone() })[..]
    {
        [Indication::Block { result: Ok(block), .. }] => block.clone(),
        other => panic!("{other:?}"),
    };
    let (mut reader, mut read) = (Reader::new(root), Vec::new());
    while let Some(hash) = reader.next_hash() {
        let block = get(&mut table, hash).unwrap();
        read.extend_from_slice(reader.give(&block).unwrap());
    }
    assert_eq!(read, bytes);
    assert_eq!(get(&mut table, Id::of(b"nothing")), None);
}

/// Runs anti-entropy between two nodes that store `mine` and `theirs`, and returns the number of hashes exchanged.
fn reconcile(mine: &[(Id, Versions)], theirs: &[(Id, Versions)]) -> usize {
    let mut table = Table::new(2);
    for (node, copies) in table.nodes.iter_mut().zip([mine, theirs]) {
        let copies = ReplicaBatch { copies: copies.to_vec(), now: node.now };
        node.message(PeerId(9), Message::Push { ticket: 0, copies });
    }
    let all = Range { after: Id::default(), upto: Id::default() };
    let effects = table.nodes[0].activate(|dht, cx| dht.start_session(cx, PeerId(2), anti_entropy::Purpose::Own, all));
    table.deliver(1, effects);
    let [one, other] = &table.nodes[..] else { unreachable!() };
    assert_eq!(one.state.key_store().digest(all), other.state.key_store().digest(all));
    table.hashes
}

#[test]
fn reconciling_one_changed_key_exchanges_few_hashes() {
    let value = |number: u64, text: &str, seen: VersionVector| {
        let write = Write { call: CallId(number), again: false, seen, value: Some((text.into(), None)) };
        let mut versions = Versions::default();
        versions.write(Actor(1), write, Instant::ZERO).unwrap();
        versions
    };
    for levels in 1..=3 {
        let keys = 16_u64.pow(levels);
        let mine: Vec<_> =
            (0..keys).map(|key| (Id::of(&key.to_le_bytes()), value(key, "old", VersionVector::default()))).collect();
        assert_eq!(reconcile(&mine, &mine), 1);
        let mut theirs = mine.clone();
        let seen = theirs[3].1.seen().clone();
        theirs[3].1 = value(keys, "new", seen);
        let hashes = reconcile(&mine, &theirs);
        assert!(hashes <= 17 * levels as usize + 1, "{hashes} for one of {keys}");
        // An empty node receives all keys, whichever side initiates the session.
        let lost = reconcile(&[], &mine).max(reconcile(&mine, &[]));
        assert!(lost as u64 <= keys * 5 / 4 + 40, "{lost} for all of {keys}");
        // Nodes with disjoint keys exchange all of them.
        let (odd, even): (Vec<_>, Vec<_>) = mine.iter().cloned().partition(|(key, _)| key.to_bytes()[31] % 2 == 0);
        reconcile(&odd, &even);
    }
}

#[test]
fn values_and_tombstones_expire() {
    let mut table = Table::new(1);
    table.nodes[0].config.tombstone_ttl = Duration::from_secs(24 * 60 * 60);
    let options = Options { ttl: Some(Duration::from_secs(60)), ..Options::default() };
    let key = Id::of(b"short");
    table.ask(1, Request::Put { call: 0, key, value: "lived".into(), options });
    table.put(1, "key", "value", None).unwrap();
    table.ask(1, Dht::request("delete key").unwrap());
    let after = |table: &mut Table, seconds: u64| {
        let node = &mut table.nodes[0];
        node.now = node.now + Duration::from_secs(seconds);
        let since = node.state.member_since.unwrap();
        node.timer(Timer::Sync(since));
    };
    assert_eq!(values(table.get(1, "short")), ["lived"]);
    after(&mut table, 60);
    assert!(matches!(table.get(1, "short"), Content::Tombstone { .. }));
    after(&mut table, 30 * 60 * 60);
    assert!(matches!(table.get(1, "key"), Content::Tombstone { .. }));
    after(&mut table, 30 * 60 * 60);
    assert_eq!((table.get(1, "key"), table.nodes[0].state.key_store().len()), (Content::Missing, 0));
}

#[test]
fn a_node_reports_its_replica_set_to_the_trace() {
    let parameters = Parameters([("peers".into(), rumormill_core::Value::Count(5))].into());
    let config = <Dht as Launch>::config(&parameters).unwrap();
    let state = Dht::peer(&config, Seat { peerid: 1, peers: 5 });
    let mut node = TestPeer::new(state, config, PeerId(1), &[2, 3, 4, 5].map(PeerId));
    let trace_events = |effects: Vec<EffectOf<Dht>>| {
        let observed = effects.into_iter().filter_map(|effect| match effect {
            Effect::Observed(text) if text.starts_with("related copy ") => Some(text),
            _ => None,
        });
        observed.collect::<Vec<_>>()
    };
    let first = trace_events(node.start());
    let after = node.state.ring().neighbors().successors()[..2].iter().map(|node| node.peer());
    assert_eq!(first, [format!("related copy {:?}", after.collect::<Vec<_>>())]);
    let since = node.state.member_since.unwrap();
    assert_eq!(trace_events(node.timer(Timer::Sync(since))), [""; 0], "nothing is new");
}

#[test]
fn message_debug_output_uses_standard_names() {
    let ack = Message::ReplicateAck { ticket: 7, seen: None };
    assert_eq!(format!("{ack:?}"), "ReplicateAck { ticket: 7, seen: None }");
}
