//! Takes system calls as seccomp notifications, which cost about half as much as ptrace stops.
//!
//! A thread that waits for a reply is not stopped, and we know only its call. Whatever needs more interrupts it, which
//! leaves it as a ptrace stop at that call would have. So a run is the same on a machine without notifications.

use nix::errno::Errno;
use nix::libc::{self, seccomp_notif as Notification, user_regs_struct as Registers};
use nix::sys::ptrace;
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
use rumormill_kernel::linux::{Completion, Tid};
use rustix::event::{PollFd, PollFlags, Timespec, poll};

use super::sys::notifications::{Listener, Waiter, Wake};
use super::{OWN_TRACEES, RealId, Thread, Tracees, alive, wait_for};

/// With the value `ptrace`, no notifications are used.
const CHOICE: &str = "RUMORMILL_TRAPS";

/// How often a thread is asked whether it has stopped, while the change of another child hides that.
const POLL_INTERVAL: Timespec = Timespec { tv_sec: 0, tv_nsec: 1_000_000 };

pub(super) fn waiter() -> Option<Waiter> {
    std::env::var_os(CHOICE).is_none_or(|choice| choice != "ptrace").then(Waiter::new)?
}

/// Why a running thread has come back to the tracer.
pub(super) enum Trap {
    Notified(Notification),
    Stopped(WaitStatus),
}

impl Thread {
    /// Stops the thread if it waits for a reply, and takes its registers.
    pub(super) fn stop(&mut self) -> nix::Result<()> {
        if self.notification.take().is_some() {
            ptrace::interrupt(self.real)?;
            alive(wait_for(Some(self.real))?)?;
            self.registers = Registers { rax: -libc::ENOSYS as u64, ..ptrace::getregs(self.real)? };
        }
        Ok(())
    }

    /// Takes the registers that a notification shows.
    pub(super) fn note_call(&mut self, Notification { id, data, .. }: Notification) {
        let it = &mut self.registers;
        [it.rdi, it.rsi, it.rdx, it.r10, it.r8, it.r9] = data.args;
        it.orig_rax = i64::from(data.nr).cast_unsigned();
        it.rip = data.instruction_pointer;
        self.notification = Some(id);
    }
}

impl Tracees {
    /// Completes a thread's call and lets it run, if that needs no registers. Returns whether it runs.
    pub(super) fn reply(&mut self, id: Tid, completion: Completion) -> nix::Result<bool> {
        let thread = self.threads.get_mut(&id).ok_or(Errno::ESRCH)?;
        let process = self.processes.get(&thread.process).ok_or(Errno::ESRCH)?;
        let needs_steps = thread.lap.is_known() || process.switch_points.original_at(thread.registers.rip).is_some();
        let (Some(notification), Completion::Return(value), false) = (thread.notification, completion, needs_steps)
        else {
            return Ok(false);
        };
        let Some((listener, waiter)) = process.listener.as_ref().zip(self.tools.waiter.as_ref()) else {
            return Ok(false);
        };
        waiter.prepare()?;
        let has_replied = listener.reply(notification, value).is_ok();
        thread.notification.take_if(|_| has_replied);
        Ok(has_replied)
    }

    /// Lets a stopped thread run.
    pub(super) fn proceed(&self, real: RealId) -> nix::Result<()> {
        self.tools.waiter.iter().try_for_each(Waiter::prepare)?;
        ptrace::cont(real, None)
    }

    /// Waits for the running thread.
    pub(super) fn await_trap(&self, real: RealId, listener: Option<&Listener>) -> nix::Result<Trap> {
        let Some((listener, waiter)) = listener.zip(self.tools.waiter.as_ref()) else {
            return alive(wait_for(Some(real))?).map(Trap::Stopped);
        };
        loop {
            match waiter.wait(listener)? {
                Wake::Notified(notification) if is_of(real, &notification) => return Ok(Trap::Notified(notification)),
                Wake::Notified(_) => waiter.prepare()?,
                Wake::Changed => return poll_for_trap(real, listener),
                // After this stop, it makes its call again.
                Wake::Both => return ptrace::interrupt(real).and_then(|()| poll_for_trap(real, listener)),
            }
        }
    }
}

/// Something outside, such as `docker pause`, can make the waiting threads repeat their calls. Their replies then fail.
fn is_of(thread: RealId, notification: &Notification) -> bool {
    notification.pid == thread.as_raw().cast_unsigned()
}

/// Nearly always, the thread has stopped by now.
fn poll_for_trap(thread: RealId, listener: &Listener) -> nix::Result<Trap> {
    loop {
        match waitpid(thread, Some(OWN_TRACEES | WaitPidFlag::WNOHANG))? {
            WaitStatus::StillAlive => {}
            status => return alive(status).map(Trap::Stopped),
        }
        let mut polled = [PollFd::new(&listener.0, PollFlags::IN)];
        let is_ready = poll(&mut polled, Some(&POLL_INTERVAL)).is_ok() && polled[0].revents().contains(PollFlags::IN);
        if let Some(Ok(notification)) = is_ready.then(|| listener.receive())
            && is_of(thread, &notification)
        {
            return Ok(Trap::Notified(notification));
        }
    }
}
