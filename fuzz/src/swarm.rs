//! Fuzzes swarm messages against a downloader and a seeder, and the decoding of untrusted files and directories.

use rumormill_core::testing::{Effect, EffectOf, TestPeer};
use rumormill_core::{Duration, PeerId, Wire};
use rumormill_dht_protocol::content::swarm::{Bytes, Config, Message, Request};
use rumormill_dht_protocol::content::{Builder, Built, Entry, EntryKind, Expected, Kind, Listing, Reader, Swarm, list};
use rumormill_dht_protocol::ring::Id;

type Peer = TestPeer<Swarm>;

/// Uses the input as a block, as a directory listing, and as a message to a downloader and a seeder.
///
/// # Panics
/// When a decoded message does not round-trip, handling it panics, or an unrequested block is stored.
pub fn swarm(bytes: &[u8]) {
    if let Ok(data) = Reader::new(Id::of(bytes)).give(bytes) {
        assert!(data.len() < bytes.len());
    }
    let _ = Expected::from(Id::of(bytes)).open(bytes);
    let mut listing = Listing::default();
    let _ = listing.push(bytes).and_then(|_| listing.finish());

    let Ok(message) = Message::decode(bytes) else { return };
    message.mentions(&mut |_| {});
    let encoded = encode(&message);
    assert_eq!(message.measure().bytes as usize, encoded.len());
    match Message::decode(&encoded) {
        Ok(again) => assert_eq!(again, message),
        Err(error) => panic!("{message:?} does not round-trip: {error}"),
    }
    let (root, blocks) = file();
    for mut peer in [downloader(1, root), seeder(1, root, &blocks)] {
        let before = peer.host.disk.borrow().len();
        for from in [2, 3, 2] {
            let effects = peer.message(PeerId(from), message.clone());
            fire_timers(&mut peer, effects);
            peer.now = peer.now + Duration::from_secs(3);
        }
        assert!(peer.host.disk.borrow().len() <= before + blocks.len(), "{message:?}");
    }
}

/// Returns the seed corpus: the messages between a seeder and a downloader, blocks, and a directory listing.
#[must_use]
pub fn samples() -> Vec<Vec<u8>> {
    let (root, blocks) = file();
    let mut peers = [peer(1), seeder(2, root, &blocks)];
    let mut samples = Vec::new();
    let hello = peers[0].request(Request::Fetch { root, holders: vec![PeerId(2)] });
    let mut open = vec![(0, hello)];
    // Timer effects go to the bottom of the stack, so that all pending messages are delivered first.
    for _ in 0..400 {
        let Some((me, effects)) = open.pop() else { break };
        for effect in effects {
            match effect {
                Effect::Send { to, message } => {
                    samples.push(encode(&message));
                    let (from, other) = (peers[me].me, to.0 as usize - 1);
                    if let Some(peer) = peers.get_mut(other) {
                        open.push((other, peer.message(from, message)));
                    }
                }
                Effect::SetTimer { after, timer } => {
                    peers[me].now = peers[me].now + after;
                    let effects = peers[me].timer(timer);
                    open.insert(0, (me, effects));
                }
                _ => {}
            }
        }
    }
    let entry = |name: &str, kind| Entry { name: name.into(), kind, length: 7, root };
    let entries =
        vec![entry("a", EntryKind::File), entry("b c", EntryKind::Directory), entry("\u{e9}", EntryKind::Program)];
    samples.extend(list(entries));
    samples.extend(blocks.into_iter().map(|block| block.bytes));
    samples.retain(|sample| sample.len() < 3_000);
    samples.sort();
    samples.dedup();
    let step = samples.len().div_ceil(40).max(1);
    samples.into_iter().step_by(step).collect()
}

/// Builds a file of three data blocks, two of which are equal.
fn file() -> (Id, Vec<Built>) {
    let mut builder = Builder::new(Kind::File);
    let mut blocks = builder.push(&vec![b'a'; 70_000]);
    let (root, last) = builder.finish();
    blocks.extend(last);
    (root, blocks)
}

fn peer(id: u64) -> Peer {
    let mut peer = TestPeer::new(Swarm::default(), Config::default(), PeerId(id), &[]);
    peer.start();
    peer
}

fn downloader(id: u64, root: Id) -> Peer {
    let mut peer = peer(id);
    peer.request(Request::Fetch { root, holders: vec![PeerId(2), PeerId(3)] });
    peer
}

fn seeder(id: u64, root: Id, blocks: &[Built]) -> Peer {
    let mut peer = peer(id);
    for block in blocks {
        peer.request(Request::Store(Bytes(block.bytes.clone())));
    }
    let effects = peer.request(Request::Fetch { root, holders: Vec::new() });
    fire_timers(&mut peer, effects);
    peer
}

/// Fires the timers that these effects set, and any follow-up timers, for four rounds.
fn fire_timers(peer: &mut Peer, effects: Vec<EffectOf<Swarm>>) {
    let mut open = effects;
    for _ in 0..4 {
        let timers = open.drain(..).filter_map(|effect| match effect {
            Effect::SetTimer { timer, .. } => Some(timer),
            _ => None,
        });
        let timers: Vec<_> = timers.take(16).collect();
        open = timers.into_iter().flat_map(|timer| peer.timer(timer)).collect();
    }
}

fn encode(message: &Message) -> Vec<u8> {
    let mut bytes = Vec::new();
    message.encode(&mut bytes);
    bytes
}
