//! The disk layout: a write-ahead log of record batches, and periodic checkpoints from which a restart begins.
//!
//! `meta` describes the rest. `log/` holds the records, in one batch per activation that accepted any. `state/` holds
//! the checkpoint as [`Slice`]s, which are written one at a time while calls continue and take effect when `meta` names
//! their generation. A crash at any moment therefore leaves the previous checkpoint and the records since.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use rumormill_core::{Context, SET_ASIDE};
use serde::{Deserialize, Serialize};

use super::checkpoint_slice::Slice;
use super::consensus::{self, AppliedState};
use crate::{Application, Executed, Packed, RetiredIncarnation, SessionId, Store, Timestamp};

/// The key of [`Meta`].
pub(super) const META: &[u8] = b"meta";
/// The key of [`Incarnation`].
pub(super) const INCARNATION: &[u8] = b"life";
/// The key of the low watermark that was gossiped to the other replicas.
pub(super) const LOW_WATERMARK: &[u8] = b"floor";
/// This key is there when the replica was let go, and has not been taken in since: then it founds nothing.
pub(super) const DISMISSED: &[u8] = b"dismissed";
/// This key exists while the state includes updates that the members have agreed are lost.
pub(super) const TAINTED: &[u8] = b"tainted";

/// The key of the persistent state of the last barrier.
pub(super) const BARRIER: &[u8] = b"round";
/// What the keys of batches of records begin with.
const LOG: &[u8] = b"log/";
/// What the keys of slices begin with; then comes their generation, and their place in it.
const STATE: &[u8] = b"state/";

/// Batches are not longer, as a rule, in bytes.
const USUAL_BYTES: usize = 256 << 10;

/// Batches that are removed at once, at most.
const MAX_REMOVED: usize = 1_024;

/// What the state on disk is of.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Meta {
    /// What the state has executed.
    pub(super) value: Timestamp,
    /// What is no longer in the log.
    pub(super) collected: Timestamp,
    /// The latest stamp's time that was heard of.
    pub(super) heard: u64,
    /// No update before this time is executed any more.
    pub(super) settled: u64,
    /// The decrees that are carried out in it.
    pub(super) cursor: AppliedState,
    /// Lines that have ended, in that order.
    pub(super) ended: Vec<RetiredIncarnation>,
    /// Which slices are its.
    pub(super) slices: Slices,
}

/// The slices of one state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Slices {
    /// The how manieth state it is.
    generation: u64,
    /// How many there are.
    count: u32,
    /// Bytes of all of them.
    pub(super) bytes: u64,
}

/// The incarnation of the replica that the disk belongs to.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Incarnation {
    /// See [`Slot::incarnation`](crate::Slot::incarnation).
    pub(super) incarnation: u32,
    /// Had the replica lost its disk, and not yet heard from as many others as it takes?
    pub(super) fenced: bool,
}

/// What is to be written, and what is on disk that can be removed.
#[derive(Clone, Debug, Default, Serialize)]
pub(super) struct Disk {
    /// The records of the batch that is not written yet, encoded one after the other.
    #[serde(skip)]
    open: Vec<u8>,
    /// The number of that batch.
    batch: u64,
    /// Its records that are still in the log.
    fresh: u32,
    /// Those of each batch before.
    left: BTreeMap<u64, u32>,
    /// Batches whose records are in the state on disk and in no log: they can be removed.
    spent: VecDeque<u64>,
    /// Bytes of records written since the state was.
    pub(super) bytes: u64,
    /// The state on disk.
    pub(super) state: Slices,
    /// Which list of members it knows ([`Replicas::version`](crate::Replicas::version)).
    pub(super) members: u64,
    /// The last decree that is carried out in it.
    pub(super) decree: u64,
    /// The number of incarnations that had retired at the last checkpoint.
    pub(super) retired: u64,
    /// The state that is being written.
    next: Slices,
}

/// What a disk held when the replica booted.
pub(super) struct Image<A: Application> {
    pub(super) meta: Meta,
    pub(super) life: Incarnation,
    pub(super) floor: u64,
    pub(super) parts: BTreeMap<Vec<u8>, Vec<u8>>,
    pub(super) rows: BTreeMap<SessionId, Vec<u8>>,
    pub(super) trail: Vec<Executed>,
    /// The records, each with its batch.
    pub(super) records: Vec<(Arc<Packed<A>>, u64)>,
    /// The keys of slices of earlier or unfinished checkpoints.
    pub(super) stale: Vec<Vec<u8>>,
    disk: Disk,
}

/// Encodes what is of known length.
pub(super) fn encode<T: Serialize>(value: &T) -> Vec<u8> {
    match postcard::to_stdvec(value) {
        Ok(bytes) => bytes,
        // Postcard fails only for types of unknown length, which is a fault of the type: the first test finds it.
        Err(error) => unreachable!("a value of unknown length: {error}"),
    }
}

fn key(prefix: &[u8], rest: &[u8]) -> Vec<u8> {
    [prefix, rest].concat()
}

fn slice_key(generation: u64, place: u32) -> Vec<u8> {
    [STATE, &generation.to_be_bytes(), &place.to_be_bytes()].concat()
}

impl Meta {
    /// The number of incarnations that had retired.
    fn retired(&self) -> u64 {
        self.ended.iter().map(|ended| ended.nth).max().unwrap_or(0)
    }
}

impl Disk {
    /// Adds a record to the batch; returns the batch's number.
    pub(super) fn add<A: Application>(&mut self, record: &Packed<A>) -> u64 {
        record.append_to(&mut self.open);
        self.fresh += 1;
        self.batch
    }

    /// A record is no longer in the log.
    pub(super) fn collected(&mut self, batch: u64) {
        if batch == self.batch {
            self.fresh = self.fresh.saturating_sub(1);
        } else if let Some(left) = self.left.get_mut(&batch) {
            *left = left.saturating_sub(1);
        }
    }

    /// A record of this batch went into the log again.
    pub(super) fn kept(&mut self, batch: u64) {
        *self.left.entry(batch).or_default() += 1;
    }

    /// Writes the batch, if there is something in it.
    pub(super) fn write<A: Application>(&mut self, cx: &mut Context<'_, Store<A>>) {
        if let Some((key, batch)) = self.close() {
            cx.write(key, Some(batch));
        }
    }

    /// The same when no answer waits for it.
    pub(super) fn write_behind<A: Application>(&mut self, cx: &mut Context<'_, Store<A>>) {
        if let Some((key, batch)) = self.close() {
            cx.write_behind(key, Some(batch));
        }
    }

    /// Is the batch so long that it should be written, though nobody waits for it?
    pub(super) fn is_long(&self) -> bool {
        self.open.len() >= USUAL_BYTES
    }

    /// Ends the batch, if there is something in it.
    fn close(&mut self) -> Option<(Vec<u8>, Vec<u8>)> {
        if self.open.is_empty() {
            return None;
        }
        // The next one will be about as long, unless this is a great one.
        let next = Vec::with_capacity(self.open.len().min(USUAL_BYTES));
        let batch = std::mem::replace(&mut self.open, next);
        self.bytes += batch.len() as u64;
        self.left.insert(self.batch, std::mem::take(&mut self.fresh));
        self.batch += 1;
        Some((key(LOG, &(self.batch - 1).to_be_bytes()), batch))
    }

    /// Removes batches that need not be kept: some of them, for there may be many.
    pub(super) fn remove_spent<A: Application>(&mut self, cx: &mut Context<'_, Store<A>>) {
        for batch in self.spent.drain(..self.spent.len().min(MAX_REMOVED)) {
            cx.write_behind(key(LOG, &batch.to_be_bytes()), None);
        }
    }

    /// Begins to write another state.
    pub(super) fn begin_state(&mut self) {
        self.next = Slices { generation: self.next.generation.max(self.state.generation) + 1, count: 0, bytes: 0 };
    }

    /// Writes a slice of the next state: where it has a part of an earlier one, this one counts. No answer waits
    /// for it: it means nothing before `meta` names it, which is written later.
    pub(super) fn write_slice<A: Application>(&mut self, cx: &mut Context<'_, Store<A>>, slice: &Slice) {
        let bytes = encode(slice);
        self.next.bytes += bytes.len() as u64;
        cx.write_behind(slice_key(self.next.generation, self.next.count), Some(bytes));
        self.next.count += 1;
    }

    /// The next state is written, and takes the place of the one before. Only in the same activation as its last slice.
    pub(super) fn end_state<A: Application>(&mut self, cx: &mut Context<'_, Store<A>>, meta: Meta) {
        // What comes after it must not be read with the state before.
        self.write(cx);
        (self.members, self.decree, self.retired) = (meta.cursor.replicas.version, meta.cursor.index, meta.retired());
        cx.write(META.to_vec(), Some(encode(&Meta { slices: self.next, ..meta })));
        let before = std::mem::replace(&mut self.state, self.next);
        (0..before.count).for_each(|place| cx.write(slice_key(before.generation, place), None));
        let (current, spent) = (self.batch, &mut self.spent);
        self.left.retain(|&batch, &mut left| {
            let is_spent = left == 0 && batch < current;
            if is_spent {
                spent.push_back(batch);
            }
            !is_spent
        });
        self.bytes = 0;
    }

    /// A disk with nothing on it; its batches and states are numbered on, so that no key means two things.
    pub(super) fn emptied(&self) -> Self {
        let generation = self.next.generation.max(self.state.generation);
        Self { batch: self.batch + 1, next: Slices { generation, ..Slices::default() }, ..Self::default() }
    }
}

/// Removes everything, what the rest means first.
pub(super) fn wipe<A: Application>(cx: &mut Context<'_, Store<A>>) {
    cx.forget(META);
    cx.forget(TAINTED);
    [LOG, STATE].into_iter().for_each(|prefix| wipe_under(cx, prefix));
}

/// Moves every record out of the way. A crash must lose nothing and leave no part that looks whole, so all are copied
/// first, and `meta` is the first to be removed.
pub(super) fn set_aside<A: Application>(cx: &mut Context<'_, Store<A>>) {
    let mut records = Vec::new();
    cx.scan(b"", |key, value| records.extend((!key.starts_with(SET_ASIDE)).then(|| (key.to_vec(), value.to_vec()))));
    let prefix = key(SET_ASIDE, &cx.now.as_nanos().to_be_bytes());
    records.iter().for_each(|(name, value)| cx.persist(&key(&prefix, name), value));
    cx.forget(META);
    records.iter().for_each(|(name, _)| cx.forget(name));
}

/// The records of a disk that holds this checkpoint and nothing else.
pub(super) fn of_checkpoint(meta: Meta, slices: &[Slice]) -> Vec<(Vec<u8>, Vec<u8>)> {
    let mut records: Vec<_> = (0..).zip(slices).map(|(place, slice)| (slice_key(1, place), encode(slice))).collect();
    let bytes = records.iter().map(|(_, slice)| slice.len() as u64).sum();
    let slices = Slices { generation: 1, count: slices.len() as u32, bytes };
    records.push((INCARNATION.to_vec(), encode(&Incarnation::default())));
    records.push((META.to_vec(), encode(&Meta { slices, ..meta })));
    records
}

/// Deletes the consensus group's state, so that the replica returns as a new member.
pub(super) fn wipe_consensus<A: Application>(cx: &mut Context<'_, Store<A>>) {
    cx.forget(BARRIER);
    wipe_under(cx, consensus::PREFIX.as_bytes());
}

fn wipe_under<A: Application>(cx: &mut Context<'_, Store<A>>, prefix: &[u8]) {
    let mut keys = Vec::new();
    cx.scan(prefix, |key, _| keys.push(key.to_vec()));
    keys.iter().for_each(|key| cx.forget(key));
}

/// What the disk holds; none when it is empty.
///
/// # Errors
/// When it holds something else than what this module writes.
pub(super) fn read<A: Application>(cx: &Context<'_, Store<A>>) -> Result<Option<Image<A>>, &'static str> {
    let Some(meta) = cx.stored(META) else { return Ok(None) };
    let meta: Meta = postcard::from_bytes(&meta).map_err(|_| "its state metadata is malformed")?;
    let life = cx.stored(INCARNATION).ok_or("its incarnation is missing")?;
    let life = postcard::from_bytes(&life).map_err(|_| "its incarnation is malformed")?;
    let floor = match cx.stored(LOW_WATERMARK).map(<[u8; 8]>::try_from) {
        Some(bytes) => bytes.map(u64::from_be_bytes).map_err(|_| "its low watermark is malformed")?,
        None => 0,
    };
    if !cx.stored(BARRIER).is_none_or(|barrier| consensus::is_barrier(&barrier)) {
        return Err("its last barrier is malformed");
    }
    let (members, decree) = (meta.cursor.replicas.version, meta.cursor.index);
    let disk = Disk { state: meta.slices, members, decree, retired: meta.retired(), ..Disk::default() };
    let (parts, rows, trail, records) = (BTreeMap::new(), BTreeMap::new(), Vec::new(), Vec::new());
    let mut image = Image { meta, life, floor, parts, rows, trail, records, stale: Vec::new(), disk };
    image.read_state(cx)?;
    image.read_log(cx)?;
    Ok(Some(image))
}

impl<A: Application> Image<A> {
    /// The disk, for what comes.
    pub(super) fn disk(&mut self) -> Disk {
        std::mem::take(&mut self.disk)
    }

    fn read_state(&mut self, cx: &Context<'_, Store<A>>) -> Result<(), &'static str> {
        let Slices { generation, count, .. } = self.meta.slices;
        let (mut slices, mut others) = (Vec::new(), Vec::new());
        cx.scan(STATE, |name, bytes| {
            if name[STATE.len()..].starts_with(&generation.to_be_bytes()) {
                slices.push((name.to_vec(), bytes.to_vec()));
            } else {
                others.push(name.to_vec());
            }
        });
        let names = slices.iter().map(|(name, _)| name.as_slice());
        if !names.eq((0..count).map(|place| slice_key(generation, place))) {
            return Err("its state is incomplete");
        }
        self.stale = others;
        for (_, bytes) in slices {
            let slice: Slice = postcard::from_bytes(&bytes).map_err(|_| "a slice of its state is malformed")?;
            slice.lay_over(&mut self.parts, &mut self.rows, &mut self.trail);
        }
        Ok(())
    }

    fn read_log(&mut self, cx: &Context<'_, Store<A>>) -> Result<(), &'static str> {
        let mut batches = Vec::new();
        cx.scan(LOG, |name, batch| batches.push((name[LOG.len()..].to_vec(), batch.to_vec())));
        for (name, batch) in batches {
            let number = name.as_slice().try_into().map(u64::from_be_bytes).map_err(|_| "a batch has no number")?;
            if number == u64::MAX {
                return Err("a batch has an invalid number");
            }
            self.disk.bytes += batch.len() as u64;
            self.disk.batch = self.disk.batch.max(number + 1);
            self.disk.left.insert(number, 0);
            self.records.extend(unpack(&batch)?.into_iter().map(|record| (Arc::new(record), number)));
        }
        Ok(())
    }
}

/// The records of a batch.
fn unpack<A: Application>(mut batch: &[u8]) -> Result<Vec<Packed<A>>, &'static str> {
    let mut records = Vec::new();
    while !batch.is_empty() {
        let (record, rest) = postcard::take_from_bytes(batch).map_err(|_| "a record in its log is malformed")?;
        records.push(record);
        batch = rest;
    }
    Ok(records)
}
