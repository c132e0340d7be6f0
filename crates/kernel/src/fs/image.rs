//! The contents of a file system at one time, and the changes between two.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use rumormill_core::Bytes;
use serde::{Deserialize, Serialize};

use super::{Attributes, FileTime, FileType, Inode, Node, Owner, ROOT, TMP};

/// The space that a node takes besides its contents, as on ext4.
const INODE_BYTES: u64 = 256;

/// A directory and a name in it.
pub(crate) type Entry = (Node, Vec<u8>);

/// Journals hold the index of a variant, so new ones go at the end.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) enum Change {
    /// Links, removes or renames a node.
    Entries {
        node: Node,
        is_directory: bool,
        removed: Option<Entry>,
        added: Option<Entry>,
    },
    Write(Node, usize, Bytes),
    Resize(Node, usize),
    Attributes(Node, Box<Attributes>),
    Allocate(Node, Range<usize>),
    Punch(Node, Range<usize>),
}

impl Change {
    /// Returns the node that it is about.
    pub fn subject(&self) -> Node {
        match self {
            Self::Entries { node, .. }
            | Self::Write(node, ..)
            | Self::Resize(node, _)
            | Self::Attributes(node, _)
            | Self::Allocate(node, _)
            | Self::Punch(node, _) => *node,
        }
    }

    /// Returns the file or the directories whose `fsync` covers it.
    pub fn nodes(&self) -> impl Iterator<Item = Node> {
        let nodes = match self {
            Self::Entries { removed, added, .. } => [removed, added].map(|entry| entry.as_ref().map(|entry| entry.0)),
            _ => [Some(self.subject()), None],
        };
        nodes.into_iter().flatten()
    }
}

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct InodeTable {
    /// Copies of the table share each inode until one of them changes it.
    inodes: BTreeMap<Node, Arc<Inode>>,
    /// The sum of what the contents have allocated.
    allocated_bytes: u64,
}

impl InodeTable {
    pub fn new(owner: Owner) -> Self {
        let mut image = Self { inodes: BTreeMap::new(), allocated_bytes: 0 };
        image.insert(ROOT, Inode { links: 1, ..Inode::plain(true, owner, 0) });
        image.insert(TMP, Inode::new(FileType::Directory, 0o1777, Owner::ROOT, 0));
        image.link(&(ROOT, b"tmp".into()), TMP);
        image
    }

    pub fn get(&self, node: Node) -> Option<&Inode> {
        self.inodes.get(&node).map(Arc::as_ref)
    }

    pub fn nodes(&self) -> Vec<Node> {
        self.inodes.keys().copied().collect()
    }

    pub fn len(&self) -> usize {
        self.inodes.len()
    }

    pub fn bytes(&self) -> u64 {
        self.allocated_bytes + self.len() as u64 * INODE_BYTES
    }

    pub fn insert(&mut self, node: Node, inode: Inode) {
        self.free(node);
        self.allocated_bytes += inode.contents.allocated_bytes();
        self.inodes.insert(node, inode.into());
    }

    pub fn free(&mut self, node: Node) {
        self.allocated_bytes -= self.inodes.remove(&node).map_or(0, |inode| inode.contents.allocated_bytes());
    }

    /// Frees the nodes without a name, apart from those that are still needed.
    pub fn free_unlinked(&mut self, is_needed: impl Fn(Node) -> bool) {
        for (_, inode) in self.inodes.extract_if(.., |node, inode| inode.links == 0 && !is_needed(*node)) {
            self.allocated_bytes -= inode.contents.allocated_bytes();
        }
    }

    /// Changes a node, unless it has been freed.
    pub fn update<T>(&mut self, node: Node, change: impl FnOnce(&mut Inode) -> T) -> Option<T> {
        let inode = Arc::make_mut(self.inodes.get_mut(&node)?);
        self.allocated_bytes -= inode.contents.allocated_bytes();
        let result = change(inode);
        self.allocated_bytes += inode.contents.allocated_bytes();
        Some(result)
    }

    pub fn apply(&mut self, change: &Change, time: FileTime) {
        if let Change::Entries { node, removed, added, .. } = change {
            if let Some(entry) = removed {
                self.unlink(entry);
            }
            if let Some(entry) = added {
                self.link(entry, *node);
            }
        }
        for node in change.nodes() {
            self.update(node, |inode| inode.touch(time));
        }
        self.update(change.subject(), |inode| match change {
            Change::Entries { .. } => inode.attributes.changed = time,
            Change::Write(_, offset, data) => inode.contents.write(*offset, data),
            Change::Resize(_, size) => inode.contents.resize(*size),
            Change::Attributes(_, attributes) => inode.attributes.clone_from(attributes),
            Change::Allocate(_, range) => inode.contents.allocate(range),
            Change::Punch(_, range) => inode.contents.punch(range),
        });
    }

    /// Gives a node a name, which it takes from any other.
    pub fn link(&mut self, entry: &Entry, node: Node) {
        self.unlink(entry);
        let is_directory = self.update(node, |inode| {
            inode.links += 1;
            inode.entry.clone_from(entry);
            inode.is_directory()
        });
        self.update(entry.0, |directory| {
            directory.entries.insert(entry.1.clone(), node);
            directory.subdirectories += u32::from(is_directory == Some(true));
        });
    }

    fn unlink(&mut self, (directory, name): &Entry) {
        let Some(node) = self.update(*directory, |directory| directory.entries.remove(name)).flatten() else { return };
        let is_directory = self.update(node, |inode| {
            inode.links -= 1;
            inode.is_directory()
        });
        self.update(*directory, |directory| directory.subdirectories -= u32::from(is_directory == Some(true)));
    }
}
