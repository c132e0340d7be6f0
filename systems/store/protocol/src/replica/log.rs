//! The update log: the updates that some replica may still lack, in one stream per incarnation.

use std::collections::vec_deque::Iter;
use std::collections::{BTreeMap, VecDeque};
use std::iter::Peekable;
use std::sync::Arc;

use serde::Serialize;
use smallvec::SmallVec;

use crate::{Application, MAX_SLOTS, Packed, Slot, Timestamp};

/// Maximum number of updates in the log. At this size the replica refuses updates until gossip has reached all members
/// or the unreachable ones are evicted.
pub(super) const MAX_LOG: usize = 1 << 22;

/// The updates that some replica may still lack. Streams have no gaps: a record is appended only after its predecessor.
#[derive(Clone, Debug, Serialize)]
#[serde(bound = "")]
pub(super) struct Log<A: Application> {
    /// The updates that are in the log or have been truncated from it.
    replica_timestamp: Timestamp,
    /// The executed prefix of each stream. The value timestamp may be ahead of it, because a record can be executed
    /// while an earlier one of its stream still waits for dependencies.
    executed: Timestamp,
    /// The truncated prefix of each stream.
    collected: Timestamp,
    /// The records of each stream that have not been truncated.
    #[serde(rename = "lines")]
    streams: BTreeMap<Slot, VecDeque<Entry<A>>>,
    len: usize,
}

/// A record in the log.
#[derive(Clone, Debug, Serialize)]
#[serde(bound = "")]
pub(super) struct Entry<A: Application> {
    /// The record, shared with messages.
    pub(super) record: Arc<Packed<A>>,
    pub(super) executed: bool,
    /// Number of the on-disk batch that contains the record.
    pub(super) batch: u64,
}

/// The reason why a record cannot be appended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum AppendError {
    /// The record is already in the log, or has been truncated.
    Known,
    /// The record's predecessor is missing.
    Gap,
    /// There are too many update streams.
    TooManyStreams,
}

impl<A: Application> Default for Log<A> {
    fn default() -> Self {
        Self::after(Timestamp::new())
    }
}

impl<A: Application> Log<A> {
    /// Creates an empty log for a state that already includes the updates in `collected`.
    pub(super) fn after(collected: Timestamp) -> Self {
        Self {
            replica_timestamp: collected.clone(),
            executed: collected.clone(),
            collected,
            streams: BTreeMap::new(),
            len: 0,
        }
    }

    /// Returns the replica timestamp: the updates that are in the log or have been truncated from it.
    pub(super) fn held(&self) -> &Timestamp {
        &self.replica_timestamp
    }

    /// Returns the executed prefix of each stream.
    pub(super) fn executed(&self) -> &Timestamp {
        &self.executed
    }

    /// Returns the truncated prefix of each stream.
    pub(super) fn collected(&self) -> &Timestamp {
        &self.collected
    }

    pub(super) fn len(&self) -> usize {
        self.len
    }

    /// Returns whether the replica timestamp has an entry for this stream, or room for one.
    pub(super) fn has_room(&self, slot: Slot) -> bool {
        // Two vector-clock entries are reserved: one for consensus-ordered updates, one for the retirement count.
        let most = if slot == Slot::FORCED { MAX_SLOTS - 1 } else { MAX_SLOTS - 2 };
        self.replica_timestamp.get(slot) > 0 || self.replica_timestamp.len() < most
    }

    /// Records that all updates of the first `ended` retired incarnations have been executed.
    pub(super) fn mark_retired(&mut self, ended: u64) {
        for timestamp in [&mut self.replica_timestamp, &mut self.executed, &mut self.collected] {
            timestamp.raise(Slot::RETIRED, ended);
        }
    }

    /// Drops a retired stream's vector-clock entries. Returns false, and does nothing, if the stream still has records.
    pub(super) fn drop_stream(&mut self, slot: Slot) -> bool {
        let is_empty = !self.streams.contains_key(&slot);
        if is_empty {
            for timestamp in [&mut self.replica_timestamp, &mut self.executed, &mut self.collected] {
                timestamp.set(slot, 0);
            }
        }
        is_empty
    }

    /// Returns the streams that have records in the log.
    pub(super) fn slots(&self) -> impl Iterator<Item = Slot> {
        self.streams.keys().copied()
    }

    /// Checks that a record can be appended.
    pub(super) fn fits(&self, slot: Slot, number: u64) -> Result<(), AppendError> {
        let held = self.replica_timestamp.get(slot);
        if number <= held {
            return Err(AppendError::Known);
        }
        if number != held.saturating_add(1) {
            return Err(AppendError::Gap);
        }
        if !self.has_room(slot) {
            return Err(AppendError::TooManyStreams);
        }
        Ok(())
    }

    /// Appends a record that [fits](Self::fits) to its stream.
    pub(super) fn append(&mut self, entry: Entry<A>) {
        let (slot, number) = (entry.record.slot, entry.record.number);
        debug_assert!(matches!(self.fits(slot, number), Ok(()) | Err(AppendError::TooManyStreams)));
        self.replica_timestamp.raise(slot, number);
        if entry.executed && self.executed.get(slot) == number - 1 {
            self.executed.raise(slot, number);
        }
        self.streams.entry(slot).or_default().push_back(entry);
        self.len += 1;
    }

    pub(super) fn get(&self, slot: Slot, number: u64) -> Option<&Entry<A>> {
        let index = number.checked_sub(self.collected.get(slot).saturating_add(1))?;
        self.streams.get(&slot)?.get(usize::try_from(index).ok()?)
    }

    /// Marks a record as executed. Returns false if it already was, or is not in the log.
    pub(super) fn execute(&mut self, slot: Slot, number: u64) -> bool {
        let first = self.collected.get(slot).saturating_add(1);
        let index = number.checked_sub(first).and_then(|index| usize::try_from(index).ok());
        let Some((stream, index)) = self.streams.get_mut(&slot).zip(index) else { return false };
        if stream.get_mut(index).is_none_or(|entry| std::mem::replace(&mut entry.executed, true)) {
            return false;
        }
        let mut done = self.executed.get(slot);
        if done + 1 == number {
            // Extend the executed prefix over records that were executed out of order.
            while stream.get((done + 1 - first) as usize).is_some_and(|entry| entry.executed) {
                done += 1;
            }
            self.executed.raise(slot, done);
        }
        true
    }

    /// Truncates each stream's executed records that all members hold, as given by `known`. Calls `gone` on each one.
    pub(super) fn collect(&mut self, known: impl Fn(Slot) -> u64, mut gone: impl FnMut(&Entry<A>)) {
        for (&slot, stream) in &mut self.streams {
            debug_assert!(
                slot == Slot::RETIRED
                    || self.collected.get(slot) + stream.len() as u64 == self.replica_timestamp.get(slot),
                "a stream has every record between its truncated prefix and the replica timestamp"
            );
            let first = self.collected.get(slot).saturating_add(1);
            let last = known(slot).min(self.executed.get(slot));
            if last < first {
                continue;
            }
            let count = ((last + 1 - first) as usize).min(stream.len());
            stream.drain(..count).for_each(|entry| gone(&entry));
            self.len -= count;
            self.collected.raise(slot, first + count as u64 - 1);
            debug_assert!(self.collected.get(slot) <= self.executed.get(slot), "only executed records are truncated");
            // Release spare capacity once a stream uses only a small part of it.
            if stream.capacity() > 1024 && stream.len() * 8 < stream.capacity() {
                stream.shrink_to(stream.len() * 2);
            }
        }
        self.streams.retain(|_, stream| !stream.is_empty());
    }

    /// Returns the records between two timestamps, merging the streams by HLC timestamp and preserving the order within
    /// each. HLC order extends the causal order, so a receiver can execute most of them on arrival.
    pub(super) fn between<'a>(&'a self, since: &Timestamp, upto: &Timestamp) -> Between<'a, A> {
        let heads = self.streams.iter().map(|(&slot, stream)| {
            let index = |timestamp: &Timestamp| {
                let index = timestamp.get(slot).saturating_sub(self.collected.get(slot));
                usize::try_from(index).unwrap_or(usize::MAX).min(stream.len())
            };
            stream.range(index(since).min(index(upto))..index(upto))
        });
        Between { heads: heads.map(Iterator::peekable).collect() }
    }

    /// Returns all records, stream by stream.
    pub(super) fn entries(&self) -> impl Iterator<Item = &Entry<A>> {
        self.streams.values().flatten()
    }

    /// Returns the records of one stream numbered `from` to `to`, inclusive.
    pub(super) fn range(&self, slot: Slot, from: u64, to: u64) -> impl Iterator<Item = &Entry<A>> {
        (from..=to).map_while(move |number| self.get(slot, number))
    }
}

/// The iterator that [`Log::between`] returns.
pub(super) struct Between<'a, A: Application> {
    /// The records of each stream that have not been yielded yet.
    heads: SmallVec<Peekable<Iter<'a, Entry<A>>>, 4>,
}

impl<'a, A: Application> Iterator for Between<'a, A> {
    type Item = &'a Entry<A>;

    fn next(&mut self) -> Option<&'a Entry<A>> {
        if let [stream] = &mut self.heads[..] {
            return stream.next();
        }
        let next_hlc = |stream: &mut Peekable<Iter<'a, Entry<A>>>| stream.peek().map(|entry| entry.record.stamp);
        let hlcs = self.heads.iter_mut().enumerate().filter_map(|(index, stream)| Some((next_hlc(stream)?, index)));
        let (_, least) = hlcs.min()?;
        self.heads[least].next()
    }
}
