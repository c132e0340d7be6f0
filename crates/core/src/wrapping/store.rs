//! A state and a log that a library reads and writes without a context.
//!
//! The disk holds a journal with one record for each flush, because a crash can separate two writes but cannot tear
//! one. A record that contains the whole log is a checkpoint, which replaces all earlier records.

use std::ops::Range;

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::{Context, Protocol};

/// The key prefix of the journal. The record's number follows, in 8 big-endian bytes.
const PREFIX: &[u8] = b"durable-store/";

/// A checkpoint is written when the journal has this many more records than the log has entries.
const SLACK: u64 = 16;

/// A library's durable storage: a state `S`, such as a term and a vote, and a log of entries `E`, indexed from 0.
///
/// The contents are in memory, so the library needs no [`Context`] to read or change them. [Open](Self::open) the store
/// in [`Protocol::on_start`], build the library from it, and [flush](Self::flush) it at the end of every handler. A
/// crash keeps all the changes of a flush or none. A peer has at most one store.
///
/// A clone is an independent copy, as snapshots require. The default value is an empty placeholder for the time between
/// [`Launch::init`](crate::Launch::init) and `on_start`.
#[derive(Clone, Debug)]
pub struct DurableStore<S, E = ()> {
    state: S,
    first: u64,
    entries: Vec<E>,
    /// If there are changes to flush, the index below which no entry has changed.
    changed_from: Option<u64>,
    /// The numbers of the journal's records, or `None` if the store was not opened.
    records: Option<Range<u64>>,
}

impl<S: Default, E> Default for DurableStore<S, E> {
    fn default() -> Self {
        Self { state: S::default(), first: 0, entries: Vec::new(), changed_from: None, records: None }
    }
}

impl<S, E> DurableStore<S, E> {
    /// Reads the store from this peer's disk. On an empty disk, it has the default state and an empty log. Halts the
    /// peer if a record is damaged.
    #[must_use]
    pub fn open<P: Protocol>(cx: &mut Context<'_, P>) -> Self
    where
        S: Default + DeserializeOwned,
        E: DeserializeOwned,
    {
        let (mut store, mut damaged) = (Self::default(), None);
        cx.scan(PREFIX, |key, record| {
            if damaged.is_none() && store.replay(key, record).is_none() {
                damaged = Some(key.escape_ascii().to_string());
            }
        });
        if let Some(key) = damaged {
            cx.halt(format_args!("cannot decode the record {key}: the disk is damaged, or the stored types changed"));
        }
        Self { changed_from: None, records: store.records.or(Some(0..0)), ..store }
    }

    /// Applies one record of the journal. Returns `None` if it is malformed or does not continue the log.
    fn replay(&mut self, key: &[u8], record: &[u8]) -> Option<()>
    where
        S: DeserializeOwned,
        E: DeserializeOwned,
    {
        let number = u64::from_be_bytes(key.strip_prefix(PREFIX)?.try_into().ok()?);
        let (state, first, from, entries): (S, u64, u64, Vec<E>) = postcard::from_bytes(record).ok()?;
        from.checked_add(entries.len() as u64)?;
        self.compact(first);
        if !(self.first..=self.indices().end).contains(&from) {
            return None;
        }
        self.replace_from(from, entries);
        self.state = state;
        self.records.get_or_insert(number..number).end = number.checked_add(1)?;
        Some(())
    }

    /// Writes the changes since the last flush, if there are any. As with [`Context::persist`], the messages and
    /// replies of this activation wait until the write is durable. Halts the peer if the store was not opened.
    pub fn flush<P: Protocol>(&mut self, cx: &mut Context<'_, P>)
    where
        S: Serialize,
        E: Serialize,
    {
        let Some(records) = &mut self.records else {
            return cx.halt("the durable store was not opened; call DurableStore::open in Protocol::on_start");
        };
        let Some(changed_from) = self.changed_from.take() else { return };
        let is_long = records.end - records.start >= self.entries.len() as u64 + SLACK;
        let from = if is_long { self.first } else { changed_from.max(self.first) };
        let key = |number: u64| [PREFIX, &number.to_be_bytes()].concat();
        cx.save(&key(records.end), &(&self.state, self.first, from, &self.entries[(from - self.first) as usize..]));
        if is_long {
            // The newest records are removed first, so those that survive a crash can still be replayed.
            records.clone().rev().for_each(|number| cx.forget(&key(number)));
            records.start = records.end;
        }
        records.end += 1;
    }

    /// Returns the state.
    #[must_use]
    pub fn state(&self) -> &S {
        &self.state
    }

    /// Returns the state in order to change it. Every flush that has a change writes the whole state, so keep it small.
    pub fn state_mut(&mut self) -> &mut S {
        self.mark_changed(self.indices().end);
        &mut self.state
    }

    /// Returns the indices of the entries in the log.
    #[must_use]
    pub fn indices(&self) -> Range<u64> {
        self.first..self.first + self.entries.len() as u64
    }

    /// Returns the entry at this index, if it is in the log.
    #[must_use]
    pub fn entry(&self, index: u64) -> Option<&E> {
        self.entries(index..index.checked_add(1)?)?.first()
    }

    /// Returns the entries at these indices, if all of them are in the log.
    #[must_use]
    pub fn entries(&self, indices: Range<u64>) -> Option<&[E]> {
        let offset = |index: u64| usize::try_from(index.checked_sub(self.first)?).ok();
        self.entries.get(offset(indices.start)?..offset(indices.end)?)
    }

    /// Removes the entries from `index` on, and appends `entries` in their place.
    ///
    /// # Panics
    /// When `index` was compacted, or would leave a gap after the last entry.
    #[track_caller]
    pub fn replace_from(&mut self, index: u64, entries: impl IntoIterator<Item = E>) {
        let Range { start, end } = self.indices();
        assert!((start..=end).contains(&index), "cannot write at index {index} of a log with indices {start}..{end}");
        self.mark_changed(index);
        self.entries.truncate((index - start) as usize);
        self.entries.extend(entries);
    }

    /// Removes the entries before `index`. If that is beyond the last entry, the empty log continues at `index`.
    pub fn compact(&mut self, index: u64) {
        let Range { start, end } = self.indices();
        if index > start {
            self.mark_changed(end);
            self.entries.drain(..(index.min(end) - start) as usize);
            self.first = index;
        }
    }

    fn mark_changed(&mut self, index: u64) {
        self.changed_from = Some(self.changed_from.map_or(index, |earlier| earlier.min(index)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{Disks, Effect, TestPeer};
    use crate::{Never, PeerId, Rng};

    type Store = DurableStore<u64, u64>;

    struct Owner(Store);

    impl Protocol for Owner {
        type Config = ();
        type Message = Never;
        type Timer = Never;
        type Request = Never;
        type Indication = Never;

        fn on_start(&mut self, cx: &mut Context<'_, Self>) {
            self.0 = Store::open(cx);
        }

        fn on_message(&mut self, _: &mut Context<'_, Self>, _: PeerId, _: Never) {}
    }

    fn peer_with(disk: Disks) -> TestPeer<Owner> {
        let peer = TestPeer::new(Owner(Store::default()), (), PeerId(1), &[]);
        peer.host.disk.replace(disk);
        peer
    }

    fn restarted(disk: &Disks) -> TestPeer<Owner> {
        let mut peer = peer_with(disk.clone());
        assert_eq!(peer.start(), []);
        peer
    }

    fn contents(store: &Store) -> (u64, Range<u64>, Vec<u64>) {
        (*store.state(), store.indices(), store.entries(store.indices()).unwrap().to_vec())
    }

    fn change(store: &mut Store, rng: &mut Rng) {
        let Range { start, end } = store.indices();
        match rng.below(8) {
            0 => store.compact(start + rng.below(end - start + 3)),
            1 => store.replace_from(start + rng.below(end - start + 1), (0..rng.below(3)).map(|_| rng.next_u64())),
            2..5 => store.replace_from(end, [rng.next_u64()]),
            _ => *store.state_mut() = rng.next_u64(),
        }
    }

    #[test]
    fn a_crash_after_any_write_keeps_a_whole_flush_or_none_of_it() {
        let (mut rng, mut peer, mut checkpoints) = (Rng::new(1), restarted(&Disks::new()), 0);
        for _ in 0..600 {
            let (mut disk, before) = (peer.host.disk.borrow().clone(), contents(&peer.state.0));
            (0..=rng.below(3)).for_each(|_| change(&mut peer.state.0, &mut rng));
            let after = contents(&peer.state.0);
            assert_eq!(contents(&restarted(&disk).state.0), before);
            let writes = peer.activate(|host, cx| host.0.flush(cx));
            checkpoints += u32::from(writes.len() > 1);
            for write in writes {
                let Effect::Persist { key, value } = write else { panic!("{write:?}") };
                match value {
                    Some(value) => disk.insert((PeerId(1), key), value),
                    None => disk.remove(&(PeerId(1), key)),
                };
                assert_eq!(contents(&restarted(&disk).state.0), after);
                if rng.chance(0.05) {
                    peer = restarted(&disk);
                    break;
                }
            }
            assert!(peer.host.disk.borrow().len() < 60, "old records are not removed");
        }
        assert!(checkpoints > 10, "{checkpoints} checkpoints");
    }

    #[test]
    fn a_flush_writes_only_the_entries_that_changed() {
        let mut peer = restarted(&Disks::new());
        peer.state.0.replace_from(0, 0..1000);
        peer.activate(|host, cx| host.0.flush(cx));
        assert_eq!(peer.activate(|host, cx| host.0.flush(cx)), []);
        let snapshot = peer.state.0.clone();
        peer.state.0.replace_from(999, [7]);
        let writes = peer.activate(|host, cx| host.0.flush(cx));
        assert!(matches!(&writes[..], [Effect::Persist { value: Some(record), .. }] if record.len() < 10));
        assert_eq!([peer.state.0.entry(999), snapshot.entry(999), snapshot.entry(1000)], [Some(&7), Some(&999), None]);
    }

    #[test]
    fn a_damaged_or_unopened_store_halts_the_peer() {
        let mut peer = restarted(&Disks::new());
        for index in 0..3 {
            peer.state.0.replace_from(index, [index]);
            peer.activate(|host, cx| host.0.flush(cx));
        }
        let mut truncated = peer.host.disk.take();
        let mut incomplete = truncated.clone();
        truncated.values_mut().next_back().unwrap().pop();
        incomplete.pop_first();
        for disk in [truncated, incomplete] {
            let effects = peer_with(disk).start();
            assert!(matches!(&effects[..], [Effect::Observed(why)] if why.contains("is damaged")), "{effects:?}");
        }
        let effects = peer_with(Disks::new()).activate(|host, cx| host.0.flush(cx));
        assert!(matches!(&effects[..], [Effect::Observed(why)] if why.contains("was not opened")), "{effects:?}");
    }
}
