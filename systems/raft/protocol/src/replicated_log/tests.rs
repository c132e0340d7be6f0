//! Unit tests of one peer of the replicated log, alone or with a scripted peer.

use rumormill_core::testing::{Effect, EffectOf, TestPeer};
use rumormill_core::{Value, Wire};

use super::*;
use crate::{self as raft, Body};

fn parameters(peers: u32) -> Parameters {
    let lines: Vec<u64> = (1..=u64::from(peers)).collect();
    let parameters = [("peers", Value::Count(peers.into())), ("lines", Value::PerPeer(lines.into()))];
    Parameters(parameters.map(|(name, value)| (name.to_string(), value)).into())
}

fn test_peer(peerid: u32, peers: u32) -> TestPeer<ReplicatedLog> {
    let config = <ReplicatedLog as Launch>::config(&parameters(peers)).unwrap();
    let others: Vec<PeerId> = (1..=u64::from(peers)).filter(|&other| other != u64::from(peerid)).map(PeerId).collect();
    let state = ReplicatedLog::peer(&config, Seat { peerid, peers });
    TestPeer::new(state, config, PeerId(u64::from(peerid)), &others)
}

fn committed(effects: &[EffectOf<ReplicatedLog>]) -> Vec<ClientEntry> {
    let lines = effects.iter().filter_map(|effect| match effect {
        Effect::Indicate(Indication::Committed { line, .. }) => Some(*line),
        _ => None,
    });
    lines.collect()
}

#[test]
fn a_single_node_group_commits_entries() {
    let mut peer = test_peer(1, 1);
    peer.start();
    peer.request(Request::Bootstrap);
    peer.now = peer.now + Duration::from_secs(1);
    let effects = peer.timer(Timer::Raft(raft::Timer::ElectionTimeout));
    assert!(effects.contains(&Effect::Indicate(Indication::Elected { term: 1 })));
    let effects = peer.timer(Timer::Create);
    assert_eq!(committed(&effects), [ClientEntry { author: 1, number: 1 }]);
    assert!(effects.contains(&Effect::Progress { target: TARGET, current: 1, goal: 1 }));
    assert!(effects.contains(&Effect::Done));
    let read = peer.request(Request::Read(7));
    assert!(read.contains(&Effect::Indicate(Indication::Read { id: 7, index: 3, lines: 1 })));
    let again = peer.message(PeerId(1), Message::ClientEntries(vec![ClientEntry { author: 1, number: 1 }]));
    assert_eq!(again, [], "the entry is already applied");
}

#[test]
fn a_follower_resubmits_uncommitted_client_entries() {
    let mut peer = test_peer(2, 3);
    peer.start();
    peer.request(Request::Bootstrap);
    let append = |round, prev_index, commit, entries| {
        let body = Body::AppendEntries { round, prev_index, prev_term: 0, commit, entries };
        Message::Raft(raft::Message { incarnation: 0, term: 1, body })
    };
    peer.message(PeerId(1), append(1, 1, 1, Vec::new()));
    let lines = |effects: Vec<EffectOf<ReplicatedLog>>| {
        effects.into_iter().find_map(|effect| match effect {
            Effect::Send { to: PeerId(1), message: Message::ClientEntries(lines) } => Some(lines),
            _ => None,
        })
    };
    let [first, second] = [1, 2].map(|number| ClientEntry { author: 2, number });
    assert_eq!(lines(peer.timer(Timer::Create)), Some(vec![first]));
    assert_eq!(lines(peer.timer(Timer::Create)), Some(vec![second]));
    assert_eq!(lines(peer.timer(Timer::Again)), Some(vec![first, second]));
    let entry = raft::Entry { term: 1, payload: raft::Payload::Command(second) };
    let effects = peer.message(PeerId(1), append(2, 1, 2, vec![entry]));
    assert_eq!(committed(&effects), [second]);
    assert_eq!(lines(peer.timer(Timer::Again)), Some(vec![first]));
}

#[test]
fn malformed_entries_and_snapshots_are_rejected() {
    let mut peer = test_peer(2, 3);
    peer.start();
    let misbehaved = |effects: Vec<EffectOf<ReplicatedLog>>| {
        effects.iter().any(|effect| matches!(effect, Effect::Indicate(Indication::Misbehaved { .. })))
    };
    for line in [
        ClientEntry { author: 4, number: 1 },
        ClientEntry { author: 1, number: 2 },
        ClientEntry { author: 0, number: 0 },
    ] {
        assert!(misbehaved(peer.message(PeerId(1), Message::ClientEntries(vec![line]))), "{line:?}");
    }
    let mut state_machine = StateMachine::default();
    state_machine.write(9, ClientEntry { author: 3, number: 2 });
    let members = vec![Member { peer: PeerId(1), incarnation: 0 }];
    let snapshot = |metadata: SnapshotMetadata, state_machine: &StateMachine| Message::InstallSnapshot {
        metadata,
        state_machine: state_machine.clone(),
    };
    let metadata = SnapshotMetadata { index: 9, term: 1, members };
    peer.message(PeerId(1), snapshot(metadata.clone(), &state_machine));
    assert_eq!(peer.state.state_machine(), &StateMachine::default(), "the sender is not the leader");
    let body = Body::AppendEntries { round: 1, prev_index: 9, prev_term: 1, commit: 9, entries: Vec::new() };
    peer.message(PeerId(1), Message::Raft(raft::Message { incarnation: 0, term: 1, body }));
    assert!(misbehaved(
        peer.message(PeerId(1), snapshot(SnapshotMetadata { members: Vec::new(), ..metadata.clone() }, &state_machine))
    ));
    assert!(misbehaved(
        peer.message(PeerId(1), snapshot(SnapshotMetadata { index: 8, ..metadata.clone() }, &state_machine))
    ));
    let mut miscounted = state_machine.clone();
    miscounted.lines = 7;
    assert!(misbehaved(peer.message(PeerId(1), snapshot(metadata.clone(), &miscounted))));
    peer.message(PeerId(1), snapshot(metadata.clone(), &state_machine));
    assert_eq!((peer.state.state_machine(), peer.state.raft().compacted()), (&state_machine, &metadata));
}

#[test]
fn requests_are_parsed_and_parameters_are_validated() {
    for (former, current) in [("found", "bootstrap"), ("hand over to 3", "transfer to 3")] {
        assert_eq!(ReplicatedLog::request(former), ReplicatedLog::request(current));
    }
    let asked = ["bootstrap", " campaign ", "transfer to 3", "remove 2", "read", "read 7"].map(ReplicatedLog::request);
    let wanted = [
        Request::Bootstrap,
        Request::Campaign,
        Request::TransferLeadership(3),
        Request::Remove(2),
        Request::Read(0),
        Request::Read(7),
    ];
    assert_eq!(asked, wanted.map(Some));
    assert_eq!(["dance", "remove x", "hand over 3", ""].map(ReplicatedLog::request), [None; 4]);
    let with = |name: &str, value| {
        let mut parameters = parameters(3);
        parameters.0.insert(name.into(), value);
        <ReplicatedLog as Launch>::config(&parameters).map_err(|error| error.to_string())
    };
    assert_eq!(with("founders", Value::Count(2)).unwrap().founders, 2);
    let wrong = [
        ("founders", Value::Count(4)),
        ("timeout", Value::Span(Duration::ZERO)),
        ("batch_bytes", Value::Count(1)),
        ("flaw", Value::Text("laziness".into())),
        ("lines", Value::PerPeer([1].into())),
    ];
    for (name, value) in wrong {
        assert!(with(name, value).unwrap_err().starts_with(name), "{name}");
    }
}

#[test]
fn codec_round_trips_messages_and_rejects_truncation() {
    let mut state_machine = StateMachine::default();
    state_machine.write(4, ClientEntry { author: 1, number: 1 });
    let members = vec![Member { peer: PeerId(1), incarnation: 0 }, Member { peer: PeerId(2), incarnation: 77 }];
    let messages = [
        Message::Raft(raft::Message { incarnation: 3, term: 9, body: Body::JoinRequest }),
        Message::ClientEntries(vec![ClientEntry { author: 1, number: 2 }]),
        Message::InstallSnapshot { metadata: SnapshotMetadata { index: 4, term: 2, members }, state_machine },
    ];
    for message in messages {
        let mut bytes = Vec::new();
        message.encode(&mut bytes);
        assert_eq!(Message::decode(&bytes).unwrap(), message);
        assert!((0..bytes.len()).all(|end| Message::decode(&bytes[..end]).is_err()), "{message:?} cut short");
    }
}
