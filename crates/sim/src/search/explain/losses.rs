//! Follows the changes of simulated machines' files, to tell what each power cut has lost and when that was written.
//!
//! A machine journals each change on its peer's disk, under a key such as `0000012 write 53 bytes at 0 of /log`. A power
//! cut loses changes in two ways: the disk drops the latest records, and the next boot discards unsynced changes among
//! the others, with a note for each.

use std::collections::{BTreeMap, VecDeque};

use rumormill_core::dynamic::Dynamic;

use crate::shard::buffer::Effect;

/// The maximum number of records that are kept for each peer, and of losses in a run. The oldest are dropped.
const KEPT_MAX: usize = 50_000;

/// What a power cut can do to a change, in the words of a machine's note.
const VERBS: [&str; 3] = ["lost", "tore", "left zeros in place of"];

/// A change of a file or a directory that has not survived.
pub(super) struct Loss {
    pub peer: u32,
    /// The time of the boot that has found it lost.
    pub booted: u64,
    /// For example `rename /a to /b`.
    pub change: String,
    pub written: Option<u64>,
    /// The path to which the file was renamed after the change.
    pub renamed: Option<String>,
    /// One of [`VERBS`].
    pub verb: &'static str,
}

impl Loss {
    /// Returns the path of the file, after the change.
    fn path(&self) -> &str {
        let path = self.change.rfind(" /").map_or("", |space| &self.change[space + 1..]);
        path.rsplit_once(" to ").filter(|_| self.change.starts_with("resize ")).map_or(path, |(path, _)| path)
    }

    /// Returns the path of the file, after any rename.
    pub fn last_path(&self) -> &str {
        self.renamed.as_deref().unwrap_or_else(|| self.path())
    }

    /// Whether it changes a directory's entries, and not a file's contents.
    pub fn is_of_directory(&self) -> bool {
        ["create ", "rename ", "remove ", "link "].iter().any(|verb| self.change.starts_with(verb))
    }
}

struct Record {
    time: u64,
    key: String,
    is_awaited: bool,
}

#[derive(Default)]
pub(super) struct Losses {
    records: BTreeMap<u32, VecDeque<Record>>,
    /// The losses of each boot, with the latest change first.
    pub all: VecDeque<Loss>,
}

/// Returns the description in the key of a journal's record.
pub(super) fn change_of(key: &str) -> Option<&str> {
    let (position, change) = key.trim_start_matches(':').split_once(' ')?;
    position.parse::<u64>().is_ok().then_some(change)
}

/// If a note reports a loss, returns the change, and what has happened to it.
pub(super) fn reported(note: &str) -> Option<(&str, &'static str)> {
    let (verb, change) = note.strip_prefix("the power cut ")?.split_once(": ")?;
    Some((change, VERBS.into_iter().find(|known| *known == verb)?))
}

fn push<T>(queue: &mut VecDeque<T>, item: T) {
    if queue.len() == KEPT_MAX {
        queue.pop_front();
    }
    queue.push_back(item);
}

impl Losses {
    /// Returns a peer's renames and removals with their times, the latest first.
    pub fn renames_and_removals(&self, peer: u32) -> impl Iterator<Item = (u64, &str)> {
        let records = self.records.get(&peer).into_iter().flatten().rev();
        let changes = records.filter_map(|record| Some((record.time, change_of(&record.key)?)));
        changes.filter(|(_, change)| change.starts_with("rename ") || change.starts_with("remove "))
    }

    /// Finds the records that a starting peer's disk has dropped. A disk writes in order, so they are the last.
    pub fn start(&mut self, time: u64, peer: u32, is_stored: &dyn Fn(&[u8]) -> bool) {
        let records = self.records.entry(peer).or_default();
        while let Some(record) = records.pop_back_if(|record| !is_stored(record.key.as_bytes())) {
            let change = change_of(&record.key).unwrap_or_default().to_string();
            let loss = Loss { peer, booted: time, change, written: Some(record.time), renamed: None, verb: "lost" };
            // Nobody has seen the effect of an awaited record, and records of other kinds lose no data.
            let is_of_contents =
                ["write ", "resize ", "allocate ", "punch "].iter().any(|it| loss.change.starts_with(it));
            if !record.is_awaited && (is_of_contents || loss.is_of_directory()) {
                push(&mut self.all, loss);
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
            let Some((change, verb)) = reported(&note.text) else { continue };
            let index = records.range(..end).rposition(|record| change_of(&record.key) == Some(change));
            let passed = records.range(index.unwrap_or(end)..end).rev();
            renames.extend(passed.filter_map(|it| change_of(&it.key)?.strip_prefix("rename ")?.split_once(" to ")));
            end = index.unwrap_or(end);
            let written = index.map(|index| records[index].time);
            let mut loss = Loss { peer, booted: time, change: change.into(), written, renamed: None, verb };
            loss.renamed = renames.get(loss.path()).map(ToString::to_string);
            push(&mut self.all, loss);
        }
        for effect in effects {
            if let Effect::Persist(write, is_awaited) = effect
                && write.1.is_some()
            {
                push(records, Record { time, key: String::from_utf8_lossy(&write.0).into(), is_awaited: *is_awaited });
            }
        }
    }
}
