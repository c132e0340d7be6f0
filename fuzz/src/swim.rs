//! Fuzzes the decoding and handling of membership messages under both the probe and heartbeat failure detectors.

use rumormill_core::testing::{Effect, EffectOf, TestPeer};
use rumormill_core::{Duration, Instant, PeerId, Wire};
use rumormill_membership_protocol::Membership;
use rumormill_membership_protocol::{Config, Detector, Indication, Message, PhiConfig, Request, Timer};

type Member = TestPeer<Membership>;

/// Delivers the input as a message to a member with each failure detector.
///
/// # Panics
/// When a decoded message does not round-trip, handling it panics, or it makes a member list itself.
pub fn swim(bytes: &[u8]) {
    let Ok(message) = Message::decode(bytes) else { return };
    message.mentions(&mut |_| {});
    let encoded = encode(&message);
    assert_eq!(message.measure().bytes as usize, encoded.len());
    match Message::decode(&encoded) {
        Ok(again) => assert_eq!(again, message),
        Err(error) => panic!("{message:?} does not decode from {encoded:02x?}: {error}"),
    }
    for detector in detectors() {
        let mut member = member(1, detector, &[2, 3]);
        let mut timers = Vec::new();
        for from in [2, 3, 9] {
            let effects = member.message(PeerId(from), message.clone());
            let is_new = |effect: &&EffectOf<Membership>| matches!(effect, Effect::Indicate(Indication::Joined { .. }));
            assert!(effects.iter().filter(is_new).count() <= message.updates.len() + 2, "{effects:?}");
            timers.extend(effects.iter().filter_map(timer));
            member.now = member.now + Duration::from_secs(20);
        }
        timers.extend([Timer::Period(1), Timer::Watch(1), Timer::Sync(1), Timer::Reconnect(1)]);
        for timer in timers {
            member.timer(timer);
        }
        assert!(!member.state.is_alive(PeerId(1)), "it lists itself");
    }
}

/// Returns the seed corpus: join, direct and indirect ping, suspicion, refutation, sync and leave messages.
#[must_use]
pub fn samples() -> Vec<Vec<u8>> {
    let mut samples = Vec::new();
    for detector in detectors() {
        let mut members: Vec<Member> = (1..=4).map(|peer| member(peer, detector, &[])).collect();
        for peer in 2..=4 {
            let contacts = vec![PeerId(1)];
            let effects = members[peer as usize - 1].request(Request::Join { contacts });
            deliver(&mut members, peer, effects, &mut samples);
        }
        for round in 0..12 {
            for peer in 1..=4 {
                members[peer as usize - 1].now = PERIOD_BEGINS + Duration::from_secs(round);
                // Peer 4 is partitioned from round 5 on.
                for timer in [Timer::Period(1), Timer::Watch(1), Timer::Sync(1), Timer::Reconnect(1)] {
                    let effects = members[peer as usize - 1].timer(timer);
                    let heard = if round > 4 && peer == 4 { Vec::new() } else { effects };
                    deliver(&mut members, peer, heard, &mut samples);
                }
                let number = round as u32 + 1;
                let effects = members[peer as usize - 1].timer(Timer::Unanswered(number));
                deliver(&mut members, peer, effects, &mut samples);
            }
        }
        let effects = members[1].request(Request::Leave);
        deliver(&mut members, 2, effects, &mut samples);
    }
    samples.sort();
    samples.dedup();
    // Sorting groups similar messages, so about 60 evenly spaced samples cover every message kind.
    let step = samples.len().div_ceil(60).max(1);
    samples.into_iter().rev().step_by(step).collect()
}

const PERIOD_BEGINS: Instant = Instant::from_nanos(1_000_000_000);

fn detectors() -> [Detector; 2] {
    [Detector::Probes, Detector::Heartbeats { watchers: 2, phi: PhiConfig::default() }]
}

/// Returns a started member that has received a join from each of `others`. Peer 1 bootstraps the group.
fn member(peer: u64, detector: Detector, others: &[u64]) -> Member {
    let config = Config { detector, ..Config::default() };
    let mut member = TestPeer::new(Membership::default(), config, PeerId(peer), &[]);
    member.start();
    if peer == 1 {
        member.request(Request::Join { contacts: Vec::new() });
    }
    for &other in others {
        let hello = rumormill_membership_protocol::Body::Join;
        member.message(PeerId(other), Message { incarnation: Some(0), body: hello, updates: Vec::new() });
    }
    member
}

fn timer(effect: &EffectOf<Membership>) -> Option<Timer> {
    match effect {
        Effect::SetTimer { timer, .. } => Some(*timer),
        _ => None,
    }
}

/// Delivers messages until none is left. From round 5 on, messages to peer 4 are dropped.
fn deliver(members: &mut [Member], from: u64, effects: Vec<EffectOf<Membership>>, encodings: &mut Vec<Vec<u8>>) {
    let late = PERIOD_BEGINS + Duration::from_secs(5);
    let mut open = vec![(from, effects)];
    while let Some((from, effects)) = open.pop() {
        for effect in effects {
            let Effect::Send { to, message } = effect else { continue };
            encodings.push(encode(&message));
            let Some(receiver) = members.get_mut(to.0 as usize - 1) else { continue };
            if to.0 != 4 || receiver.now < late {
                open.push((to.0, receiver.message(PeerId(from), message)));
            }
        }
    }
}

fn encode(message: &Message) -> Vec<u8> {
    let mut bytes = Vec::new();
    message.encode(&mut bytes);
    bytes
}
