//! The shared memory of System V: see shmget(2) and shmop(2). As in Linux, a segment is a file in memory.

use super::{MapFlags, PAGE, sys_munmap};
use crate::linux::MapRequest;
use crate::linux::abi::SegmentStatus;
use crate::linux::prelude::*;
use crate::linux::system::MEMORY_BYTES;
use crate::linux::vfs::{Access, Place};

/// The bit of the mode that marks a segment which ends with its last attachment.
const SHM_DEST: u32 = 0o1000;

// libc lacks these commands.
const SHM_STAT: i32 = 13;
const SHM_INFO: i32 = 14;
const SHM_STAT_ANY: i32 = 15;

#[derive(Clone, Copy)]
pub struct Segment {
    node: Node,
    status: SegmentStatus,
}

impl Kernel {
    fn attachments(&mut self, node: Node) -> u32 {
        self.mirror(node).map_or(0, |mirror| mirror.mappings)
    }

    pub(super) fn free_removed_segments(&mut self) {
        for id in self.ipc.segments.keys_where(|segment| segment.status.permissions.mode & SHM_DEST != 0) {
            let node = self.ipc.segments[id].node;
            if self.attachments(node) == 0 {
                self.ipc.segments.remove(&id);
                self.let_go(&Place::Node(node));
            }
        }
    }
}

pub fn sys_shmget(cx: &mut Context<'_>, key: i32, size: u64, flags: i32) -> Result<i32> {
    let all: Vec<_> = cx.kernel.ipc.segments.iter().map(|(id, it)| (*id, it.status.permissions)).collect();
    if let Some(id) = cx.find_object(&all, key, flags)? {
        ensure(size <= cx.kernel.ipc.segments[id].status.size, EINVAL)?;
        return Ok(id);
    }
    ensure(size > 0, EINVAL)?;
    ensure(size <= MEMORY_BYTES && flags & libc::SHM_HUGETLB == 0, ENOMEM)?;
    let node = cx.create_memory_file(format!("SYSV{key:08x}").as_bytes());
    cx.kernel.hold(&Place::Node(node));
    cx.kernel.files.truncate(node, size.next_multiple_of(PAGE));
    let (id, permissions) = cx.new_object(key, flags);
    let status = SegmentStatus { permissions, size, changed: cx.seconds_now(), creator: cx.pid, ..Zeroable::zeroed() };
    cx.kernel.ipc.segments.insert(id, Segment { node, status });
    Ok(id)
}

flags! { AttachFlags, unknown: None; SHM_RDONLY, SHM_RND, SHM_REMAP, SHM_EXEC = 0o100_000 }

pub fn sys_shmat(cx: &mut Context<'_>, id: i32, address: u64, flags: AttachFlags) -> Result<u64> {
    let Segment { node, status } = *cx.kernel.ipc.segments.get(&id).ok_or(EINVAL)?;
    let may_write = !flags.contains(AttachFlags::SHM_RDONLY);
    cx.check_object(status.permissions, if may_write { Access::R_OK | Access::W_OK } else { Access::R_OK })?;
    let writing = if may_write { libc::PROT_WRITE } else { 0 };
    let executing = if flags.contains(AttachFlags::SHM_EXEC) { libc::PROT_EXEC } else { 0 };
    let placement = match address {
        0 => MapFlags::empty(),
        _ if flags.contains(AttachFlags::SHM_REMAP) => MapFlags::MAP_FIXED,
        _ => MapFlags::MAP_FIXED_NOREPLACE,
    };
    let request = MapRequest {
        address: if flags.contains(AttachFlags::SHM_RND) { address - address % PAGE } else { address },
        length: status.size,
        protection: (libc::PROT_READ | writing | executing).cast_unsigned(),
        flags: (MapFlags::MAP_SHARED | placement).bits(),
        offset: 0,
        may_write,
    };
    let address = match cx.map_node(node, None, request) {
        Err(Error::Errno(EEXIST)) => return Err(EINVAL.into()),
        result => result?,
    };
    cx.kernel.ipc.segments[id].status = SegmentStatus { attached: cx.seconds_now(), last_user: cx.pid, ..status };
    Ok(address)
}

pub fn sys_shmdt(cx: &mut Context<'_>, address: u64) -> Result {
    let node = cx.mapping_at(address).filter(|mapping| mapping.offset == 0).ok_or(EINVAL)?.node;
    let id = *cx.kernel.ipc.segments.keys_where(|it| it.node == node).first().ok_or(EINVAL)?;
    let status = cx.kernel.ipc.segments[id].status;
    cx.kernel.ipc.segments[id].status = SegmentStatus { detached: cx.seconds_now(), last_user: cx.pid, ..status };
    sys_munmap(cx, address, status.size)
}

pub fn sys_shmctl(cx: &mut Context<'_>, id: i32, command: i32, buffer: Pointer<SegmentStatus>) -> Result {
    // These take no id.
    if [libc::IPC_INFO, SHM_INFO, SHM_STAT, SHM_STAT_ANY].contains(&command) {
        return refuse("shmctl to list all segments");
    }
    let Segment { node, status } = *cx.kernel.ipc.segments.get(&id).ok_or(EINVAL)?;
    match command {
        libc::IPC_STAT => {
            cx.check_object(status.permissions, Access::R_OK)?;
            let attachments = cx.kernel.attachments(node).into();
            cx.write(buffer, SegmentStatus { attachments, ..status })?;
        }
        libc::IPC_SET => {
            cx.kernel.ipc.segments[id].status.permissions =
                cx.changed_permissions(status.permissions, buffer.cast())?;
            cx.kernel.ipc.segments[id].status.changed = cx.seconds_now();
        }
        libc::IPC_RMID => {
            cx.check_object_owner(status.permissions)?;
            let permissions = &mut cx.kernel.ipc.segments[id].status.permissions;
            permissions.key = libc::IPC_PRIVATE;
            permissions.mode |= SHM_DEST;
            cx.kernel.free_removed_segments();
        }
        libc::SHM_LOCK | libc::SHM_UNLOCK => cx.ignore("SHM_LOCK"),
        _ => return Err(EINVAL.into()),
    }
    Ok(())
}
