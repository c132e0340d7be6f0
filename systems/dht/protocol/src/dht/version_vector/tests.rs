//! Tests of replicas that are written and merged in arbitrary order.

use proptest::prelude::*;

use super::*;

const NOW: Instant = Instant::from_nanos(5_000_000_000);

/// Applies a write with a unique call id. `None` deletes.
fn write(copy: &mut Versions, actor: u64, seen: &VersionVector, value: Option<&str>) -> Result<(), Crowded> {
    let call = CallId(rumormill_core::rng::mix(actor ^ copy.seen().count(Actor(actor)) << 8));
    let write = Write { call, again: false, seen: seen.clone(), value: value.map(|value| (value.into(), None)) };
    copy.write(Actor(actor), write, NOW)
}

fn put(copy: &mut Versions, actor: u64, seen: &VersionVector, value: &str) {
    write(copy, actor, seen, Some(value)).unwrap();
}

fn values(copy: &Versions) -> Vec<String> {
    let text = |sibling: &Sibling| match &sibling.value {
        Value::Bytes(bytes) => String::from_utf8_lossy(bytes).into_owned(),
        Value::Content { root, .. } => root.to_string(),
    };
    copy.siblings().map(text).collect()
}

#[test]
fn a_write_supersedes_only_observed_values() {
    let mut copy = Versions::default();
    put(&mut copy, 1, &VersionVector::default(), "a");
    let read = copy.seen().clone();
    put(&mut copy, 1, &read, "b");
    assert_eq!(values(&copy), ["b"]);
    put(&mut copy, 1, &read, "c");
    assert_eq!(values(&copy), ["b", "c"]);
    let read = copy.seen().clone();
    write(&mut copy, 1, &read, None).unwrap();
    assert_eq!((values(&copy), copy.deleted()), (Vec::new(), Some(NOW)));
}

#[test]
fn alternating_writers_cause_no_sibling_explosion() {
    // Two clients write in turn. Plain version vectors with one entry per server would accumulate siblings here.
    let mut copy = Versions::default();
    let mut read = [VersionVector::default(), VersionVector::default()];
    for turn in 0..1_000 {
        let client = turn % 2;
        put(&mut copy, 1, &read[client], &turn.to_string());
        read[client] = copy.seen().clone();
        assert!(copy.siblings().count() <= 2, "{:?}", values(&copy));
    }
}

#[test]
fn the_number_of_siblings_is_bounded() {
    let mut copy = Versions::default();
    for turn in 0..SIBLINGS_MAX {
        put(&mut copy, 1, &VersionVector::default(), &turn.to_string());
    }
    assert_eq!(write(&mut copy, 1, &VersionVector::default(), Some("more")), Err(Crowded));
    let read = copy.seen().clone();
    put(&mut copy, 1, &read, "one");
    assert_eq!(values(&copy), ["one"]);
}

#[test]
fn timestamps_are_converted_to_the_receivers_clock() {
    let mut copy = Versions::default();
    let value = Some(("a".into(), Some(Duration::from_secs(3))));
    copy.write(Actor(1), Write { call: CallId(1), again: false, seen: VersionVector::default(), value }, NOW).unwrap();
    let there = Instant::from_nanos(1_000_000_000);
    let mut moved = copy.moved(NOW, there);
    assert!(!moved.expire(there + Duration::from_secs(2)));
    assert!(moved.expire(there + Duration::from_secs(3)));
    assert_eq!(moved.deleted(), Some(there + Duration::from_secs(3)));
    let back = moved.moved(there + Duration::from_secs(5), NOW);
    assert_eq!(back.deleted(), Some(Instant::from_nanos(3_000_000_000)));
}

/// An operation on three replicas.
#[derive(Clone, Debug)]
enum Step {
    /// A client writes or deletes at replica `at`, using the causal context that it read from replica `read`.
    Write { read: usize, at: usize, delete: bool },
    /// One replica merges the versions of another.
    Meet { from: usize, to: usize },
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let step = prop_oneof![
        (0..3_usize, 0..3_usize, prop::bool::weighted(0.2)).prop_map(|(read, at, delete)| Step::Write {
            read,
            at,
            delete
        }),
        (0..3_usize, 0..3_usize).prop_map(|(from, to)| Step::Meet { from, to }),
    ];
    prop::collection::vec(step, 0..24)
}

proptest! {
    /// Compares the replicas with a reference model that records the full causal history of every write.
    #[test]
    fn replicas_hold_exactly_the_unsuperseded_writes(steps in steps()) {
        use std::collections::{BTreeMap, BTreeSet};
        let mut copies: [Versions; 3] = std::array::from_fn(|_| Versions::default());
        let mut known: [BTreeSet<usize>; 3] = std::array::from_fn(|_| BTreeSet::new());
        let mut past: BTreeMap<usize, BTreeSet<usize>> = BTreeMap::new();
        for (number, step) in steps.into_iter().enumerate() {
            match step {
                Step::Write { read, at, delete } => {
                    let seen = copies[read].seen().clone();
                    let value = number.to_string();
                    let value = (!delete).then_some(value.as_str());
                    if write(&mut copies[at], at as u64 + 1, &seen, value).is_ok() {
                        let mut before = known[read].clone();
                        if delete {
                            // A delete adds no value: it only supersedes the writes in its history.
                            past.insert(usize::MAX - number, before.clone());
                            before.insert(usize::MAX - number);
                        } else {
                            past.insert(number, before.clone());
                            before.insert(number);
                        }
                        known[at].extend(before);
                    }
                }
                Step::Meet { from, to } => {
                    let theirs = copies[from].clone();
                    let merged = copies[to].merge(&theirs, NOW);
                    prop_assert!(merged || theirs.agrees(&copies[to]) || copies[to].seen().covers(theirs.seen()));
                    prop_assert!(!copies[to].clone().merge(&theirs, NOW), "merging is idempotent");
                    let received = known[from].clone();
                    known[to].extend(received);
                }
            }
            for (copy, known) in copies.iter().zip(&known) {
                let is_old = |write: &usize| known.iter().any(|other| past[other].contains(write));
                let mut right: Vec<String> =
                    known.iter().filter(|write| **write < 1_000 && !is_old(write)).map(usize::to_string).collect();
                let mut held = values(copy);
                right.sort();
held.sort();
                prop_assert_eq!(held, right);
                prop_assert!(copy.is_sound());
            }
        }
    }

    #[test]
    fn a_version_vector_round_trips(dots in prop::collection::btree_map(1..9_u64, 1..9_u64, 0..5)) {
        let mut seen = VersionVector::default();
        dots.into_iter().for_each(|(actor, count)| seen.see(Dot { actor: Actor(actor), count }));
        prop_assert_eq!(VersionVector::from_bytes(&seen.to_bytes()), Some(seen));
    }
}

#[test]
fn writes_and_deletes_do_not_remove_a_block_stored_under_the_same_key() {
    let mut copy = Versions::of_block("block".into(), Some(NOW));
    put(&mut copy, 1, &VersionVector::default(), "a");
    let read = copy.seen().clone();
    write(&mut copy, 1, &read, None).unwrap();
    assert_eq!((copy.block(), copy.deleted(), copy.is_sound()), (Some(&"block".into()), Some(NOW), true));
    assert!(!copy.merge(&Versions::of_block("block".into(), None), NOW));
    assert!(!copy.expire(NOW + Duration::from_secs(9)), "the later expiry wins");
}

#[test]
fn a_write_retried_at_another_replica_is_deduplicated() {
    let (mut slow, mut quick) = (Versions::default(), Versions::default());
    let first =
        Write { call: CallId(7), again: false, seen: VersionVector::default(), value: Some(("a".into(), None)) };
    quick.write(Actor(2), Write { again: true, ..first.clone() }, NOW).unwrap();
    let read = quick.seen().clone();
    put(&mut quick, 2, &read, "b");
    // The first replica was paused, and applies the write late.
    slow.write(Actor(1), first.clone(), NOW).unwrap();
    let mut other = slow.clone();
    slow.merge(&quick, NOW);
    assert_eq!(values(&slow), ["b"]);
    quick.merge(&other, NOW);
    assert_eq!(values(&quick), ["b"]);
    // Two copies of the same write, neither of them overwritten, merge into one sibling.
    let mut twice = Versions::default();
    twice.write(Actor(2), Write { again: true, ..first }, NOW).unwrap();
    other.merge(&twice, NOW);
    assert_eq!(values(&other), ["a"]);
}

#[test]
fn a_write_applied_at_three_replicas_survives_merging() {
    let write =
        |again| Write { call: CallId(7), again, seen: VersionVector::default(), value: Some(("a".into(), None)) };
    let (mut first, mut late) = (Versions::default(), Versions::default());
    first.write(Actor(1), write(true), NOW).unwrap();
    let mut second = first.clone();
    second.write(Actor(3), write(true), NOW).unwrap();
    late.write(Actor(2), write(false), NOW).unwrap();
    first.merge(&late, NOW);
    second.merge(&late, NOW);
    first.merge(&second, NOW);
    assert_eq!(values(&first), ["a"]);
}
