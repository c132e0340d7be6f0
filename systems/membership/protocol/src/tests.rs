//! Unit tests of a single member.

mod codec;
mod heartbeats;
mod joins;
mod probes;
mod suspicions;

use rumormill_core::testing::{Effect, EffectOf, TestPeer};
use rumormill_core::{Duration, PeerId};

use super::*;

type TestMember = TestPeer<Membership>;

/// Returns a member that has joined but not yet probed, and knows `others` at incarnation 0.
fn member(others: &[u64], config: Config) -> TestMember {
    let mut peer = TestPeer::new(Membership::default(), config, PeerId(1), &[]);
    peer.start();
    peer.request(Request::Join { contacts: others.iter().copied().map(PeerId).take(1).collect() });
    let state: Vec<MembershipUpdate> = others.iter().map(|&other| alive(other, 0)).collect();
    if let Some(&first) = others.first() {
        peer.message(
            PeerId(first),
            Message { incarnation: Some(0), body: Body::State { wants: false }, updates: state },
        );
    }
    assert_eq!((peer.state.stage(), peer.state.count()), (Stage::Inside, others.len()));
    peer
}

/// The default configuration without background synchronization and partition recovery.
fn quiet_config() -> Config {
    Config { sync_every: Duration::ZERO, reconnect_every: Duration::ZERO, ..Config::default() }
}

fn alive(peer: u64, incarnation: u32) -> MembershipUpdate {
    MembershipUpdate::new(PeerId(peer), MemberState::alive(incarnation))
}

fn failed(peer: u64, incarnation: u32) -> MembershipUpdate {
    MembershipUpdate::new(PeerId(peer), MemberState { incarnation, status: Status::Failed })
}

fn suspect(peer: u64, incarnation: u32, by: u64) -> MembershipUpdate {
    MembershipUpdate::suspect(PeerId(peer), incarnation, PeerId(by))
}

fn gossip(updates: &[MembershipUpdate]) -> Message {
    Message { incarnation: Some(0), body: Body::Gossip, updates: updates.to_vec() }
}

fn plain_message(body: Body) -> Message {
    Message { incarnation: Some(0), body, updates: Vec::new() }
}

fn sent(effects: &[EffectOf<Membership>]) -> Vec<(u64, Message)> {
    let sent = effects.iter().filter_map(|effect| match effect {
        Effect::Send { to, message } => Some((to.0, message.clone())),
        _ => None,
    });
    sent.collect()
}

fn bodies(effects: &[EffectOf<Membership>]) -> Vec<(u64, Body)> {
    sent(effects).into_iter().map(|(to, message)| (to, message.body)).collect()
}

fn reported(effects: &[EffectOf<Membership>]) -> Vec<Indication> {
    let reported = effects.iter().filter_map(|effect| match effect {
        Effect::Indicate(indication) => Some(indication.clone()),
        _ => None,
    });
    reported.collect()
}

fn timers(effects: &[EffectOf<Membership>]) -> Vec<(Duration, Timer)> {
    let timers = effects.iter().filter_map(|effect| match effect {
        Effect::SetTimer { after, timer } => Some((*after, *timer)),
        _ => None,
    });
    timers.collect()
}

fn misbehaves(peer: &mut TestMember, from: u64, message: Message) {
    let effects = peer.message(PeerId(from), message.clone());
    let reported = reported(&effects);
    assert!(matches!(reported.as_slice(), [Indication::Misbehaved { .. }]), "{message:?}: {reported:?}");
}
