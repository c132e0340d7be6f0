//! In-process tests of front ends and replicas: concurrent calls, failover and overload.

use std::collections::VecDeque;
use std::time::Duration;

use rumormill_core::testing::{Effect, EffectOf, TestPeer};
use rumormill_core::{Instant, PeerId, Seat};
use rumormill_store_protocol::apps::KeyValue;
use rumormill_store_protocol::apps::kv::{Query, Update};
use rumormill_store_protocol::{
    Ack, AdminCommand, Answered, ClientCall, Config, Failure, Indication, Message, Op, Order, Refusal, Replies, Reply,
    Request, SessionId, Store, Timestamp,
};

type Peer = Store<KeyValue>;

fn config() -> Config {
    Config {
        replicas: 3,
        front_ends: 1,
        spares: 0,
        bootstrap_until: Instant::ZERO + Duration::from_secs(1),
        gossip_every: Duration::from_secs(1),
        gossip_after: 1_000_000,
        checkpoint_after: 4 << 10,
        delta: Duration::from_secs(10),
        ack: Ack::Memory,
        consensus: rumormill_raft_protocol::Config::new(Duration::from_secs(1)),
        lease: None,
        retry_after: Duration::from_secs(1),
        overload: 0.0,
        load: None,
        flaw: None,
    }
}

fn peer(config: &Config, number: u32) -> TestPeer<Peer> {
    let seat = Seat { peerid: number, peers: 4 };
    let others: Vec<PeerId> = (1..=4).filter(|&other| other != number).map(|other| PeerId(other.into())).collect();
    let mut peer = TestPeer::new(Store::new(config, seat), config.clone(), PeerId(number.into()), &others);
    peer.start();
    peer
}

fn client_call(ticket: u64, session: u128, op: Op<Update, Query>, timeout: Duration) -> ClientCall<KeyValue> {
    let (session, seen, order) = (SessionId(session), None, Order::Causal);
    ClientCall { ticket, session, seen, order, wait: true, op, timeout }
}

fn set(ticket: u64, session: u128) -> ClientCall<KeyValue> {
    let pair = ("key".to_string().into(), ticket.to_string().into());
    client_call(ticket, session, Op::Update(Update::Set([pair].into())), Duration::from_secs(5))
}

fn answers(effects: &[EffectOf<Peer>]) -> impl Iterator<Item = &Answered<KeyValue>> {
    effects.iter().flat_map(|effect| match effect {
        Effect::Indicate(Indication::Answers(answers)) => answers.as_slice(),
        _ => &[],
    })
}

/// Delivers all messages between the front end (peer 4) and the replicas, but no gossip. Returns the calls' outcomes.
fn settle(peers: &mut [TestPeer<Peer>], first: Vec<EffectOf<Peer>>) -> Vec<Answered<KeyValue>> {
    let mut answered = Vec::new();
    let mut open = VecDeque::from([(4, first)]);
    while let Some((from, effects)) = open.pop_front() {
        answered.extend(answers(&effects).cloned());
        for effect in effects {
            if let Effect::Send { to, message: message @ (Message::Calls(_) | Message::Replies(_)) } = effect {
                let effects = peers[to.0 as usize - 1].message(PeerId(from), message);
                open.push_back((to.0, effects));
            }
        }
    }
    answered
}

/// Each call tries three replicas once. Each refuses with probability 0.2, so 0.8 % of the calls should fail.
#[test]
fn busy_failure_rate_matches_the_chance_that_all_replicas_are_overloaded() {
    let config = Config { overload: 0.2, ..config() };
    let mut peers: Vec<_> = (1..=4).map(|number| peer(&config, number)).collect();
    let (mut calls, mut busy) = (0, 0);
    for _ in 0..100 {
        let get =
            |ticket| client_call(ticket, ticket.into(), Op::Query(Query::Get("x".to_string().into())), Duration::ZERO);
        let effects = peers[3].request(Request::Calls((1..=1_000).map(get).collect()));
        for answered in settle(&mut peers, effects) {
            calls += 1;
            busy += u32::from(answered.result == Err(Failure::Busy));
            assert!(matches!(answered.result, Ok(Some(_)) | Err(Failure::Busy)), "{:?}", answered.result);
        }
    }
    assert_eq!(calls, 100_000);
    assert!((700..=900).contains(&busy), "{busy} of 100,000");
}

/// The update is readable at the fallback replica before any gossip.
#[test]
fn calls_fail_over_from_an_offline_server() {
    let config = config();
    let mut peers: Vec<_> = (1..=4).map(|number| peer(&config, number)).collect();
    peers[0].request(Peer::request_of("offline"));
    let effects = peers[3].request(Request::Calls(vec![set(1, 7)]));
    let answered = settle(&mut peers, effects);
    assert!(answered[0].result.is_ok(), "{answered:?}");
    let Store::Replica(second) = &peers[1].state else { panic!("a replica") };
    assert_eq!(second.log_len(), 1, "the next one took it");
    for replica in &mut peers[..3] {
        replica.request(Peer::request_of("offline"));
    }
    let get = client_call(2, 7, Op::Query(Query::Get("key".to_string().into())), Duration::ZERO);
    let effects = peers[3].request(Request::Calls(vec![get.clone()]));
    assert_eq!(settle(&mut peers, effects)[0].result, Err(Failure::Busy), "all replicas are offline");
    peers[1].request(Peer::request_of("online"));
    let effects = peers[3].request(Request::Calls(vec![get]));
    let answered = settle(&mut peers, effects);
    assert!(format!("{:?}", answered[0].result).contains('1'), "what it wrote: {answered:?}");
}

trait Typed {
    fn request_of(text: &str) -> Request<KeyValue>;
}

impl Typed for Peer {
    fn request_of(text: &str) -> Request<KeyValue> {
        <Self as rumormill_core::Launch>::request(text).unwrap()
    }
}

/// Feeds a front end batches of calls and replies, and returns the number of calls that it answers.
fn answered_in_batches(sessions: u64, pipeline: u64, rounds: u64) -> u64 {
    let config = config();
    let mut front = peer(&config, 4);
    let mut done = 0;
    for round in 1..=rounds {
        let client_calls =
            (0..sessions).flat_map(|session| (0..pipeline).map(move |ticket| set(ticket, session.into())));
        let effects = front.request(Request::Calls(client_calls.collect()));
        let label: Timestamp = (1..=3).map(|replica| (slot(replica), round)).collect();
        for effect in effects {
            let Effect::Send { message: Message::Calls(calls), .. } = effect else { continue };
            let replies =
                calls.calls.iter().map(|call| Reply { id: call.id, update: true, label: 0, result: Ok(None) });
            let (labels, replies) = (vec![label.clone()], replies.collect());
            let replies = Replies { labels, replies, time: 0, replicas: None, retired: Vec::new() };
            done += answers(&front.message(PeerId(1), Message::Replies(replies))).count() as u64;
        }
    }
    done
}

fn slot(replica: u64) -> rumormill_store_protocol::Slot {
    rumormill_store_protocol::Slot { replica: PeerId(replica), incarnation: 0 }
}

#[test]
fn front_end_answers_all_concurrent_pipelined_calls() {
    for (sessions, pipeline, rounds) in [(50, 1, 4_000), (50, 16, 400), (10_000, 1, 20)] {
        assert_eq!(answered_in_batches(sessions, pipeline, rounds), sessions * pipeline * rounds);
    }
}

#[test]
fn text_requests_parse_as_calls_or_admin_commands() {
    let request = <Peer as rumormill_core::Launch>::request;
    let order = |text: &str| match request(text) {
        Some(Request::Calls(client_calls)) => client_calls[0].order,
        other => panic!("{text}: {other:?}"),
    };
    assert_eq!(order("set x 5"), Order::Causal);
    assert_eq!(order("forced set x 5"), Order::Forced);
    assert_eq!(order(" immediate  get x "), Order::Immediate);
    assert!(matches!(request("remove 2"), Some(Request::Change(AdminCommand::Remove(PeerId(2))))));
    assert!(matches!(
        request("evict 00000000deadbeef"),
        Some(Request::Change(AdminCommand::Evict(PeerId(0xdead_beef))))
    ));
    assert!(matches!(request("gossip"), Some(Request::Gossip)));
    for nonsense in ["", "  ", "offline now", "add", "add x", "evict deadbeef", "fly"] {
        assert!(request(nonsense).is_none(), "{nonsense}");
    }
    let large = Failure::Refused(Refusal::Large).to_string();
    assert_eq!(large, "refused: the response exceeds 2 MiB; request less at once");
}
