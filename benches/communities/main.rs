//! Benchmarks the community database. `cargo xtask bench reconciliation` compares range-based with Bloom filter
//! synchronization. With a number of seconds, it prints how many signed messages one node has sent to another in that time.
#![allow(clippy::unwrap_used, reason = "a benchmark may panic")]

use std::time::Duration;

use rumormill_community_service::sync::{Index, Key, reconcile};
use rumormill_community_service::{
    Application, CommunityId, Config, Destination, Distribution, Event, Master, Member, MessageType, Node, SyncMethod,
};
use rumormill_core::{PeerId, Rng};
use rumormill_net::node::datagram::peer_id;

const RECORDS: usize = 1_000_000;
const RECORD_BYTES: usize = 250;

/// The maximum number of messages in flight. The receiver acknowledges each batch with a signed message.
const WINDOW: u64 = 128;
const BATCH: u64 = 32;

fn main() {
    let Some(seconds) = std::env::args().nth(1).and_then(|word| word.parse().ok()) else { return synchronization() };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    println!("{}", runtime.block_on(signed_messages(Duration::from_secs_f64(seconds))));
}

fn synchronization() {
    let rng = &mut Rng::new(1);
    let key = |time| Key { time, rank: 1, hash: std::array::from_fn(|_| rng.next_u64() as u8) };
    let (keys, mut theirs): (Vec<Key>, _) = ((1..=RECORDS as u64).map(key).collect(), Index::default());
    keys.iter().for_each(|&key| theirs.insert(key));
    println!("Pulling the missing ones of {RECORDS} records; the median of 5 draws, without those records' own bytes");
    println!(
        "{:>8} {:>8} {:>14} {:>14} {:>14} {:>14}",
        "missing", "which", "range rounds", "range bytes", "Bloom rounds", "Bloom bytes"
    );
    for (which, missing) in ["random", "newest"].into_iter().flat_map(|which| [1, 100, 10_000].map(|it| (which, it))) {
        let mut draws: [Vec<u64>; 4] = Default::default();
        for seed in 0..5 {
            let (mut ours, mut order) = (theirs.clone(), keys.clone());
            if which == "random" {
                Rng::new(seed).shuffle(&mut order);
            }
            order[RECORDS - missing..].iter().for_each(|&key| ours.remove(key));
            let costs = [SyncMethod::Ranges, SyncMethod::Bloom].map(|method| {
                let mut ours = ours.clone();
                let cost = reconcile(&mut ours, &theirs, RECORDS, method, RECORD_BYTES, &mut Rng::new(seed));
                assert_eq!(ours.fingerprint(), theirs.fingerprint());
                [cost.rounds, cost.bytes]
            });
            draws.iter_mut().zip(costs.as_flattened()).for_each(|(draws, &value)| draws.push(value));
        }
        let medians = draws.map(|draws| format!("{:>14}", median(draws)));
        println!("{missing:>8} {which:>8} {}", medians.join(" "));
    }
}

fn median(mut values: Vec<u64>) -> u64 {
    values.sort_unstable();
    values[values.len() / 2]
}

#[derive(Default)]
struct Stream {
    other: PeerId,
    is_sender: bool,
    received: u64,
}

impl Stream {
    fn send(&self, member: &mut Member<'_, '_>, count: u64) {
        (0..count).for_each(|_| drop(member.send(1, &[0; 100], &[self.other]).unwrap()));
    }
}

impl Application for Stream {
    const TYPES: &'static [MessageType] =
        &[MessageType::new(1, "data").distribution(Distribution::Direct).destination(Destination::Candidate)];

    fn on_event(&mut self, member: &mut Member<'_, '_>, _: &Event) {
        self.received += 1;
        self.send(member, if self.is_sender { BATCH } else { self.received.is_multiple_of(BATCH).into() });
    }
}

async fn signed_messages(span: Duration) -> u64 {
    let folder = tempfile::tempdir().unwrap();
    let start = async |name: &str| {
        let config = Config::new(Stream::TYPES, Master::None(CommunityId::default())).unwrap();
        Node::start(Stream::default(), config, folder.path().join(name), "127.0.0.1:0".parse().unwrap())
            .await
            .unwrap()
            .0
    };
    let (sender, receiver) = (start("sender").await, start("receiver").await);
    for (node, other, is_sender) in [(&receiver, sender.address(), false), (&sender, receiver.address(), true)] {
        let begin = move |stream: &mut Stream, member: &mut Member<'_, '_>| {
            (stream.other, stream.is_sender) = (peer_id(other), is_sender);
            stream.send(member, if is_sender { WINDOW } else { 0 });
        };
        node.call(move |peer, cx| peer.act(cx, begin)).await.unwrap();
    }
    tokio::time::sleep(span).await;
    let acknowledged = sender.call(|peer, _| peer.application.received * BATCH).await.unwrap();
    sender.stop().await.and(receiver.stop().await).unwrap();
    acknowledged
}
