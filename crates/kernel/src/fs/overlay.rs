//! Shows a read-only layer beneath the host's own, and copies a node up before its first change, as overlayfs does.

use std::collections::BTreeMap;

use libc::{EBUSY, EINVAL, EISDIR, ENOENT, ENOTDIR, ENOTEMPTY};
use rumormill_core::behaviour::Behaviour;
use rumormill_core::coverage::hash;
use xxhash_rust::xxh3::xxh3_64;

use super::journal::Event;
use super::{Contents, Entry, FileSystem, FileTime, FileType, Inode, Node, Owner, ROOT};
use crate::{EPOCH, Errno};

/// The numbers of lower nodes are from here to twice this, which JavaScript's numbers still hold exactly.
const FIRST_LOWER_NODE: Node = 1 << 52;

/// The lower layer. Its paths are absolute, and have no symbolic link before their last name.
#[allow(clippy::missing_errors_doc, reason = "the errors are those of the real calls")]
pub trait Lower {
    /// Describes a regular file, a directory or a symbolic link, with the owner that it has for a host whose user is root.
    /// Anything else does not exist.
    fn describe(&mut self, path: &[u8]) -> Result<(LowerFile, Owner), Errno>;

    /// Returns the entries of a directory, in any order.
    fn list(&mut self, path: &[u8]) -> Result<Vec<(Vec<u8>, FileType)>, Errno>;

    /// Returns `length` bytes of a file, or fewer at its end.
    fn read(&mut self, path: &[u8], offset: usize, length: usize) -> Result<Vec<u8>, Errno>;

    /// Whether the dynamic loader of a program must come from this layer, and not from the real root.
    fn has_own_loaders(&self) -> bool {
        false
    }

    /// Returns the path under which a program is started, if that is not the one by which it was found.
    fn start_of(&self, _program: &[u8]) -> Option<Vec<u8>> {
        None
    }
}

/// A node of the lower layer. It has nothing that depends on when or by whom the node was installed.
#[derive(Clone, Hash)]
pub enum LowerFile {
    /// A regular file.
    Regular {
        /// The permissions.
        mode: u32,
        /// The number of bytes.
        size: usize,
        /// When it was written, in nanoseconds since 1970. Python and Java compare that with their caches.
        modified: i128,
    },
    /// A directory, with its permissions.
    Directory(u32),
    /// A symbolic link, with its target.
    SymbolicLink(Vec<u8>),
}

/// `S_IFIFO` of inode(7).
const FIFO_BIT: u32 = 0o1_0000;

impl LowerFile {
    /// Returns a FIFO with these permissions. That is an empty file whose mode also has its type.
    #[must_use]
    pub const fn fifo(mode: u32) -> Self {
        Self::Regular { mode: mode | FIFO_BIT, size: 0, modified: 0 }
    }

    pub(super) fn inode(&self, path: &[u8], owner: Owner) -> Inode {
        let origin = Some(path.into());
        match *self {
            Self::Regular { mode, .. } if mode & FIFO_BIT != 0 => {
                Inode::new(FileType::Fifo, mode & !FIFO_BIT, owner, 0)
            }
            Self::Regular { mode, size, modified } => Inode {
                contents: Contents::hole(size),
                origin,
                ..Inode::new(FileType::Regular, mode, owner, modified - FileTime::from(EPOCH))
            },
            Self::Directory(mode) => Inode { origin, ..Inode::new(FileType::Directory, mode, owner, 0) },
            Self::SymbolicLink(ref target) => Inode::new(FileType::SymbolicLink, 0o777, owner, 0).pointing_to(target),
        }
    }

    /// Returns its type.
    #[must_use]
    pub fn kind(&self) -> FileType {
        match self {
            Self::Regular { mode, .. } if mode & FIFO_BIT != 0 => FileType::Fifo,
            Self::Regular { .. } => FileType::Regular,
            Self::Directory(_) => FileType::Directory,
            Self::SymbolicLink(_) => FileType::SymbolicLink,
        }
    }
}

/// An empty lower layer.
pub(crate) struct NoLower;

impl Lower for NoLower {
    fn describe(&mut self, _: &[u8]) -> Result<(LowerFile, Owner), Errno> {
        Err(ENOENT)
    }

    fn list(&mut self, _: &[u8]) -> Result<Vec<(Vec<u8>, FileType)>, Errno> {
        Err(ENOENT)
    }

    fn read(&mut self, _: &[u8], _: usize, _: usize) -> Result<Vec<u8>, Errno> {
        Err(ENOENT)
    }
}

pub(super) fn join(directory: &[u8], name: &[u8]) -> Vec<u8> {
    [directory.strip_suffix(b"/").unwrap_or(directory), b"/", name].concat()
}

impl FileSystem {
    /// Returns the number of a lower node. It depends only on the path, so it is the same in each life of the host.
    pub(super) fn node_at(&self, path: &[u8]) -> Node {
        // `hash` often collides for paths that differ in two neighbouring bytes, and a collision swaps two files.
        let is_distinct = self.behaviours().has(Behaviour::DistinctInodes);
        let number = if is_distinct { xxh3_64(path) } else { hash(path) };
        FIRST_LOWER_NODE + number % FIRST_LOWER_NODE
    }

    /// Lets the lower layer show through a directory that the host starts with.
    pub(crate) fn merge(&mut self, path: &str) {
        self.prepare(path, |inode| {
            inode.origin = Some(path.into());
            inode.hidden.extend(inode.entries.keys().cloned());
        });
    }

    /// Changes a node that the host starts with, before the journal is loaded.
    pub(crate) fn prepare(&mut self, path: &str, change: impl Fn(&mut Inode)) {
        if let Ok(node) = self.lookup(ROOT, path.as_bytes()) {
            for image in self.both_images() {
                image.update(node, &change);
            }
        }
    }

    /// Looks a name up in both layers of a directory.
    pub(crate) fn child(&mut self, lower: &mut dyn Lower, directory: Node, name: &[u8]) -> Result<Option<Node>, Errno> {
        let mounted = self.enter_mount(directory, name);
        let parent = self.inode(directory);
        let path = match (mounted, parent.entries.get(name), &parent.origin) {
            (Some((_, node)), ..) if self.known(node).is_some() => return Ok(Some(node)),
            (Some((path, _)), ..) => path,
            (None, Some(node), _) => return Ok(Some(*node)),
            (None, None, Some(origin)) if !parent.hidden.contains(name) => join(origin, name),
            (None, None, _) => return Ok(None),
        };
        let node = self.node_at(&path);
        if self.lower.contains_key(&node) {
            return Ok(Some(node));
        }
        let (file, owner) = match lower.describe(&path) {
            Err(ENOENT) => return Ok(None),
            result => result?,
        };
        // The ordinary user owns everything, so that a server can use its package's folders without any privilege.
        let owner = if self.owner == Owner::ROOT { owner } else { self.owner };
        let inode = file.inode(&path, owner);
        let is_volatile = parent.is_volatile;
        self.lower.insert(node, Inode { links: 1, entry: (directory, name.into()), is_volatile, ..inode });
        Ok(Some(node))
    }

    /// Returns the entries of both layers of a directory, without `.` and `..`.
    pub(crate) fn list(&self, lower: &mut dyn Lower, directory: Node) -> BTreeMap<Vec<u8>, (Node, FileType)> {
        let inode = self.inode(directory);
        let mut entries = BTreeMap::new();
        if let Some(origin) = &inode.origin {
            for (name, kind) in lower.list(origin).unwrap_or_default() {
                if !inode.hidden.contains(&name) {
                    let node = self.node_at(&join(origin, &name));
                    entries.insert(name, (node, kind));
                }
            }
        }
        entries.extend(inode.entries.iter().map(|(name, node)| (name.clone(), (*node, self.inode(*node).kind))));
        for (mount, name, node) in self.mounts_in(directory) {
            entries.extend(lower.describe(&mount.path).map(|(file, _)| (name.into(), (node, file.kind()))));
        }
        entries
    }

    /// Reads from the layer that has a file's contents.
    pub(crate) fn read(
        &self,
        lower: &mut dyn Lower,
        file: Node,
        offset: usize,
        length: usize,
    ) -> Result<Vec<u8>, Errno> {
        let Inode { origin, contents, .. } = self.inode(file);
        match origin {
            Some(path) => lower.read(path, offset, length.min(contents.size().saturating_sub(offset))),
            None => Ok(contents.read(offset, length)),
        }
    }

    /// Moves a node and the directories above it to the host's own layer, without a file's contents.
    pub(super) fn copy_up(&mut self, node: Node) {
        if let Some(inode) = self.lower.get(&node).cloned() {
            self.copy_up(inode.parent());
            self.record(Event::CopyUp(node, inode.into()), &format!("take over {}", self.name(node)));
        }
    }

    /// Moves a file's contents to the host's own layer, which must precede a change of them.
    pub(crate) fn copy_contents(&mut self, lower: &mut dyn Lower, file: Node) -> Result<(), Errno> {
        if self.inode(file).origin.is_some() {
            let mut contents = Contents::default();
            contents.write(0, &self.read(lower, file, 0, usize::MAX)?);
            self.copy_up(file);
            self.record(Event::CopyContents(file, contents), &format!("copy {}", self.name(file)));
        }
        Ok(())
    }

    /// Checks that `rmdir` or, for a file, `unlink` can remove a node.
    pub(crate) fn check_removal(&self, lower: &mut dyn Lower, node: Node, as_directory: bool) -> Result<(), Errno> {
        match (self.inode(node).is_directory(), as_directory) {
            (true, false) => Err(EISDIR),
            (false, true) => Err(ENOTDIR),
            (true, true) if !self.list(lower, node).is_empty() => Err(ENOTEMPTY),
            _ => Ok(()),
        }
    }

    /// Checks that a rename leaves a tree: see the errors of rename(2).
    pub(crate) fn check_move(&self, node: Node, from: &Entry, to: &Entry, replaced: Option<Node>) -> Result<(), Errno> {
        let is_within = |inner: Node, outer: Node| self.ancestors(inner).any(|it| it == outer);
        if [from, to].iter().any(|(_, name)| matches!(&**name, b"." | b"..")) {
            Err(EBUSY)
        } else if is_within(to.0, node) {
            Err(EINVAL)
        } else if replaced.is_some_and(|replaced| is_within(from.0, replaced)) {
            Err(ENOTEMPTY)
        } else {
            Ok(())
        }
    }
}
