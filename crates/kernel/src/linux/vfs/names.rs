//! The calls that change the entries of directories.

use libc::{ENOTEMPTY, EXDEV, S_IFMT, S_ISGID, S_ISVTX};

use super::attributes::PERMISSION_BITS;
use super::open::UNNAMED;
use super::{Access, Follow, Place, Resolved};
use crate::fs::{Entry, FileType, Inode};
use crate::linux::context::lower_of;
use crate::linux::file::inotify::Changes;
use crate::linux::prelude::*;

impl Context<'_> {
    fn resolve_entry(&mut self, directory: Fd, path: Text) -> Result<Resolved> {
        self.resolve(directory, &self.read_path(path)?, Follow::Never)
    }

    /// Checks that the caller may change a directory's entries.
    pub(super) fn changeable_directory(&self, directory: &Place) -> Result<Node> {
        let node = directory.node().ok_or(EACCES)?;
        ensure(self.kernel.files.inode(node).links > 0, ENOENT)?;
        self.check_access(node, Access::W_OK | Access::X_OK)?;
        Ok(node)
    }

    /// inode(7): in a directory with the set-group-ID bit, a node gets that group, and a directory also the bit.
    pub(super) fn new_inode(&mut self, directory: Node, kind: FileType, mode: u32) -> Result<Inode> {
        self.check_space(1)?;
        let mut mode =
            if kind == FileType::SymbolicLink { mode } else { mode & PERMISSION_BITS & !self.process().umask };
        let mut owner = self.credentials().effective();
        let parent = &self.kernel.files.inode(directory).attributes;
        if parent.mode & S_ISGID != 0 {
            owner.group = parent.owner.group;
            mode |= if kind == FileType::Directory { S_ISGID } else { 0 };
        }
        Ok(Inode::new(kind, mode, owner, self.kernel.files.now.into()))
    }

    fn free_entry(&self, at: Resolved, is_for_directory: bool) -> Result<Entry> {
        ensure(at.place.is_none(), EEXIST)?;
        ensure(is_for_directory || !at.has_trailing_slash, ENOENT)?;
        Ok((self.changeable_directory(&at.directory)?, at.name))
    }

    /// Creates a node. `target` is that of a symbolic link, and otherwise empty.
    pub fn create(&mut self, at: Resolved, kind: FileType, mode: u32, target: &[u8]) -> Result<Node> {
        let entry = self.free_entry(at, kind == FileType::Directory)?;
        let inode = self.new_inode(entry.0, kind, mode)?.pointing_to(target);
        let node = self.kernel.files.add(entry.clone(), inode);
        self.kernel.announce_entry(&entry, Changes::IN_CREATE | self.kernel.directory_mark(node));
        Ok(node)
    }

    /// In a directory with the sticky bit, only the owner of the directory or of the node may remove an entry.
    fn check_unlinking(&self, directory: &Place, node: Node) -> Result {
        let directory = self.changeable_directory(directory)?;
        ensure(self.kernel.files.mount_root(node) != Some(node), EBUSY)?;
        let is_sticky = self.kernel.files.inode(directory).attributes.mode & S_ISVTX != 0;
        ensure(!is_sticky || self.owns(directory) || self.owns(node), EPERM)
    }

    fn check_same_device(&self, one: Node, other: Node) -> Result {
        let device = |node| (self.kernel.files.inode(node).is_volatile, self.kernel.files.mount_root(node));
        ensure(device(one) == device(other), EXDEV)
    }

    fn after_unlinking(&mut self, node: Node) {
        if !self.kernel.files.inode(node).is_directory() {
            self.kernel.announce_to_self(node, Changes::IN_ATTRIB);
        }
        self.kernel.free_if_unused(node);
    }
}

impl Resolved {
    fn node(&self) -> Result<Node> {
        Ok(self.place.as_ref().ok_or(ENOENT)?.node().ok_or(EACCES)?)
    }

    fn entry(&self) -> Result<Entry> {
        Ok((self.directory.node().ok_or(EACCES)?, self.name.clone()))
    }

    fn is_dots(&self) -> bool {
        matches!(&*self.name, b"." | b"..")
    }
}

pub fn sys_mkdir(cx: &mut Context<'_>, path: Text, mode: u32) -> Result {
    sys_mkdirat(cx, Fd::HERE, path, mode)
}

pub fn sys_mkdirat(cx: &mut Context<'_>, directory: Fd, path: Text, mode: u32) -> Result {
    let at = cx.resolve_entry(directory, path)?;
    cx.create(at, FileType::Directory, mode & (S_ISVTX | 0o777), b"").map(drop)
}

pub fn sys_mknod(cx: &mut Context<'_>, path: Text, mode: u32) -> Result {
    sys_mknodat(cx, Fd::HERE, path, mode)
}

pub fn sys_mknodat(cx: &mut Context<'_>, directory: Fd, path: Text, mode: u32) -> Result {
    let kind = match mode & S_IFMT {
        0 | libc::S_IFREG => FileType::Regular,
        libc::S_IFIFO => FileType::Fifo,
        libc::S_IFSOCK => FileType::Socket,
        libc::S_IFCHR | libc::S_IFBLK => return cx.decline("creating a device", EPERM),
        _ => return Err(EINVAL.into()),
    };
    let at = cx.resolve_entry(directory, path)?;
    cx.create(at, kind, mode, b"").map(drop)
}

pub fn sys_symlink(cx: &mut Context<'_>, target: Text, path: Text) -> Result {
    sys_symlinkat(cx, target, Fd::HERE, path)
}

pub fn sys_symlinkat(cx: &mut Context<'_>, target: Text, directory: Fd, path: Text) -> Result {
    let target = cx.read_path(target)?;
    ensure(!target.is_empty(), ENOENT)?;
    let at = cx.resolve_entry(directory, path)?;
    cx.create(at, FileType::SymbolicLink, 0o777, &target).map(drop)
}

pub fn sys_link(cx: &mut Context<'_>, from: Text, to: Text) -> Result {
    sys_linkat(cx, Fd::HERE, from, Fd::HERE, to, AtFlags::empty())
}

pub fn sys_linkat(
    cx: &mut Context<'_>,
    from_directory: Fd,
    from: Text,
    to_directory: Fd,
    to: Text,
    mut flags: AtFlags,
) -> Result {
    flags.set(AtFlags::AT_SYMLINK_NOFOLLOW, !flags.contains(AtFlags::AT_SYMLINK_FOLLOW));
    let source = cx.lookup(from_directory, from, flags)?;
    let target = cx.resolve_entry(to_directory, to)?;
    let entry = cx.free_entry(target, false)?;
    let node = source.node().ok_or(EXDEV)?;
    cx.check_same_device(node, entry.0)?;
    let inode = cx.kernel.files.inode(node);
    ensure(!inode.is_directory(), EPERM)?;
    ensure(inode.links > 0 || inode.name() == UNNAMED, ENOENT)?;
    cx.kernel.files.add_link(node, entry.clone());
    cx.kernel.announce_to_self(node, Changes::IN_ATTRIB);
    cx.kernel.announce_entry(&entry, Changes::IN_CREATE);
    Ok(())
}

pub fn sys_unlink(cx: &mut Context<'_>, path: Text) -> Result {
    sys_unlinkat(cx, Fd::HERE, path, AtFlags::empty())
}

pub fn sys_rmdir(cx: &mut Context<'_>, path: Text) -> Result {
    sys_unlinkat(cx, Fd::HERE, path, AtFlags::AT_REMOVEDIR)
}

pub fn sys_unlinkat(cx: &mut Context<'_>, directory: Fd, path: Text, flags: AtFlags) -> Result {
    ensure(AtFlags::AT_REMOVEDIR.contains(flags), EINVAL)?;
    let as_directory = !flags.is_empty();
    let at = cx.resolve_entry(directory, path)?;
    let node = at.node()?;
    if as_directory {
        ensure(!at.is_dots(), if at.name == b"." { EINVAL } else { ENOTEMPTY })?;
    } else if at.is_dots() || at.has_trailing_slash {
        return Err(if cx.kernel.files.inode(node).is_directory() { EISDIR } else { ENOTDIR }.into());
    }
    cx.check_unlinking(&at.directory, node)?;
    cx.kernel.files.check_removal(lower_of(cx.guest), node, as_directory)?;
    let change = Changes::IN_DELETE | cx.kernel.directory_mark(node);
    cx.kernel.files.remove_entry(node, at.entry()?);
    cx.after_unlinking(node);
    cx.kernel.announce_entry(&at.entry()?, change);
    Ok(())
}

flags! { RenameFlags, unknown: Some(EINVAL); RENAME_NOREPLACE, RENAME_EXCHANGE }

pub fn sys_rename(cx: &mut Context<'_>, from: Text, to: Text) -> Result {
    sys_renameat(cx, Fd::HERE, from, Fd::HERE, to)
}

pub fn sys_renameat(cx: &mut Context<'_>, from_directory: Fd, from: Text, to_directory: Fd, to: Text) -> Result {
    sys_renameat2(cx, from_directory, from, to_directory, to, RenameFlags::empty())
}

/// The checks are in the order of Linux's, which decides the error where several apply.
pub fn sys_renameat2(
    cx: &mut Context<'_>,
    from_directory: Fd,
    from: Text,
    to_directory: Fd,
    to: Text,
    flags: RenameFlags,
) -> Result {
    if flags.contains(RenameFlags::RENAME_EXCHANGE) {
        return refuse("renameat2 with RENAME_EXCHANGE");
    }
    let source = cx.resolve_entry(from_directory, from)?;
    let target = cx.resolve_entry(to_directory, to)?;
    let (from, to) = (source.entry()?, target.entry()?);
    cx.check_same_device(from.0, to.0)?;
    ensure(!source.is_dots() && !target.is_dots(), EBUSY)?;
    let node = source.node()?;
    let replaced = target.place.is_some().then(|| target.node()).transpose()?;
    ensure(replaced.is_none() || !flags.contains(RenameFlags::RENAME_NOREPLACE), EEXIST)?;
    let is_directory = cx.kernel.files.inode(node).is_directory();
    ensure(is_directory || !(source.has_trailing_slash || target.has_trailing_slash), ENOTDIR)?;
    cx.kernel.files.check_move(node, &from, &to, replaced)?;
    if replaced == Some(node) {
        return Ok(());
    }
    cx.check_unlinking(&source.directory, node)?;
    cx.changeable_directory(&target.directory)?;
    if let Some(replaced) = replaced {
        cx.check_unlinking(&target.directory, replaced)?;
        cx.kernel.files.check_removal(lower_of(cx.guest), replaced, is_directory)?;
    }
    // Its entry `..` changes.
    if is_directory && from.0 != to.0 {
        cx.check_access(node, Access::W_OK)?;
    }

    cx.kernel.files.move_entry(node, from.clone(), to.clone(), replaced);
    cx.kernel.announce_entry(&from, Changes::IN_MOVED_FROM | cx.kernel.directory_mark(node));
    cx.kernel.announce_entry(&to, Changes::IN_MOVED_TO | cx.kernel.directory_mark(node));
    cx.kernel.announce_to_self(node, Changes::IN_MOVE_SELF);
    if let Some(replaced) = replaced {
        cx.after_unlinking(replaced);
    }
    Ok(())
}
