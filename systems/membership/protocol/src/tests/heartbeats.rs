//! Tests of the heartbeat failure detector.

use super::*;

fn watching(others: &[u64]) -> TestMember {
    let detector = Detector::Heartbeats { watchers: 2, phi: PhiConfig::default() };
    member(others, Config { detector, ..quiet_config() })
}

fn watch(peer: &mut TestMember) -> Vec<Indication> {
    let epoch = peer.state.epoch;
    reported(&peer.timer(Timer::Watch(epoch)))
}

#[test]
fn heartbeats_are_redirected_when_the_successors_change() {
    let mut peer = watching(&[3, 5, 7]);
    let epoch = peer.state.epoch;
    let beat = |again| Body::Heartbeat { again };
    let beats = |peer: &mut TestMember| {
        let mut sent = bodies(&peer.timer(Timer::Period(epoch)));
        assert!(matches!(sent.pop(), Some((_, Body::Gossip))), "to a random one");
        sent
    };
    assert_eq!(beats(&mut peer), [(3, beat(true)), (5, beat(true))]);
    peer.message(PeerId(3), gossip(&[alive(2, 0)]));
    assert_eq!(beats(&mut peer), [(5, beat(false)), (2, beat(true)), (3, beat(true))]);
}

#[test]
fn a_predecessor_is_suspected_when_its_heartbeats_stop() {
    let mut peer = watching(&[3, 5, 7]);
    assert!(watch(&mut peer).is_empty());
    for _ in 0..40 {
        peer.now = peer.now + Duration::from_secs(1);
        for other in [5, 7] {
            peer.message(PeerId(other), plain_message(Body::Heartbeat { again: true }));
        }
        assert!(watch(&mut peer).is_empty());
    }
    peer.now = peer.now + Duration::from_secs(1);
    peer.message(PeerId(7), plain_message(Body::Heartbeat { again: true }));
    peer.now = peer.now + Duration::from_millis(900);
    assert_eq!(watch(&mut peer), [Indication::Suspected { peer: PeerId(5) }], "5 and 7 monitor 3");
    assert!(watch(&mut peer).is_empty(), "once");
}

#[test]
fn a_final_heartbeat_starts_a_grace_period() {
    let mut peer = watching(&[3, 5]);
    watch(&mut peer);
    for _ in 0..10 {
        peer.now = peer.now + Duration::from_secs(1);
        for other in [3, 5] {
            peer.message(PeerId(other), plain_message(Body::Heartbeat { again: true }));
        }
    }
    peer.message(PeerId(5), plain_message(Body::Heartbeat { again: false }));
    peer.now = peer.now + Duration::from_secs(3);
    assert_eq!(watch(&mut peer), [Indication::Suspected { peer: PeerId(3) }]);
    peer.now = peer.now + Duration::from_secs(60);
    assert_eq!(watch(&mut peer), [Indication::Suspected { peer: PeerId(5) }], "the grace period has ended");
}
