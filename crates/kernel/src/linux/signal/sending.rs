//! The calls that send a signal: see kill(2).

use super::{FIRST_REAL_TIME, SIGNAL_MAX, Target};
use crate::linux::abi::SignalInfo;
use crate::linux::prelude::*;
use crate::linux::process::INIT;

/// Checks and sends a signal. The number 0 only checks.
fn send(cx: &mut Context<'_>, target: Target, info: SignalInfo) -> Result {
    let receiver = &cx.kernel.processes[cx.kernel.process_with(target).ok_or(ESRCH)?];
    ensure((0..=SIGNAL_MAX).contains(&info.signal), EINVAL)?;
    let (ours, theirs) = (cx.credentials().user, receiver.credentials.user);
    let is_same_user = [ours.real, ours.effective].iter().any(|id| [theirs.real, theirs.saved].contains(id));
    let continues_session = info.signal == libc::SIGCONT && receiver.session == cx.process().session;
    ensure(cx.can(Capability::KILL) || is_same_user || continues_session, EPERM)?;
    let limit = receiver.limits.soft(libc::RLIMIT_SIGPENDING);
    let queued = cx.kernel.pending_of(target).map_or(0, |pending| pending.len() as u64);
    ensure(info.signal < FIRST_REAL_TIME || queued < limit, EAGAIN)?;
    cx.kernel.send_signal(target, info);
    Ok(())
}

pub fn sys_kill(cx: &mut Context<'_>, pid: i32, signal: i32) -> Result {
    let processes = &cx.kernel.processes;
    let receivers = match pid {
        -1 => processes.keys().copied().filter(|pid| ![cx.pid, INIT].contains(pid)).collect(),
        0 => processes.keys_where(|process| process.group == cx.process().group),
        ..0 => processes.keys_where(|process| process.group == pid.unsigned_abs()),
        _ if pid.unsigned_abs() != INIT || processes.contains_key(&INIT) => vec![cx.named_process(pid)?],
        // A machine's init belongs to root, and has no handlers.
        _ if cx.kernel.isolation.is_none() => return ensure(cx.can(Capability::KILL), EPERM),
        // Docker's passes on what it can catch.
        _ if [libc::SIGKILL, libc::SIGSTOP].contains(&signal) || !processes.contains_key(&cx.kernel.first_pid) => {
            return Ok(());
        }
        _ => vec![cx.kernel.first_pid],
    };
    let info = cx.kernel.signal_from(cx.pid, signal, libc::SI_USER);
    // It succeeds if any process gets the signal.
    receivers.into_iter().map(|pid| send(cx, Target::Process(pid), info)).fold(Err(ESRCH.into()), Result::or)
}

fn thread_of(cx: &Context<'_>, pid: i32, tid: i32) -> Result<Target> {
    ensure(pid > 0 && tid > 0, EINVAL)?;
    let target = Target::Thread(tid.unsigned_abs());
    ensure(cx.kernel.process_with(target) == Some(pid.unsigned_abs()), ESRCH)?;
    Ok(target)
}

pub fn sys_tkill(cx: &mut Context<'_>, tid: i32, signal: i32) -> Result {
    ensure(tid > 0, EINVAL)?;
    send(cx, Target::Thread(tid.unsigned_abs()), cx.kernel.signal_from(cx.pid, signal, libc::SI_TKILL))
}

pub fn sys_tgkill(cx: &mut Context<'_>, pid: i32, tid: i32, signal: i32) -> Result {
    thread_of(cx, pid, tid)?;
    sys_tkill(cx, tid, signal)
}

/// rt_sigqueueinfo(2): a process can pose as the kernel, or as `kill`, only to itself.
fn queue(cx: &mut Context<'_>, target: Target, signal: i32, info: Pointer<SignalInfo>) -> Result {
    let info = SignalInfo { signal, ..cx.read(info)? };
    ensure(info.code < 0 && info.code != libc::SI_TKILL || cx.kernel.process_with(target) == Some(cx.pid), EPERM)?;
    send(cx, target, info)
}

pub fn sys_rt_sigqueueinfo(cx: &mut Context<'_>, pid: Pid, signal: i32, info: Pointer<SignalInfo>) -> Result {
    queue(cx, Target::Process(cx.kernel.process_of(pid).ok_or(ESRCH)?), signal, info)
}

pub fn sys_rt_tgsigqueueinfo(
    cx: &mut Context<'_>,
    pid: i32,
    tid: i32,
    signal: i32,
    info: Pointer<SignalInfo>,
) -> Result {
    queue(cx, thread_of(cx, pid, tid)?, signal, info)
}

pub fn sys_pidfd_send_signal(
    cx: &mut Context<'_>,
    fd: Fd,
    signal: i32,
    info: Pointer<SignalInfo>,
    flags: u32,
) -> Result {
    ensure(flags == 0, EINVAL)?;
    let pid = cx.process_of_descriptor(fd)?;
    if info.is_null() { sys_kill(cx, pid.cast_signed(), signal) } else { queue(cx, Target::Process(pid), signal, info) }
}
