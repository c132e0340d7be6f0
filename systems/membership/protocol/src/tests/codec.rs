//! Tests of message encoding, and of arbitrary incoming messages.

use proptest::prelude::*;
use rumormill_core::Wire;

use super::*;

fn any_peer() -> impl Strategy<Value = PeerId> {
    prop_oneof![(1_u64..9).prop_map(PeerId), any::<u64>().prop_map(PeerId)]
}

fn any_number() -> impl Strategy<Value = u32> {
    prop_oneof![0_u32..6, any::<u32>()]
}

fn any_update() -> impl Strategy<Value = MembershipUpdate> {
    let status = prop_oneof![Just(Status::Alive), Just(Status::Suspect), Just(Status::Failed), Just(Status::Left)];
    (any_peer(), any_number(), status, prop::option::of(any_peer())).prop_map(|(peer, incarnation, status, by)| {
        MembershipUpdate { peer, standing: MemberState { incarnation, status }, by }
    })
}

fn any_body() -> impl Strategy<Value = Body> {
    prop_oneof![
        any_number().prop_map(|number| Body::Ping { number }),
        (any_number(), any_peer()).prop_map(|(number, of)| Body::Ack { number, of }),
        (any_number(), any_peer()).prop_map(|(number, target)| Body::PingReq { number, target }),
        any_number().prop_map(|number| Body::Nack { number }),
        Just(Body::Join),
        any::<bool>().prop_map(|wants| Body::State { wants }),
        any::<bool>().prop_map(|again| Body::Heartbeat { again }),
        Just(Body::Gossip),
    ]
}

fn any_message() -> impl Strategy<Value = Message> {
    (prop::option::of(any_number()), any_body(), prop::collection::vec(any_update(), 0..12))
        .prop_map(|(incarnation, body, updates)| Message { incarnation, body, updates })
}

fn encoded(message: &Message) -> Vec<u8> {
    let mut bytes = Vec::new();
    message.encode(&mut bytes);
    bytes
}

proptest! {
    #[test]
    fn messages_round_trip(message in any_message()) {
        let bytes = encoded(&message);
        prop_assert_eq!(message.measure().bytes as usize, bytes.len());
        prop_assert_eq!(Message::decode(&bytes).unwrap(), message);
    }

    /// The probe order, the suspicions and the membership table agree after any sequence of messages.
    #[test]
    fn state_stays_consistent_under_arbitrary_messages(
        messages in prop::collection::vec((2_u64..9, any_message()), 0..60),
        heartbeats: bool,
    ) {
        let detector = match heartbeats {
            true => Detector::Heartbeats { watchers: 3, phi: PhiConfig::default() },
            false => Detector::Probes,
        };
        let mut peer = member(&[2, 3, 4], Config { members_max: 20, detector, ..Config::default() });
        let mut open = Vec::new();
        for (from, message) in messages {
            let before = peer.state.incarnation();
            open.extend(timers(&peer.message(PeerId(from), message)));
            peer.now = peer.now + Duration::from_millis(400);
            if let Some((_, timer)) = open.pop() {
                open.extend(timers(&peer.timer(timer)).into_iter().take(2));
            }
            let state = &peer.state;
            let members: Vec<PeerId> = state.members().collect();
            let mut probed = state.order.all().to_vec();
            probed.sort_unstable();
            prop_assert_eq!(&probed, &members);
            let suspects: Vec<PeerId> = state.suspects().collect();
            let listed_as_suspect: Vec<PeerId> = members
                .iter()
                .copied()
                .filter(|&peer| state.member_state(peer).unwrap().status == Status::Suspect)
                .collect();
            prop_assert_eq!(suspects, listed_as_suspect);
            prop_assert!(state.table.all().count() <= 20 && !state.is_alive(PeerId(1)));
            prop_assert!(state.incarnation() >= before);
        }
    }

    /// Members that received the same updates agree, regardless of order and duplicates.
    #[test]
    fn membership_updates_are_commutative_and_idempotent(
        rumors in prop::collection::vec((2_u64..6, 0_u32..4, 0_usize..4), 1..20),
        seed: u64,
    ) {
        let status = [Status::Alive, Status::Suspect, Status::Failed, Status::Left];
        let updates: Vec<MembershipUpdate> = rumors
            .into_iter()
            .map(|(peer, incarnation, position)| {
                MembershipUpdate::new(PeerId(peer), MemberState { incarnation, status: status[position] })
            })
            .collect();
        let mut shuffled: Vec<MembershipUpdate> = updates.iter().chain(&updates).copied().collect();
        rumormill_core::Rng::new(seed).shuffle(&mut shuffled);
        let states_after = |updates: &[MembershipUpdate]| {
            let mut peer = member(&[9], quiet_config());
            for rumor in updates {
                peer.message(PeerId(9), gossip(&[*rumor]));
            }
            (2..6).map(|other| peer.state.member_state(PeerId(other))).collect::<Vec<_>>()
        };
        prop_assert_eq!(states_after(&updates), states_after(&shuffled));
    }
}

#[test]
fn oversized_or_malformed_messages_are_rejected() {
    let far = PeerId(u64::MAX);
    let rumor = |nth: usize| MembershipUpdate::suspect(PeerId(u64::MAX - 1 - nth as u64), u32::MAX, far);
    let page = |count| Message {
        incarnation: Some(u32::MAX),
        body: Body::State { wants: true },
        updates: (0..count).map(rumor).collect(),
    };
    let bytes = encoded(&page(PAGE_MAX)).len();
    assert!(bytes <= Message::MAX_BYTES, "{bytes}");
    let mut peer = member(&[2], quiet_config());
    misbehaves(&mut peer, 2, page(PAGE_MAX + 1));
    misbehaves(&mut peer, 2, Message { body: Body::Join, ..page(PIGGYBACK_MAX + 1) });
    misbehaves(&mut peer, 2, gossip(&[suspect(3, 0, 3)]));
    assert_eq!(peer.state.count(), 1);
}

#[test]
fn a_message_lists_every_peer_id_that_it_contains() {
    let mut named = Vec::new();
    let message = Message { body: Body::PingReq { number: 1, target: PeerId(5) }, ..gossip(&[suspect(3, 0, 2)]) };
    message.mentions(&mut |peer| named.push(peer.0));
    assert_eq!(named, [5, 3, 2]);
}
