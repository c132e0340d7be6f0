//! A simulated disk: durable entries, pending writes, and the effects that wait for them.

use std::collections::{BTreeMap, VecDeque};

use rumormill_core::Rng;
use rumormill_core::plan::{self, DiskFault, LOST_COMMITS_MAX};
use serde::{Deserialize, Serialize};

use crate::limits::HELD_PER_PEER;

/// A key and its new value. `None` removes the key.
pub type Write = (Vec<u8>, Option<Vec<u8>>);

/// The write-behind queue: one batch per activation, with the time at which it becomes durable.
pub(crate) type Behind = VecDeque<(u64, Vec<Write>)>;

/// A peer's disk. `W` is the type of the effects that wait for writes.
#[derive(Clone)]
pub struct Disk<W> {
    durable: BTreeMap<Vec<u8>, Vec<u8>>,
    /// Writes that block later effects until they are durable, and the effects queued behind them, in order.
    outbox: VecDeque<Held<W>>,
    /// Write-behind batches, which block no effects. They are newer than all writes in the outbox.
    pub(crate) behind: Behind,
    /// The write-behind batches of a killed process, which are readable but not yet safe from a power cut. They are the
    /// last commit, and this is the time at which they become durable.
    cached: Option<(u64, Vec<Write>)>,
    pub(crate) faults: FaultState,
}

/// The state needed to simulate disk faults.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct FaultState {
    /// The saved copy of the disk's contents that a rollback fault restores.
    copy: BTreeMap<Vec<u8>, Vec<u8>>,
    /// The undo log: the values that each recent commit replaced, oldest commit first.
    undo: VecDeque<Vec<Write>>,
    pub(crate) is_full: bool,
    /// Whether to report a rollback at the peer's next start.
    pub(crate) is_rolled_back: bool,
}

/// A pending write batch, or an effect that waits for earlier writes.
#[derive(Clone, Serialize, Deserialize)]
pub enum Held<W> {
    /// The writes of one activation.
    Writes {
        /// The virtual time at which the writes are due to become durable, in nanoseconds.
        durable_at: u64,
        /// The writes, in the order in which they were issued.
        writes: Vec<Write>,
    },
    /// An effect that is released once all earlier writes are durable.
    Effect(W),
}

/// The error returned when a disk has too many pending writes or effects.
#[derive(Debug)]
pub(crate) struct OutOfMemory;

impl<W> Default for Disk<W> {
    fn default() -> Self {
        let (durable, outbox, behind, cached, faults) = Default::default();
        Self { durable, outbox, behind, cached, faults }
    }
}

impl<W> Disk<W> {
    pub(crate) fn get(&self, key: &[u8]) -> Option<Vec<u8>> {
        self.durable.get(key).cloned()
    }

    /// Calls `visit` with every durable key that begins with `prefix`, in byte order.
    pub(crate) fn scan(&self, prefix: &[u8], visit: &mut dyn FnMut(&[u8], &[u8])) {
        let from = (std::ops::Bound::Included(prefix), std::ops::Bound::Unbounded);
        let matching = self.durable.range::<[u8], _>(from).take_while(|(key, _)| key.starts_with(prefix));
        matching.for_each(|(key, value)| visit(key, value));
    }

    /// Makes writes durable, as one commit.
    pub(crate) fn apply(&mut self, writes: impl IntoIterator<Item = Write>) {
        let replaced: Vec<Write> = writes.into_iter().map(|write| self.replace(write)).collect();
        if !replaced.is_empty() {
            if self.faults.undo.len() >= LOST_COMMITS_MAX as usize {
                self.faults.undo.pop_front();
            }
            self.faults.undo.push_back(replaced);
            // Writes become durable in order.
            self.cached = None;
        }
    }

    /// Applies a write and returns its inverse.
    fn replace(&mut self, (key, value): Write) -> Write {
        let before = match value {
            Some(value) => self.durable.insert(key.clone(), value),
            None => self.durable.remove(&key),
        };
        (key, before)
    }

    pub(crate) fn apply_fault(&mut self, fault: DiskFault, mut draw: Rng) {
        match fault {
            DiskFault::Copy => self.faults.copy.clone_from(&self.durable),
            DiskFault::RollBack { detected } => {
                self.durable.clone_from(&self.faults.copy);
                self.faults.undo.clear();
                self.faults.is_rolled_back |= detected;
            }
            DiskFault::LoseTail { commits } => {
                let lost = self.faults.undo.split_off(self.faults.undo.len().saturating_sub(commits as usize));
                self.faults.is_rolled_back |= !lost.is_empty();
                lost.into_iter().flatten().rev().for_each(|write| drop(self.replace(write)));
            }
            DiskFault::Corrupt => {
                let mut values: Vec<_> = self.durable.values_mut().filter(|value| !value.is_empty()).collect();
                if !values.is_empty() {
                    let value = values.swap_remove(draw.below(values.len() as u64) as usize);
                    value.truncate(draw.below(value.len() as u64) as usize);
                }
            }
            DiskFault::Fill => self.faults.is_full = true,
            DiskFault::Free => self.faults.is_full = false,
            _ => {}
        }
    }

    /// Makes these writes and all earlier ones durable. The outbox must be empty.
    pub(crate) fn write_now(&mut self, writes: Vec<Write>) {
        while let Some((_, earlier)) = self.behind.pop_front() {
            self.apply(earlier);
        }
        self.apply(writes);
    }

    /// Queues one activation's writes. If `is_awaited`, all earlier writes also become durable by `durable_at`.
    pub(crate) fn write(&mut self, durable_at: u64, writes: Vec<Write>, is_awaited: bool) -> Result<(), OutOfMemory> {
        self.behind.push_back((durable_at, writes));
        while is_awaited && let Some((at, writes)) = self.behind.pop_front() {
            self.hold(Held::Writes { durable_at: at.min(durable_at), writes })?;
        }
        if self.behind.len() > HELD_PER_PEER { Err(OutOfMemory) } else { Ok(()) }
    }

    pub(crate) fn hold(&mut self, held: Held<W>) -> Result<(), OutOfMemory> {
        if self.outbox.len() == HELD_PER_PEER {
            return Err(OutOfMemory);
        }
        self.outbox.push_back(held);
        Ok(())
    }

    /// Commits the writes that are due by `time`, and returns the next effect that is no longer blocked.
    pub(crate) fn release(&mut self, time: u64) -> Option<W> {
        loop {
            while self.outbox.is_empty() {
                let (_, writes) = self.behind.pop_front_if(|(durable_at, _)| *durable_at <= time)?;
                self.apply(writes);
            }
            if matches!(self.outbox.front()?, Held::Writes { durable_at, .. } if *durable_at > time) {
                return None;
            }
            match self.outbox.pop_front()? {
                Held::Writes { writes, .. } => self.apply(writes),
                Held::Effect(effect) => return Some(effect),
            }
        }
    }

    pub(crate) fn is_idle(&self) -> bool {
        self.outbox.is_empty()
    }

    /// Discards the held effects, and keeps all writes. An awaited one is being synced, which a kill does not interrupt.
    pub(crate) fn kill(&mut self, time: u64) {
        let behind = std::mem::take(&mut self.behind);
        self.keep_pending(|count| count);
        self.behind = behind;
        self.uncache(time);
        let Some(&(durable_at, _)) = self.behind.back() else { return };
        let writes: Vec<Write> = self.behind.drain(..).flat_map(|(_, writes)| writes).collect();
        self.apply(writes.clone());
        self.cached = Some((durable_at, writes));
    }

    /// Returns whether a power cut at this time can lose writes of a killed process.
    pub(crate) fn has_cached(&self, time: u64) -> bool {
        self.cached.as_ref().is_some_and(|(durable_at, _)| *durable_at > time)
    }

    /// Makes such writes pending again, ahead of all others.
    pub(crate) fn uncache(&mut self, time: u64) {
        let Some((durable_at, writes)) = self.cached.take().filter(|(durable_at, _)| *durable_at > time) else {
            return;
        };
        self.faults.undo.pop_back().into_iter().flatten().rev().for_each(|write| drop(self.replace(write)));
        if self.outbox.is_empty() {
            self.behind.push_front((durable_at, writes));
        } else {
            self.outbox.push_front(Held::Writes { durable_at, writes });
        }
    }

    /// Discards the held effects and the pending writes. With probability `keeps_unsynced`, a random prefix of the
    /// writes survives.
    pub(crate) fn crash(&mut self, plan: plan::Disk, mut draw: Rng) {
        self.keep_pending(
            |count| if draw.chance(plan.keeps_unsynced) { draw.below(count as u64 + 1) as usize } else { 0 },
        );
    }

    /// Discards the held effects. `kept` maps the number of pending writes to the length of the prefix that survives.
    pub(crate) fn keep_pending(&mut self, kept: impl FnOnce(usize) -> usize) {
        let outbox = std::mem::take(&mut self.outbox);
        let written = outbox.into_iter().filter_map(|held| match held {
            Held::Writes { writes, .. } => Some(writes),
            Held::Effect(_) => None,
        });
        let in_flight: Vec<Write> = written.chain(self.behind.drain(..).map(|(_, writes)| writes)).flatten().collect();
        let kept = kept(in_flight.len());
        self.apply(in_flight.into_iter().take(kept));
    }

    pub(crate) fn wipe(&mut self) {
        self.durable.clear();
        self.cached = None;
        self.faults.undo.clear();
        self.faults.is_rolled_back = false;
    }

    /// Returns the durable entries and the outbox, for a snapshot.
    pub(crate) fn store(&self) -> (&BTreeMap<Vec<u8>, Vec<u8>>, impl Iterator<Item = &Held<W>>) {
        (&self.durable, self.outbox.iter())
    }

    /// Restores a disk from a snapshot.
    pub fn restore(durable: BTreeMap<Vec<u8>, Vec<u8>>, outbox: impl IntoIterator<Item = Held<W>>) -> Self {
        Self { durable, outbox: outbox.into_iter().collect(), ..Self::default() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn write(key: &str, value: &str) -> Write {
        (key.into(), Some(value.into()))
    }

    fn writing(count: u8) -> Disk<char> {
        let mut disk = Disk::default();
        disk.apply([write("old", "0")]);
        for number in 0..count {
            let writes = vec![(vec![number], Some(vec![1]))];
            disk.hold(Held::Writes { durable_at: 10 + u64::from(number), writes }).unwrap();
            disk.hold(Held::Effect('a')).unwrap();
        }
        disk
    }

    #[test]
    fn effects_are_released_once_earlier_writes_are_durable() {
        let mut disk = writing(2);
        assert_eq!((disk.release(9), disk.get(&[0])), (None, None));
        assert_eq!((disk.release(10), disk.get(&[0])), (Some('a'), Some(vec![1])));
        assert_eq!((disk.release(10), disk.is_idle()), (None, false));
        assert_eq!((disk.release(99), disk.release(99)), (Some('a'), None));
        assert!(disk.is_idle());
    }

    #[test]
    fn a_crash_keeps_at_most_a_prefix_of_the_pending_writes() {
        let mut kept_some = 0;
        for seed in 0..500 {
            let mut disk = writing(8);
            disk.crash(plan::Disk { keeps_unsynced: 0.5, ..plan::Disk::default() }, Rng::new(seed));
            let kept = (0..8).filter(|&key| disk.get(&[key]).is_some()).count();
            assert!((0..kept as u8).all(|key| disk.get(&[key]).is_some()), "a prefix");
            assert_eq!(disk.get(b"old"), Some(b"0".to_vec()));
            assert!(disk.is_idle());
            kept_some += u32::from(kept > 0);
        }
        // Half of the crashes keep a random prefix of the 8 pending writes, which is non-empty with probability 8/9.
        assert!((180..270).contains(&kept_some), "{kept_some}");
    }

    #[test]
    fn prefix_scan_visits_matching_keys_in_order() {
        let mut disk: Disk<()> = Disk::default();
        disk.apply([write("b/2", "x"), write("a", "y"), write("b/1", "z"), write("c", "w"), ("a".into(), None)]);
        let mut seen = Vec::new();
        disk.scan(b"b/", &mut |key, value| seen.push((key.to_vec(), value.to_vec())));
        assert_eq!(seen, [(b"b/1".to_vec(), b"z".to_vec()), (b"b/2".to_vec(), b"x".to_vec())]);
        assert_eq!(disk.get(b"a"), None);
    }

    #[test]
    fn the_number_of_effects_waiting_for_the_disk_is_bounded() {
        let mut disk = Disk::default();
        (0..HELD_PER_PEER).for_each(|_| disk.hold(Held::Effect(())).unwrap());
        disk.hold(Held::Effect(())).unwrap_err();
    }
}
