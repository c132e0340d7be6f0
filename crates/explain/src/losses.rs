//! Follows the changes of simulated machines' files, to tell what each power cut has lost and when that was written.
//!
//! A machine journals each change on its peer's disk, under a key such as `0000012 write 53 bytes at 0 of /log`. A
//! power cut loses changes in two ways: the disk drops the latest records, and the next boot discards unsynced changes
//! among the others, with a note for each.

use std::collections::{BTreeMap, VecDeque};

use rumormill_core::dynamic::Dynamic;
use rumormill_core::facts::{Author, FileChange, Harm, JournalKey, LostChange};
use rumormill_sim::shard::buffer::Effect;

/// The maximum number of records that are kept for each peer, and of losses in a run. The oldest are dropped.
const KEPT_MAX: usize = 50_000;

/// A change of a file or a directory that has not survived.
pub(super) struct Loss {
    pub peer: u32,
    /// The time of the boot that has found it lost.
    pub booted: u64,
    pub change: FileChange,
    /// The time of the change, if its record is known.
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

/// A record in the journal of a machine's files.
struct Record {
    time: u64,
    key: Vec<u8>,
    /// The change, or `None` for a sync or another event that changes no file.
    change: Option<FileChange>,
    /// Whether the machine has waited for the record to be durable.
    is_awaited: bool,
}

/// Finds the lost changes of a run.
#[derive(Default)]
pub(super) struct Losses {
    /// The records of each peer, oldest first.
    records: BTreeMap<u32, VecDeque<Record>>,
    /// The losses of each boot, with the latest change first.
    pub all: VecDeque<Loss>,
}

/// Appends an item, and drops the oldest one if the queue is full.
fn push_bounded<T>(queue: &mut VecDeque<T>, item: T) {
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
    pub fn find_dropped_records(&mut self, time: u64, peer: u32, is_stored: &dyn Fn(&[u8]) -> bool) {
        let records = self.records.entry(peer).or_default();
        while let Some(record) = records.pop_back_if(|record| !is_stored(&record.key)) {
            let Some(change) = record.change else { continue };
            // Nobody has seen the effect of an awaited record, and an attribute is no data.
            if record.is_awaited || matches!(change, FileChange::SetAttribute { .. }) {
                continue;
            }
            let loss = Loss { peer, booted: time, change, written: Some(record.time), renamed: None, harm: Harm::Lost };
            push_bounded(&mut self.all, loss);
        }
    }

    /// Takes in the effects of an activation.
    pub fn add(&mut self, time: u64, peer: u32, effects: &[Effect<Dynamic>]) {
        self.add_discarded_changes(time, peer, effects);
        self.add_records(time, peer, effects);
    }

    /// Adds a loss for each note in which a boot reports a discarded change, and looks up the record of that change.
    fn add_discarded_changes(&mut self, time: u64, peer: u32, effects: &[Effect<Dynamic>]) {
        let records = self.records.entry(peer).or_default();
        // Of equal changes, a power cut loses the latest. So the notes are matched with the records from the end.
        let mut unmatched_end = records.len();
        // The renames from `unmatched_end` on, by the old path.
        let mut later_renames: BTreeMap<&str, &str> = BTreeMap::new();
        for LostChange { change, harm } in effects.iter().rev().filter_map(lost_change_in) {
            let mut written = None;
            let matching = records.range(..unmatched_end).rposition(|record| record.change.as_ref() == Some(&change));
            if let Some(index) = matching {
                for later in records.range(index..unmatched_end).rev() {
                    if let Some(FileChange::Rename { from, to }) = &later.change {
                        later_renames.insert(from, to);
                    }
                }
                unmatched_end = index;
                written = Some(records[index].time);
            }
            let renamed = later_renames.get(change.path()).map(ToString::to_string);
            push_bounded(&mut self.all, Loss { peer, booted: time, change, written, renamed, harm });
        }
    }

    fn add_records(&mut self, time: u64, peer: u32, effects: &[Effect<Dynamic>]) {
        let records = self.records.entry(peer).or_default();
        for effect in effects {
            if let Effect::Persist(write, is_awaited) = effect
                && let (key, Some(_)) = &**write
            {
                let change = JournalKey::parse(key).and_then(|key| FileChange::parse(key.description));
                push_bounded(records, Record { time, key: key.clone(), change, is_awaited: *is_awaited });
            }
        }
    }
}

/// Returns the lost change that an effect reports, if it is such a note of the disk.
fn lost_change_in(effect: &Effect<Dynamic>) -> Option<LostChange> {
    match effect {
        Effect::Observe(note) if Author::of(&note.name, note.value) == Author::Disk => LostChange::parse(&note.text),
        _ => None,
    }
}
