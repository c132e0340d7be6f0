//! Keeps the kernels that mount one [volume](crate::fs::Volume) in step: its files, their locks and their mappings.

use std::collections::{BTreeMap, BTreeSet};

use super::Guest;
use super::file::inotify::Changes;
use super::file::locks::{Lockable, SharedLock};
use super::prelude::*;
use super::wait::State;
use crate::fs::{Change, FileType, Noticed, volume_of};

/// No packet announces an update. So a host that waits for one runs this often.
const POLL: u64 = 10 * MILLISECOND;

/// What one host has done in a shared volume.
#[derive(Clone, Hash)]
pub struct VolumeUpdate {
    /// The number of the volume.
    pub volume: u32,
    host: u32,
    news: News,
}

#[derive(Clone, Hash)]
enum News {
    Event(Vec<u8>),
    /// All locks that the host now holds.
    Locks(Vec<SharedLock>),
    /// A file that was open for writing has been closed.
    Closed(Node),
}

impl VolumeUpdate {
    /// Returns about how much memory it takes.
    #[must_use]
    pub fn bytes(&self) -> usize {
        size_of::<Self>() + if let News::Event(bytes) = &self.news { bytes.len() } else { 0 }
    }
}

#[derive(Clone, Default)]
pub(super) struct Sharing {
    /// For each volume, the locks of this host that the others know of.
    told_locks: BTreeMap<u32, Vec<SharedLock>>,
    /// The volumes in which other hosts hold locks, each with such a host.
    lock_holders: BTreeSet<(u32, u32)>,
    pub closed: Vec<Node>,
    /// The seed of the power cut before this life, until the volumes have suffered it.
    pub power_cut: Option<u64>,
    /// A bit for each other host that has suffered it too.
    pub powerless: u64,
    /// The sockets and FIFOs that other hosts have created.
    foreign: BTreeSet<Node>,
}

impl Kernel {
    /// Returns what the other hosts must learn before any of them runs.
    pub fn take_volume_updates(&mut self, guest: &mut dyn Guest) -> Vec<VolumeUpdate> {
        let volumes: BTreeSet<u32> = self.files.shared_volumes().collect();
        if volumes.is_empty() {
            return Vec::new();
        }
        for node in self.inodes.keys_where(|inode| inode.mirror.is_some()) {
            if self.files.shared_volume_of(node).is_some() {
                self.write_back(guest, node, 0..usize::MAX);
            }
        }
        let mut news =
            Vec::from_iter(self.files.take_shared_events().into_iter().map(|(it, event)| (it, News::Event(event))));
        let closed = self.sharing.closed.drain(..);
        news.extend(closed.filter_map(|node| Some((self.files.shared_volume_of(node)?, News::Closed(node)))));
        for volume in volumes {
            let locks = self.own_locks_in(volume);
            if self.sharing.told_locks.insert(volume, locks.clone()).as_ref() != Some(&locks) {
                news.push((volume, News::Locks(locks)));
            }
        }
        news.into_iter().map(|(volume, news)| VolumeUpdate { volume, host: self.machine.number, news }).collect()
    }

    /// Applies the updates of other hosts. The first call gets all so far, with those of this host's earlier lives.
    pub fn apply_volume_updates(&mut self, guest: &mut dyn Guest, updates: &[std::sync::Arc<VolumeUpdate>]) {
        updates.iter().for_each(|update| self.apply_volume_update(guest, update));
        if let Some(seed) = self.sharing.power_cut.take() {
            let Sharing { powerless, lock_holders, .. } = &self.sharing;
            let has_power = |host: u32| powerless.unbounded_shr(host - 1) & 1 == 0;
            // A lock tells its holder that the files cannot change.
            let is_in_use = |volume| lock_holders.iter().any(|&(locked, host)| locked == volume && has_power(host));
            self.losses.extend(self.files.cut_power_of_volumes(seed, has_power, is_in_use));
            for path in Vec::from_iter(self.files.overtaken_volumes().map(|path| path.escape_ascii().to_string())) {
                self.omit(format!("kept unsynced changes in {path} on which another host relied"));
            }
        }
    }

    fn apply_volume_update(&mut self, guest: &mut dyn Guest, update: &VolumeUpdate) {
        let is_own = update.host == self.machine.number;
        match &update.news {
            News::Locks(_) if is_own => {}
            News::Locks(locks) => {
                let holder = (update.volume, update.host);
                self.sharing.lock_holders.remove(&holder);
                self.sharing.lock_holders.extend((!locks.is_empty()).then_some(holder));
                self.set_locks_of(update.host, update.volume, locks);
            }
            News::Closed(node) => self.announce(*node, Changes::IN_CLOSE_WRITE),
            News::Event(event) => {
                let change = match self.files.apply_shared_event(update.volume, event, (!is_own).then_some(update.host))
                {
                    Noticed::Nothing => return,
                    Noticed::PowerCut => return self.reload_mirrors(guest, update.volume),
                    Noticed::Change(change) => change,
                };
                if !is_own && matches!(self.files.inode(change.subject()).kind, FileType::Socket | FileType::Fifo) {
                    self.sharing.foreign.insert(change.subject());
                }
                self.update_mirror(guest, &change);
                self.announce_change(change);
            }
        }
    }

    fn reload_mirrors(&mut self, guest: &mut dyn Guest, volume: u32) {
        let mapped = self.inodes.keys_where(|inode| inode.mirror.is_some());
        for node in mapped.into_iter().filter(|node| volume_of(*node) == Some(volume)) {
            let contents = self.files.inode(node).contents.read(0, usize::MAX);
            self.update_mirror(guest, &Change::Write(node, 0, contents[..].into()));
        }
    }

    fn update_mirror(&mut self, guest: &mut dyn Guest, change: &Change) {
        let is_mapped = self.inodes.get(&change.subject()).is_some_and(|inode| inode.mirror.is_some());
        let Some(memory) = guest.tracer().filter(|_| is_mapped).map(|tracer| tracer.shared_memory()) else { return };
        let updated = match change {
            Change::Write(node, offset, data) => memory.write(*node, *offset, data),
            Change::Resize(node, size) => memory.resize(*node, *size),
            Change::Punch(node, range) => memory.punch(*node, range.clone()),
            Change::Entries { .. } | Change::Attributes(..) | Change::Allocate(..) => Ok(()),
        };
        if updated.is_err() {
            self.refusal = Some("more mapped files than this machine has memory for");
        }
    }

    fn announce_change(&mut self, change: Change) {
        match change {
            Change::Entries { node, removed, added, .. } => {
                let changes = match removed.is_some() && added.is_some() {
                    true => [Changes::IN_MOVED_FROM, Changes::IN_MOVED_TO],
                    false => [Changes::IN_DELETE, Changes::IN_CREATE],
                };
                for (entry, change) in [removed, added].into_iter().zip(changes) {
                    entry.iter().for_each(|entry| self.announce_entry(entry, change | self.directory_mark(node)));
                }
                self.free_if_unused(node);
            }
            Change::Attributes(node, _) => self.announce(node, Changes::IN_ATTRIB),
            other => self.announce(other.subject(), Changes::IN_MODIFY),
        }
    }

    /// Returns when to look for updates, if a program waits for a lock or watches a file of a shared volume.
    pub(super) fn next_look_at_volumes(&self) -> Option<u64> {
        self.files.shared_volumes().next()?;
        let locked = self.threads.values().filter_map(|thread| match &thread.state {
            State::Waiting(wait) if let [Channel::Locks(Lockable::Node(node)), ..] = wait.channels[..] => Some(node),
            _ => None,
        });
        let mut awaited = locked.chain(self.watched_nodes());
        awaited.any(|node| self.files.shared_volume_of(node).is_some()).then_some(self.clocks.monotonic + POLL)
    }

    /// The other end of a socket or a FIFO must be in this kernel.
    pub(super) fn check_not_foreign(&self, node: Node) -> Result {
        if self.sharing.foreign.contains(&node) {
            refuse("another host's socket or FIFO in a shared volume")
        } else {
            Ok(())
        }
    }
}
