//! Follows the changes of simulated machines' files, to tell what each power cut has lost and when that was written.
//!
//! A machine journals each change on its peer's disk, under a key such as `0000012 write 53 bytes at 0 of /log`. A power
//! cut loses changes in two ways: the disk drops the latest records, and the next boot discards unsynced changes among
//! the others, with a note for each.

use std::collections::{BTreeMap, VecDeque};

use rumormill_core::dynamic::Dynamic;
use rumormill_core::facts::{Author, FileChange, Harm, JournalKey, LostChange};

use crate::shard::buffer::Effect;

/// The maximum number of records that are kept for each peer, and of losses in a run. The oldest are dropped.
const KEPT_MAX: usize = 50_000;

/// A change of a file or a directory that has not survived.
pub(super) struct Loss {
    pub peer: u32,
    /// The time of the boot that has found it lost.
    pub booted: u64,
    pub change: FileChange,
    pub written: Option<u64>,
    /// The path to which the file was renamed after the change.
    pub renamed: Option<String>,
    pub harm: Harm,
}

impl Loss {
    /// Returns the path of the file, after any rename.
    pub fn last_path(&self) -> &str {
        self.renamed.as_deref().unwrap_or_else(|| self.change.path())
    }
}

struct Record {
    time: u64,
    key: Vec<u8>,
    /// `None` for a sync or another event that changes no file.
    change: Option<FileChange>,
    is_awaited: bool,
}

#[derive(Default)]
pub(super) struct Losses {
    records: BTreeMap<u32, VecDeque<Record>>,
    /// The losses of each boot, with the latest change first.
    pub all: VecDeque<Loss>,
}

fn push<T>(queue: &mut VecDeque<T>, item: T) {
    if queue.len() == KEPT_MAX {
        queue.pop_front();
    }
    queue.push_back(item);
}

impl Losses {
    /// Returns a peer's renames and removals with their times, the latest first.
    pub fn renames_and_removals(&self, peer: u32) -> impl Iterator<Item = (u64, &FileChange)> {
        let records = self.records.get(&peer).into_iter().flatten().rev();
        let changes = records.filter_map(|record| Some((record.time, record.change.as_ref()?)));
        changes.filter(|(_, change)| matches!(change, FileChange::Rename { .. } | FileChange::Remove { .. }))
    }

    /// Finds the records that a starting peer's disk has dropped. A disk writes in order, so they are the last.
    pub fn start(&mut self, time: u64, peer: u32, is_stored: &dyn Fn(&[u8]) -> bool) {
        let records = self.records.entry(peer).or_default();
        while let Some(record) = records.pop_back_if(|record| !is_stored(&record.key)) {
            let Some(change) = record.change else { continue };
            // Nobody has seen the effect of an awaited record, and an attribute is no data.
            if !record.is_awaited && !matches!(change, FileChange::SetAttribute { .. }) {
                let written = Some(record.time);
                push(&mut self.all, Loss { peer, booted: time, change, written, renamed: None, harm: Harm::Lost });
            }
        }
    }

    /// Takes the notes and the records of an activation.
    pub fn add(&mut self, time: u64, peer: u32, effects: &[Effect<Dynamic>]) {
        let records = self.records.entry(peer).or_default();
        // Of equal changes, a power cut loses the latest. So the notes are matched from the end.
        let mut end = records.len();
        let mut renames: BTreeMap<&str, &str> = BTreeMap::new();
        for effect in effects.iter().rev() {
            let Effect::Observe(note) = effect else { continue };
            if Author::of(&note.name, note.value) != Author::Disk {
                continue;
            }
            let Some(LostChange { change, harm }) = LostChange::parse(&note.text) else { continue };
            let index = records.range(..end).rposition(|record| record.change.as_ref() == Some(&change));
            for later in records.range(index.unwrap_or(end)..end).rev() {
                if let Some(FileChange::Rename { from, to }) = &later.change {
                    renames.insert(from, to);
                }
            }
            end = index.unwrap_or(end);
            let written = index.map(|index| records[index].time);
            let renamed = renames.get(change.path()).map(ToString::to_string);
            push(&mut self.all, Loss { peer, booted: time, change, written, renamed, harm });
        }
        for effect in effects {
            if let Effect::Persist(write, is_awaited) = effect
                && write.1.is_some()
            {
                let change = JournalKey::parse(&write.0).and_then(|key| FileChange::parse(key.description));
                push(records, Record { time, key: write.0.to_vec(), change, is_awaited: *is_awaited });
            }
        }
    }
}
