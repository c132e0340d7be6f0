//! The names in an image, and how paths and links lead through them.

use std::collections::{BTreeMap, HashMap};
use std::path::PathBuf;

/// Linux's `MAXSYMLINKS`: a path that takes more links is a loop.
const MAX_LINKS: usize = 40;

/// A file, folder or symbolic link.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    /// What it is.
    pub kind: Kind,
    /// The permissions, up to `0o7777`.
    pub mode: u32,
    /// The owner's number.
    pub user: u32,
    /// The group's number.
    pub group: u32,
    /// Seconds since 1970.
    pub modified: i64,
}

/// What an [`Entry`] is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Kind {
    /// A folder.
    Directory,
    /// A symbolic link, with its target as written.
    Link(Vec<u8>),
    /// A regular file.
    File {
        /// Its length in bytes.
        size: u64,
        /// The canonical path of a real file in the cache, which its owner can read and execute.
        contents: PathBuf,
    },
}

/// A named pipe.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Fifo {
    /// Its absolute path, without links.
    pub path: Vec<u8>,
    /// The permissions, up to `0o7777`.
    pub mode: u32,
    /// The owner's number.
    pub user: u32,
    /// The group's number.
    pub group: u32,
}

pub(crate) struct Tree {
    pub root: Entry,
    /// The entries of each folder, by its path without a final slash. The root's is thus empty.
    pub folders: HashMap<Vec<u8>, BTreeMap<Vec<u8>, Entry>>,
}

impl Tree {
    pub fn entry(&self, path: &[u8]) -> Option<&Entry> {
        if path == b"/" {
            return Some(&self.root);
        }
        let (folder, name) = split(path.starts_with(b"/").then_some(path)?);
        self.folders.get(folder)?.get(name)
    }

    /// Follows all links. The result has no final slash, like the keys of `folders`.
    pub fn resolve(&self, path: &[u8]) -> Option<Vec<u8>> {
        let mut resolved = Vec::with_capacity(path.len());
        let mut pending: Vec<&[u8]> = names(path).rev().collect();
        let mut links_left = MAX_LINKS;
        while let Some(name) = pending.pop() {
            if name == b".." {
                resolved.truncate(split(&resolved).0.len());
                continue;
            }
            let entry = self.folders.get(&resolved).and_then(|folder| folder.get(name));
            if let Some(Entry { kind: Kind::Link(target), .. }) = entry {
                links_left = links_left.checked_sub(1)?;
                if target.starts_with(b"/") {
                    resolved.clear();
                }
                pending.extend(names(target).rev());
            } else {
                resolved.push(b'/');
                resolved.extend(name);
            }
        }
        Some(resolved)
    }
}

/// The steps of a path, without those that stay in place.
pub(crate) fn names(path: &[u8]) -> impl DoubleEndedIterator<Item = &[u8]> {
    path.split(|&byte| byte == b'/').filter(|name| !matches!(*name, b"" | b"."))
}

/// What precedes the last slash, and what follows it.
pub(crate) fn split(path: &[u8]) -> (&[u8], &[u8]) {
    match path.iter().rposition(|&byte| byte == b'/') {
        Some(slash) => (&path[..slash], &path[slash + 1..]),
        None => (b"", path),
    }
}
