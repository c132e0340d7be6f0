//! Records what hosts do with the machine's files, so that a pack has no more than that.

use std::collections::BTreeMap;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rumormill_images::{Entry, Kind};
use rumormill_kernel::SECOND;
use rumormill_kernel::fs::LowerFile;

use super::{Item, Root, Tree, join};
use crate::deployment::places::Located;
use crate::lock;

/// The most that hosts have learned of a file.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Use {
    /// They have seen its name in its folder.
    Listed,
    /// They have asked for it by its name.
    Described,
    /// They have its contents.
    Read,
}

#[derive(Default)]
pub(super) struct Usage {
    /// The machine's files that have been looked up, by their paths in a host without an image.
    items: Tree,
    /// The use of files by their real paths, also through bind mounts.
    uses: BTreeMap<PathBuf, Use>,
}

impl Item {
    fn to_entry(&self) -> Option<Entry> {
        let (kind, mode, modified) = match &self.file {
            LowerFile::Directory(mode) => (Kind::Directory, *mode, 0),
            LowerFile::SymbolicLink(target) => (Kind::Link(target.clone()), 0o777, 0),
            &LowerFile::Regular { mode, size, modified } => {
                let contents = self.contents.as_ref()?.real_path()?;
                (Kind::File { size: size as u64, contents }, mode, (modified / i128::from(SECOND)) as i64)
            }
        };
        Some(Entry { kind, mode, user: self.owner.user, group: self.owner.group, modified })
    }
}

impl Root {
    /// Returns a copy that remembers which of the machine's files are used.
    pub fn recording(&self) -> Self {
        Self { usage: Some(Arc::default()), ..self.clone() }
    }

    /// Makes a container's root add to the record of the machine's. Returns whether there is one.
    pub fn share_record_of(&mut self, machine: &Self) -> bool {
        self.usage.clone_from(&machine.usage);
        self.usage.is_some()
    }

    pub(super) fn note(&self, real: Option<&Path>, how: Use) {
        if let (Some(usage), Some(real)) = (&self.usage, real) {
            let mut usage = lock(usage);
            let known = usage.uses.entry(real.into()).or_insert(how);
            *known = how.max(*known);
        }
    }

    pub(super) fn note_lookup(&self, path: &[u8], item: &Item) {
        if let Some(usage) = &self.usage {
            lock(usage).items.insert(path.into(), item.clone());
        }
    }

    /// Looks up what containers have used at and below `top`, which is the source of a bind mount.
    pub fn look_up_mounted(&self, top: &[u8]) {
        let (Some(usage), Some(Located::Real(real_top))) = (&self.usage, self.locate(top)) else { return };
        self.note(Some(&real_top), Use::Described);
        let used = Vec::from_iter(lock(usage).uses.keys().cloned());
        for within in used.iter().filter_map(|real| real.strip_prefix(&real_top).ok()) {
            let mut path = top.to_vec();
            for name in within {
                path = join(&path, name.as_bytes());
                self.describe(&path);
            }
        }
    }

    /// Returns the files that have been looked up, by their paths in a host.
    pub fn used_files(&self) -> BTreeMap<Vec<u8>, (Entry, Use)> {
        let mut files = BTreeMap::new();
        let Some(usage) = &self.usage else { return files };
        let usage = lock(usage);
        for (path, item) in &usage.items {
            let Some(entry) = item.to_entry() else { continue };
            let how = match &entry.kind {
                Kind::File { contents, .. } => usage.uses.get(contents).copied(),
                Kind::Directory | Kind::Link(_) => None,
            };
            files.insert(path.clone(), (entry, how.unwrap_or(Use::Described)));
        }
        files
    }
}
