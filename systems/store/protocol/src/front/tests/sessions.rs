//! Tests of session guarantees and of the order in which results are delivered.

use super::*;

#[test]
fn calls_submitted_together_share_one_message_and_one_indication() {
    let mut harness = Harness::new();
    let output = harness.submit((1..=50).map(|session| set(100 + session as u64, session)).collect());
    let (to, calls) = output.only();
    assert_eq!((to, calls.calls.len(), calls.labels.len()), (1, 50, 1), "all sessions share the empty label");
    let output = harness.answer(1, &calls.calls.clone(), &label(&[(1, 50)]));
    let tickets: Vec<u64> = output.answered().iter().map(|(ticket, _)| *ticket).collect();
    assert!(tickets.into_iter().eq(101..=150), "in one indication");
    assert!(output.answers().iter().all(|answered| answered.token.label == label(&[(1, 50)])));
}

#[test]
fn a_call_carries_the_label_of_its_session() {
    let mut harness = Harness::new();
    let calls = harness.submit(vec![set(1, 7)]).only().1.calls.clone();
    harness.answer(1, &calls, &label(&[(1, 3), (2, 1)]));
    let output = harness.submit(vec![get(2, 7), get(3, 8)]);
    let calls = output.only().1;
    let of = |index: usize| calls.labels[calls.calls[index].label as usize].clone();
    assert_eq!((of(0), of(1)), (label(&[(1, 3), (2, 1)]), Timestamp::new()));
}

#[test]
fn calls_queued_behind_in_flight_calls_are_sent_as_one_batch() {
    let mut harness = Harness::new();
    let first = harness.submit(vec![set(1, 7)]).only().1.calls.clone();
    assert!(harness.submit(vec![set(2, 7), get(3, 7)]).sent().is_empty(), "the first is not answered yet");
    assert!(harness.submit(vec![set(4, 7)]).sent().is_empty());
    let output = harness.answer(1, &first, &label(&[(1, 1)]));
    let (_, calls) = output.only();
    assert_eq!(calls.labels, [label(&[(1, 1)])]);
    let numbers: Vec<_> = calls.calls.iter().map(|call| (matches!(call.op, Op::Update(_)), call.id.number)).collect();
    assert_eq!(numbers, [(true, 2), (false, 1)], "a chain, in the client's order");
    assert!(calls.calls.is_sorted_by_key(|call| call.time) && calls.calls[0].time > first[0].time);
    let chain = calls.calls.clone();
    let output = harness.answer(1, &chain, &label(&[(1, 2)]));
    let last = &output.only().1.calls;
    assert!(
        matches!(last[..], [Call { id: crate::CallId { number: 3, .. }, .. }]),
        "an update waits for the query before it"
    );
    assert!(last[0].time > chain[1].time);
}

#[test]
fn results_are_delivered_in_call_order() {
    let mut harness = Harness::new();
    let calls = harness.submit(vec![set(1, 7), set(2, 7), get(3, 7)]).only().1.calls.clone();
    assert_eq!(harness.answer(1, &calls[1..], &label(&[(1, 1)])).answered(), []);
    let output = harness.answer(1, &calls[..1], &label(&[(1, 1)]));
    assert_eq!(output.answered(), [(1, old()), (2, old()), (3, old())]);
}

#[test]
fn late_replies_advance_the_session_label() {
    let mut harness = Harness::new();
    let calls = harness.submit(vec![set(1, 7)]).only().1.calls.clone();
    assert_eq!(harness.wait(millis(150)).to(), 2, "the same to another replica");
    harness.answer(2, &calls, &label(&[(2, 1)]));
    // The first replica had also accepted the update, so the update has two timestamps.
    assert_eq!(harness.answer(1, &calls, &label(&[(1, 1)])).answered(), [], "answered once");
    assert_eq!(harness.submit(vec![get(2, 7)]).only().1.labels, [label(&[(1, 1), (2, 1)])]);
}

#[test]
fn a_token_carries_dependencies_from_another_front_end() {
    let mut harness = Harness::new();
    let seen = Token { label: label(&[(3, 9)]), time: 5_000 };
    let output = harness.submit(vec![ClientCall { seen: seen.clone().into_seen(), ..set(1, 7) }]);
    let (_, calls) = output.only();
    assert_eq!(calls.labels, [label(&[(3, 9)])]);
    assert!(calls.calls[0].time > 5_000, "the timestamp must exceed the token's");
    let output = harness.answer(1, &calls.calls.clone(), &label(&[(1, 1), (3, 9)]));
    let token = output.answers()[0].token.clone();
    assert_eq!(token.label, label(&[(1, 1), (3, 9)]));
    assert!(token.time > seen.time, "the token covers the call's own timestamp");
    // The token round-trips through its text form.
    assert_eq!(token.to_string().parse(), Ok(token));
}

#[test]
fn a_forged_token_does_not_poison_the_session() {
    let mut harness = Harness::new();
    let late = Token { label: Timestamp::new(), time: u64::MAX };
    let output = harness.submit(vec![ClientCall { seen: late.into_seen(), ..set(1, 7) }]);
    assert_eq!(output.answered(), [(1, Err(Failure::Refused(Refusal::Early)))]);
    let seen = Token { label: label(&[(99, 1_000)]), time: 0 };
    let calls = harness.submit(vec![ClientCall { seen: seen.into_seen(), ..set(2, 7) }]).only().1.calls.clone();
    let output = harness.refuse(1, &calls, Refusal::Unknown);
    assert_eq!(output.answered(), [(2, Err(Failure::Refused(Refusal::Unknown)))]);
    let output = harness.submit(vec![set(3, 7)]);
    assert_eq!(output.only().1.labels, [Timestamp::new()], "the session has not seen that");
}

#[test]
fn oversized_merged_labels_are_rejected() {
    let mut harness = Harness::new();
    let many = |from: u64| label(&(from..from + MAX_SLOTS as u64).map(|replica| (replica, 1)).collect::<Vec<_>>());
    let calls = harness.submit(vec![set(1, 7)]).only().1.calls.clone();
    harness.answer(1, &calls, &many(1));
    let seen = Token { label: many(1_000), time: 0 };
    let output = harness.submit(vec![ClientCall { seen: seen.into_seen(), ..set(2, 7) }]);
    assert!(output.sent().is_empty());
    assert_eq!(output.answered(), [(2, Err(Failure::Refused(Refusal::Unknown)))]);
    // An oversized label in a replica's reply is rejected too.
    let calls = harness.submit(vec![set(3, 7)]).only().1.calls.clone();
    let output = harness.answer(1, &calls, &many(1_000));
    assert!(output.misbehaved() && output.answered().is_empty());
}

#[test]
fn completed_updates_are_acknowledged_to_the_replicas() {
    let mut harness = Harness::new();
    let first = harness.submit(vec![set(1, 7), set(2, 7), set(3, 8)]).only().1.clone();
    assert_eq!(first.finished, []);
    harness.answer(1, &first.calls, &label(&[(1, 3)]));
    let second = harness.submit(vec![get(4, 8)]).only().1.clone();
    let mut finished = second.finished;
    finished.sort_unstable();
    let mut expected = vec![first.calls[1].id, first.calls[2].id];
    expected.sort_unstable();
    assert_eq!(finished, expected, "the last of each session, once");
    harness.answer(1, &second.calls, &label(&[(1, 3)]));
    assert_eq!(harness.submit(vec![get(5, 8)]).only().1.finished, []);
}

#[test]
fn closing_a_session_drains_pending_calls() {
    let mut harness = Harness::new();
    let calls = harness.submit(vec![set(1, 7)]).only().1.calls.clone();
    harness.peer.request(Request::Close(SessionId(7)));
    assert_eq!(harness.submit(vec![set(2, 7)]).answered(), [(2, Err(Failure::Full))], "it is being closed");
    assert_eq!(harness.answer(1, &calls, &label(&[(1, 1)])).answered(), [(1, old())]);
    let output = harness.submit(vec![set(3, 7)]);
    let (_, again) = output.only();
    assert_eq!(again.finished, [calls[0].id]);
    assert_ne!(again.calls[0].id.session, calls[0].id.session, "a new session: no number is used twice");
    assert_eq!(again.calls[0].id.number, 1);
}

#[test]
fn retired_incarnations_in_a_label_are_replaced_by_their_count() {
    let mut harness = Harness::new();
    let calls = harness.submit(vec![set(1, 7)]).only().1.calls.clone();
    harness.answer(1, &calls, &label(&[(4, 2), (5, 9)]));
    let calls = harness.submit(vec![set(2, 7)]).only().1.calls.clone();
    let slot = |replica| Slot { replica: PeerId(replica), incarnation: 0 };
    let retired =
        [(4, 3), (5, 8)].map(|(replica, last)| RetiredIncarnation { slot: slot(replica), last, nth: replica + 10 });
    harness.reply(1, Replies { retired: retired.to_vec(), ..answers(&calls, &label(&[(1, 1)])) });
    let sent = harness.submit(vec![set(3, 7)]).only().1.labels[0].clone();
    let expected = [(Slot::RETIRED, 14), (slot(1), 1), (slot(5), 9)].into_iter().collect::<Timestamp>();
    assert_eq!(sent, expected, "the lost updates of stream 5 stay, so that the replica can refuse the call");
}
