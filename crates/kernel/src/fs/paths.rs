//! The calls by path for code without a kernel. They see only the host's own layer, and no symbolic link or permission.

use libc::{EEXIST, EINVAL, EISDIR, ENAMETOOLONG, ENOENT, ENOTDIR, EPERM};

use super::{Entry, FileSystem, Inode, NAME_MAX, NoLower, Node, ROOT};
use crate::Errno;

/// The result of resolving a path whose last component may be missing.
struct Found {
    entry: Entry,
    node: Option<Node>,
    /// Whether the path ends with a slash.
    needs_directory: bool,
}

#[allow(missing_docs, reason = "the methods without comments are the system calls of the same names")]
impl FileSystem {
    fn find(&self, start: Node, path: &[u8]) -> Result<Found, Errno> {
        let mut node = Some(if *path.first().ok_or(ENOENT)? == b'/' { ROOT } else { start });
        let mut entry = (ROOT, &b"."[..]);
        for name in path.split(|byte| *byte == b'/').filter(|name| !name.is_empty()) {
            let directory = node.ok_or(ENOENT)?;
            let entries = self.entries(directory)?;
            node = match name {
                b"." => Some(directory),
                b".." => Some(self.inode(directory).parent()),
                _ if name.len() > NAME_MAX => return Err(ENAMETOOLONG),
                _ => entries.get(name).copied(),
            };
            entry = (directory, name);
        }
        Ok(Found { entry: (entry.0, entry.1.into()), node, needs_directory: path.ends_with(b"/") })
    }

    /// Returns the node at a path, which is relative to `start` unless it is absolute.
    pub fn lookup(&self, start: Node, path: &[u8]) -> Result<Node, Errno> {
        let Found { node, needs_directory, .. } = self.find(start, path)?;
        node.ok_or(ENOENT).and_then(|node| if needs_directory { self.entries(node).map(|_| node) } else { Ok(node) })
    }

    /// Creates an empty file or directory.
    pub fn create(&mut self, start: Node, path: &[u8], is_directory: bool) -> Result<Node, Errno> {
        match self.find(start, path)? {
            Found { needs_directory: true, .. } if !is_directory => Err(EISDIR),
            Found { node: Some(_), .. } => Err(EEXIST),
            Found { entry, .. } => Ok(self.add(entry, Inode::plain(is_directory, self.owner, self.now.into()))),
        }
    }

    pub fn link(&mut self, node: Node, start: Node, path: &[u8]) -> Result<(), Errno> {
        let Found { entry, node: None, .. } = self.find(start, path)? else { return Err(EEXIST) };
        self.contents(node).or(Err(EPERM))?;
        self.add_link(node, entry);
        Ok(())
    }

    /// `unlink`, or `rmdir` if `is_directory`.
    pub fn remove(&mut self, start: Node, path: &[u8], is_directory: bool) -> Result<(), Errno> {
        let node = self.lookup(start, path)?;
        let entry = self.find(start, path)?.entry;
        self.check_removal(&mut NoLower, node, is_directory)?;
        if entry.1 == b"." {
            return Err(EINVAL);
        }
        self.remove_entry(node, entry);
        Ok(())
    }

    pub fn rename(&mut self, from: (Node, &[u8]), to: (Node, &[u8])) -> Result<(), Errno> {
        let source = self.find(from.0, from.1)?;
        let target = self.find(to.0, to.1)?;
        let node = self.lookup(from.0, from.1)?;
        let is_directory = self.inode(node).is_directory();
        if target.needs_directory && !is_directory {
            return Err(ENOTDIR);
        }
        self.check_move(node, &source.entry, &target.entry, target.node)?;
        match target.node {
            Some(old) if old == node => return Ok(()),
            Some(old) => self.check_removal(&mut NoLower, old, is_directory)?,
            None => {}
        }
        self.move_entry(node, source.entry, target.entry, target.node);
        Ok(())
    }
}
