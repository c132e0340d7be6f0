//! Schedules threads, and implements their waits.

use libc::{
    CLOCK_REALTIME, CLOCK_REALTIME_COARSE, EAGAIN, EINVAL, EIO, ETIMEDOUT, FUTEX_CLOCK_REALTIME, FUTEX_CMD_MASK,
    FUTEX_WAIT, FUTEX_WAIT_BITSET, FUTEX_WAKE, FUTEX_WAKE_BITSET,
};

use super::{
    BUSY_CALLS, Call, DISK_ERROR, Error, Kernel, MONOTONIC_START, NewThread, Process, REALTIME_START, Result, Step,
    Stop, unsupported,
};
use crate::MILLISECOND;
use crate::fs::Node;

const POLLS: [i64; 6] = [
    libc::SYS_poll,
    libc::SYS_ppoll,
    libc::SYS_select,
    libc::SYS_pselect6,
    libc::SYS_epoll_wait,
    libc::SYS_epoll_pwait,
];

/// The number of empty polls after which each takes some time, and the most that it takes.
const EMPTY_POLLS: u32 = 8;
const POLL_DELAY_MAX: u64 = 10 * MILLISECOND;

#[derive(Clone, Copy)]
pub(super) struct Thread {
    pub identity: NewThread,
    pub process: u32,
    /// How many polls without a timeout have found nothing since it last waited or found something.
    empty_polls: u32,
    /// The result that the thread gets when it next runs, or what it waits for.
    pub state: Result<i64, Blocked>,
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
    /// For this child of `vfork`.
    Child(u32),
}

impl Thread {
    pub fn new(identity: NewThread, process: u32) -> Self {
        Self { identity, process, empty_polls: 0, state: Ok(0) }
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

    /// Returns whether some thread is still ready after the number of steps that makes a host busy.
    pub(super) fn run_threads(&mut self, process: &mut dyn Process) -> Result<bool, Stop> {
        let (mut reviewed, mut last) = (None, 0);
        for _ in 0..if self.traced.is_some() { BUSY_CALLS / 10 } else { BUSY_CALLS } {
            while reviewed.replace(self.changes + self.network.changes) != reviewed {
                self.review_waits(process)?;
            }
            let Some(Thread { identity, process: owner, state, .. }) = self.choose(last) else { return Ok(false) };
            last = identity.id;
            self.switch_to(process, owner);
            let state = match process.resume(identity.id, state.unwrap_or(0)) {
                Step::Call(Call(libc::SYS_exit, _)) if self.threads_of(owner).count() > 1 || self.traced.is_none() => {
                    self.threads.retain(|thread| thread.identity.id != identity.id);
                    process.tracer().into_iter().for_each(|tracer| tracer.end_thread(identity.id));
                    _ = process.write(identity.exit_word, &[0; 4]);
                    self.wake(identity.exit_word, u32::MAX);
                    continue;
                }
                Step::Call(Call(libc::SYS_exit | libc::SYS_exit_group, [code, ..])) => {
                    self.exit(process, (code as i32 & 0xff) << 8)?;
                    continue;
                }
                Step::Killed(signal) => {
                    self.exit(process, signal)?;
                    continue;
                }
                Step::Call(call) => {
                    last = if call.0 == libc::SYS_sched_yield { 0 } else { last };
                    let state = self.perform(process, identity.id, call)?;
                    self.slow_down_polling(identity.id, call, state).or_else(|it| self.expire(process, it))
                }
                Step::Spawned(thread) => {
                    self.threads.push(Thread::new(thread, owner));
                    Ok(thread.id.into())
                }
                Step::Forked(child, waits) => self.fork(child, waits),
                Step::Executed => self.executed(),
                Step::Parked => Err(Blocked { wait: Wait::Parked, deadline: None, result: 0 }),
                Step::Failed(why) => return Err(Stop::Failed(why)),
                Step::Unsupported(what) => return Err(Stop::Unsupported(what)),
            };
            self.thread(identity.id).into_iter().for_each(|thread| thread.state = state);
        }
        Ok(true)
    }

    pub(super) fn thread(&mut self, id: u32) -> Option<&mut Thread> {
        self.threads.iter_mut().find(|thread| thread.identity.id == id)
    }

    pub(super) fn threads_of(&self, process: u32) -> impl Iterator<Item = u32> {
        self.threads.iter().filter(move |thread| thread.process == process).map(|thread| thread.identity.id)
    }

    /// Lets the polls of a program that never waits take more and more time, which makes it cheap to simulate.
    fn slow_down_polling(&mut self, id: u32, call: Call, mut state: Result<i64, Blocked>) -> Result<i64, Blocked> {
        let (now, is_traced) = (self.monotonic, self.traced.is_some());
        let Some(Thread { empty_polls, .. }) = self.thread(id).filter(|_| is_traced) else { return state };
        match &mut state {
            Err(Blocked { wait: Wait::Retry(_), deadline: Some(deadline), .. }) if *deadline <= now => {
                *empty_polls += 1;
                let delay = empty_polls.checked_sub(EMPTY_POLLS).map_or(0, |more| (MILLISECOND / 4) << more.min(6));
                *deadline = now + delay.min(POLL_DELAY_MAX);
            }
            Ok(_) if !POLLS.contains(&call.0) => {}
            _ => *empty_polls = 0,
        }
        state
    }

    /// Ends a wait if its deadline has passed.
    fn expire(&mut self, process: &mut dyn Process, blocked: Blocked) -> Result<i64, Blocked> {
        match blocked.wait {
            _ if blocked.deadline.is_none_or(|deadline| deadline > self.monotonic) => return Err(blocked),
            Wait::Sync(Some(node)) if self.machine.has_disk_errors && process.fault_point(DISK_ERROR) => {
                self.files.fail_sync(node);
                return Ok((-EIO).into());
            }
            Wait::Sync(node) => self.files.sync(node),
            Wait::Retry(call) => super::poll::time_out(process, call),
            _ => {}
        }
        Ok(blocked.result)
    }

    /// Returns the next thread. `last` is the id of the one that has just run.
    fn choose(&mut self, last: u32) -> Option<Thread> {
        let mut ready = self.threads.iter().filter(|thread| thread.state.is_ok());
        let (rng, stickiness) = &mut self.schedule;
        match (ready.clone().count(), ready.clone().find(|thread| thread.identity.id == last)) {
            (0 | 1, _) => ready.next(),
            (_, Some(last)) if rng.chance(*stickiness) => Some(last),
            (count, _) => ready.nth(rng.below(count as u64) as usize),
        }
        .copied()
    }

    fn perform(&mut self, process: &mut dyn Process, thread: u32, call: Call) -> Result<Result<i64, Blocked>, Stop> {
        Ok(match self.dispatch(process, thread, call) {
            Ok(result) => Ok(result),
            Err(Error::Errno(errno)) => Ok((-errno).into()),
            Err(Error::Blocked(blocked)) => Err(blocked),
            Err(Error::Stop(stop)) => return Err(stop),
        })
    }

    /// Ends the waits whose calls can now complete, or whose deadlines have passed.
    fn review_waits(&mut self, process: &mut dyn Process) -> Result<(), Stop> {
        for index in 0..self.threads.len() {
            let Thread { identity, process: owner, state: Err(blocked), .. } = self.threads[index] else { continue };
            let mut retried = None;
            if let Wait::Retry(call) = blocked.wait {
                self.switch_to(process, owner);
                retried = self.perform(process, identity.id, call)?.ok();
                self.threads[index].empty_polls *= u32::from(retried.is_none());
            }
            self.threads[index].state = retried.map_or_else(|| self.expire(process, blocked), Ok);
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
            // The clocks of CPU time stand still.
            libc::CLOCK_PROCESS_CPUTIME_ID | libc::CLOCK_THREAD_CPUTIME_ID | ..0 if self.traced.is_some() => 0,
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
            // A waiter must expect to be woken without a reason.
            libc::FUTEX_REQUEUE | libc::FUTEX_CMP_REQUEUE => return Ok(self.wake(address, u32::MAX)),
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
        let waits = |it: &&mut Thread| {
            it.process == self.process
                && matches!(it.state, Err(Blocked { wait: Wait::Futex(at), .. }) if at == address)
        };
        let mut waiting: Vec<_> = self.threads.iter_mut().filter(waits).collect();
        self.schedule.0.shuffle(&mut waiting);
        waiting.truncate(limit as usize);
        waiting.iter_mut().for_each(|thread| thread.state = Ok(0));
        waiting.len() as i64
    }
}
