//! The semaphores of System V: see semget(2), semop(2) and semctl(2).

use std::collections::BTreeMap;

use crate::linux::abi::{SemaphoreOperation, SemaphoreStatus, Timespec};
use crate::linux::prelude::*;
use crate::linux::vfs::Access;

/// Linux's `SEMMSL`, `SEMOPM` and `SEMVMX`.
const COUNT_MAX: u32 = 32_000;
const OPERATIONS_MAX: usize = 500;
const VALUE_MAX: i32 = 32_767;

#[derive(Clone)]
pub struct SemaphoreSet {
    status: SemaphoreStatus,
    semaphores: Vec<Semaphore>,
}

#[derive(Clone, Default)]
struct Semaphore {
    value: i32,
    last_user: Pid,
    /// What is added when each process ends, for `SEM_UNDO`.
    adjustments: BTreeMap<Pid, i32>,
}

impl Semaphore {
    fn set_by(last_user: Pid, value: i32) -> Result<Self> {
        ensure((0..=VALUE_MAX).contains(&value), ERANGE)?;
        Ok(Self { value, last_user, adjustments: BTreeMap::new() })
    }
}

impl Kernel {
    pub(in crate::linux) fn undo_semaphores(&mut self, pid: Pid) {
        for id in self.ipc.semaphores.keys_where(|_| true) {
            for semaphore in &mut self.ipc.semaphores[id].semaphores {
                let adjustment = semaphore.adjustments.remove(&pid).unwrap_or(0);
                semaphore.value = (semaphore.value + adjustment).clamp(0, VALUE_MAX);
            }
            self.wake(Channel::Semaphores(id));
        }
    }
}

pub fn sys_semget(cx: &mut Context<'_>, key: i32, count: u32, flags: i32) -> Result<i32> {
    ensure(count <= COUNT_MAX, EINVAL)?;
    let count = count as usize;
    let all: Vec<_> = cx.kernel.ipc.semaphores.iter().map(|(id, it)| (*id, it.status.permissions)).collect();
    if let Some(id) = cx.find_object(&all, key, flags)? {
        ensure(count <= cx.kernel.ipc.semaphores[id].status.count, EINVAL)?;
        return Ok(id);
    }
    ensure(count > 0, EINVAL)?;
    let (id, permissions) = cx.new_object(key, flags);
    let status = SemaphoreStatus { permissions, count, changed: cx.seconds_now(), ..Zeroable::zeroed() };
    cx.kernel.ipc.semaphores.insert(id, SemaphoreSet { status, semaphores: vec![Semaphore::default(); count] });
    Ok(id)
}

pub fn sys_semop(cx: &mut Context<'_>, id: i32, operations: Pointer<SemaphoreOperation>, count: usize) -> Result {
    sys_semtimedop(cx, id, operations, count, Pointer::NULL)
}

/// The operations take effect together or not at all, so they work on a copy.
pub fn sys_semtimedop(
    cx: &mut Context<'_>,
    id: i32,
    operations: Pointer<SemaphoreOperation>,
    count: usize,
    timeout: Pointer<Timespec>,
) -> Result {
    ensure(count > 0, EINVAL)?;
    ensure(count <= OPERATIONS_MAX, E2BIG)?;
    cx.fail_after_stop()?;
    let mut set =
        cx.kernel.ipc.semaphores.get(&id).ok_or(if cx.progress.is_retry { libc::EIDRM } else { EINVAL })?.clone();
    for SemaphoreOperation { index, change, flags } in cx.read_array(operations, count)? {
        let (change, flags) = (i32::from(change), i32::from(flags));
        cx.check_object(set.status.permissions, if change == 0 { Access::R_OK } else { Access::W_OK })?;
        let semaphore = set.semaphores.get_mut(usize::from(index)).ok_or(libc::EFBIG)?;
        semaphore.value += change;
        ensure(semaphore.value <= VALUE_MAX, ERANGE)?;
        if semaphore.value < 0 || change == 0 && semaphore.value != 0 {
            ensure(flags & libc::IPC_NOWAIT == 0, EAGAIN)?;
            let obstacle = Channel::Semaphore { set: id, index: index.into(), awaits_zero: change == 0 };
            let end = cx.wait(&[Channel::Semaphores(id), obstacle], cx.read_timeout(timeout)?)?;
            return Err(if end == WaitEnd::TimedOut { EAGAIN } else { EINTR }.into());
        }
        semaphore.last_user = cx.pid;
        if flags & libc::SEM_UNDO != 0 {
            let adjustment = semaphore.adjustments.entry(cx.pid).or_default();
            *adjustment -= change;
            ensure(adjustment.abs() <= VALUE_MAX, ERANGE)?;
        }
    }
    set.status.operated = cx.seconds_now();
    cx.kernel.ipc.semaphores.insert(id, set);
    cx.kernel.wake(Channel::Semaphores(id));
    Ok(())
}

pub fn sys_semctl(cx: &mut Context<'_>, id: i32, index: u32, command: i32, argument: u64) -> Result<i32> {
    // These take no id.
    if [libc::IPC_INFO, libc::SEM_INFO, libc::SEM_STAT, libc::SEM_STAT_ANY].contains(&command) {
        return refuse("semctl to list all sets");
    }
    let mut set = cx.kernel.ipc.semaphores.get(&id).ok_or(EINVAL)?.clone();
    match command {
        libc::IPC_RMID | libc::IPC_SET => cx.check_object_owner(set.status.permissions)?,
        libc::SETVAL | libc::SETALL => cx.check_object(set.status.permissions, Access::W_OK)?,
        _ => cx.check_object(set.status.permissions, Access::R_OK)?,
    }
    let chosen = set.semaphores.get_mut(index as usize).ok_or(EINVAL);
    let values = Pointer::<u16>::new(argument);
    match command {
        libc::GETVAL => return Ok(chosen?.value),
        libc::GETPID => return Ok(chosen?.last_user.cast_signed()),
        libc::GETNCNT | libc::GETZCNT => {
            chosen?;
            let obstacle = Channel::Semaphore { set: id, index, awaits_zero: command == libc::GETZCNT };
            let waiters = cx.kernel.threads.values().filter(|thread| thread.state.waits_for(|it| *it == obstacle));
            return Ok(waiters.count() as i32);
        }
        libc::GETALL => cx.write_array(values, &set.semaphores.iter().map(|it| it.value as u16).collect::<Vec<_>>())?,
        libc::IPC_STAT => cx.write(Pointer::new(argument), set.status)?,
        libc::SETVAL => *chosen? = Semaphore::set_by(cx.pid, argument as i32)?,
        libc::SETALL => {
            for (semaphore, value) in set.semaphores.iter_mut().zip(cx.read_array(values, set.status.count)?) {
                *semaphore = Semaphore::set_by(cx.pid, value.into())?;
            }
        }
        libc::IPC_SET => {
            set.status.permissions = cx.changed_permissions(set.status.permissions, Pointer::new(argument))?
        }
        libc::IPC_RMID => _ = cx.kernel.ipc.semaphores.remove(&id),
        _ => return Err(EINVAL.into()),
    }
    cx.kernel.ipc.semaphores.entry(id).and_modify(|old| *old = set);
    cx.kernel.wake(Channel::Semaphores(id));
    Ok(0)
}
