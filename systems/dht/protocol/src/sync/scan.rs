//! The first step of a round: turns the differences between the folder and the index into new versions.

use std::collections::BTreeSet;

use super::{Entry, Found, Index, Item, MassDeletion, Path, Place, Round};

/// So many files can be deleted at once without confirmation, unless no file remains.
const DELETIONS_MAX: usize = 10;

impl Round<'_> {
    pub(super) fn scan(&mut self, on_mass_deletion: MassDeletion) -> Result<(), String> {
        let pending = std::mem::take(&mut self.state.pending);
        pending.iter().try_for_each(|(path, entry)| self.clear_slot(path, entry.item))?;
        self.is_dirty = !pending.is_empty();

        let files = self.state.index.values().filter_map(Entry::content).count();
        let (now, found) = self.folder.list()?;
        let mut new_contents = BTreeSet::new();
        for (path, &found) in &found {
            self.is_dirty |= self.state.held.remove(path);
            match found {
                Found::Skipped => _ = self.skipped.insert(path.clone()),
                Found::Directory => self.observe(path, Item::Directory, &pending),
                Found::File(stamp) if self.state.stamps.get(path) == Some(&stamp) && stamp.changed < now => {}
                Found::File(stamp) => match self.folder.read(Place::Folder(path)) {
                    Ok(item @ Item::File { .. }) => {
                        new_contents.extend(item.content());
                        self.observe(path, item, &pending);
                        // Another edit within the same tick of the clock would not change the stamp.
                        if stamp.changed < now {
                            self.state.stamps.insert(path.clone(), stamp);
                            self.is_dirty = true;
                        }
                    }
                    unread => {
                        self.skipped.insert(path.clone());
                        self.report.problems.extend(unread.err().map(|why| (path.clone(), why)));
                    }
                },
            }
        }

        let is_missing = |(path, entry): &(&Path, &Entry)| {
            entry.item != Item::Deleted && !found.contains_key(*path) && !self.is_excluded(path, entry.item)
        };
        let missing = self.state.index.iter().filter(is_missing).map(|(path, entry)| (path.clone(), entry.content()));
        let (interrupted, missing): (Vec<_>, Vec<_>) = missing.partition(|(path, _)| pending.contains_key(path));
        for (path, _) in interrupted {
            match pending[&path].item {
                Item::Deleted => self.observe(&path, Item::Deleted, &pending),
                _ => _ = self.absent.insert(path),
            }
        }

        // A file that has only moved is not lost.
        let fresh = missing.iter().filter(|(path, _)| !self.state.held.contains(path));
        let lost = fresh.filter_map(|(_, content)| *content).filter(|content| !new_contents.contains(content)).count();
        let is_empty = !found.values().any(|found| matches!(found, Found::File(_)));
        let is_mass_deletion = (2 * lost > files && lost > DELETIONS_MAX) || (lost > 0 && is_empty);
        for (path, _) in missing {
            if on_mass_deletion != MassDeletion::Confirm && (is_mass_deletion || self.state.held.contains(&path)) {
                self.is_dirty |= self.state.held.insert(path.clone());
                self.absent.insert(path);
            } else {
                self.observe(&path, Item::Deleted, &pending);
            }
        }
        Ok(())
    }

    /// Records what is at a path: what was there before, the result of an interrupted change, or an edit.
    fn observe(&mut self, path: &Path, item: Item, pending: &Index) {
        self.is_dirty |= self.state.stamps.remove(path).is_some();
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
