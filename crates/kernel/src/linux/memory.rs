//! Mappings: see mmap(2). The real kernel makes them, and this one remembers those that processes or files share.

pub mod futex;
mod ipc;
mod mirror;
pub mod segments;
pub mod semaphores;

use std::ops::Range;

use super::file::SyncJob;
use super::file::device::Device;
use super::prelude::*;
use super::{Call, Guest, MapRequest};
pub use futex::FutexKey;
pub use ipc::Ipc;
pub use mirror::{Mirror, StoreScans};

const PAGE: u64 = PAGE_BYTES as u64;

/// What a guest without a tracer is refused.
const MAPPING: &str = "mmap of a file";

#[derive(Clone)]
pub struct Mapping {
    range: Range<u64>,
    node: Node,
    /// mmap(2): a mapping keeps its file open, and with it the locks of that description.
    file: Option<FileId>,
    /// Where it starts in the node.
    offset: u64,
    is_shared: bool,
}

impl Mapping {
    /// Returns its part within a range of addresses.
    fn within(&self, range: &Range<u64>) -> Option<Self> {
        let range = self.range.start.max(range.start)..self.range.end.min(range.end);
        (!range.is_empty()).then(|| Self { offset: self.offset + (range.start - self.range.start), range, ..*self })
    }
}

fn pages(address: u64, length: u64) -> Range<u64> {
    address..address.saturating_add(length.checked_next_multiple_of(PAGE).unwrap_or(u64::MAX))
}

impl Kernel {
    /// Forgets a process's mappings of these addresses.
    pub(super) fn unmap(&mut self, guest: &mut dyn Guest, pid: Pid, range: Range<u64>) {
        let cut: Vec<Mapping> = self.processes[pid].mappings.extract_if(.., |it| it.within(&range).is_some()).collect();
        for mapping in cut {
            for rest in [0..range.start, range.end..u64::MAX].iter().filter_map(|side| mapping.within(side)) {
                self.retain_mapping(&rest);
                self.processes[pid].mappings.push(rest);
            }
            self.release_mapping(guest, &mapping);
        }
    }
}

impl Context<'_> {
    /// Lets the real kernel perform a call on the caller's memory, or refuses `what`.
    pub fn execute(&mut self, what: &str, call: Call) -> Result<u64> {
        let tid = self.tid;
        Ok(self.tracer(what)?.execute(tid, call)?)
    }

    fn mapping_at(&self, address: u64) -> Option<Mapping> {
        self.process().mappings.iter().find_map(|it| it.within(&(address..address.saturating_add(1))))
    }

    /// Records a new mapping, which replaces any others at its addresses.
    fn add_mapping(&mut self, mapping: Mapping) {
        self.kernel.retain_mapping(&mapping);
        self.kernel.unmap(self.guest, self.pid, mapping.range.clone());
        self.process_mut().mappings.push(mapping);
    }

    fn map_node(&mut self, node: Node, file: Option<FileId>, request: MapRequest) -> Result<u64> {
        let tid = self.tid;
        let address = self.with_source(node, |tracer, source| tracer.map(tid, &source, request))?;
        let range = pages(address, request.length);
        match self.kernel.mirror(node) {
            Some(mirror) => {
                mirror.may_be_dirty |= request.may_write;
                let is_shared = MapFlags::from_bits_truncate(request.flags).contains(MapFlags::MAP_SHARED);
                self.add_mapping(Mapping { range, node, file, offset: request.offset, is_shared });
            }
            None => self.kernel.unmap(self.guest, self.pid, range),
        }
        Ok(address)
    }
}

flags! {
    MapFlags, unknown: None;
    MAP_SHARED, MAP_PRIVATE, MAP_FIXED, MAP_ANONYMOUS, MAP_32BIT, MAP_GROWSDOWN, MAP_NORESERVE, MAP_STACK, MAP_HUGETLB,
    MAP_SYNC, MAP_FIXED_NOREPLACE, MAP_LOCKED,
}

pub fn sys_mmap(
    cx: &mut Context<'_>,
    address: u64,
    length: u64,
    protection: u32,
    mut flags: MapFlags,
    fd: Fd,
    offset: u64,
) -> Result<u64> {
    ensure(length > 0 && flags.intersects(MapFlags::MAP_SHARED | MapFlags::MAP_PRIVATE), EINVAL)?;
    // Its success would depend on the real machine's limit.
    if flags.contains(MapFlags::MAP_LOCKED) {
        cx.ignore("MAP_LOCKED");
        flags.remove(MapFlags::MAP_LOCKED);
    }
    let is_shared = flags.contains(MapFlags::MAP_SHARED);
    // As on most machines, no huge pages are reserved, and no disk is persistent memory.
    ensure(!flags.contains(MapFlags::MAP_HUGETLB), ENOMEM)?;
    ensure(!flags.contains(MapFlags::MAP_SYNC), EOPNOTSUPP)?;
    let file = (!flags.contains(MapFlags::MAP_ANONYMOUS)).then(|| cx.file(fd)).transpose()?;
    if let Some(file) = file.filter(|file| !matches!(file.kind, Kind::Device(Device::Zero))) {
        let may_write = is_shared && file.flags.writes();
        let wants_to_write = is_shared && protection & libc::PROT_WRITE as u32 != 0;
        ensure(file.flags.reads() && (may_write || !wants_to_write), EACCES)?;
        let request = MapRequest { address, length, protection, flags: flags.bits(), offset, may_write };
        return cx.map_node(file.regular(ENODEV)?, Some(file.id), request);
    }
    if is_shared {
        let flags = flags.difference(MapFlags::MAP_ANONYMOUS).bits();
        return map_shared_zeros(cx, MapRequest { address, length, protection, flags, offset: 0, may_write: true });
    }
    let flags = (flags | MapFlags::MAP_ANONYMOUS).bits();
    let address =
        cx.execute(MAPPING, Call::new(libc::SYS_mmap, &[address, length, protection.into(), flags.into()]))?;
    cx.kernel.unmap(cx.guest, cx.pid, pages(address, length));
    Ok(address)
}

/// As in Linux, shared anonymous memory is a file without a name.
fn map_shared_zeros(cx: &mut Context<'_>, request: MapRequest) -> Result<u64> {
    const ADDRESS_SPACE_BYTES: u64 = 1 << 47;
    ensure(request.length < ADDRESS_SPACE_BYTES, ENOMEM)?;
    let node = cx.create_memory_file(b"dev/zero");
    cx.kernel.files.truncate(node, request.length.next_multiple_of(PAGE));
    cx.map_node(node, None, request)
}

pub fn sys_munmap(cx: &mut Context<'_>, address: u64, length: u64) -> Result {
    cx.execute(MAPPING, Call::new(libc::SYS_munmap, &[address, length]))?;
    cx.kernel.unmap(cx.guest, cx.pid, pages(address, length));
    Ok(())
}

flags! { RemapFlags, unknown: Some(EINVAL); MREMAP_MAYMOVE, MREMAP_FIXED, MREMAP_DONTUNMAP }

pub fn sys_mremap(
    cx: &mut Context<'_>,
    old: u64,
    old_length: u64,
    length: u64,
    flags: RemapFlags,
    wanted: u64,
) -> Result<u64> {
    let address =
        cx.execute(MAPPING, Call::new(libc::SYS_mremap, &[old, old_length, length, flags.bits().into(), wanted]))?;
    let moved = cx.mapping_at(old).map(|mapping| Mapping { range: pages(address, length), ..mapping });
    if let Some(moved) = &moved {
        cx.kernel.retain_mapping(moved);
    }
    if !flags.contains(RemapFlags::MREMAP_DONTUNMAP) {
        cx.kernel.unmap(cx.guest, cx.pid, pages(old, old_length));
    }
    cx.kernel.unmap(cx.guest, cx.pid, pages(address, length));
    cx.process_mut().mappings.extend(moved);
    Ok(address)
}

flags! { SyncFlags, unknown: Some(EINVAL); MS_ASYNC, MS_INVALIDATE, MS_SYNC }

/// Fails unless a range starts at a page and is all mapped.
fn check_mapped(cx: &mut Context<'_>, address: u64, length: u64) -> Result {
    cx.execute(MAPPING, Call::new(libc::SYS_msync, &[address, length, libc::MS_ASYNC as u64])).map(drop)
}

/// msync(2): `MS_ASYNC` promises nothing, although the pages as they are now may survive a power cut.
pub fn sys_msync(cx: &mut Context<'_>, address: u64, length: u64, flags: SyncFlags) -> Result {
    ensure(!flags.contains(SyncFlags::MS_ASYNC | SyncFlags::MS_SYNC), EINVAL)?;
    check_mapped(cx, address, length)?;
    let parts: Vec<Mapping> =
        cx.process().mappings.iter().filter_map(|it| it.within(&pages(address, length))).collect();
    for part in parts {
        let Mapping { node, is_shared: true, offset, range, .. } = part else { continue };
        let range = offset as usize..(offset + (range.end - range.start)) as usize;
        if flags.contains(SyncFlags::MS_SYNC) {
            cx.syncs.push(SyncJob::Range(node, range));
        } else {
            cx.kernel.write_back(cx.guest, node, range);
        }
    }
    Ok(())
}

/// All pages are said to be in memory, since the truth varies from run to run.
pub fn sys_mincore(cx: &mut Context<'_>, address: u64, length: u64, result: Address) -> Result {
    check_mapped(cx, address, length)?;
    let count = length.div_ceil(PAGE) as usize;
    for start in (0..count).step_by(PAGE_BYTES) {
        cx.write_bytes(result.element(start), &[1; PAGE_BYTES][..PAGE_BYTES.min(count - start)])?;
    }
    Ok(())
}
