//! Tests of suspicion, refutation and stale updates.

use super::*;

#[test]
fn an_unrefuted_suspicion_becomes_a_failure() {
    let mut peer = member(&[2, 3, 4, 5, 6], quiet_config());
    let effects = peer.message(PeerId(2), gossip(&[suspect(3, 0, 2)]));
    assert_eq!(reported(&effects), [Indication::Suspected { peer: PeerId(3) }]);
    let timer = Timer::Suspicion { peer: PeerId(3), incarnation: 0 };
    let [(longest, set)] = timers(&effects)[..] else { panic!("{effects:?}") };
    // The initial timeout: suspicion_max (6) · suspicion_factor (3) · log2(6 members + 1) periods.
    assert!(set == timer && (50.53..50.54).contains(&longest.as_secs_f64()), "{longest:?}");
    peer.now = peer.now + Duration::from_secs(50);
    assert!(reported(&peer.timer(timer)).is_empty(), "too early");
    peer.now = peer.now + Duration::from_secs(1);
    assert_eq!(reported(&peer.timer(timer)), [Indication::Failed { peer: PeerId(3) }]);
    assert_eq!((peer.state.is_alive(PeerId(3)), peer.state.count()), (false, 4));
    assert!(
        reported(&peer.message(PeerId(2), gossip(&[suspect(3, 0, 4), alive(3, 0)]))).is_empty(),
        "the updates are stale"
    );
    assert_eq!(reported(&peer.message(PeerId(2), gossip(&[alive(3, 1)]))), [Indication::Joined { peer: PeerId(3) }]);
}

#[test]
fn a_refutation_cancels_the_suspicion() {
    let mut peer = member(&[2, 3], quiet_config());
    peer.message(PeerId(2), gossip(&[suspect(3, 0, 2)]));
    assert_eq!(reported(&peer.message(PeerId(2), gossip(&[alive(3, 1)]))), [Indication::Alive { peer: PeerId(3) }]);
    peer.now = peer.now + Duration::from_secs(99);
    assert!(reported(&peer.timer(Timer::Suspicion { peer: PeerId(3), incarnation: 0 })).is_empty());
    assert!(
        reported(&peer.message(PeerId(2), gossip(&[suspect(3, 0, 2)]))).is_empty(),
        "the suspicion is of an earlier incarnation"
    );
    assert!(peer.state.is_alive(PeerId(3)));
}

#[test]
fn confirmations_shorten_the_suspicion_timeout() {
    let mut peer = member(&[2, 3, 4, 5, 6], quiet_config());
    peer.message(PeerId(2), gossip(&[suspect(3, 0, 2)]));
    let timer = Timer::Suspicion { peer: PeerId(3), incarnation: 0 };
    assert!(timers(&peer.message(PeerId(4), gossip(&[suspect(3, 0, 2)]))).is_empty(), "the same one");
    let effects = peer.message(PeerId(4), gossip(&[suspect(3, 0, 4)]));
    let [(less, set)] = timers(&effects)[..] else { panic!("{effects:?}") };
    assert!(set == timer && (29.4..29.5).contains(&less.as_secs_f64()), "half of the way from 50.5 to 8.4: {less:?}");
    assert_eq!(peer.state.rumors.take(1, 9), [suspect(3, 0, 4)]);
    for by in [5, 6] {
        peer.message(PeerId(by), gossip(&[suspect(3, 0, by)]));
    }
    peer.now = peer.now + Duration::from_secs(9);
    assert_eq!(reported(&peer.timer(timer)), [Indication::Failed { peer: PeerId(3) }], "four suspect it");
}

#[test]
fn refutation_increments_the_incarnation() {
    let mut peer = member(&[2, 3], quiet_config());
    let effects = peer.message(PeerId(2), Message { body: Body::Ping { number: 4 }, ..gossip(&[suspect(1, 0, 3)]) });
    let [(2, answer)] = &sent(&effects)[..] else { panic!("{effects:?}") };
    assert_eq!((answer.body, answer.incarnation), (Body::Ack { number: 4, of: PeerId(1) }, Some(1)));
    assert!(answer.updates.contains(&alive(1, 1)));
    assert_eq!(peer.state.health(), 1, "a refutation raises the health score");
    peer.message(PeerId(2), gossip(&[suspect(1, 0, 3)]));
    assert_eq!(peer.state.incarnation(), 1, "the suspicion was already refuted");
    peer.message(PeerId(2), gossip(&[failed(1, 6)]));
    assert_eq!(peer.state.incarnation(), 7);
    misbehaves(&mut peer, 2, gossip(&[failed(1, u32::MAX)]));
    assert_eq!(peer.state.incarnation(), 7);
    let reboot = |peer: &mut TestMember| {
        peer.state = Membership::default();
        peer.start();
        peer.state.incarnation()
    };
    assert_eq!([reboot(&mut peer), reboot(&mut peer)], [8, 9], "each restart raises the incarnation number");
}

#[test]
fn updates_that_mark_the_receiver_suspect_or_failed_are_piggybacked_first() {
    let mut peer = member(&[2, 3, 4], Config { piggyback: 1, ..quiet_config() });
    let mut plain = member(&[2, 3, 4], Config { piggyback: 1, lifeguard: Lifeguard::NONE, ..quiet_config() });
    let piggybacked = |peer: &mut TestMember, from| {
        let effects = peer.message(PeerId(from), plain_message(Body::Ping { number: 1 }));
        sent(&effects).pop().unwrap().1.updates
    };
    for one in [&mut peer, &mut plain] {
        one.message(PeerId(2), gossip(&[suspect(3, 0, 2)]));
        one.message(PeerId(2), gossip(&[alive(9, 0)]));
        one.message(PeerId(2), gossip(&[failed(4, 0)]));
        one.message(PeerId(2), gossip(&[alive(8, 0)]));
    }
    assert_eq!(piggybacked(&mut peer, 3), [suspect(3, 0, 2)], "the buddy system");
    assert_eq!(piggybacked(&mut plain, 3), [alive(8, 0)], "without the buddy system, the newest update goes first");
    assert_eq!(piggybacked(&mut plain, 4), [failed(4, 0)], "a failed member is always notified");
    // A failed member is also notified after an ack, which normally gets no reply.
    let effects = peer.message(PeerId(4), plain_message(Body::Ack { number: 99, of: PeerId(4) }));
    assert_eq!(bodies(&effects), [(4, Body::Gossip)]);
}

#[test]
fn a_failed_member_is_eventually_forgotten() {
    let mut peer = member(&[2, 3], Config { remember: Duration::from_secs(60), ..quiet_config() });
    peer.message(PeerId(2), gossip(&[failed(3, 0)]));
    let epoch = peer.state.epoch;
    peer.now = peer.now + Duration::from_secs(59);
    peer.timer(Timer::Period(epoch));
    assert!(peer.state.member_state(PeerId(3)).is_some());
    peer.now = peer.now + Duration::from_secs(2);
    peer.timer(Timer::Period(epoch));
    assert_eq!(peer.state.member_state(PeerId(3)), None);
}

#[test]
fn a_full_table_admits_no_new_members() {
    let mut peer = member(&[2, 3], Config { members_max: 4, ..quiet_config() });
    let newcomers: Vec<MembershipUpdate> = (10..40).map(|other| alive(other, 0)).collect();
    let effects = peer.message(PeerId(2), gossip(&newcomers));
    assert_eq!((peer.state.count(), reported(&effects).len()), (4, 2));
    assert!(peer.state.is_alive(PeerId(3)), "existing members are kept");
}
