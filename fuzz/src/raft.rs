//! Fuzzes the decoding and handling of Raft messages, in a follower and in a leader.

use rumormill_core::testing::{Effect, EffectOf, TestPeer};
use rumormill_core::{Duration, Launch, Parameters, PeerId, Protocol, Seat, Value, Wire};
use rumormill_raft_protocol::replicated_log::{Message, Request, Timer};
use rumormill_raft_protocol::{self as raft, ReplicatedLog};

const PEERS: u32 = 3;

/// Delivers the input as a message to followers and to a leader.
///
/// # Panics
/// When a decoded message does not round-trip, or handling it panics.
pub fn raft(bytes: &[u8]) {
    let Ok(message) = Message::decode(bytes) else { return };
    message.mentions(&mut |_| {});
    let encoded = encode(&message);
    assert_eq!(message.measure().bytes as usize, encoded.len());
    match Message::decode(&encoded) {
        Ok(again) => assert_eq!(again, message),
        Err(error) => panic!("{message:?} does not decode from {encoded:02x?}: {error}"),
    }
    let Some((mut members, _)) = group() else { return };
    for member in &mut members {
        for from in [1, 2] {
            member.message(PeerId(from), message.clone());
        }
        member.timer(Timer::Raft(raft::Timer::ElectionTimeout));
        member.timer(Timer::Raft(raft::Timer::HeartbeatTimeout(1)));
        // Check that the member can restart from the disk contents that it wrote.
        let seat = Seat { peerid: member.me.0 as u32, peers: PEERS };
        member.state = ReplicatedLog::peer(&member.config, seat);
        member.start();
    }
}

/// Returns the seed corpus: messages from an election, log replication, a rejoin after disk loss and a snapshot.
#[must_use]
pub fn samples() -> Vec<Vec<u8>> {
    let Some((mut members, mut samples)) = group() else { return Vec::new() };
    // Peer 3 loses its disk, and asks to rejoin.
    if let Some(third) = members.get_mut(2) {
        third.host = Default::default();
        third.state = ReplicatedLog::peer(&third.config, Seat { peerid: 3, peers: PEERS });
        let effects = third.start();
        samples.extend(deliver(&mut members, 3, effects));
    }
    for _ in 0..8 {
        for member in &mut members {
            member.now = member.now + Duration::from_secs(1);
        }
        for (peerid, timer) in [(3, raft::Timer::ElectionTimeout), (1, raft::Timer::HeartbeatTimeout(1))] {
            let effects = member(&mut members, peerid, |member| member.timer(Timer::Raft(timer)));
            samples.extend(deliver(&mut members, peerid, effects));
        }
    }
    samples.sort();
    samples.dedup();
    // Sorting groups similar messages, so about 60 evenly spaced samples cover every message kind.
    let step = samples.len().div_ceil(60).max(1);
    samples.into_iter().rev().step_by(step).collect()
}

/// The members of a Raft group, and the encoded messages that they exchanged.
type Group = (Vec<TestPeer<ReplicatedLog>>, Vec<Vec<u8>>);

/// Bootstraps three members with peer 1 as the leader, and writes and compacts some entries.
fn group() -> Option<Group> {
    let parameters = [
        ("peers", Value::Count(PEERS.into())),
        ("lines", Value::PerPeer([9, 9, 9].into())),
        ("compact_every", Value::Count(2)),
    ];
    let parameters = Parameters(parameters.map(|(name, value)| (name.to_string(), value)).into());
    let mut members = Vec::new();
    for peerid in 1..=PEERS {
        let config = <ReplicatedLog as Launch>::config(&parameters).ok()?;
        let state = ReplicatedLog::peer(&config, Seat { peerid, peers: PEERS });
        let others: Vec<PeerId> =
            (1..=PEERS).filter(|&other| other != peerid).map(|other| PeerId(other.into())).collect();
        let mut member = TestPeer::new(state, config, PeerId(peerid.into()), &others);
        member.start();
        member.request(Request::Bootstrap);
        member.now = member.now + Duration::from_secs(1);
        members.push(member);
    }
    let mut samples = Vec::new();
    let mut step = |members: &mut Vec<_>, peerid, timer| {
        let effects = member(members, peerid, |member: &mut TestPeer<ReplicatedLog>| member.timer(timer));
        samples.extend(deliver(members, peerid, effects));
    };
    step(&mut members, 1, Timer::Raft(raft::Timer::ElectionTimeout));
    for _ in 0..4 {
        (1..=3).for_each(|peerid| step(&mut members, peerid, Timer::Create));
    }
    step(&mut members, 1, Timer::Raft(raft::Timer::HeartbeatTimeout(1)));
    Some((members, samples))
}

fn member(
    members: &mut [TestPeer<ReplicatedLog>],
    peerid: u64,
    act: impl FnOnce(&mut TestPeer<ReplicatedLog>) -> Vec<EffectOf<ReplicatedLog>>,
) -> Vec<EffectOf<ReplicatedLog>> {
    members.get_mut(peerid as usize - 1).map(act).unwrap_or_default()
}

/// Delivers messages until none is left, and returns their encodings.
fn deliver(members: &mut [TestPeer<ReplicatedLog>], from: u64, effects: Vec<EffectOf<ReplicatedLog>>) -> Vec<Vec<u8>> {
    let mut encodings = Vec::new();
    let mut open = vec![(from, effects)];
    while let Some((from, effects)) = open.pop() {
        for effect in effects {
            if let Effect::Send { to, message } = effect {
                encodings.push(encode(&message));
                open.push((to.0, member(members, to.0, |member| member.message(PeerId(from), message))));
            }
        }
    }
    encodings
}

fn encode(message: &<ReplicatedLog as Protocol>::Message) -> Vec<u8> {
    let mut bytes = Vec::new();
    message.encode(&mut bytes);
    bytes
}
