//! The log and its compaction: the entries after the last snapshot, in memory and on disk, with one key per entry.
//!
//! A crash may keep any prefix of the pending writes, so their order matters. Entries are truncated from the last one
//! down and appended from the first one up, which leaves no gap. Snapshot metadata is written before the entries that
//! it replaces are deleted.

use std::collections::VecDeque;

use rumormill_core::Context;
use serde::Serialize;

use super::message::{Command, Entry, Member, Payload, SnapshotMetadata};
use super::persistent_state::{Unreadable, decode, encode};
use super::{InjectedBug, Raft};

/// The prefix of an entry's disk key. The index follows as 8 big-endian bytes.
const ENTRY: &[u8] = b"entry/";

const SNAPSHOT_METADATA: &[u8] = b"mark";

#[derive(Clone, Debug, Serialize)]
pub(super) struct Log<C> {
    #[serde(rename = "mark")]
    snapshot: SnapshotMetadata,
    /// The entries after the snapshot.
    slots: VecDeque<Slot<C>>,
    /// The configuration entries in `slots`, as (index, members) in log order.
    changes: Vec<(u64, Vec<Member>)>,
}

#[derive(Clone, Debug, Serialize)]
struct Slot<C> {
    entry: Entry<C>,
    /// The entry's encoded length.
    bytes: usize,
}

impl<C> Default for Log<C> {
    fn default() -> Self {
        Self { snapshot: SnapshotMetadata::default(), slots: VecDeque::new(), changes: Vec::new() }
    }
}

impl<C: Command> Log<C> {
    /// Loads the log from disk, and deletes entries that an interrupted compaction left behind.
    pub fn load(cx: &mut Context<'_, Raft<C>>) -> Result<Self, Unreadable> {
        let mut log = Self::default();
        if let Some(bytes) = cx.stored(SNAPSHOT_METADATA) {
            log.snapshot = decode(&bytes)?;
        }
        let (mut stale, mut is_intact) = (Vec::new(), true);
        cx.scan(ENTRY, |key, value| {
            let index = index_of(key);
            match (index, decode(value)) {
                (Some(index), _) if index <= log.snapshot.index => stale.push(index),
                (Some(index), Ok(entry)) if index == log.last_index() + 1 => log.push(entry, value.len()),
                _ => is_intact = false,
            }
        });
        stale.into_iter().for_each(|index| cx.forget(&key_of(index)));
        if is_intact { Ok(log) } else { Err(Unreadable) }
    }

    /// Returns the log's disk keys in a crash-safe deletion order: last entry first, snapshot metadata last.
    pub fn keys(cx: &Context<'_, Raft<C>>) -> Vec<Vec<u8>> {
        let mut keys = vec![SNAPSHOT_METADATA.to_vec()];
        cx.scan(ENTRY, |key, _| keys.push(key.to_vec()));
        keys.reverse();
        keys
    }

    pub fn snapshot_metadata(&self) -> &SnapshotMetadata {
        &self.snapshot
    }

    /// Returns the index of the last entry, or 0 if there is none.
    pub fn last_index(&self) -> u64 {
        self.snapshot.index + self.slots.len() as u64
    }

    /// Returns the term of the last entry, or 0 if there is none.
    pub fn last_term(&self) -> u64 {
        self.slots.back().map_or(self.snapshot.term, |slot| slot.entry.term)
    }

    /// Returns the term at `index`, or `None` if `index` is beyond the log or before the snapshot's last entry.
    pub fn term_at(&self, index: u64) -> Option<u64> {
        if index == self.snapshot.index {
            return Some(self.snapshot.term);
        }
        self.entry(index).map(|entry| entry.term)
    }

    /// Returns the entry at `index`, unless it is compacted or beyond the log.
    pub fn entry(&self, index: u64) -> Option<&Entry<C>> {
        let position = index.checked_sub(self.snapshot.index + 1)?;
        self.slots.get(usize::try_from(position).ok()?).map(|slot| &slot.entry)
    }

    /// Returns the members of the latest configuration, committed or not.
    pub fn members(&self) -> &[Member] {
        self.changes.last().map_or(&self.snapshot.members, |(_, members)| members)
    }

    /// Returns the index of the latest configuration entry, or the snapshot's index if that entry is compacted.
    pub fn last_change(&self) -> u64 {
        self.changes.last().map_or(self.snapshot.index, |(index, _)| *index)
    }

    /// Returns the metadata for a snapshot whose last entry is at `index`.
    pub fn snapshot_metadata_at(&self, index: u64) -> Option<SnapshotMetadata> {
        let term = self.term_at(index)?;
        let change = self.changes.iter().rev().find(|(at, _)| *at <= index);
        let members = change.map_or(&self.snapshot.members, |(_, members)| members).clone();
        Some(SnapshotMetadata { index, term, members })
    }

    /// Returns entries from `index` on, up to `bytes_max` in total. The first is included whatever its size.
    pub fn batch(&self, index: u64, bytes_max: usize) -> Vec<Entry<C>> {
        let from = index.saturating_sub(self.snapshot.index + 1) as usize;
        let mut bytes = 0;
        let fitting = self.slots.iter().skip(from).take_while(|slot| {
            let is_first = bytes == 0;
            bytes += slot.bytes;
            is_first || bytes <= bytes_max
        });
        fitting.map(|slot| slot.entry.clone()).collect()
    }

    /// Returns the highest index, at most `index`, whose entry has a term of at most `term`. Beyond that index, this
    /// log cannot match any log that has `term` at `index`.
    pub fn last_up_to(&self, index: u64, term: u64) -> u64 {
        let mut index = index.min(self.last_index());
        while index > self.snapshot.index && self.term_at(index).is_some_and(|here| here > term) {
            index -= 1;
        }
        index
    }

    pub fn append(&mut self, cx: &mut Context<'_, Raft<C>>, entry: Entry<C>) {
        let bytes = encode(&entry);
        self.push(entry, bytes.len());
        if cx.config.has(InjectedBug::AcknowledgesEarly) {
            cx.write_behind(key_of(self.last_index()), Some(bytes));
        } else {
            cx.write(key_of(self.last_index()), Some(bytes));
        }
    }

    fn push(&mut self, entry: Entry<C>, bytes: usize) {
        let index = self.last_index() + 1;
        if let Payload::Members(members) = &entry.payload {
            self.changes.push((index, members.clone()));
        }
        self.slots.push_back(Slot { entry, bytes });
    }

    /// Removes the entries from `index` on.
    pub fn truncate(&mut self, cx: &mut Context<'_, Raft<C>>, index: u64) {
        debug_assert!(index > self.snapshot.index, "compacted entries are never truncated");
        while self.last_index() >= index && !self.slots.is_empty() {
            cx.forget(&key_of(self.last_index()));
            self.slots.pop_back();
        }
        self.changes.retain(|(at, _)| *at < index);
    }

    /// Discards the entries up to `index`, which a state machine snapshot must cover.
    pub fn compact(&mut self, cx: &mut Context<'_, Raft<C>>, index: u64) {
        if let Some(snapshot) = self.snapshot_metadata_at(index).filter(|snapshot| snapshot.index > self.snapshot.index)
        {
            self.replace(cx, snapshot);
        }
    }

    /// Installs another member's snapshot metadata. Later entries are kept if the log has the snapshot's last entry.
    pub fn install(&mut self, cx: &mut Context<'_, Raft<C>>, snapshot: SnapshotMetadata) {
        if self.term_at(snapshot.index) != Some(snapshot.term) {
            // Entries from the snapshot's index on are uncommitted, so they can be deleted now. Earlier ones may be
            // committed, so they are deleted only after the metadata is written.
            self.truncate(cx, snapshot.index);
        }
        self.replace(cx, snapshot);
    }

    /// Persists the snapshot metadata, then deletes the entries that it covers.
    fn replace(&mut self, cx: &mut Context<'_, Raft<C>>, snapshot: SnapshotMetadata) {
        debug_assert!(snapshot.index > self.snapshot.index, "a snapshot is replaced only by a later one");
        cx.persist(SNAPSHOT_METADATA, &encode(&snapshot));
        let covered = (snapshot.index - self.snapshot.index).min(self.slots.len() as u64);
        for offset in 1..=covered {
            cx.forget(&key_of(self.snapshot.index + offset));
        }
        self.slots.drain(..covered as usize);
        self.changes.retain(|(at, _)| *at > snapshot.index);
        self.snapshot = snapshot;
    }
}

fn key_of(index: u64) -> Vec<u8> {
    [ENTRY, &index.to_be_bytes()].concat()
}

fn index_of(key: &[u8]) -> Option<u64> {
    key.strip_prefix(ENTRY)?.try_into().ok().map(u64::from_be_bytes)
}
