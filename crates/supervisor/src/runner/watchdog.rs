//! Watches a traced thread from the thread that waits for its supervisor.

use std::sync::Mutex;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicI32, AtomicU64};
use std::time::Duration;

use nix::sys::wait::{WaitPidFlag, waitpid};
use nix::unistd::Pid;

use crate::lock;
use crate::tracer::{PROBE, signal_thread};

/// How often a long activation is checked for an endless loop.
pub(crate) const TICK: Duration = Duration::from_millis(10);

/// What the tracing thread is waiting for.
#[derive(Default)]
pub(crate) struct Progress {
    /// The real id of the thread that is running, or 0, and the number of resumptions.
    thread: AtomicI32,
    steps: AtomicU64,
    /// Whether it has been sent a probe in this step. None is sent without this lock.
    is_probed: Mutex<bool>,
    /// Whether that thread was stopped, because it made no system call.
    pub is_stuck: AtomicBool,
    /// The CPU time after which that happens.
    pub timeout: Duration,
}

impl Progress {
    pub fn new(timeout: Duration) -> Self {
        Self { timeout, ..Self::default() }
    }

    pub fn begin_step(&self, thread: Pid) {
        self.steps.fetch_add(1, Relaxed);
        self.thread.store(thread.as_raw(), Relaxed);
    }

    /// Returns whether the thread has been sent a probe. It gets none after this.
    pub fn end_step(&self) -> bool {
        let mut is_probed = lock(&self.is_probed);
        self.thread.store(0, Relaxed);
        std::mem::take(&mut is_probed)
    }

    fn probe(&self, thread: i32, step: u64) {
        let mut is_probed = lock(&self.is_probed);
        if self.thread.load(Relaxed) == thread && self.steps.load(Relaxed) == step {
            signal_thread(thread, PROBE as i32);
            *is_probed = true;
        }
    }
}

/// Watches a step that takes long.
#[derive(Default)]
pub(crate) struct Watch {
    step: u64,
    /// The CPU time of its thread when the step was first seen to last, and the time since.
    start: Option<Duration>,
    waited: Duration,
    /// The CPU time of the step at the last probe.
    probed_at: Duration,
}

impl Watch {
    /// Makes the tracer look at the thread, less and less often, and declares it stuck after the timeout.
    pub fn tick(&mut self, progress: &Progress) {
        let step = progress.steps.load(Relaxed);
        let thread = progress.thread.load(Relaxed);
        if step != self.step || thread == 0 {
            *self = Self { step, ..Self::default() };
            return;
        }
        reap_siblings(thread);
        let now = cpu_time(thread);
        let used = now.saturating_sub(*self.start.get_or_insert(now));
        self.waited += TICK;
        // A thread that uses no CPU time waits for a page of a real file.
        let is_stuck = used > progress.timeout || self.waited > 20 * progress.timeout;
        progress.is_stuck.fetch_or(is_stuck, Relaxed);
        if is_stuck || used > 2 * self.probed_at + TICK {
            self.probed_at = used;
            progress.probe(thread, step);
        }
    }
}

fn cpu_time(thread: i32) -> Duration {
    let statistics = std::fs::read_to_string(format!("/proc/{thread}/schedstat")).unwrap_or_default();
    Duration::from_nanos(statistics.split(' ').next().and_then(|nanos| nanos.parse().ok()).unwrap_or(0))
}

/// If something outside has killed a process, the end of its first thread is not reported before the others are reaped.
fn reap_siblings(thread: i32) {
    let status = std::fs::read(format!("/proc/{thread}/status")).unwrap_or_default();
    if String::from_utf8_lossy(&status).contains("\nState:\tZ") {
        let entries = std::fs::read_dir(format!("/proc/{thread}/task")).into_iter().flatten().flatten();
        for other in
            entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok()).filter(|other| *other != thread)
        {
            _ = waitpid(Pid::from_raw(other), Some(WaitPidFlag::__WALL | WaitPidFlag::WNOHANG));
        }
    }
}
