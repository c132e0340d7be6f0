//! Tests of the rollback guard: a member's disk is replaced with an earlier copy.

use super::*;

/// Commits command 7 at members 1 and 2 only, and rolls member 2 back to before that. Member 3 then campaigns while
/// member 1 is unreachable.
fn election_after_a_rollback(guarded: bool) -> Group {
    let mut group = Group::with_leader(3);
    let copy = group.peer(2).host.disk.borrow().clone();
    group.isolated.insert(3);
    group.propose(1, [7]);
    assert_eq!(group.committed(1).len(), 1);
    *group.peer(2).host.disk.borrow_mut() = copy;
    group.isolated = [1].into();
    group.indications.retain(|(peer, _)| *peer != 2);
    group.boot(2);
    if guarded {
        // Write the marker that a member persists when the runtime reports a rollback.
        group.peer(2).host.disk.borrow_mut().insert((PeerId(2), b"rolled back".to_vec()), Vec::new());
        let effects = group.peer(2).activate(Raft::guard_against_rollback);
        group.take(2, effects);
    }
    (0..3).for_each(|_| group.elect(3));
    group
}

#[test]
fn an_unguarded_disk_rollback_violates_leader_completeness() {
    let group = election_after_a_rollback(false);
    assert!(group.raft(3).role() == Role::Leader && group.committed(3).is_empty());
}

#[test]
fn the_rollback_guard_preserves_committed_entries() {
    let mut group = election_after_a_rollback(true);
    assert_ne!(group.raft(3).role(), Role::Leader);
    group.isolated.clear();
    for _ in 0..3 {
        [2, 3, 1].into_iter().for_each(|peer| group.elect(peer));
        (1..=3).for_each(|peer| group.heartbeat(peer));
    }
    for peer in [2, 3] {
        assert_eq!(group.committed(peer), group.committed(1));
    }
}
