//! The key store: a node's versions and tombstones, in memory and on disk.

use std::collections::BTreeMap;
use std::time::Duration;

use rumormill_core::Context;
use serde::{Deserialize, Serialize};

use super::range::Range;
use super::range_digest::fingerprint;
use super::signed::may_lie;
use super::version_vector::{Actor, Crowded};
use super::{Dht, Versions, Write};
use crate::ring::Id;

/// The print of what is not compared any more.
const HIDDEN: u128 = 0;

/// Before each key on disk.
const KEY: &[u8] = b"key/";

/// The key of [`KeyStore::epoch`].
const EPOCH: &[u8] = b"epoch";

/// The keys that a node stores, with their versions.
#[derive(Clone, Debug, Default, Serialize)]
pub struct KeyStore {
    held: BTreeMap<Id, Held>,
    /// Of all values.
    bytes: u64,
    /// Mixed into every actor, and drawn anew after a rollback: the lost writes have used the old actors' next dots.
    epoch: u64,
}

/// What a node holds of a key.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Held {
    versions: Versions,
    /// As whom it counts its writes of the key.
    actor: Actor,
    /// To compare it with others'.
    print: u128,
}

impl KeyStore {
    /// Reads the disk. Records that cannot be decoded are set aside, or halt the node if they may be the only copy.
    pub(super) fn load(cx: &mut Context<'_, Dht>) -> Self {
        let (mut store, mut unreadable) = (Self::default(), Vec::new());
        cx.scan(KEY, |name, value| {
            let key = <[u8; 32]>::try_from(&name[KEY.len()..]).map(Id::from_bytes);
            if let (Ok(key), Ok(held)) = (key, postcard::from_bytes::<Held>(value))
                && held.versions.is_sound()
            {
                store.bytes += held.versions.bytes();
                store.held.insert(key, held);
            } else {
                unreadable.push(name.to_vec());
            }
        });
        let count = unreadable.len();
        if count > 0 && (cx.config.copies == 1 || cx.neighbors.is_empty()) {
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

    /// How many keys, also deleted ones that are remembered.
    #[must_use]
    pub fn len(&self) -> usize {
        self.held.len()
    }

    /// Is there none?
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.held.is_empty()
    }

    /// Bytes of all values.
    #[must_use]
    pub const fn bytes(&self) -> u64 {
        self.bytes
    }

    /// All keys and what is held of them, in the order of the circle.
    pub fn iter(&self) -> impl Iterator<Item = (Id, &Versions)> {
        self.held.iter().map(|(key, held)| (*key, &held.versions))
    }

    /// The keys of a range with their fingerprints, in ring order.
    pub(super) fn fingerprints(&self, range: Range) -> impl Iterator<Item = (Id, u128)> {
        let held = range.stretches().flat_map(|stretch| self.held.range(stretch));
        held.filter(|(_, held)| held.print != HIDDEN).map(|(key, held)| (*key, held.print))
    }

    /// Lets go of a key.
    pub(super) fn drop(&mut self, cx: &mut Context<'_, Dht>, key: Id) {
        if let Some(held) = self.held.remove(&key) {
            self.bytes -= held.versions.bytes();
            cx.write(name(key), None);
        }
    }

    /// What is held of a key.
    #[must_use]
    pub fn get(&self, key: Id) -> Option<&Versions> {
        self.held.get(&key).map(|held| &held.versions)
    }

    /// Writes a value that replaces what the writer has seen, or deletes that.
    pub(super) fn write(&mut self, cx: &mut Context<'_, Dht>, key: Id, write: Write) -> Result<(), Crowded> {
        let now = cx.now;
        self.change(cx, key, |versions, actor| versions.write(actor, write, now).map(|()| true)).map(drop)
    }

    /// Takes over what another node has, if it may lie under this key. True when that was news.
    pub(super) fn merge(&mut self, cx: &mut Context<'_, Dht>, key: Id, theirs: &Versions) -> bool {
        if !may_lie(cx, key, theirs, self.get(key)) {
            return false;
        }
        let now = cx.now;
        self.change(cx, key, |versions, _| Ok(versions.merge(theirs, now))).unwrap_or_default()
    }

    /// Lets go of what is over: of values at their time, and of deleted keys after twice as long as they are remembered.
    /// From half of that on they are not compared with others, so that nobody gets them back who has let go before.
    pub(super) fn sweep(&mut self, cx: &mut Context<'_, Dht>, remember: Duration) {
        let now = cx.now;
        let due = |(key, held): (&Id, &Held)| held.versions.is_due(now).then_some(*key);
        for key in self.held.iter().filter_map(due).collect::<Vec<_>>() {
            let _ = self.change(cx, key, |versions, _| Ok(versions.expire(now)));
        }
        let mut gone = Vec::new();
        for (key, held) in &mut self.held {
            let Some(since) = held.versions.deleted().filter(|_| held.versions.block().is_none()) else { continue };
            if now.since(since) > remember {
                held.print = HIDDEN;
            }
            if now.since(since) > remember * 2 {
                gone.push(*key);
            }
        }
        gone.into_iter().for_each(|key| self.drop(cx, key));
    }

    /// Changes what is held of a key, and writes that to disk if `change` says that it did.
    fn change(
        &mut self,
        cx: &mut Context<'_, Dht>,
        key: Id,
        change: impl FnOnce(&mut Versions, Actor) -> Result<bool, Crowded>,
    ) -> Result<bool, Crowded> {
        let held = self.held.entry(key).or_insert_with(|| {
            // Never one that it had before: see `Actor`.
            let actor = Actor::holder(cx.rng.next_u64() ^ cx.now.as_nanos());
            Held { versions: Versions::default(), actor, print: 0 }
        });
        let before = held.versions.bytes();
        let changed = change(&mut held.versions, Actor::holder(held.actor.0 ^ self.epoch));
        self.bytes = self.bytes - before + held.versions.bytes();
        let is_empty = held.versions.is_empty();
        if changed == Ok(true) {
            held.print = fingerprint(key, &held.versions);
            cx.write(name(key), if is_empty { None } else { postcard::to_stdvec(held).ok() });
        }
        if is_empty {
            self.held.remove(&key);
        }
        changed
    }
}

/// Where a key is on disk.
fn name(key: Id) -> Vec<u8> {
    [KEY, &key.to_bytes()].concat()
}
