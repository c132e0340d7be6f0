//! Tests of direct pings, indirect pings and local health.

use super::*;

/// Starts a period, and returns the target and sequence number of its ping.
fn ping(peer: &mut TestMember) -> (u64, u32) {
    let epoch = peer.state.epoch;
    let effects = peer.timer(Timer::Period(epoch));
    let pings: Vec<_> = bodies(&effects).into_iter().filter(|(_, body)| matches!(body, Body::Ping { .. })).collect();
    let [(target, Body::Ping { number })] = pings.as_slice() else { panic!("{pings:?}") };
    (*target, *number)
}

#[test]
fn each_period_pings_one_member_in_round_robin_order() {
    let mut peer = member(&[2, 3, 4, 5], quiet_config());
    let mut pinged: Vec<u64> = Vec::new();
    for _ in 0..4 {
        let (target, number) = ping(&mut peer);
        peer.message(PeerId(target), plain_message(Body::Ack { number, of: PeerId(target) }));
        pinged.push(target);
    }
    pinged.sort_unstable();
    assert_eq!(pinged, [2, 3, 4, 5]);
    assert_eq!(peer.state.suspects().count(), 0);
}

#[test]
fn an_indirect_ack_completes_the_probe() {
    let mut peer = member(&[2, 3, 4, 5], quiet_config());
    let (target, number) = ping(&mut peer);
    let asked = bodies(&peer.timer(Timer::Unanswered(number)));
    assert_eq!(asked.len(), 3);
    let request = Body::PingReq { number, target: PeerId(target) };
    assert!(asked.iter().all(|(to, body)| *to != target && *body == request), "{asked:?}");
    peer.message(PeerId(asked[0].0), plain_message(Body::Ack { number, of: PeerId(target) }));
    ping(&mut peer);
    assert_eq!((peer.state.suspects().count(), peer.state.health()), (0, 0));
    assert!(bodies(&peer.timer(Timer::Unanswered(number))).is_empty(), "the timer is stale");
}

#[test]
fn an_unanswered_probe_raises_and_disseminates_a_suspicion() {
    let mut peer = member(&[2, 3, 4, 5], quiet_config());
    let (target, number) = ping(&mut peer);
    peer.timer(Timer::Unanswered(number));
    let epoch = peer.state.epoch;
    let effects = peer.timer(Timer::Period(epoch));
    assert_eq!(reported(&effects), [Indication::Suspected { peer: PeerId(target) }]);
    let (_, message) = sent(&effects).pop().unwrap();
    assert!(message.updates.contains(&suspect(target, 0, 1)), "{message:?}");
    assert!(peer.state.is_alive(PeerId(target)), "it may refute it");
}

#[test]
fn acks_that_do_not_match_the_probe_are_ignored() {
    let mut peer = member(&[2, 3, 4, 5], quiet_config());
    let (target, number) = ping(&mut peer);
    let other = if target == 5 { 2 } else { 5 };
    for (from, number, of) in [(target, number + 1, target), (other, number, target), (other, number, other)] {
        peer.message(PeerId(from), plain_message(Body::Ack { number, of: PeerId(of) }));
    }
    ping(&mut peer);
    assert_eq!(peer.state.suspects().collect::<Vec<_>>(), [PeerId(target)]);
}

#[test]
fn probe_timeout_declares_failure_when_suspicion_is_disabled() {
    let mut peer = member(&[2, 3], Config { suspicion: false, ..quiet_config() });
    let (target, _) = ping(&mut peer);
    let epoch = peer.state.epoch;
    assert_eq!(reported(&peer.timer(Timer::Period(epoch))), [Indication::Failed { peer: PeerId(target) }]);
    assert!(!peer.state.is_alive(PeerId(target)));
}

#[test]
fn a_ping_req_is_forwarded_to_the_target_and_its_ack_relayed_back() {
    let mut peer = member(&[2, 3, 4], quiet_config());
    let request = plain_message(Body::PingReq { number: 77, target: PeerId(3) });
    let effects = peer.message(PeerId(2), request.clone());
    let [(3, Body::Ping { number })] = bodies(&effects)[..] else { panic!("{effects:?}") };
    assert_eq!(timers(&effects), [(Duration::from_millis(240), Timer::Relay(number))]);
    assert_eq!(bodies(&peer.timer(Timer::Relay(number))), [(2, Body::Nack { number: 77 })]);
    let effects = peer.message(PeerId(3), plain_message(Body::Ack { number, of: PeerId(3) }));
    assert_eq!(bodies(&effects), [(2, Body::Ack { number: 77, of: PeerId(3) })], "a late ack is forwarded");
    assert!(bodies(&peer.timer(Timer::Relay(number))).is_empty());
    assert_eq!(
        bodies(&peer.message(PeerId(2), plain_message(Body::PingReq { number: 5, target: PeerId(1) }))),
        [(2, Body::Ack { number: 5, of: PeerId(1) })]
    );
    let unknown_target = plain_message(Body::PingReq { number: 6, target: PeerId(99) });
    assert_eq!(
        bodies(&peer.message(PeerId(2), unknown_target)),
        [(2, Body::Nack { number: 6 })],
        "unknown peers are not pinged"
    );
    misbehaves(&mut peer, 2, plain_message(Body::PingReq { number: 7, target: PeerId(2) }));
}

#[test]
fn pending_indirect_pings_are_bounded() {
    let mut peer = member(&[2, 3], quiet_config());
    for number in 0..1_000 {
        peer.message(PeerId(2), plain_message(Body::PingReq { number, target: PeerId(3) }));
    }
    assert_eq!(peer.state.relays.len(), 256);
    peer.now = peer.now + Duration::from_secs(2);
    ping(&mut peer);
    assert!(peer.state.relays.is_empty(), "relays expire after a period");
}

#[test]
fn missed_acks_and_nacks_raise_the_local_health_score() {
    let mut peer = member(&[2, 3, 4, 5], quiet_config());
    let period = |peer: &mut TestMember| {
        let epoch = peer.state.epoch;
        let effects = peer.timer(Timer::Period(epoch));
        timers(&effects).into_iter().find(|(_, timer)| matches!(timer, Timer::Period(_))).unwrap().0
    };
    let (_, number) = ping(&mut peer);
    let asked = bodies(&peer.timer(Timer::Unanswered(number)));
    // One of the three relays sends a nack, twice.
    peer.message(PeerId(asked[0].0), plain_message(Body::Nack { number }));
    peer.message(PeerId(asked[0].0), plain_message(Body::Nack { number }));
    assert_eq!(period(&mut peer), Duration::from_secs(4), "no answer, and two nacks missed");
    assert_eq!(peer.state.health(), 3);
    let mut plain = member(&[2, 3, 4, 5], Config { lifeguard: Lifeguard::NONE, ..quiet_config() });
    let (_, number) = ping(&mut plain);
    plain.timer(Timer::Unanswered(number));
    assert_eq!(period(&mut plain), Duration::from_secs(1));
    let effects = plain.message(PeerId(2), plain_message(Body::PingReq { number: 7, target: PeerId(3) }));
    assert!(timers(&effects).is_empty(), "SWIM has no nacks");
}
