//! Unit tests of a single voter.

use rumormill_core::testing::{Effect, EffectOf, TestPeer};
use rumormill_core::{PeerId, Seat, Value};

use super::*;

fn voter(peerid: u64, peers: u32) -> TestPeer<Election> {
    let parameters = Parameters([("peers".to_string(), Value::Count(peers.into()))].into());
    let config = Election::config(&parameters).unwrap();
    let others: Vec<PeerId> = (1..=u64::from(peers)).filter(|&other| other != peerid).map(PeerId).collect();
    let state = Election::peer(&config, Seat { peerid: peerid as u32, peers });
    TestPeer::new(state, config, PeerId(peerid), &others)
}

fn sent(effects: &[EffectOf<Election>]) -> Vec<(u64, Message)> {
    let sent = effects.iter().filter_map(|effect| match effect {
        Effect::Send { to, message } => Some((to.0, message.clone())),
        _ => None,
    });
    sent.collect()
}

fn vote(term: u64, granted: bool) -> Message {
    Message::RequestVoteResponse { term, granted }
}

#[test]
fn an_elected_leader_steps_down_on_a_higher_term() {
    let mut voter = voter(1, 5);
    voter.start();
    let effects = voter.timer(Timer::ElectionTimeout(1));
    assert_eq!(sent(&effects).len(), 4);
    assert!(effects.contains(&Effect::Observed("entered candidate".into())));
    voter.message(PeerId(2), vote(1, true));
    voter.message(PeerId(2), vote(1, true));
    voter.message(PeerId(3), vote(1, false));
    voter.message(PeerId(4), vote(0, true));
    assert_eq!(voter.state.role(), Role::Candidate, "two of five votes: duplicates do not count");
    let effects = voter.message(PeerId(5), vote(1, true));
    assert!(effects.contains(&Effect::Indicate(Indication::Elected { term: 1 })));
    assert!(effects.contains(&Effect::Progress { target: TARGET, current: 1, goal: 1 }));
    assert_eq!(sent(&effects).len(), 4, "heartbeats go to all peers");
    voter.message(PeerId(3), Message::Heartbeat { term: 2 });
    assert_eq!((voter.state.role(), voter.state.leader()), (Role::Follower, Some(PeerId(3))));
    assert!(sent(&voter.timer(Timer::HeartbeatTimeout(1))).is_empty(), "a deposed leader sends no heartbeats");
}

#[test]
fn a_voter_votes_once_per_term_even_across_a_crash() {
    let mut voter = voter(1, 3);
    voter.start();
    assert_eq!(sent(&voter.message(PeerId(2), Message::RequestVote { term: 7 })), [(2, vote(7, true))]);
    assert_eq!(sent(&voter.message(PeerId(3), Message::RequestVote { term: 7 })), [(3, vote(7, false))]);
    voter.state = Election::default();
    voter.start();
    assert_eq!(voter.state.term(), 7);
    assert_eq!(sent(&voter.message(PeerId(3), Message::RequestVote { term: 7 })), [(3, vote(7, false))]);
    assert_eq!(sent(&voter.message(PeerId(2), Message::RequestVote { term: 7 })), [(2, vote(7, true))], "as before");
}

#[test]
fn a_stale_leader_receives_the_current_term() {
    let mut voter = voter(1, 3);
    voter.start();
    voter.message(PeerId(2), Message::Heartbeat { term: 4 });
    let effects = voter.message(PeerId(3), Message::Heartbeat { term: 3 });
    assert_eq!((sent(&effects), voter.state.leader()), (vec![(3, vote(4, false))], Some(PeerId(2))));
}

#[test]
fn a_second_leader_in_a_term_is_reported_and_the_term_does_not_overflow() {
    let mut voter = voter(1, 1);
    voter.start();
    voter.timer(Timer::ElectionTimeout(1));
    assert_eq!(voter.state.role(), Role::Leader, "alone");
    let effects = voter.message(PeerId(2), Message::Heartbeat { term: 1 });
    assert!(matches!(effects.as_slice(), [Effect::Indicate(Indication::Misbehaved { peer: PeerId(2), .. })]));
    voter.message(PeerId(2), Message::Heartbeat { term: u64::MAX });
    voter.request(Request::Campaign);
    assert_eq!((voter.state.role(), voter.state.term()), (Role::Follower, u64::MAX));
}

#[test]
fn campaign_and_step_down_requests_change_the_role() {
    assert_eq!(Election::request(" campaign "), Some(Request::Campaign));
    assert_eq!(Election::request("step down"), Some(Request::StepDown));
    assert_eq!(Election::request("dance"), None);
    let mut voter = voter(1, 1);
    voter.start();
    voter.request(Request::Campaign);
    assert_eq!(voter.state.role(), Role::Leader);
    voter.request(Request::StepDown);
    assert_eq!((voter.state.role(), voter.state.leader()), (Role::Follower, None));
}
