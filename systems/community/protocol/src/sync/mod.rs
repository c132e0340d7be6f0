//! Set reconciliation. A member pulls the records that it lacks; the other member responds without keeping any state.
//!
//! The default is range-based (Meyer, "Range-Based Set Reconciliation", SRDS 2023): ranges whose fingerprints differ are
//! split until their keys can be listed. Dispersy's Bloom filters are the alternative.

mod bloom;
mod cost;
mod index;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

pub use bloom::BloomFilter;
pub use cost::{Cost, reconcile};
pub use index::{Fingerprint, Index, Key};

/// The fan-out when splitting a range, and the maximum number of keys listed in a query.
const PARTS: usize = 16;
const LISTED_MAX: usize = 32;

/// Maximum total size of the records in one reply to a range query.
pub(crate) const ANSWER_BYTES: usize = 24 << 10;
/// Maximum total size of the records in one reply to a Bloom filter query.
const BLOOM_ANSWER_BYTES: usize = 5 << 10;

/// Maximum number of queries in flight.
const WINDOW: usize = 8;
/// Maximum number of ranges queued for comparison. Further ranges are left to a later session.
const QUEUE_MAX: usize = 4096;

/// A request for the records that the sender is missing in a range.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Query {
    /// The inclusive lower bound and the exclusive upper bound.
    range: [Key; 2],
    have: Have,
}

/// A summary of the records that a query's sender already has in the range.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum Have {
    Fingerprint(Fingerprint),
    /// An explicit list of record hashes, truncated to 16 bytes.
    Listed(Vec<Fingerprint>),
    Bloom(BloomFilter),
}

/// Adjacent subranges, each as (lower bound, responder's fingerprint). The last ends where the query's range does.
pub type Parts = Vec<(Key, Fingerprint)>;

fn listed(key: Key) -> Fingerprint {
    Fingerprint(key.hash.as_chunks().0[0])
}

impl Query {
    /// Returns the records to send in reply, and the subranges to compare next. `size` gives a record's size.
    pub fn answer(&self, index: &Index, size: impl Fn(Key) -> usize) -> (Vec<Key>, Parts) {
        let positions = index.positions(self.range);
        let mut budget = match &self.have {
            Have::Fingerprint(theirs) if *theirs == index.fingerprint_of(positions.clone()) => {
                return Default::default();
            }
            Have::Fingerprint(_) if positions.len() > PARTS => return (Vec::new(), self.split(index, positions)),
            Have::Listed(keys) if keys.len() > LISTED_MAX => return Default::default(),
            Have::Bloom(_) => BLOOM_ANSWER_BYTES,
            _ => ANSWER_BYTES,
        };
        let is_lacking = |key: &Key| match &self.have {
            Have::Fingerprint(_) => true,
            Have::Listed(keys) => !keys.contains(&listed(*key)),
            Have::Bloom(filter) => !filter.contains(*key),
        };
        let mut records = Vec::new();
        // Limit the scan. Otherwise a Bloom filter with all bits set would cause a scan of every record.
        for key in index.keys(positions.clone()).take(8 * bloom::CAPACITY).filter(is_lacking) {
            let Some(left) = budget.checked_sub(size(key)) else {
                return (records, vec![(key, index.fingerprint_of(index.position(key)..positions.end))]);
            };
            budget = left;
            records.push(key);
        }
        (records, Vec::new())
    }

    fn split(&self, index: &Index, positions: std::ops::Range<usize>) -> Parts {
        let start = |part| positions.start + positions.len() * part / PARTS;
        let lower = |part| Some(index.key(start(part))?.bound_after(index.key(start(part) - 1)?));
        let bounds = std::iter::once(self.range[0]).chain((1..PARTS).filter_map(lower));
        bounds.enumerate().map(|(part, lower)| (lower, index.fingerprint_of(start(part)..start(part + 1)))).collect()
    }
}

/// A range-based pull from one peer. It fetches the oldest records first, because newer ones depend on them.
#[derive(Clone)]
pub struct Session {
    queue: BTreeSet<[Key; 2]>,
    /// Each query's range, and whether it was already in flight at the last [`Session::retry`].
    in_flight: BTreeMap<u32, ([Key; 2], bool)>,
    is_downloading: bool,
    next_id: u32,
}

impl Session {
    /// Creates a session that starts by comparing the whole key space. Queries are numbered from `first_id`.
    #[must_use]
    pub fn new(first_id: u32) -> Self {
        Self {
            queue: [[Key::MIN, Key::MAX]].into(),
            in_flight: BTreeMap::new(),
            is_downloading: false,
            next_id: first_id,
        }
    }

    /// Returns whether all ranges have been compared.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        self.queue.is_empty() && self.in_flight.is_empty()
    }

    /// Returns the next query and its id, if one may be sent now.
    pub fn next_query(&mut self, index: &Index) -> Option<(u32, Query)> {
        let range = *self.queue.first().filter(|_| self.in_flight.len() < WINDOW)?;
        let positions = index.positions(range);
        // A query for a range with no local records runs alone, so that records arrive after their dependencies.
        if !self.in_flight.is_empty() && (self.is_downloading || positions.is_empty()) {
            return None;
        }
        self.is_downloading = positions.is_empty();
        self.queue.pop_first();
        self.next_id = self.next_id.wrapping_add(1);
        self.in_flight.insert(self.next_id, (range, false));
        let have = match positions.len() {
            ..=LISTED_MAX => Have::Listed(index.keys(positions).map(listed).collect()),
            _ => Have::Fingerprint(index.fingerprint_of(positions)),
        };
        Some((self.next_id, Query { range, have }))
    }

    /// Handles the response to a query. Returns false if that query is not in flight.
    pub fn answered(&mut self, index: &Index, id: u32, parts: &Parts) -> bool {
        let Some(([lowest, end], _)) = self.in_flight.remove(&id) else { return false };
        let uppers = parts.iter().skip(1).map(|(lower, _)| *lower).chain([end]);
        for (&(lower, theirs), upper) in parts.iter().zip(uppers).take(PARTS) {
            let is_within = lowest <= lower && lower < upper && upper <= end && [lower, upper] != [lowest, end];
            if is_within
                && self.queue.len() < QUEUE_MAX
                && theirs != index.fingerprint_of(index.positions([lower, upper]))
            {
                self.queue.insert([lower, upper]);
            }
        }
        true
    }

    /// Requeues the queries that were already in flight at the previous call, assuming that they were lost.
    pub fn retry(&mut self) {
        let lost = self.in_flight.extract_if(.., |_, (_, is_old)| std::mem::replace(is_old, true));
        self.queue.extend(lost.map(|(_, (range, _))| range));
    }
}
