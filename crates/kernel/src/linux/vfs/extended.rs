//! Extended attributes: see xattr(7). Only the namespace `user` exists, as on a file system without ACLs or labels.

use libc::ENODATA;

use super::{Access, Place};
use crate::fs::{FileType, NAME_MAX};
use crate::linux::prelude::*;

/// ext4 keeps all attributes of a node in one block.
const TOTAL_BYTES_MAX: usize = PAGE_BYTES;
const VALUE_BYTES_MAX: usize = 64 << 10;

flags! { SetFlags, unknown: Some(EINVAL); XATTR_CREATE, XATTR_REPLACE }

/// The three ways in which these calls name a file.
#[derive(Clone, Copy)]
enum Subject {
    Path(Text),
    Link(Text),
    Open(Fd),
}

impl Subject {
    fn place(self, cx: &mut Context<'_>) -> Result<Place> {
        match self {
            Self::Path(path) => cx.lookup(Fd::HERE, path, AtFlags::empty()),
            Self::Link(path) => cx.lookup(Fd::HERE, path, AtFlags::AT_SYMLINK_NOFOLLOW),
            Self::Open(fd) => cx.open_place(fd),
        }
    }

    /// Returns the node and the attribute's name, if the caller has this access to it.
    fn attribute(self, cx: &mut Context<'_>, name: Text, access: Access) -> Result<(Node, Vec<u8>)> {
        let place = self.place(cx)?;
        let name = cx.read_text(name, NAME_MAX + 1, ERANGE)?;
        ensure(name.starts_with(b"user."), EOPNOTSUPP)?;
        let has_any =
            |node: &Node| matches!(cx.kernel.files.inode(*node).kind, FileType::Regular | FileType::Directory);
        let node = place.node().filter(has_any).ok_or(if access == Access::W_OK { EPERM } else { ENODATA })?;
        cx.check_access(node, access)?;
        Ok((node, name))
    }
}

/// A capacity of 0 asks only for the size.
fn answer(cx: &mut Context<'_>, bytes: &[u8], buffer: Address, capacity: usize) -> Result<usize> {
    if capacity > 0 {
        ensure(bytes.len() <= capacity, ERANGE)?;
        cx.write_bytes(buffer, bytes)?;
    }
    Ok(bytes.len())
}

fn get(cx: &mut Context<'_>, subject: Subject, name: Text, buffer: Address, capacity: usize) -> Result<usize> {
    let (node, name) = subject.attribute(cx, name, Access::R_OK)?;
    let value = cx.kernel.files.inode(node).attributes.extended.get(&name).ok_or(ENODATA)?.clone();
    answer(cx, &value, buffer, capacity)
}

fn list(cx: &mut Context<'_>, subject: Subject, buffer: Address, capacity: usize) -> Result<usize> {
    let Some(node) = subject.place(cx)?.node() else { return Ok(0) };
    let names = cx.kernel.files.inode(node).attributes.extended.keys();
    let names: Vec<u8> = names.flat_map(|name| name.iter().copied().chain([0])).collect();
    answer(cx, &names, buffer, capacity)
}

fn set(cx: &mut Context<'_>, subject: Subject, name: Text, value: Address, size: usize, flags: SetFlags) -> Result {
    let (node, name) = subject.attribute(cx, name, Access::W_OK)?;
    ensure(size <= VALUE_BYTES_MAX, E2BIG)?;
    let mut all = cx.kernel.files.inode(node).attributes.extended.clone();
    match all.insert(name, cx.read_array(value, size)?) {
        Some(_) => ensure(!flags.contains(SetFlags::XATTR_CREATE), EEXIST)?,
        None => ensure(!flags.contains(SetFlags::XATTR_REPLACE), ENODATA)?,
    }
    ensure(all.iter().map(|(name, value)| name.len() + value.len()).sum::<usize>() <= TOTAL_BYTES_MAX, ENOSPC)?;
    cx.check_mount(node, Access::W_OK)?;
    cx.set_attributes(node, "extended attributes", &|it| it.extended.clone_from(&all));
    Ok(())
}

fn remove(cx: &mut Context<'_>, subject: Subject, name: Text) -> Result {
    let (node, name) = subject.attribute(cx, name, Access::W_OK)?;
    ensure(cx.kernel.files.inode(node).attributes.extended.contains_key(&name), ENODATA)?;
    cx.check_mount(node, Access::W_OK)?;
    cx.set_attributes(node, "extended attributes", &|it| _ = it.extended.remove(&name));
    Ok(())
}

pub fn sys_getxattr(cx: &mut Context<'_>, path: Text, name: Text, buffer: Address, capacity: usize) -> Result<usize> {
    get(cx, Subject::Path(path), name, buffer, capacity)
}

pub fn sys_lgetxattr(cx: &mut Context<'_>, path: Text, name: Text, buffer: Address, capacity: usize) -> Result<usize> {
    get(cx, Subject::Link(path), name, buffer, capacity)
}

pub fn sys_fgetxattr(cx: &mut Context<'_>, fd: Fd, name: Text, buffer: Address, capacity: usize) -> Result<usize> {
    get(cx, Subject::Open(fd), name, buffer, capacity)
}

pub fn sys_listxattr(cx: &mut Context<'_>, path: Text, buffer: Address, capacity: usize) -> Result<usize> {
    list(cx, Subject::Path(path), buffer, capacity)
}

pub fn sys_llistxattr(cx: &mut Context<'_>, path: Text, buffer: Address, capacity: usize) -> Result<usize> {
    list(cx, Subject::Link(path), buffer, capacity)
}

pub fn sys_flistxattr(cx: &mut Context<'_>, fd: Fd, buffer: Address, capacity: usize) -> Result<usize> {
    list(cx, Subject::Open(fd), buffer, capacity)
}

pub fn sys_setxattr(
    cx: &mut Context<'_>,
    path: Text,
    name: Text,
    value: Address,
    size: usize,
    flags: SetFlags,
) -> Result {
    set(cx, Subject::Path(path), name, value, size, flags)
}

pub fn sys_lsetxattr(
    cx: &mut Context<'_>,
    path: Text,
    name: Text,
    value: Address,
    size: usize,
    flags: SetFlags,
) -> Result {
    set(cx, Subject::Link(path), name, value, size, flags)
}

pub fn sys_fsetxattr(cx: &mut Context<'_>, fd: Fd, name: Text, value: Address, size: usize, flags: SetFlags) -> Result {
    set(cx, Subject::Open(fd), name, value, size, flags)
}

pub fn sys_removexattr(cx: &mut Context<'_>, path: Text, name: Text) -> Result {
    remove(cx, Subject::Path(path), name)
}

pub fn sys_lremovexattr(cx: &mut Context<'_>, path: Text, name: Text) -> Result {
    remove(cx, Subject::Link(path), name)
}

pub fn sys_fremovexattr(cx: &mut Context<'_>, fd: Fd, name: Text) -> Result {
    remove(cx, Subject::Open(fd), name)
}
