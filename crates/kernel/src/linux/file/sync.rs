//! The calls that make files durable: see fsync(2). The scheduler performs their jobs once the disk's time has passed.

use std::ops::Range;

use crate::linux::prelude::*;
use crate::linux::{DISK_ERROR, Guest};

#[derive(Clone)]
pub enum SyncJob {
    All,
    /// With the position in the journal at which it began.
    Node(Node, u64),
    Range(Node, Range<usize>),
    /// One that a fault has struck.
    Failing(Node),
}

impl SyncJob {
    pub fn node(&self) -> Option<Node> {
        match *self {
            Self::All => None,
            Self::Node(node, _) | Self::Range(node, _) | Self::Failing(node) => Some(node),
        }
    }
}

impl Kernel {
    pub(in crate::linux) fn perform_syncs(&mut self, guest: &mut dyn Guest, jobs: &[SyncJob]) -> Result<(), Errno> {
        for job in jobs {
            match *job {
                SyncJob::All => {
                    self.write_back_all(guest);
                    self.files.sync(None);
                }
                SyncJob::Node(node, began) => {
                    self.prepare_sync(guest, node, 0..usize::MAX)?;
                    // Nobody knows when a store to a mapping was made, so it counts as early enough.
                    let is_mapped = self.is_mapped(node);
                    self.files.end_sync(node, if is_mapped { u64::MAX } else { began });
                }
                SyncJob::Failing(node) => {
                    self.write_back(guest, node, 0..usize::MAX);
                    return self.fail_sync(node);
                }
                SyncJob::Range(node, ref range) => {
                    self.prepare_sync(guest, node, range.clone())?;
                    self.files.sync_range(node, range.clone());
                }
            }
        }
        Ok(())
    }

    /// Adds what was stored through mappings, and asks whether the disk fails.
    fn prepare_sync(&mut self, guest: &mut dyn Guest, node: Node, range: Range<usize>) -> Result<(), Errno> {
        self.write_back(guest, node, range);
        if self.can_fail(node) && guest.fault_point(DISK_ERROR) {
            return self.fail_sync(node);
        }
        Ok(())
    }

    fn fail_sync(&mut self, node: Node) -> Result<(), Errno> {
        if self.files.is_dirty(node) && !self.files.inode(node).is_directory() {
            let name = self.files.name(node);
            self.losses.push(format!("the failing disk lost the unsynced writes to {name}, which stay readable"));
        }
        self.files.fail_sync(node);
        Err(libc::EIO)
    }
}

pub fn sys_fsync(cx: &mut Context<'_>, fd: Fd) -> Result {
    let file = cx.file(fd)?;
    ensure(matches!(file.kind, Kind::Regular(_) | Kind::Directory), EINVAL)?;
    cx.syncs.push(SyncJob::Node(cx.kernel.node_of(file.id).ok_or(EINVAL)?, cx.kernel.files.position()));
    Ok(())
}

/// It also syncs the file's times, which fdatasync(2) allows.
pub fn sys_fdatasync(cx: &mut Context<'_>, fd: Fd) -> Result {
    sys_fsync(cx, fd)
}

pub fn sys_sync(cx: &mut Context<'_>) -> Result {
    cx.syncs.push(SyncJob::All);
    Ok(())
}

pub fn sys_syncfs(cx: &mut Context<'_>, fd: Fd) -> Result {
    cx.file(fd)?;
    sys_sync(cx)
}

flags! {
    RangeFlags, unknown: Some(EINVAL);
    SYNC_FILE_RANGE_WAIT_BEFORE, SYNC_FILE_RANGE_WRITE, SYNC_FILE_RANGE_WAIT_AFTER,
}

/// sync_file_range(2) flushes neither metadata nor the disk's cache, so it makes nothing durable.
pub fn sys_sync_file_range(cx: &mut Context<'_>, fd: Fd, start: i64, length: i64, _: RangeFlags) -> Result {
    let file = cx.file(fd)?;
    ensure(start >= 0 && length >= 0, EINVAL)?;
    ensure(matches!(file.kind, Kind::Regular(_) | Kind::Directory), ESPIPE)
}
