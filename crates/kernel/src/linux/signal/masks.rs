//! The calls with which a thread chooses what signals do, blocks them and waits for them.

use super::{Disposition, SIGNAL_MAX, SignalSet};
use crate::linux::Completion;
use crate::linux::abi::{SignalAction, SignalInfo, Timespec};
use crate::linux::prelude::*;
use crate::linux::wait::State;

impl Context<'_> {
    pub(super) fn set_mask(&mut self, mask: SignalSet) {
        self.thread_mut().signals.mask = mask.blockable();
        // What this thread no longer takes may fall to another.
        if !self.process().signals.pending.is_empty() {
            self.kernel.offer_signals(self.pid);
        }
    }

    pub fn read_signal_set(&self, set: Pointer<SignalSet>, size: usize) -> Result<SignalSet> {
        ensure(size == size_of::<SignalSet>(), EINVAL)?;
        Ok(self.read(set)?.blockable())
    }

    /// Replaces the mask until the call ends, unless the pointer is null.
    pub fn wait_with_mask(&mut self, mask: Pointer<SignalSet>, size: usize) -> Result {
        if !mask.is_null() && !self.progress.is_retry {
            let mask = self.read_signal_set(mask, size)?;
            self.thread_mut().signals.saved_mask = Some(self.thread().signals.mask);
            self.set_mask(mask);
        }
        Ok(())
    }
}

pub fn sys_rt_sigaction(
    cx: &mut Context<'_>,
    signal: i32,
    new: Pointer<SignalAction>,
    old: Pointer<SignalAction>,
    set_size: usize,
) -> Result {
    ensure(set_size == size_of::<SignalSet>() && (1..=SIGNAL_MAX).contains(&signal), EINVAL)?;
    let current = cx.process().signals.action(signal);
    if let Some(action) = cx.read_optional(new)? {
        ensure(![libc::SIGKILL, libc::SIGSTOP].contains(&signal), EINVAL)?;
        cx.process_mut().signals.actions.insert(signal, action);
        // POSIX: ignoring a signal discards it, even if it is blocked.
        if cx.process().signals.disposition(signal) == Disposition::Ignore {
            cx.kernel.discard_pending(cx.pid, &[signal]);
        }
    }
    cx.write_optional(old, current)
}

pub fn sys_rt_sigprocmask(
    cx: &mut Context<'_>,
    how: i32,
    new: Pointer<SignalSet>,
    old: Pointer<SignalSet>,
    size: usize,
) -> Result {
    let current = cx.thread().signals.mask;
    if !new.is_null() {
        let set = cx.read_signal_set(new, size)?;
        cx.set_mask(match how {
            libc::SIG_BLOCK => SignalSet(current.0 | set.0),
            libc::SIG_UNBLOCK => SignalSet(current.0 & !set.0),
            libc::SIG_SETMASK => set,
            _ => return Err(EINVAL.into()),
        });
    }
    cx.write_optional(old, current)
}

pub fn sys_rt_sigreturn(cx: &mut Context<'_>) -> Result<State> {
    let tid = cx.tid;
    match cx.tracer("a signal handler")?.leave_handler(tid) {
        Ok(mask) => cx.set_mask(SignalSet(mask)),
        Err(_) => cx.kernel.scheduler.doomed.push((cx.pid, libc::SIGSEGV)),
    }
    Ok(State::Ready(Completion::Unchanged))
}

pub fn sys_rt_sigpending(cx: &mut Context<'_>, set: Pointer<SignalSet>) -> Result {
    cx.write(set, SignalSet(cx.pending_signals().0 & cx.thread().signals.mask.0))
}

pub fn sys_pause(cx: &mut Context<'_>) -> Result {
    cx.wait(&[], Timeout::Never)?;
    Err(EINTR.into())
}

pub fn sys_rt_sigsuspend(cx: &mut Context<'_>, mask: Pointer<SignalSet>, size: usize) -> Result {
    ensure(!mask.is_null(), EFAULT)?;
    cx.wait_with_mask(mask, size)?;
    sys_pause(cx)
}

pub fn sys_rt_sigtimedwait(
    cx: &mut Context<'_>,
    set: Pointer<SignalSet>,
    result: Pointer<SignalInfo>,
    timeout: Pointer<Timespec>,
    size: usize,
) -> Result<i32> {
    let wanted = cx.read_signal_set(set, size)?;
    let timeout = cx.read_timeout(timeout)?;
    cx.fail_after_stop()?;
    if let Some(info) = cx.take_signal(wanted) {
        cx.write_optional(result, info)?;
        return Ok(info.signal);
    }
    match cx.wait(&[Channel::Signals(cx.pid)], timeout)? {
        WaitEnd::TimedOut => Err(EAGAIN.into()),
        WaitEnd::Signal => Err(EINTR.into()),
    }
}
