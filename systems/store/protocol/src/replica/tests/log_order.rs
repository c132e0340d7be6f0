//! Tests of how the log handles forced records and retired incarnations.

use std::sync::Arc;

use super::pitfalls::gossip;
use super::*;

fn forced(number: u64, mut prev: Timestamp, call: CallId) -> Record<Ledger> {
    prev.raise(Slot::FORCED, number - 1);
    Record { order: Order::Forced, ..record(Slot::FORCED, number, prev, call) }
}

#[test]
fn forced_records_are_executed_in_order_and_then_truncated() {
    let mut replicas = three(Ack::Fsync);
    let cause = label_of(&replicas[0].message(FRONT, calls(&Timestamp::new(), vec![update(id(1, 1), 100)])));
    let records = [forced(1, cause, id(1, 2)), forced(2, Timestamp::new(), id(2, 1))];
    for record in &records {
        let message = gossip(3, &clock(&[]), vec![record.clone()]);
        replicas[1].message(PeerId(3), message);
        replicas[2].message(PeerId(2), gossip(2, &clock(&[]), vec![record.clone()]));
    }
    assert_eq!(inner(&replicas[1]).value().len(), 0, "the first waits for its cause, the second for the first");
    replicas[0].activate(|state, cx| {
        let Store::Replica(replica) = state else { panic!("a front end") };
        for record in records {
            assert!(replica.take(cx, Arc::new(Packed::new(record))).unwrap().is_some(), "executed at once");
        }
        replica.finish(cx);
    });
    (0..3).for_each(|_| drop(gossip_round(&mut replicas)));
    for replica in &replicas {
        assert_eq!((inner(replica).value().len(), inner(replica).log_len()), (3, 0));
        assert_eq!(inner(replica).value_timestamp().get(Slot::FORCED), 2);
    }
}

#[test]
fn retirement_unblocks_dependents_of_lost_updates() {
    let mut replica = replica(1, Ack::Fsync);
    let lost = record(slot(2), 1, clock(&[(3, 9)]), id(1, 1));
    replica.message(PeerId(2), gossip(2, &Timestamp::new(), vec![lost]));
    replica.message(FRONT, calls(&clock(&[(3, 8)]), vec![query(id(1, 1))]));
    assert_eq!(inner(&replica).value().len(), 0);
    let effects = replica.activate(|state, cx| {
        let Store::Replica(replica) = state else { panic!("a front end") };
        replica.retire_incarnation(cx, slot(3), 0);
        replica.finish(cx);
    });
    assert_eq!(inner(&replica).value().len(), 1, "its dependency is permanently lost");
    assert_eq!(answers(&effects)[0].0.result, Err(Refusal::Lost(slot(3), 0)));
    replica.message(PeerId(3), gossip(3, &Timestamp::new(), vec![record(slot(3), 1, Timestamp::new(), id(2, 1))]));
    assert_eq!(inner(&replica).log_len(), 1, "a retired stream does not grow");
}
