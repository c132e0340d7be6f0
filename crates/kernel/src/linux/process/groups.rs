//! The ids of processes, their groups and their sessions: see credentials(7) and setpgid(2).

use std::collections::BTreeSet;

use super::Life;
use crate::linux::abi::SignalInfo;
use crate::linux::prelude::*;
use crate::linux::signal::Target;

impl Kernel {
    /// A group is orphaned unless a member's parent is in another group of its session.
    fn is_orphaned(&self, group: Pid) -> bool {
        let members = self.processes.values().filter(|it| it.group == group && it.life != Life::Zombie);
        !members.filter(|member| self.parent_of(member).is_some()).any(|member| {
            let parent = &self.processes[member.parent];
            parent.group != group && parent.session == member.session
        })
    }

    /// Returns the groups that have a stopped member, and are not orphaned.
    pub(super) fn stopped_groups(&self) -> BTreeSet<Pid> {
        let stopped = self.processes.values().filter(|process| process.life == Life::Stopped);
        stopped.map(|process| process.group).filter(|group| !self.is_orphaned(*group)).collect()
    }

    /// _exit(2): those of them that are orphaned by now get `SIGHUP` and `SIGCONT`.
    pub(super) fn hang_up_orphaned(&mut self, groups: BTreeSet<Pid>) {
        for pid in self.processes.keys_where(|it| groups.contains(&it.group) && self.is_orphaned(it.group)) {
            for signal in [libc::SIGHUP, libc::SIGCONT] {
                self.send_signal(Target::Process(pid), SignalInfo::of_kernel(signal));
            }
        }
    }
}

pub fn sys_getpid(cx: &mut Context<'_>) -> Result<Pid> {
    Ok(cx.pid)
}

pub fn sys_gettid(cx: &mut Context<'_>) -> Result<Tid> {
    Ok(cx.tid)
}

pub fn sys_getppid(cx: &mut Context<'_>) -> Result<Pid> {
    Ok(cx.process().parent)
}

pub fn sys_getpgrp(cx: &mut Context<'_>) -> Result<Pid> {
    Ok(cx.process().group)
}

pub fn sys_getpgid(cx: &mut Context<'_>, pid: i32) -> Result<Pid> {
    Ok(cx.kernel.processes[cx.named_process(pid)?].group)
}

pub fn sys_getsid(cx: &mut Context<'_>, pid: i32) -> Result<Pid> {
    Ok(cx.kernel.processes[cx.named_process(pid)?].session)
}

pub fn sys_setpgid(cx: &mut Context<'_>, pid: i32, group: i32) -> Result {
    ensure(group >= 0, EINVAL)?;
    let pid = cx.named_process(pid)?;
    let group = if group == 0 { pid } else { group.unsigned_abs() };
    let session = cx.process().session;
    let process = &cx.kernel.processes[pid];
    if pid != cx.pid {
        ensure(process.parent == cx.pid, ESRCH)?;
        ensure(process.session == session, EPERM)?;
        ensure(!process.has_executed, EACCES)?;
    }
    ensure(process.session != pid, EPERM)?;
    ensure(group == pid || cx.kernel.processes.values().any(|it| it.group == group && it.session == session), EPERM)?;
    cx.kernel.processes[pid].group = group;
    Ok(())
}

pub fn sys_setsid(cx: &mut Context<'_>) -> Result<Pid> {
    let pid = cx.pid;
    ensure(cx.kernel.processes.values().all(|process| process.group != pid), EPERM)?;
    cx.process_mut().group = pid;
    cx.process_mut().session = pid;
    Ok(pid)
}
