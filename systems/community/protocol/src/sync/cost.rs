//! Measures the cost of a synchronization method without a network.

use rumormill_core::{Rng, Wire as _};

use super::{Index, Query, Session};
use crate::{Message, SyncMethod};

/// The overhead of a reconciliation, excluding the missing records themselves.
#[derive(Clone, Copy, Debug, Default)]
pub struct Cost {
    /// Round trips.
    pub rounds: u64,
    /// The total size of all queries and responses, plus any records that the receiver already had.
    pub bytes: u64,
}

/// Pulls from `theirs` until `ours` has `goal` keys, and returns the cost, assuming `record_bytes` bytes per record.
pub fn reconcile(
    ours: &mut Index,
    theirs: &Index,
    goal: usize,
    method: SyncMethod,
    record_bytes: usize,
    rng: &mut Rng,
) -> Cost {
    let (mut cost, mut session) = (Cost::default(), Session::new(1 << 30));
    let now = theirs.count().checked_sub(1).and_then(|last| theirs.key(last)).map_or(0, |key| key.time);
    while ours.count() < goal {
        let queries = match method {
            SyncMethod::Bloom => vec![(0, Query::bloom(ours, now, rng))],
            SyncMethod::Ranges => std::iter::from_fn(|| session.next_query(ours)).collect(),
        };
        if queries.is_empty() {
            break;
        }
        cost.rounds += 1;
        for (id, query) in queries {
            let ((records, parts), before) = (query.answer(theirs, |_| record_bytes), ours.count());
            records.iter().for_each(|&key| ours.insert(key));
            cost.bytes += ((before + records.len() - ours.count()) * record_bytes) as u64;
            cost.bytes += u64::from(Message::SyncRequest { cookie: u64::MAX, id, query: query.into() }.measure().bytes);
            if session.answered(ours, id, &parts) {
                cost.bytes += u64::from(Message::SyncResponse { id, parts }.measure().bytes);
            }
        }
    }
    cost
}
