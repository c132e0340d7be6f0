//! Voting, leader election and changes of leader.

use super::*;

fn request_vote(term: u64, is_pre_vote: bool, is_transfer: bool) -> Message<u64> {
    let body = Body::RequestVote { is_pre_vote, is_transfer, last_index: 9, last_term: 9 };
    Message { incarnation: 0, term, body }
}

/// Drains the sent messages and returns the RequestVote responses, as (receiver, granted).
fn vote_responses(group: &mut Group) -> Vec<(u64, bool)> {
    let in_flight = std::mem::take(&mut group.in_flight);
    let votes = in_flight.into_iter().filter_map(|(_, to, message)| match message.body {
        Body::RequestVoteResponse { granted, .. } => Some((to, granted)),
        _ => None,
    });
    votes.collect()
}

#[test]
fn leader_election_requires_a_quorum() {
    let mut group = Group::with_leader(5);
    let leader = Some(member(1, 0));
    for peer in 1..=5 {
        assert_eq!((group.raft(peer).leader(), group.raft(peer).term()), (leader, 1), "peer {peer}");
        assert!(group.indications.contains(&(peer, Indication::LeaderIs { member: leader, term: 1 })), "peer {peer}");
    }
    group.isolated = BTreeSet::from([1, 2, 3]);
    group.elect(4);
    assert_eq!((group.raft(4).role(), group.raft(4).term()), (Role::Candidate, 1), "two of five");
    group.isolated = BTreeSet::from([1]);
    group.elect(4);
    assert_eq!((group.raft(4).role(), group.raft(4).term()), (Role::Leader, 2));
    group.isolated.clear();
    group.heartbeat(4);
    assert_eq!((group.raft(1).role(), group.raft(1).leader()), (Role::Follower, Some(member(4, 0))));
}

#[test]
fn pre_vote_prevents_disruption_by_a_rejoining_member() {
    let mut group = Group::with_leader(3);
    group.isolated.insert(3);
    for _ in 0..5 {
        group.elect(3);
        group.heartbeat(1);
    }
    assert_eq!(
        (group.raft(3).role(), group.raft(3).term()),
        (Role::Candidate, 1),
        "PreVote does not increment the term"
    );
    group.isolated.clear();
    group.timer(3, Timer::ElectionTimeout);
    group.deliver();
    group.heartbeat(1);
    assert_eq!((group.raft(1).role(), group.raft(3).role(), group.raft(1).term()), (Role::Leader, Role::Follower, 1));
}

#[test]
fn only_leadership_transfer_overrides_leader_stickiness() {
    let mut group = Group::with_leader(3);
    group.receive(3, 2, request_vote(7, false, false));
    assert_eq!((vote_responses(&mut group), group.raft(2).term()), (vec![(3, false)], 1), "the term is ignored too");
    group.receive(3, 1, request_vote(7, false, false));
    assert_eq!((vote_responses(&mut group), group.raft(1).role()), (vec![(3, false)], Role::Leader));
    group.receive(3, 2, request_vote(7, false, true));
    assert_eq!((vote_responses(&mut group), group.raft(2).term()), (vec![(3, true)], 7));
    group.wait(TIMEOUT * 2);
    group.receive(1, 2, request_vote(8, true, false));
    assert_eq!(
        (vote_responses(&mut group), group.raft(2).voted_for()),
        (vec![(1, true)], None),
        "a pre-vote is not recorded as a vote"
    );
}

#[test]
fn a_voter_votes_once_per_term_even_across_a_crash() {
    for flaw in [None, Some(InjectedBug::ForgetsVotes)] {
        let mut group = Group::bootstrapped(3);
        group.peer(1).config.flaw = flaw;
        group.wait(TIMEOUT);
        group.receive(2, 1, request_vote(7, false, false));
        assert_eq!(vote_responses(&mut group), [(2, true)]);
        group.boot(1);
        group.wait(TIMEOUT);
        group.receive(3, 1, request_vote(7, false, false));
        assert_eq!(vote_responses(&mut group), [(3, flaw.is_some())], "only the bug allows a second vote: {flaw:?}");
        group.receive(2, 1, request_vote(7, false, false));
        assert_eq!(vote_responses(&mut group), [(2, flaw.is_none())]);
    }
}

#[test]
fn a_candidate_with_an_outdated_log_is_not_elected() {
    let mut group = Group::with_leader(3);
    group.isolated.insert(3);
    group.propose(1, [5]);
    group.isolated = BTreeSet::from([1]);
    group.elect(3);
    assert_eq!((group.raft(3).role(), group.raft(3).term()), (Role::Candidate, 1));
    group.elect(2);
    assert_eq!((group.raft(2).role(), group.raft(2).term()), (Role::Leader, 2));
}

#[test]
fn a_leader_without_a_quorum_steps_down() {
    let mut group = Group::with_leader(3);
    assert_eq!(group.raft(1).majority_heard_at(), Some(group.peer(1).now));
    group.isolated = BTreeSet::from([2, 3]);
    group.request(1, Request::Confirm { id: 4 });
    group.wait(TIMEOUT);
    group.heartbeat(1);
    assert_eq!(group.raft(1).role(), Role::Leader);
    group.wait(TIMEOUT * 2);
    group.heartbeat(1);
    assert_eq!((group.raft(1).role(), group.raft(1).majority_heard_at()), (Role::Follower, None));
    let reports = group.reports(1);
    assert!(reports.contains(&Indication::Unconfirmed { id: 4, leader: None }), "{reports:?}");
}

#[test]
fn leadership_transfer_waits_for_the_target_to_catch_up() {
    let mut group = Group::with_leader(3);
    group.isolated.insert(2);
    group.propose(1, [5]);
    group.request(1, Request::HandOver { to: PeerId(2) });
    group.deliver();
    assert_eq!(group.raft(1).role(), Role::Leader, "it lacks an entry");
    group.isolated.clear();
    group.heartbeat(1);
    group.deliver();
    assert_eq!((group.raft(2).role(), group.raft(2).term(), group.raft(1).role()), (Role::Leader, 2, Role::Follower));
    group.receive(3, 1, Message { incarnation: 0, term: 2, body: Body::TimeoutNow });
    assert_eq!(group.raft(1).role(), Role::Follower, "only the leader may send TimeoutNow");
}

#[test]
fn the_term_does_not_overflow() {
    let mut group = Group::bootstrapped(3);
    group.wait(TIMEOUT);
    group.receive(2, 1, request_vote(u64::MAX, false, false));
    group.elect(1);
    assert_eq!(group.raft(1).term(), u64::MAX);
}
