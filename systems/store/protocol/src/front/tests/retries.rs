//! Replica selection, retries and failover.

use super::*;

#[test]
fn an_unanswered_call_is_resent_unchanged_to_the_next_replica() {
    let mut harness = Harness::new();
    let calls = harness.submit(vec![set(1, 7), get(2, 7)]).only().1.calls.clone();
    assert!(harness.wait(millis(99)).sent().is_empty());
    let output = harness.wait(millis(2));
    let (to, copies) = output.only();
    assert_eq!(to, 2);
    assert_eq!(
        (&copies.calls[0], copies.calls[1].id),
        (&calls[0], calls[1].id),
        "the update is resent with the same timestamp"
    );
    assert_eq!(harness.wait(millis(100)).to(), 3);
    assert_eq!(harness.wait(millis(100)).to(), 1, "failover wraps around");
    let output = harness.answer(1, &calls, &label(&[(1, 1)]));
    assert_eq!(output.answered(), [(1, old()), (2, old())]);
    assert_eq!(harness.submit(vec![set(3, 7)]).to(), 1);
    assert_eq!(harness.submit(vec![set(4, 8)]).to(), 1, "other sessions, too");
}

#[test]
fn only_unanswered_calls_and_later_queries_are_resent() {
    let mut harness = Harness::new();
    let calls = harness.submit(vec![set(1, 7), set(2, 7), get(3, 7), get(4, 7)]).only().1.calls.clone();
    harness.answer(1, &[calls[0].clone(), calls[3].clone()], &label(&[(1, 1)]));
    let output = harness.wait(millis(150));
    let (_, again) = output.only();
    let ids: Vec<_> = again.calls.iter().map(|call| (call.id, matches!(call.op, Op::Update(_)))).collect();
    // The completed query is resent too, so that it cannot return older data than the query before it.
    assert_eq!(ids, [(calls[1].id, true), (calls[2].id, false), (calls[3].id, false)]);
    assert_eq!(again.labels, [label(&[(1, 1)])]);
}

#[test]
fn a_call_that_times_out_has_an_unknown_outcome() {
    let mut harness = Harness::new();
    harness.submit(vec![set(1, 7), ClientCall { timeout: millis(250), ..set(2, 8) }]);
    assert_eq!(harness.wait(millis(260)).answered(), [(2, Err(Failure::Unknown))]);
    let output = harness.wait(millis(800));
    assert_eq!(output.answered(), [(1, Err(Failure::Unknown))]);
    assert!(harness.wait(Duration::from_secs(60)).sent().is_empty(), "retries have stopped");
    assert_eq!(harness.timers.len(), 0);
}

#[test]
fn a_session_continues_after_a_failed_call() {
    let mut harness = Harness::new();
    harness.submit(vec![ClientCall { timeout: millis(50), ..set(1, 7) }]);
    assert!(harness.submit(vec![set(2, 7)]).sent().is_empty());
    let output = harness.wait(millis(60));
    assert_eq!(output.answered(), [(1, Err(Failure::Unknown))]);
    let (_, calls) = output.only();
    assert_eq!(calls.calls[0].id.number, 2);
    assert_eq!(calls.finished.len(), 1, "the first call is acknowledged");
}

#[test]
fn an_offline_replica_is_avoided_for_a_while() {
    let mut harness = Harness::new();
    let calls = harness.submit(vec![set(1, 7)]).only().1.calls.clone();
    let output = harness.refuse(1, &calls, Refusal::Offline);
    assert_eq!(output.to(), 2, "at once");
    harness.answer(2, &calls, &label(&[(2, 1)]));
    assert_eq!(harness.submit(vec![set(2, 8)]).to(), 2);
    harness.wait(Duration::from_secs(11));
    assert_eq!(harness.submit(vec![set(3, 9)]).to(), 1, "the replica may have recovered");
}

#[test]
fn an_overloaded_replica_still_gets_the_next_call() {
    let mut harness = Harness::new();
    let calls = harness.submit(vec![set(1, 7)]).only().1.calls.clone();
    assert_eq!(harness.refuse(1, &calls, Refusal::Overloaded).to(), 2);
    assert_eq!(harness.submit(vec![set(2, 8)]).to(), 1);
}

#[test]
fn refused_calls_are_retried_with_backoff_until_timeout() {
    let mut harness = Harness::new();
    let calls = harness.submit(vec![set(1, 7)]).only().1.calls.clone();
    for round in 0..3 {
        let first = if round == 0 { 1 } else { harness.wait(millis(20)).to() };
        for step in 0..3 {
            let output = harness.refuse((first - 1 + step) % 3 + 1, &calls, Refusal::Overloaded);
            assert_eq!(output.sent().len(), usize::from(step < 2), "round {round}, step {step}");
        }
    }
    let mut sent = 0;
    let output = loop {
        let output = harness.wait(millis(10));
        sent += output.sent().len();
        for to in output.sent().iter().map(|(to, _)| *to).collect::<Vec<_>>() {
            for step in 0..3 {
                harness.refuse((to - 1 + step) % 3 + 1, &calls, Refusal::Offline);
            }
        }
        if !output.answered().is_empty() {
            break output;
        }
    };
    assert_eq!(output.answered(), [(1, Err(Failure::Busy))], "no replica accepted it");
    assert!((5..40).contains(&sent), "{sent} rounds: the backoff grows up to the retry interval");
}

#[test]
fn zero_timeout_tries_each_replica_once_in_order() {
    let mut harness = Harness::new();
    let calls = harness.submit(vec![set(1, 7)]).only().1.calls.clone();
    harness.refuse(1, &calls, Refusal::Offline);
    let output = harness.submit(vec![ClientCall { timeout: Duration::ZERO, ..set(2, 8) }]);
    let (to, calls) = output.only();
    assert_eq!(to, 1, "the fixed order ignores earlier refusals");
    let calls = calls.calls.clone();
    assert_eq!(harness.refuse(1, &calls, Refusal::Offline).to(), 2);
    assert_eq!(harness.refuse(2, &calls, Refusal::Overloaded).to(), 3);
    let output = harness.refuse(3, &calls, Refusal::Overloaded);
    assert_eq!((output.answered(), output.sent().len()), (vec![(2, Err(Failure::Busy))], 0));
}

#[test]
fn zero_timeout_tries_each_unresponsive_replica_once() {
    let mut harness = Harness::new();
    harness.submit(vec![ClientCall { timeout: Duration::ZERO, ..set(2, 8) }]);
    assert_eq!(harness.wait(millis(100)).to(), 2);
    assert_eq!(harness.wait(millis(100)).to(), 3);
    assert_eq!(harness.wait(millis(100)).answered(), [(2, Err(Failure::Unknown))]);
}

#[test]
fn forced_calls_are_routed_to_the_primary() {
    let mut harness = Harness::new();
    let forced = |ticket, session| ClientCall { order: Order::Forced, ..set(ticket, session) };
    let calls = harness.submit(vec![forced(1, 7), set(2, 7)]).only().1.calls.clone();
    assert_eq!(calls.len(), 1, "a forced call is sent alone");
    assert_eq!(harness.refuse(1, &calls, Refusal::NotPrimary(Some(PeerId(3)))).to(), 3);
    let output = harness.answer(3, &calls, &label(&[(0, 1)]));
    assert_eq!((output.answered(), output.to()), (vec![(1, old())], 1));
    assert_eq!(harness.submit(vec![forced(3, 8)]).to(), 3, "it is remembered");
    let output = harness.wait(millis(3_000));
    assert_eq!(output.sent().last().map(|(to, _)| *to), Some(1), "and dropped after a long silence");
}

#[test]
fn redirects_to_the_primary_do_not_loop() {
    let mut harness = Harness::new();
    let calls = harness.submit(vec![ClientCall { order: Order::Immediate, ..get(1, 7) }]).only().1.calls.clone();
    assert_eq!(harness.refuse(1, &calls, Refusal::NotPrimary(None)).to(), 2);
    assert_eq!(harness.refuse(2, &calls, Refusal::NotPrimary(Some(PeerId(1)))).to(), 1);
    let output = harness.refuse(1, &calls, Refusal::NotPrimary(Some(PeerId(2))));
    assert!(output.sent().is_empty(), "after three attempts it backs off");
    assert_eq!(harness.wait(millis(10)).to(), 2);
}

#[test]
fn only_queries_get_a_new_timestamp_when_refused_as_too_old() {
    let mut harness = Harness::new();
    let calls = harness.submit(vec![set(1, 7), get(2, 7)]).only().1.calls.clone();
    assert_eq!(harness.refuse(1, &calls, Refusal::Late).to(), 2, "the next replica's clock may accept the call");
    harness.refuse(2, &calls, Refusal::Late);
    assert_eq!(harness.refuse(3, &calls, Refusal::Late).answered(), [(1, Err(Failure::Unknown))]);
    let output = harness.wait(millis(10));
    let (to, again) = output.only();
    assert_eq!(again.calls.len(), 1);
    assert!(again.calls[0].time > calls[1].time);
    let again = again.calls.clone();
    assert_eq!(harness.answer(to, &again, &Timestamp::new()).answered(), [(2, old())]);
}

#[test]
fn calls_that_depend_on_permanently_lost_updates_fail_without_retry() {
    let mut harness = Harness::new();
    let calls = harness.submit(vec![get(1, 7)]).only().1.calls.clone();
    let lost = Refusal::Lost(Slot { replica: PeerId(2), incarnation: 0 }, 5);
    let output = harness.refuse(1, &calls, lost);
    assert_eq!((output.answered(), output.sent().len()), (vec![(1, Err(Failure::Refused(lost)))], 0));
}

#[test]
fn an_oversized_result_does_not_fail_other_queries() {
    let mut harness = Harness::new();
    let calls = harness.submit(vec![get(1, 7), get(2, 7)]).only().1.calls.clone();
    let output = harness.refuse(1, &calls[..1], Refusal::Large);
    assert_eq!((output.answered(), output.sent().len()), (vec![(1, Err(Failure::Refused(Refusal::Large)))], 0));
    assert_eq!(harness.answer(1, &calls[1..], &label(&[(1, 1)])).answered(), [(2, old())]);
}

#[test]
fn a_late_refusal_from_a_previous_target_is_ignored() {
    let mut harness = Harness::new();
    let calls = harness.submit(vec![set(1, 7)]).only().1.calls.clone();
    assert_eq!(harness.wait(millis(100)).to(), 2);
    assert!(harness.refuse(1, &calls, Refusal::Offline).sent().is_empty());
    assert_eq!(harness.answer(1, &calls, &label(&[(1, 1)])).answered(), [(1, old())], "but a late answer counts");
}

#[test]
fn calls_fail_over_at_once_when_a_link_goes_down() {
    let mut harness = Harness::new();
    harness.submit(vec![set(1, 7)]);
    let effects = harness.peer.activate(|state, cx| state.on_link(cx, PeerId(2), rumormill_core::Link::Down));
    assert!(harness.record(effects).sent().is_empty());
    let effects = harness.peer.activate(|state, cx| state.on_link(cx, PeerId(1), rumormill_core::Link::Down));
    assert_eq!(harness.record(effects).to(), 2);
}

#[test]
fn a_newer_membership_is_adopted() {
    let mut harness = Harness::new();
    let calls = harness.submit(vec![set(1, 7)]).only().1.calls.clone();
    let replicas = Some(Replicas { version: 1, members: [9, 3].map(PeerId).to_vec() });
    harness.reply(1, Replies { replicas, ..answers(&calls, &label(&[(1, 1)])) });
    assert_eq!(harness.submit(vec![set(2, 7)]).to(), 9);
}

#[test]
fn replies_advance_the_hybrid_logical_clock() {
    let mut harness = Harness::new();
    let calls = harness.submit(vec![set(1, 7)]).only().1.calls.clone();
    harness.reply(1, Replies { time: 1_000_000, ..answers(&calls, &label(&[(1, 1)])) });
    assert!(harness.submit(vec![set(2, 8)]).only().1.calls[0].time > 1_000_000);
}

#[test]
fn setting_the_clock_back_does_not_delay_retries() {
    let mut harness = Harness::new();
    harness.peer.now = Instant::ZERO + Duration::from_secs(100);
    harness.submit(vec![set(1, 7)]);
    let (_, timer) = harness.timers.remove(0);
    harness.peer.now = Instant::ZERO;
    let effects = harness.peer.timer(timer);
    assert_eq!(harness.record(effects).to(), 2);
}

#[test]
fn non_members_are_tried_when_all_known_members_refuse() {
    let mut harness = Harness::new();
    let first = harness.submit(vec![get(0, 7)]).only().1.calls.clone();
    let mut replies = answers(&first, &Timestamp::new());
    replies.replicas = Some(Replicas { version: 1, members: vec![PeerId(2)] });
    harness.reply(1, replies);
    let mut asked = BTreeMap::new();
    let mut output = harness.submit(vec![ClientCall { timeout: Duration::from_secs(5), ..get(1, 7) }]);
    for _ in 0..20 {
        let sent: Vec<_> = output.sent().into_iter().map(|(to, calls)| (to, calls.calls.clone())).collect();
        for (to, calls) in sent {
            *asked.entry(to).or_insert(0) += 1;
            output = harness.refuse(to, &calls, Refusal::Fenced);
        }
        if output.sent().is_empty() {
            output = harness.wait(millis(150));
        }
    }
    assert!(asked.keys().eq(&[1, 2, 3]) && asked[&2] > asked[&1], "{asked:?}");
}

#[test]
fn a_failure_names_the_unresponsive_replica() {
    let missing = Refusal::Missing(PeerId(3));
    let immediate = |client_call: ClientCall<Registers>| ClientCall { order: Order::Immediate, ..client_call };
    for (client_call, end) in [(get(1, 7), Failure::Refused(missing)), (set(1, 7), Failure::Silent(PeerId(3)))] {
        let mut harness = Harness::new();
        let calls = harness.submit(vec![immediate(client_call)]).only().1.calls.clone();
        harness.refuse(1, &calls, missing);
        assert_eq!(harness.wait(millis(100)).to(), 1, "the replica may have recovered");
        assert_eq!(harness.wait(millis(900)).answered(), [(1, Err(end))], "the second try was not answered in time");
    }
    // If the call times out during a backoff, no replica can be processing it.
    let mut harness = Harness::new();
    let mut output = harness.submit(vec![immediate(set(1, 7))]);
    while output.answered().is_empty() {
        let sent: Vec<_> = output.sent().iter().map(|(to, sent)| (*to, sent.calls.clone())).collect();
        sent.into_iter().for_each(|(to, calls)| drop(harness.refuse(to, &calls, missing)));
        output = harness.wait(millis(1));
    }
    assert_eq!(output.answered(), [(1, Err(Failure::Refused(missing)))]);
}
