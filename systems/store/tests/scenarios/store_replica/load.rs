//! A replica with a large backlog of updates.

use std::collections::VecDeque;
use std::time::Duration;

use rumormill_core::testing::{Effect, EffectOf, TestPeer};
use rumormill_core::{Instant, PeerId, Seat};
use rumormill_store_protocol::{Ack, Call, CallId, Calls, Config, Message, Op, Order, SessionId, Store, Timestamp};

use crate::store::cells::{Answer, Cells, Change};

type Replica = TestPeer<Store<Cells>>;

const FRONT: PeerId = PeerId(9);

fn replica(number: u32, ack: Ack) -> Replica {
    let config = Config {
        replicas: 3,
        front_ends: 0,
        spares: 0,
        bootstrap_until: Instant::from_nanos(1),
        gossip_every: Duration::from_millis(100),
        gossip_after: usize::MAX,
        checkpoint_after: 1 << 20,
        delta: Duration::from_secs(60),
        ack,
        consensus: rumormill_raft_protocol::Config::new(std::time::Duration::from_secs(1)),
        lease: None,
        retry_after: Duration::from_millis(400),
        overload: 0.0,
        load: None,
        flaw: None,
    };
    let others: Vec<PeerId> = (1..=3).filter(|&other| other != u64::from(number)).map(PeerId).collect();
    let state = Store::new(&config, Seat { peerid: number, peers: 3 });
    let mut replica = TestPeer::new(state, config, PeerId(number.into()), &others);
    replica.start();
    replica
}

fn call(session: u64, number: u64, op: Op<Change, u32>) -> Call<Cells> {
    let id = CallId { session: SessionId(u128::from(session) << 64), number };
    Call { id, label: 0, time: number * 1000 + session, order: Order::Causal, wait: true, op }
}

fn answers(effects: &[EffectOf<Store<Cells>>]) -> Vec<(Timestamp, Option<Answer>)> {
    let replies = effects.iter().filter_map(|effect| match effect {
        Effect::Send { to: FRONT, message: Message::Replies(replies) } => Some(replies),
        _ => None,
    });
    let each = replies.flat_map(|replies| {
        let labels = &replies.labels;
        replies.replies.iter().map(move |reply| (labels[reply.label as usize].clone(), reply.result.clone().unwrap()))
    });
    each.collect()
}

/// Delivers messages until none remain. Returns the replies sent by replica `first`, and the message count.
fn deliver(
    replicas: &mut [Replica],
    first: usize,
    effects: Vec<EffectOf<Store<Cells>>>,
) -> (Vec<(Timestamp, Option<Answer>)>, usize) {
    let (mut open, mut said, mut count) = (VecDeque::from([(first, effects)]), Vec::new(), 0);
    while let Some((from, effects)) = open.pop_front() {
        if from == first {
            said.extend(answers(&effects));
        }
        for effect in effects {
            if let Effect::Send { to: PeerId(to @ 1..=3), message } = effect {
                count += 1;
                let sender = PeerId(from as u64 + 1);
                open.push_back((to as usize - 1, replicas[to as usize - 1].message(sender, message)));
            }
        }
    }
    (said, count)
}

/// A session's updates alternate between two replicas, so each depends on an update at the other replica. A third
/// replica that has received none of them then gets a query that depends on all of them.
#[test]
fn a_lagging_replica_receives_a_large_backlog_in_few_messages() {
    const UPDATES: u64 = 100_000;
    let mut replicas = [1, 2, 3].map(|number| replica(number, Ack::Fsync));
    let mut label = Timestamp::new();
    for number in 1..=UPDATES {
        let labels = vec![label.clone()];
        let calls = Calls {
            labels,
            calls: vec![call(1, number, Op::Update(Change::Add(1, 1)))],
            finished: Vec::new(),
            knows: 0,
        };
        let effects = replicas[number as usize % 2].message(FRONT, Message::Calls(calls));
        if let Some((seen, _)) = answers(&effects).pop() {
            label.merge(&seen);
        } else {
            // The update waits for the other replica's updates, so there is no reply yet. Compute its label instead.
            let slot = label.parts().map(|(slot, _)| slot).find(|slot| slot.replica.0 == number % 2 + 1);
            let slot =
                slot.unwrap_or(rumormill_store_protocol::Slot { replica: PeerId(number % 2 + 1), incarnation: 0 });
            label.raise(slot, number.div_ceil(2));
        }
    }
    let calls = Calls { labels: vec![label], calls: vec![call(1, 1, Op::Query(1))], finished: Vec::new(), knows: 0 };
    let effects = replicas[2].message(FRONT, Message::Calls(calls));
    let (said, messages) = deliver(&mut replicas, 2, effects);
    assert_eq!(said.into_iter().map(|(_, answer)| answer).collect::<Vec<_>>(), [Some(Answer::Total(UPDATES as i64))]);
    assert!(messages < 100, "{messages} messages");
}
