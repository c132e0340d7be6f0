//! A linearizable reference store: one sequential copy with concurrent clients.

use proptest::prelude::*;
use rumormill_core::{Instant, Rng};

use crate::history::linear::{Keys, Timed, linearizability, linearizability_of};
use crate::history::{Kind, Operation, Promise, SessionHistory, Value, causal};

/// The progress of a session's current operation.
enum Stage {
    Idle,
    /// Invoked. Holds the operation's index in the history.
    Invoked(usize),
    /// Applied, but not yet returned.
    Applied(usize),
}

pub(super) struct SingleCopy {
    rng: Rng,
    /// The successive values of each key. `totals` holds the successive values of the counter.
    values: Vec<Vec<u64>>,
    totals: Vec<i64>,
    /// The percentage of reads that return an older value.
    stale: u64,
    history: SessionHistory,
}

impl SingleCopy {
    /// Generates a history. Some of its operations never return.
    pub fn history(seed: u64, operations: usize, sessions: usize, keys: usize, stale: u64) -> SessionHistory {
        let (values, totals) = (vec![Vec::new(); keys], vec![0]);
        let mut store = Self { rng: Rng::new(seed), values, totals, stale, history: SessionHistory::default() };
        let mut stages: Vec<Stage> = (0..sessions).map(|_| Stage::Idle).collect();
        let mut time = 0;
        while store.history.operations.len() < operations {
            time += 1;
            let session = store.rng.below(sessions as u64) as usize;
            let now = Instant::from_nanos(time);
            stages[session] = match stages[session] {
                Stage::Idle => {
                    let number = store.history.operations.len();
                    let kind = store.draw_kind(number as u64);
                    store.history.operations.push(Operation::new(session as u64, number as u64, kind, now));
                    // Occasionally the client abandons its operation.
                    if store.rng.below(50) == 0 { Stage::Idle } else { Stage::Invoked(number) }
                }
                Stage::Invoked(number) => {
                    store.perform(number);
                    Stage::Applied(number)
                }
                Stage::Applied(number) => {
                    store.history.operations[number].returned = Some(now);
                    Stage::Idle
                }
            };
        }
        store.history
    }

    fn draw_kind(&mut self, value: u64) -> Kind {
        let key = format!("k{}", self.rng.below(self.values.len() as u64));
        match self.rng.below(10) {
            0..4 => Kind::Write { key, value: Some(Value::from(value)) },
            4..8 => Kind::Read { key, value: None, from: None },
            8 => Kind::Add { key: "n".into(), by: 1 },
            _ => Kind::Total { key: "n".into(), total: 0 },
        }
    }

    fn perform(&mut self, number: usize) {
        let back = if self.rng.below(100) < self.stale { 1 + self.rng.below(40) as usize } else { 0 };
        let key = self.history.operations[number].key()[1..].parse::<usize>().unwrap_or(0);
        let last = *self.totals.last().unwrap();
        match &mut self.history.operations[number].kind {
            Kind::Write { .. } => self.values[key].push(number as u64),
            Kind::Read { value, .. } => *value = self.values[key].iter().rev().nth(back).copied().map(Value::from),
            Kind::Add { by, .. } => self.totals.push(last + *by),
            Kind::Total { total, .. } => *total = self.totals.iter().rev().nth(back).copied().unwrap_or(0),
            kind => panic!("{kind:?} was not asked"),
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(200))]

    #[test]
    fn a_single_copy_store_is_linearizable(seed in any::<u64>(), sessions in 1..12_usize, keys in 1..4_usize) {
        let history = SingleCopy::history(seed, 150, sessions, keys, 0);
        let verdict = linearizability(&history);
        prop_assert!(verdict.holds(), "{}", verdict);
        for promise in [causal::consistency, causal::convergence, causal::memory] {
            let verdict = promise(&history);
            prop_assert!(verdict.holds(), "{}", verdict);
        }
        for promise in [Promise::ReadYourWrites, Promise::MonotonicReads, Promise::ExactlyOnce] {
            prop_assert!(promise.check(&history).holds());
        }
    }
}

#[test]
fn stale_reads_of_a_single_copy_store_are_detected() {
    let found =
        (0..50).filter(|&seed| linearizability(&SingleCopy::history(seed, 150, 4, 2, 10)).is_violated()).count();
    assert!(found >= 48, "in {found} of 50 histories");
}

#[test]
fn a_large_linearizable_history_is_accepted() {
    for (sessions, keys) in [(16, 4), (32, 1), (100, 10)] {
        let verdict = linearizability(&SingleCopy::history(1, 10_000, sessions, keys, 0));
        assert!(verdict.holds(), "{sessions} {keys}: {verdict}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(rumormill_test_kit::scaled(300, 3_000)))]

    /// Gibbons and Korach's zone algorithm applies because no value is written twice.
    #[test]
    fn zone_algorithm_matches_general_search(seed in any::<u64>(), sessions in 1..6_usize, operations in 1..24_usize) {
        let history = SingleCopy::history(seed, operations, sessions, 1, 20);
        let timed: Vec<Timed<Operation>> = history.operations.iter().map(|operation| {
            let Operation { id, invoked, returned, .. } = *operation;
            Timed { id, operation: operation.clone(), invoked, returned }
        }).collect();
        let (fast, searched) = (linearizability(&history), linearizability_of(&Keys, &timed));
        prop_assert_eq!(fast.holds(), searched.holds(), "{} / {}", fast, searched);
    }
}
