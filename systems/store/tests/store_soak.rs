//! Soak test: after up to a million updates from many sessions through three gossiping replicas, only the written
//! values remain in memory. It runs in its own process because it measures that process's memory.
#![allow(clippy::unwrap_used)]

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use rumormill_core::testing::{Effect, EffectOf, TestPeer};
use rumormill_core::{Instant, PeerId, Seat};
use rumormill_raft_protocol as raft;
use rumormill_store_protocol::apps::kv::Update;
use rumormill_store_protocol::apps::{Bytes, KeyValue};
use rumormill_store_protocol::{
    Ack, Application, Call, CallId, Calls, Config, Indication, Message, Op, Order, Replica, Reply, Request, SessionId,
    Store, Timer, Timestamp,
};

/// Number of rounds of updates in each half of the test.
fn rounds() -> u64 {
    rumormill_test_kit::scaled(1_000, 5_000)
}

/// Interval between rounds.
const ROUND: Duration = Duration::from_millis(20);

/// Causal updates per replica and round, one per session. Together with one forced update, that makes 100 per round.
const UPDATES: u64 = 33;

/// Number of rounds after which new sessions replace the old ones.
const GENERATION: u64 = 25;

/// Number of keys, which are written repeatedly.
const KEYS: u64 = 5_000;

/// The deduplication window.
const DELTA: Duration = Duration::from_secs(5);

/// Bytes of records between checkpoints: about 70 rounds' worth.
const CHECKPOINT_AFTER: u64 = 1 << 20;

/// Upper bound on the length of the Raft log, which grows by one entry per round. A checkpoint compacts the log to
/// 1,024 entries once it has reached 2,048.
const MAX_RAFT_ENTRIES: usize = 3_000;

/// The id of the front end that the test simulates.
const FRONT: PeerId = PeerId(9);

type Effects = Vec<EffectOf<Store<KeyValue>>>;

/// Three replicas with their timers, on a network without delay.
struct Cluster {
    now: Instant,
    replicas: Vec<TestPeer<Store<KeyValue>>>,
    /// Pending timers, by deadline and then in the order in which they were set.
    timers: BTreeMap<(Instant, u64), (usize, Timer)>,
    set: u64,
    /// The replies, with their labels.
    answers: Vec<(Reply<KeyValue>, Timestamp)>,
    primary: Option<PeerId>,
}

impl Cluster {
    fn new() -> Self {
        let config = Config {
            replicas: 3,
            front_ends: 0,
            spares: 0,
            bootstrap_until: Instant::from_nanos(1),
            gossip_every: Duration::from_millis(100),
            gossip_after: usize::MAX,
            checkpoint_after: CHECKPOINT_AFTER,
            delta: DELTA,
            ack: Ack::Fsync,
            consensus: raft::Config::new(Duration::from_secs(1)),
            lease: None,
            retry_after: Duration::from_millis(400),
            overload: 0.0,
            load: None,
            flaw: None,
        };
        let replica = |number: u32| {
            let others: Vec<PeerId> = (1..=3).filter(|&other| other != u64::from(number)).map(PeerId).collect();
            let state = Store::new(&config, Seat { peerid: number, peers: 3 });
            TestPeer::new(state, config.clone(), PeerId(number.into()), &others)
        };
        let replicas = [1, 2, 3].map(replica).into();
        let (timers, answers) = (BTreeMap::new(), Vec::new());
        let mut cluster = Self { now: Instant::ZERO, replicas, timers, set: 0, answers, primary: None };
        for index in 0..3 {
            let effects = cluster.replicas[index].start();
            cluster.deliver(index, effects);
        }
        cluster
    }

    /// Delivers messages between the replicas until none remain.
    fn deliver(&mut self, index: usize, effects: Effects) {
        let mut open = VecDeque::from([(index, effects)]);
        while let Some((from, effects)) = open.pop_front() {
            for effect in effects {
                match effect {
                    Effect::Send { to: FRONT, message: Message::Replies(replies) } => {
                        let label = |reply: &Reply<KeyValue>| replies.labels[reply.label as usize].clone();
                        self.answers.extend(replies.replies.iter().map(|reply| (reply.clone(), label(reply))));
                    }
                    Effect::Send { to: PeerId(to @ 1..=3), message } => {
                        let (sender, to) = (PeerId(from as u64 + 1), to as usize - 1);
                        open.push_back((to, self.replicas[to].message(sender, message)));
                    }
                    Effect::SetTimer { after, timer } => {
                        self.set += 1;
                        self.timers.insert((self.now + after, self.set), (from, timer));
                    }
                    Effect::Indicate(Indication::Status(status)) => self.primary = status.primary,
                    _ => {}
                }
            }
        }
    }

    /// Advances time and fires the due timers.
    fn advance_time(&mut self, span: Duration) {
        let until = self.now + span;
        while let Some(next) = self.timers.first_entry().filter(|next| next.key().0 <= until) {
            let ((now, _), (index, timer)) = next.remove_entry();
            self.be_at(now);
            let effects = self.replicas[index].timer(timer);
            self.deliver(index, effects);
        }
        self.be_at(until);
    }

    fn be_at(&mut self, now: Instant) {
        self.now = now;
        self.replicas.iter_mut().for_each(|replica| replica.now = now);
    }

    fn primary(&mut self) -> Option<usize> {
        let effects = self.replicas[0].request(Request::Status);
        self.deliver(0, effects);
        self.primary.map(|primary| primary.0 as usize - 1)
    }

    fn call(&mut self, index: usize, calls: Calls<KeyValue>) {
        let effects = self.replicas[index].message(FRONT, Message::Calls(calls));
        self.deliver(index, effects);
    }

    fn inner(&self, index: usize) -> &Replica<KeyValue> {
        match &self.replicas[index].state {
            Store::Replica(replica) => replica,
            Store::FrontEnd(_) => panic!("a front end"),
        }
    }

    /// Returns the number of keys with this prefix on a replica's disk.
    fn on_disk(&self, index: usize, prefix: &str) -> usize {
        let disk = self.replicas[index].host.disk.borrow();
        disk.keys().filter(|(_, key)| key.starts_with(prefix.as_bytes())).count()
    }

    /// Returns the size of the checkpoint and the log on a replica's disk.
    fn bytes_on_disk(&self, index: usize) -> u64 {
        let disk = self.replicas[index].host.disk.borrow();
        let own = disk.iter().filter(|((_, key), _)| key.starts_with(b"log/") || key.starts_with(b"state/"));
        own.map(|((_, key), value)| (key.len() + value.len()) as u64).sum()
    }

    /// Asserts that an idle replica keeps only the written values in memory, and little more than those on disk.
    fn assert_quiescent(&self) {
        let digest = self.inner(0).value().digest();
        for index in 0..3 {
            let replica = self.inner(index);
            assert_eq!((replica.log_len(), replica.sessions()), (0, 0), "replica {index}: the log and the call table");
            assert_eq!(replica.value().digest(), digest, "replica {index}");
            assert_eq!(replica.value_timestamp(), self.inner(0).value_timestamp());
            let bytes = self.bytes_on_disk(index);
            assert!(bytes < 3 * CHECKPOINT_AFTER, "replica {index}: {bytes} bytes on disk");
            let council = self.on_disk(index, "council/");
            assert!(council < MAX_RAFT_ENTRIES, "replica {index}: {council} entries in the Raft log");
        }
    }
}

/// Three groups of sessions that move between replicas, and one session that makes forced updates.
struct Callers {
    round: u64,
    /// The labels of the three session groups, followed by the label of the session that makes forced updates.
    seen: [Timestamp; 4],
    /// Number of calls made so far.
    made: u64,
    answered: u64,
}

impl Callers {
    /// Returns a session id that includes the group's number, so that replies can be matched to the group.
    fn session(group: usize, generation: u64, number: u64) -> SessionId {
        SessionId(u128::from(generation << 16 | number << 2 | group as u64) << 64)
    }

    fn id(&self, group: usize, number: u64, back: u64) -> Option<CallId> {
        let round = self.round.checked_sub(back)?;
        let session = Self::session(group, round / GENERATION, number);
        Some(CallId { session, number: round % GENERATION + 1 })
    }

    /// Returns a group's calls for this round, which also acknowledge the previous round's replies.
    fn calls(&mut self, now: Instant, group: usize, order: Order, count: u64) -> Calls<KeyValue> {
        let call = |number: u64| {
            let id = self.id(group, number, 0).unwrap();
            let key = (self.round * 7 + number * 131 + group as u64 * 1_009) % KEYS;
            let write = (Bytes::from(format!("key:{key}")), Bytes::from(format!("{}.{}", self.round, number)));
            let op = Op::Update(Update::Set([write].into()));
            Call { id, label: 0, time: now.as_nanos() + number * 4 + group as u64, order, wait: true, op }
        };
        let calls = (0..count).map(call).collect();
        let finished = (0..count).filter_map(|number| self.id(group, number, 1)).collect();
        self.made += count;
        Calls { labels: vec![self.seen[group].clone()], calls, finished, knows: 0 }
    }

    /// Merges each reply's label into the label of its session group.
    fn record_answers(&mut self, answers: Vec<(Reply<KeyValue>, Timestamp)>) {
        for (reply, label) in answers {
            assert!(reply.result.is_ok(), "{reply:?}");
            self.answered += 1;
            self.seen[(reply.id.session.0 >> 64) as usize & 3].merge(&label);
        }
    }

    fn half(&mut self, cluster: &mut Cluster) {
        for _ in 0..rounds() {
            cluster.advance_time(ROUND);
            // Each generation of sessions moves to the next replica, which creates cross-replica dependencies.
            let shift = (self.round / GENERATION) as usize;
            for group in 0..3 {
                let calls = self.calls(cluster.now, group, Order::Causal, UPDATES);
                cluster.call((group + shift) % 3, calls);
            }
            let primary = cluster.primary().expect("no replica fails, so there is a primary");
            let calls = self.calls(cluster.now, 3, Order::Forced, 1);
            cluster.call(primary, calls);
            self.record_answers(std::mem::take(&mut cluster.answers));
            self.round += 1;
        }
        // Wait until the last calls have left the call tables.
        cluster.advance_time(3 * DELTA + Duration::from_secs(15));
        self.record_answers(std::mem::take(&mut cluster.answers));
        assert_eq!(self.answered, self.made, "every call is answered, once");
    }
}

/// Returns this process's resident memory in KiB, where available.
fn resident() -> Option<u64> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"))?;
    line.trim().strip_suffix("kB")?.trim().parse().ok()
}

#[test]
fn memory_and_disk_use_stay_bounded_after_many_updates() {
    let mut cluster = Cluster::new();
    cluster.advance_time(Duration::from_secs(10));
    let mut callers = Callers { round: 0, seen: Default::default(), made: 0, answered: 0 };
    callers.half(&mut cluster);
    cluster.assert_quiescent();
    let memory = resident();
    callers.half(&mut cluster);
    assert_eq!(callers.made, 2 * rounds() * 100);
    cluster.assert_quiescent();
    if let (Some(before), Some(after)) = (memory, resident()) {
        println!("{before} KiB after the first half, {after} KiB after the second");
        assert!(after * 100 <= before * 115, "{before} KiB after the first half, {after} KiB after the second");
    }
}
