//! Decides what a power cut leaves of the changes that were not synced.
//!
//! Each cut draws what it keeps: see [`Kept`], and Pillai et al., "All File Systems Are Not Created Equal", OSDI 2014.
//!
//! The default model draws the same numbers, and then corrects the changes of directories: see [`surviving_entries`].
//! There a file also grows only into blocks that the disk has: see [`BLOCK`].

use std::collections::{BTreeMap, BTreeSet};

use rumormill_core::Rng;
use rumormill_core::behaviour::{Behaviour, Behaviours};
use rumormill_core::coverage::hash;
use rumormill_core::facts::{Harm, LostChange};
use rumormill_core::plan::FileSystemModel;

use super::durability::Unsynced;
use super::image::{Change, InodeTable};

/// The unit that a disk writes atomically.
const SECTOR: usize = 512;

/// The unit in which a file gets space. ext4, xfs and btrfs record a greater length only after they have written a new
/// block, so a tail of zeros can only fill up a block that the file has (`ext4_da_do_write_end`).
const BLOCK: usize = 4096;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kept {
    Nothing,
    Prefix,
    /// Each change of a directory survives or not. Each sector and each file's length is as it was at some time since
    /// its last `fsync`.
    Reordered,
    /// All but the writes, as when a journal commits before delayed allocation has written any data. It is the most
    /// common reordering, and one that independent draws seldom give.
    Metadata,
}

impl Kept {
    /// Saved failures need the first three cases, and the numbers that `rng` has next.
    fn draw(rng: &mut Rng, behaviours: Behaviours) -> Self {
        let kept = [Self::Nothing, Self::Prefix, Self::Reordered][rng.below(3) as usize];
        let metadata_chance = match kept {
            Self::Nothing => 0.2,
            Self::Prefix => 0.6,
            Self::Reordered | Self::Metadata => 0.0,
        };
        if behaviours.has(Behaviour::MetadataOutlivesData) && Rng::new(rng.clone().next_u64()).chance(metadata_chance) {
            Self::Metadata
        } else {
            kept
        }
    }
}

/// Returns the indices of the changes of directories that survive. `is_drawn` says so for the strict model.
///
/// Under the default model, committed changes survive too, and the changes of one directory survive as a prefix.
fn surviving_entries(
    changes: &[Unsynced],
    model: FileSystemModel,
    mut is_drawn: impl FnMut(usize) -> bool,
) -> BTreeSet<usize> {
    let entries = changes.iter().enumerate().filter(|(_, it)| matches!(it.change, Change::Entries { .. }));
    if model == FileSystemModel::Strict {
        return entries.map(|(index, _)| index).filter(|&index| is_drawn(index)).collect();
    }
    let (mut kept, mut committed_later, mut lost_earlier) = (BTreeSet::new(), BTreeSet::new(), BTreeSet::new());
    for (index, Unsynced { change, is_committed, .. }) in entries.clone().rev() {
        if *is_committed || change.nodes().any(|directory| committed_later.contains(&directory)) {
            kept.insert(index);
            committed_later.extend(change.nodes());
        }
    }
    for (index, Unsynced { change, .. }) in entries {
        if is_drawn(index) && change.nodes().all(|directory| !lost_earlier.contains(&directory)) {
            kept.insert(index);
        } else if !kept.contains(&index) {
            lost_earlier.extend(change.nodes());
        }
    }
    kept
}

/// Returns a seed whose cut loses all that it can.
pub(super) fn harshest_seed() -> u64 {
    (0..u64::MAX)
        .find(|&seed| Kept::draw(&mut Rng::new(seed), Behaviours::OF_TODAY) == Kept::Nothing)
        .unwrap_or_default()
}

/// Applies the surviving changes to `image`, and describes the others. Those that are `written_back` always survive.
pub(super) fn apply(
    image: &mut InodeTable,
    changes: &[Unsynced],
    written_back: &[bool],
    model: FileSystemModel,
    behaviours: Behaviours,
    seed: u64,
) -> Vec<String> {
    let mut rng = Rng::new(seed);
    let mode = Kept::draw(&mut rng, behaviours);
    let prefix = rng.below(changes.len() as u64 + 1) as usize;
    // Whether the change at `index` has reached a sector of a file or, without a sector, the file's length.
    let has_reached = |index: usize, file: u64, sector: Option<usize>| match mode {
        _ if written_back[index] => true,
        Kept::Nothing => false,
        Kept::Prefix => index < prefix,
        Kept::Metadata => !matches!(changes[index].change, Change::Write(..)),
        Kept::Reordered => (index as u64) < hash(&(seed, file, sector)) % (changes.len() as u64 + 1),
    };
    let is_drawn = |index: usize| match mode {
        Kept::Reordered => rng.chance(0.5) || written_back[index],
        _ => has_reached(index, 0, None),
    };
    let entries = surviving_entries(changes, model, is_drawn);
    let (mut lengths, mut losses) = (BTreeMap::new(), Vec::new());
    for (index, Unsynced { change, text, time, is_committed, .. }) in changes.iter().enumerate() {
        let (mut kept, mut lost) = (false, false);
        let mut has_grown = false;
        match change {
            Change::Entries { .. } | Change::Attributes(..) | Change::Allocate(..) | Change::Punch(..) => {
                kept = match change {
                    Change::Entries { .. } => entries.contains(&index),
                    _ => {
                        *is_committed && model == FileSystemModel::Default || has_reached(index, change.subject(), None)
                    }
                };
                if kept {
                    image.apply(change, *time);
                }
            }
            Change::Resize(file, _) | Change::Write(file, ..) => {
                // The durable length, the end of the blocks on the disk, and whether a resize was lost. Later writes then
                // went to other blocks.
                let before = image.get(*file).map_or(0, |inode| inode.contents.size());
                let (length, blocks_end, is_detached) =
                    lengths.entry(*file).or_insert((before, before.next_multiple_of(BLOCK), false));
                match (change, has_reached(index, *file, None)) {
                    (Change::Resize(_, new), true) => {
                        image.apply(change, *time);
                        (*length, *blocks_end, kept) = (*new, new.next_multiple_of(BLOCK), true);
                    }
                    (Change::Write(_, offset, data), is_extended) if !*is_detached => {
                        let end = offset + data.len();
                        let sectors = offset / SECTOR..end.div_ceil(SECTOR);
                        if let Some(last) = sectors.clone().rfind(|sector| has_reached(index, *file, Some(*sector))) {
                            *blocks_end = ((last + 1) * SECTOR).next_multiple_of(BLOCK).max(*blocks_end);
                        }
                        if is_extended {
                            let limit = if model == FileSystemModel::Default { *blocks_end } else { end };
                            has_grown = end.min(limit) > (*length).max(*offset);
                            *length = end.min(limit).max(*length);
                        }
                        for sector in sectors {
                            let part = (sector * SECTOR).max(*offset)..((sector + 1) * SECTOR).min(end);
                            let is_written = has_reached(index, *file, Some(sector));
                            if is_written {
                                let bytes = &data[part.start - offset..part.end - offset];
                                image.apply(&Change::Write(*file, part.start, bytes.into()), *time);
                            }
                            kept |= is_written && part.start < *length;
                            lost |= !is_written || part.end > *length;
                        }
                    }
                    _ => *is_detached = true,
                }
            }
        }
        let harm = match (kept, has_grown) {
            (true, _) => Harm::Torn,
            (false, true) => Harm::Zeroed,
            (false, false) => Harm::Lost,
        };
        if !kept || lost {
            losses.push(LostChange { change: text, harm }.to_string());
        }
    }
    for (file, (length, ..)) in lengths {
        image.update(file, |inode| inode.contents.resize(length));
    }
    losses
}

#[cfg(test)]
mod tests;
