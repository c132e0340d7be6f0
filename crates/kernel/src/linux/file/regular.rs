//! Regular files: their bytes, their size and the space that they take.

use std::ops::Range;

use libc::{EFBIG, EIO};
use rumormill_core::behaviour::Behaviour;

use super::inotify::Changes;
use super::{SyncJob, io};
use crate::fs::FileType;
use crate::linux::context::lower_of;
use crate::linux::prelude::*;
use crate::linux::vfs::Access;
use crate::linux::vfs::attributes::set_id_bits;
use crate::linux::{DISK_ERROR, DISK_FULL};

/// The largest file of ext4.
const SIZE_MAX: usize = (16 << 40) - PAGE_BYTES;

#[derive(Clone, Copy)]
pub struct Regular(pub Node);

impl Operations for Regular {
    fn read(&self, cx: &mut Context<'_>, file: File, length: usize, offset: Option<usize>) -> Result<Vec<u8>> {
        ensure(!cx.disk_fails(self.0, DISK_ERROR), EIO)?;
        let start = cx.kernel.start_of(file, offset);
        let mut data = cx.read_node(self.0, start, length)?;
        cx.kernel.shuffle_names(self.0, &mut data);
        cx.kernel.advance(file, offset, start + data.len());
        if !data.is_empty() {
            cx.kernel.announce(self.0, Changes::IN_ACCESS);
        }
        Ok(data)
    }

    fn write(&self, cx: &mut Context<'_>, file: File, data: &[u8], offset: Option<usize>) -> Result<usize> {
        let node = self.0;
        if data.is_empty() {
            return Ok(0);
        }
        if cx.kernel.is_report_file(node) {
            cx.guest.output(crate::linux::REPORT_STREAM, data);
            let (_, reports) = cx.kernel.reports.get_or_insert_with(|| (node, Default::default()));
            reports.write(reports.size(), data);
            return Ok(data.len());
        }
        // pwrite(2) lists as a bug that `O_APPEND` overrides the offset.
        let size = cx.kernel.size_of(node);
        let start = if file.flags.contains(OpenFlags::O_APPEND) { size } else { cx.kernel.start_of(file, offset) };
        // write(2): as much is written as the limit on the size and the disk allow.
        let size_limit = cx.check_size(start + 1)?;
        let end = cx.end_that_fits(node, start..size_limit.min(start + data.len()))?;
        ensure(end <= size || !cx.disk_fails(node, DISK_FULL), ENOSPC)?;

        let data = &data[..end - start];
        cx.clear_set_id_bits(node);
        cx.clear_tail(node, start)?;
        cx.update_memory(node, |memory| memory.write(node, start, data))?;
        cx.kernel.files.write(node, start as u64, data);
        cx.kernel.scheduler.written_bytes += data.len() as u64;
        cx.kernel.advance(file, offset, end);
        cx.kernel.announce(node, Changes::IN_MODIFY);
        if file.flags.contains(OpenFlags::O_DSYNC) {
            cx.syncs.push(SyncJob::Range(node, start..end));
        }
        Ok(data.len())
    }

    fn seek(&self, cx: &mut Context<'_>, file: File, offset: i64, whence: i32) -> Result<usize> {
        let size = cx.kernel.size_of(self.0);
        if ![libc::SEEK_DATA, libc::SEEK_HOLE].contains(&whence) {
            return cx.kernel.seek_within(file, size, offset, whence);
        }
        let start = usize::try_from(offset).ok().filter(|start| *start < size).ok_or(ENXIO)?;
        cx.kernel.write_back(cx.guest, self.0, start..size);
        let inode = cx.kernel.files.inode(self.0);
        // A real file is said to have no holes, which lseek(2) allows.
        let position = match (whence == libc::SEEK_DATA, inode.origin.is_some()) {
            (true, true) => start,
            (false, true) => size,
            (true, false) => inode.contents.next_data(start).ok_or(ENXIO)?,
            (false, false) => inode.contents.next_hole(start),
        };
        cx.kernel.advance(file, None, position);
        Ok(position)
    }

    fn unread(&self, kernel: &Kernel, file: File) -> Result<usize> {
        Ok(kernel.size_of(self.0).wrapping_sub(kernel.start_of(file, None)))
    }
}

impl Kernel {
    pub(in crate::linux) fn size_of(&self, node: Node) -> usize {
        self.reports_in(node).unwrap_or(&self.files.inode(node).contents).size()
    }

    /// Returns the contents of the report file, if this is that.
    pub(in crate::linux) fn reports_in(&self, node: Node) -> Option<&crate::fs::Contents> {
        self.reports.as_ref().filter(|(file, _)| *file == node).map(|(_, contents)| contents)
    }

    pub(in crate::linux) fn free_bytes(&self) -> u64 {
        self.machine.disk_bytes.saturating_sub(self.files.used_bytes())
    }

    /// Whether the disk's fault points apply to a node. Real files, such as libraries, are on no disk of the host.
    pub(super) fn can_fail(&self, node: Node) -> bool {
        let inode = self.files.inode(node);
        self.machine.has_disk_errors && !inode.is_volatile && inode.origin.is_none()
    }
}

impl Context<'_> {
    fn disk_fails(&mut self, node: Node, fault_point: &str) -> bool {
        let is_filled = fault_point == DISK_FULL && self.kernel.clocks.monotonic < self.kernel.disk_full_until;
        let fails = is_filled && !self.kernel.files.inode(node).is_volatile
            || self.kernel.can_fail(node) && self.guest.fault_point(fault_point);
        if fails {
            let refused = if fault_point == DISK_FULL { "has no space for" } else { "cannot read" };
            self.kernel.losses.push(format!("the failing disk {refused} {}", self.kernel.files.name(node)));
            // A program may try again and again.
            self.kernel.losses.dedup();
        }
        fails
    }

    /// Fails if the disk lacks this much space.
    pub fn check_space(&mut self, bytes: u64) -> Result {
        if bytes <= self.kernel.free_bytes() { Ok(()) } else { self.disk_is_full() }
    }

    fn disk_is_full<T>(&mut self) -> Result<T> {
        self.decline(&format!("a write beyond the disk's {} MiB", self.kernel.machine.disk_bytes >> 20), ENOSPC)
    }

    /// Returns the end of the longest start of a range for which the disk has space.
    fn end_that_fits(&mut self, node: Node, range: Range<usize>) -> Result<usize> {
        let contents = &self.kernel.files.inode(node).contents;
        let mut end = range.end;
        while let Some(excess @ 1..) = contents.missing_bytes(&(range.start..end)).checked_sub(self.kernel.free_bytes())
        {
            end = end.next_multiple_of(PAGE_BYTES) - (excess as usize).next_multiple_of(PAGE_BYTES);
        }
        if end > range.start { Ok(end) } else { self.disk_is_full() }
    }

    /// Fails unless a file may have this size, and returns the largest that it may have: see `RLIMIT_FSIZE`.
    fn check_size(&mut self, size: usize) -> Result<usize> {
        let limit = self.process().limits.soft(libc::RLIMIT_FSIZE) as usize;
        if size > limit {
            self.raise(libc::SIGXFSZ);
        }
        ensure(size <= limit.min(SIZE_MAX), EFBIG)?;
        Ok(limit.min(SIZE_MAX))
    }

    /// Prepares for changes of a file's contents. A real file is copied to the host's own layer.
    pub fn make_writable(&mut self, node: Node) -> Result {
        self.kernel.check_not_running(node)?;
        if self.kernel.files.inode(node).origin.is_some() && !self.kernel.is_report_file(node) {
            self.check_space(self.kernel.size_of(node) as u64)?;
            self.kernel.files.copy_contents(lower_of(self.guest), node)?;
        }
        Ok(())
    }

    /// mmap(2): what was stored beyond the end of a file does not become part of it when it grows.
    fn clear_tail(&mut self, node: Node, end: usize) -> Result {
        let tail = self.kernel.size_of(node)..end;
        if tail.is_empty() { Ok(()) } else { self.update_memory(node, |memory| memory.punch(node, tail)) }
    }

    /// chmod(2): an ordinary user's write clears them.
    fn clear_set_id_bits(&mut self, node: Node) {
        let bits = set_id_bits(self.kernel.files.inode(node).attributes.mode);
        if bits != 0 && !self.can(Capability::FSETID) {
            self.kernel.files.set_attributes(node, "mode", |it| it.mode &= !bits);
        }
    }

    /// Like `resize`, but also updates the times of a file that has that size already, as Linux does.
    pub fn truncate(&mut self, node: Node, size: usize) -> Result {
        if size == self.kernel.size_of(node) && self.kernel.has(Behaviour::TruncationSetsTimes) {
            self.kernel.files.set_attributes(node, "times", |it| it.modified = it.changed);
        }
        self.resize(node, size)
    }

    pub fn resize(&mut self, node: Node, size: usize) -> Result {
        if size > self.kernel.size_of(node) {
            self.check_size(size)?;
        }
        self.clear_tail(node, size)?;
        self.update_memory(node, |memory| memory.resize(node, size))?;
        self.kernel.files.truncate(node, size as u64);
        self.kernel.announce(node, Changes::IN_MODIFY);
        Ok(())
    }
}

pub fn sys_truncate(cx: &mut Context<'_>, path: Text, size: i64) -> Result {
    let size = io::offset(size)?;
    let node = cx.lookup(Fd::HERE, path, AtFlags::empty())?.node().ok_or(EINVAL)?;
    let kind = cx.kernel.files.inode(node).kind;
    ensure(kind != FileType::Directory, EISDIR)?;
    ensure(kind == FileType::Regular, EINVAL)?;
    cx.check_access(node, Access::W_OK)?;
    cx.make_writable(node)?;
    cx.truncate(node, size)
}

pub fn sys_ftruncate(cx: &mut Context<'_>, fd: Fd, size: i64) -> Result {
    let size = io::offset(size)?;
    let file = cx.file(fd)?;
    ensure(file.flags.writes(), EINVAL)?;
    cx.truncate(file.regular(EINVAL)?, size)
}

flags! {
    AllocateFlags, unknown: Some(EOPNOTSUPP);
    FALLOC_FL_KEEP_SIZE, FALLOC_FL_PUNCH_HOLE, FALLOC_FL_ZERO_RANGE, FALLOC_FL_COLLAPSE_RANGE, FALLOC_FL_INSERT_RANGE,
}

pub fn sys_fallocate(cx: &mut Context<'_>, fd: Fd, flags: AllocateFlags, start: i64, length: i64) -> Result {
    let file = cx.file(fd)?;
    ensure(length > 0, EINVAL)?;
    let range = io::offset(start)?..io::offset(start.checked_add(length).ok_or(EFBIG)?)?;
    let keeps_size = flags.contains(AllocateFlags::FALLOC_FL_KEEP_SIZE);
    let punches = flags.contains(AllocateFlags::FALLOC_FL_PUNCH_HOLE);
    ensure(keeps_size || !punches, EOPNOTSUPP)?;
    ensure(file.flags.writes(), EBADF)?;
    let node = file.regular(if matches!(file.kind, Kind::Pipe(_)) { ESPIPE } else { ENODEV })?;
    if flags.intersects(AllocateFlags::FALLOC_FL_COLLAPSE_RANGE | AllocateFlags::FALLOC_FL_INSERT_RANGE) {
        return cx.decline("collapsing or inserting a range of a file", EOPNOTSUPP);
    }
    if !punches {
        let missing = cx.kernel.files.inode(node).contents.missing_bytes(&range);
        cx.check_space(missing)?;
        ensure(missing == 0 || !cx.disk_fails(node, DISK_FULL), ENOSPC)?;
    }
    if !keeps_size && range.end > cx.kernel.size_of(node) {
        cx.resize(node, range.end)?;
    }
    if punches || flags.contains(AllocateFlags::FALLOC_FL_ZERO_RANGE) {
        cx.update_memory(node, |memory| memory.punch(node, range.clone()))?;
        cx.kernel.files.punch(node, range.clone());
    }
    if !punches {
        cx.kernel.files.allocate(node, range);
    }
    cx.kernel.announce(node, Changes::IN_MODIFY);
    Ok(())
}

/// posix_fadvise(2): advice is not binding.
pub fn sys_fadvise64(cx: &mut Context<'_>, fd: Fd, _start: i64, length: i64, advice: i32) -> Result {
    ensure(!matches!(cx.file(fd)?.kind, Kind::Pipe(_)), ESPIPE)?;
    ensure(length >= 0 && (libc::POSIX_FADV_NORMAL..=libc::POSIX_FADV_NOREUSE).contains(&advice), EINVAL)
}

/// All files are in memory already.
pub fn sys_readahead(cx: &mut Context<'_>, fd: Fd) -> Result {
    let file = cx.file(fd)?;
    ensure(file.flags.reads(), EBADF)?;
    file.regular(EINVAL).map(drop)
}
