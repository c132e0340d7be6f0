//! Log replication: commitment, conflicting entries and their repair.

use super::*;

fn append(term: u64, prev: (u64, u64), commit: u64, terms: &[u64]) -> Message<u64> {
    let entries = terms.iter().map(|&term| Entry { term, payload: Payload::Command(term * 100) }).collect();
    let body = Body::AppendEntries { round: 1, prev_index: prev.0, prev_term: prev.1, commit, entries };
    Message { incarnation: 0, term, body }
}

fn answer(group: &mut Group) -> Option<Body<u64>> {
    group.in_flight.drain(..).next_back().map(|(_, _, message)| message.body)
}

#[test]
fn all_members_commit_commands_in_order() {
    let mut group = Group::with_leader(3);
    group.propose(1, [7, 8, 9]);
    group.heartbeat(1);
    for peer in 1..=3 {
        // Entry 1 is the bootstrap configuration, and entry 2 the leader's no-op.
        assert_eq!(group.committed(peer), [(3, 7), (4, 8), (5, 9)], "peer {peer}");
    }
    group.request(2, Request::Propose(10));
    let refused = Indication::NotLeader { leader: Some(PeerId(1)), command: 10 };
    assert_eq!(group.reports(2).last(), Some(&refused));
}

#[test]
fn nothing_is_committed_without_a_majority() {
    let mut group = Group::with_leader(3);
    group.isolated = BTreeSet::from([2, 3]);
    group.propose(1, [7]);
    group.heartbeat(1);
    assert_eq!((group.committed(1), group.raft(1).last_index(), group.raft(1).commit()), (vec![], 3, 2));
    group.isolated.clear();
    group.heartbeat(1);
    assert_eq!(group.committed(1), [(3, 7)]);
}

#[test]
fn a_follower_overwrites_entries_that_conflict_with_the_leader() {
    let mut group = Group::with_leader(3);
    group.isolated = BTreeSet::from([2, 3]);
    group.propose(1, 0..20);
    group.isolated = BTreeSet::from([1]);
    group.elect(2);
    group.propose(2, [50, 51]);
    group.isolated.clear();
    group.heartbeat(2);
    group.heartbeat(2);
    assert_eq!(group.committed(1), [(4, 50), (5, 51)]);
    assert_eq!((group.raft(1).last_index(), group.raft(1).term_at(3)), (5, Some(2)));
    // The truncated entries do not return after a restart.
    group.boot(1);
    assert_eq!((group.raft(1).last_index(), group.raft(1).entry(4)), (5, group.raft(2).entry(4)));
}

#[test]
fn finding_the_match_index_takes_one_probe_per_term() {
    let mut group = Group::bootstrapped(3);
    group.receive(2, 1, append(1, (1, 0), 0, &[1, 1, 1, 1]));
    group.receive(3, 1, append(3, (5, 1), 0, &[2, 2, 3]));
    group.in_flight.clear();
    group.receive(2, 1, append(4, (20, 4), 0, &[]));
    assert!(matches!(
        answer(&mut group),
        Some(Body::AppendRejected { prev_index: 20, hint_index: 8, hint_term: 3, .. })
    ));
    group.receive(2, 1, append(4, (8, 2), 0, &[]));
    assert!(matches!(answer(&mut group), Some(Body::AppendRejected { hint_index: 7, hint_term: 2, .. })));
    group.receive(2, 1, append(4, (7, 1), 0, &[]));
    assert!(matches!(answer(&mut group), Some(Body::AppendRejected { hint_index: 5, hint_term: 1, .. })));
    group.receive(2, 1, append(4, (5, 1), 6, &[4]));
    assert!(matches!(answer(&mut group), Some(Body::AppendAccepted { index: 6, .. })));
    assert_eq!((group.raft(1).last_index(), group.raft(1).commit()), (6, 6));
}

#[test]
fn duplicated_delayed_and_reordered_messages_are_harmless() {
    let mut group = Group::with_leader(3);
    (0..40).for_each(|command| group.request(1, Request::Propose(command)));
    let mut rng = rumormill_core::Rng::new(7);
    for _ in 0..400 {
        let mut in_flight: Vec<_> = group.in_flight.drain(..).collect();
        rng.shuffle(&mut in_flight);
        for (from, to, message) in in_flight {
            if rng.chance(0.2) {
                group.in_flight.push_back((from, to, message.clone()));
            }
            group.receive(from, to, message);
        }
    }
    group.in_flight.clear();
    group.heartbeat(1);
    group.heartbeat(1);
    let expected: Vec<(u64, u64)> = (0..40).map(|command| (command + 3, command)).collect();
    (1..=3).for_each(|peer| assert_eq!(group.committed(peer), expected, "peer {peer}"));
}

#[test]
fn protocol_violations_are_reported_and_leave_the_log_unchanged() {
    let faults = [
        (append(1, (1, 0), 0, &[1]), "a second leader in one term"),
        (append(5, (3, 1), 0, &[4, 2]), "entries whose terms decrease or exceed the leader's"),
        (append(5, (3, 1), 0, &[6]), "entries whose terms decrease or exceed the leader's"),
        (append(5, (u64::MAX, 1), 0, &[5]), "entries beyond the maximum log index"),
        (append(5, (1, 0), 0, &[5]), "an entry that conflicts with a committed one"),
    ];
    for (message, why) in faults {
        let mut group = Group::with_leader(3);
        group.propose(1, [7]);
        group.heartbeat(1);
        group.receive(3, 2, message);
        assert_eq!(group.reports(2).last(), Some(&Indication::Misbehaved { peer: PeerId(3), why }));
        assert_eq!((group.raft(2).commit(), group.raft(2).last_index()), (3, 3));
    }
    let mut group = Group::with_leader(3);
    let claim = Body::AppendAccepted { round: 0, index: 99 };
    group.receive(2, 1, Message { incarnation: 0, term: 1, body: claim });
    assert!(matches!(group.reports(1).last(), Some(Indication::Misbehaved { peer: PeerId(2), .. })));
}

#[test]
fn a_leader_enforces_backlog_and_command_size_limits() {
    let mut group = Group::with_leader(3);
    group.peer(1).config.uncommitted_max = 4;
    group.isolated = BTreeSet::from([2, 3]);
    group.propose(1, 0..5);
    assert_eq!(group.reports(1).last(), Some(&Indication::Refused { why: Refusal::Busy, command: 4 }));
    group.isolated.clear();
    group.heartbeat(1);
    group.peer(1).config.batch_bytes = 2;
    group.propose(1, [1_000_000]);
    assert_eq!(group.reports(1).last(), Some(&Indication::Refused { why: Refusal::TooLong, command: 1_000_000 }));
}

#[test]
fn read_index_waits_for_a_heartbeat_round_started_after_the_request() {
    let mut group = Group::with_leader(3);
    group.propose(1, [7]);
    group.request(1, Request::Confirm { id: 1 });
    let round: Vec<_> = group.in_flight.drain(..).collect();
    group.request(1, Request::Confirm { id: 2 });
    assert!(
        group.in_flight.is_empty()
            && group.reports(1).iter().all(|report| !matches!(report, Indication::Confirmed { .. }))
    );
    group.in_flight.extend(round);
    group.deliver();
    let confirmed = [1, 2].map(|id| Indication::Confirmed { id, index: 3 });
    assert_eq!(group.reports(1), confirmed, "the second read needs its own heartbeat round");
    group.request(2, Request::Confirm { id: 3 });
    assert_eq!(group.reports(2), [Indication::Unconfirmed { id: 3, leader: Some(PeerId(1)) }]);
}
