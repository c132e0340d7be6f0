//! A key-value store with Redis's strings, counters, hashes and sets.
//!
//! **Convergence.** The state is the one that Redis would have after executing all updates sequentially in HLC
//! timestamp order. Replicas that have executed the same updates therefore have the same state, whatever the order of
//! arrival. This has three consequences:
//!
//! - Among concurrent writes to one string, field or member, including deletions, the greatest timestamp wins. All
//!   increments count, unless a SET or DEL with a greater timestamp follows them.
//! - When a key is written as two kinds concurrently, SET and DEL always take effect. Any other write takes effect only
//!   if the key is of its kind at its position in the order.
//! - A late update succeeds or fails as if it had arrived in timestamp order.
//!
//! **Results.** An update that is the newest on its keys at this replica gets the same result as in Redis. An
//! out-of-order update reports its effect on the visible state: an increment returns the current number (0 if there is
//! none), HSET and SADD count the fields or members that appeared, and HDEL, SREM and DEL count those that disappeared.
//! The result is `WRONGTYPE` if the key now has another kind. A result reflects one replica at one moment: an older
//! update that arrives later may undo the effect. Use forced or immediate calls to avoid this.
//!
//! **Expiry.** A deadline that passes acts as a deletion at that time in the order, so `EXPIRE` and `PERSIST` converge
//! like any other update. Queries are evaluated at a given time ([`Application::query_at`]).
//!
//! **Conditional updates** and [`Update::Clear`] are evaluated once, against the current state. They converge only if
//! every replica executes them in timestamp order, so front ends make them immediate ([`Application::least_order`]).
//!
//! **Cost.** A key that was not written recently holds only its value. Until compaction ([`Application::compact`])
//! establishes that no older update can arrive, a string write keeps its timestamp, a deletion keeps a tombstone with
//! its timestamp, and each increment or write to a hash or set keeps 48 bytes. Writes take logarithmic time in any
//! order, unless the key has uncompacted writes of two kinds and a removal, which forces a replay.

mod cell;
mod compaction;
mod display;
mod entry;
mod expiry;
mod glob;
mod hash_index;
mod key_state;
mod nesting_limit;
mod operation;
mod ops;
mod options;
mod part;
mod query;
mod scan;
mod table;
#[cfg(test)]
mod tests;
mod transaction;
mod update;
mod workload;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use serde::ser::SerializeMap;
use serde::{Serialize, Serializer};

use self::entry::{Entry, Register};
use self::key_state::KeyState;
use self::part::PartKey;
use self::table::{Key, Table};
use crate::apps::Bytes;
use crate::{Application, Changed, HlcTimestamp, Order, PartError};

pub use operation::{Answer, Error, Kind, Pairs, Query, Update};
pub use options::{Deadline, ExpireIf, Put};

/// Maximum number of keys that one [`Query::Scan`] visits.
pub const MAX_SCAN: u32 = 10_000;

/// The approximate maximum number of writes that one call of [`Application::compact`] compacts.
const MAX_COMPACTED: usize = 20_000;

/// A key-value store.
#[derive(Clone, Debug, Default)]
pub struct KeyValue {
    entries: Table<HashedKey, KeyState>,
    /// The number of keys, including expired ones that compaction has not deleted yet.
    size: usize,
    /// The keys that have a deadline, earliest first.
    deadlines: BTreeSet<(u64, HashedKey)>,
    /// The compaction queue: one item per key with uncompacted writes, with the time of its oldest write.
    due: VecDeque<(u64, HashedKey)>,
}

/// A key, ordered by its hash, which makes comparisons fast and lets a number serve as a scan cursor.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct HashedKey {
    /// The key's hash, truncated to 53 bits so that a cursor is exact even in clients that use floating-point numbers.
    hash: u64,
    key: Bytes,
}

impl HashedKey {
    fn of(key: Bytes) -> Self {
        Self { hash: Self::hash(&key), key }
    }

    fn hash(name: &[u8]) -> u64 {
        crate::application::fingerprint(name) >> 11
    }
}

impl Key for HashedKey {
    fn tag(&self) -> u32 {
        self.hash as u32
    }
}

impl Application for KeyValue {
    const REQUESTS: &'static [(&'static str, &'static str)] = &[
        ("set x 5", "Write a key, in causal order"),
        ("get x", "Read a key"),
        ("incr n", "Add 1 to a counter"),
        ("forced set x 5", "Write in the total order of forced updates"),
        ("immediate get x", "Read linearizably"),
    ];

    type Update = Update;
    type Query = Query;
    type Answer = Answer;

    fn update(&mut self, hlc: HlcTimestamp, update: &Update, changed: &mut Changed) -> Answer {
        self.execute(hlc, update, changed)
    }

    fn query(&self, query: &Query) -> Answer {
        self.answer(0, query)
    }

    fn query_at(&self, now: u64, query: &Query) -> Answer {
        self.answer(now, query)
    }

    fn least_order(update: &Update) -> Order {
        if update.needs_total_order() { Order::Immediate } else { Order::Causal }
    }

    fn compact(&mut self, low_watermark: u64, changed: &mut Changed) {
        // Deleting an expired key leaves a tombstone, which the second loop drops.
        for _ in 0..MAX_COMPACTED / 2 {
            let expired =
                self.deadlines.first().filter(|(deadline, _)| expiry::has_passed(Some(*deadline), low_watermark));
            let Some((_, hashed_key)) = expired.cloned() else { break };
            self.with(&hashed_key, |state| state.compact_expiry(&hashed_key, low_watermark, changed));
        }
        let mut left = MAX_COMPACTED;
        while left > 0
            && let Some((_, hashed_key)) = self.due.pop_front_if(|(time, _)| *time < low_watermark)
        {
            if self.entries.get(&hashed_key).is_some_and(|state| state.expiry.is_some()) {
                self.with(&hashed_key, |state| state.compact_expiry(&hashed_key, low_watermark, changed));
            }
            let state = self.entries.or_default(&hashed_key);
            let compacted = compaction::compact(&mut state.entry, low_watermark, left, &mut |register, bucket| {
                changed.part_with(|| part::encode(&hashed_key, Some(register), bucket));
            });
            left = left.saturating_sub(compacted.max(1));
            let next = state.oldest();
            if state.is_vacant() {
                self.entries.remove(&hashed_key);
            }
            match next {
                Some(time) if time < low_watermark => self.due.push_front((time, hashed_key)),
                Some(time) => self.due.push_back((time, hashed_key)),
                None => {}
            }
        }
    }

    fn part(&self, key: &[u8]) -> Option<Vec<u8>> {
        let part = PartKey::decode(key)?;
        self.entries.get(&part.hashed_key)?.part(part.register.as_ref(), part.bucket)
    }

    fn next_part(&self, after: Option<&[u8]>) -> Option<Vec<u8>> {
        match after.map(|bytes| (bytes, PartKey::decode(bytes))) {
            None => first_part(self.entries.iter()),
            Some((_, Some(PartKey { hashed_key, register, bucket }))) => {
                let after = Some((register.as_ref(), bucket));
                match self.entries.get(&hashed_key).and_then(|state| state.next_part(after)) {
                    Some((register, bucket)) => Some(part::encode(&hashed_key, register.as_ref(), bucket)),
                    None => {
                        use std::ops::Bound::{Excluded, Unbounded};
                        first_part(self.entries.range((Excluded(hashed_key), Unbounded)))
                    }
                }
            }
            Some((bytes, None)) => crate::apps::part_after_invalid_name(self, bytes),
        }
    }

    fn restore(&mut self, key: &[u8], value: &[u8]) -> Result<(), PartError> {
        let part = PartKey::decode(key).ok_or_else(|| PartError { why: "unknown part name".into() })?;
        self.with(&part.hashed_key, |state| state.restore(part.register.as_ref(), part.bucket, value))
    }

    fn name_of_update(update: &Update) -> &'static str {
        update.name()
    }

    fn name_of_query(query: &Query) -> &'static str {
        query.name()
    }

    /// Hashes the state without the keys that have a deadline, because replicas delete those at different times.
    fn digest(&self) -> u64 {
        self.digest_at(u64::MAX)
    }

    fn digest_at(&self, now: u64) -> u64 {
        self.seen(now).fold(0, |digest, (key, value, deadline)| {
            let mut bytes = postcard::to_vec(&(key, value)).unwrap_or_default();
            bytes.extend(deadline.iter().flat_map(|deadline| deadline.to_le_bytes()));
            rumormill_core::rng::mix(digest ^ crate::application::fingerprint(&bytes))
        })
    }
}

fn first_part<'a>(mut states: impl Iterator<Item = (&'a HashedKey, &'a KeyState)>) -> Option<Vec<u8>> {
    states.find_map(|(hashed_key, state)| {
        let (register, bucket) = state.next_part(None)?;
        Some(part::encode(hashed_key, register.as_ref(), bucket))
    })
}

impl KeyValue {
    /// Runs `work` on a key's state, then updates the key count, the compaction queue and the deadline index.
    fn with<T>(&mut self, hashed_key: &HashedKey, work: impl FnOnce(&mut KeyState) -> T) -> T {
        let state = self.entries.or_default(hashed_key);
        let (existed, was_due, deadline) = (state.visible().kind != Kind::None, !state.is_compact(), state.deadline());
        let result = work(state);
        self.size = self.size + usize::from(state.visible().kind != Kind::None) - usize::from(existed);
        if !was_due && let Some(oldest) = state.oldest() {
            self.due.push_back((oldest, hashed_key.clone()));
        }
        if state.deadline() != deadline {
            if let Some(old) = deadline {
                self.deadlines.remove(&(old, hashed_key.clone()));
            }
            self.deadlines.extend(state.deadline().map(|new| (new, hashed_key.clone())));
        }
        if state.is_vacant() {
            self.entries.remove(hashed_key);
        }
        result
    }

    /// Iterates in order over the keys that exist at time `now`, with their values and deadlines.
    fn seen(&self, now: u64) -> impl Iterator<Item = (&Bytes, Seen<'_>, Option<u64>)> {
        self.entries.iter().filter_map(move |(hashed_key, state)| {
            let entry = state.at(now)?;
            let seen = match entry.kind {
                Kind::None => return None,
                Kind::String => Seen::String(entry.text.seen.as_ref()?),
                Kind::Hash => Seen::Hash(entry.fields().collect()),
                Kind::Set => Seen::Set(entry.members().collect()),
            };
            Some((&hashed_key.key, seen, state.deadline()))
        })
    }
}

/// The visible value of a key.
#[derive(Clone, Debug, PartialEq, Serialize)]
enum Seen<'a> {
    String(&'a Bytes),
    Hash(BTreeMap<&'a Bytes, &'a Bytes>),
    Set(Vec<&'a Bytes>),
}

impl Entry {
    fn fields(&self) -> impl Iterator<Item = (&Bytes, &Bytes)> {
        self.rest.iter().filter_map(|(register, cell)| match register {
            Register::Field(name) => Some((name, cell.seen.as_ref()?)),
            _ => None,
        })
    }

    fn members(&self) -> impl Iterator<Item = &Bytes> {
        self.rest.iter().filter_map(|(register, cell)| match register {
            Register::Member(name) => cell.seen.as_ref().map(|_| name),
            _ => None,
        })
    }
}

/// Serializes the visible keys and values, for display.
impl Serialize for KeyValue {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(Some(self.size))?;
        for (key, value, _) in self.seen(0) {
            map.serialize_key(key)?;
            match value {
                Seen::String(text) => map.serialize_value(text)?,
                Seen::Hash(fields) => map.serialize_value(&fields)?,
                Seen::Set(members) => map.serialize_value(&members)?,
            }
        }
        map.end()
    }
}
