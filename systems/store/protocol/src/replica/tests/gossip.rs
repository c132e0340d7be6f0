//! Gossip between replicas.

use super::pitfalls::gossip;
use super::*;
use crate::{Indication, Request, Service};

fn fill(replica: &mut Replica, updates: u64) {
    for number in 1..=updates {
        replica.message(FRONT, calls(&Timestamp::new(), vec![update(id(1, number), 100)]));
    }
}

fn sent_gossip(effects: &Effects) -> Vec<(PeerId, crate::Gossip<Ledger>)> {
    let sent_gossip = effects.iter().filter_map(|effect| match effect {
        Effect::Send { to, message: Message::Gossip(gossip) } => Some((*to, gossip.as_ref().clone())),
        _ => None,
    });
    sent_gossip.collect()
}

#[test]
fn gossip_makes_replicas_converge_and_empties_their_logs() {
    let mut replicas = three(Ack::Fsync);
    replicas.iter_mut().for_each(|replica| fill(replica, 20));
    (0..3).for_each(|_| drop(gossip_round(&mut replicas)));
    let digests = replicas.each_ref().map(|replica| inner(replica).value().digest());
    assert!(digests[0] == digests[1] && digests[1] == digests[2]);
    assert_eq!(replicas.each_ref().map(|replica| inner(replica).log_len()), [0, 0, 0]);
    advance_time(&mut replicas, Duration::from_millis(100));
    let said = sent_gossip(&replicas[0].timer(crate::Timer::Replica(super::super::Timer::Gossip)));
    assert!(said.len() <= 2, "a quiescent replica gossips at most a new low watermark: {said:?}");
}

/// Each message's `since` equals the previous message's `upto`.
#[test]
fn a_gossip_backlog_is_split_into_contiguous_batches() {
    let mut replicas = three(Ack::Fsync);
    fill(&mut replicas[0], 20_000);
    let effects = replicas[0].request(Request::Gossip);
    let to_two: Vec<_> = sent_gossip(&effects).into_iter().filter(|(to, _)| *to == PeerId(2)).collect();
    assert_eq!(to_two.len(), 3);
    let mut since = 0;
    for (_, gossip) in &to_two {
        assert_eq!(gossip.since.get(slot(1)), since);
        since += gossip.records.len() as u64;
        assert_eq!((gossip.upto.get(slot(1)), gossip.held.get(slot(1))), (since, 20_000));
    }
    deliver(&mut replicas, 0, effects);
    assert_eq!(inner(&replicas[1]).value().len(), 20_000);
}

#[test]
fn a_replica_pulls_missing_updates_after_lost_gossip() {
    let mut replicas = three(Ack::Fsync);
    fill(&mut replicas[0], 1);
    let lost = replicas[0].request(Request::Gossip);
    assert!(!sent_gossip(&lost).is_empty());
    replicas[0].message(FRONT, calls(&Timestamp::new(), vec![update(id(1, 2), 100)]));
    let effects = replicas[0].request(Request::Gossip);
    deliver(&mut replicas, 0, effects);
    assert_eq!(inner(&replicas[1]).value().len(), 2);
}

#[test]
fn stale_duplicate_or_forged_gossip_is_not_applied() {
    let mut replica = replica(1, Ack::Fsync);
    let records = |numbers: std::ops::RangeInclusive<u64>| -> Vec<_> {
        numbers.map(|number| record(slot(2), number, Timestamp::new(), id(1, number))).collect()
    };
    let (first, both) = (gossip(2, &Timestamp::new(), records(1..=1)), gossip(2, &Timestamp::new(), records(1..=2)));
    for message in [both.clone(), first.clone(), both, first] {
        replica.message(PeerId(2), message);
    }
    assert_eq!((inner(&replica).value().len(), inner(&replica).value().twice), (2, 0));
    let forged = [
        (PeerId(3), gossip(2, &Timestamp::new(), Vec::new())),
        (PeerId(2), gossip(2, &Timestamp::new(), vec![record(slot(2), 3, clock(&[(2, 3)]), id(1, 3))])),
    ];
    for (from, message) in forged {
        let effects = replica.message(from, message);
        assert!(effects.iter().any(|effect| matches!(effect, Effect::Indicate(Indication::Misbehaved { .. }))));
    }
    assert_eq!(inner(&replica).value().len(), 2);
    let strange = replica.message(PeerId(77), gossip(77, &Timestamp::new(), Vec::new()));
    let is_dismissal = |effect: &EffectOf<Store<Ledger>>| {
        matches!(effect, Effect::Send { to: PeerId(77), message: Message::Dismissed { .. } })
    };
    assert!(strange.iter().all(is_dismissal), "a non-member gets only a removal notice: {strange:?}");
}

#[test]
fn replies_and_visibility_wait_for_the_write_quorum() {
    let mut replicas = three(Ack::Replicas(1));
    let quick = Call { wait: false, ..update(id(2, 1), 100) };
    let effects = replicas[0].message(FRONT, calls(&Timestamp::new(), vec![update(id(1, 1), 100), quick]));
    assert!(answers(&effects).is_empty());
    let read = replicas[0].message(FRONT, calls(&Timestamp::new(), vec![query(id(3, 1))]));
    assert_eq!(shown(&read), 0);
    let rest = deliver(&mut replicas, 0, effects);
    let said: Vec<_> = answers(&rest).into_iter().map(|(reply, _)| (reply.id, reply.result)).collect();
    assert_eq!(said.len(), 2, "both are answered once another holds them: {said:?}");
    let read = replicas[0].message(FRONT, calls(&Timestamp::new(), vec![query(id(3, 2))]));
    assert_eq!(shown(&read), 2);
}

#[test]
fn an_offline_replica_refuses_calls_but_keeps_gossiping() {
    let mut replicas = three(Ack::Fsync);
    fill(&mut replicas[0], 1);
    for (service, refusal, measured) in [
        (Service::Offline, Refusal::Offline, &["measured offline 1"][..]),
        (Service::Overloaded, Refusal::Overloaded, &["measured offline 0", "measured overloaded 1"]),
    ] {
        let effects = replicas[0].request(Request::Switch(service));
        let [observed @ .., Effect::Indicate(Indication::Switched(now))] = &effects[..] else { panic!("not switched") };
        assert_eq!(*now, service);
        let texts = observed.iter().map(|effect| if let Effect::Observed(text) = effect { text } else { "" });
        assert_eq!(texts.collect::<Vec<_>>(), measured);
        let effects = replicas[0].message(FRONT, calls(&Timestamp::new(), vec![query(id(1, 1))]));
        assert_eq!(answers(&effects)[0].0.result, Err(refusal));
    }
    gossip_round(&mut replicas);
    assert_eq!(inner(&replicas[1]).value().len(), 1);
    replicas[0].request(Request::Switch(Service::Online));
    replicas[0].config.overload = 0.5;
    let refused = (1..=1000).filter(|&number| {
        let effects = replicas[0].message(FRONT, calls(&Timestamp::new(), vec![query(id(1, number))]));
        answers(&effects)[0].0.result == Err(Refusal::Overloaded)
    });
    assert!((400..600).contains(&refused.count()), "overload is drawn independently for each call");
}

#[test]
fn an_isolated_replica_exchanges_no_updates_until_it_is_online_again() {
    let mut replicas = three(Ack::Fsync);
    replicas[0].request(Request::Switch(Service::Isolated));
    fill(&mut replicas[0], 1);
    for _ in 0..3 {
        gossip_round(&mut replicas);
    }
    assert_eq!([0, 1, 2].map(|n| inner(&replicas[n]).value().len()), [1, 0, 0]);
    replicas[0].request(Request::Switch(Service::Online));
    for _ in 0..3 {
        gossip_round(&mut replicas);
    }
    assert_eq!([0, 1, 2].map(|n| inner(&replicas[n]).value().len()), [1, 1, 1]);
}

#[test]
fn unacknowledged_records_are_resent_after_two_gossip_rounds() {
    let [mut first, ..] = three(Ack::Fsync);
    first.config.gossip_every = Duration::from_secs(1);
    fill(&mut first, 1);
    let mut sent = |span| {
        first.now = first.now + span;
        let said = sent_gossip(&first.timer(crate::Timer::Replica(super::super::Timer::Gossip)));
        said.iter().map(|(_, gossip)| gossip.records.len()).sum::<usize>()
    };
    assert_eq!(sent(Duration::ZERO), 2, "to both others");
    assert_eq!(sent(Duration::from_millis(1_900)), 0, "the acknowledgements may be in flight");
    assert_eq!(sent(Duration::from_millis(200)), 2);
}

/// A virtual machine that is restored with its memory does not boot, and so continues its incarnation.
#[test]
fn a_replica_restored_with_its_memory_recovers_its_own_later_updates() {
    let mut replicas = three(Ack::Fsync);
    fill(&mut replicas[0], 1);
    gossip_round(&mut replicas);
    let saved = replicas[0].state.clone();
    fill(&mut replicas[0], 3);
    gossip_round(&mut replicas);
    replicas[0].state = saved;
    for _ in 0..4 {
        advance_time(&mut replicas, Duration::from_secs(1));
        gossip_round(&mut replicas);
    }
    assert_eq!(replicas.each_ref().map(|replica| inner(replica).value().len()), [3, 3, 3]);
}
