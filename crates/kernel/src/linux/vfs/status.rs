//! The calls that ask about a file: stat(2), statfs(2), access(2) and readlink(2).

use super::resolve::Link;
use super::{Access, Place};
use crate::EPOCH;
use crate::fs::{FileTime, FileType, NAME_MAX};
use crate::linux::abi::{Stat, StatFs, Statx, Timespec};
use crate::linux::file::Identity;
use crate::linux::prelude::*;
use crate::linux::synthetic::{self, Item};

/// The devices of the file systems, as in `/proc/self/mountinfo`.
const DISK: u64 = libc::makedev(8, 1);
const MEMORY: u64 = libc::makedev(0, 20);
const SYNTHETIC: u64 = libc::makedev(0, 21);
const WITHOUT_PATHS: u64 = libc::makedev(0, 22);

/// The unit of `st_blocks`.
const BLOCK_BYTES: u64 = 512;
const PAGE: u64 = PAGE_BYTES as u64;

pub fn type_bits(kind: FileType) -> u32 {
    match kind {
        FileType::Regular => libc::S_IFREG,
        FileType::Directory => libc::S_IFDIR,
        FileType::SymbolicLink => libc::S_IFLNK,
        FileType::Fifo => libc::S_IFIFO,
        FileType::Socket => libc::S_IFSOCK,
        FileType::Device => libc::S_IFCHR,
    }
}

fn date(time: FileTime) -> Timespec {
    Timespec::new(FileTime::from(EPOCH) + time)
}

impl Context<'_> {
    pub fn status(&self, place: &Place) -> Result<Stat> {
        let owner = self.credentials().effective();
        let plain = Stat {
            links: 1,
            user: owner.user,
            group: owner.group,
            block_size: PAGE,
            accessed: date(0),
            modified: date(0),
            changed: date(0),
            ..Zeroable::zeroed()
        };
        Ok(match place {
            Place::Node(node) => self.status_of_node(*node),
            Place::Synthetic(path) => {
                let item = self.item(path).ok_or(ENOENT)?;
                let mode = type_bits(item.kind()) | item.mode();
                let special_device = if let Item::Device(_, minor) = item { libc::makedev(1, minor) } else { 0 };
                Stat { device: SYNTHETIC, inode: synthetic::inode_of(path), mode, special_device, ..plain }
            }
            Place::Open(id) => {
                let file = self.kernel.file(*id);
                let (mode, inode) = match file.operations().identity(file) {
                    Identity::Pipe(inode) => (libc::S_IFIFO | 0o600, inode),
                    Identity::Socket(inode) => (libc::S_IFSOCK | 0o777, inode),
                    Identity::Anonymous(_) => (0o600, id.0),
                };
                Stat { device: WITHOUT_PATHS, inode, mode, ..plain }
            }
        })
    }

    fn status_of_node(&self, node: Node) -> Stat {
        let inode = self.kernel.files.inode(node);
        let attributes = &inode.attributes;
        let size = if inode.is_directory() { PAGE } else { self.kernel.size_of(node) as u64 };
        let is_dense = inode.is_directory() || inode.origin.is_some();
        // A directory with real entries has one link, which tells `find` that they are not counted, as on overlayfs.
        let counts_subdirectories = inode.is_directory() && inode.origin.is_none() && inode.links > 0;
        Stat {
            device: if inode.is_volatile { MEMORY } else { DISK },
            inode: node,
            links: if counts_subdirectories { 2 + inode.subdirectories } else { inode.links }.into(),
            mode: type_bits(inode.kind) | attributes.mode,
            user: attributes.owner.user,
            group: attributes.owner.group,
            size,
            block_size: PAGE,
            blocks: if is_dense { size.next_multiple_of(PAGE) } else { inode.contents.allocated_bytes() } / BLOCK_BYTES,
            accessed: date(attributes.accessed),
            modified: date(attributes.modified),
            changed: date(attributes.changed),
            ..Zeroable::zeroed()
        }
    }
}

pub fn sys_stat(cx: &mut Context<'_>, path: Text, result: Pointer<Stat>) -> Result {
    sys_newfstatat(cx, Fd::HERE, path, result, AtFlags::empty())
}

pub fn sys_lstat(cx: &mut Context<'_>, path: Text, result: Pointer<Stat>) -> Result {
    sys_newfstatat(cx, Fd::HERE, path, result, AtFlags::AT_SYMLINK_NOFOLLOW)
}

pub fn sys_fstat(cx: &mut Context<'_>, fd: Fd, result: Pointer<Stat>) -> Result {
    cx.write(result, cx.status(&cx.kernel.place_of(cx.any_file(fd)?.id))?)
}

pub fn sys_newfstatat(
    cx: &mut Context<'_>,
    directory: Fd,
    path: Text,
    result: Pointer<Stat>,
    flags: AtFlags,
) -> Result {
    let place = cx.lookup(directory, path, flags)?;
    cx.write(result, cx.status(&place)?)
}

/// statx(2) lets a file system return other fields than were asked for. Only nodes have a time of birth.
pub fn sys_statx(
    cx: &mut Context<'_>,
    directory: Fd,
    path: Text,
    flags: AtFlags,
    wanted: u32,
    result: Pointer<Statx>,
) -> Result {
    ensure(wanted & libc::STATX__RESERVED.cast_unsigned() == 0, EINVAL)?;
    let place = cx.lookup(directory, path, flags)?;
    let status = cx.status(&place)?;
    let split = |device| [libc::major(device), libc::minor(device)];
    let born = place.node().map(|node| date(cx.kernel.files.inode(node).attributes.born));
    let extended = Statx {
        mask: libc::STATX_BASIC_STATS | born.map_or(0, |_| libc::STATX_BTIME),
        born: born.unwrap_or(Zeroable::zeroed()),
        block_size: status.block_size as u32,
        links: status.links as u32,
        user: status.user,
        group: status.group,
        mode: status.mode,
        inode: status.inode,
        size: status.size,
        blocks: status.blocks,
        accessed: status.accessed,
        changed: status.changed,
        modified: status.modified,
        special_device: split(status.special_device),
        device: split(status.device),
        ..Zeroable::zeroed()
    };
    cx.write(result, extended)
}

fn file_system_of(cx: &Context<'_>, place: &Place) -> StatFs {
    const PIPEFS_MAGIC: i64 = 0x5049_5045;
    /// Says that the flags are filled in.
    const ST_VALID: u64 = 0x20;

    let magic = match place {
        Place::Node(node) if !cx.kernel.files.inode(*node).is_volatile => libc::EXT4_SUPER_MAGIC,
        Place::Synthetic(path) if path.starts_with("/proc") => libc::PROC_SUPER_MAGIC,
        Place::Synthetic(path) if path.starts_with("/sys") => libc::SYSFS_MAGIC,
        Place::Node(_) | Place::Synthetic(_) => libc::TMPFS_MAGIC,
        Place::Open(_) => PIPEFS_MAGIC,
    };
    let pages = |bytes: u64| place.node().map_or(0, |_| bytes / PAGE);
    let (total, free) = (pages(cx.kernel.machine.disk_bytes), pages(cx.kernel.free_bytes()));
    StatFs {
        magic,
        block_size: PAGE,
        fragment_size: PAGE,
        blocks: total,
        free_blocks: free,
        available_blocks: free,
        inodes: total,
        free_inodes: free,
        name_max: NAME_MAX as u64,
        flags: ST_VALID | libc::ST_NOATIME,
        ..Zeroable::zeroed()
    }
}

pub fn sys_statfs(cx: &mut Context<'_>, path: Text, result: Pointer<StatFs>) -> Result {
    let place = cx.lookup(Fd::HERE, path, AtFlags::empty())?;
    cx.write(result, file_system_of(cx, &place))
}

pub fn sys_fstatfs(cx: &mut Context<'_>, fd: Fd, result: Pointer<StatFs>) -> Result {
    cx.write(result, file_system_of(cx, &cx.kernel.place_of(cx.any_file(fd)?.id)))
}

pub fn sys_access(cx: &mut Context<'_>, path: Text, wanted: Access) -> Result {
    sys_faccessat(cx, Fd::HERE, path, wanted)
}

pub fn sys_faccessat(cx: &mut Context<'_>, directory: Fd, path: Text, wanted: Access) -> Result {
    sys_faccessat2(cx, directory, path, wanted, AtFlags::empty())
}

pub fn sys_faccessat2(cx: &mut Context<'_>, directory: Fd, path: Text, wanted: Access, flags: AtFlags) -> Result {
    let place = cx.lookup(directory, path, flags)?;
    let asker =
        if flags.contains(AtFlags::AT_EACCESS) { cx.credentials().effective() } else { cx.credentials().real() };
    cx.check_place(&place, wanted, asker)
}

pub fn sys_readlink(cx: &mut Context<'_>, path: Text, buffer: Address, capacity: i32) -> Result<usize> {
    sys_readlinkat(cx, Fd::HERE, path, buffer, capacity)
}

pub fn sys_readlinkat(
    cx: &mut Context<'_>,
    directory: Fd,
    path: Text,
    buffer: Address,
    capacity: i32,
) -> Result<usize> {
    ensure(capacity > 0, EINVAL)?;
    let path = cx.read_path(path)?;
    let place = cx.find(directory, &path, AtFlags::AT_SYMLINK_NOFOLLOW | AtFlags::AT_EMPTY_PATH)?;
    let mut target = match cx.link_at(&place).ok_or(if path.is_empty() { ENOENT } else { EINVAL })? {
        Link::Text(target) => target,
        Link::Magic(place) => cx.kernel.path_of(&place),
    };
    target.truncate(capacity as usize);
    cx.write_bytes(buffer, &target)?;
    Ok(target.len())
}
