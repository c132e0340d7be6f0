//! The key store: a node's versions and tombstones on disk, with an index and a cache in memory.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use rumormill_core::{Context, Instant};
use serde::{Deserialize, Serialize};

use super::range::Range;
use super::range_digest::fingerprint;
use super::signed_values::is_valid_under;
use super::version_vector::{Actor, Crowded};
use super::{Dht, Value, Versions, Write};
use crate::ring::Id;

/// A sentinel fingerprint that excludes an old tombstone from anti-entropy.
const HIDDEN: u128 = 0;

/// The prefix of each record's name on disk.
const KEY: &[u8] = b"key/";

/// The disk key of [`KeyStore::epoch`].
const EPOCH: &[u8] = b"epoch";

/// The keys that a node stores, with their versions.
#[derive(Clone, Debug, Default, Serialize)]
pub struct KeyStore {
    index: BTreeMap<Id, Summary>,
    /// The records in memory, which is all of them unless the cache size is limited. Only durable records are evicted.
    held: BTreeMap<Id, Record>,
    /// The cached keys, oldest first. Used only when the cache size is limited.
    eviction_order: VecDeque<Id>,
    cached_bytes: usize,
    /// For each key, the Merkle roots of the content that its values refer to.
    roots: BTreeMap<Id, Vec<Id>>,
    /// The total size of all values.
    bytes: u64,
    /// Mixed into every actor ID, and regenerated after a disk rollback so that the dots of lost writes are not reused.
    epoch: u64,
    #[serde(skip)]
    durability: Durability,
}

/// Knows how many of the writes of records are durable, which spares eviction from reading each record back.
#[derive(Clone, Debug, Default)]
struct Durability {
    writes: u64,
    durable_writes: u64,
    /// A write that has created a record. Only it can have put that actor on the disk, and writes are durable in order.
    witness: Option<(u64, Id, Actor)>,
}

/// The stored state of a key.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Record {
    versions: Versions,
    /// The version vector actor ID that this node uses for writes to the key.
    actor: Actor,
    #[serde(rename = "print")]
    fingerprint: u128,
    /// The number of its latest write: see [`Durability`].
    #[serde(skip)]
    write: u64,
}

/// Per-key metadata that lets anti-entropy, expiry and garbage collection run without reading values.
#[derive(Clone, Copy, Debug, Serialize)]
struct Summary {
    #[serde(rename = "print")]
    fingerprint: u128,
    /// The earliest expiry time of the key's values, or [`Instant::MAX`] if none expires.
    expires: Instant,
    /// When the key became a tombstone, or [`Instant::MAX`] if it is not one.
    deleted: Instant,
    bytes: u32,
    has_block: bool,
}

impl KeyStore {
    /// Loads the store from disk. Quarantines undecodable records, or halts the node if they may be the only copies.
    pub(super) fn load(cx: &mut Context<'_, Dht>) -> Self {
        let (mut store, mut unreadable) = (Self::default(), Vec::new());
        cx.scan(KEY, |name, value| {
            let key = <[u8; 32]>::try_from(&name[KEY.len()..]).map(Id::from_bytes);
            if let (Ok(key), Ok(record)) = (key, postcard::from_bytes::<Record>(value))
                && record.versions.is_sound()
            {
                store.summarize(key, &record.versions, record.fingerprint);
                if cx.config.cache_bytes.is_none() {
                    store.held.insert(key, record);
                }
            } else {
                unreadable.push(name.to_vec());
            }
        });
        let count = unreadable.len();
        if count > 0 && (cx.config.replication_factor == 1 || cx.neighbors.is_empty()) {
            cx.halt(format_args!(
                "{count} keys cannot be decoded and may have no other copy; they are unchanged: restore a backup"
            ));
        } else if count > 0 {
            cx.warn(format_args!(
                "{count} keys cannot be decoded; they are set aside, and fetched from the other replicas"
            ));
            unreadable.iter().for_each(|name| cx.set_aside(name));
        }
        let stored = cx.stored(EPOCH).map_or(Ok(0), |bytes| bytes.try_into().map(u64::from_be_bytes));
        store.epoch = stored.ok().filter(|_| !cx.is_rolled_back()).unwrap_or_else(|| {
            let epoch = cx.rng.next_u64() ^ cx.now.as_nanos();
            cx.persist(EPOCH, &epoch.to_be_bytes());
            epoch
        });
        store
    }

    /// Returns the number of keys, including tombstones.
    #[must_use]
    pub fn len(&self) -> usize {
        self.index.len()
    }

    /// Returns whether the store has no keys.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.index.is_empty()
    }

    /// Returns the total size of all values in bytes.
    #[must_use]
    pub const fn bytes(&self) -> u64 {
        self.bytes
    }

    /// The keys in memory with their versions, in ring order. These are all keys unless
    /// [`Config::cache_bytes`](super::Config::cache_bytes) is set.
    pub fn iter(&self) -> impl Iterator<Item = (Id, &Versions)> {
        self.held.iter().map(|(key, record)| (*key, &record.versions))
    }

    /// The versions of a key, if they are in memory: see [`KeyStore::iter`].
    #[must_use]
    pub fn get(&self, key: Id) -> Option<&Versions> {
        self.held.get(&key).map(|record| &record.versions)
    }

    /// All keys, in ring order.
    pub fn keys(&self) -> impl Iterator<Item = Id> {
        self.index.keys().copied()
    }

    /// Whether the store has the block with this hash.
    #[must_use]
    pub fn has_block(&self, hash: Id) -> bool {
        self.index.get(&hash).is_some_and(|summary| summary.has_block)
    }

    /// The hashes of all blocks, in ring order.
    pub fn blocks(&self) -> impl Iterator<Item = Id> {
        self.index.iter().filter(|(_, summary)| summary.has_block).map(|(key, _)| *key)
    }

    /// Returns a `(key, content root)` pair for each reference to content.
    pub(super) fn roots(&self) -> impl Iterator<Item = (Id, Id)> {
        self.roots.iter().flat_map(|(key, roots)| roots.iter().map(|root| (*key, *root)))
    }

    /// The keys of a range with their fingerprints, in ring order.
    pub(super) fn fingerprints(&self, range: Range) -> impl Iterator<Item = (Id, u128)> {
        let keys = range.intervals().flat_map(|interval| self.index.range(interval));
        keys.filter(|(_, summary)| summary.fingerprint != HIDDEN).map(|(key, summary)| (*key, summary.fingerprint))
    }

    /// Whether replacing the key's values with `bytes` bytes stays within the quota. A write that needs no extra space
    /// is always allowed, and so is converting a value to a block, which adds one byte.
    pub(super) fn has_room(&self, quota: Option<u64>, key: Id, bytes: u64) -> bool {
        quota.is_none_or(|quota| {
            let before = self.index.get(&key).map_or(0, |summary| summary.bytes.into());
            bytes <= before + u64::from(before > 0) || self.bytes - before + bytes <= quota
        })
    }

    /// The versions of a key, from memory or from disk.
    pub(super) fn read(&self, cx: &mut Context<'_, Dht>, key: Id) -> Option<Versions> {
        self.record(cx, key).map(|record| record.versions)
    }

    fn record(&self, cx: &mut Context<'_, Dht>, key: Id) -> Option<Record> {
        let cached = self.held.get(&key).cloned();
        debug_assert!(cached.is_none() || self.index.contains_key(&key), "every cached key is in the index");
        if cached.is_some() || !self.index.contains_key(&key) {
            return cached;
        }
        let record = Record::stored(cx, key);
        if record.is_none() {
            cx.halt(format_args!("the key {key} can no longer be read from the disk; start the node again"));
        }
        record
    }

    pub(super) fn drop(&mut self, cx: &mut Context<'_, Dht>, key: Id) {
        if let Some(summary) = self.index.remove(&key) {
            self.bytes -= u64::from(summary.bytes);
            self.roots.remove(&key);
            self.durability.witness.take_if(|(_, witness, _)| *witness == key);
            self.uncache(key);
            cx.write(name(key), None);
        }
    }

    /// Applies a write or delete, which replaces the values in its causal context.
    pub(super) fn write(&mut self, cx: &mut Context<'_, Dht>, key: Id, write: Write) -> Result<(), Crowded> {
        let (now, record) = (cx.now, self.record(cx, key));
        self.change(cx, key, record, |versions, actor| versions.write(actor, write, now).map(|()| true)).map(drop)
    }

    /// Merges another node's versions, if they are valid for this key. Returns whether the record changed.
    pub(super) fn merge(&mut self, cx: &mut Context<'_, Dht>, key: Id, theirs: &Versions) -> bool {
        let (now, record) = (cx.now, self.record(cx, key));
        is_valid_under(cx, key, theirs, record.as_ref().map(|record| &record.versions))
            && self.change(cx, key, record, |versions, _| Ok(versions.merge(theirs, now))).unwrap_or_default()
    }

    /// Removes the block with this hash, and returns whether there was one.
    pub(super) fn remove_block(&mut self, cx: &mut Context<'_, Dht>, hash: Id) -> bool {
        let record = self.record(cx, hash);
        record.is_some() && self.change(cx, hash, record, |versions, _| Ok(versions.remove_block())) == Ok(true)
    }

    /// Removes expired values, and tombstones older than twice `remember`. A tombstone older than `remember` is
    /// excluded from anti-entropy, so that it does not return to a node that has already removed it.
    pub(super) fn sweep(&mut self, cx: &mut Context<'_, Dht>, remember: Duration) {
        let now = cx.now;
        let due = |(key, summary): (&Id, &Summary)| (summary.expires <= now).then_some(*key);
        for key in self.index.iter().filter_map(due).collect::<Vec<_>>() {
            let record = self.record(cx, key);
            let _ = self.change(cx, key, record, |versions, _| Ok(versions.expire(now)));
        }
        let mut gone = Vec::new();
        for (key, summary) in &mut self.index {
            if now.since(summary.deleted) > remember {
                summary.fingerprint = HIDDEN;
            }
            if now.since(summary.deleted) > remember.saturating_mul(2) {
                gone.push(*key);
            }
        }
        gone.into_iter().for_each(|key| self.drop(cx, key));
        self.evict(cx);
    }

    /// Applies `change` to a record and persists any difference. `change` returns whether replication is needed.
    fn change(
        &mut self,
        cx: &mut Context<'_, Dht>,
        key: Id,
        record: Option<Record>,
        change: impl FnOnce(&mut Versions, Actor) -> Result<bool, Crowded>,
    ) -> Result<bool, Crowded> {
        let is_new = record.is_none();
        let mut record = record.unwrap_or_else(|| {
            // Use a new actor ID, so that no dot is assigned twice. See `Actor`.
            let actor = Actor::for_replica(cx.rng.next_u64() ^ cx.now.as_nanos());
            Record { versions: Versions::default(), actor, fingerprint: 0, write: 0 }
        });
        let before = record.versions.clone();
        let changed = change(&mut record.versions, Actor::for_replica(record.actor.0 ^ self.epoch));
        // Skip the check if the record was already inconsistent, which disk corruption can cause.
        if cfg!(debug_assertions) && before.is_consistent() {
            debug_assert!(record.versions.is_consistent(), "the causal context includes every sibling");
            debug_assert!(record.versions.descends_from(&before), "a replica never forgets a write that it has seen");
        }
        if record.versions.is_empty() {
            self.drop(cx, key);
        } else if record.versions != before {
            record.fingerprint = fingerprint(key, &record.versions);
            self.summarize(key, &record.versions, record.fingerprint);
            cx.write(name(key), postcard::to_vec(&record).ok());
            self.durability.writes += 1;
            record.write = self.durability.writes;
            if is_new {
                self.durability.witness.get_or_insert((record.write, key, record.actor));
            }
            if !self.uncache(key) && cx.config.cache_bytes.is_some() {
                self.eviction_order.push_back(key);
            }
            self.cached_bytes += record.size();
            self.held.insert(key, record);
            self.evict(cx);
        }
        changed
    }

    /// Updates a key's entry in the in-memory index.
    fn summarize(&mut self, key: Id, versions: &Versions, fingerprint: u128) {
        let has_block = versions.block().is_some();
        let expires = versions.expires().unwrap_or(Instant::MAX);
        let deleted = versions.deleted().filter(|_| !has_block).unwrap_or(Instant::MAX);
        let summary = Summary { fingerprint, expires, deleted, bytes: versions.bytes() as u32, has_block };
        self.bytes += u64::from(summary.bytes);
        self.bytes -= self.index.insert(key, summary).map_or(0, |before| before.bytes.into());
        let root = |value| if let Value::Content { root, .. } = value { Some(root) } else { None };
        let roots: Vec<Id> = versions.values(Instant::ZERO).into_iter().filter_map(root).collect();
        _ = if roots.is_empty() { self.roots.remove(&key) } else { self.roots.insert(key, roots) };
    }

    /// Removes a record from memory, and returns whether it was there.
    fn uncache(&mut self, key: Id) -> bool {
        let record = self.held.remove(&key);
        self.cached_bytes = self.cached_bytes.saturating_sub(record.as_ref().map_or(0, Record::size));
        record.is_some()
    }

    /// Evicts the oldest records while the cache is too large. Stops at a record that is not yet durable, because a
    /// disk read would miss it.
    fn evict(&mut self, cx: &Context<'_, Dht>) {
        let Some(limit) = cx.config.cache_bytes else { return };
        while let Some(&key) = self.eviction_order.front() {
            let record = self.held.get(&key);
            if record.is_some() && self.cached_bytes <= limit {
                return;
            }
            if record.is_some_and(|record| !self.durability.covers(cx, key, record)) {
                // Move the key to the back of the queue, so that frequent writes to it do not block other evictions.
                return self.eviction_order.rotate_left(1);
            }
            self.eviction_order.pop_front();
            self.uncache(key);
        }
    }
}

impl Durability {
    /// Whether the disk has this record.
    fn covers(&mut self, cx: &Context<'_, Dht>, key: Id, record: &Record) -> bool {
        if record.write > self.durable_writes
            && let Some((write, witness, actor)) = self.witness
            && Record::stored(cx, witness).is_some_and(|stored| stored.actor == actor)
        {
            self.durable_writes = write;
            self.witness = None;
        }
        record.write <= self.durable_writes || cx.stored(&name(key)) == postcard::to_vec(record).ok()
    }
}

impl Record {
    fn stored(cx: &Context<'_, Dht>, key: Id) -> Option<Self> {
        postcard::from_bytes(&cx.stored(&name(key))?).ok()
    }

    fn size(&self) -> usize {
        size_of::<Self>() + self.versions.size()
    }
}

/// Returns the name of a key's record on disk.
fn name(key: Id) -> Vec<u8> {
    [KEY, &key.to_bytes()].concat()
}
