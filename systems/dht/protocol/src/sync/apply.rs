//! The last step of a sync round: applies the merged changes to the folder.

use std::collections::{BTreeMap, BTreeSet};

use super::index::{ancestors, conflict_names, conflict_original, name_of};
use super::merge::{Change, Changes};
use super::{Content, Download, Item, Path, Place, Round};

/// Maximum number of files, and of bytes, per download batch. A single file may exceed the byte limit.
const BATCH_FILES: usize = 2000;
const BATCH_BYTES: u64 = 64 << 20;
/// Maximum number of conflict-copy names tried when rescuing a file that was edited while it was being replaced.
pub(super) const RESCUE_ATTEMPTS: usize = 100;
/// The maximum number of source files from which a new file inherits permission restrictions.
const ORIGINS_MAX: usize = 16;

impl Round<'_> {
    pub(super) fn apply(&mut self, mut changes: Changes) -> Result<(), String> {
        let writes = changes.iter().filter(|(path, change)| !self.scanned(path).is_like(change.entry.item));
        self.state.pending = writes.map(|(path, change)| (path.clone(), change.entry.clone())).collect();
        self.announce_origins(&changes);
        self.hold_for_trash(&mut changes);
        if !self.state.pending.is_empty() && self.commit().is_err() {
            // The disk may be full, so apply deletions first. If one is interrupted, the next scan simply repeats it.
            for (path, change) in &changes {
                if change.entry.item == Item::Deleted && self.scanned(path).content().is_some() {
                    self.apply_one(path, change)?;
                }
            }
            self.commit()?;
        }
        // Order deletions last, so that a moved file can be copied from its old path. The exception is a deletion that
        // must make way for another change.
        let mut order: Vec<_> = changes.iter().collect();
        order.sort_by_cached_key(|(path, change)| {
            let depth = ancestors(path).count() as i64;
            let is_file = |parent| changes.get(parent).is_some_and(|parent| parent.entry.content().is_some());
            match change.entry.item {
                Item::Deleted if ancestors(path).any(is_file) => (0, -depth, false),
                Item::Deleted => (2, -depth, false),
                _ => (1, depth, !change.is_copy),
            }
        });
        let present = self.state.index.iter().filter(|(path, _)| !changes.is_empty() && !self.absent.contains(*path));
        let sources = present.filter_map(|(path, entry)| Some((entry.content()?, path.clone()))).collect();

        let (mut rest, mut applied) = (&order[..], BTreeSet::new());
        while !rest.is_empty() {
            let mut bytes = 0_u64;
            let fits = |(_, change): &&(&Path, &Change)| {
                let had_room = bytes < BATCH_BYTES;
                bytes = bytes.saturating_add(change.entry.content().map_or(0, |content| content.size));
                had_room
            };
            let batch;
            (batch, rest) = rest.split_at(rest.iter().take(BATCH_FILES).take_while(fits).count());
            let mut failures = self.download(batch, &sources)?;
            for &(path, change) in batch {
                match failures.remove(&path[..]) {
                    Some(why) => {
                        self.report.problems.push((path.clone(), why));
                        // A restored backup can leave a file in the staging slot, which would block this path forever.
                        self.clear_slot(path, change.entry.item)?;
                    }
                    None if !change.copies.iter().all(|copy| applied.contains(copy)) => {
                        self.clear_slot(path, change.entry.item)?;
                    }
                    None => applied.extend(self.apply_one(path, change)?.then_some(path)),
                }
            }
        }
        self.state.pending.clear();
        if self.is_dirty || !changes.is_empty() { self.commit() } else { Ok(()) }
    }

    /// Withdraws the changes that would delete or replace a file for which the trash has no room.
    fn hold_for_trash(&mut self, changes: &mut Changes) {
        let mut held = Vec::new();
        for (path, change) in changes.iter() {
            let (Some(old), new) = (self.scanned(path).content(), change.entry.content()) else { continue };
            if new != Some(old)
                && let Err(why) = self.folder.reserve_trash(old.size, new.map_or(0, |new| new.size))
            {
                held.push((path.clone(), why));
            }
        }
        for (path, why) in held {
            changes.remove(&path);
            self.state.pending.remove(&path);
            self.report.held_for_trash.entry(why).or_default().push(path);
        }
    }

    /// Tells the folder which existing files each new file derives from: the original of a conflict copy, or the source
    /// of a copy or move, recognized by equal content or name.
    fn announce_origins(&mut self, changes: &Changes) {
        let new_files = || self.state.pending.iter().filter_map(|(path, entry)| Some((path, entry.content()?)));
        if new_files().next().is_none() {
            return;
        }
        let (mut by_content, mut by_name) = (BTreeMap::<_, Vec<_>>::new(), BTreeMap::<_, Vec<_>>::new());
        for path in self.state.index.keys() {
            let Some(content) = self.scanned(path).content() else { continue };
            let is_deleted = self.wanted(path, changes).is_some_and(|entry| entry.content().is_none());
            if is_deleted {
                by_name.entry(name_of(path)).or_default().push(path);
            }
            // All empty files have the same content, so treat an empty file as a source only if it is being deleted.
            if is_deleted || content.size > 0 {
                by_content.entry(content).or_default().push(path);
            }
        }
        let created: Vec<_> = new_files().filter(|(path, _)| self.scanned(path).content().is_none()).collect();
        for (path, content) in created {
            let origins = by_content.get(&content).or(by_name.get(name_of(path))).into_iter().flatten();
            let original = conflict_original(path);
            origins.copied().take(ORIGINS_MAX).chain(&original).for_each(|origin| self.folder.inherit(path, origin));
        }
    }

    fn commit(&mut self) -> Result<(), String> {
        self.folder.flush()?;
        self.folder.save(self.state)
    }

    /// Durably downloads a batch of files into their staging slots, and returns the errors of the failed downloads.
    fn download<'a>(
        &mut self,
        batch: &[(&'a Path, &Change)],
        sources: &BTreeMap<Content, Path>,
    ) -> Result<BTreeMap<&'a [u8], String>, String> {
        let writes = batch.iter().filter(|(path, _)| self.state.pending.contains_key(*path));
        let files: Vec<_> = writes.filter(|(_, change)| change.entry.content().is_some()).collect();
        if files.is_empty() {
            return Ok(BTreeMap::new());
        }
        let download = |&&(path, change): &&(&'a Path, &Change)| {
            let twin = change.entry.content().and_then(|content| sources.get(&content));
            let similar = twin.or_else(|| self.scanned(path).content().map(|_| path));
            Download { path, file: change.entry.item, similar: similar.map(Vec::as_slice) }
        };
        let downloads: Vec<_> = files.iter().map(download).collect();
        let results = self.folder.download(&downloads)?;
        self.folder.flush()?;
        Ok(files.iter().zip(results).filter_map(|((path, _), result)| Some((&path[..], result.err()?))).collect())
    }

    /// Applies one change to the folder and the index. Returns whether it succeeded.
    fn apply_one(&mut self, path: &Path, change: &Change) -> Result<bool, String> {
        let (old, new) = (self.scanned(path), change.entry.item);
        if !old.is_like(new) {
            let replaced = self.replace(path, old, new);
            if old.content().is_some() || replaced != Ok(true) {
                self.clear_slot(path, new)?;
            }
            self.state.stamps.remove(path);
            if replaced != Ok(true) {
                self.report.problems.extend(replaced.err().map(|why| (path.clone(), why)));
                return Ok(false);
            }
            self.report.applied += 1;
        }
        if change.is_copy {
            self.folder.flush()?;
            self.report.conflicts.push(path.clone());
        }
        self.state.index.insert(path.clone(), change.entry.clone());
        self.state.held.remove(path);
        self.state.unwatched.remove(path);
        self.absent.remove(path);
        Ok(true)
    }

    /// Replaces the item at a path. Returns false if a deleted directory must stay because it has new or ignored files.
    fn replace(&mut self, path: &[u8], old: Item, new: Item) -> Result<bool, String> {
        match (old, new) {
            (Item::File { .. }, Item::File { .. }) => return self.folder.exchange(path).map(|()| true),
            (Item::File { .. }, _) => self.folder.rename(Place::Folder(path), Place::Slot(path))?,
            (Item::Directory, Item::Deleted) => return self.folder.remove_directory(path),
            (Item::Directory, _) if !self.folder.remove_directory(path)? => {
                return Err("another device has replaced this directory by a file, but it is not empty".into());
            }
            _ => {}
        }
        match new {
            Item::File { .. } => self.folder.rename(Place::Slot(path), Place::Folder(path))?,
            Item::Directory => self.folder.create_directory(path)?,
            Item::Deleted => {}
        }
        Ok(true)
    }

    /// Empties a path's staging slot. A file that matches neither the scan nor the download was edited concurrently by
    /// the user, and is moved back into the folder.
    pub(super) fn clear_slot(&mut self, path: &[u8], download: Item) -> Result<(), String> {
        let content = match self.folder.read(Place::Slot(path)) {
            Ok(Item::Deleted) => return Ok(()),
            found => found.ok().and_then(Item::content),
        };
        if content.is_some() && content == download.content() {
            return self.folder.discard(path);
        }
        if content.is_some() && content == self.scanned(path).content() {
            return self.folder.trash(path);
        }
        // The file's directory may have been deleted, so fall back to the top level.
        let [beside, at_top] = [path, name_of(path)].map(|path| conflict_names(path, content).take(RESCUE_ATTEMPTS));
        let mut result = Ok(());
        for name in (download == Item::Deleted).then(|| path.to_vec()).into_iter().chain(beside).chain(at_top) {
            result = self.folder.rename(Place::Slot(path), Place::Folder(&name));
            if result.is_ok() {
                self.report.conflicts.extend(Some(name).filter(|name| name != path));
                break;
            }
        }
        result
    }
}
