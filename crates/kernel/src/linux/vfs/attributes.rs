//! The calls that set a file's mode, owner and times: chmod(2), chown(2) and utimensat(2).

use libc::{S_ISGID, S_ISUID, S_IXGRP, UTIME_NOW, UTIME_OMIT};

use super::{Access, Place};
use crate::EPOCH;
use crate::fs::{Attributes, FileTime, Owner};
use crate::linux::abi::{Timespec, Timeval};
use crate::linux::file::inotify::Changes;
use crate::linux::prelude::*;
use crate::linux::process::credentials::{UNCHANGED, or_unchanged};

pub const PERMISSION_BITS: u32 = 0o7777;

/// Returns the bits of a mode that would raise a program's privileges.
pub fn set_id_bits(mode: u32) -> u32 {
    mode & if mode & S_IXGRP == 0 { S_ISUID } else { S_ISUID | S_ISGID }
}

impl Context<'_> {
    pub(super) fn open_place(&mut self, fd: Fd) -> Result<Place> {
        let file = self.file(fd)?;
        Ok(self.kernel.place_of(file.id))
    }

    pub(super) fn set_attributes(&mut self, node: Node, what: &str, change: &dyn Fn(&mut Attributes)) {
        self.kernel.files.set_attributes(node, what, change);
        self.kernel.announce(node, Changes::IN_ATTRIB);
    }

    /// Returns the node that stores a place's attributes. Programs also set those of their log, which may be a pipe.
    fn node_for(&mut self, place: &Place, what: &str) -> Option<Node> {
        if place.node().is_none() {
            self.ignore(&format!("setting the {what} of a pipe, a socket or a device"));
        }
        place.node()
    }
}

pub fn sys_umask(cx: &mut Context<'_>, mask: u32) -> Result<u32> {
    Ok(std::mem::replace(&mut cx.process_mut().umask, mask & 0o777))
}

fn set_mode(cx: &mut Context<'_>, place: &Place, mut mode: u32) -> Result {
    ensure(cx.link_at(place).is_none(), EOPNOTSUPP)?;
    let Some(node) = cx.node_for(place, "mode") else { return Ok(()) };
    ensure(cx.owns(node), EPERM)?;
    if !cx.can(Capability::FSETID) && !cx.credentials().is_in_group(cx.kernel.files.inode(node).attributes.owner.group)
    {
        mode &= !S_ISGID;
    }
    cx.check_mount(node, Access::W_OK)?;
    cx.set_attributes(node, "mode", &|it| it.mode = mode & PERMISSION_BITS);
    Ok(())
}

pub fn sys_chmod(cx: &mut Context<'_>, path: Text, mode: u32) -> Result {
    sys_fchmodat(cx, Fd::HERE, path, mode)
}

pub fn sys_fchmod(cx: &mut Context<'_>, fd: Fd, mode: u32) -> Result {
    let place = cx.open_place(fd)?;
    set_mode(cx, &place, mode)
}

pub fn sys_fchmodat(cx: &mut Context<'_>, directory: Fd, path: Text, mode: u32) -> Result {
    let place = cx.lookup(directory, path, AtFlags::empty())?;
    set_mode(cx, &place, mode)
}

/// Only root gives a file away. Its owner may choose among the own groups. Either clears an executable's set-ID bits.
fn set_owner(cx: &mut Context<'_>, place: &Place, user: u32, group: u32) -> Result {
    let Some(node) = cx.node_for(place, "owner") else { return Ok(()) };
    let inode = cx.kernel.files.inode(node);
    let Attributes { owner: old, mode, .. } = inode.attributes;
    let new = Owner { user: or_unchanged(user, old.user), group: or_unchanged(group, old.group) };
    let is_within_rights = new.user == old.user && (new.group == old.group || cx.credentials().is_in_group(new.group));
    ensure(cx.can(Capability::CHOWN) || [user, group] == [UNCHANGED; 2] || cx.owns(node) && is_within_rights, EPERM)?;
    let cleared = if inode.is_directory() { 0 } else { set_id_bits(mode) };
    cx.check_mount(node, Access::W_OK)?;
    cx.set_attributes(node, "owner", &|it| {
        it.owner = new;
        it.mode &= !cleared;
    });
    Ok(())
}

pub fn sys_chown(cx: &mut Context<'_>, path: Text, user: u32, group: u32) -> Result {
    sys_fchownat(cx, Fd::HERE, path, user, group, AtFlags::empty())
}

pub fn sys_lchown(cx: &mut Context<'_>, path: Text, user: u32, group: u32) -> Result {
    sys_fchownat(cx, Fd::HERE, path, user, group, AtFlags::AT_SYMLINK_NOFOLLOW)
}

pub fn sys_fchown(cx: &mut Context<'_>, fd: Fd, user: u32, group: u32) -> Result {
    let place = cx.open_place(fd)?;
    set_owner(cx, &place, user, group)
}

pub fn sys_fchownat(cx: &mut Context<'_>, directory: Fd, path: Text, user: u32, group: u32, flags: AtFlags) -> Result {
    let place = cx.lookup(directory, path, flags)?;
    set_owner(cx, &place, user, group)
}

/// Write permission suffices to set a file's times to now. Any other time needs its owner.
fn set_times(cx: &mut Context<'_>, directory: Fd, path: Text, times: Option<[Timespec; 2]>, flags: AtFlags) -> Result {
    let times = times.unwrap_or([Timespec { seconds: 0, nanoseconds: UTIME_NOW }; 2]);
    let place = if path.is_null() { cx.open_place(directory)? } else { cx.lookup(directory, path, flags)? };
    let decode = |time: Timespec| match time.nanoseconds {
        UTIME_OMIT => Ok(None),
        UTIME_NOW => Ok(Some(cx.kernel.files.now.into())),
        _ => time.signed_nanos().map(|nanos| Some(nanos - FileTime::from(EPOCH))),
    };
    let (accessed, modified) = (decode(times[0])?, decode(times[1])?);
    let Some(node) = cx.node_for(&place, "times").filter(|_| accessed.or(modified).is_some()) else { return Ok(()) };
    if !cx.owns(node) {
        ensure(times.iter().all(|time| time.nanoseconds == UTIME_NOW), EPERM)?;
        cx.check_access(node, Access::W_OK)?;
    }
    cx.check_mount(node, Access::W_OK)?;
    cx.set_attributes(node, "times", &|it| {
        it.accessed = accessed.unwrap_or(it.accessed);
        it.modified = modified.unwrap_or(it.modified);
    });
    Ok(())
}

pub fn sys_utimensat(
    cx: &mut Context<'_>,
    directory: Fd,
    path: Text,
    times: Pointer<[Timespec; 2]>,
    flags: AtFlags,
) -> Result {
    set_times(cx, directory, path, cx.read_optional(times)?, flags)
}

pub fn sys_futimesat(cx: &mut Context<'_>, directory: Fd, path: Text, times: Pointer<[Timeval; 2]>) -> Result {
    let times = cx.read_optional(times)?.map(|times| times.map(Timeval::to_timespec));
    set_times(cx, directory, path, times, AtFlags::empty())
}

pub fn sys_utimes(cx: &mut Context<'_>, path: Text, times: Pointer<[Timeval; 2]>) -> Result {
    sys_futimesat(cx, Fd::HERE, path, times)
}

pub fn sys_utime(cx: &mut Context<'_>, path: Text, times: Pointer<[i64; 2]>) -> Result {
    let times = cx.read_optional(times)?.map(|times| times.map(|seconds| Timespec { seconds, nanoseconds: 0 }));
    set_times(cx, Fd::HERE, path, times, AtFlags::empty())
}
