//! Tests that expiry and transactions converge to the state of executing in HLC timestamp order.

use std::collections::BTreeMap;

use proptest::prelude::*;

use super::convergence::{Disk, kind_update, update};
use super::model::Timed;
use super::{hlc, parts, seen_at};
use crate::apps::Bytes;
use crate::apps::kv::{Answer, Deadline, Error, ExpireIf, KeyValue, Kind, Put, Query, Update};
use crate::{Application, Changed, Op, Order};

const MS: u64 = 1_000_000;

/// The time between two updates.
const STEP: u64 = 30 * MS;

fn expire(key: &str, ms: i64) -> Update {
    Update::Expire { key: key.into(), deadline: Deadline::After(ms), only: ExpireIf::default() }
}

fn put(key: &str, ms: i64) -> Put {
    Put { deadline: Some(Deadline::After(ms)), ..Put::new(key.into(), "7".into()) }
}

fn add(key: &str) -> Update {
    Update::Add { key: key.into(), by: 1 }
}

/// Generates a mix of updates from `base` and of expiry updates on `keys`, some of them grouped into transactions.
fn timed(base: BoxedStrategy<Update>, keys: &'static [&'static str]) -> impl Strategy<Value = Vec<Update>> {
    let key = move || prop::sample::select(keys);
    let span = || prop::sample::select(vec![-1, 10, 30, 45, 60, 100, 200, 5_000]);
    let one = prop_oneof![
        10 => base,
        5 => (key(), span()).prop_map(|(key, ms)| expire(key, ms)),
        1 => key().prop_map(|key| Update::Persist(key.into())),
        1 => (key(), span()).prop_map(|(key, ms)| Update::Put(Box::new(put(key, ms)))),
    ];
    let transaction = prop::collection::vec(one.clone().prop_map(Op::Update), 0..4).prop_map(Update::Transaction);
    prop::collection::vec(prop_oneof![5 => one, 1 => transaction], 1..20)
}

/// Generates timestamped updates and an execution order that is either random or nearly sorted.
fn cases() -> impl Strategy<Value = (Vec<(u64, Update)>, Vec<usize>)> {
    let set = (any::<bool>(), prop::sample::select(vec!["a", "b"])).prop_map(|(adds, member)| {
        let (key, members) = ("k".into(), vec![member.into()]);
        if adds { Update::SetAdd { key, members } } else { Update::SetRemove { key, members } }
    });
    let updates = prop_oneof![
        timed(update().boxed(), &["k"]),
        timed(kind_update().boxed(), &["c", "h"]),
        timed(Just(add("k")).boxed(), &["k"]),
        timed(set.boxed(), &["k"]),
    ];
    (updates, prop_oneof![Just(3_usize), Just(100)]).prop_flat_map(|(updates, lateness)| {
        let delays = prop::collection::vec(0..=lateness, updates.len());
        let updates: Vec<_> = (1..).map(|nth: u64| nth * STEP).zip(updates).collect();
        let order = delays.prop_map(|delays| {
            let mut order: Vec<usize> = (0..delays.len()).collect();
            order.sort_by_key(|&index| index + delays[index]);
            order
        });
        (Just(updates), order)
    })
}

/// Checks the values, deadlines and key count at `now` against a model that has executed `updates`.
fn check<'a>(
    state: &KeyValue,
    updates: impl Iterator<Item = &'a (u64, Update)>,
    now: u64,
) -> Result<(), TestCaseError> {
    let mut model = Timed::default();
    updates.for_each(|(time, update)| drop(model.execute(*time, update)));
    model.advance(now);
    prop_assert_eq!(&seen_at(state, now), &model.model.0);
    let deadlines = state.seen(now).filter_map(|(key, _, deadline)| Some((key.clone(), deadline?)));
    prop_assert_eq!(deadlines.collect::<BTreeMap<_, _>>(), model.deadlines);
    prop_assert_eq!(state.query_at(now, &Query::Size), Answer::Number(model.model.0.len() as i64));
    Ok(())
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(rumormill_test_kit::scaled(500, 5_000)))]

    #[test]
    fn in_order_execution_matches_the_model((updates, _) in cases()) {
        let (mut state, mut model) = (KeyValue::default(), Timed::default());
        for (time, update) in &updates {
            prop_assert_eq!(state.update(hlc(*time), update, &mut Changed::default()), model.execute(*time, update));
        }
    }

    #[test]
    fn reordered_execution_matches_the_model_across_compaction_and_restarts(
        (updates, order) in cases(),
        compact_from in 0_usize..30,
        restart in prop::bool::weighted(0.3),
    ) {
        let (mut state, mut disk, mut changed) = (KeyValue::default(), Disk::default(), Changed::default());
        let mut now = 0;
        for (done, &index) in order.iter().enumerate() {
            let (time, update) = &updates[index];
            state.update(hlc(*time), update, &mut changed);
            now = now.max(*time);
            if done >= compact_from {
                let low_watermark =
                    order[done + 1..].iter().map(|&index| updates[index].0).min().unwrap_or(now + 2 * STEP);
                now = now.max(low_watermark);
                state.compact(low_watermark, &mut changed);
            }
            disk.write(&state, &mut changed);
            if restart {
                state = disk.read();
            }
            let executed = (0..updates.len()).filter(|index| order[..=done].contains(index));
            check(&state, executed.map(|index| &updates[index]), now)?;
        }
        check(&disk.read(), updates.iter(), now)?;
        let end = now + 10_000 * MS;
        for _ in 0..2 { state.compact(end, &mut changed); }
        disk.write(&state, &mut changed);
        check(&state, updates.iter(), end)?;
        prop_assert!(state.due.is_empty() && state.deadlines.is_empty());
        prop_assert_eq!(state.entries.iter().count(), seen_at(&state, end).len(), "expired keys take no memory");
        prop_assert_eq!(parts(&disk.read()).into_keys().collect::<Vec<_>>(), parts(&state).into_keys().collect::<Vec<_>>());
    }

    #[test]
    fn state_parts_can_be_restored_in_any_order((updates, order) in cases(), seed: u64) {
        let mut state = KeyValue::default();
        for index in order {
            state.update(hlc(updates[index].0), &updates[index].1, &mut Changed::default());
        }
        let mut all: Vec<_> = parts(&state).into_iter().collect();
        rumormill_core::Rng::new(seed).shuffle(&mut all);
        let mut again = KeyValue::default();
        all.iter().chain(&all).for_each(|(key, value)| again.restore(key, value).unwrap());
        check(&again, updates.iter(), updates.len() as u64 * STEP)?;
    }
}

fn at(state: &mut KeyValue, ms: u64, update: &Update) -> Answer {
    state.update(hlc(ms * MS), update, &mut Changed::default())
}

#[test]
fn an_out_of_order_persist_command_cancels_an_expiry() {
    let mut state = KeyValue::default();
    at(&mut state, 1, &Update::Put(Box::new(put("n", 10))));
    assert_eq!(state.query_at(4 * MS, &Query::TimeToLive("n".into())), Answer::Number(7));
    assert_eq!(at(&mut state, 20, &add("n")), Answer::Number(1));
    at(&mut state, 5, &Update::Persist("n".into()));
    assert_eq!(state.query_at(30 * MS, &Query::Get("n".into())), Answer::Value(Some("8".into())));
}

#[test]
fn digest_includes_deadlines_and_ignores_expired_keys() {
    let with = |ms| {
        let mut state = KeyValue::default();
        at(&mut state, 1, &Update::Put(Box::new(put("n", ms))));
        state
    };
    assert_ne!(with(10).digest_at(5 * MS), with(11).digest_at(5 * MS));
    let mut compacted = with(10);
    compacted.compact(20 * MS, &mut Changed::default());
    assert_eq!((compacted.size, with(10).size), (0, 1));
    assert_eq!((compacted.digest_at(20 * MS), compacted.digest()), (with(10).digest_at(20 * MS), with(10).digest()));
}

#[test]
fn late_increments_with_a_sliding_ttl_avoid_quadratic_replay() {
    // Replaying the key's history for each late update would visit 10^10 writes.
    let (mut state, count) = (KeyValue::default(), 50_000);
    let hit = Update::Transaction(vec![Op::Update(add("n")), Op::Update(expire("n", 1_000))]);
    for offset in [0, 1] {
        (1..=count).for_each(|nth| drop(at(&mut state, 2 * nth + offset, &hit)));
    }
    assert_eq!(state.query_at(2 * count * MS, &Query::Get("n".into())), Answer::Value(Some((2 * count as i64).into())));
}

#[test]
fn only_conditional_updates_and_clear_need_a_total_order() {
    let if_absent = Update::Put(Box::new(Put { if_exists: Some(false), ..put("k", 1) }));
    let inside = |update: &Update| Update::Transaction(vec![Op::Update(add("n")), Op::Update(update.clone())]);
    for (update, order) in [
        (if_absent, Order::Immediate),
        (Update::Clear, Order::Immediate),
        (Update::Put(Box::new(put("k", 1))), Order::Causal),
        (expire("k", 1), Order::Causal),
    ] {
        assert_eq!([&update, &inside(&update)].map(KeyValue::least_order), [order; 2], "{update:?}");
    }
}

#[test]
fn clearing_leaves_nothing_on_disk() {
    let (mut state, mut disk, mut changed) = (KeyValue::default(), Disk::default(), Changed::default());
    let members = Update::SetAdd { key: "s".into(), members: vec!["a".into()] };
    for (time, update) in (1..).zip([add("n"), expire("n", 50), members, Update::Clear]) {
        state.update(hlc(time), &update, &mut changed);
        disk.write(&state, &mut changed);
        assert_eq!(parts(&disk.read()).is_empty(), update == Update::Clear);
    }
}

#[test]
fn a_transaction_with_oversized_replies_still_applies_its_writes() {
    let mut state = KeyValue::default();
    at(&mut state, 1, &Update::Set([("long".into(), vec![b'x'; 600_000].into())].into()));
    let get = Op::Query(Query::Get("long".into()));
    let Answer::Each(answers) = at(&mut state, 2, &Update::Transaction(vec![get.clone(), get, Op::Update(add("n"))]))
    else {
        panic!("no list")
    };
    assert!(matches!(answers[..], [Answer::Value(Some(_)), Answer::Error(Error::TooLarge), Answer::Number(1)]));
}

#[test]
fn decoding_rejects_nested_transactions_batches_and_result_lists() {
    fn check<T: crate::Operation>(leaf: T, list: fn(T) -> T) {
        let decode = |value: T| postcard::from_bytes::<T>(&postcard::to_vec(&value).unwrap()).ok();
        assert_eq!([list(list(leaf.clone())), list(leaf.clone())].map(decode), [None, Some(list(leaf))]);
    }
    check(add("n"), |update| Update::Transaction(vec![Op::Update(update)]));
    check(Query::Size, |query| Query::Batch(vec![query]));
    check(Answer::Ok, |answer| Answer::Each(vec![answer]));
}

#[test]
fn a_large_set_is_scanned_in_size_limited_pages() {
    let mut state = KeyValue::default();
    let mut members: Vec<Bytes> = (0..400).map(|nth| format!("{nth:05}").repeat(2_000).into()).collect();
    at(&mut state, 1, &Update::SetAdd { key: "s".into(), members: members.clone() });
    let (mut cursor, mut found) = (0, Vec::new());
    loop {
        let scan = Query::ScanCollection { key: "s".into(), kind: Kind::Set, cursor, pattern: None, count: 1_000 };
        let Answer::Page { cursor: next, keys } = state.query(&scan) else { panic!("no page") };
        assert!((1..=105).contains(&keys.len()), "{}", keys.len());
        found.extend(keys);
        cursor = next;
        if cursor == 0 {
            break;
        }
    }
    found.sort();
    members.sort();
    assert!(found == members);
}
