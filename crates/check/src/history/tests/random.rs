//! Generates small valid and invalid histories in which no value is written twice.

use proptest::prelude::*;
use proptest::sample::Index;

use crate::history::{OperationId, SessionHistory, Version};

const KEYS: [&str; 3] = ["x", "y", "z"];

#[derive(Clone, Debug)]
enum Act {
    /// Writes a unique value.
    Write,
    /// Reads a written value or finds the key absent. If the flag is set, only earlier writes can be read.
    Read(bool, Index),
    /// Reads the value written by the litmus history's operation at this index.
    Of(usize),
    Absent,
}

type Operation = (u64, usize, Act);

/// Generates one of the histories in Figure 3 (a) to (c) of Bouajjani et al. (POPL 2017), or none. They use the same
/// keys and sessions as the random operations.
fn litmus() -> impl Strategy<Value = Vec<Operation>> {
    use Act::{Absent, Of, Write};
    prop_oneof![
        1 => Just(vec![]),
        1 => Just(vec![(0, 0, Write), (1, 0, Write), (0, 0, Of(1)), (1, 0, Of(0))]),
        1 => Just(vec![
            (0, 2, Write), (0, 0, Write), (0, 1, Write), (1, 0, Write), (1, 2, Absent), (1, 1, Of(2)), (1, 0, Of(3)),
        ]),
        1 => Just(vec![(0, 0, Write), (1, 0, Write), (1, 0, Of(0)), (1, 0, Of(1))]),
    ]
}

fn some(count: std::ops::Range<usize>) -> impl Strategy<Value = Vec<Operation>> {
    let key = prop_oneof![4 => Just(0_usize), 1 => Just(1), 1 => Just(2)];
    let early = prop::bool::weighted(0.9);
    let act =
        prop_oneof![Just(Act::Write), (early, any::<Index>()).prop_map(|(early, choice)| Act::Read(early, choice))];
    prop::collection::vec((0..4_u64, key, act), count)
}

/// Generates a few sessions that write and read three keys. Some histories embed a litmus history.
pub(super) fn reads_and_writes() -> impl Strategy<Value = SessionHistory> {
    let parts = prop_oneof![
        2 => (some(1..17), Just(vec![]), Just(vec![])).boxed(),
        1 => (some(0..4), litmus(), some(0..5)).boxed(),
    ];
    parts.prop_map(|(before, litmus, after)| {
        let start = before.len();
        to_history(start, &[before, litmus, after].concat())
    })
}

/// Like `reads_and_writes`, but gives some writes versions, which often contradict the reads.
pub(super) fn with_versions() -> impl Strategy<Value = SessionHistory> {
    let clocks = prop::collection::vec(prop::option::weighted(0.7, 0..8_u64), 32);
    (reads_and_writes(), clocks, any::<bool>()).prop_map(|(mut history, clocks, in_time)| {
        for (place, (operation, clock)) in history.operations.iter_mut().zip(clocks).enumerate() {
            // Assigning versions in invocation order keeps them consistent with reads of earlier writes.
            let clock = clock.map(|clock| if in_time { place as u64 } else { clock });
            let OperationId { session, number } = operation.id;
            operation.version = clock.filter(|_| operation.is_update()).map(|clock| Version(clock, session, number));
        }
        history
    })
}

fn to_history(start: usize, operations: &[Operation]) -> SessionHistory {
    let mut build = SessionHistory::build();
    let written = |key: usize, upto: usize| -> Vec<u64> {
        let writes = |operation: &Operation| operation.1 == key && matches!(operation.2, Act::Write);
        (0_u64..).zip(&operations[..upto]).filter(|(_, one)| writes(one)).map(|(value, _)| value).collect()
    };
    for (place, (session, key, act)) in operations.iter().enumerate() {
        let mut session = build.session(*session);
        let value = match act {
            Act::Write => {
                session.write(KEYS[*key], place as u64);
                continue;
            }
            Act::Read(early, choice) => {
                let values = written(*key, if *early { place } else { operations.len() });
                values.get(choice.index(values.len() + 1)).copied()
            }
            Act::Of(write) => Some((start + write) as u64),
            Act::Absent => None,
        };
        match value {
            Some(value) => session.read(KEYS[*key], value),
            None => session.absent(KEYS[*key]),
        };
    }
    build.history()
}
