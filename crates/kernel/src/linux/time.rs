//! Clocks and sleeps: see clock_gettime(2) and time(7).

pub mod timers;

use super::abi::{ClockStatus, Timespec, Timeval};
use super::prelude::*;
use crate::EPOCH;
pub use timers::{Timer, TimerKey};

/// What the monotonic clock shows when a run starts.
pub const UPTIME: u64 = 86_400 * SECOND;

/// The unit of times(2) and of `/proc`.
pub const TICK: u64 = 10 * MILLISECOND;

/// The resolution of the coarse clocks, with Debian's 250 Hz.
pub const JIFFY: u64 = 4 * MILLISECOND;

/// The most nanoseconds that reading the clock takes. Programs seed their timeouts from it, so hosts must differ.
pub const CLOCK_READ_MAX: u64 = 2_000;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Clock {
    Realtime,
    Monotonic,
    /// The CPU time of a process or of a thread.
    Process(Pid),
    Thread(Tid),
}

impl Clock {
    pub fn is_cpu_time(self) -> bool {
        matches!(self, Self::Process(_) | Self::Thread(_))
    }
}

impl Kernel {
    /// Returns what `CLOCK_REALTIME` and `CLOCK_MONOTONIC` show, in nanoseconds.
    #[must_use]
    pub fn shown_clocks(&self) -> [u64; 2] {
        [Clock::Realtime, Clock::Monotonic].map(|clock| self.read_clock(clock))
    }

    pub(super) fn read_clock(&self, clock: Clock) -> u64 {
        match clock {
            Clock::Realtime => EPOCH.saturating_add_signed(self.clocks.realtime),
            Clock::Monotonic => UPTIME + self.clocks.monotonic,
            Clock::Process(pid) => self.processes.get(&pid).map_or(0, |process| process.cpu_time),
            Clock::Thread(tid) => self.threads.get(&tid).map_or(0, |thread| thread.cpu_time),
        }
    }

    /// Moves the clocks ahead of the simulator's.
    pub(super) fn spend(&mut self, time: u64) {
        self.clocks.monotonic += time;
        self.clocks.realtime += time.cast_signed();
        self.files.now = self.clocks.realtime;
        self.files.date = self.clocks.monotonic;
    }
}

impl Context<'_> {
    pub fn clock(&self, id: i32) -> Result<Clock> {
        /// The id of another's CPU clock has the complement of its id above three bits, of which this marks a thread.
        const PER_THREAD: i32 = 4;
        /// With both other bits, it would be the clock of a device.
        const OF_DEVICE: i32 = 3;
        match id {
            // No daemon has set the offset of TAI, and a host is never suspended.
            libc::CLOCK_REALTIME | libc::CLOCK_REALTIME_COARSE | libc::CLOCK_TAI => Ok(Clock::Realtime),
            libc::CLOCK_MONOTONIC | libc::CLOCK_MONOTONIC_COARSE | libc::CLOCK_MONOTONIC_RAW | libc::CLOCK_BOOTTIME => {
                Ok(Clock::Monotonic)
            }
            libc::CLOCK_PROCESS_CPUTIME_ID => Ok(Clock::Process(self.pid)),
            libc::CLOCK_THREAD_CPUTIME_ID => Ok(Clock::Thread(self.tid)),
            ..0 if id & OF_DEVICE == OF_DEVICE => Err(EINVAL.into()),
            ..0 if id & PER_THREAD != 0 => self.named_thread(!(id >> 3)).map(Clock::Thread).or(Err(EINVAL.into())),
            ..0 => self.named_process(!(id >> 3)).map(Clock::Process).or(Err(EINVAL.into())),
            _ => Err(EINVAL.into()),
        }
    }

    fn look_at(&mut self, clock: Clock) -> u64 {
        let time = 1 + self.kernel.scheduler.rng.below(CLOCK_READ_MAX);
        self.kernel.spend(time);
        self.kernel.read_clock(clock)
    }
}

fn resolution(clock: i32) -> u64 {
    if [libc::CLOCK_REALTIME_COARSE, libc::CLOCK_MONOTONIC_COARSE].contains(&clock) { JIFFY } else { 1 }
}

pub fn sys_clock_gettime(cx: &mut Context<'_>, clock: i32, result: Pointer<Timespec>) -> Result {
    let now = cx.look_at(cx.clock(clock)?);
    cx.write(result, Timespec::new(now - now % resolution(clock)))
}

pub fn sys_clock_getres(cx: &mut Context<'_>, clock: i32, result: Pointer<Timespec>) -> Result {
    cx.clock(clock)?;
    cx.write_optional(result, Timespec::new(resolution(clock)))
}

pub fn sys_gettimeofday(cx: &mut Context<'_>, result: Pointer<Timeval>, zone: Pointer<[i32; 2]>) -> Result {
    let now = cx.look_at(Clock::Realtime);
    cx.write_optional(result, Timeval::new(now))?;
    cx.write_optional(zone, [0; 2])
}

pub fn sys_time(cx: &mut Context<'_>, result: Pointer<u64>) -> Result<u64> {
    let seconds = cx.look_at(Clock::Realtime) / SECOND;
    cx.write_optional(result, seconds)?;
    Ok(seconds)
}

/// The clock claims to be synchronized, also during a clock fault.
pub fn sys_adjtimex(cx: &mut Context<'_>, status: Pointer<ClockStatus>) -> Result {
    if cx.read(status)?.modes != 0 {
        return cx.decline("adjusting the clock", EPERM);
    }
    let time = Timeval::new(cx.look_at(Clock::Realtime));
    cx.write(status, ClockStatus { time, tick_microseconds: TICK / 1000, ..Zeroable::zeroed() })
}

pub fn sys_clock_adjtime(cx: &mut Context<'_>, clock: i32, status: Pointer<ClockStatus>) -> Result {
    ensure(clock == libc::CLOCK_REALTIME, EOPNOTSUPP)?;
    sys_adjtimex(cx, status)
}

pub fn sys_nanosleep(cx: &mut Context<'_>, time: Pointer<Timespec>, left: Pointer<Timespec>) -> Result {
    sys_clock_nanosleep(cx, libc::CLOCK_MONOTONIC, 0, time, left)
}

pub fn sys_clock_nanosleep(
    cx: &mut Context<'_>,
    clock: i32,
    flags: i32,
    time: Pointer<Timespec>,
    left: Pointer<Timespec>,
) -> Result {
    let clock = cx.clock(clock)?;
    if clock.is_cpu_time() {
        return refuse("a sleep on a CPU clock");
    }
    let time = cx.read(time)?.nanos()?;
    let is_absolute = flags & libc::TIMER_ABSTIME != 0;
    let timeout = if is_absolute { Timeout::At(clock, time) } else { Timeout::After(time) };
    if cx.wait(&[], timeout)? == WaitEnd::TimedOut {
        return Ok(());
    }
    if !is_absolute {
        cx.write_optional(left, Timespec::new(cx.time_left(timeout).unwrap_or(0)))?;
    }
    Err(EINTR.into())
}
