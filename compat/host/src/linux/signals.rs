//! Signals and interval timers. The real kernel keeps the handlers and the masks.

use std::sync::Arc;

use libc::{EINTR, EINVAL, ESRCH, O_RDWR, SIGALRM, SIGKILL};

use super::cell::Cell;
use super::descriptors::{Object, open};
use super::threads::{Blocked, Wait};
use super::{Call, Error, INTERRUPTED, Kernel, NATIVE, Process, Result, unsupported};
use crate::SECOND;

/// The calls that a handler with `SA_RESTART` does not end.
const RESTARTABLE: [i64; 14] = {
    use libc::*;
    [
        SYS_read,
        SYS_readv,
        SYS_write,
        SYS_writev,
        SYS_accept,
        SYS_accept4,
        SYS_connect,
        SYS_recvfrom,
        SYS_recvmsg,
        SYS_sendto,
        SYS_sendmsg,
        SYS_wait4,
        SYS_waitid,
        SYS_flock,
    ]
};

#[derive(Clone, Copy, Default)]
pub(super) struct Timer {
    /// The monotonic time of the first expiration that has not been taken.
    pub next: Option<u64>,
    interval: u64,
    /// The clock of a `timerfd`.
    clock: i32,
}

impl Timer {
    pub fn expirations(self, now: u64) -> u64 {
        self.next
            .and_then(|next| now.checked_sub(next))
            .map_or(0, |late| 1 + late.checked_div(self.interval).unwrap_or(0))
    }

    pub fn take_expirations(&mut self, now: u64) -> u64 {
        let count = self.expirations(now);
        self.next = self.next.filter(|_| count == 0 || self.interval > 0).map(|next| next + count * self.interval);
        count
    }

    /// Writes the interval and the time that is left, in seconds and `unit` nanoseconds, unless the pointer is null.
    fn report(self, process: &mut dyn Process, address: u64, now: u64, unit: u64) -> Result {
        let times = [self.interval, self.next.map_or(0, |next| next.saturating_sub(now))];
        let words = times.map(|time| [time / SECOND, time % SECOND / unit]);
        if address == 0 { Ok(0) } else { process.put_words(address, words.as_flattened()) }
    }

    /// Reads an `itimerval` or an `itimerspec`, whose time counts from `start` on the timer's clock.
    fn set(&mut self, process: &dyn Process, address: u64, [now, start]: [u64; 2], unit: u64) -> Result {
        self.interval = process.duration(address, unit)?.ok_or(EINVAL)?;
        let time = process.duration(address + 16, unit)?.filter(|time| *time > 0);
        self.next = time.map(|time| now.saturating_add(time.saturating_sub(start)));
        Ok(0)
    }
}

impl Kernel {
    /// Sends a signal to a thread, and ends its wait if the signal has an effect. Returns whether it has.
    fn signal_thread(&mut self, process: &mut dyn Process, id: u32, signal: i32) -> bool {
        let interrupts = process.tracer().is_some_and(|tracer| tracer.signal(id, signal));
        self.changes += 1;
        if let Some(thread) = self.thread(id).filter(|_| interrupts) {
            thread.state = match thread.state {
                Err(Blocked {
                    wait: Wait::Retry(Call(libc::SYS_rt_sigsuspend | libc::SYS_rt_sigtimedwait, _)),
                    ..
                }) => Ok(NATIVE),
                Err(Blocked { wait: Wait::Retry(call), .. }) if RESTARTABLE.contains(&call.0) => Ok(INTERRUPTED),
                Err(Blocked { wait: Wait::Futex(_), deadline: None, .. }) => Ok(INTERRUPTED),
                Err(Blocked { wait: Wait::Retry(_) | Wait::Futex(_) | Wait::Sleep, .. }) => Ok((-EINTR).into()),
                state => state,
            };
        }
        interrupts
    }

    /// Sends a signal to a thread of the process that waits for it or does not block it, or else to the first.
    pub(super) fn signal_process(&mut self, process: &mut dyn Process, id: u32, signal: i32) {
        let waits = |thread: &&super::Thread| {
            matches!(thread.state, Err(Blocked { wait: Wait::Retry(Call(libc::SYS_rt_sigtimedwait, _)), .. }))
        };
        let waiting = self.threads.iter().filter(|it| it.process == id).find(waits).map(|it| it.identity.id);
        let mut accepts = |thread: &u32| process.tracer().is_some_and(|tracer| !tracer.blocks(*thread, signal));
        let thread = self.threads_of(id).find(&mut accepts).or(waiting).or(self.threads_of(id).next());
        thread.into_iter().for_each(|thread| _ = self.signal_thread(process, thread, signal));
    }

    /// `kill`, or `tgkill` if `is_thread`.
    pub(super) fn kill(&mut self, process: &mut dyn Process, target: i32, signal: i32, is_thread: bool) -> Result {
        if target <= 0 || !(0..32).contains(&signal) || (libc::SIGSTOP..=libc::SIGTTOU).contains(&signal) {
            return unsupported(format!("signal {signal} for the process {target}"));
        }
        let owner = self.thread(target as u32).map(|thread| thread.process);
        match owner.or(self.task(target as u32).map(|_| target as u32)).ok_or(ESRCH)? {
            owner if signal == SIGKILL && self.threads_of(owner).next().is_some() => {
                let sender = self.process;
                self.switch_to(process, owner);
                self.exit(process, SIGKILL).map_err(Error::Stop)?;
                self.switch_to(process, sender);
            }
            _ if signal == 0 => {}
            _ if is_thread => _ = self.signal_thread(process, target as u32, signal),
            owner => self.signal_process(process, owner, signal),
        }
        Ok(0)
    }

    /// `sigsuspend` and `sigtimedwait`, which the real kernel performs once they cannot block.
    pub(super) fn await_signal(&mut self, process: &mut dyn Process, thread: u32, call: Call) -> Result {
        let (set, is_suspend) = (process.word(call.1[0])?, call.0 == libc::SYS_rt_sigsuspend);
        let pending = process.tracer().map_or(0, |tracer| tracer.pending(thread));
        if pending & if is_suspend { !set } else { set } != 0 {
            return Ok(NATIVE);
        }
        let timeout = if is_suspend { None } else { process.duration(call.1[2], 1)? };
        self.block(Wait::Retry(call), timeout, (-libc::EAGAIN).into())
    }

    /// `alarm`, `setitimer` and `getitimer`. The timers of CPU time never expire.
    pub(super) fn alarm(&mut self, process: &mut dyn Process, Call(number, [a, b, c, ..]): Call) -> Result {
        let now = self.monotonic;
        let alarm = &mut self.task(self.process).ok_or(ESRCH)?.alarm;
        match number {
            libc::SYS_alarm => {
                let left = alarm.next.map_or(0, |next| next.saturating_sub(now).div_ceil(SECOND));
                *alarm = Timer { next: (a as u32 > 0).then(|| now + u64::from(a as u32) * SECOND), ..Timer::default() };
                Ok(left as i64)
            }
            _ if a as i32 != libc::ITIMER_REAL => Ok(0),
            libc::SYS_getitimer => alarm.report(process, b, now, 1000),
            _ => alarm.report(process, c, now, 1000).and_then(|_| alarm.set(process, b, [now, 0], 1000)),
        }
    }

    /// `timerfd_create`, `timerfd_settime` and `timerfd_gettime`.
    pub(super) fn timerfd(&mut self, process: &mut dyn Process, Call(number, [a, b, c, d, ..]): Call) -> Result {
        if number == libc::SYS_timerfd_create {
            let timer =
                open(Object::Timer(Cell::new(Timer { clock: a as i32, ..Timer::default() })), O_RDWR | b as i32);
            self.traced.iter_mut().for_each(|traced| traced.timers.push(Arc::downgrade(&timer)));
            return self.descriptors.insert(timer, b as i32);
        }
        let (open, now) = (self.descriptors.get(a)?, self.monotonic);
        let Object::Timer(timer) = &open.object else { return Err(EINVAL.into()) };
        if number == libc::SYS_timerfd_gettime {
            return timer.get().report(process, b, now, 1);
        }
        let start = if b as i32 & libc::TFD_TIMER_ABSTIME == 0 { 0 } else { self.clock(timer.get().clock) };
        self.changes += 1;
        timer.get().report(process, d, now, 1).and_then(|_| timer.lock().set(process, c, [now, start], 1))
    }

    pub(super) fn fire_alarms(&mut self, process: &mut dyn Process) {
        let (now, Some(traced)) = (self.monotonic, &mut self.traced) else { return };
        traced.timers.retain(|timer| timer.strong_count() > 0);
        traced.reviewed_at = now;
        let due = traced.tasks.iter_mut().filter_map(|(id, it)| (it.alarm.take_expirations(now) > 0).then_some(*id));
        due.collect::<Vec<_>>().into_iter().for_each(|id| self.signal_process(process, id, SIGALRM));
    }

    /// Returns the next time at which an alarm or a `timerfd` expires.
    pub(super) fn timer_deadline(&self) -> Option<u64> {
        let traced = self.traced.as_ref()?;
        let timers = traced.timers.iter().filter_map(|timer| match &timer.upgrade()?.object {
            Object::Timer(timer) => timer.get().next.filter(|next| *next > traced.reviewed_at),
            _ => None,
        });
        timers.chain(traced.tasks.values().filter_map(|task| task.alarm.next)).min()
    }
}
