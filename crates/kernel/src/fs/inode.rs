//! What a file system stores of one file, directory or other node: see inode(7).

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::{Contents, Entry, Node, ROOT};

/// Nanoseconds since the run's start. A program can set any time, also an earlier one.
pub(crate) type FileTime = i128;

/// The type of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "inode(7) describes them")]
pub enum FileType {
    Regular,
    Directory,
    SymbolicLink,
    Fifo,
    Socket,
    Device,
}

/// Who owns a node, or acts as a process.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Owner {
    /// The user's id.
    pub user: u32,
    /// The group's id.
    pub group: u32,
}

impl Owner {
    /// The superuser.
    pub const ROOT: Self = Self { user: 0, group: 0 };
    /// The ordinary user.
    pub const USER: Self = Self { user: 1000, group: 1000 };
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Attributes {
    /// The permissions, with the set-ID and sticky bits.
    pub mode: u32,
    pub owner: Owner,
    /// Reading does not change it, as with the mount option `noatime`.
    pub accessed: FileTime,
    pub modified: FileTime,
    pub changed: FileTime,
    pub born: FileTime,
    /// The values of xattr(7), by name.
    pub extended: BTreeMap<Vec<u8>, Vec<u8>>,
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Inode {
    pub kind: FileType,
    pub attributes: Attributes,
    /// The number of entries that name it.
    pub links: u32,
    /// The entry that it was last given. For a directory that is its only one.
    pub entry: Entry,
    /// The bytes of a file, or the target of a symbolic link.
    pub contents: Contents,
    pub entries: BTreeMap<Vec<u8>, Node>,
    pub subdirectories: u32,
    /// The path in the lower layer that has a file's contents, or a directory's further entries.
    pub origin: Option<Vec<u8>>,
    /// The entries of `origin` that have been copied up, and so no longer show through.
    pub hidden: BTreeSet<Vec<u8>>,
    /// Whether it is only in memory, as on a tmpfs.
    pub is_volatile: bool,
}

impl Inode {
    pub const FREED: &Self = &Self::new(FileType::Regular, 0, Owner::ROOT, 0);

    pub const fn new(kind: FileType, mode: u32, owner: Owner, time: FileTime) -> Self {
        Self {
            kind,
            attributes: Attributes {
                mode,
                owner,
                accessed: time,
                modified: time,
                changed: time,
                born: time,
                extended: BTreeMap::new(),
            },
            links: 0,
            entry: (ROOT, Vec::new()),
            contents: Contents::hole(0),
            entries: BTreeMap::new(),
            subdirectories: 0,
            origin: None,
            hidden: BTreeSet::new(),
            is_volatile: false,
        }
    }

    /// Returns a file or a directory with the permissions that the usual umask gives.
    pub const fn plain(is_directory: bool, owner: Owner, time: FileTime) -> Self {
        if is_directory {
            Self::new(FileType::Directory, 0o755, owner, time)
        } else {
            Self::new(FileType::Regular, 0o644, owner, time)
        }
    }

    /// Sets the target of a symbolic link.
    pub fn pointing_to(mut self, target: &[u8]) -> Self {
        self.contents.write(0, target);
        self
    }

    pub fn target(&self) -> Vec<u8> {
        self.contents.read(0, usize::MAX)
    }

    pub fn is_directory(&self) -> bool {
        self.kind == FileType::Directory
    }

    pub fn parent(&self) -> Node {
        self.entry.0
    }

    pub fn name(&self) -> &[u8] {
        &self.entry.1
    }

    pub fn touch(&mut self, time: FileTime) {
        self.attributes.modified = time;
        self.attributes.changed = time;
    }
}
