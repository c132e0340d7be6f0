//! The state of one key: its value and, if it has one, its deadline.

use super::cell::first_timestamp_at;
use super::entry::Entry;
use super::expiry::{Expiry, has_passed, nanos};
use super::{HashedKey, Kind, compaction, part};
use crate::apps::Bytes;
use crate::{Changed, HlcTimestamp};

#[derive(Clone, Debug, Default)]
pub(super) struct KeyState {
    pub(super) entry: Entry,
    pub(super) expiry: Option<Box<Expiry>>,
}

impl KeyState {
    /// Returns the key's value as of its last write, even if it has expired since.
    pub(super) fn visible(&self) -> &Entry {
        self.expiry.as_ref().map_or(&self.entry, |expiry| expiry.visible(&self.entry))
    }

    /// Returns the key's expiry deadline as of its last write, as a Unix time in milliseconds.
    pub(super) fn deadline(&self) -> Option<u64> {
        self.expiry.as_ref()?.deadline
    }

    /// Returns the value at time `now`, or `None` if the key is missing or expired.
    pub(super) fn at(&self, now: u64) -> Option<&Entry> {
        Some(self.visible()).filter(|entry| entry.kind != Kind::None && !has_passed(self.deadline(), now))
    }

    pub(super) fn is_vacant(&self) -> bool {
        self.expiry.is_none() && self.entry.is_vacant()
    }

    pub(super) fn is_compact(&self) -> bool {
        self.entry.is_compacted() && self.expiry.as_ref().is_none_or(|expiry| expiry.is_compact())
    }

    /// Returns the time of the oldest uncompacted write.
    pub(super) fn oldest(&self) -> Option<u64> {
        let expiry = self.expiry.as_ref().filter(|expiry| !expiry.is_compact());
        let deadline = expiry.and_then(|expiry| expiry.writes.oldest()).map(|hlc| hlc.time);
        compaction::oldest(&self.entry).into_iter().chain(deadline).min()
    }

    /// Applies a write to the key's cells. Set `may_remove` if the write can leave the key empty.
    #[inline]
    pub(super) fn write<T>(
        &mut self,
        hlc: HlcTimestamp,
        may_remove: bool,
        mut write: impl FnMut(&mut Entry) -> T,
    ) -> T {
        match &mut self.expiry {
            None => write(&mut self.entry),
            Some(expiry) => expiry.write_value(&mut self.entry, hlc, may_remove, write),
        }
    }

    /// Sets the key to a string without a deadline, or deletes it.
    pub(super) fn reset(
        &mut self,
        hashed_key: &HashedKey,
        hlc: HlcTimestamp,
        value: Option<&Bytes>,
        changed: &mut Changed,
    ) {
        changed.part_with(|| part::encode(hashed_key, Some(&super::Register::Text), None));
        if self.expiry.is_some() || !self.entry.rest.is_empty() || self.entry.text.tail.is_some() {
            self.note_all_parts(hashed_key, changed);
        }
        self.entry.reset(hlc, value);
        if let Some(expiry) = &mut self.expiry {
            expiry.writes.remove_upto(hlc);
            self.rebuild();
        }
    }

    /// Sets or removes the deadline. A deadline in the past deletes the key.
    pub(super) fn expire(
        &mut self,
        hashed_key: &HashedKey,
        hlc: HlcTimestamp,
        deadline: Option<u64>,
        changed: &mut Changed,
    ) {
        if has_passed(deadline, hlc.time) {
            return self.reset(hashed_key, hlc, None, changed);
        }
        // Use a strict comparison: `SET` with a deadline writes the value and the deadline at the same timestamp.
        if self.entry.last_reset > Some(hlc) {
            return;
        }
        changed.part_with(|| part::encode(hashed_key, None, Some(part::bucket(hlc))));
        let expiry = self.expiry.get_or_insert_with(|| {
            let mut expiry = Box::<Expiry>::default();
            expiry.rebuild(&self.entry);
            expiry
        });
        expiry.write_deadline(&self.entry, hlc, deadline);
    }

    /// Compacts the deadline writes before `low_watermark`, and deletes any value that had expired by then.
    pub(super) fn compact_expiry(&mut self, hashed_key: &HashedKey, low_watermark: u64, changed: &mut Changed) {
        let Some(expiry) = &mut self.expiry else { return };
        if expiry.is_compact() && self.entry.later.is_none() && !has_passed(expiry.deadline, low_watermark) {
            return;
        }
        let replayed = expiry.replay(&self.entry, Some(low_watermark));
        let mut note = |hlc| changed.part_with(|| part::encode(hashed_key, None, Some(part::bucket(hlc))));
        while let Some((hlc, _)) = expiry.writes.pop_before(low_watermark) {
            note(hlc);
        }
        // Cells are compacted individually, so the history before `low_watermark` can no longer be replayed. Record the
        // deadline that is still in effect as a new write at the watermark.
        if replayed.deadline.is_some() {
            expiry.writes.insert(first_timestamp_at(low_watermark), replayed.deadline);
            note(first_timestamp_at(low_watermark));
        }
        if let Some(expired) = replayed.expired {
            self.note_all_parts(hashed_key, changed);
            self.entry.reset(first_timestamp_at(nanos(expired)), None);
            changed.part_with(|| part::encode(hashed_key, Some(&super::Register::Text), None));
        }
        self.rebuild();
    }

    /// Recomputes the deadline and the visible value.
    pub(super) fn rebuild(&mut self) {
        self.expiry.take_if(|expiry| expiry.writes.is_empty());
        if let Some(expiry) = &mut self.expiry {
            expiry.rebuild(&self.entry);
        }
    }

    pub(super) fn note_all_parts(&self, hashed_key: &HashedKey, changed: &mut Changed) {
        let mut next = self.next_part(None);
        while let Some((register, bucket)) = next {
            changed.part_with(|| part::encode(hashed_key, register.as_ref(), bucket));
            next = self.next_part(Some((register.as_ref(), bucket)));
        }
    }
}
