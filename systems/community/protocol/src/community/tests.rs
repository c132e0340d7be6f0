//! Tests of the database's rules under different arrival orders.

use rumormill_core::testing::{Effect, EffectOf, TestHost, TestPeer};
use rumormill_core::{Host, Rng};

use super::delayed_records::{RECORDS_MAX, UNIDENTIFIED_MAX};
use super::*;
use crate::record::{self, Draft, PAYLOAD_MAX};
use crate::{
    Application, Authentication, CommunityPeer, Destination, Distribution, Member, MessageType, Missing, Permission,
    Resolution,
};

const OPEN: MessageType = MessageType::new(1, "open").check(|payload| payload != b"bad");
const LINEAR: MessageType = MessageType::new(2, "linear").resolution(Resolution::Linear);
const DYNAMIC: MessageType = MessageType::new(3, "dynamic").resolution(Resolution::Dynamic { starts_public: true });
const ORDERED: MessageType =
    MessageType::new(4, "ordered").resolution(Resolution::Linear).distribution(Distribution::Sequenced);
const LAST: MessageType = MessageType::new(5, "last").distribution(Distribution::Last(2));
const SHORT: MessageType = MessageType::new(6, "short").authentication(Authentication::MemberId);
const DOUBLE: MessageType =
    MessageType::new(7, "double").authentication(Authentication::DoubleMember).distribution(Distribution::Last(1));
const DIRECT: MessageType = MessageType::new(8, "direct").distribution(Distribution::Direct);
const ANONYMOUS: MessageType = MessageType::new(9, "anonymous")
    .authentication(Authentication::None)
    .distribution(Distribution::Direct)
    .destination(Destination::Candidate);

/// A test application that logs its events and countersigns every signature request.
#[derive(Default)]
struct Log(Vec<String>);

impl Application for Log {
    const TYPES: &'static [MessageType] = &[OPEN, LINEAR, DYNAMIC, ORDERED, LAST, SHORT, DOUBLE, DIRECT, ANONYMOUS];

    fn on_event(&mut self, member: &mut Member<'_, '_>, event: &Event) {
        match event {
            Event::Accepted(record) => self.0.push(format!("+{}", record.time())),
            Event::Undone(record) => self.0.push(format!("-{}", record.time())),
            Event::SignatureRequest { from, record } => drop(member.countersign(*from, record).unwrap()),
        }
    }
}

type Peer = TestPeer<CommunityPeer<Log>>;

fn key(member: u64) -> MemberKey {
    MemberKey(TestHost::default().public_key(PeerId(member)))
}

/// Starts a peer in a community whose master is member 1.
fn peer(member: u64) -> Peer {
    let config = Config::new(Log::TYPES, Master::Peer(1)).unwrap();
    let mut peer = TestPeer::new(CommunityPeer::default(), config, PeerId(member), &[]);
    peer.start();
    peer
}

fn numbered(author: u64, time: u64, kind: MessageType, sequence: u32, payload: &[u8]) -> Vec<u8> {
    let draft = Draft { kind: &kind, members: &[key(author)], time, sequence, payload };
    draft.sign(CommunityId::of(key(1), ""), |bytes| TestHost::default().sign(PeerId(author), bytes))
}

fn signed(author: u64, time: u64, kind: MessageType) -> Vec<u8> {
    numbered(author, time, kind, 0, b"")
}

fn grant(author: u64, time: u64, is_granted: bool, member: u64, kind: MessageType, permissions: u8) -> Vec<u8> {
    let own = if is_granted { record::AUTHORIZE } else { record::REVOKE };
    numbered(author, time, own, 0, &[&[kind.id][..], &key(member).0, &[permissions]].concat())
}

fn undo(author: u64, time: u64, member: u64, kind: MessageType, target: u64) -> Vec<u8> {
    numbered(author, time, record::UNDO, 0, &[&[kind.id][..], &key(member).0, &target.to_be_bytes()].concat())
}

/// Delivers records one by one, and returns the events.
fn receive(peer: &mut Peer, records: impl IntoIterator<Item = Vec<u8>>) -> String {
    records.into_iter().for_each(|bytes| drop(peer.message(PeerId(99), Message::Records(vec![bytes.into()]))));
    std::mem::take(&mut peer.state.application.0).join(" ")
}

fn dropped(peer: &Peer) -> Vec<(Dropped, u64)> {
    peer.state.community.dropped.clone().into_iter().collect()
}

fn times(peer: &Peer) -> Vec<u64> {
    peer.state.community.database.records().map(Record::time).collect()
}

fn act<T>(peer: &mut Peer, action: impl FnOnce(&mut Member<'_, '_>) -> T) -> (T, Vec<EffectOf<CommunityPeer<Log>>>) {
    let mut result = None;
    let effects = peer.activate(|state, cx| result = Some(state.act(cx, |_, member| action(member))));
    (result.unwrap(), effects)
}

/// Delivers messages, starting with those in `effects`, until none is in flight. Returns all of them.
fn deliver_all(peers: &mut [Peer], from: usize, effects: Vec<EffectOf<CommunityPeer<Log>>>) -> Vec<Message> {
    let (mut queue, mut seen) = (std::collections::VecDeque::from([(peers[from].me, effects)]), Vec::new());
    while let Some((from, effects)) = queue.pop_front() {
        for effect in effects {
            let Effect::Send { to, message } = effect else { continue };
            seen.push(message.clone());
            queue.extend(peers.iter_mut().find(|peer| peer.me == to).map(|peer| (to, peer.message(from, message))));
        }
    }
    seen
}

/// Returns members 1 and 2 after member 2 has requested an introduction from member 1.
fn pair() -> [Peer; 2] {
    let mut peers = [peer(1), peer(2)];
    let effects = peers[1].timer(());
    deliver_all(&mut peers, 1, effects);
    peers
}

#[test]
fn late_permission_changes_undo_and_restore_records() {
    let mut peer = peer(9);
    assert_eq!(receive(&mut peer, [signed(2, 10, LINEAR), grant(1, 1, true, 2, LINEAR, 1)]), "+1 +10");
    assert_eq!(receive(&mut peer, [signed(2, 4, LINEAR), grant(1, 5, false, 2, LINEAR, 1)]), "+4 +5 -10");
    assert_eq!(receive(&mut peer, [grant(1, 10, true, 2, LINEAR, 1)]), "+10 +10");
    // Member 3 revokes a permission, but a late record shows that it had already lost the right to revoke.
    assert_eq!(receive(&mut peer, [grant(1, 2, true, 3, LINEAR, 15), grant(3, 4, false, 2, LINEAR, 1)]), "+2 +4 -4");
    assert_eq!(receive(&mut peer, [grant(1, 3, false, 3, LINEAR, Permission::Revoke.bit())]), "+3 -4 +4");
}

#[test]
fn resolution_policy_change_applies_only_to_later_records() {
    let close = numbered(1, 5, record::SETTINGS, 0, &[DYNAMIC.id, 0]);
    assert_eq!(receive(&mut peer(9), [signed(2, 5, DYNAMIC), signed(2, 6, DYNAMIC), close]), "+5 +6 +5 -6");
}

#[test]
fn an_undo_takes_effect_only_if_permitted_whatever_the_arrival_order() {
    let mut peer = peer(9);
    assert_eq!(receive(&mut peer, [undo(2, 3, 2, OPEN, 1), signed(2, 1, OPEN), undo(2, 4, 2, OPEN, 1)]), "+3");
    assert_eq!(receive(&mut peer, [signed(2, 2, OPEN), undo(3, 6, 2, OPEN, 2)]), "+2");
    assert_eq!(receive(&mut peer, [grant(1, 4, true, 3, OPEN, Permission::Undo.bit())]), "+4 +6 -2");
    assert_eq!(receive(&mut peer, [grant(1, 5, false, 3, OPEN, 15)]), "+5 -6 +2");
    assert_eq!(dropped(&peer), [(Dropped::Superseded, 1)]);
}

/// Reference model: replays a `LINEAR` history in key order and returns the keys of the permitted records.
fn permitted(mut history: Vec<Record>) -> Vec<crate::sync::Key> {
    history.sort_by_key(Record::key);
    let mut rights = BTreeMap::from([(key(1), 15)]);
    history.retain(|record| {
        let held = rights.get(&record.author().unwrap()).copied().unwrap_or(0);
        let crate::Body::Grant { member, permissions, is_granted, .. } = *record.body() else { return held & 1 != 0 };
        let is_valid = held & if is_granted { 2 } else { 4 } != 0;
        if is_valid && member != key(1) {
            let rights = rights.entry(member).or_default();
            *rights = if is_granted { *rights | permissions } else { *rights & !permissions };
        }
        is_valid
    });
    history.iter().map(Record::key).collect()
}

#[test]
fn permission_evaluation_is_independent_of_arrival_order() {
    let mut refused = 0;
    for seed in 0..60 {
        let (rng, mut history) = (&mut Rng::new(seed), Vec::new());
        for (author, time) in (1..=4).flat_map(|author| (1..=10).map(move |time| (author, time))) {
            history.push(match rng.below(3) {
                0 => signed(author, time, LINEAR),
                _ => grant(author, time, rng.chance(0.6), 1 + rng.below(4), LINEAR, 1 + rng.below(15) as u8),
            });
        }
        let mut peer = peer(9);
        let parse = |member: &mut Member<'_, '_>| {
            history.iter().filter_map(|bytes| member.community.parse(member.cx, bytes, None).ok()).collect()
        };
        let expected = permitted(act(&mut peer, parse).0);
        refused += history.len() - expected.len();
        rng.shuffle(&mut history);
        receive(&mut peer, history);
        assert!(peer.state.community.database.records().map(Record::key).eq(expected), "seed {seed}");
    }
    assert!((500..1500).contains(&refused), "{refused} of 2,400");
}

#[test]
fn sequenced_records_wait_for_gaps_and_the_oldest_duplicate_wins() {
    let (mut peer, post) = (peer(9), |time, number| numbered(1, time, ORDERED, number, b""));
    assert_eq!(receive(&mut peer, [post(9, 3), post(6, 2)]), "");
    assert_eq!(receive(&mut peer, [post(2, 1)]), "+2 +6 +9");
    assert_eq!(receive(&mut peer, [post(7, 2), post(5, 2), post(8, 4)]), "+5 -6");
    assert_eq!((dropped(&peer), peer.state.community.delayed()), (vec![(Dropped::Superseded, 1)], 1));
}

#[test]
fn last_n_distribution_keeps_the_newest_active_records() {
    let mut peer = peer(9);
    assert_eq!(receive(&mut peer, [2, 4, 6, 1].map(|time| signed(2, time, LAST))), "+2 +4 +6 -2");
    assert_eq!(receive(&mut peer, [undo(2, 7, 2, LAST, 6), signed(2, 3, LAST), signed(3, 1, LAST)]), "+7 -6 +3 +1");
}

#[test]
fn missing_dependencies_are_requested_from_the_sender() {
    let mut peers = pair();
    let post = |time, number| numbered(3, time, ORDERED, number, b"");
    let permit = |time, is_granted| grant(1, time, is_granted, 3, ORDERED, 1);
    // The first post is undone, but is still needed to fill the sequence gap before the second.
    receive(&mut peers[0], [permit(1, true), post(3, 1), permit(2, false), permit(4, true), post(5, 2)]);
    peers[0].message(PeerId(3), Message::Records(vec![signed(3, 6, SHORT).into()]));
    peers[0].message(PeerId(3), Message::Member(key(3)));
    let pushed = peers[1].message(PeerId(1), Message::Records(vec![post(5, 2).into(), signed(3, 6, SHORT).into()]));
    let messages = deliver_all(&mut peers, 1, pushed);
    let asks =
        |is: fn(&Missing) -> bool| messages.iter().any(|it| matches!(it, Message::Missing { what, .. } if is(what)));
    assert!(asks(|it| matches!(it, Missing::Proof(_))) && asks(|it| matches!(it, Missing::Member(_))));
    assert!(asks(|it| *it == Missing::Sequence(key(3), ORDERED.id, [1, 1])));
    assert_eq!((times(&peers[1]), peers[1].state.community.delayed()), (vec![4, 5, 6], 0));
}

#[test]
fn double_signing_gets_the_author_blacklisted_by_all_members() {
    let mut peers = pair();
    let history =
        [grant(1, 1, true, 3, LINEAR, 15), grant(3, 2, true, 4, LINEAR, 1), signed(4, 3, LINEAR), signed(3, 5, OPEN)];
    for peer in &mut peers {
        assert_eq!(receive(peer, history.clone()), "+1 +2 +3 +5");
    }
    let effects = peers[0].message(PeerId(3), Message::Records(vec![numbered(3, 5, OPEN, 0, b"other").into()]));
    deliver_all(&mut peers, 0, effects);
    for peer in &mut peers {
        assert_eq!(receive(peer, [signed(3, 9, OPEN)]), "+0 -2 -5 -3");
        assert!(peer.state.community.database.blacklist().eq([key(3)]));
        assert_eq!(dropped(peer), [(Dropped::Blacklisted, 1)]);
    }
}

#[test]
fn a_restart_finishes_deleting_the_records_of_a_blacklisted_member() {
    let mut peer = peer(9);
    receive(&mut peer, [signed(3, 4, OPEN), signed(3, 5, OPEN)]);
    let before = peer.host.disk.borrow().clone();
    receive(&mut peer, [numbered(3, 5, OPEN, 0, b"other")]);
    let after = peer.host.disk.borrow().clone();
    peer.host.disk.borrow_mut().extend(before);
    peer.state = CommunityPeer::default();
    peer.start();
    assert_eq!((receive(&mut peer, []), peer.host.disk.take()), ("+0".into(), after));
}

#[test]
fn invalid_double_signing_proofs_are_rejected() {
    let mut peer = peer(9);
    let (honest, mut forged) = (signed(3, 5, OPEN), numbered(3, 5, OPEN, 0, b"x"));
    *forged.last_mut().unwrap() ^= 1;
    let header =
        [record::header(peer.state.community.id, record::PROOF.id), key(3).0.into(), vec![0, honest.len() as u8]];
    let others = [forged, honest.clone(), signed(3, 6, OPEN), signed(4, 5, OPEN), signed(3, 5, DIRECT)];
    assert_eq!(receive(&mut peer, others.map(|other| [header.concat(), honest.clone(), other].concat())), "");
    assert_eq!(dropped(&peer), [(Dropped::Malformed, 4), (Dropped::Forged, 1)]);
}

#[test]
fn double_member_record_requires_a_countersignature() {
    let mut peers = pair();
    let (half, effects) = act(&mut peers[0], |it| it.request_signature(DOUBLE.id, b"deal", PeerId(2), key(2)).unwrap());
    assert_eq!(receive(&mut peer(9), [half.bytes().into()]), "");
    deliver_all(&mut peers, 0, effects);
    let (_, effects) =
        act(&mut peers[1], |it| it.request_signature(DOUBLE.id, b"new deal", PeerId(1), key(1)).unwrap());
    deliver_all(&mut peers, 1, effects);
    assert_eq!(peers.each_mut().map(|peer| receive(peer, [])), ["+1 +2 -1"; 2]);
}

#[test]
fn bad_records_are_dropped_and_counted() {
    let mut peer = peer(9);
    let (mut forged, mut foreign) = (signed(2, 1, OPEN), signed(2, 1, OPEN));
    (*forged.last_mut().unwrap(), foreign[5]) = (0, !foreign[5]);
    let bad = [
        forged,
        foreign,
        vec![0, 2],
        numbered(2, 1, OPEN, 0, &[0; PAYLOAD_MAX + 1]),
        numbered(2, 1, OPEN, 0, b"bad"),
        signed(2, TIME_MARGIN + 1, OPEN),
    ];
    assert_eq!(receive(&mut peer, bad), "");
    assert_eq!(receive(&mut peer, [TIME_MARGIN; 2].map(|time| signed(2, time, OPEN))), "+10000");
    assert_eq!(
        receive(&mut peer, [300, 298, 300, 298, 100, 301].map(|time| signed(2, time, DIRECT))),
        "+300 +298 +301"
    );
    let query = crate::sync::Session::new(0).next_query(&Default::default()).unwrap().1.into();
    assert!(peer.message(PeerId(2), Message::SyncRequest { cookie: 0, id: 1, query }).is_empty());
    use Dropped::*;
    let expected = [
        (Malformed, 1),
        (Unknown, 1),
        (Oversized, 1),
        (Invalid, 1),
        (Forged, 1),
        (Replayed, 4),
        (FarFuture, 1),
        (Unsolicited, 1),
    ];
    assert_eq!((dropped(&peer), times(&peer)), (expected.into(), vec![TIME_MARGIN]));
}

#[test]
fn delayed_records_are_bounded_and_expire() {
    let mut peer = peer(9);
    receive(&mut peer, (1..=600).flat_map(|time| [signed(2, time, LINEAR), signed(3, time, SHORT)]));
    let kept = RECORDS_MAX + UNIDENTIFIED_MAX;
    assert_eq!(peer.state.community.delayed(), kept);
    (0..11).for_each(|_| drop(peer.timer(())));
    assert_eq!(dropped(&peer), [(Dropped::Expired, kept as u64), (Dropped::Evicted, 1200 - kept as u64)]);
}

#[test]
fn a_new_member_catches_up_across_a_large_jump_in_global_time() {
    let mut peers = [peer(1), peer(2)];
    for _ in 0..600 {
        act(&mut peers[0], |member| member.publish(ORDERED.id, &[7; 100]).unwrap());
    }
    peers[0].state.community.time += 3 * TIME_MARGIN;
    act(&mut peers[0], |member| member.publish(OPEN.id, b"").unwrap());
    let mut sent = Vec::new();
    for _ in 0..40 {
        let effects = peers[1].timer(());
        sent.extend(deliver_all(&mut peers, 1, effects));
    }
    let records: usize = sent.iter().map(|it| if let Message::Records(records) = it { records.len() } else { 0 }).sum();
    assert!(times(&peers[1]) == times(&peers[0]) && records < 610, "{records} sent");
}

#[test]
fn restart_restores_records_and_global_time() {
    let mut peer = peer(1);
    receive(&mut peer, [grant(1, 1, true, 2, LINEAR, 1), signed(2, 3, LINEAR), grant(1, 2, false, 2, LINEAR, 1)]);
    act(&mut peer, |member| member.publish(SHORT.id, b"kept").unwrap());
    let sent = act(&mut peer, |member| member.send(ANONYMOUS.id, b"", &[PeerId(2)]).unwrap()).0.time();
    peer.state = CommunityPeer::default();
    peer.start();
    assert_eq!(receive(&mut peer, []), "+1 +2 +4");
    assert!(peer.state.community.time >= sent);

    let last = peer.host.disk.borrow().keys().next_back().cloned().unwrap();
    peer.host.disk.borrow_mut().entry(last).or_default().pop();
    peer.state = CommunityPeer::default();
    peer.start();
    assert_eq!(receive(&mut peer, []), "+1 +2");
    assert!(peer.host.disk.borrow().keys().any(|(_, key)| key.starts_with(rumormill_core::SET_ASIDE)));
    assert_eq!(act(&mut peer, |member| member.publish(OPEN.id, b"").err()).0, Some(PublishError::Recovering));
}

#[test]
fn invalid_api_calls_are_rejected() {
    let (errors, _) = act(&mut peer(2), |member| {
        [
            member.publish(77, b""),
            member.publish(DOUBLE.id, b""),
            member.publish(OPEN.id, &[0; 1025]),
            member.publish(OPEN.id, b"bad"),
            member.set_public(OPEN.id, false),
            member.publish(LINEAR.id, b""),
            member.authorize(key(2), LINEAR.id, &[Permission::Permit]),
        ]
        .map(Result::unwrap_err)
    });
    use PublishError::*;
    assert_eq!(
        errors,
        [
            UnknownType(77),
            WrongMethod("request_signature"),
            TooLarge(1025),
            Invalid,
            Invalid,
            NotPermitted,
            NotPermitted
        ]
    );
    const WRONG: [&[MessageType]; 4] = [
        &[OPEN, OPEN],
        &[OPEN.authentication(Authentication::None)],
        &[DOUBLE.distribution(Distribution::Sequenced)],
        &[OPEN.destination(Destination::Candidate)],
    ];
    assert!(WRONG.iter().all(|types| Config::new(types, Master::Peer(1)).is_err()));
}
