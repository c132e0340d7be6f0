//! Tests of the index and of both reconciliation methods.

use std::collections::BTreeSet;

use rumormill_core::{Rng, Wire};

use super::*;
use crate::{Message, SyncMethod};

/// Returns a test key. Three consecutive numbers share each global time.
fn key(number: u64) -> Key {
    Key { time: number / 3 + 1, rank: (number % 2) as u8, hash: *blake3::hash(&number.to_le_bytes()).as_bytes() }
}

fn index(numbers: impl Iterator<Item = u64>) -> Index {
    let mut index = Index::default();
    numbers.for_each(|number| index.insert(key(number)));
    index
}

#[test]
fn an_index_behaves_like_an_ordered_set() {
    let (mut rng, mut changed, mut set) = (Rng::new(1), Index::default(), BTreeSet::new());
    for _ in 0..20_000 {
        let number = rng.below(5_000);
        if rng.chance(0.7) {
            changed.insert(key(number));
            set.insert(number);
        } else {
            changed.remove(key(number));
            set.remove(&number);
        }
    }
    let fresh = index(set.iter().copied());
    assert!(changed.keys(0..changed.count()).eq(set.iter().map(|&it| key(it)).collect::<BTreeSet<_>>()));
    assert_eq!(changed.fingerprint_of(100..3_000), fresh.fingerprint_of(100..3_000));
    assert_ne!(changed.fingerprint_of(100..3_000), fresh.fingerprint_of(101..3_001));
    set.iter().for_each(|&number| changed.remove(key(number)));
    assert_eq!(changed.fingerprint(), Index::default().fingerprint());
}

#[test]
fn both_sync_methods_fetch_exactly_the_missing_records() {
    type Has = fn(u64) -> bool;
    let shapes: [[Has; 2]; 5] = [
        [|_| false, |_| true],
        [|it| it != 1_234, |_| true],
        [|it| it < 2_000, |_| true],
        [|it| it % 5 != 0, |it| it % 7 != 0],
        [|it| it != 900, |it| it % 900 == 0],
    ];
    for [has_ours, has_theirs] in shapes {
        let of = |has: &dyn Fn(u64) -> bool| index((0..4_000).filter(|&it| has(it)));
        let union = of(&|it| has_ours(it) || has_theirs(it));
        for method in [SyncMethod::Ranges, SyncMethod::Bloom] {
            let mut ours = of(&has_ours);
            reconcile(&mut ours, &of(&has_theirs), union.count(), method, 200, &mut Rng::new(1));
            assert_eq!(ours.fingerprint(), union.fingerprint(), "{method:?}");
        }
    }
}

#[test]
fn range_sync_finds_one_missing_record_in_logarithmically_many_rounds() {
    let cost = reconcile(
        &mut index((0..20_000).filter(|&it| it != 77)),
        &index(0..20_000),
        20_000,
        SyncMethod::Ranges,
        200,
        &mut Rng::new(1),
    );
    assert!(cost.rounds == 4 && cost.bytes < 1_800, "{cost:?}");
}

#[test]
fn a_full_bloom_filter_fits_in_a_datagram_and_has_few_false_positives() {
    let query = Query::bloom(&index(0..bloom::CAPACITY as u64), 400, &mut Rng::new(1));
    let Have::Bloom(filter) = &query.have else { panic!() };
    let wrong = (10_000..20_000).filter(|&it| filter.contains(key(it))).count();
    assert!((60..150).contains(&wrong), "{wrong}");
    assert!(Message::SyncRequest { cookie: u64::MAX, id: u32::MAX, query: query.into() }.measure().bytes < 1_400);
}
