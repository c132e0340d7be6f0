//! How a call waits. Its handler returns a [`Wait`], and runs again from its start when something may have changed.

use super::file::SyncJob;
use super::memory::FutexKey;
use super::prelude::*;
use super::time::Clock;
use super::{Call, Completion};

/// Something that a thread can wait for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Channel {
    /// A change in the readiness of an open file.
    File(FileId),
    /// The release of a lock on a node.
    Locks(super::file::locks::Lockable),
    /// Says which process holds the wanted record lock, so that deadlocks are found. Nothing wakes it.
    LockHolder(Pid),
    /// A futex, with the bits of which a waker must have one.
    Futex(FutexKey, u32),
    /// A change in the state of a child of this process.
    Children(Pid),
    /// A new signal for this process, even a blocked one.
    Signals(Pid),
    /// This child of `vfork` executes a program or ends.
    Vfork(Pid),
    Semaphores(i32),
    /// Says which of them holds the call up, so that semctl(2) can count the waiters. Nothing wakes it.
    Semaphore {
        set: i32,
        index: u32,
        awaits_zero: bool,
    },
    /// The completion of some asynchronous I/O of this process.
    Aio(Pid),
    /// A jump of `CLOCK_REALTIME`.
    WallClock,
    Parked,
}

#[derive(Clone)]
pub struct Wait {
    pub channels: Vec<Channel>,
    /// The monotonic time at which it ends at the latest.
    pub deadline: Option<u64>,
    pub then: Then,
}

/// What follows a wait. A signal ends only one that is followed by a retry.
#[derive(Clone)]
pub enum Then {
    Retry,
    Complete(Completion),
    /// The data reaches the disk and, unless that fails, the call completes.
    Sync(Vec<SyncJob>, Completion),
}

#[derive(Clone)]
pub enum State {
    Ready(Completion),
    /// Its wait has ended, and its call's handler is to run again.
    Retrying,
    Waiting(Wait),
    /// It polls memory. It goes on when other threads have done more than `work` and are all idle, or at the deadline.
    Yielding {
        completion: Completion,
        work: u64,
        deadline: u64,
    },
}

impl State {
    pub fn waits_for(&self, test: impl Fn(&Channel) -> bool) -> bool {
        matches!(self, Self::Waiting(wait) if wait.channels.iter().any(test))
    }

    pub fn deadline(&self) -> Option<u64> {
        match self {
            Self::Waiting(wait) => wait.deadline,
            Self::Yielding { deadline, .. } => Some(*deadline),
            Self::Ready(_) | Self::Retrying => None,
        }
    }

    /// Ends a wait, unless it is for the disk.
    pub fn wake(&mut self) {
        match *self {
            Self::Waiting(Wait { then: Then::Retry, .. }) => *self = Self::Retrying,
            Self::Waiting(Wait { then: Then::Complete(completion), .. }) | Self::Yielding { completion, .. } => {
                *self = Self::Ready(completion);
            }
            _ => {}
        }
    }

    /// Lets the thread notice a signal.
    pub fn interrupt(&mut self) {
        if matches!(self, Self::Waiting(Wait { then: Then::Retry, .. }) | Self::Yielding { .. }) {
            self.wake();
        }
    }
}

/// What a handler remembers from one try of a call to the next.
#[derive(Clone, Copy)]
pub struct Progress {
    /// The monotonic time of the first try, from which a timeout counts.
    pub started: u64,
    pub is_retry: bool,
    /// Whether its process was stopped and continued since the last try.
    pub was_stopped: bool,
    /// The bytes that have been moved and, for `sendmmsg` and `recvmmsg`, the messages before them.
    pub transferred: usize,
    pub messages: usize,
    /// The files that its descriptors meant at the first try. As close(2) warns, a blocked call keeps them open.
    pub files: [Option<(Fd, FileId)>; 2],
}

impl Progress {
    pub fn new(started: u64) -> Self {
        Self { started, is_retry: false, was_stopped: false, transferred: 0, messages: 0, files: [None; 2] }
    }

    pub fn held_files(self) -> impl Iterator<Item = FileId> {
        self.files.into_iter().flatten().map(|(_, file)| file)
    }
}

/// A call that is to be tried again.
#[derive(Clone, Copy)]
pub struct Unfinished {
    pub call: Call,
    pub progress: Progress,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Timeout {
    Never,
    /// This long after the call's start.
    After(u64),
    /// When a clock shows this time.
    At(Clock, u64),
}

/// Why a call does not wait any longer, although it has no result.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum WaitEnd {
    TimedOut,
    Signal,
}

impl Context<'_> {
    /// Reads a relative timeout, for which a null pointer means none.
    pub fn read_timeout(&self, time: Pointer<abi::Timespec>) -> Result<Timeout> {
        self.read_optional(time)?.map_or(Ok(Timeout::Never), |time| time.nanos().map(Timeout::After))
    }

    pub fn time_left(&self, timeout: Timeout) -> Option<u64> {
        match timeout {
            Timeout::Never => None,
            Timeout::After(time) => Some(time.saturating_sub(self.kernel.clocks.monotonic - self.progress.started)),
            Timeout::At(clock, time) => Some(time.saturating_sub(self.kernel.read_clock(clock))),
        }
    }

    /// Blocks the call, through the error, unless its time is up or a signal is to be handled.
    pub fn wait(&self, channels: &[Channel], timeout: Timeout) -> Result<WaitEnd> {
        if self.time_left(timeout) == Some(0) {
            return Ok(WaitEnd::TimedOut);
        }
        // A transfer that is stopped halfway returns its count.
        if self.kernel.has_signal_to_handle(self.tid) || self.progress.was_stopped && self.progress.transferred > 0 {
            return Ok(WaitEnd::Signal);
        }
        self.block_despite_signals(channels, timeout, EAGAIN)
    }

    /// Blocks a call that times out with `errno`, and that no handler interrupts.
    pub fn block_despite_signals<T>(&self, channels: &[Channel], timeout: Timeout, errno: Errno) -> Result<T> {
        let left = self.time_left(timeout);
        ensure(left != Some(0), errno)?;
        let mut channels = channels.to_vec();
        if let Timeout::At(Clock::Realtime, _) = timeout {
            channels.push(Channel::WallClock);
        }
        let deadline = left.and_then(|left| self.kernel.deadline_in(left));
        Err(Error::Blocked(Wait { channels, deadline, then: Then::Retry }))
    }

    /// Blocks a call that times out with `errno`. By signal(7), only one without a timeout can be restarted.
    pub fn block<T>(&self, channels: &[Channel], timeout: Timeout, errno: Errno) -> Result<T> {
        Err(match self.wait(channels, timeout)? {
            WaitEnd::TimedOut => errno.into(),
            WaitEnd::Signal if timeout == Timeout::Never => Error::Interrupted,
            WaitEnd::Signal => EINTR.into(),
        })
    }

    /// signal(7) lists the calls that fail after a stop, even without a handler.
    pub fn fail_after_stop(&self) -> Result {
        ensure(!self.progress.was_stopped, EINTR)
    }

    /// Blocks until a file's readiness changes, unless it is non-blocking.
    pub fn block_on<T>(&self, file: File) -> Result<T> {
        ensure(file.is_blocking(), EAGAIN)?;
        self.block(&[Channel::File(file.id)], Timeout::Never, EAGAIN)
    }
}

impl Kernel {
    /// Returns the monotonic time after a delay. Programs write "forever" as a huge one, which needs no timer.
    pub(super) fn deadline_in(&self, delay: u64) -> Option<u64> {
        const CENTURY: u64 = 100 * 365 * 86_400 * SECOND;
        (delay < CENTURY).then(|| self.clocks.monotonic + delay)
    }

    pub(super) fn wake(&mut self, channel: Channel) {
        for thread in self.threads.values_mut().filter(|thread| thread.state.waits_for(|it| *it == channel)) {
            thread.state.wake();
        }
    }
}
