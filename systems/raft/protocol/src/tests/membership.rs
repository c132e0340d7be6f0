//! Membership changes, and which members count towards a quorum.

use super::*;

/// Restarts a peer with an empty disk, and returns its new incarnation.
fn lose_disk(group: &mut Group, peer: u64) -> Member {
    group.peer(peer).host = Default::default();
    group.boot(peer);
    member(peer, group.raft(peer).incarnation())
}

#[test]
fn a_wiped_peer_is_excluded_from_quorums_until_readmitted() {
    let mut group = Group::with_leader(3);
    group.propose(1, [7]);
    let new = lose_disk(&mut group, 3);
    assert!(new.incarnation != 0 && group.raft(3).role() == Role::Learner);
    group.isolated.insert(2);
    group.propose(1, [8]);
    group.heartbeat(1);
    assert_eq!(group.committed(1), [(3, 7)], "the new incarnation's answers do not count");
    group.wait(TIMEOUT * 2);
    group.timer(3, Timer::ElectionTimeout);
    group.deliver();
    assert_eq!(group.reports(1).last(), Some(&Indication::Knocks { member: new }));
    group.request(1, Request::Change(Change::Add(new)));
    group.deliver();
    assert_eq!(group.raft(1).commit(), 3, "two of the three old ones are needed, and one is cut off");
    group.isolated.clear();
    group.heartbeat(1);
    group.heartbeat(1);
    let members = vec![member(1, 0), member(2, 0), new];
    assert_eq!((group.raft(1).members(), group.raft(3).role()), (members.as_slice(), Role::Follower));
    let steps: Vec<Vec<Member>> = group
        .reports(1)
        .into_iter()
        .filter_map(|report| match report {
            Indication::Members { members, .. } => Some(members),
            _ => None,
        })
        .collect();
    assert_eq!(steps, [vec![member(1, 0), member(2, 0)], members], "one change at a time");
    group.isolated.insert(2);
    group.propose(1, [9]);
    assert_eq!(group.reports(1), [Indication::Committed { index: 7, command: 9 }], "now it counts");
}

#[test]
fn votes_from_unadmitted_incarnations_are_ignored() {
    let mut group = Group::with_leader(3);
    lose_disk(&mut group, 3);
    group.isolated.insert(1);
    group.elect(2);
    assert_eq!((group.raft(2).role(), group.raft(2).term()), (Role::Candidate, 1));
    group.wait(TIMEOUT * 2);
    group.heartbeat(1);
    group.isolated.clear();
    group.elect(2);
    assert_eq!(group.raft(2).role(), Role::Leader, "the old leader stepped down and votes");
}

#[test]
fn incarnation_changes_only_after_disk_loss() {
    let mut group = Group::with_leader(3);
    let new = lose_disk(&mut group, 3);
    group.boot(3);
    assert_eq!(group.raft(3).incarnation(), new.incarnation);
    assert_ne!(lose_disk(&mut group, 3), new);
}

#[test]
fn a_removed_member_sends_no_join_requests() {
    let mut group = Group::with_leader(3);
    group.request(1, Request::Change(Change::Remove(member(3, 0))));
    group.deliver();
    group.heartbeat(1);
    assert_eq!((group.raft(3).role(), group.raft(1).members().len()), (Role::Learner, 2));
    group.boot(3);
    group.elect(3);
    assert_eq!(group.raft(3).role(), Role::Learner);
    assert!(!group.reports(1).iter().any(|report| matches!(report, Indication::Knocks { .. })));
    group.request(1, Request::Change(Change::Add(member(3, 0))));
    group.deliver();
    group.heartbeat(1);
    assert_eq!((group.raft(3).role(), group.raft(1).members().len()), (Role::Follower, 3), "it kept its disk");
}

#[test]
fn a_leader_may_remove_itself() {
    let mut group = Group::with_leader(3);
    group.request(1, Request::Change(Change::Remove(member(1, 0))));
    group.deliver();
    assert_eq!((group.raft(1).role(), group.raft(1).commit()), (Role::Learner, 3));
    group.elect(2);
    group.propose(2, [7]);
    assert_eq!((group.raft(2).members().len(), group.committed(3).last()), (2, Some(&(5, 7))));
}

#[test]
fn invalid_membership_changes_are_refused() {
    let mut group = Group::with_leader(1);
    let mut refused = |change, by| {
        group.request(by, Request::Change(change));
        match group.reports(by).pop() {
            Some(Indication::Unchanged { why, .. }) => why,
            other => panic!("{other:?}"),
        }
    };
    assert_eq!(refused(Change::Remove(member(1, 0)), 1), Refusal::Members);
    assert_eq!(refused(Change::Remove(member(9, 0)), 1), Refusal::NothingToDo);
    assert_eq!(refused(Change::Add(member(1, 0)), 1), Refusal::NothingToDo);
    group.request(1, Request::Change(Change::Add(member(9, 4))));
    group.request(1, Request::Change(Change::Add(member(8, 4))));
    let change = Change::Add(member(8, 4));
    assert_eq!(group.reports(1), [Indication::Unchanged { why: Refusal::ChangeUnderWay, change }]);
    group.wait(TIMEOUT * 11);
    group.heartbeat(1);
    let change = Change::Add(member(9, 4));
    assert_eq!(group.reports(1), [Indication::Unchanged { why: Refusal::NoAnswer, change }]);
    let mut group = Group::with_leader(3);
    group.request(2, Request::Change(Change::Remove(member(3, 0))));
    let change = Change::Remove(member(3, 0));
    assert_eq!(group.reports(2).pop(), Some(Indication::Unchanged { why: Refusal::NotLeader, change }));
}

#[test]
fn bootstrap_is_ignored_by_initialized_or_unlisted_peers() {
    let mut group = Group::bootstrapped(3);
    let before = group.raft(1).clone();
    group.request(1, Request::Found { members: vec![PeerId(1), PeerId(2)] });
    assert_eq!(group.raft(1).members(), before.members());
    let mut group = Group::new(3);
    group.request(3, Request::Found { members: vec![PeerId(1), PeerId(2)] });
    assert_eq!((group.raft(3).role(), group.raft(3).last_index()), (Role::Learner, 0));
}

/// Returns a group whose leader changed after the entry adding peer 4 had been replicated only to peer 4.
fn with_uncommitted_member() -> (Group, Member) {
    let mut group = Group::new(4);
    (1..=3).for_each(|peer| group.request(peer, Request::Found { members: (1..=3).map(PeerId).collect() }));
    group.elect(1);
    group.heartbeat(1);
    let new = member(4, group.raft(4).incarnation());
    group.isolated.extend([2, 3]);
    group.request(1, Request::Change(Change::Add(new)));
    group.deliver();
    (0..2).for_each(|_| group.heartbeat(1));
    assert!(group.raft(4).members().contains(&new) && !group.raft(2).members().contains(&new));
    group.isolated = [1, 4].into();
    group.elect(2);
    group.isolated = [1].into();
    (group, new)
}

#[test]
fn a_member_whose_addition_is_uncommitted_repeats_its_join_request() {
    let (mut group, new) = with_uncommitted_member();
    group.timer(4, Timer::ElectionTimeout);
    group.deliver();
    assert!(group.reports(2).contains(&Indication::Knocks { member: new }));
}

#[test]
fn snapshot_install_does_not_mark_a_pending_member_removed() {
    let (mut group, _) = with_uncommitted_member();
    let metadata = group.raft(2).snapshot_metadata_at(group.raft(2).commit()).unwrap();
    group.request(4, Request::Installed(metadata));
    assert_eq!((group.raft(4).role(), group.raft(4).id.removed), (Role::Learner, false));
}
