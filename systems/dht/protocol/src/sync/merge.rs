//! The second step of a sync round: decides what the folder should contain, given the indexes of all devices.

use std::collections::{BTreeMap, BTreeSet};

use super::index::{ancestors, conflict_names};
use super::{Entry, Index, Item, MassDeletion, Path, Round, Version, is_valid};

/// A pending update to the index entry of one path.
pub(super) struct Change {
    pub entry: Entry,
    /// Whether the entry is a conflict copy.
    pub is_copy: bool,
    /// The conflict copies that must exist before this change is applied.
    pub copies: Vec<Path>,
}

pub(super) type Changes = BTreeMap<Path, Change>;

impl Change {
    const fn to(entry: Entry) -> Self {
        Self { entry, is_copy: false, copies: Vec::new() }
    }
}

impl Round<'_> {
    pub(super) fn merge(&mut self, indexes: &[&Index], on_mass_deletion: MassDeletion) -> Changes {
        let mut changes = Changes::new();
        let is_restored =
            |path: &&Path| on_mass_deletion == MassDeletion::Restore || self.state.unwatched.contains_key(*path);
        let restored = self.absent.iter().filter(is_restored).filter_map(|path| self.state.index.get_key_value(path));
        changes.extend(restored.map(|(path, entry)| (path.clone(), Change::to(entry.clone()))));
        let is_news = |(path, entry): &(&Path, &Entry)| {
            self.state.index.get(*path).is_none_or(|own| own != *entry && !own.version.supersedes(&entry.version))
        };
        let paths: BTreeSet<&Path> = indexes.iter().copied().flatten().filter(is_news).map(|(path, _)| path).collect();
        let mut losers = Vec::new();
        for path in paths {
            if is_valid(path) {
                losers.extend(self.resolve(path, indexes, &mut changes).into_iter().map(|item| (path.clone(), item)));
            } else {
                self.report.problems.push((path.clone(), "another device has published this invalid path".into()));
            }
        }
        // A path's ancestors must be directories, even if they were deleted or replaced concurrently.
        let paths = self.state.index.keys().filter(|path| !self.absent.contains(*path)).chain(changes.keys());
        let live = paths.filter(|path| self.wanted(path, &changes).is_some_and(|entry| entry.item != Item::Deleted));
        for directory in live
            .flat_map(|path| ancestors(path))
            .collect::<BTreeSet<_>>()
            .into_iter()
            .map(Vec::from)
            .collect::<Vec<_>>()
        {
            let entry = match self.wanted(&directory, &changes).cloned() {
                _ if self.is_excluded(&directory, Item::Directory) => continue,
                Some(entry) if entry.item == Item::Directory && self.absent.contains(&directory) => entry,
                Some(entry) if entry.item == Item::Directory => continue,
                Some(Entry { version, item }) => {
                    losers.extend(item.content().map(|_| (directory.clone(), item)));
                    self.new_entry(version, Item::Directory)
                }
                None => self.new_entry(Version::default(), Item::Directory),
            };
            changes.insert(directory, Change::to(entry));
        }
        losers.into_iter().for_each(|(path, file)| self.add_copy(&path, file, &mut changes));
        changes
    }

    pub(super) fn wanted<'a>(&'a self, path: &[u8], changes: &'a Changes) -> Option<&'a Entry> {
        changes.get(path).map(|change| &change.entry).or_else(|| self.state.index.get(path))
    }

    /// Picks the winner among a path's concurrent entries. Returns the losing files.
    fn resolve(&mut self, path: &Path, indexes: &[&Index], changes: &mut Changes) -> Vec<Item> {
        let own = self.state.index.get(path).cloned();
        let all: Vec<&Entry> = indexes.iter().filter_map(|index| index.get(path)).chain(&own).collect();
        let latest = all.iter().filter(|entry| !all.iter().any(|other| other.version.supersedes(&entry.version)));
        let item = latest.clone().map(|entry| entry.item).fold(Item::Deleted, Ord::max);
        if self.is_excluded(path, item) || own.as_ref().is_some_and(|own| self.is_excluded(path, own.item)) {
            return Vec::new();
        }
        let version = latest.clone().fold(Version::default(), |joined, entry| joined.join(&entry.version));
        let losers = latest.filter(|entry| entry.content().is_some_and(|content| Some(content) != item.content()));
        // If a losing entry already has the merged version, increment the winner's version. Otherwise every round would
        // create another conflict copy.
        let is_tied = losers.clone().any(|loser| loser.version == version);
        let entry = if is_tied { self.new_entry(version, item) } else { Entry { version, item } };
        if own.as_ref() != Some(&entry) {
            changes.insert(path.clone(), Change::to(entry));
        }
        losers.map(|loser| loser.item).collect()
    }

    /// Adds a change that saves the losing file of a conflict as a conflict copy.
    fn add_copy(&mut self, path: &Path, file: Item, changes: &mut Changes) {
        for name in conflict_names(path, file.content()) {
            let Entry { version, item } = self
                .wanted(&name, changes)
                .cloned()
                .unwrap_or(Entry { version: Version::default(), item: Item::Deleted });
            let exists = item.content() == file.content() && !self.absent.contains(&name);
            if item == Item::Deleted && !self.skipped.contains(&name) {
                changes.insert(name.clone(), Change::to(self.new_entry(version, file)));
            } else if !exists {
                continue;
            }
            if let Some(copy) = changes.get_mut(&name) {
                copy.is_copy = true;
                changes.entry(path.clone()).and_modify(|original| original.copies.push(name));
            }
            return;
        }
    }
}
