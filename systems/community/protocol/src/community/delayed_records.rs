//! Buffers records that are waiting for a member's key, an earlier sequence number or a proof of permission.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use rumormill_core::{Bytes, PeerId};

use crate::member::MemberId;
use crate::sync::Key;
use crate::{MemberKey, Record};

/// Capacities of the two buffers of delayed records: those waiting for their author's key, and all others. On overflow,
/// the oldest record is evicted, and synchronization fetches it again later.
pub(super) const UNIDENTIFIED_MAX: usize = 128;
pub(super) const RECORDS_MAX: usize = 384;

/// The maximum length of a record that is buffered until its author's key arrives. No valid record is longer.
const BYTES_MAX: usize = 1200;

/// The number of random-walk steps after which a delayed record expires.
const STEPS: u64 = 10;

/// The maximum number of requests for missing dependencies per random-walk step.
const REQUESTS_MAX: usize = 64;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Wait {
    Member(MemberId),
    Sequence(MemberKey, u8),
    Proof(MemberKey, u8),
}

#[derive(Clone)]
pub(super) struct Waiting {
    pub record: Record,
    pub from: PeerId,
    pub since: u64,
}

#[derive(Clone, Default)]
pub(super) struct Delayed {
    records: BTreeMap<Key, (Wait, Waiting)>,
    unidentified: VecDeque<(MemberId, Bytes, u64)>,
    /// The dependencies already requested during the current random-walk step.
    requested: BTreeSet<Wait>,
}

impl Delayed {
    pub fn count(&self) -> usize {
        self.records.len() + self.unidentified.len()
    }

    /// Buffers a record until its dependency arrives. Returns whether another record was evicted.
    pub fn add(&mut self, wait: Wait, waiting: Waiting) -> bool {
        self.records.insert(waiting.record.key(), (wait, waiting));
        let is_full = self.records.len() > RECORDS_MAX;
        let oldest = is_full.then(|| self.records.iter().min_by_key(|(_, (_, it))| it.since).map(|(&key, _)| key));
        oldest.flatten().and_then(|key| self.records.remove(&key)).is_some()
    }

    /// Buffers a record until its author's key arrives. Returns `true` if a record was dropped: this one for being too
    /// large, or the oldest one to make room.
    pub fn add_unidentified(&mut self, member: MemberId, bytes: &Bytes, step: u64) -> bool {
        if bytes.len() > BYTES_MAX {
            return true;
        }
        self.unidentified.push_back((member, bytes.clone(), step));
        self.unidentified.len() > UNIDENTIFIED_MAX && self.unidentified.pop_front().is_some()
    }

    /// Removes and returns the records that were waiting for this key.
    pub fn identify(&mut self, member: MemberKey) -> Vec<Bytes> {
        let (id, mut records) = (member.id(), Vec::new());
        self.unidentified.retain_mut(|(wanted, bytes, _)| {
            records.extend((*wanted == id).then(|| std::mem::take(bytes)));
            *wanted != id
        });
        records
    }

    pub fn keys(&self) -> Vec<Key> {
        self.records.keys().copied().collect()
    }

    pub fn remove(&mut self, key: Key) -> Option<Waiting> {
        self.records.remove(&key).map(|(_, waiting)| waiting)
    }

    /// Whether a buffered record by the same author is waiting for `record` to fill a sequence number gap.
    pub fn awaits(&self, record: &Record) -> bool {
        let (Some(author), Some(number)) = (record.author(), record.sequence()) else { return false };
        let mut later = self.records.range(record.key()..).map(|(_, entry)| entry);
        later.any(|(wait, it)| *wait == Wait::Sequence(author, record.kind().id) && it.record.sequence() > Some(number))
    }

    /// Returns whether this dependency may be requested now. Each walk step allows `REQUESTS_MAX` distinct requests.
    pub fn may_request(&mut self, wait: Wait) -> bool {
        self.requested.len() < REQUESTS_MAX && self.requested.insert(wait)
    }

    /// Starts a new random-walk step: drops the expired records and returns their count.
    pub fn expire(&mut self, step: u64) -> usize {
        let before = self.count();
        self.requested.clear();
        self.records.retain(|_, (_, waiting)| step <= waiting.since + STEPS);
        self.unidentified.retain(|(.., since)| step <= since + STEPS);
        before - self.count()
    }
}
