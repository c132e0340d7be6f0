//! What the objects of System V have in common: keys, ids and permissions, as in sysvipc(7).
//!
//! They last as long as the kernel, so a killed host loses them, as a restarted container does.

use super::segments::Segment;
use super::semaphores::SemaphoreSet;
use crate::fs::Owner;
use crate::linux::abi::IpcPermissions;
use crate::linux::prelude::*;
use crate::linux::time::Clock;
use crate::linux::vfs::Access;

/// Linux's `kernel.shmmni`.
const OBJECTS_MAX: usize = 4096;

const MODE_BITS: u32 = 0o777;

#[derive(Clone, Default)]
pub struct Ipc {
    pub(super) segments: Table<i32, Segment>,
    pub(super) semaphores: Table<i32, SemaphoreSet>,
    last_id: i32,
}

impl Context<'_> {
    /// Returns the object with a key, or `None` if one is to be created.
    pub(super) fn find_object(&self, all: &[(i32, IpcPermissions)], key: i32, flags: i32) -> Result<Option<i32>> {
        let Some((id, _)) = all.iter().find(|(_, it)| it.key == key && key != libc::IPC_PRIVATE) else {
            ensure(key == libc::IPC_PRIVATE || flags & libc::IPC_CREAT != 0, ENOENT)?;
            ensure(all.len() < OBJECTS_MAX, ENOSPC)?;
            return Ok(None);
        };
        ensure(flags & libc::IPC_CREAT == 0 || flags & libc::IPC_EXCL == 0, EEXIST)?;
        Ok(Some(*id))
    }

    pub(super) fn new_object(&mut self, key: i32, flags: i32) -> (i32, IpcPermissions) {
        let Owner { user, group } = self.credentials().effective();
        let mode = flags.cast_unsigned() & MODE_BITS;
        self.kernel.ipc.last_id += 1;
        (
            self.kernel.ipc.last_id,
            IpcPermissions { key, user, group, creator: user, creator_group: group, mode, reserved: [0; 3] },
        )
    }

    pub(super) fn check_object(&self, object: IpcPermissions, wanted: Access) -> Result {
        let asker = self.credentials().effective();
        let user = if asker.user == object.creator { object.creator } else { object.user };
        self.check_mode(object.mode, Owner { user, group: object.group }, wanted, asker)
    }

    pub(super) fn check_object_owner(&self, object: IpcPermissions) -> Result {
        ensure([0, object.user, object.creator].contains(&self.credentials().user.effective), EPERM)
    }

    /// Returns an object's permissions after `IPC_SET`.
    pub(super) fn changed_permissions(
        &self,
        old: IpcPermissions,
        new: Pointer<IpcPermissions>,
    ) -> Result<IpcPermissions> {
        self.check_object_owner(old)?;
        let IpcPermissions { user, group, mode, .. } = self.read(new)?;
        Ok(IpcPermissions { user, group, mode: old.mode & !MODE_BITS | mode & MODE_BITS, ..old })
    }

    pub(super) fn seconds_now(&self) -> u64 {
        self.kernel.read_clock(Clock::Realtime) / SECOND
    }
}
