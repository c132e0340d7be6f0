//! Unit tests of the log, the call table and dependency tracking.

use std::sync::Arc;

use super::super::call_table::{CallTable, Known};
use super::super::log::{AppendError, Entry, Log};
use super::super::outbox::{Outbox, Seen};
use super::super::parked_calls::{Chain, DeferredAnswer, Parked};
use super::*;

fn entry(slot: Slot, number: u64) -> Entry<Ledger> {
    let record = Arc::new(Packed::new(record(slot, number, Timestamp::new(), id(slot.replica.0, number))));
    Entry { record, executed: false, batch: 0 }
}

#[test]
fn log_truncates_only_executed_and_replicated_prefix() {
    let mut log = Log::default();
    assert_eq!(log.fits(slot(1), 2), Err(AppendError::Gap));
    (1..=5).for_each(|number| log.append(entry(slot(1), number)));
    assert_eq!(log.fits(slot(1), 5), Err(AppendError::Known));
    assert!(log.execute(slot(1), 1));
    assert!(!log.execute(slot(1), 1), "once");
    [3, 4].into_iter().for_each(|number| assert!(log.execute(slot(1), number)));
    assert_eq!(log.executed(), &clock(&[(1, 1)]), "the second is missing");
    log.collect(|_| 3, |_| ());
    assert_eq!((log.len(), log.collected()), (4, &clock(&[(1, 1)])));
    log.execute(slot(1), 2);
    assert_eq!(log.executed(), &clock(&[(1, 4)]));
    let mut gone = Vec::new();
    log.collect(|_| 3, |entry| gone.push(entry.record.number));
    assert_eq!((gone, log.len(), log.held()), (vec![2, 3], 2, &clock(&[(1, 5)])));
    assert!(log.get(slot(1), 3).is_none() && log.get(slot(1), 4).is_some());
}

#[test]
fn log_range_iterates_in_hlc_order() {
    let mut log = Log::default();
    for number in 1..=4 {
        log.append(entry(slot(1), number));
        log.append(entry(slot(2), number));
    }
    let between = |since: &Timestamp, upto: &Timestamp| -> Vec<_> {
        log.between(since, upto).map(|entry| (entry.record.slot, entry.record.number)).collect()
    };
    assert_eq!(between(&clock(&[(1, 2), (2, 3)]), log.held()), [(slot(1), 3), (slot(1), 4), (slot(2), 4)]);
    assert_eq!(between(&clock(&[(1, 2)]), &clock(&[(1, 3), (2, 1)])), [(slot(2), 1), (slot(1), 3)]);
    assert_eq!(between(&clock(&[(1, 9), (2, 9)]), log.held()), []);
}

fn executed(table: &mut CallTable<Ledger>, session_number: u64, number: u64, seconds: u64) {
    let hlc = HlcTimestamp { time: seconds * SECOND, call: id(session_number, number) };
    if let Some(session) = table.execute(hlc, false) {
        session.keep(number, (slot(1), number), Answer::Written);
    }
}

#[test]
fn call_table_retains_calls_until_low_watermark_passes() {
    let mut table = CallTable::default();
    executed(&mut table, 1, 1, 10);
    executed(&mut table, 1, 3, 20);
    assert!(matches!(table.find(id(1, 1)), Known::Executed(Some(_))));
    assert!(matches!(table.find(id(1, 2)), Known::New));
    table.finish(&[id(1, 2)], true);
    assert!(matches!(table.find(id(1, 1)), Known::Executed(None)), "its answer need not be kept");
    assert!(matches!(table.find(id(1, 2)), Known::Finished));
    assert_eq!(
        (table.take_pending_acks(), table.take_pending_acks()),
        (vec![id(1, 2)], vec![]),
        "an acknowledgement is gossiped once"
    );
    table.compact(20 * SECOND);
    assert_eq!(table.len(), 1, "an update with exactly that timestamp may still arrive");
    table.compact(20 * SECOND + 1);
    assert_eq!(table.len(), 0);
}

/// Gaps in a session's call numbers can be closed, because calls below the low watermark never arrive.
#[test]
fn compaction_closes_call_number_gaps_below_low_watermark() {
    let mut table = CallTable::default();
    for number in 1..=4000 {
        executed(&mut table, 1, 2 * number, number);
        table.compact(number.saturating_sub(10) * SECOND);
        assert!(table.has_room(session(1)), "after {number}");
    }
    assert!(matches!(table.find(id(1, 7)), Known::Executed(_)), "an old missing number counts as executed");
    assert!(matches!(table.find(id(1, 7999)), Known::New), "a recent one does not");
}

#[test]
fn call_table_rows_round_trip_with_validation() {
    let mut table = CallTable::default();
    executed(&mut table, 5, 1, 10);
    assert!(!table.has_changed(), "changes are not tracked yet");
    table.track_changes(true);
    executed(&mut table, 5, 2, 10);
    executed(&mut table, 6, 1, 10);
    table.compact(0);
    let rows: Vec<_> = std::iter::from_fn(|| table.pop_changed()).collect();
    assert_eq!(rows.len(), 2);
    let mut other: CallTable<Ledger> = CallTable::default();
    for (session, row) in rows {
        other.restore(session, &row.unwrap()).unwrap();
    }
    assert!(matches!(other.find(id(6, 1)), Known::Executed(Some(_))));
    assert!(other.restore(session(7), &[1, 9, 3, 0, 0, 0, 0]).is_err(), "numbers from 9 to 3");
    table.compact(11 * SECOND);
    let gone: Vec<_> = std::iter::from_fn(|| table.pop_changed()).collect();
    assert!(
        gone.len() == 2 && gone.iter().all(|(_, row)| row.is_none()),
        "the rows are also deleted from disk: {gone:?}"
    );
}

#[test]
fn retries_do_not_duplicate_parked_calls_or_deferred_replies() {
    let mut parked = Parked::default();
    let chain = |number| {
        let calls = [(Timestamp::new(), query(id(1, number)))].into();
        Chain { front: FRONT, seen: Timestamp::new(), calls }
    };
    let first = parked.park(chain(1));
    let second = parked.park(chain(1));
    assert!(parked.take(first).is_none(), "the newer chain has replaced it");
    parked.follow(second, Timestamp::new(), query(id(1, 2)));
    assert_eq!(parked.len(), 2);
    assert_eq!(parked.older_than(101 * SECOND), [second]);
    assert_eq!((parked.take(second).unwrap().calls.len(), parked.len()), (2, 0));
    let deferred = |wait| DeferredAnswer { front: FRONT, id: id(1, 1), wait };
    [true, true, false].into_iter().for_each(|wait| parked.defer_answer((slot(1), 1), deferred(wait)));
    assert_eq!(parked.due((slot(1), 1), |deferred| !deferred.wait).as_slice(), [deferred(false)]);
    assert_eq!(parked.due((slot(1), 1), |_| true).as_slice(), [deferred(true)]);
    assert_eq!(parked.len(), 0);
}

#[test]
fn updates_with_the_same_label_share_a_reply_label() {
    let mut replica = replica(1, Ack::Fsync);
    let effects = replica.activate(|_, cx| {
        let mut outbox: Outbox<Ledger> = Outbox::default();
        for number in 1..=3 {
            let seen = Seen::Shared { from: 0, ts: &clock(&[(1, number)]) };
            outbox.answer(FRONT, (id(number, 1), true), seen, Ok(None));
        }
        outbox.answer(FRONT, (id(4, 1), true), Seen::Exactly(&clock(&[(3, 1)])), Ok(None));
        outbox.answer(FRONT, (id(5, 1), false), Seen::Value, Ok(None));
        outbox.send(cx, &clock(&[(1, 9)]), 7);
    });
    let labels: Vec<_> = answers(&effects).into_iter().map(|(_, label)| label).collect();
    let (all, exact, value) = (clock(&[(1, 3)]), clock(&[(3, 1)]), clock(&[(1, 9)]));
    assert_eq!(labels, [all.clone(), all.clone(), all, exact, value]);
}

#[test]
fn an_oversized_query_result_becomes_a_refusal() {
    let mut replica = replica(1, Ack::Fsync);
    let entries = |count| Ok(Some(Answer::Entries(vec![HlcTimestamp { time: 0, call: id(1, 0) }; count])));
    let size = |count| postcard::to_vec(&entries(count).unwrap()).unwrap().len();
    let (fits, large) = (100_000, 120_000);
    assert!(size(fits) < 2 << 20 && size(large) > 2 << 20, "{} and {}", size(fits), size(large));
    let effects = replica.activate(|_, cx| {
        let mut outbox: Outbox<Ledger> = Outbox::default();
        for (number, update, count) in [(1, false, large), (2, true, large), (3, false, fits)] {
            outbox.answer(FRONT, (id(1, number), update), Seen::Value, entries(count));
        }
        outbox.send(cx, &Timestamp::new(), 7);
    });
    let results: Vec<_> = answers(&effects).into_iter().map(|(reply, _)| reply.result).collect();
    assert_eq!(results[..2], [Err(Refusal::Large), Ok(None)], "the update is done");
    assert_eq!(results[2], entries(fits));
}

#[test]
fn labels_count_toward_the_message_size_limit() {
    use rumormill_core::Wire as _;
    let mut replica = replica(1, Ack::Fsync);
    let longest = |nth: u64| (0..128).map(|part| (slot(u64::MAX - part), u64::MAX - nth)).collect::<Timestamp>();
    let effects = replica.activate(|_, cx| {
        let mut outbox: Outbox<Ledger> = Outbox::default();
        for number in 1..=4_096 {
            if outbox.answer(FRONT, (id(1, number), true), Seen::Exactly(&longest(number)), Ok(None)) {
                outbox.send(cx, &Timestamp::new(), 7);
            }
        }
        outbox.send(cx, &Timestamp::new(), 7);
    });
    assert_eq!(answers(&effects).len(), 4_096);
    for effect in &effects {
        let Effect::Send { message, .. } = effect else { continue };
        assert!(message.measure().bytes < 4 << 20, "{} bytes", message.measure().bytes);
    }
}
