//! The contents of a file system at one time, and the changes between two.

use std::collections::BTreeMap;

use rumormill_core::Bytes;
use serde::{Deserialize, Serialize};

use super::{Node, ROOT, TMP};

/// A directory and a name in it.
pub(super) type Entry = (Node, Vec<u8>);

#[derive(Serialize, Deserialize)]
pub(super) enum Change {
    /// Creates, links, removes or renames a node.
    Entries {
        node: Node,
        is_directory: bool,
        removed: Option<Entry>,
        added: Option<Entry>,
    },
    Write(Node, usize, Bytes),
    Resize(Node, usize),
}

impl Change {
    /// Returns the file or the directories that it changes.
    pub fn nodes(&self) -> impl Iterator<Item = Node> {
        let nodes = match self {
            Self::Entries { removed, added, .. } => [removed, added].map(|entry| entry.as_ref().map(|entry| entry.0)),
            Self::Write(file, ..) | Self::Resize(file, _) => [Some(*file), None],
        };
        nodes.into_iter().flatten()
    }
}

/// The bytes of a file. The zeros after the last write take no memory, since databases allocate much in advance.
#[derive(Clone, Default)]
pub struct Contents {
    written: Vec<u8>,
    size: usize,
}

impl Contents {
    pub(super) const EMPTY: &Self = &Self { written: Vec::new(), size: 0 };

    /// Returns the number of bytes.
    #[must_use]
    pub fn size(&self) -> usize {
        self.size
    }

    /// Returns up to `length` bytes from `start` on.
    #[must_use]
    pub fn read(&self, start: usize, length: usize) -> Vec<u8> {
        let length = length.min(self.size.saturating_sub(start));
        let written = self.written.get(start..).unwrap_or_default();
        let mut bytes = written[..length.min(written.len())].to_vec();
        bytes.resize(length, 0);
        bytes
    }

    fn resize(&mut self, size: usize) {
        self.written.truncate(size);
        self.size = size;
    }
}

#[derive(Clone)]
pub(super) struct Image {
    /// A file that is missing here is empty.
    pub files: BTreeMap<Node, Contents>,
    pub directories: BTreeMap<Node, BTreeMap<Vec<u8>, Node>>,
    parents: BTreeMap<Node, Node>,
}

impl Default for Image {
    fn default() -> Self {
        let directories = [(ROOT, [(b"tmp".into(), TMP)].into()), (TMP, BTreeMap::new())].into();
        Self { files: BTreeMap::new(), directories, parents: [(TMP, ROOT)].into() }
    }
}

impl Image {
    pub fn apply(&mut self, change: &Change) {
        match change {
            Change::Write(file, offset, data) => self.write(*file, *offset, data),
            Change::Resize(file, length) => self.files.entry(*file).or_default().resize(*length),
            Change::Entries { node, is_directory, removed, added } => {
                if let Some((directory, name)) = removed {
                    self.directories.entry(*directory).or_default().remove(name);
                }
                let Some((directory, name)) = added else { return };
                self.directories.entry(*directory).or_default().insert(name.clone(), *node);
                if *is_directory {
                    self.directories.entry(*node).or_default();
                    self.parents.insert(*node, *directory);
                }
            }
        }
    }

    pub fn write(&mut self, file: Node, offset: usize, data: &[u8]) {
        let Contents { written, size } = self.files.entry(file).or_default();
        written.resize(written.len().max(offset + data.len()), 0);
        written[offset..offset + data.len()].copy_from_slice(data);
        *size = written.len().max(*size);
    }

    pub fn parent(&self, directory: Node) -> Node {
        self.parents.get(&directory).copied().unwrap_or(ROOT)
    }

    /// Returns a directory and those above it. The count is bounded, because lost renames can leave a cycle.
    pub fn ancestors(&self, directory: Node) -> impl Iterator<Item = Node> {
        std::iter::successors(Some(directory), |it| self.parents.get(it).copied()).take(self.parents.len() + 1)
    }
}
