//! The timers of setitimer(2), timer_create(2) and timerfd_create(2), which differ only in how they announce themselves.

use super::Clock;
use crate::linux::abi::{SignalEvent, SignalInfo, TimerSpec, TimerValue, Timespec, Timeval};
use crate::linux::prelude::*;
use crate::linux::signal::{SIGNAL_MAX, Target};

/// The largest overrun: see timer_getoverrun(2).
const DELAYTIMER_MAX: u64 = i32::MAX as u64;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum TimerKey {
    /// With `ITIMER_REAL` or one of its siblings.
    Interval(Pid, i32),
    Posix(Pid, u32),
    File(FileId),
}

impl TimerKey {
    pub fn process(self) -> Option<Pid> {
        match self {
            Self::Interval(pid, _) | Self::Posix(pid, _) => Some(pid),
            Self::File(_) => None,
        }
    }
}

#[derive(Clone)]
pub struct Timer {
    clock: Clock,
    /// The next expiration, with the clock that measures it.
    next: Option<(Clock, u64)>,
    interval: u64,
    signal: Option<(Target, SignalInfo)>,
    /// The expirations that nobody has read, or the overrun of the last signal that was taken.
    pub count: u64,
}

impl Timer {
    pub fn new(clock: Clock, signal: Option<(Target, SignalInfo)>) -> Self {
        Self { clock, next: None, interval: 0, signal, count: 0 }
    }
}

impl Kernel {
    pub(in crate::linux) fn fire_timers(&mut self) {
        for key in self.timers.keys_where(|timer| self.time_until(timer) == Some(0)) {
            let Timer { next: Some((clock, time)), interval, signal, .. } = self.timers[key] else { continue };
            let count = 1 + (self.read_clock(clock) - time).checked_div(interval).unwrap_or(0);
            self.timers[key].next = (interval > 0).then(|| (clock, time.saturating_add(count * interval)));
            match (key, signal) {
                (TimerKey::File(file), _) => {
                    self.timers[key].count += count;
                    self.notify(file, Events::READABLE);
                }
                (TimerKey::Interval(..), Some((target, info))) => self.send_signal(target, info),
                (TimerKey::Posix(..), Some((target, info))) => self.send_timer_signal(target, info, count),
                (_, None) => {}
            }
        }
    }

    /// timer_getoverrun(2): a timer has at most one signal pending, which counts its further expirations.
    fn send_timer_signal(&mut self, target: Target, info: SignalInfo, count: u64) {
        let capped = |overrun: u64| overrun.min(DELAYTIMER_MAX) as u32;
        let mut pending = self.pending_of(target).into_iter().flatten();
        match pending.find(|it| it.code == libc::SI_TIMER && it.pid_or_timer == info.pid_or_timer) {
            Some(earlier) => earlier.user_or_overrun = capped(u64::from(earlier.user_or_overrun) + count),
            None => self.send_signal(target, SignalInfo { user_or_overrun: capped(count - 1), ..info }),
        }
    }

    fn time_until(&self, timer: &Timer) -> Option<u64> {
        timer.next.map(|(clock, time)| time.saturating_sub(self.read_clock(clock)))
    }

    /// CPU clocks stand still while the host is idle, and a file that is readable has nothing more to announce.
    pub(in crate::linux) fn timer_deadline(&self) -> Option<u64> {
        let timers =
            self.timers.values().filter(|it| !it.clock.is_cpu_time() && (it.signal.is_some() || it.count == 0));
        self.deadline_in(timers.filter_map(|timer| self.time_until(timer)).min()?)
    }

    pub(in crate::linux) fn get_timer(&mut self, key: TimerKey) -> Result<TimerSpec> {
        self.fire_timers();
        let timer = self.timers.get(&key).ok_or(EINVAL)?;
        let left = self.time_until(timer).unwrap_or(0);
        Ok(TimerSpec { interval: Timespec::new(timer.interval), value: Timespec::new(left) })
    }

    /// Sets a timer, and returns its old setting.
    pub(in crate::linux) fn set_timer(
        &mut self,
        key: TimerKey,
        new: TimerSpec,
        is_absolute: bool,
    ) -> Result<TimerSpec> {
        let (value, interval) = (new.value.nanos()?, new.interval.nanos()?);
        let old = self.get_timer(key)?;
        // timer_settime(2): a jump of the wall clock does not affect a relative time.
        let clock = match self.timers[key].clock {
            Clock::Realtime if !is_absolute => Clock::Monotonic,
            clock => clock,
        };
        let start = if is_absolute { 0 } else { self.read_clock(clock) };
        let timer = &mut self.timers[key];
        timer.next = (value > 0).then_some((clock, start + value));
        timer.interval = interval;
        timer.count = 0;
        self.scheduler.review_at(0);
        Ok(old)
    }
}

impl Context<'_> {
    /// Remembers the overrun of a timer whose signal is being taken.
    pub fn note_overrun(&mut self, info: &SignalInfo) {
        if info.code == libc::SI_TIMER
            && let Some(timer) = self.kernel.timers.get_mut(&TimerKey::Posix(self.pid, info.pid_or_timer))
        {
            timer.count = info.user_or_overrun.into();
        }
    }
}

fn interval_timer(cx: &mut Context<'_>, which: i32) -> Result<TimerKey> {
    let (clock, signal) = match which {
        libc::ITIMER_REAL => (Clock::Monotonic, libc::SIGALRM),
        libc::ITIMER_VIRTUAL => (Clock::Process(cx.pid), libc::SIGVTALRM),
        libc::ITIMER_PROF => (Clock::Process(cx.pid), libc::SIGPROF),
        _ => return Err(EINVAL.into()),
    };
    let key = TimerKey::Interval(cx.pid, which);
    let timer = Timer::new(clock, Some((Target::Process(cx.pid), SignalInfo::of_kernel(signal))));
    cx.kernel.timers.entry(key).or_insert(timer);
    Ok(key)
}

/// A timer that is still running must not be rounded to zero.
fn in_microseconds(TimerSpec { interval, value }: TimerSpec) -> Result<TimerValue> {
    Ok(TimerValue {
        interval: Timeval::new(interval.nanos()?),
        value: Timeval::new(value.nanos()?.next_multiple_of(1000)),
    })
}

pub fn sys_getitimer(cx: &mut Context<'_>, which: i32, result: Pointer<TimerValue>) -> Result {
    let key = interval_timer(cx, which)?;
    let setting = cx.kernel.get_timer(key)?;
    cx.write(result, in_microseconds(setting)?)
}

pub fn sys_setitimer(cx: &mut Context<'_>, which: i32, new: Pointer<TimerValue>, old: Pointer<TimerValue>) -> Result {
    let key = interval_timer(cx, which)?;
    let TimerValue { interval, value } = cx.read_optional(new)?.unwrap_or(Zeroable::zeroed());
    let new = TimerSpec { interval: interval.to_timespec(), value: value.to_timespec() };
    let setting = cx.kernel.set_timer(key, new, false)?;
    cx.write_optional(old, in_microseconds(setting)?)
}

pub fn sys_alarm(cx: &mut Context<'_>, seconds: u32) -> Result<u64> {
    let key = interval_timer(cx, libc::ITIMER_REAL)?;
    let new = TimerSpec { value: Timespec::new(u64::from(seconds) * SECOND), ..Zeroable::zeroed() };
    let left = cx.kernel.set_timer(key, new, false)?.value.nanos()?;
    Ok(((left + SECOND / 2) / SECOND).max((left > 0).into()))
}

pub fn sys_timer_create(cx: &mut Context<'_>, clock: i32, event: Pointer<SignalEvent>, result: Pointer<u32>) -> Result {
    let clock = cx.clock(clock)?;
    let limit = cx.process().limits.soft(libc::RLIMIT_SIGPENDING).try_into().unwrap_or(u32::MAX);
    let id = (0..limit).find(|id| !cx.kernel.timers.contains_key(&TimerKey::Posix(cx.pid, *id))).ok_or(EAGAIN)?;
    let default =
        SignalEvent { value: id.into(), signal: libc::SIGALRM, method: libc::SIGEV_SIGNAL, ..Zeroable::zeroed() };
    let SignalEvent { value, signal, method, thread, .. } = cx.read_optional(event)?.unwrap_or(default);
    let target = match method {
        libc::SIGEV_NONE => None,
        libc::SIGEV_SIGNAL | libc::SIGEV_THREAD => Some(Target::Process(cx.pid)),
        libc::SIGEV_THREAD_ID if cx.kernel.process_of(thread) == Some(cx.pid) => Some(Target::Thread(thread)),
        _ => return Err(EINVAL.into()),
    };
    ensure(target.is_none() || (1..=SIGNAL_MAX).contains(&signal), EINVAL)?;
    cx.write(result, id)?;
    let info =
        SignalInfo { signal, code: libc::SI_TIMER, pid_or_timer: id, value_or_status: value, ..Zeroable::zeroed() };
    cx.kernel.timers.insert(TimerKey::Posix(cx.pid, id), Timer::new(clock, target.map(|target| (target, info))));
    Ok(())
}

pub fn sys_timer_settime(
    cx: &mut Context<'_>,
    id: u32,
    flags: i32,
    new: Pointer<TimerSpec>,
    old: Pointer<TimerSpec>,
) -> Result {
    let new = cx.read(new)?;
    let setting = cx.kernel.set_timer(TimerKey::Posix(cx.pid, id), new, flags & libc::TIMER_ABSTIME != 0)?;
    cx.write_optional(old, setting)
}

pub fn sys_timer_gettime(cx: &mut Context<'_>, id: u32, result: Pointer<TimerSpec>) -> Result {
    let setting = cx.kernel.get_timer(TimerKey::Posix(cx.pid, id))?;
    cx.write(result, setting)
}

pub fn sys_timer_getoverrun(cx: &mut Context<'_>, id: u32) -> Result<u64> {
    Ok(cx.kernel.timers.get(&TimerKey::Posix(cx.pid, id)).ok_or(EINVAL)?.count)
}

pub fn sys_timer_delete(cx: &mut Context<'_>, id: u32) -> Result {
    ensure(cx.kernel.timers.remove(&TimerKey::Posix(cx.pid, id)).is_some(), EINVAL)
}
