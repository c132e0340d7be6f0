//! Persistence, and recovery from disk loss.

use super::*;
use crate::Request;

fn write(replica: &mut Replica, number: u64) -> Effects {
    replica.message(FRONT, calls(&Timestamp::new(), vec![update(id(1, number), 100)]))
}

fn tick(replica: &mut Replica, span: Duration) -> Effects {
    replica.now = replica.now + span;
    replica.timer(crate::Timer::Replica(super::super::Timer::Gossip))
}

/// Runs the checkpoint in progress until all its slices are written.
fn save(replica: &mut Replica) -> Effects {
    let mut effects = Vec::new();
    while inner(replica).active_checkpoint.is_some() {
        effects.extend(replica.timer(crate::Timer::Replica(super::super::Timer::Checkpoint)));
    }
    effects
}

/// Every prefix of a checkpoint's writes leaves a consistent disk with all acknowledged updates.
#[test]
fn a_crash_during_a_checkpoint_loses_no_updates() {
    let mut replica = replica(1, Ack::Fsync);
    (1..=5).for_each(|number| drop(write(&mut replica, number)));
    let before = replica.host.disk.borrow().clone();
    let mut effects = tick(&mut replica, Duration::from_secs(6));
    effects.extend(save(&mut replica));
    let writes: Vec<_> = effects
        .into_iter()
        .filter_map(|effect| match effect {
            Effect::Persist { key, value } => Some((key, value)),
            _ => None,
        })
        .collect();
    assert!(writes.len() > 4, "a state: {writes:?}");
    for kept in 0..=writes.len() {
        let mut disk = before.clone();
        for (key, value) in &writes[..kept] {
            match value {
                Some(value) => drop(disk.insert((PeerId(1), key.clone()), value.clone())),
                None => drop(disk.remove(&(PeerId(1), key.clone()))),
            }
        }
        *replica.host.disk.borrow_mut() = disk;
        for boot in 1..=2 {
            reboot(&mut replica);
            let state = inner(&replica);
            assert_eq!((state.value().len(), state.value().twice), (5, 0), "{kept} writes, boot {boot}");
            assert_eq!(state.replica_timestamp(), &clock(&[(1, 5)]));
            assert_eq!(state.log_len(), 5, "the others lack them");
        }
        let copy = answers(&write(&mut replica, 3));
        assert!(copy[0].0.result.is_ok());
        assert_eq!(inner(&replica).value().len(), 5, "a duplicate is recognized after a restart");
    }
}

/// One update arrives before each slice of the checkpoint is written.
#[test]
fn a_checkpoint_includes_concurrent_updates() {
    let mut replica = replica(1, Ack::Fsync);
    let put = |replica: &mut Replica, number: u64, key: u64| {
        let write = Write { key: key as u8, value: number, seen: Vec::new() };
        let call = Call { op: Op::Update(write), ..update(id(1, number), 100) };
        replica.message(FRONT, calls(&Timestamp::new(), vec![call]));
    };
    (1..=20).for_each(|number| put(&mut replica, number, 10 * number));
    tick(&mut replica, Duration::ZERO);
    let mut number = 20;
    while inner(&replica).active_checkpoint.is_some() {
        number += 1;
        // Write existing and new keys, on both sides of the checkpoint's current position.
        put(&mut replica, number, [1, 255, 100, 5][number as usize % 4]);
        replica.timer(crate::Timer::Replica(super::super::Timer::Checkpoint));
    }
    assert!(number > 40, "{number}");
    replica.host.disk.borrow_mut().retain(|(_, key), _| !key.starts_with(b"log/"));
    reboot(&mut replica);
    assert_eq!((inner(&replica).value().len() as u64, inner(&replica).value().twice), (number, 0));
}

#[test]
fn fully_replicated_log_batches_are_deleted() {
    let mut replicas = three(Ack::Fsync);
    (1..=9).for_each(|number| drop(write(&mut replicas[0], number)));
    (0..3).for_each(|_| drop(gossip_round(&mut replicas)));
    replicas.iter_mut().for_each(|replica| drop(save(replica)));
    gossip_round(&mut replicas);
    for replica in &mut replicas {
        let keys: Vec<_> = replica.host.disk.borrow().keys().map(|(_, key)| key.clone()).collect();
        assert!(!keys.iter().any(|key| key.starts_with(b"log/")), "{keys:?}");
        reboot(replica);
        assert_eq!((inner(replica).value().len(), inner(replica).log_len()), (9, 0));
        assert_eq!(inner(replica).replica_timestamp(), &clock(&[(1, 9)]));
    }
}

#[test]
fn recovery_replays_incarnations_beyond_the_vector_clock_limit() {
    let mut replica = replica(1, Ack::Fsync);
    let mut disk = replica.host.disk.borrow().clone();
    for number in 1..=crate::MAX_SLOTS as u64 + 5 {
        reboot(&mut replica);
        write(&mut replica, number);
        // Take the log batches off the disk, so that the next reboot does not see this incarnation's updates.
        let batches =
            replica.host.disk.borrow_mut().extract_if(.., |(_, key), _| key.starts_with(b"log/")).collect::<Vec<_>>();
        for (_, batch) in batches {
            disk.insert((PeerId(1), [&b"log/"[..], &number.to_be_bytes()].concat()), batch);
        }
    }
    *replica.host.disk.borrow_mut() = disk;
    reboot(&mut replica);
    assert_eq!(inner(&replica).value().len(), crate::MAX_SLOTS + 5);
}

#[test]
fn losing_unflushed_updates_starts_a_new_incarnation() {
    let mut replica = replica(1, Ack::Memory);
    write(&mut replica, 1);
    replica.timer(crate::Timer::Replica(super::super::Timer::Flush));
    write(&mut replica, 2);
    reboot(&mut replica);
    assert_eq!(inner(&replica).replica_timestamp(), &clock(&[(1, 1)]));
    let label = label_of(&write(&mut replica, 3));
    assert_eq!(label.get(slot(1)), 0, "number 2 of the old stream may be in use: {label:?}");
    assert_eq!(inner(&replica).value().len(), 2);
}

#[test]
fn a_wiped_replica_recovers_from_a_snapshot_before_serving() {
    let mut replicas = three(Ack::Fsync);
    make_primary(&mut replicas, 1);
    (1..=9).for_each(|number| drop(write(&mut replicas[0], number)));
    (0..3).for_each(|_| drop(gossip_round(&mut replicas)));
    assert_eq!(inner(&replicas[1]).log_len(), 0, "gossip cannot bring them back");
    replicas[0].host.disk.borrow_mut().clear();
    let effects = reboot(&mut replicas[0]);
    assert!(inner(&replicas[0]).is_recovering());
    assert_eq!(answers(&write(&mut replicas[0], 10))[0].0.result, Err(Refusal::Fenced));
    deliver(&mut replicas, 0, effects);
    gossip_round(&mut replicas);
    let is_admitted = inner(&replicas[0]).consensus.raft.role() == raft::Role::Follower;
    assert_eq!(
        inner(&replicas[0]).is_recovering(),
        !is_admitted,
        "it takes calls once its new incarnation is a member"
    );
    request_join(&mut replicas, 0);
    assert!(!inner(&replicas[0]).is_recovering());
    assert_eq!(inner(&replicas[0]).value().len(), 9);
    let copy = answers(&write(&mut replicas[0], 9));
    assert!(copy[0].0.result.is_ok());
    assert_eq!(inner(&replicas[0]).value().len(), 9, "it knows which calls are executed");
    let label = label_of(&replicas[0].message(FRONT, calls(&Timestamp::new(), vec![update(id(1, 10), 109)])));
    assert!(label.parts().any(|(slot, number)| slot.incarnation != 0 && number == 1), "a new update stream: {label:?}");
    gossip_round(&mut replicas);
    assert_eq!(replicas.each_ref().map(|replica| inner(replica).value().len()), [10, 10, 10]);
    reboot(&mut replicas[0]);
    assert_eq!(inner(&replicas[0]).value().len(), 10, "it is on the new disk");
}

#[test]
fn a_chunked_snapshot_is_consistent_despite_concurrent_updates() {
    let mut replicas = three(Ack::Fsync);
    for key in 0..200_u8 {
        let write = Write { key, value: 1, seen: vec![(0, hlc()); 4000] };
        let call = Call { op: Op::Update(write), ..update(id(u64::from(key) + 1, 1), 100) };
        replicas[0].message(FRONT, calls(&Timestamp::new(), vec![call]));
    }
    replicas[2].host.disk.borrow_mut().clear();
    let mut open = reboot(&mut replicas[2]);
    let (mut pieces, mut extra) = (0, 0);
    // Send each chunk request twice to replica 1, which keeps accepting updates meanwhile.
    while let Some(place) =
        open.iter().position(|e| matches!(e, Effect::Send { message: Message::RequestSnapshotChunk { .. }, .. }))
    {
        let Effect::Send { message, .. } = open.remove(place) else { panic!("not a chunk request") };
        pieces += 1;
        extra += 1;
        replicas[0].message(FRONT, calls(&Timestamp::new(), vec![update(id(900, extra), 100)]));
        let mut answers = replicas[0].message(PeerId(3), message.clone());
        answers.extend(replicas[0].message(PeerId(3), message));
        open.clear();
        for answer in answers {
            if let Effect::Send { to: PeerId(3), message } = answer {
                let sender = asked(&replicas[2]);
                open.extend(replicas[2].message(sender, message));
            }
        }
    }
    assert!(pieces > 3, "{pieces} chunks");
    let taken = inner(&replicas[2]).value();
    assert_eq!((taken.len(), taken.twice), (201, 0), "the state at the first chunk request");
    gossip_round(&mut replicas);
    assert_eq!(inner(&replicas[2]).value().len() as u64, 200 + extra);
}

#[test]
fn a_snapshot_that_is_taken_again_does_not_continue_the_first() {
    let transfer = |effects: Vec<_>| {
        effects.into_iter().find_map(|effect: Effect<_, _, _>| match effect {
            Effect::Send {
                to,
                message: message @ (Message::RequestSnapshotChunk { .. } | Message::SnapshotChunk(_)),
            } => Some((to, message)),
            _ => None,
        })
    };
    let mut replicas = three(Ack::Fsync);
    replicas[2].host.disk.borrow_mut().clear();
    let (source, wants_head) = transfer(reboot(&mut replicas[2])).unwrap();
    let sender = source.0 as usize - 1;
    let (_, head) = transfer(replicas[sender].message(PeerId(3), wants_head.clone())).unwrap();
    let (_, wants_parts) = transfer(replicas[2].message(source, head)).unwrap();
    assert!(transfer(replicas[sender].message(PeerId(3), wants_parts.clone())).is_some());

    replicas[sender].message(FRONT, calls(&Timestamp::new(), vec![update(id(1, 1), 100)]));
    reboot(&mut replicas[sender]);
    assert!(transfer(replicas[sender].message(PeerId(3), wants_head)).is_some());
    assert!(transfer(replicas[sender].message(PeerId(3), wants_parts)).is_none());
}

/// Returns the replica from which this one requests a snapshot.
fn asked(replica: &Replica) -> PeerId {
    inner(replica).recovery.as_ref().and_then(|recovery| recovery.source()).unwrap_or(PeerId(1))
}

fn hlc() -> HlcTimestamp {
    HlcTimestamp { time: 1, call: id(1, 1) }
}

#[test]
fn an_undecodable_disk_puts_the_replica_into_recovery() {
    let slice = [&b"state/"[..], &1_u64.to_be_bytes(), &0_u32.to_be_bytes()].concat();
    for key in [&b"meta"[..], b"life", b"log/abc", &slice, b"floor"] {
        let mut replica = replica(2, Ack::Fsync);
        write(&mut replica, 1);
        tick(&mut replica, Duration::from_secs(6));
        save(&mut replica);
        replica.host.disk.borrow_mut().insert((PeerId(2), key.to_vec()), vec![0xff; 9]);
        reboot(&mut replica);
        assert!(inner(&replica).is_recovering(), "{key:?}");
        replica.request(Request::Gossip);
    }
}

/// The replica must refuse calls until its new incarnation is committed, because a barrier could exclude it.
#[test]
fn a_wiped_replica_stays_in_recovery_until_readmission_commits() {
    let mut replicas = three(Ack::Fsync);
    make_primary(&mut replicas, 1);
    replicas[0].host.disk.borrow_mut().clear();
    let effects = reboot(&mut replicas[0]);
    deliver(&mut replicas, 0, effects);
    advance_time(&mut replicas, Duration::from_secs(3));
    let request_join =
        replicas[0].timer(crate::Timer::Replica(super::super::Timer::Consensus(raft::Timer::ElectionTimeout)));
    let known = inner(&replicas[1]).consensus.raft.last_index();
    // The replica receives the Raft entry but does not learn that it is committed.
    let (mut open, mut late) = (VecDeque::from([(0, request_join)]), Vec::new());
    while let Some((from, effects)) = open.pop_front() {
        for effect in effects {
            let Effect::Send { to: PeerId(to @ 1..=3), message } = effect else { continue };
            let decided = |body: &raft::Body<_>| match body {
                raft::Body::AppendEntries { commit, .. } => *commit,
                _ => 0,
            };
            if to == 1 && matches!(&message, Message::Consensus(message) if decided(&message.body) > known + 1) {
                late.push(message);
                continue;
            }
            let sender = replicas[from].me;
            open.push_back((to as usize - 1, replicas[to as usize - 1].message(sender, message)));
        }
    }
    gossip_round(&mut replicas);
    assert_eq!(inner(&replicas[0]).consensus.raft.role(), raft::Role::Follower);
    assert!(inner(&replicas[0]).is_recovering());
    for message in late {
        let effects = replicas[0].message(PeerId(2), message);
        deliver(&mut replicas, 0, effects);
    }
    assert!(!inner(&replicas[0]).is_recovering());
}
