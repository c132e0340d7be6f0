//! What has reached the disk, and which of the other changes each kind of sync takes there.

use std::collections::BTreeSet;
use std::ops::Range;

use rumormill_core::behaviour::Behaviours;
use rumormill_core::plan::FileSystemModel;
use serde::{Deserialize, Serialize};

use super::contents::pages_of;
use super::image::{Change, InodeTable};
use super::write_back::WriteBack;
use super::{FileTime, Node, power_cut};

/// Beyond this much, the older half of the unsynced changes is written back, as with Linux's `vm.dirty_bytes`.
const DIRTY_BYTES_MAX: u64 = 64 << 20;

/// What each change counts for besides its data.
const CHANGE_BYTES: u64 = 512;

/// A change that no `fsync` has covered.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Unsynced {
    pub change: Change,
    pub text: String,
    pub time: FileTime,
    /// Its monotonic time.
    pub date: u64,
    /// Whether ext4, xfs and btrfs have committed it with a later `fsync`: see [`Disk::commit`].
    pub is_committed: bool,
    /// The data that must be kept for as long as the change can be lost.
    pub bytes: u64,
    /// That of its record. Only a sync of the same life needs it.
    #[serde(skip)]
    pub position: u64,
    /// In a shared volume, who has made it. A checkpoint of one has no unsynced changes.
    #[serde(skip)]
    pub other_host: Option<u32>,
}

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Disk {
    pub durable: InodeTable,
    unsynced: Vec<Unsynced>,
    pub dirty_bytes: u64,
    /// Whether some data is readable but will never be durable: it is volatile, or its `fsync` has failed.
    pub has_doomed_data: bool,
}

impl Disk {
    pub fn new(durable: InodeTable) -> Self {
        Self { durable, unsynced: Vec::new(), dirty_bytes: 0, has_doomed_data: false }
    }

    pub fn unsynced(&self) -> &[Unsynced] {
        &self.unsynced
    }

    /// Whether a power cut would change nothing.
    pub fn is_clean(&self) -> bool {
        self.unsynced.is_empty() && !self.has_doomed_data
    }

    pub fn add(&mut self, change: Unsynced, current: &InodeTable) {
        self.dirty_bytes += CHANGE_BYTES + change.bytes;
        self.unsynced.push(change);
        if self.dirty_bytes > DIRTY_BYTES_MAX {
            let mut newer_bytes = 0;
            self.sync_changes(current, |it| {
                // The latest change stays, however large it is.
                let is_old = newer_bytes > DIRTY_BYTES_MAX / 2;
                newer_bytes += CHANGE_BYTES + it.bytes;
                is_old
            });
            self.collect_garbage(current);
        }
    }

    /// Frees the nodes to which no power cut can give a name again.
    pub fn collect_garbage(&mut self, current: &InodeTable) {
        let mut changing = BTreeSet::new();
        changing.extend(self.unsynced.iter().map(|it| it.change.subject()));
        self.durable.free_unlinked(|node| changing.contains(&node) || current.get(node).is_some());
    }

    /// Removes the changes that `is_taken` selects. It sees the latest change first.
    fn take(&mut self, is_taken: impl FnMut(&Unsynced) -> bool) -> Vec<Unsynced> {
        let mut choices: Vec<bool> = self.unsynced.iter().rev().map(is_taken).collect();
        let taken: Vec<Unsynced> = self.unsynced.extract_if(.., |_| choices.pop() == Some(true)).collect();
        self.dirty_bytes -= taken.iter().map(|it| CHANGE_BYTES + it.bytes).sum::<u64>();
        taken
    }

    fn sync_changes(&mut self, current: &InodeTable, is_synced: impl FnMut(&Unsynced) -> bool) {
        for Unsynced { change, time, .. } in self.take(is_synced) {
            self.durable.apply(&change, time);
            if let Change::Write(file, offset, data) = change
                && let Some(seen) = current.get(file)
            {
                self.durable.update(file, |inode| inode.contents.share(&seen.contents, &(offset..offset + data.len())));
            }
        }
    }

    /// Syncs one node, or all, apart from the `newer` latest changes. A rename is atomic, so it brings the other directory along.
    pub fn sync_node(&mut self, node: Option<Node>, mut newer: usize, current: &InodeTable) {
        let mut nodes = BTreeSet::new();
        nodes.extend(node);
        self.sync_changes(current, |Unsynced { change, .. }| {
            if newer > 0 {
                newer -= 1;
                return false;
            }
            let is_synced = node.is_none() || change.nodes().any(|node| nodes.contains(&node));
            if is_synced {
                nodes.extend(change.nodes());
            }
            is_synced
        });
    }

    /// Syncs some changes with what they build on: the earlier ones of their nodes, and the names of `named`.
    pub fn sync_with_bases(
        &mut self,
        is_chosen: impl Fn(&Unsynced) -> bool,
        named: &BTreeSet<Node>,
        current: &InodeTable,
    ) {
        let mut nodes = BTreeSet::new();
        self.sync_changes(current, |it| {
            if is_chosen(it) {
                nodes.extend(it.change.nodes().chain([it.change.subject()]));
            }
            let is_naming = matches!(it.change, Change::Entries { node, .. } if named.contains(&node));
            let is_synced = is_naming || it.change.nodes().any(|node| nodes.contains(&node));
            if is_synced {
                nodes.extend(it.change.nodes());
            }
            is_synced
        });
    }

    pub fn attribute_latest(&mut self, other_host: Option<u32>) {
        if let Some(latest) = self.unsynced.last_mut() {
            latest.other_host = other_host;
        }
    }

    /// Syncs the writes that share a page with a range. After a change that moves blocks, it syncs the whole file.
    pub fn sync_pages(&mut self, file: Node, range: &Range<usize>, current: &InodeTable) {
        let moves_blocks = |change: &Change| matches!(change, Change::Resize(..) | Change::Punch(..));
        if self.unsynced.iter().any(|it| it.change.subject() == file && moves_blocks(&it.change)) {
            return self.sync_node(Some(file), 0, current);
        }
        let mut pages = pages_of(range);
        self.sync_changes(current, |it| {
            let Change::Write(written, offset, data) = &it.change else { return false };
            let own = pages_of(&(*offset..offset + data.len()));
            let is_synced = *written == file && own.start < pages.end && pages.start < own.end;
            if is_synced {
                pages = pages.start.min(own.start)..pages.end.max(own.end);
            }
            is_synced
        });
    }

    /// Marks what ext4, xfs and btrfs commit with the `fsync` of the first node of `path`: the creations and renames of
    /// that node and of the directories above it. Modes and owners go with any commit, as in a journal of metadata.
    /// Only the default model heeds the mark, so one journal serves both.
    pub fn commit(&mut self, path: &[Node]) {
        for it in &mut self.unsynced {
            it.is_committed |= match &it.change {
                Change::Entries { node, added, .. } => added.is_some() && path.contains(node),
                change => matches!(change, Change::Attributes(..)),
            };
        }
    }

    /// After a failed `fsync`, Linux marks the pages as clean, so that no later one writes them.
    pub fn fail_sync(&mut self, node: Node) {
        self.has_doomed_data = true;
        self.take(|it| matches!(it.change, Change::Write(file, ..) if file == node));
    }

    pub fn cut_power(
        &mut self,
        model: FileSystemModel,
        behaviours: Behaviours,
        seed: u64,
        write_back: Option<WriteBack>,
    ) -> Vec<String> {
        let unsynced = self.take(|_| true);
        self.has_doomed_data = false;
        let written_back = write_back.map_or_else(|| vec![false; unsynced.len()], |it| it.covered(&unsynced, seed));
        power_cut::apply(&mut self.durable, &unsynced, &written_back, model, behaviours, seed)
    }
}
