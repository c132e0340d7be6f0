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
//! - An update that arrives after later ones is refused, or takes effect, as it would have at its position.
//!
//! **Answers.** An update that is ordered after all others that touched its keys at this replica is answered as Redis
//! would answer it. An update that is ordered between others is answered by its effect on the visible state: an
//! increment returns the number now visible (0 if there is none); HSET and SADD, how many fields or members became
//! visible; HDEL, SREM and DEL, how many ceased to be visible; and the answer is `WRONGTYPE` if the key is now of
//! another kind. An answer describes one replica at one moment: an answered update may lose its effect when an older
//! one arrives. Clients that cannot accept this use forced or immediate calls.
//!
//! **Cost.** A key that was not written recently holds only its value. Until compaction ([`Application::settle`])
//! establishes that no older update can arrive, a string write keeps its timestamp, a deletion keeps a tombstone with
//! its timestamp, and each increment or write to a hash or set keeps 48 bytes. Writes take logarithmic time in any
//! order. The exception is a key that was recently written as two kinds and had something removed: writes to it replay
//! its recent writes.

mod cell;
mod compaction;
mod display;
mod entry;
mod glob;
mod hash_index;
mod operation;
mod ops;
mod part;
mod query;
mod table;
#[cfg(test)]
mod tests;
mod update;
mod workload;

use std::collections::{BTreeMap, VecDeque};

use serde::ser::SerializeMap;
use serde::{Serialize, Serializer};

use self::entry::{Entry, Register};
use self::part::PartKey;
use self::table::{Key, Table};
use crate::apps::Bytes;
use crate::{Application, Changed, HlcTimestamp, PartError};

pub use operation::{Answer, Error, Kind, Pairs, Query, Update};

/// The most keys that one [`Query::Scan`] looks at.
pub const MAX_SCAN: u32 = 10_000;

/// The approximate maximum number of writes that one call of [`Application::settle`] compacts.
const MAX_COMPACTED: usize = 20_000;

/// A key-value store.
#[derive(Clone, Debug, Default)]
pub struct KeyValue {
    entries: Table<Place, Entry>,
    /// How many keys are seen.
    size: usize,
    /// Keys with writes that are not settled, each once, with the time of the oldest.
    due: VecDeque<(u64, Place)>,
}

/// A key, in the order of a hash: so comparing is fast, and a number names a place in the order.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Place {
    /// 53 bits, so that any language's numbers hold a cursor.
    hash: u64,
    key: Bytes,
}

impl Place {
    fn of(key: Bytes) -> Self {
        Self { hash: crate::application::fingerprint(&key) >> 11, key }
    }
}

impl Key for Place {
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

    fn update(&mut self, stamp: HlcTimestamp, update: &Update, changed: &mut Changed) -> Answer {
        self.execute(stamp, update, changed)
    }

    fn query(&self, query: &Query) -> Answer {
        self.answer(query).unwrap_or_else(Answer::Error)
    }

    fn settle(&mut self, floor: u64, changed: &mut Changed) {
        let mut left = MAX_COMPACTED;
        while left > 0
            && let Some((_, place)) = self.due.pop_front_if(|(time, _)| *time < floor)
        {
            let entry = self.entries.or_default(&place);
            let (next, settled) = compaction::compact(entry, floor, left, &mut |register, bucket| {
                changed.part_with(|| part::encode(&place, register, bucket));
            });
            left = left.saturating_sub(settled.max(1));
            if entry.is_vacant() {
                self.entries.remove(&place);
            }
            match next {
                Some(time) if time < floor => self.due.push_front((time, place)),
                Some(time) => self.due.push_back((time, place)),
                None => {}
            }
        }
    }

    fn part(&self, key: &[u8]) -> Option<Vec<u8>> {
        let part = PartKey::decode(key)?;
        self.entries.get(&part.place)?.part(&part.register, part.bucket)
    }

    fn next_part(&self, after: Option<&[u8]>) -> Option<Vec<u8>> {
        match after.map(|bytes| (bytes, PartKey::decode(bytes))) {
            None => self.first_part(self.entries.iter()),
            Some((_, Some(PartKey { place, register, bucket }))) => {
                let here = self.entries.get(&place).and_then(|entry| entry.next_part(Some((&register, bucket))));
                match here {
                    Some((register, bucket)) => Some(part::encode(&place, &register, bucket)),
                    None => {
                        use std::ops::Bound::{Excluded, Unbounded};
                        self.first_part(self.entries.range((Excluded(place), Unbounded)))
                    }
                }
            }
            Some((bytes, None)) => crate::apps::part_after_no_name(self, bytes),
        }
    }

    fn restore(&mut self, key: &[u8], value: &[u8]) -> Result<(), PartError> {
        let part = PartKey::decode(key).ok_or_else(|| PartError { why: "unknown part name".into() })?;
        self.with(&part.place, |entry| entry.restore(&part.register, part.bucket, value))
    }

    fn name_of_update(update: &Update) -> &'static str {
        update.name()
    }

    fn name_of_query(query: &Query) -> &'static str {
        query.name()
    }

    /// A hash of what is seen: replicas that see the same have the same, whatever each has settled.
    fn digest(&self) -> u64 {
        self.seen().fold(0, |digest, (key, value)| {
            let bytes = postcard::to_stdvec(&(key, value)).unwrap_or_default();
            rumormill_core::rng::mix(digest ^ crate::application::fingerprint(&bytes))
        })
    }
}

impl KeyValue {
    fn first_part<'a>(&self, mut entries: impl Iterator<Item = (&'a Place, &'a Entry)>) -> Option<Vec<u8>> {
        entries.find_map(|(place, entry)| {
            let (register, bucket) = entry.next_part(None)?;
            Some(part::encode(place, &register, bucket))
        })
    }

    /// Does something with a key, and keeps the books.
    fn with<T>(&mut self, place: &Place, work: impl FnOnce(&mut Entry) -> T) -> T {
        let entry = self.entries.or_default(place);
        let (was_seen, was_due) = (entry.kind != Kind::None, !entry.is_settled());
        let result = work(entry);
        self.size = self.size + usize::from(entry.kind != Kind::None) - usize::from(was_seen);
        if !was_due && let Some(oldest) = compaction::oldest(entry) {
            self.due.push_back((oldest, place.clone()));
        }
        if entry.is_vacant() {
            self.entries.remove(place);
        }
        result
    }

    /// What is seen, in order.
    fn seen(&self) -> impl Iterator<Item = (&Bytes, Seen<'_>)> {
        self.entries.iter().filter_map(|(place, entry)| {
            let seen = match entry.kind {
                Kind::None => return None,
                Kind::String => Seen::String(entry.text.seen.as_ref()?),
                Kind::Hash => Seen::Hash(entry.fields().collect()),
                Kind::Set => Seen::Set(entry.members().collect()),
            };
            Some((&place.key, seen))
        })
    }
}

/// The value of a key.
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

/// As a person looks at it: the keys and their values.
impl Serialize for KeyValue {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(Some(self.size))?;
        for (key, value) in self.seen() {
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
