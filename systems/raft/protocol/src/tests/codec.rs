//! Messages survive an encoding round trip, and malformed bytes are rejected.

use proptest::prelude::*;
use rumormill_core::Wire;

use super::*;

fn members() -> impl Strategy<Value = Vec<Member>> {
    prop::collection::vec((any::<u64>(), any::<u32>()), 0..5)
        .prop_map(|members| members.into_iter().map(|(peer, incarnation)| member(peer, incarnation)).collect())
}

fn entry() -> impl Strategy<Value = Entry<u64>> {
    let payload = prop_oneof![
        Just(Payload::Nothing),
        any::<u64>().prop_map(Payload::Command),
        members().prop_map(Payload::Members),
    ];
    (prop_oneof![0..3_u64, any::<u64>()], payload).prop_map(|(term, payload)| Entry { term, payload })
}

fn body() -> impl Strategy<Value = Body<u64>> {
    // Small numbers often match the group's rounds, indices and terms, and `u64::MAX` provokes overflows.
    let number = || prop_oneof![4 => 0..4_u64, 1 => Just(u64::MAX), 1 => any::<u64>()];
    let numbers = || (number(), number(), number(), number());
    prop_oneof![
        Just(Body::JoinRequest),
        Just(Body::TimeoutNow),
        (any::<bool>(), any::<bool>(), numbers()).prop_map(
            |(is_pre_vote, is_transfer, (last_index, last_term, ..))| {
                Body::RequestVote { is_pre_vote, is_transfer, last_index, last_term }
            }
        ),
        (any::<bool>(), any::<bool>())
            .prop_map(|(is_pre_vote, granted)| Body::RequestVoteResponse { is_pre_vote, granted }),
        (numbers(), prop::collection::vec(entry(), 0..6)).prop_map(|(numbers, entries)| {
            let (round, prev_index, prev_term, commit) = numbers;
            Body::AppendEntries { round, prev_index, prev_term, commit, entries }
        }),
        numbers().prop_map(|(round, index, ..)| Body::AppendAccepted { round, index }),
        numbers().prop_map(|(round, prev_index, hint_index, hint_term)| {
            Body::AppendRejected { round, prev_index, hint_index, hint_term }
        }),
    ]
}

proptest! {
    #[test]
    fn messages_round_trip(incarnation: u32, term: u64, body in body()) {
        let message = Message { incarnation, term, body };
        let mut bytes = Vec::new();
        message.encode(&mut bytes);
        prop_assert_eq!(message.measure().bytes as usize, bytes.len());
        prop_assert_eq!(Message::<u64>::decode(&bytes).unwrap(), message);
        bytes.push(0);
        prop_assert!(Message::<u64>::decode(&bytes).is_err());
    }

    #[test]
    fn arbitrary_messages_do_not_panic_a_member(messages in prop::collection::vec((any::<u32>(), any::<u64>(), body()), 1..8)) {
        let mut group = Group::with_leader(3);
        for (incarnation, term, body) in messages {
            // Map terms and incarnations to a small range, so that they often match and the message is handled.
            group.receive(2, 1, Message { incarnation: incarnation % 2, term: term % 3, body: body.clone() });
            group.receive(2, 3, Message { incarnation: 0, term: term % 3, body });
        }
        group.in_flight.clear();
        group.heartbeat(1);
    }
}
