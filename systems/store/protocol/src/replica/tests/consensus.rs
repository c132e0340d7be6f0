//! The consensus group: forced calls, immediate calls and membership.

use super::*;
use crate::{AdminCommand, BarrierId, BarrierResult, LogCommand};

fn ordered(order: Order, call: Call<Ledger>) -> Message<Ledger> {
    calls(&Timestamp::new(), vec![Call { order, ..call }])
}

/// Sends a call, delivers all resulting messages and returns the replies.
fn ask(replicas: &mut [Replica], index: usize, message: Message<Ledger>) -> Vec<(Reply<Ledger>, Timestamp)> {
    let effects = replicas[index].message(FRONT, message);
    answers(&deliver(replicas, index, effects))
}

fn admin_result(effects: &Effects) -> Result<(), Refusal> {
    let response = effects.iter().find_map(|effect| match effect {
        Effect::Send { to: FRONT, message: Message::AdminResponse { result, .. } } => Some(*result),
        _ => None,
    });
    response.expect("an admin command is answered")
}

fn sent(effects: &Effects, kind: &str) -> usize {
    use rumormill_core::Wire as _;
    effects.iter().filter(|effect| matches!(effect, Effect::Send { message, .. } if message.kind() == kind)).count()
}

#[test]
fn only_the_primary_orders_forced_updates() {
    let mut replicas = three(Ack::Fsync);
    let lost = ask(&mut replicas, 1, ordered(Order::Forced, update(id(1, 1), 100)));
    assert_eq!(lost[0].0.result, Err(Refusal::NotPrimary(None)), "there is no primary yet");
    make_primary(&mut replicas, 0);
    let elsewhere = ask(&mut replicas, 1, ordered(Order::Forced, update(id(1, 1), 100)));
    assert_eq!(elsewhere[0].0.result, Err(Refusal::NotPrimary(Some(PeerId(1)))));
    for session in 1..=3 {
        let answered = ask(&mut replicas, 0, ordered(Order::Forced, update(id(session, 1), 100)));
        let [(reply, label)] = &answered[..] else { panic!("{answered:?}") };
        assert!(matches!(reply.result, Ok(Some(_))));
        assert_eq!(label.get(Slot::FORCED), session);
    }
    let copy = ask(&mut replicas, 2, ordered(Order::Forced, update(id(2, 1), 100)));
    assert!(copy[0].0.result.is_ok(), "any replica answers a duplicate of an executed call");
    for replica in &replicas {
        assert_eq!(inner(replica).value().len(), 3, "all execute them without gossip");
    }
}

#[test]
fn an_immediate_call_sees_all_acknowledged_updates() {
    let mut replicas = three(Ack::Fsync);
    make_primary(&mut replicas, 0);
    write(&mut replicas[1], 1);
    replicas[2].message(FRONT, calls(&Timestamp::new(), vec![update(id(7, 1), 100)]));
    assert_eq!(inner(&replicas[0]).value().len(), 0, "no gossip has brought them");
    let read = ask(&mut replicas, 0, ordered(Order::Immediate, query(id(8, 1))));
    assert!(matches!(&read[0].0.result, Ok(Some(Answer::Entries(entries))) if entries.len() == 2), "{read:?}");
    let wrote = ask(&mut replicas, 0, ordered(Order::Immediate, update(id(9, 1), 100)));
    assert!(matches!(wrote[0].0.result, Ok(Some(_))));
    for replica in &replicas {
        assert_eq!(inner(replica).value().len(), 3);
        assert!(!inner(replica).is_stopped());
    }
}

#[test]
fn a_barrier_keeps_blocking_calls_after_a_restart() {
    let mut replicas = three(Ack::Fsync);
    make_primary(&mut replicas, 0);
    let effects = replicas[0].message(FRONT, ordered(Order::Immediate, update(id(1, 1), 100)));
    assert_eq!(sent(&effects, "barrier"), 2);
    let stop = effects.iter().find_map(|effect| match effect {
        Effect::Send { to: PeerId(2), message: message @ Message::BeginBarrier(_) } => Some(message.clone()),
        _ => None,
    });
    let stopped = replicas[1].message(PeerId(1), stop.unwrap());
    assert_eq!(sent(&stopped, "barrier_ack"), 1);
    let probes = reboot(&mut replicas[1]);
    deliver(&mut replicas, 1, probes);
    assert!(inner(&replicas[1]).is_stopped());
    let asked = replicas[1].message(FRONT, calls(&Timestamp::new(), vec![query(id(2, 1))]));
    assert!(answers(&asked).is_empty());
    let mut all = deliver(&mut replicas, 0, effects);
    all.extend(gossip_round(&mut replicas));
    advance_time(&mut replicas, Duration::from_secs(1));
    all.extend(gossip_round(&mut replicas));
    assert!(replicas.iter().all(|replica| !inner(replica).is_stopped()));
    let query = answers(&all).into_iter().find(|(reply, _)| !reply.update);
    assert!(matches!(query.unwrap().0.result, Ok(Some(Answer::Entries(entries))) if entries.len() == 1));
}

/// A replica that still awaits one barrier's updates must stay paused when the next barrier is aborted.
#[test]
fn barrier_abort_does_not_resume_a_lagging_replica() {
    let mut replicas = three(Ack::Fsync);
    make_primary(&mut replicas, 0);
    let barrier = |number| BarrierId { term: 1, number };
    let (held, updates, ended) = (clock(&[(3, 1)]), Vec::new(), Vec::new());
    let result = BarrierResult { round: barrier(1), held, time: 0, updates, ended, dismissed: None };
    let apply = |replica: &mut Replica, index, command| {
        replica.activate(|state, cx| {
            let Store::Replica(replica) = state else { panic!("a front end") };
            replica.apply_command(cx, index, command);
            replica.finish(cx);
        });
    };
    apply(&mut replicas[1], 100, LogCommand::Round(Box::new(result)));
    replicas[1].message(PeerId(1), Message::BeginBarrier(barrier(2)));
    apply(&mut replicas[1], 101, LogCommand::Over(barrier(2)));
    assert!(inner(&replicas[1]).is_stopped(), "it lacks an update of replica 3");
    let lacked = record(slot(3), 1, Timestamp::new(), id(1, 1));
    replicas[1].message(PeerId(3), super::pitfalls::gossip(3, &Timestamp::new(), vec![lacked]));
    assert!(!inner(&replicas[1]).is_stopped());
}

#[test]
fn updates_older_than_the_last_barrier_are_refused() {
    let mut replicas = three(Ack::Fsync);
    make_primary(&mut replicas, 0);
    ask(&mut replicas, 0, ordered(Order::Immediate, update(id(1, 1), 105)));
    let late = ask(&mut replicas, 2, calls(&Timestamp::new(), vec![update(id(2, 1), 101)]));
    let Err(Refusal::Past(fence)) = late[0].0.result else { panic!("{late:?}") };
    assert!(fence >= 105 * SECOND);
    let again = ask(&mut replicas, 2, calls(&Timestamp::new(), vec![update(id(2, 1), 106)]));
    assert_eq!(again[0].1.get(Slot::FORCED), 1, "the update must follow the immediate one");
}

#[test]
fn immediate_calls_fail_fast_when_members_are_unresponsive() {
    let mut replicas = three(Ack::Fsync);
    make_primary(&mut replicas, 0);
    advance_time(&mut replicas, Duration::from_secs(3));
    let effects = replicas[0].message(FRONT, ordered(Order::Immediate, update(id(1, 1), 103)));
    assert_eq!(answers(&effects)[0].0.result, Err(Refusal::Missing(PeerId(2))), "no member has responded for seconds");
    assert_eq!(sent(&effects, "barrier"), 0);
    assert!(!inner(&replicas[0]).is_stopped());
}

#[test]
fn an_evicted_replica_is_fenced_on_reconnect() {
    let mut replicas = three(Ack::Fsync);
    make_primary(&mut replicas, 0);
    write(&mut replicas[2], 5);
    (0..3).for_each(|_| drop(gossip_round(&mut replicas)));
    // Replica 3 is partitioned from the other two.
    let [first, second, third] = &mut replicas;
    let between = |first: &mut Replica, second: &mut Replica, effects: Effects| {
        let mut open = VecDeque::from([(1, effects)]);
        while let Some((from, effects)) = open.pop_front() {
            for effect in effects {
                match effect {
                    Effect::Send { to: PeerId(1), message } => {
                        open.push_back((1, first.message(PeerId(from), message)))
                    }
                    Effect::Send { to: PeerId(2), message } => {
                        open.push_back((2, second.message(PeerId(from), message)))
                    }
                    _ => {}
                }
            }
        }
    };
    for _ in 0..8 {
        for replica in [&mut *first, &mut *second, &mut *third] {
            replica.now = replica.now + Duration::from_millis(400);
        }
        let beat = first.timer(crate::Timer::Replica(super::super::Timer::Consensus(raft::Timer::HeartbeatTimeout(1))));
        between(first, second, beat);
    }
    let command = AdminCommand::Evict(PeerId(3));
    let effects = first.message(FRONT, Message::Manage { ticket: 1, errand: command });
    assert_eq!(admin_result(&effects), Ok(()));
    between(first, second, effects);
    for replica in [&*first, &*second] {
        assert_eq!(inner(replica).status().members, [PeerId(1), PeerId(2)]);
        assert_eq!(inner(replica).value().len(), 1, "its gossiped update survives");
    }
    let hello = third.timer(crate::Timer::Replica(super::super::Timer::Gossip));
    let Some(gossip) = hello.into_iter().find_map(|effect| match effect {
        Effect::Send { to: PeerId(1), message: message @ Message::Gossip(_) } => Some(message),
        _ => None,
    }) else {
        panic!("the replica still considers itself a member")
    };
    let answer = first.message(PeerId(3), gossip);
    let Some(Effect::Send { message, .. }) = answer
        .into_iter()
        .find(|effect| matches!(effect, Effect::Send { to: PeerId(3), message: Message::Dismissed { .. } }))
    else {
        panic!("the replica is notified of its removal")
    };
    third.message(PeerId(1), message);
    assert!(!inner(third).is_member() && inner(third).value().len() == 0);
    assert_eq!(answers(&write(third, 6))[0].0.result, Err(Refusal::Fenced));
}

fn write(replica: &mut Replica, number: u64) -> Effects {
    replica.message(FRONT, calls(&Timestamp::new(), vec![update(id(50, number), 100)]))
}

/// If the Raft log cannot accept a barrier's result, the barrier's calls are refused and all replicas resume.
#[test]
fn a_barrier_is_aborted_if_raft_refuses_its_result() {
    for (room, batch) in [(0, 1 << 20), (10, 6)] {
        let mut replicas = three(Ack::Fsync);
        make_primary(&mut replicas, 0);
        let original = replicas[0].config.consensus.clone();
        replicas[0].config.consensus.uncommitted_max = room;
        replicas[0].config.consensus.batch_bytes = batch;
        let both = calls(&Timestamp::new(), [update(id(1, 1), 103), query(id(2, 1))].map(immediate).to_vec());
        let refused = ask(&mut replicas, 0, both);
        assert_eq!(refused.len(), 2);
        assert!(refused.iter().all(|(reply, _)| reply.result == Err(Refusal::Overloaded)), "{refused:?}");
        replicas[0].config.consensus = original;
        gossip_round(&mut replicas);
        assert!(replicas.iter().all(|replica| !inner(replica).is_stopped()));
        let again = ask(&mut replicas, 0, ordered(Order::Immediate, update(id(1, 1), 103)));
        assert!(matches!(again[0].0.result, Ok(Some(_))), "{again:?}");
    }
}

#[test]
fn the_caller_is_notified_if_raft_refuses_a_forced_update() {
    let mut replicas = three(Ack::Fsync);
    make_primary(&mut replicas, 0);
    replicas[0].config.consensus.uncommitted_max = 0;
    let refused = ask(&mut replicas, 0, ordered(Order::Forced, update(id(1, 1), 103)));
    assert_eq!(refused[0].0.result, Err(Refusal::Overloaded));
    replicas[0].config.consensus.uncommitted_max = 10;
    let taken = ask(&mut replicas, 0, ordered(Order::Forced, update(id(1, 1), 103)));
    assert!(matches!(taken[0].0.result, Ok(Some(_))));
}

/// A primary starts no barrier until the first command of its term is applied.
#[test]
fn barriers_work_after_raft_refuses_the_first_proposal() {
    let mut replicas = three(Ack::Fsync);
    replicas[0].config.consensus.uncommitted_max = 0;
    make_primary(&mut replicas, 0);
    replicas[0].config.consensus.uncommitted_max = 10;
    gossip_round(&mut replicas);
    let answered = ask(&mut replicas, 0, ordered(Order::Immediate, update(id(1, 1), 103)));
    assert!(matches!(answered[0].0.result, Ok(Some(_))), "{answered:?}");
}

fn immediate(call: Call<Ledger>) -> Call<Ledger> {
    Call { order: Order::Immediate, ..call }
}

#[test]
fn adding_a_replica_is_retried_after_a_refused_proposal() {
    let mut replicas = three(Ack::Fsync);
    make_primary(&mut replicas, 0);
    assert_eq!(manage(&mut replicas, AdminCommand::Remove(PeerId(3))), Ok(()));
    assert!(!inner(&replicas[2]).is_member());
    request_join(&mut replicas, 2);
    assert_eq!(manage(&mut replicas, AdminCommand::Add(PeerId(3))), Ok(()));
    replicas[0].config.consensus.uncommitted_max = 0;
    (0..3).for_each(|_| drop(gossip_round(&mut replicas)));
    assert_eq!(inner(&replicas[0]).status().members, [PeerId(1), PeerId(2)]);
    replicas[0].config.consensus.uncommitted_max = 10;
    (0..3).for_each(|_| drop(gossip_round(&mut replicas)));
    assert_eq!(inner(&replicas[0]).status().members, [PeerId(1), PeerId(2), PeerId(3)]);
}

/// Requests a membership change from the first replica and delivers all resulting messages.
fn manage(replicas: &mut [Replica], command: AdminCommand) -> Result<(), Refusal> {
    let effects = replicas[0].message(FRONT, Message::Manage { ticket: 1, errand: command });
    admin_result(&deliver(replicas, 0, effects))
}

#[test]
fn a_repeated_removal_is_applied_once() {
    let mut replicas = three(Ack::Fsync);
    make_primary(&mut replicas, 0);
    let command = Message::Manage { ticket: 1, errand: AdminCommand::Remove(PeerId(3)) };
    let stops = replicas[0].message(FRONT, command.clone());
    let again = replicas[0].message(FRONT, command);
    assert_eq!((admin_result(&stops), admin_result(&again)), (Ok(()), Ok(())));
    deliver(&mut replicas, 0, stops);
    (0..3).for_each(|_| drop(gossip_round(&mut replicas)));
    for replica in &replicas[..2] {
        assert_eq!(inner(replica).status().members, [PeerId(1), PeerId(2)]);
        assert_eq!(
            inner(replica).snapshot_metadata().cursor.round,
            BarrierId { term: 1, number: 1 },
            "there was one barrier"
        );
    }
    // The removal is also applied only once if a second barrier repeats it.
    let barrier = BarrierId { term: 1, number: 2 };
    let (held, updates, ended) = (Timestamp::new(), Vec::new(), Vec::new());
    let result = BarrierResult { round: barrier, held, time: 0, updates, ended, dismissed: Some(PeerId(3)) };
    replicas[1].activate(|state, cx| {
        let Store::Replica(replica) = state else { panic!("a front end") };
        replica.apply_command(cx, 100, LogCommand::Round(Box::new(result)));
        replica.finish(cx);
    });
    assert_eq!(inner(&replicas[1]).status().version, 1);
}

/// An explicit refusal tells the front end that the call was not executed. Otherwise its outcome would be unknown.
#[test]
fn a_deposed_primary_refuses_pending_immediate_calls() {
    let mut replicas = three(Ack::Fsync);
    make_primary(&mut replicas, 0);
    let both = [update(id(1, 1), 103), query(id(2, 1))].map(immediate).to_vec();
    replicas[0].message(FRONT, calls(&Timestamp::new(), both));
    advance_time(&mut replicas, Duration::from_secs(3));
    let beat = raft::Timer::HeartbeatTimeout(1);
    let effects = replicas[0].timer(crate::Timer::Replica(super::super::Timer::Consensus(beat)));
    let refused = answers(&effects);
    assert_eq!(refused.len(), 2);
    assert!(refused.iter().all(|(reply, _)| reply.result == Err(Refusal::NotPrimary(None))), "{refused:?}");
}

#[test]
fn the_status_reports_an_expired_lease() {
    let mut replicas = three(Ack::Fsync);
    replicas.iter_mut().for_each(|replica| replica.config.lease = Some(Duration::from_secs(5)));
    make_primary(&mut replicas, 0);
    gossip_round(&mut replicas);
    gossip_round(&mut replicas);
    let mut status = |span| {
        replicas[1].now = replicas[1].now + span;
        let effects = replicas[1].message(FRONT, Message::Manage { ticket: 1, errand: AdminCommand::Status });
        let status = effects.into_iter().find_map(|effect| match effect {
            Effect::Send { message: Message::AdminResponse { status, .. }, .. } => Some(status),
            _ => None,
        });
        status.map(|status| (status.fenced, status.out_of_touch))
    };
    assert_eq!(status(Duration::from_secs(4)), Some((false, false)));
    assert_eq!(status(Duration::from_secs(1)), Some((false, true)));
}

/// Updates of two incarnations are lost. The first barrier retires only one, so a second barrier must retire the other.
#[test]
fn dependencies_on_two_lost_incarnations_do_not_deadlock() {
    let (mut replicas, mut label) = (three(Ack::Memory), Timestamp::new());
    for index in [1, 2] {
        let call = calls(&Timestamp::new(), vec![update(id(index as u64, 1), 100)]);
        label.merge(&label_of(&replicas[index].message(FRONT, call)));
        let effects = reboot(&mut replicas[index]);
        deliver(&mut replicas, index, effects);
    }
    replicas[0].message(FRONT, calls(&label, vec![update(id(3, 1), 100)]));
    make_primary(&mut replicas, 0);
    for _ in 0..20 {
        advance_time(&mut replicas, Duration::from_millis(500));
        let effects =
            replicas[0].timer(crate::Timer::Replica(super::super::Timer::Consensus(raft::Timer::HeartbeatTimeout(1))));
        deliver(&mut replicas, 0, effects);
        gossip_round(&mut replicas);
    }
    assert!(replicas.iter().map(inner).all(|replica| !replica.is_stopped() && replica.value().len() == 1));
}

/// All members wait for the updates reported to a barrier, so those must survive a crash even with `Ack::Memory`.
#[test]
fn updates_reported_to_a_barrier_survive_a_crash() {
    let mut replicas = three(Ack::Memory);
    make_primary(&mut replicas, 0);
    write(&mut replicas[1], 1);
    ask(&mut replicas, 0, ordered(Order::Immediate, query(id(8, 1))));
    for replica in &mut replicas[..2] {
        reboot(replica);
        assert_eq!(inner(replica).value().len(), 1);
    }
}
