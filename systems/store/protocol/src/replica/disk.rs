//! The disk layout: a write-ahead log of record batches, and periodic checkpoints from which a restart begins.
//!
//! `meta` is the checkpoint's metadata. `log/` holds the records, in one batch per activation. `state/` holds the
//! checkpoint as [`Slice`]s, which are written one at a time while calls continue and take effect when `meta` names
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
/// The key of a marker that stops a removed replica from bootstrapping. It is deleted when the replica is re-added.
pub(super) const DISMISSED: &[u8] = b"dismissed";
/// The key of a marker that exists while the local state includes updates that the consensus group has declared lost.
pub(super) const TAINTED: &[u8] = b"tainted";

/// The key of the persistent state of the last barrier.
pub(super) const BARRIER: &[u8] = b"round";
/// Key prefix of record batches.
const LOG: &[u8] = b"log/";
/// Key prefix of checkpoint slices. The generation and the slice's index follow it.
const STATE: &[u8] = b"state/";

/// Soft limit on the size of a batch.
const USUAL_BYTES: usize = 256 << 10;

/// Maximum number of batches deleted at once.
const MAX_REMOVED: usize = 1_024;

/// The metadata of the checkpoint on disk.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Meta {
    /// The updates that the checkpoint includes (its value timestamp).
    pub(super) value: Timestamp,
    /// The updates that had been truncated from the log when the checkpoint was taken.
    pub(super) collected: Timestamp,
    /// The greatest HLC time seen.
    #[serde(rename = "heard")]
    pub(super) latest_time: u64,
    /// The store's low watermark: no earlier update will be executed.
    #[serde(rename = "settled")]
    pub(super) store_low_watermark: u64,
    /// The state produced by the applied log commands.
    pub(super) cursor: AppliedState,
    /// Retired incarnations, in the order of retirement.
    pub(super) ended: Vec<RetiredIncarnation>,
    pub(super) slices: Slices,
}

/// Identifies the slices of one checkpoint.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Slices {
    /// Sequence number of the checkpoint.
    generation: u64,
    count: u32,
    /// Total size of the slices.
    pub(super) bytes: u64,
}

/// The incarnation of the replica that the disk belongs to.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Incarnation {
    /// See [`Slot::incarnation`](crate::Slot::incarnation).
    pub(super) incarnation: u32,
    /// Whether the replica has lost its disk and not yet caught up with enough other members.
    pub(super) fenced: bool,
}

/// Tracks pending writes, and the data on disk that can be deleted.
#[derive(Clone, Debug, Default, Serialize)]
pub(super) struct Disk {
    /// The concatenated encoded records of the open batch, which is not written yet.
    #[serde(skip)]
    open: Vec<u8>,
    /// Number of the open batch.
    batch: u64,
    /// Number of the open batch's records that have not been truncated from the log.
    fresh: u32,
    /// Number of untruncated records in each earlier batch.
    left: BTreeMap<u64, u32>,
    /// Batches that can be deleted, because their records are in the checkpoint and have been truncated from the log.
    #[serde(rename = "spent")]
    obsolete: VecDeque<u64>,
    /// Bytes of records written since the last checkpoint.
    pub(super) bytes: u64,
    /// The last checkpoint.
    pub(super) state: Slices,
    /// The last checkpoint's membership version ([`Replicas::version`](crate::Replicas::version)).
    pub(super) members: u64,
    /// The Raft index of the last command that the last checkpoint includes.
    #[serde(rename = "decree")]
    pub(super) applied_index: u64,
    /// The number of retired incarnations as of the last checkpoint.
    pub(super) retired: u64,
    /// The checkpoint that is being written.
    next: Slices,
}

/// The contents of a disk at boot.
pub(super) struct Image<A: Application> {
    pub(super) meta: Meta,
    pub(super) incarnation: Incarnation,
    pub(super) low_watermark: u64,
    pub(super) parts: BTreeMap<Vec<u8>, Vec<u8>>,
    pub(super) rows: BTreeMap<SessionId, Vec<u8>>,
    pub(super) history: Vec<Executed>,
    /// The records, each with its batch number.
    pub(super) records: Vec<(Arc<Packed<A>>, u64)>,
    /// The disk keys of slices left over from earlier or unfinished checkpoints.
    pub(super) stale: Vec<Vec<u8>>,
    disk: Disk,
}

/// Encodes a value with postcard. Panics if it contains a sequence or map of unknown length.
pub(super) fn encode<T: Serialize>(value: &T) -> Vec<u8> {
    match postcard::to_vec(value) {
        Ok(bytes) => bytes,
        // Postcard fails only on types of unknown length: a programming error that any test would reveal.
        Err(error) => unreachable!("a value of unknown length: {error}"),
    }
}

fn key(prefix: &[u8], rest: &[u8]) -> Vec<u8> {
    [prefix, rest].concat()
}

fn slice_key(generation: u64, index: u32) -> Vec<u8> {
    [STATE, &generation.to_be_bytes(), &index.to_be_bytes()].concat()
}

impl Meta {
    fn retired(&self) -> u64 {
        self.ended.iter().map(|ended| ended.nth).max().unwrap_or(0)
    }
}

impl Disk {
    /// Adds a record to the open batch and returns the batch's number.
    pub(super) fn add<A: Application>(&mut self, record: &Packed<A>) -> u64 {
        record.append_to(&mut self.open);
        self.fresh += 1;
        self.batch
    }

    /// Decrements the number of live records in `batch`, after one of them was truncated from the log.
    pub(super) fn collected(&mut self, batch: u64) {
        if batch == self.batch {
            self.fresh = self.fresh.saturating_sub(1);
        } else if let Some(left) = self.left.get_mut(&batch) {
            *left = left.saturating_sub(1);
        }
    }

    /// Counts a record that was read from `batch` during recovery as live.
    pub(super) fn kept(&mut self, batch: u64) {
        *self.left.entry(batch).or_default() += 1;
    }

    pub(super) fn write<A: Application>(&mut self, cx: &mut Context<'_, Store<A>>) {
        if let Some((key, batch)) = self.close() {
            cx.write(key, Some(batch));
        }
    }

    /// Like `write`, but replies are not held back until the write is durable.
    pub(super) fn write_behind<A: Application>(&mut self, cx: &mut Context<'_, Store<A>>) {
        if let Some((key, batch)) = self.close() {
            cx.write_behind(key, Some(batch));
        }
    }

    /// Returns whether the open batch is large enough to be written even though no reply waits for it.
    pub(super) fn is_long(&self) -> bool {
        self.open.len() >= USUAL_BYTES
    }

    /// Closes the open batch and returns its key and contents, unless it is empty.
    fn close(&mut self) -> Option<(Vec<u8>, Vec<u8>)> {
        if self.open.is_empty() {
            return None;
        }
        // The next batch is likely to be of similar size, unless this one is unusually large.
        let next = Vec::with_capacity(self.open.len().min(USUAL_BYTES));
        let batch = std::mem::replace(&mut self.open, next);
        self.bytes += batch.len() as u64;
        self.left.insert(self.batch, std::mem::take(&mut self.fresh));
        self.batch += 1;
        Some((key(LOG, &(self.batch - 1).to_be_bytes()), batch))
    }

    /// Deletes a bounded number of obsolete batches.
    pub(super) fn remove_obsolete_batches<A: Application>(&mut self, cx: &mut Context<'_, Store<A>>) {
        for batch in self.obsolete.drain(..self.obsolete.len().min(MAX_REMOVED)) {
            cx.write_behind(key(LOG, &batch.to_be_bytes()), None);
        }
    }

    pub(super) fn begin_checkpoint(&mut self) {
        self.next = Slices { generation: self.next.generation.max(self.state.generation) + 1, count: 0, bytes: 0 };
    }

    /// Writes a slice of the new checkpoint, whose parts override those of earlier slices. Replies do not wait for this
    /// write, because the slice takes effect only when `meta`, which is written later, refers to it.
    pub(super) fn write_slice<A: Application>(&mut self, cx: &mut Context<'_, Store<A>>, slice: &Slice) {
        let bytes = encode(slice);
        self.next.bytes += bytes.len() as u64;
        cx.write_behind(slice_key(self.next.generation, self.next.count), Some(bytes));
        self.next.count += 1;
    }

    /// Commits the new checkpoint and deletes the old one. Must be called by the handler that wrote the last slice.
    pub(super) fn end_checkpoint<A: Application>(&mut self, cx: &mut Context<'_, Store<A>>, meta: Meta) {
        // Close the batch first: later records must not be replayed onto the old checkpoint.
        self.write(cx);
        (self.members, self.applied_index, self.retired) =
            (meta.cursor.replicas.version, meta.cursor.index, meta.retired());
        cx.write(META.to_vec(), Some(encode(&Meta { slices: self.next, ..meta })));
        let before = std::mem::replace(&mut self.state, self.next);
        (0..before.count).for_each(|index| cx.write(slice_key(before.generation, index), None));
        let (current, obsolete) = (self.batch, &mut self.obsolete);
        self.left.retain(|&batch, &mut left| {
            let is_obsolete = left == 0 && batch < current;
            if is_obsolete {
                obsolete.push_back(batch);
            }
            !is_obsolete
        });
        self.bytes = 0;
    }

    /// Returns an empty disk that continues this one's batch and generation numbers, so that no key is reused.
    pub(super) fn emptied(&self) -> Self {
        let generation = self.next.generation.max(self.state.generation);
        Self { batch: self.batch + 1, next: Slices { generation, ..Slices::default() }, ..Self::default() }
    }
}

/// Deletes the log and the checkpoint, starting with the metadata that describes them.
pub(super) fn wipe<A: Application>(cx: &mut Context<'_, Store<A>>) {
    cx.forget(META);
    cx.forget(TAINTED);
    [LOG, STATE].into_iter().for_each(|prefix| wipe_under(cx, prefix));
}

/// Quarantines all records by moving them to the `SET_ASIDE` prefix. All are copied before any is deleted, so a crash
/// loses none. `meta` is deleted first, so that a partly deleted state does not look complete.
pub(super) fn set_aside<A: Application>(cx: &mut Context<'_, Store<A>>) {
    let mut records = Vec::new();
    cx.scan(b"", |key, value| records.extend((!key.starts_with(SET_ASIDE)).then(|| (key.to_vec(), value.to_vec()))));
    let prefix = key(SET_ASIDE, &cx.now.as_nanos().to_be_bytes());
    records.iter().for_each(|(name, value)| cx.persist(&key(&prefix, name), value));
    cx.forget(META);
    records.iter().for_each(|(name, _)| cx.forget(name));
}

/// Returns the key-value records of a disk that contains only this checkpoint.
pub(super) fn of_checkpoint(meta: Meta, slices: &[Slice]) -> Vec<(Vec<u8>, Vec<u8>)> {
    let mut records: Vec<_> = (0..).zip(slices).map(|(index, slice)| (slice_key(1, index), encode(slice))).collect();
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

/// Reads the disk. Returns `None` if it is empty.
///
/// # Errors
/// If its contents cannot be decoded.
pub(super) fn read<A: Application>(cx: &Context<'_, Store<A>>) -> Result<Option<Image<A>>, &'static str> {
    let Some(meta) = cx.stored(META) else { return Ok(None) };
    let meta: Meta = postcard::from_bytes(&meta).map_err(|_| "its state metadata is malformed")?;
    let incarnation = cx.stored(INCARNATION).ok_or("its incarnation is missing")?;
    let incarnation = postcard::from_bytes(&incarnation).map_err(|_| "its incarnation is malformed")?;
    let low_watermark = match cx.stored(LOW_WATERMARK).map(<[u8; 8]>::try_from) {
        Some(bytes) => bytes.map(u64::from_be_bytes).map_err(|_| "its low watermark is malformed")?,
        None => 0,
    };
    if !cx.stored(BARRIER).is_none_or(|barrier| consensus::is_barrier(&barrier)) {
        return Err("its last barrier is malformed");
    }
    let (members, applied_index) = (meta.cursor.replicas.version, meta.cursor.index);
    let disk = Disk { state: meta.slices, members, applied_index, retired: meta.retired(), ..Disk::default() };
    let (parts, rows, history, records) = (BTreeMap::new(), BTreeMap::new(), Vec::new(), Vec::new());
    let mut image = Image { meta, incarnation, low_watermark, parts, rows, history, records, stale: Vec::new(), disk };
    image.read_state(cx)?;
    image.read_log(cx)?;
    Ok(Some(image))
}

impl<A: Application> Image<A> {
    /// Moves the recovered `Disk` state out of the image.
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
        if !names.eq((0..count).map(|index| slice_key(generation, index))) {
            return Err("its state is incomplete");
        }
        self.stale = others;
        for (_, bytes) in slices {
            let slice: Slice = postcard::from_bytes(&bytes).map_err(|_| "a slice of its state is malformed")?;
            slice.apply_to(&mut self.parts, &mut self.rows, &mut self.history);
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

/// Decodes the records of a batch.
fn unpack<A: Application>(mut batch: &[u8]) -> Result<Vec<Packed<A>>, &'static str> {
    let mut records = Vec::new();
    while !batch.is_empty() {
        let (record, rest) = postcard::take_from_bytes(batch).map_err(|_| "a record in its log is malformed")?;
        records.push(record);
        batch = rest;
    }
    Ok(records)
}
