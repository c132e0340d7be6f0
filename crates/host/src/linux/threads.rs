//! Schedules threads, and implements their waits.

use libc::{
    CLOCK_REALTIME, CLOCK_REALTIME_COARSE, EAGAIN, EINVAL, EIO, ETIMEDOUT, FUTEX_CLOCK_REALTIME, FUTEX_CMD_MASK,
    FUTEX_WAIT, FUTEX_WAIT_BITSET, FUTEX_WAKE, FUTEX_WAKE_BITSET,
};

use super::{
    BUSY_CALLS, Call, DISK_ERROR, Error, Kernel, MONOTONIC_START, NewThread, Process, REALTIME_START, Result, Step,
    Stop, unsupported,
};
use crate::fs::Node;

pub(super) struct Thread {
    identity: NewThread,
    /// The result that the thread gets when it next runs, or what it waits for.
    state: Result<i64, Blocked>,
}

#[derive(Clone, Copy)]
pub(super) struct Blocked {
    pub wait: Wait,
    /// The monotonic time at which the wait ends at the latest, and the call's result then.
    pub deadline: Option<u64>,
    pub result: i64,
}

#[derive(Clone, Copy)]
pub(super) enum Wait {
    /// The call is tried again after each change of a descriptor.
    Retry(Call),
    Futex(u64),
    Sleep,
    Sync(Option<Node>),
    Parked,
}

impl Thread {
    pub fn new(identity: NewThread) -> Self {
        Self { identity, state: Ok(0) }
    }

    pub fn deadline(&self) -> Option<u64> {
        self.state.err()?.deadline
    }
}

impl Kernel {
    /// Makes the parked threads ready.
    pub fn unpark(&mut self) {
        for thread in self.threads.iter_mut().filter(|it| matches!(it.state, Err(Blocked { wait: Wait::Parked, .. }))) {
            thread.state = Ok(0);
        }
    }

    /// Returns whether some thread is still ready after [`BUSY_CALLS`] steps.
    pub(super) fn run_threads(&mut self, process: &mut dyn Process) -> Result<bool, Stop> {
        let (mut reviewed, mut index) = (None, usize::MAX);
        for _ in 0..BUSY_CALLS {
            while reviewed.replace(self.changes + self.network.changes) != reviewed {
                self.review_waits(process)?;
            }
            let Some(next) = self.choose(index) else { return Ok(false) };
            index = next;
            let Thread { identity, state } = self.threads[index];
            self.threads[index].state = match process.resume(identity.id, state.unwrap_or(0)) {
                Step::Call(Call(libc::SYS_exit, _)) => {
                    self.threads.remove(std::mem::replace(&mut index, usize::MAX));
                    _ = process.write(identity.exit_word, &[0; 4]);
                    self.wake(identity.exit_word, u32::MAX);
                    continue;
                }
                Step::Call(Call(libc::SYS_exit_group, [0, ..])) => {
                    self.threads.clear();
                    self.close_all();
                    return Ok(false);
                }
                Step::Call(call) => self.perform(process, identity.id, call)?,
                Step::Spawned(thread) => {
                    self.threads.push(Thread::new(thread));
                    Ok(thread.id.into())
                }
                Step::Parked => Err(Blocked { wait: Wait::Parked, deadline: None, result: 0 }),
                Step::Failed(why) => return Err(Stop::Failed(why)),
            };
        }
        Ok(true)
    }

    fn choose(&mut self, last: usize) -> Option<usize> {
        let mut ready = (0..self.threads.len()).filter(|&index| self.threads[index].state.is_ok());
        let (rng, stickiness) = &mut self.schedule;
        match ready.clone().count() {
            0 | 1 => ready.next(),
            _ if self.threads.get(last).is_some_and(|it| it.state.is_ok()) && rng.chance(*stickiness) => Some(last),
            count => ready.nth(rng.below(count as u64) as usize),
        }
    }

    fn perform(&mut self, process: &mut dyn Process, thread: u32, call: Call) -> Result<Result<i64, Blocked>, Stop> {
        Ok(match self.dispatch(process, thread, call) {
            Ok(result) => Ok(result),
            Err(Error::Errno(errno)) => Ok((-errno).into()),
            Err(Error::Blocked(it)) if it.deadline.is_some_and(|deadline| deadline <= self.monotonic) => Ok(it.result),
            Err(Error::Blocked(blocked)) => Err(blocked),
            Err(Error::Stop(stop)) => return Err(stop),
        })
    }

    /// Ends the waits whose calls can now complete, or whose deadlines have passed.
    fn review_waits(&mut self, process: &mut dyn Process) -> Result<(), Stop> {
        for index in 0..self.threads.len() {
            let Thread { identity, state: Err(Blocked { wait, deadline, result }) } = self.threads[index] else {
                continue;
            };
            let retried =
                if let Wait::Retry(call) = wait { self.perform(process, identity.id, call)?.ok() } else { None };
            self.threads[index].state = Ok(match (retried, wait) {
                (Some(result), _) => result,
                _ if deadline.is_none_or(|deadline| deadline > self.monotonic) => continue,
                (_, Wait::Sync(Some(node))) if self.machine.has_disk_errors && process.fault_point(DISK_ERROR) => {
                    self.files.fail_sync(node);
                    (-EIO).into()
                }
                (_, Wait::Sync(node)) => {
                    self.files.sync(node);
                    result
                }
                _ => result,
            });
        }
        Ok(())
    }

    /// Blocks the calling thread for at most `timeout` nanoseconds, after which its call returns `result`.
    pub(super) fn block<T>(&self, wait: Wait, timeout: Option<u64>, result: i64) -> Result<T> {
        let deadline = timeout.and_then(|timeout| self.monotonic.checked_add(timeout));
        Err(Error::Blocked(Blocked { wait, deadline, result }))
    }

    /// Blocks for the 0.5 to 4 ms that a disk takes to sync. A crash in that time finds nothing synced yet.
    pub(super) fn sync(&mut self, node: Option<Node>, result: i64) -> Result {
        let latency = 500_000 + self.schedule.0.below(3_500_000);
        self.block(Wait::Sync(node), Some(latency), result)
    }

    /// Returns the nanoseconds that `clock_gettime` gives for a clock.
    #[must_use]
    pub fn clock(&self, id: i32) -> u64 {
        match id {
            CLOCK_REALTIME | CLOCK_REALTIME_COARSE => REALTIME_START + self.realtime,
            _ => MONOTONIC_START + self.monotonic,
        }
    }

    pub(super) fn sleep(&self, process: &dyn Process, clock: i32, flags: i32, time: u64) -> Result {
        let start = if flags & libc::TIMER_ABSTIME == 0 { 0 } else { self.clock(clock) };
        self.block(Wait::Sleep, Some(process.duration(time, 1)?.ok_or(EINVAL)?.saturating_sub(start)), 0)
    }

    pub(super) fn futex(&mut self, process: &dyn Process, [address, operation, value, time, ..]: [u64; 6]) -> Result {
        let clock = if operation as i32 & FUTEX_CLOCK_REALTIME == 0 { libc::CLOCK_MONOTONIC } else { CLOCK_REALTIME };
        let start = match operation as i32 & FUTEX_CMD_MASK {
            FUTEX_WAKE | FUTEX_WAKE_BITSET => return Ok(self.wake(address, value as u32)),
            FUTEX_WAIT => 0,
            FUTEX_WAIT_BITSET => self.clock(clock),
            other => return unsupported(format!("futex operation {other}")),
        };
        if process.int(address)? != value as i32 {
            return Err(EAGAIN.into());
        }
        let timeout = process.duration(time, 1)?.map(|time| time.saturating_sub(start));
        self.block(Wait::Futex(address), timeout, (-ETIMEDOUT).into())
    }

    /// Wakes up to `limit` random threads that wait for a futex, and returns their number.
    fn wake(&mut self, address: u64, limit: u32) -> i64 {
        let waits = |it: &&mut Thread| matches!(it.state, Err(Blocked { wait: Wait::Futex(at), .. }) if at == address);
        let mut waiting: Vec<_> = self.threads.iter_mut().filter(waits).collect();
        self.schedule.0.shuffle(&mut waiting);
        waiting.truncate(limit as usize);
        waiting.iter_mut().for_each(|thread| thread.state = Ok(0));
        waiting.len() as i64
    }
}
