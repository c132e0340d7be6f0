//! Tests of joining, leaving and full state synchronization.

use super::*;

#[test]
fn a_peer_without_contacts_sends_no_messages() {
    let mut peer = member(&[], quiet_config());
    assert_eq!(peer.state.count(), 0);
    let epoch = peer.state.epoch;
    assert!(sent(&peer.timer(Timer::Period(epoch))).is_empty());
}

#[test]
fn join_is_retried_until_the_full_state_arrives() {
    let mut peer = TestPeer::new(Membership::default(), quiet_config(), PeerId(1), &[]);
    peer.start();
    assert!(peer.message(PeerId(2), plain_message(Body::Ping { number: 1 })).is_empty(), "it was not asked to join");
    let effects = peer.request(Request::Join { contacts: vec![PeerId(2), PeerId(1), PeerId(2)] });
    assert_eq!(bodies(&effects), [(2, Body::Join)]);
    let epoch = peer.state.epoch;
    assert!(bodies(&peer.timer(Timer::Period(epoch))).contains(&(2, Body::Join)), "once more");
    let state = |wants| Message { body: Body::State { wants }, ..gossip(&[alive(2, 3), alive(3, 0), failed(4, 0)]) };
    let effects = peer.message(PeerId(2), state(true));
    let joined: Vec<u64> = reported(&effects)
        .iter()
        .map(|indication| match indication {
            Indication::Joined { peer } => peer.0,
            other => panic!("{other:?}"),
        })
        .collect();
    assert_eq!(joined, [2, 3, 1], "its own join is reported last");
    assert_eq!(peer.state.member_state(PeerId(4)), None, "unknown failed peers are ignored");
    let [(2, answer)] = &sent(&effects)[..] else { panic!("{effects:?}") };
    assert_eq!(answer.body, Body::State { wants: false });
    assert_eq!(answer.updates, [alive(1, 0), alive(2, 3), alive(3, 0)]);
    assert!(sent(&peer.message(PeerId(2), state(false))).is_empty());
}

#[test]
fn large_state_transfers_are_paginated() {
    let mut peer = member(&[2], quiet_config());
    for base in 0..30 {
        let newcomers: Vec<MembershipUpdate> = (0..50).map(|other| alive(100 + base * 50 + other, 0)).collect();
        peer.message(PeerId(2), gossip(&newcomers));
    }
    let pages = sent(&peer.message(PeerId(2), plain_message(Body::Join)));
    let sizes: Vec<usize> = pages.iter().map(|(_, page)| page.updates.len()).collect();
    assert_eq!(sizes, [512, 512, 478]);
    let wants: Vec<Body> = pages.iter().map(|(_, page)| page.body).collect();
    assert_eq!(wants, [false, false, true].map(|wants| Body::State { wants }));
}

#[test]
fn full_state_transfers_are_rate_limited() {
    let mut peer = member(&[2], quiet_config());
    let answered = (0..1_000).filter(|_| !sent(&peer.message(PeerId(2), plain_message(Body::Join))).is_empty()).count();
    assert_eq!(answered, 64);
    let epoch = peer.state.epoch;
    peer.timer(Timer::Period(epoch));
    assert_eq!(sent(&peer.message(PeerId(2), plain_message(Body::Join))).len(), 1, "in the next period");
}

#[test]
fn state_sync_lets_members_refute_false_failure_reports() {
    let mut peer = member(&[2, 3], quiet_config());
    let state = Message { body: Body::State { wants: false }, ..gossip(&[failed(3, 0), failed(9, 0)]) };
    let effects = peer.message(PeerId(2), state);
    assert!(reported(&effects).is_empty(), "the member is alive in this view");
    let [(3, notified)] = &sent(&effects)[..] else { panic!("{effects:?}") };
    assert_eq!((notified.body, &notified.updates[..]), (Body::Gossip, &[failed(3, 0)][..]));
    peer.message(PeerId(3), Message { incarnation: Some(1), ..plain_message(Body::Gossip) });
    let state = Message { body: Body::State { wants: false }, ..gossip(&[failed(3, 0)]) };
    assert!(sent(&peer.message(PeerId(2), state)).is_empty(), "it has refuted that");
}

#[test]
fn a_member_can_rejoin_after_leaving_gracefully() {
    let mut peer = member(&[2, 3, 4, 5, 6, 7], quiet_config());
    let effects = peer.request(Request::Leave);
    assert_eq!(reported(&effects), [Indication::Left { peer: PeerId(1) }]);
    let notified = sent(&effects);
    assert_eq!(notified.len(), 4);
    let left = MembershipUpdate::new(PeerId(1), MemberState { incarnation: 0, status: Status::Left });
    assert!(notified.iter().all(|(_, message)| message.updates == [left] && message.incarnation.is_none()));
    assert_eq!((peer.state.stage(), peer.state.count()), (Stage::Left, 0));
    let effects = peer.message(PeerId(9), plain_message(Body::Ping { number: 3 }));
    assert_eq!(bodies(&effects), [(9, Body::Gossip)], "a ping is answered with the leave");
    assert!(peer.timer(Timer::Period(1)).is_empty() && peer.request(Request::Leave).is_empty());
    peer.request(Request::Join { contacts: vec![PeerId(2)] });
    assert_eq!((peer.state.stage(), peer.state.incarnation()), (Stage::Joining, 1));
}

#[test]
fn a_leave_is_not_reported_as_a_failure() {
    let mut peer = member(&[2, 3], quiet_config());
    let left = MembershipUpdate::new(PeerId(3), MemberState { incarnation: 0, status: Status::Left });
    assert_eq!(reported(&peer.message(PeerId(2), gossip(&[left]))), [Indication::Left { peer: PeerId(3) }]);
    assert!(reported(&peer.message(PeerId(2), gossip(&[failed(3, 0), suspect(3, 0, 2)]))).is_empty());
    assert_eq!(reported(&peer.message(PeerId(3), plain_message(Body::Gossip))), [], "sent before it left");
}

#[test]
fn partition_recovery_contacts_failed_members() {
    let config = Config { reconnect_every: Duration::from_secs(10), ..quiet_config() };
    let mut peer = member(&[2, 3], config);
    let epoch = peer.state.epoch;
    assert!(sent(&peer.timer(Timer::Reconnect(epoch))).is_empty(), "no member has failed");
    peer.message(PeerId(2), gossip(&[failed(3, 0)]));
    let effects = peer.timer(Timer::Reconnect(epoch));
    let [(3, message)] = &sent(&effects)[..] else { panic!("{effects:?}") };
    assert_eq!((message.body, message.updates[0]), (Body::Join, failed(3, 0)), "so that it can refute it");
    let [(after, Timer::Reconnect(_))] = timers(&effects)[..] else { panic!("{effects:?}") };
    assert!((5..=15).contains(&after.as_secs()), "{after:?}");
}
