//! The first step of a sync round: turns the differences between the folder and the index into new versions.

use std::collections::{BTreeMap, BTreeSet};

use super::apply::RESCUE_ATTEMPTS;
use super::index::conflict_names;
use super::{Content, Entry, Found, Index, Item, MassDeletion, Path, Place, Round, Stamp, Version};

/// Deleting at most this many files at once needs no confirmation, unless it leaves the folder without files.
const DELETIONS_MAX: usize = 10;

/// The inputs to a scan other than the device's own index.
struct Known<'a> {
    /// The changes that the previous sync round may have applied only in part.
    pending: Index,
    published: &'a [&'a Index],
}

impl Round<'_> {
    pub(super) fn scan(&mut self, published: &[&Index], on_mass_deletion: MassDeletion) -> Result<(), String> {
        let known = Known { pending: std::mem::take(&mut self.state.pending), published };
        known.pending.iter().try_for_each(|(path, entry)| self.clear_slot(path, entry.item))?;
        self.is_dirty = !known.pending.is_empty();

        let (now, mut found) = self.folder.list()?;
        self.skipped.extend(found.extract_if(.., |_, found| *found == Found::Skipped).map(|(path, _)| path));
        let is_watched = |(path, entry): &(&Path, &Entry)| {
            let is_expected = !self.state.held.contains(*path) && !self.state.unwatched.contains_key(*path);
            entry.content().is_some()
                && (found.contains_key(*path) || is_expected && !self.is_excluded(path, entry.item))
        };
        let files = self.state.index.iter().filter(is_watched).count();
        let missing = self.find_missing(&found);

        let is_unchanged = |stamps: &BTreeMap<Path, Stamp>, path: &Path, stamp: Stamp| {
            stamps.get(path) == Some(&stamp) && stamp.changed < now
        };
        let needs_reading = |(path, found): (&Path, &Found)| matches!(found, Found::File(it) if !is_unchanged(&self.state.stamps, path, *it));
        if found.iter().any(needs_reading) {
            // A memory-mapped write updates the ctime only if the page is clean, so write back dirty pages first.
            self.folder.flush()?;
        }
        let mut new_contents = BTreeSet::new();
        for (path, &found) in &found {
            self.is_dirty |= self.state.held.remove(path);
            match found {
                Found::File(stamp) if is_unchanged(&self.state.stamps, path, stamp) => {
                    self.is_dirty |= self.state.unwatched.remove(path).is_some();
                }
                Found::File(stamp) => match self.folder.read(Place::Folder(path)) {
                    Ok(item @ Item::File { .. }) => {
                        new_contents.extend(item.content());
                        // Cache the attributes only if the ctime has passed; an edit in the same clock tick keeps it.
                        if self.observe_file(path, item, stamp, &known) && stamp.changed < now {
                            self.state.stamps.insert(path.clone(), stamp);
                            self.is_dirty = true;
                        }
                    }
                    unread => {
                        self.skipped.insert(path.clone());
                        self.report.problems.extend(unread.err().map(|why| (path.clone(), why)));
                    }
                },
                _ => {
                    if !self.state.unwatched.contains_key(path) || self.keep_unwatched(path, Item::Directory, &known) {
                        self.observe(path, Item::Directory, &known.pending);
                    }
                }
            }
        }

        let mut deleted = Vec::new();
        for (path, content) in missing {
            match known.pending.get(&path).map(|change| change.item) {
                Some(Item::Deleted) => self.observe(&path, Item::Deleted, &known.pending),
                None if !self.state.unwatched.contains_key(&path) => deleted.push((path, content)),
                _ => _ = self.absent.insert(path),
            }
        }
        self.forget_unrecoverable(published);

        // Moved files do not count toward a mass deletion.
        let fresh = deleted.iter().filter(|(path, _)| !self.state.held.contains(path));
        let lost = fresh.filter_map(|(_, content)| *content).filter(|content| !new_contents.contains(content)).count();
        let is_empty = !found.values().any(|found| matches!(found, Found::File(_)));
        let is_mass_deletion = (2 * lost > files && lost > DELETIONS_MAX) || (lost > 0 && is_empty);
        for (path, content) in deleted {
            if content.is_some() && !self.state.held.contains(&path) {
                // On a full disk, a round may have begun this deletion without logging it in `pending`.
                self.clear_slot(&path, Item::Deleted)?;
            }
            if on_mass_deletion != MassDeletion::Confirm && (is_mass_deletion || self.state.held.contains(&path)) {
                self.is_dirty |= self.state.held.insert(path.clone());
                self.absent.insert(path);
            } else {
                self.observe(&path, Item::Deleted, &known.pending);
            }
        }
        Ok(())
    }

    /// Returns the indexed paths that are missing from the folder. Ignored or skipped paths go to `unwatched` instead.
    fn find_missing(&mut self, found: &BTreeMap<Path, Found>) -> Vec<(Path, Option<Content>)> {
        let unseen =
            self.state.index.iter().filter(|(path, entry)| entry.item != Item::Deleted && !found.contains_key(*path));
        let (hidden, missing): (Vec<_>, Vec<_>) = unseen.partition(|(path, entry)| self.is_excluded(path, entry.item));
        for (path, _) in hidden {
            if self.state.unwatched.get(path) != Some(&i64::MAX) {
                self.state.unwatched.insert(path.clone(), i64::MAX);
                self.state.held.remove(path);
                self.is_dirty = true;
            }
        }
        missing.into_iter().map(|(path, entry)| (path.clone(), entry.content())).collect()
    }

    /// Drops the index entries of missing files whose content was never published, so published versions replace them.
    fn forget_unrecoverable(&mut self, published: &[&Index]) {
        let restored = self.absent.iter().filter(|path| self.state.unwatched.contains_key(*path));
        let restored: Vec<_> =
            restored.filter_map(|path| Some((path.clone(), self.state.index.get(path)?.content()?))).collect();
        if restored.is_empty() {
            return;
        }
        let stored: BTreeSet<_> =
            published.iter().flat_map(|index| index.values()).filter_map(Entry::content).collect();
        for (path, _) in restored.into_iter().filter(|(_, content)| !stored.contains(content)) {
            self.state.index.remove(&path);
            self.state.stamps.remove(&path);
            self.absent.remove(&path);
            self.is_dirty = true;
        }
    }

    /// Records a scanned file in the index. Returns false if it conflicts and does not keep its path.
    fn observe_file(&mut self, path: &Path, mut item: Item, stamp: Stamp, known: &Known<'_>) -> bool {
        let Item::File { modified, content, is_executable } = &mut item else { return false };
        if !self.folder.has_permissions() {
            let change = known.pending.get(path).filter(|change| change.content() == Some(*content));
            let before = change.or(self.state.index.get(path)).map(|entry| entry.item);
            *is_executable = matches!(before, Some(Item::File { is_executable: true, .. }));
        }
        // An mtime later than the ctime was set explicitly, for example by a restore tool.
        let is_doubtful = |trusted_after: &i64| *modified <= *trusted_after || *modified > stamp.changed;
        let stays = !self.state.unwatched.get(path).is_some_and(is_doubtful) || self.keep_unwatched(path, item, known);
        if stays {
            self.observe(path, item, &known.pending);
        }
        stays
    }

    /// Treats the scanned file `found` as concurrent with the indexed item, which the user may never have seen. One of
    /// the two becomes a conflict copy. Returns whether `found` keeps the path.
    fn keep_unwatched(&mut self, path: &Path, found: Item, known: &Known<'_>) -> bool {
        let Some(indexed) = self.state.index.get(path).cloned() else { return true };
        let mut others = known.published.iter().filter_map(|index| index.get(path));
        let is_superseded = others.any(|other| other.version.supersedes(&indexed.version));
        let is_pending = known.pending.get(path).is_some_and(|change| change.item.is_like(found));
        if is_superseded || is_pending || indexed.item == Item::Deleted || indexed.content() == found.content() {
            return true;
        }
        let loser = found.min(indexed.item);
        let is_free = |name: &Path| self.state.index.get(name).is_none_or(|entry| entry.item == Item::Deleted);
        let names: Vec<Path> = conflict_names(path, loser.content()).filter(is_free).take(RESCUE_ATTEMPTS).collect();
        if loser == found {
            // The next scan picks up the conflict copy as a new file.
            match names.into_iter().find(|name| self.folder.rename(Place::Folder(path), Place::Folder(name)).is_ok()) {
                Some(name) => {
                    self.report.conflicts.push(name);
                    self.state.stamps.remove(path);
                    self.absent.insert(path.clone());
                }
                None => {
                    self.report.problems.push((path.clone(), "cannot rename it to a conflict copy".into()));
                    self.skipped.insert(path.clone());
                }
            }
            return false;
        }
        // Restore the indexed file as the conflict copy. Both index entries are saved together.
        let is_vacant =
            |name: &Path| !self.skipped.contains(name) && self.folder.read(Place::Folder(name)) == Ok(Item::Deleted);
        let Some(name) = names.into_iter().find(is_vacant) else {
            self.skipped.insert(path.clone());
            return false;
        };
        let version = self.state.index.get(&name).map_or_else(Version::default, |entry| entry.version.clone());
        let copy = self.new_entry(version, loser);
        self.state.index.insert(name.clone(), copy);
        self.state.unwatched.insert(name.clone(), i64::MAX);
        self.report.conflicts.push(name.clone());
        self.absent.insert(name);
        true
    }

    /// Updates the index with the item found at `path`. It counts as a user edit unless it matches a `pending` change.
    fn observe(&mut self, path: &Path, item: Item, pending: &Index) {
        self.is_dirty |= self.state.stamps.remove(path).is_some() | self.state.unwatched.remove(path).is_some();
        let known = self.state.index.get(path);
        if known.is_some_and(|known| known.item.is_like(item)) {
            return;
        }
        let entry = match pending.get(path).filter(|change| change.item.is_like(item)) {
            Some(change) => change.clone(),
            None => {
                self.report.local += 1;
                self.new_entry(known.map(|known| known.version.clone()).unwrap_or_default(), item)
            }
        };
        self.state.index.insert(path.clone(), entry);
        self.state.held.remove(path);
        self.is_dirty = true;
    }
}
