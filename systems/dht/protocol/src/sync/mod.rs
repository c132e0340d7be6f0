//! Two-way folder synchronization: the logic of `rumormill ring sync`, without I/O.
//!
//! Each device publishes an [`Index`]: for every path, an item and its version vector (Parker et al., TSE 1983). A
//! [round](State::round) scans the folder, merges the indexes of the other devices, and applies the result through the
//! [`Folder`] trait. Clocks decide only which concurrent edit keeps the name; the other becomes a conflict copy.
//!
//! No edit is lost if the process or the machine stops at any point, or a user writes at any point:
//!
//! - The changes are saved before they are applied, so the next scan can tell them from edits.
//! - A file is never overwritten. It is swapped with its replacement, and deleted only if unchanged since the scan.
//! - A missing file counts as deleted only if the previous scan could have seen it. Otherwise it is downloaded again.
//! - A conflict copy is flushed before its original is replaced, and all files are flushed before the state is saved.
//!
//! [`simulation`] checks this with a model of a folder.

mod apply;
mod index;
mod merge;
mod scan;
pub mod simulation;

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

pub use index::{Content, Entry, Index, Item, METADATA, Path, Version, conflict_original, is_valid};

/// File attributes that are compared to detect edits without reading the file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stamp {
    /// The inode number.
    pub inode: u64,
    /// The size in bytes.
    pub size: u64,
    /// The ctime, in nanoseconds.
    pub changed: i64,
}

/// A directory entry that a scan found.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Found {
    /// A regular file.
    File(Stamp),
    /// A directory.
    Directory,
    /// An entry that is not synchronized, such as a symbolic link. Paths at or below it are never written or deleted.
    Skipped,
}

/// The location of a file.
#[derive(Clone, Copy, Debug)]
pub enum Place<'a> {
    /// In the folder.
    Folder(&'a [u8]),
    /// In the path's staging slot: a hidden location for a file that is about to enter the folder or has just left it.
    Slot(&'a [u8]),
}

/// A file to download into its staging slot.
#[derive(Clone, Debug)]
pub struct Download<'a> {
    /// The file's path in the folder.
    pub path: &'a [u8],
    /// The file's content reference and attributes.
    pub file: Item,
    /// A file in the folder that probably has the same or similar content.
    pub similar: Option<&'a [u8]>,
}

/// Access to a local folder and to the DHT from which it downloads content. Errors are messages for the user.
#[expect(clippy::missing_errors_doc, reason = "every method fails when its I/O does")]
pub trait Folder {
    /// Lists the folder recursively. Also returns the file system's clock reading from before the scan.
    fn list(&mut self) -> Result<(i64, BTreeMap<Path, Found>), String>;
    /// Returns whether the user has excluded a path or one of its ancestors.
    fn is_ignored(&self, path: &[u8], is_directory: bool) -> bool;
    /// Hashes a file. Returns [`Item::Deleted`] if nothing is there.
    fn read(&mut self, place: Place<'_>) -> Result<Item, String>;
    /// Downloads files into their staging slots, and returns a result for each.
    fn download(&mut self, downloads: &[Download<'_>]) -> Result<Vec<Result<(), String>>, String>;
    /// Renames a file, failing if the destination exists.
    fn rename(&mut self, from: Place<'_>, to: Place<'_>) -> Result<(), String>;
    /// Swaps a file with the one in its staging slot.
    fn exchange(&mut self, path: &[u8]) -> Result<(), String>;
    /// Deletes the file in a path's staging slot.
    fn discard(&mut self, path: &[u8]) -> Result<(), String>;
    /// Reserves room in the trash for a file of `old` bytes, whose replacement has `new` bytes. An error holds the
    /// deletion or replacement back until a later round.
    fn reserve_trash(&mut self, old: u64, new: u64) -> Result<(), String> {
        let _ = (old, new);
        Ok(())
    }
    /// Removes a deleted or replaced file from its staging slot, keeping it recoverable if possible.
    fn trash(&mut self, path: &[u8]) -> Result<(), String> {
        self.discard(path)
    }
    /// Declares that the file to be created at `path` is a copy or a move of the one at `origin`, so its permissions
    /// must be at least as restrictive.
    fn inherit(&mut self, path: &[u8], origin: &[u8]) {
        let _ = (path, origin);
    }
    /// Returns whether the file system keeps the executable bit.
    fn has_permissions(&self) -> bool {
        true
    }
    /// Creates a directory.
    fn create_directory(&mut self, path: &[u8]) -> Result<(), String>;
    /// Removes a directory if it is empty, and returns whether it was.
    fn remove_directory(&mut self, path: &[u8]) -> Result<bool, String>;
    /// Makes all changes to the folder and the staging slots durable.
    fn flush(&mut self) -> Result<(), String>;
    /// Replaces the stored state, durably.
    fn save(&mut self, state: &State) -> Result<(), String>;
}

/// The action to take when most files are missing at once.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MassDeletion {
    /// Holds the deletion back: it is neither published nor undone.
    Hold,
    /// Publishes the deletion.
    Confirm,
    /// Downloads the files again.
    Restore,
}

/// The result of a sync round.
#[derive(Clone, Debug, Default)]
pub struct Report {
    /// The number of paths with local changes.
    pub local: usize,
    /// The number of paths that the round changed.
    pub applied: usize,
    /// The conflict copies that the round created.
    pub conflicts: Vec<Path>,
    /// The number of missing files whose deletion awaits confirmation.
    pub held: usize,
    /// The files whose deletion or replacement waits for room in the trash, by reason.
    pub held_for_trash: BTreeMap<String, Vec<Path>>,
    /// The paths that could not be synchronized, and why. The next round retries them.
    pub problems: Vec<(Path, String)>,
}

/// A device's durable state.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct State {
    device: u64,
    /// The number of versions that this device has created.
    counter: u64,
    /// The index of the folder's contents. It still includes the paths in `held`, although their files are missing.
    index: Index,
    /// Cached file attributes, which let a scan skip rehashing unchanged files.
    stamps: BTreeMap<Path, Stamp>,
    /// The intent log: changes that may be only partly applied.
    pending: Index,
    /// The paths of a mass deletion that awaits confirmation.
    held: BTreeSet<Path>,
    /// Indexed paths not scanned since they were ignored or skipped, or since the folder was copied, each with a cutoff
    /// time. A file that differs from the index is an edit if modified after the cutoff, and otherwise a conflict.
    #[serde(default)]
    unwatched: BTreeMap<Path, i64>,
}

impl State {
    /// Returns the device's id.
    #[must_use]
    pub const fn device(&self) -> u64 {
        self.device
    }

    /// Sets the device id. A state that is new, copied or [rolled back](Self::is_rolled_back) needs a fresh random id,
    /// so that two different edits never get the same version.
    pub const fn set_device(&mut self, device: u64) {
        self.device = device;
    }

    /// Adopts a copied or restored folder under a fresh device id. Its files need not match the index: missing files
    /// are downloaded, and differing files are conflicts unless they were modified after `arrived`.
    pub fn continue_in_copy(&mut self, device: u64, arrived: i64) {
        self.device = device;
        self.stamps.clear();
        self.held.clear();
        let live = self.index.iter().filter(|(_, entry)| entry.item != Item::Deleted);
        for (path, _) in live {
            let trusted_after = self.unwatched.entry(path.clone()).or_insert(arrived);
            *trusted_after = arrived.max(*trusted_after);
        }
    }

    /// Returns whether the index that this device has published is newer than this state.
    #[must_use]
    pub fn is_older_than(&self, published: &Index) -> bool {
        published.iter().any(|(path, entry)| match self.index.get(path) {
            Some(own) => entry.version.supersedes(&own.version),
            None => !self.unwatched.contains_key(path),
        })
    }

    /// Returns the `published` index updated with this device's entries, except those for which `is_ready` is false.
    #[must_use]
    pub fn publication(&self, published: Option<&Index>, mut is_ready: impl FnMut(&Path, &Entry) -> bool) -> Index {
        let mut index = published.cloned().unwrap_or_default();
        for (path, entry) in &self.index {
            if index.get(path) != Some(entry) && is_ready(path, entry) {
                index.insert(path.clone(), entry.clone());
            }
        }
        index
    }

    /// Detects a rollback: returns whether `indexes` contain a version from this device that is ahead of its counter.
    #[must_use]
    pub fn is_rolled_back(&self, indexes: &[&Index]) -> bool {
        indexes.iter().flat_map(|index| index.values()).any(|entry| entry.version.get(self.device) > self.counter)
    }

    /// Returns whether this folder and that of `device` share history: one device has changed paths in both, or owns
    /// one and has changed the other.
    #[must_use]
    pub fn is_related_to(&self, device: u64, published: Option<&Index>) -> bool {
        let mut known = BTreeSet::from([self.device]);
        known.extend(self.index.values().flat_map(|entry| entry.version.devices()));
        let mut authors = published.into_iter().flat_map(Index::values).flat_map(|entry| entry.version.devices());
        known.contains(&device) || authors.any(|author| known.contains(&author))
    }

    /// Returns the index to publish after a round.
    #[must_use]
    pub const fn index(&self) -> &Index {
        &self.index
    }

    /// Runs one sync round against the published `indexes`, which may be stale and should include this device's own.
    ///
    /// # Errors
    /// If the whole folder or ring fails. The caller must then discard `self` and reload the saved state.
    pub fn round(
        &mut self,
        folder: &mut dyn Folder,
        indexes: &[&Index],
        on_mass_deletion: MassDeletion,
    ) -> Result<Report, String> {
        let mut round = Round {
            state: self,
            folder,
            report: Report::default(),
            skipped: BTreeSet::new(),
            absent: BTreeSet::new(),
            is_dirty: false,
        };
        round.scan(indexes, on_mass_deletion)?;
        let changes = round.merge(indexes, on_mass_deletion);
        round.apply(changes)?;
        let is_held_file = |path: &&Path| round.state.index.get(*path).and_then(Entry::content).is_some();
        Ok(Report { held: round.state.held.iter().filter(is_held_file).count(), ..round.report })
    }
}

struct Round<'a> {
    state: &'a mut State,
    folder: &'a mut dyn Folder,
    report: Report,
    /// The paths that this sync round skips, along with everything below them.
    skipped: BTreeSet<Path>,
    /// The paths that are in the index but not in the folder.
    absent: BTreeSet<Path>,
    /// Whether the state differs from the saved one.
    is_dirty: bool,
}

impl Round<'_> {
    /// Returns the item that the scan found at a path.
    fn scanned(&self, path: &[u8]) -> Item {
        self.state.index.get(path).filter(|_| !self.absent.contains(path)).map_or(Item::Deleted, |entry| entry.item)
    }

    fn is_excluded(&self, path: &[u8], item: Item) -> bool {
        let is_skipped = || index::ancestors(path).chain([path]).any(|part| self.skipped.contains(part));
        (!self.skipped.is_empty() && is_skipped()) || self.folder.is_ignored(path, item == Item::Directory)
    }

    /// Creates an entry that supersedes `version`.
    fn new_entry(&mut self, mut version: Version, item: Item) -> Entry {
        self.state.counter += 1;
        version.set(self.state.device, self.state.counter);
        Entry { version, item }
    }
}
