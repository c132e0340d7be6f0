//! Tests of the front end's resource limits.

use super::*;

#[test]
fn an_operation_above_the_size_limit_fails() {
    let mut harness = Harness::new();
    let large = |bytes: usize| client_call(1, 7, Op::Update((1, vec![0; bytes])));
    assert_eq!(harness.submit(vec![large(MAX_OPERATION_BYTES)]).answered(), [(1, Err(Failure::Large))]);
    assert_eq!(harness.submit(vec![large(MAX_OPERATION_BYTES - 100)]).to(), 1);
}

#[test]
fn messages_respect_the_size_limit_without_splitting_a_session_batch() {
    let mut harness = Harness::new();
    let half = |session| client_call(0, session, Op::Update((1, vec![0; MAX_OPERATION_BYTES / 2 - 100])));
    let output = harness.submit((0..12).flat_map(|number| [half(number % 6), half(number % 6)]).collect());
    let sent = output.sent();
    assert!(sent.len() > 1);
    let mut sessions = Vec::new();
    for (_, calls) in sent {
        let bytes = rumormill_core::Wire::measure(&Message::Calls(calls.clone())).bytes as usize;
        assert!(bytes <= crate::MAX_MESSAGE_BYTES, "{bytes}");
        let mut here: Vec<_> = calls.calls.iter().map(|call| call.id.session).collect();
        here.dedup();
        sessions.extend(here);
    }
    assert_eq!(sessions.len(), 6, "no session is in two messages");
}

#[test]
fn pending_calls_per_session_are_limited() {
    let mut harness = Harness::new();
    let output = harness.submit((0..=MAX_SESSION_CALLS as u64).map(|ticket| get(ticket, 7)).collect());
    assert_eq!(output.answered(), [(MAX_SESSION_CALLS as u64, Err(Failure::Full))]);
    assert_eq!(output.only().1.calls.len(), 256, "a chain has a bound of its own");
}

#[test]
fn pending_calls_per_front_end_are_limited() {
    let mut harness = Harness::new();
    let most = super::super::MAX_CALLS as u64;
    let output = harness.submit((0..most + 5).map(|ticket| get(ticket, u128::from(ticket % 1_000))).collect());
    let refused: Vec<u64> = output.answered().iter().map(|(ticket, _)| *ticket).collect();
    assert!(refused.into_iter().eq(most..most + 5));
}

#[test]
fn new_sessions_inherit_the_labels_of_evicted_sessions() {
    let mut harness = Harness::new();
    for first in (0..MAX_SESSIONS as u128).step_by(1_024) {
        let output = harness.submit((first..first + 1_024).map(|session| get(0, session)).collect());
        let calls: Vec<_> = output.sent().into_iter().flat_map(|(_, calls)| calls.calls.clone()).collect();
        harness.answer(1, &calls, &label(&[(1, first as u64 + 1)]));
    }
    // All sessions have their reference bit set: the first sweep clears it, and the second evicts the oldest session.
    let output = harness.submit(vec![get(1, u128::MAX)]);
    assert_eq!(output.only().1.labels, [label(&[(1, 1)])], "the label of the evicted session");
    harness.peer.request(Request::Status);
    let Store::FrontEnd(front) = &harness.peer.state else { panic!("a front end") };
    assert_eq!(front.sessions.len(), MAX_SESSIONS);
}

#[test]
fn closed_sessions_leak_no_state() {
    let mut harness = Harness::new();
    for session in 0..10_000 {
        let calls = harness.submit(vec![set(0, session)]).only().1.calls.clone();
        harness.peer.request(Request::Close(SessionId(session)));
        harness.answer(1, &calls, &label(&[(1, 1)]));
    }
    let Store::FrontEnd(front) = &harness.peer.state else { panic!("a front end") };
    assert_eq!((front.sessions.len(), front.waiting, front.deadlines.len()), (0, 0, 0));
    let size = postcard::to_vec(&**front).unwrap().len();
    assert!(size < 20_000, "{size} bytes are left");
}

#[test]
fn malformed_replies_are_reported() {
    let mut harness = Harness::new();
    let calls = harness.submit(vec![get(1, 7)]).only().1.calls.clone();
    let mut replies = answers(&calls, &Timestamp::new());
    replies.replies[0].label = 9;
    assert!(harness.reply(1, replies.clone()).misbehaved());
    (replies.replies[0].label, replies.replies[0].result) = (0, Ok(None));
    assert!(harness.reply(1, replies.clone()).misbehaved(), "a query's reply must have a result");
    replies.replies[0].id.session = SessionId(12);
    assert!(harness.reply(1, replies).answered().is_empty(), "a reply for an unknown session is ignored");
    assert_eq!(harness.answer(1, &calls, &Timestamp::new()).answered(), [(1, old())]);
}
