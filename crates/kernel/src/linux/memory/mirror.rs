//! While one of the host's own files is mapped, a piece of real [shared memory](SharedMemory) mirrors it.
//!
//! Calls change both the file and its mirror. A store changes only the mirror, so that is what reads see. At a sync, at the
//! last unmapping, every 5 s and when the host goes down, the pages that differ become ordinary unsynced writes. A power
//! cut thus sees each page as it was at one of those times, and not its states in between.

use std::ops::Range;

use super::{MAPPING, Mapping};
use crate::fs::WRITE_BACK_PERIOD;
use crate::linux::context::lower_of;
use crate::linux::prelude::*;
use crate::linux::vfs::Place;
use crate::linux::{Guest, SharedMemory, Source, Tracer};

/// How much is compared at a time.
const CHUNK_BYTES: usize = 64 * PAGE_BYTES;

#[derive(Clone, Default)]
pub struct Mirror {
    pub mappings: u32,
    /// Whether some mapping could have stored to it.
    pub may_be_dirty: bool,
}

/// The monotonic times by which stores to mapped files get their age.
#[derive(Clone, Default)]
pub struct StoreScans {
    scanned_at: u64,
    /// No store is later than this.
    pub ran_until: u64,
}

/// The real machine's shortage must not look like a fault of the program.
fn or_refuse<T>(result: Result<T, Errno>) -> Result<T> {
    result.or_else(|_| refuse("more mapped files than this machine has memory or descriptors for"))
}

impl Kernel {
    pub(super) fn mirror(&mut self, node: Node) -> Option<&mut Mirror> {
        self.inodes.get_mut(&node)?.mirror.as_mut()
    }

    pub(in crate::linux) fn is_mapped(&self, node: Node) -> bool {
        self.inodes.get(&node).is_some_and(|inode| inode.mirror.is_some())
    }

    pub(in crate::linux) fn retain_mapping(&mut self, mapping: &Mapping) {
        if let Some(file) = mapping.file {
            self.retain_file(file);
        }
        if let Some(mirror) = self.mirror(mapping.node) {
            mirror.mappings += 1;
        }
    }

    pub(super) fn release_mapping(&mut self, guest: &mut dyn Guest, mapping: &Mapping) {
        if let Some(file) = mapping.file {
            self.release_file(file);
        }
        if let Some(mirror) = self.mirror(mapping.node) {
            mirror.mappings -= 1;
            self.drop_unused_memory(guest, mapping.node);
        }
    }

    pub(in crate::linux) fn drop_unused_memory(&mut self, guest: &mut dyn Guest, node: Node) {
        if self.mirror(node).is_none_or(|mirror| mirror.mappings > 0) {
            return;
        }
        self.free_removed_segments();
        if self.files.inode(node).links > 0 || self.inodes[node].has_other_users() {
            self.write_back(guest, node, 0..usize::MAX);
        }
        if let Some(tracer) = guest.tracer() {
            tracer.shared_memory().remove(node);
        }
        self.inodes[node].mirror = None;
        self.let_go(&Place::Node(node));
    }

    pub(in crate::linux) fn write_back_all(&mut self, guest: &mut dyn Guest) {
        for node in self.inodes.keys_where(|inode| inode.mirror.is_some()) {
            if self.files.inode(node).links > 0 {
                self.write_back(guest, node, 0..usize::MAX);
            }
        }
    }

    /// Looks for stores now and then, so that time can make them durable.
    pub(in crate::linux) fn scan_stores(&mut self, guest: &mut dyn Guest) {
        let now = self.clocks.monotonic;
        if now < self.store_scans.scanned_at + WRITE_BACK_PERIOD || !self.files.has_write_back() {
            return;
        }
        self.store_scans.scanned_at = now;
        self.files.date = self.store_scans.ran_until;
        for node in self.inodes.keys_where(|inode| inode.mirror.is_some()) {
            if self.files.inode(node).links > 0 && !self.files.inode(node).is_volatile {
                self.write_back(guest, node, 0..usize::MAX);
            }
        }
        self.files.date = now;
    }

    /// Turns the stores to the pages of a range into writes.
    pub(in crate::linux) fn write_back(&mut self, guest: &mut dyn Guest, node: Node, range: Range<usize>) {
        let Some(tracer) = guest.tracer().filter(|_| self.mirror(node).is_some_and(|it| it.may_be_dirty)) else {
            return;
        };
        let memory = tracer.shared_memory();
        let size = self.size_of(node);
        let end = range.end.min(size).next_multiple_of(PAGE_BYTES).min(size);
        let mut start = range.start - range.start % PAGE_BYTES;
        while let Some(touched) = memory.next_data(node, start).filter(|touched| touched.start < end) {
            start = touched.end.min(end);
            for offset in (touched.start..start).step_by(CHUNK_BYTES) {
                let new = memory.read(node, offset..start.min(offset + CHUNK_BYTES)).unwrap_or_default();
                let old = self.files.inode(node).contents.read(offset, new.len());
                let pages = (offset..).step_by(PAGE_BYTES).zip(new.chunks(PAGE_BYTES).zip(old.chunks(PAGE_BYTES)));
                for (offset, (new, _)) in pages.filter(|(_, (new, old))| new != old) {
                    // Linux sends `SIGBUS` at the store. By now it is unknown whether the disk was full then.
                    if self.files.inode(node).contents.missing_bytes(&(offset..offset + 1)) > self.free_bytes() {
                        self.refusal = Some("a store to a hole of a mapped file on a full disk (SIGBUS on Linux)");
                        return;
                    }
                    self.files.write(node, offset as u64, new);
                    self.scheduler.written_bytes += new.len() as u64;
                }
            }
        }
    }
}

impl Context<'_> {
    /// Calls the tracer with the source of a file's bytes. A new mirror stays until [`Kernel::drop_unused_memory`].
    pub fn with_source<T>(
        &mut self,
        node: Node,
        call: impl FnOnce(&mut dyn Tracer, Source) -> Result<T, Errno>,
    ) -> Result<T> {
        let source = match self.kernel.files.inode(node).origin.clone() {
            Some(path) => Source::Real(path),
            None => self.create_mirror(node).map(|()| Source::Shared(node))?,
        };
        Ok(call(self.tracer(MAPPING)?, source).inspect_err(|_| self.kernel.drop_unused_memory(self.guest, node))?)
    }

    fn create_mirror(&mut self, node: Node) -> Result {
        if self.kernel.mirror(node).is_none() {
            let contents = self.kernel.files.inode(node).contents.clone();
            let memory = self.tracer(MAPPING)?.shared_memory();
            or_refuse(memory.resize(node, contents.size()))?;
            or_refuse(contents.chunks().try_for_each(|(offset, bytes)| memory.write(node, offset, bytes)))?;
            self.kernel.hold(&Place::Node(node));
            self.kernel.inodes[node].mirror = Some(Mirror::default());
        }
        Ok(())
    }

    /// Repeats a change of a file in its mirror, if it has one.
    pub fn update_memory(
        &mut self,
        node: Node,
        change: impl FnOnce(&mut dyn SharedMemory) -> Result<(), Errno>,
    ) -> Result {
        if self.kernel.mirror(node).is_some() {
            or_refuse(change(self.tracer(MAPPING)?.shared_memory()))
        } else {
            Ok(())
        }
    }

    /// Returns the bytes of a regular file, wherever they are.
    pub fn read_node(&mut self, node: Node, start: usize, length: usize) -> Result<Vec<u8>> {
        if let Some(reports) = self.kernel.reports_in(node) {
            return Ok(reports.read(start, length));
        }
        if self.kernel.mirror(node).is_some_and(|mirror| mirror.may_be_dirty) {
            let range = start..self.kernel.size_of(node).min(start + length);
            return or_refuse(self.tracer(MAPPING)?.shared_memory().read(node, range));
        }
        Ok(self.kernel.files.read(lower_of(self.guest), node, start, length)?)
    }
}
