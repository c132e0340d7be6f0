//! The ids of processes, their groups and their sessions: see credentials(7) and setpgid(2).

use crate::linux::prelude::*;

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
