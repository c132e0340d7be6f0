//! Tests of a front end against scripted replicas.

use std::collections::BTreeMap;
use std::time::Duration;

use rumormill_core::testing::{Effect, EffectOf, TestPeer};
use rumormill_core::{Instant, PeerId, Protocol, Seat};
use serde::Serialize;

use super::session::{MAX_SESSION_CALLS, MAX_SESSIONS};
use crate::{
    Ack, Answered, Application, Call, Calls, Changed, ClientCall, Config, Failure, HlcTimestamp, Indication,
    MAX_OPERATION_BYTES, MAX_SLOTS, Message, Op, Order, PartError, Refusal, Replicas, Replies, Reply, Request,
    RetiredIncarnation, SessionId, Slot, Store, Timestamp, Token,
};

type Outcome = Result<Option<Vec<u8>>, Failure>;

/// A minimal application: numbered registers.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
struct Registers(BTreeMap<u8, Vec<u8>>);

impl Application for Registers {
    type Update = (u8, Vec<u8>);
    type Query = u8;
    type Answer = Vec<u8>;

    fn update(&mut self, _: HlcTimestamp, (key, value): &Self::Update, _: &mut Changed) -> Vec<u8> {
        self.0.insert(*key, value.clone()).unwrap_or_default()
    }

    fn query(&self, key: &u8) -> Vec<u8> {
        self.0.get(key).cloned().unwrap_or_default()
    }

    fn compact(&mut self, _: u64, _: &mut Changed) {}

    fn part(&self, key: &[u8]) -> Option<Vec<u8>> {
        self.0.get(key.first()?).cloned()
    }

    fn next_part(&self, after: Option<&[u8]>) -> Option<Vec<u8>> {
        let from = after.and_then(<[u8]>::first).map_or(0, |&after| usize::from(after) + 1);
        self.0.keys().find(|&&key| usize::from(key) >= from).map(|&key| vec![key])
    }

    fn restore(&mut self, key: &[u8], value: &[u8]) -> Result<(), PartError> {
        self.0.insert(key[0], value.into());
        Ok(())
    }
}

type Front = Store<Registers>;

/// The effects of a front end's activations.
struct Output(Vec<EffectOf<Front>>);

impl Output {
    /// Returns the batches of calls that were sent, each with its target.
    fn sent(&self) -> Vec<(u64, &Calls<Registers>)> {
        let sent = self.0.iter().filter_map(|effect| match effect {
            Effect::Send { to, message: Message::Calls(calls) } => Some((to.0, calls)),
            _ => None,
        });
        sent.collect()
    }

    /// Returns the only message that was sent.
    fn only(&self) -> (u64, &Calls<Registers>) {
        let sent = self.sent();
        assert_eq!(sent.len(), 1, "{:?}", self.0);
        sent[0]
    }

    /// Returns the target of the only message.
    fn to(&self) -> u64 {
        self.only().0
    }

    /// Returns the tickets and outcomes of the completed calls.
    fn answered(&self) -> Vec<(u64, Outcome)> {
        self.answers().into_iter().map(|answered| (answered.ticket, answered.result)).collect()
    }

    fn answers(&self) -> Vec<Answered<Registers>> {
        let all = self.0.iter().filter_map(|effect| match effect {
            Effect::Indicate(Indication::Answers(answers)) => Some(answers.clone()),
            _ => None,
        });
        all.flatten().collect()
    }

    fn misbehaved(&self) -> bool {
        self.0.iter().any(|effect| matches!(effect, Effect::Indicate(Indication::Misbehaved { .. })))
    }
}

/// A front end under test, with its pending timers. Its store has three replicas.
struct Harness {
    peer: TestPeer<Front>,
    /// Pending timers, with their deadlines.
    timers: Vec<(Instant, <Front as Protocol>::Timer)>,
}

fn config() -> Config {
    Config {
        replicas: 3,
        front_ends: 1,
        spares: 0,
        bootstrap_until: Instant::ZERO,
        gossip_every: Duration::from_secs(1),
        gossip_after: 100,
        checkpoint_after: 4 << 10,
        delta: Duration::from_secs(10),
        ack: Ack::Fsync,
        consensus: rumormill_raft_protocol::Config::new(Duration::from_secs(1)),
        lease: None,
        retry_after: Duration::from_millis(100),
        overload: 0.0,
        load: None,
        flaw: None,
    }
}

impl Harness {
    fn new() -> Self {
        let config = config();
        let state = Store::new(&config, Seat { peerid: 4, peers: 4 });
        let peer = TestPeer::new(state, config, PeerId(4), &[1, 2, 3].map(PeerId));
        let mut harness = Self { peer, timers: Vec::new() };
        let effects = harness.peer.start();
        assert!(
            effects.iter().any(|effect| matches!(effect, Effect::Done)),
            "without synthetic clients it has nothing to do"
        );
        harness
    }

    fn record(&mut self, effects: Vec<EffectOf<Front>>) -> Output {
        for effect in &effects {
            if let Effect::SetTimer { after, timer } = effect {
                self.timers.push((self.peer.now + *after, timer.clone()));
            }
        }
        Output(effects)
    }

    fn submit(&mut self, client_calls: Vec<ClientCall<Registers>>) -> Output {
        let effects = self.peer.request(Request::Calls(client_calls));
        self.record(effects)
    }

    fn reply(&mut self, from: u64, replies: Replies<Registers>) -> Output {
        let effects = self.peer.message(PeerId(from), Message::Replies(replies));
        self.record(effects)
    }

    /// Delivers a successful reply from replica `from` to each of these calls, with the given label.
    fn answer(&mut self, from: u64, calls: &[Call<Registers>], label: &Timestamp) -> Output {
        self.reply(from, answers(calls, label))
    }

    fn refuse(&mut self, from: u64, calls: &[Call<Registers>], refusal: Refusal) -> Output {
        let mut replies = answers(calls, &Timestamp::new());
        replies.replies.iter_mut().for_each(|reply| reply.result = Err(refusal));
        self.reply(from, replies)
    }

    /// Advances time, fires the due timers and returns all their effects.
    fn wait(&mut self, span: Duration) -> Output {
        let until = self.peer.now + span;
        let mut all = Vec::new();
        while let Some(index) = self.next_timer(until) {
            let (at, timer) = self.timers.remove(index);
            self.peer.now = at;
            let effects = self.peer.timer(timer);
            all.extend(self.record(effects).0);
        }
        self.peer.now = until;
        Output(all)
    }

    fn next_timer(&self, until: Instant) -> Option<usize> {
        let due = self.timers.iter().enumerate().filter(|(_, (at, _))| *at <= until);
        due.min_by_key(|(_, (at, _))| *at).map(|(index, _)| index)
    }
}

fn answers(calls: &[Call<Registers>], label: &Timestamp) -> Replies<Registers> {
    let reply = |call: &Call<Registers>| {
        let update = matches!(call.op, Op::Update(_));
        Reply { id: call.id, update, label: 0, result: Ok(Some(b"old".to_vec())) }
    };
    Replies {
        labels: vec![label.clone()],
        replies: calls.iter().map(reply).collect(),
        time: 0,
        replicas: None,
        retired: Vec::new(),
    }
}

fn client_call(ticket: u64, session: u128, op: Op<(u8, Vec<u8>), u8>) -> ClientCall<Registers> {
    let (session, seen, order) = (SessionId(session), None, Order::Causal);
    ClientCall { ticket, session, seen, order, wait: true, op, timeout: Duration::from_secs(1) }
}

fn set(ticket: u64, session: u128) -> ClientCall<Registers> {
    client_call(ticket, session, Op::Update((1, b"new".to_vec())))
}

fn get(ticket: u64, session: u128) -> ClientCall<Registers> {
    client_call(ticket, session, Op::Query(1))
}

fn label(parts: &[(u64, u64)]) -> Timestamp {
    parts.iter().map(|&(replica, count)| (Slot { replica: PeerId(replica), incarnation: 0 }, count)).collect()
}

fn millis(count: u64) -> Duration {
    Duration::from_millis(count)
}

/// The result that the scripted replicas give to every call.
fn old() -> Result<Option<Vec<u8>>, Failure> {
    Ok(Some(b"old".to_vec()))
}

mod limits;
mod retries;
mod sessions;
