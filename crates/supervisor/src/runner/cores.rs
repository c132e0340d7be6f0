//! Keeps a supervisor and its processes on one core, which makes a system call more than twice as fast.

use std::collections::BTreeMap;
use std::sync::Mutex;

use nix::sched::{CpuSet, sched_getaffinity, sched_getcpu, sched_setaffinity};
use nix::unistd::Pid;

use crate::lock;

/// The number of supervisors at work on each core.
static LOADS: Mutex<BTreeMap<usize, u32>> = Mutex::new(BTreeMap::new());

const THIS_THREAD: Pid = Pid::from_raw(0);

/// Holds the calling thread on the least used core until it is dropped.
pub(crate) struct Pin {
    core: usize,
    allowed: CpuSet,
}

impl Pin {
    pub fn new() -> Self {
        let allowed = sched_getaffinity(THIS_THREAD).unwrap_or_default();
        let current = sched_getcpu().unwrap_or(0);
        let mut loads = lock(&LOADS);
        let cores = (0..CpuSet::count()).filter(|core| allowed.is_set(*core) == Ok(true));
        let core =
            cores.min_by_key(|core| (loads.get(core).copied().unwrap_or(0), *core != current)).unwrap_or(current);
        *loads.entry(core).or_default() += 1;
        let mut set = CpuSet::new();
        _ = set.set(core).and_then(|()| sched_setaffinity(THIS_THREAD, &set));
        Self { core, allowed }
    }
}

impl Drop for Pin {
    fn drop(&mut self) {
        lock(&LOADS).entry(self.core).and_modify(|load| *load -= 1);
        _ = sched_setaffinity(THIS_THREAD, &self.allowed);
    }
}

/// Moves a thread to the caller's core.
pub(crate) fn fetch(thread: Pid) {
    _ = sched_getaffinity(THIS_THREAD).and_then(|set| sched_setaffinity(thread, &set));
}
