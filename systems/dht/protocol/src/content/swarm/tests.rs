//! Tests of the swarm's requests and indications, with a few peers on a reliable network.

use std::collections::BTreeMap;
use std::num::NonZeroU64;
use std::time::Duration;

use rumormill_core::testing::{Effect, EffectOf, TestPeer};
use rumormill_core::{Instant, PeerId};

use super::*;
use crate::content::{Builder, Built, Entry, EntryKind, Kind, Listing, Reader, list};

/// A scheduled event at a peer.
enum Input {
    Message(PeerId, Message),
    Timer(Timer),
}

/// A simulated network of peers 1 to N, with a latency of 10 ms.
struct Net {
    peers: Vec<TestPeer<Swarm>>,
    now: Instant,
    ahead: BTreeMap<(Instant, u64), (usize, Input)>,
    count: u64,
    heard: Vec<(u64, Indication)>,
    /// The number of blocks sent, including duplicates.
    blocks: usize,
}

impl Net {
    fn new(peers: u64, config: &Config) -> Self {
        let peer = |id| TestPeer::new(Swarm::default(), config.clone(), PeerId(id), &[]);
        let peers = (1..=peers).map(peer).collect();
        let (ahead, heard) = (BTreeMap::new(), Vec::new());
        Self { peers, now: Instant::ZERO, ahead, count: 0, heard, blocks: 0 }
    }

    fn after(&mut self, peer: usize, effects: Vec<EffectOf<Swarm>>) {
        for effect in effects {
            self.count += 1;
            match effect {
                Effect::Send { to, message } => {
                    self.blocks += usize::from(matches!(message, Message::Block { .. }));
                    let from = self.peers[peer].me;
                    let at = self.now + Duration::from_millis(10);
                    if (1..=self.peers.len() as u64).contains(&to.0) {
                        self.ahead.insert((at, self.count), (to.0 as usize - 1, Input::Message(from, message)));
                    }
                }
                Effect::SetTimer { after, timer } => {
                    self.ahead.insert((self.now + after, self.count), (peer, Input::Timer(timer)));
                }
                Effect::Indicate(indication) => self.heard.push((peer as u64 + 1, indication)),
                _ => {}
            }
        }
    }

    fn request(&mut self, peer: u64, request: Request) {
        let peer = peer as usize - 1;
        let effects = self.peers[peer].request(request);
        self.after(peer, effects);
    }

    fn run(&mut self, span: Duration) {
        let until = self.now + span;
        while let Some(first) = self.ahead.first_entry().filter(|first| first.key().0 <= until) {
            let ((at, _), (peer, input)) = first.remove_entry();
            (self.now, self.peers[peer].now) = (at, at);
            let effects = match input {
                Input::Message(from, message) => self.peers[peer].message(from, message),
                Input::Timer(timer) => self.peers[peer].timer(timer),
            };
            self.after(peer, effects);
        }
        self.now = until;
    }

    fn restart(&mut self, peer: u64) {
        let peer = peer as usize - 1;
        self.ahead.retain(|_, (to, _)| *to != peer);
        self.peers[peer].state = Swarm::default();
        let effects = self.peers[peer].start();
        self.after(peer, effects);
    }

    /// Stores blocks at a peer and makes it seed the content under `root`.
    fn share(&mut self, peer: u64, root: Id, blocks: Vec<Built>) {
        for block in blocks {
            self.request(peer, Request::Store(Bytes(block.bytes)));
        }
        self.request(peer, Request::Fetch { root, holders: Vec::new() });
        self.run(Duration::from_secs(1));
    }

    /// Returns whether the peer has indicated that `root` is complete.
    fn is_complete(&self, peer: u64, root: Id) -> bool {
        self.heard
            .iter()
            .any(|(at, it)| *at == peer && matches!(it, Indication::Complete { root: it, .. } if *it == root))
    }

    /// Reassembles the bytes under `root` from a peer's disk.
    fn read(&self, peer: u64, root: Id) -> Vec<u8> {
        let peer = &self.peers[peer as usize - 1];
        let (mut reader, mut bytes) = (Reader::new(root), Vec::new());
        while let Some(next) = reader.next_hash() {
            let key = [&b"b"[..], &next.to_bytes()].concat();
            bytes.extend(reader.give(&peer.host.disk.borrow()[&(peer.me, key)]).unwrap());
        }
        bytes
    }

    fn blocks_on_disk(&self, peer: u64) -> usize {
        self.peers[peer as usize - 1].host.disk.borrow().keys().filter(|(_, key)| key[0] == b'b').count()
    }
}

/// Returns pseudorandom bytes, so that no two blocks are equal.
fn bytes(length: usize, seed: u8) -> Vec<u8> {
    let mut bytes = vec![0; length];
    blake3::Hasher::new().update(&[seed]).finalize_xof().fill(&mut bytes);
    bytes
}

fn built(kind: Kind, bytes: &[u8]) -> (Id, Vec<Built>) {
    let mut builder = Builder::new(kind);
    let mut blocks = builder.push(bytes);
    let (root, last) = builder.finish();
    blocks.extend(last);
    (root, blocks)
}

fn fetch(root: Id, holders: &[u64]) -> Request {
    Request::Fetch { root, holders: holders.iter().map(|&peer| PeerId(peer)).collect() }
}

const LONG: Duration = Duration::from_secs(60);

#[test]
fn a_directory_is_downloaded_recursively() {
    let files = [Vec::new(), b"x".to_vec(), bytes(200_000, 1), vec![7; 100_000], b"x".to_vec()];
    let mut blocks = Vec::new();
    let mut entry = |name: &str, kind: EntryKind, bytes: &[u8]| {
        let content = if kind == EntryKind::Directory { Kind::Directory } else { Kind::File };
        let (root, more) = built(content, bytes);
        blocks.extend(more);
        Entry { name: name.into(), kind, length: bytes.len() as u64, root }
    };
    let inner = files.iter().enumerate().map(|(place, file)| entry(&format!("file {place}"), EntryKind::File, file));
    let inner = list(inner.collect()).unwrap();
    let outer = vec![entry("folder", EntryKind::Directory, &inner), entry("run.sh", EntryKind::Program, b"#!")];
    let outer = list(outer).unwrap();
    let root = entry("", EntryKind::Directory, &outer).root;

    let mut net = Net::new(3, &Config::default());
    net.share(1, root, blocks);
    assert!(net.is_complete(1, root));
    net.request(2, fetch(root, &[1]));
    // Peer 3 discovers peer 2 through peer 1.
    net.request(3, fetch(root, &[1]));
    net.run(LONG);
    for peer in [2, 3] {
        assert!(net.is_complete(peer, root));
        let outer = Listing::default().push(&net.read(peer, root)).unwrap();
        let inner = Listing::default().push(&net.read(peer, outer[0].root)).unwrap();
        assert!(inner.iter().zip(&files).all(|(entry, file)| net.read(peer, entry.root) == *file));
        assert_eq!(inner.len(), files.len());
    }
    let all = |it: &(u64, Indication)| matches!(it.1, Indication::Complete { contents: 7, .. });
    assert_eq!(net.heard.iter().filter(|it| all(it)).count(), 3, "{:?}", net.heard);
}

#[test]
fn a_download_resumes_after_a_restart() {
    let (root, blocks) = built(Kind::File, &bytes(3_000_000, 2));
    let total = blocks.len();
    let config = Config { upload_limit: NonZeroU64::new(1_000_000), ..Config::default() };
    let mut net = Net::new(2, &config);
    net.share(1, root, blocks);
    net.request(2, fetch(root, &[1]));
    net.run(Duration::from_millis(1_500));
    let before = net.blocks_on_disk(2);
    assert!((total / 4..total * 3 / 4).contains(&before), "{before} of {total} in half of the time");
    net.restart(2);
    net.restart(1);
    net.blocks = 0;
    net.run(LONG);
    assert!(net.is_complete(2, root) && net.read(2, root) == bytes(3_000_000, 2));
    // Allow for resending the blocks that were in flight during the restart.
    assert!(net.blocks <= total - before + 16, "{} blocks for {} missing", net.blocks, total - before);
}

#[test]
fn a_peer_that_sends_corrupt_blocks_is_reported_and_banned() {
    let (root, blocks) = built(Kind::File, &bytes(300_000, 3));
    let mut net = Net::new(3, &Config::default());
    net.share(1, root, blocks.clone());
    net.share(2, root, blocks);
    for exchange in net.peers[1].state.exchanges.values_mut() {
        exchange.behavior = Behavior::Lying;
    }
    net.request(3, fetch(root, &[2, 1]));
    net.run(LONG);
    assert!(net.is_complete(3, root) && net.read(3, root) == bytes(300_000, 3));
    let reported: Vec<&Indication> = net.heard.iter().filter(|(peer, _)| *peer == 3).map(|(_, it)| it).collect();
    let liars = reported.iter().filter(|it| matches!(it, Indication::Misbehaved { peer: PeerId(2), .. }));
    assert_eq!(liars.count(), 1, "{reported:?}");
    assert!(!reported.iter().any(|it| matches!(it, Indication::Misbehaved { peer: PeerId(1), .. })));
}

#[test]
fn dropping_content_keeps_blocks_shared_with_other_content() {
    let one = bytes(100_000, 4);
    let other = [&one[..65_536], b"another end"].concat();
    let ((one, first), (other, second)) = (built(Kind::File, &one), built(Kind::File, &other));
    let mut net = Net::new(1, &Config::default());
    let count = second.len();
    net.share(1, one, first);
    net.share(1, other, second);
    net.request(1, Request::Drop { root: one, keep: Vec::new() });
    assert_eq!(net.blocks_on_disk(1), count);
    net.request(1, Request::Drop { root: other, keep: Vec::new() });
    assert!(net.peers[0].host.disk.borrow().is_empty());
}

#[test]
fn an_invalid_merkle_tree_aborts_the_download() {
    // The interior block declares full-size children, but its child is shorter.
    let (leaf, mut blocks) = built(Kind::File, b"short");
    let length = 2 * crate::content::DATA_MAX as u64;
    let mut forged = vec![1];
    forged.extend(length.to_le_bytes());
    forged.extend([leaf.to_bytes(), leaf.to_bytes()].concat());
    let root = Id::of(&forged);
    blocks.push(Built { hash: root, bytes: forged });
    let mut net = Net::new(1, &Config::default());
    net.share(1, root, blocks);
    assert!(
        matches!(net.heard.last(), Some((1, Indication::Impossible { root: it, .. })) if *it == root),
        "{:?}",
        net.heard
    );
    assert!(net.peers[0].state.exchanges.is_empty());
}

#[test]
fn uploads_respect_the_rate_limit() {
    let (root, blocks) = built(Kind::File, &bytes(2_000_000, 5));
    let config = Config { upload_limit: NonZeroU64::new(100_000), ..Config::default() };
    let mut net = Net::new(2, &config);
    net.share(1, root, blocks);
    net.request(2, fetch(root, &[1]));
    net.run(Duration::from_secs(10));
    let sent = net.blocks * crate::content::DATA_MAX;
    assert!((900_000..1_100_000).contains(&sent), "{sent} bytes in ten seconds");
    assert!(net.heard.iter().any(|(_, it)| matches!(it, Indication::Progress { here: 1.., .. })));
}
