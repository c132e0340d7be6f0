//! Transactions, expiry and conditional writes under all faults, compared with one sequential execution.

use std::collections::BTreeMap;

use rumormill_core::{Rng, Value};
use rumormill_store_protocol::apps::kv::{Answer, Deadline, ExpireIf, Put, Query, Update};
use rumormill_store_protocol::apps::{Bytes, KeyValue};
use rumormill_store_protocol::{
    Application, Changed, ClientCall, Entry, Executed, HlcTimestamp, Op, OpOf, Order, Request, SessionId, Store,
};

use super::up_to;
use super::world::{World, millis, seconds};

const ACCOUNTS: [&str; 3] = ["a", "b", "c"];

fn draw(rng: &mut Rng, nth: i64) -> OpOf<KeyValue> {
    let mut pick = |names: &[&str]| Bytes::from(names[rng.below(names.len() as u64) as usize]);
    let (key, from, to, member) = (pick(&["x", "y"]), pick(&ACCOUNTS), pick(&ACCOUNTS), pick(&["m", "n"]));
    let deadline = Deadline::After([50, 300, 1_500, 600_000][rng.below(4) as usize]);
    let put = Put::new(key.clone(), nth.into());
    let with = |if_exists| {
        let mut put = put.clone();
        (put.deadline, put.if_exists) = (Some(deadline), if_exists);
        Update::Put(Box::new(put))
    };
    let expire = Update::Expire { key: key.clone(), deadline, only: ExpireIf::default() };
    let transaction = |updates: [Update; 2]| Update::Transaction(updates.map(Op::Update).into());
    Op::Update(match rng.below(40) {
        0..6 => return Op::Query(Query::Batch(ACCOUNTS.map(|key| Query::Get(key.into())).into())),
        6..12 => transaction([Update::Add { key: from, by: -nth }, Update::Add { key: to, by: nth }]),
        12..17 => transaction([Update::Add { key, by: 1 }, expire]),
        17..21 => expire,
        21..23 => Update::Persist(key),
        23..26 => Update::SetAdd { key, members: vec![member] },
        26..28 => Update::SetRemove { key, members: vec![member] },
        28..30 => with(None),
        30..35 => with(Some(false)),
        35..37 => with(Some(true)),
        37..39 => Update::Delete(vec![key]),
        _ => Update::Clear,
    })
}

/// Runs one seed and checks it. Returns how many conditional writes took effect, and how many did not.
fn check(seed: u64) -> [usize; 2] {
    // The synthetic clients only read. They keep the run going until the last write has been compacted.
    let world = World::new().with_unreliable_network().with_random_faults(seed).with("updates", Value::Number(0.0));
    let world = world.with("clients", Value::Count(1)).with("think", Value::Span(seconds(2)));
    let (mut simulation, mut rng) = (world.simulation::<KeyValue>(seed), Rng::new(seed));
    for nth in 1..=150 {
        simulation.run_for(millis(rng.below(100)));
        let (session, op) = (SessionId(1_000 + u128::from(rng.below(20))), draw(&mut rng, nth));
        let order = if rng.chance(0.1) { Order::Forced } else { Order::Causal };
        let call = ClientCall { ticket: 0, session, seen: None, order, wait: true, op, timeout: seconds(8) };
        simulation.request(4 + rng.below(2) as u32, Request::Calls(vec![call]));
    }
    simulation.run();

    let states = (1..=5).filter_map(|peer| simulation.state(peer));
    let histories = states.clone().filter_map(|it| if let Store::FrontEnd(front) = it { Some(front) } else { None });
    let entries: Vec<&Entry<KeyValue>> = histories.flat_map(|front| front.history()).collect();
    let answer = |entry: &Entry<KeyValue>| entry.end.as_ref().and_then(|end| end.result.clone().ok().flatten());
    for entry in entries.iter().filter(|entry| matches!(entry.op, Op::Query(Query::Batch(_)))) {
        let Some(Answer::Each(balances)) = answer(entry) else { continue };
        let balance = |answer: &Answer| match answer {
            Answer::Value(value) => value.as_ref().map_or(0, |digits| digits.to_string().parse::<i64>().unwrap()),
            other => panic!("{other:?}"),
        };
        assert_eq!(balances.iter().map(balance).sum::<i64>(), 0, "seed {seed}: half a transfer in {balances:?}");
    }

    let updates: BTreeMap<_, _> =
        entries.iter().filter(|it| matches!(it.op, Op::Update(_))).map(|it| (it.call, *it)).collect();
    let replicas: Vec<_> = states.filter_map(|it| if let Store::Replica(it) = it { Some(it) } else { None }).collect();
    let mut stamps: Vec<HlcTimestamp> = replicas[0].executed().iter().flat_map(Executed::updates).copied().collect();
    stamps.sort_unstable();
    stamps.dedup();
    let (mut sequential, mut outcomes) = (KeyValue::default(), [0; 2]);
    for hlc in stamps {
        let entry = updates[&hlc.call];
        let Op::Update(update) = &entry.op else { continue };
        let expected = sequential.update(hlc, update, &mut Changed::default());
        if let (Update::Put(put), Some(answer)) = (update, answer(entry))
            && put.is_conditional()
        {
            assert_eq!(answer, expected, "seed {seed}: {update:?} at {hlc:?}");
            outcomes[usize::from(answer != Answer::Ok)] += 1;
        }
    }
    let now = simulation.now().as_nanos();
    for replica in replicas {
        assert_eq!(replica.value().digest_at(now), sequential.digest_at(now), "seed {seed}: {:?}", replica.value());
    }
    outcomes
}

#[test]
fn transactions_conditional_writes_and_expiry_match_a_sequential_execution() {
    let outcomes: Vec<[usize; 2]> = up_to(300).map(check).collect();
    for outcome in 0..2 {
        assert!(outcomes.iter().map(|counts| counts[outcome]).sum::<usize>() > 3 * outcomes.len(), "{outcomes:?}");
    }
}
